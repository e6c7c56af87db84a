// SPDX-License-Identifier: Apache-2.0
//
// Reading a variable of text together with its metadata.

#ifndef TSI_OPS_IO_TEXT_H
#define TSI_OPS_IO_TEXT_H

#include "engine/storage/dataset.h"

// Returns a new entry whose details have the strings, and which also has the chunks and filters of
// the variable. Returns NULL after a failure, which is left in `error`.
struct tsi_entry *tsi_text_read_variable(const tess_session *session, const tess_dataset *dataset,
                                         const char *name, struct tsi_error *error);

#endif
