// SPDX-License-Identifier: Apache-2.0
//
// The programs of one installation lie in one directory.

#ifndef TSI_BASE_SIBLING_H
#define TSI_BASE_SIBLING_H

#include "engine/base/limits.h"

// Where the program `name` is that lies beside this one.
void tsi_sibling_path(const char *name, char path[TSI_PATH_MAX]);

#endif
