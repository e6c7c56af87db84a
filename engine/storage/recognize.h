// SPDX-License-Identifier: Apache-2.0
//
// Finds out which format a store has.

#ifndef TSI_STORAGE_RECOGNIZE_H
#define TSI_STORAGE_RECOGNIZE_H

#include "engine/storage/dataset.h"

// Completes a dataset that has its path and location. `location` is what the user called it.
tess_status tsi_recognize(struct tess_dataset *dataset, const char *location,
                          struct tsi_error *error);

#endif
