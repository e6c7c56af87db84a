// SPDX-License-Identifier: Apache-2.0
//
// Dense storage, in which HDF5 keeps the links or attributes of an object that has more than a few.

#ifndef TSI_STORAGE_HDF5_HDF5_DENSE_H
#define TSI_STORAGE_HDF5_HDF5_DENSE_H

#include "engine/storage/hdf5/hdf5_parser.h"

// Each completes a list of the header, in no particular order.
void tsi_hdf5_dense_add_links(struct tsi_hdf5_parser *parser, struct tsi_hdf5_header *header);
void tsi_hdf5_dense_add_attributes(struct tsi_hdf5_parser *parser, struct tsi_hdf5_header *header);

#endif
