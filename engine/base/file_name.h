// SPDX-License-Identifier: Apache-2.0
//
// Names that a new file is to take. Whoever renames a file over a device, or removes it afterwards,
// takes the device away from everybody on the machine, and the superuser may: so it is asked first.

#ifndef TSI_BASE_FILE_NAME_H
#define TSI_BASE_FILE_NAME_H

#include "engine/base/limits.h"

// Whether a file may take the name `path`, as seen from the open `directory` (AT_FDCWD: the working
// one): nothing has it, or a file or a link has, but no directory, device, pipe or socket.
bool tsi_file_name_is_free(int directory, const char *path);

// Replaces a leading "~" or "~user" by that home directory, as a shell does, and returns `out`.
// Returns `path` itself, which may be NULL, if it has none, or if the working directory has an
// entry of that very name.
const char *tsi_file_name_expand(const char *path, char out[TSI_PATH_MAX]);

// Stores in `out` the name under which other hosts look for `path`: it is absolute, has "~"
// expanded, and has no ".", ".." or repeated slash. Links are kept as they were typed, because they
// may lead elsewhere on another host. Only a link before ".." is followed, as the system would do.
// The working directory is spelled as in $PWD where possible. The file need not exist. Returns
// false, with errno, if the name is empty or too long, or if the part before ".." is no directory.
bool tsi_file_name_absolute(const char *path, char out[TSI_PATH_MAX]);

#endif
