// SPDX-License-Identifier: Apache-2.0
//
// Reads the elements of a joined array (joined.h).

#ifndef TSI_STORAGE_NETCDF_JOINED_READ_H
#define TSI_STORAGE_NETCDF_JOINED_READ_H

#include "engine/storage/netcdf/joined.h"

struct tsi_joined_reader {
    const char *name; // of the variable, from the root of each file
    struct tsi_access access;
    const tess_task *task; // or NULL
    unsigned char *workspace;
    size_t workspace_bytes;
    struct tsi_error *error;
};

// Reads `part` of one piece, which is stored as `form` says. Fails as tsi_flat_read() and
// tsi_layout_read() do.
tess_status tsi_joined_read_piece(const struct tsi_joined_reader *reader,
                                  const struct tsi_joined_piece *piece,
                                  const struct tsi_entry *form, const struct tsi_part *part);

// Reads `part` of the whole array, whose pieces come next in `rows`. It also fails with
// TESS_EPROTOCOL if they are not those of `joined`.
tess_status tsi_joined_read(const struct tsi_joined_reader *reader, const struct tsi_joined *joined,
                            const struct tsi_recipe *rows, const struct tsi_part *part);

#endif
