// SPDX-License-Identifier: Apache-2.0
//
// The limit on the open files of this process (`ulimit -n`).

#ifndef TSI_BASE_DESCRIPTORS_H
#define TSI_BASE_DESCRIPTORS_H

#include <stddef.h>

// Raises the soft limit to the hard limit. Only our own programs do that, because a program that
// uses the library may rely on select().
void tsi_descriptors_raise(void);

// One of `parts` equal shares of the soft limit, but between 2 and `most`.
size_t tsi_descriptors_share(size_t parts, size_t most);

// Whether `count` more descriptors could be opened now. If not, errno says why.
bool tsi_descriptors_are_free(int count);

// Describes the error number of a call that makes a descriptor. For EMFILE, it names the limit.
void tsi_descriptors_describe(int number, char *out, size_t bytes);

#endif
