// SPDX-License-Identifier: Apache-2.0
//
// Reads the metadata or the coordinates of many files on several threads, outside any compute.

#ifndef TSI_OPS_IO_EACH_FILE_H
#define TSI_OPS_IO_EACH_FILE_H

#include "engine/base/error.h"
#include "tessera/session.h"

// Works on one file. Several threads call it at once, so it must not use the session.
typedef tess_status tsi_each_file_step(void *context, int64_t index, struct tsi_error *error);

// Calls `step` for `count` files, while the session's watch may cancel. Fails as the first of them
// that fails, and with TESS_ECANCELLED.
tess_status tsi_each_file(const tess_session *session, int64_t count, tsi_each_file_step *step,
                          void *context, struct tsi_error *error);

// The same with a thread for each of up to 32 files, since they mostly wait.
tess_status tsi_each_file_on_server(const tess_session *session, int64_t count,
                                    tsi_each_file_step *step, void *context,
                                    struct tsi_error *error);

#endif
