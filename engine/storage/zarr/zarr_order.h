// SPDX-License-Identifier: Apache-2.0
//
// zarr-python sorts consolidated metadata by depth and name. Some of its releases rely on that, and
// see only the last run of a group's members if those are not adjacent.

#ifndef TSI_STORAGE_ZARR_ZARR_ORDER_H
#define TSI_STORAGE_ZARR_ZARR_ORDER_H

#include "engine/storage/zarr/zarr.h"

// Sorts the consolidated metadata of a group, if it has any. Fails with TESS_ENOMEM.
tess_status tsi_zarr_order_lines(const struct tsi_zarr_node *group, struct tsi_error *error);

#endif
