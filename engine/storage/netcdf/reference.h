// SPDX-License-Identifier: Apache-2.0
//
// How a variable refers to another one, by a dimension or by an attribute such as `coordinates`.

#ifndef TSI_STORAGE_NETCDF_REFERENCE_H
#define TSI_STORAGE_NETCDF_REFERENCE_H

#include "engine/storage/dataset.h"

// Copies the next name of an attribute to `word`, and advances `*list`, which may point to NULL.
// Returns false at the end.
bool tsi_reference_next(const char **list, char word[TSI_PATH_MAX]);

// Finds the variable that the variable `from` calls `word`, and its `path`. Sets `*entry` to a new
// entry, or to NULL if there is no such variable or the call fails.
tess_status tsi_reference_find(const tess_dataset *dataset, const char *from, const char *word,
                               char path[TSI_PATH_MAX], struct tsi_entry **entry,
                               struct tsi_error *error);

// Removes the last part of a path.
void tsi_reference_ascend(char *path);

#endif
