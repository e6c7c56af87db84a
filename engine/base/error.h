// SPDX-License-Identifier: Apache-2.0
//
// A status with its message, filled by whoever detects an error and handed on unchanged by all
// others.

#ifndef TSI_BASE_ERROR_H
#define TSI_BASE_ERROR_H

#include "engine/base/limits.h"
#include "tessera/status.h"

struct tsi_error {
    tess_status status;
    bool is_unsupported; // the data is not known to be damaged, so another library may read it
    char text[TSI_ERROR_TEXT_MAX];
};

// Fills `*error` (which may be NULL) and returns `status`. A text that is too long is cut, and its
// secrets are hidden.
tess_status tsi_error_set(struct tsi_error *error, tess_status status, const char *format, ...)
    TESS_PRINTF(3, 4);

// The same for a feature or a library that is lacking. It sets `is_unsupported`.
tess_status tsi_error_unsupported(struct tsi_error *error, tess_status status, const char *format,
                                  ...) TESS_PRINTF(3, 4);

// Copies `cause` to `*error` (which may be NULL), and returns its status.
tess_status tsi_error_copy(struct tsi_error *error, const struct tsi_error *cause);

// Puts `prefix: ` before the text, unless `error` is NULL.
void tsi_error_prefix(struct tsi_error *error, const char *format, ...) TESS_PRINTF(2, 3);

#endif
