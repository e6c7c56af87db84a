// SPDX-License-Identifier: Apache-2.0
//
// Stacks of files that are each described by a table of chunks, such as TIFF files.

#ifndef TSI_OPS_IO_TABLE_STACK_H
#define TSI_OPS_IO_TABLE_STACK_H

#include "tessera/array.h"

// As tess_open_stack(), for at least one location. It needs a builder.
tess_array *tsi_table_stack_open(tess_session *session, const char *const *locations, int64_t count,
                                 int axis, bool has_new_axis, tess_chunks chunks);

#endif
