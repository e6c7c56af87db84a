// SPDX-License-Identifier: Apache-2.0
//
// The versions of the headers and of the library in use at run time.

#ifndef TESSERA_VERSION_H
#define TESSERA_VERSION_H

#include "tessera/export.h"

#define TESS_VERSION_MAJOR 0
#define TESS_VERSION_MINOR 7
#define TESS_VERSION_PATCH 0
#define TESS_VERSION_TEXT "0.7.0"

TESS_BEGIN

// Returns the version of the library in use, as "major.minor.patch".
TESS_API const char *tess_version(void);

TESS_END

#endif
