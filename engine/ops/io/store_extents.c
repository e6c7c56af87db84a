// SPDX-License-Identifier: Apache-2.0
//
// Where the elements of an HDF5 dataset or a NetCDF variable are in its file. No elements are read.

#include "tessera/filling.h"

#include <string.h>

#include "engine/ops/io/store.h"
#include "engine/storage/dataset.h"
#include "engine/storage/hdf5/hdf5_extents.h"

// Shorter records are left out, because a list of them would cost more than it saves.
#define RECORD_BYTES_MIN 1024

// The records of a NetCDF-3 variable alternate with those of the others.
static void
visit_flat(const struct tsi_entry *entry, bool has_records, struct tsi_hdf5_visitor visitor)
{
    const tess_entry *told = &entry->told;
    const int64_t count = has_records ? told->shape.size[0] : 1;
    uint64_t bytes = told->dtype != TESS_NONE ? tess_dtype_bytes(told->dtype) : sizeof(char);
    for (int a = has_records ? 1 : 0; a < told->shape.ndim; a++) {
        bytes *= (uint64_t)told->shape.size[a];
    }
    if (bytes < (has_records ? RECORD_BYTES_MIN : 1)) {
        return;
    }
    for (int64_t i = 0; i < count; i++) {
        const int64_t start = entry->file.offset + i * entry->file.stride[0];
        visitor.visit(visitor.context, (uint64_t)start, bytes);
    }
}

static tess_status
visit_entry(const tess_dataset *dataset, const struct tsi_entry *entry,
            struct tsi_hdf5_visitor visitor, struct tsi_error *error)
{
    const tess_entry *told = &entry->told;
    const bool is_text = dataset->netcdf3 != NULL && entry->is_flat && told->dtype == TESS_NONE;
    if (!is_text && (told->dtype == TESS_NONE || entry->refusal.status != TESS_OK)) {
        return TESS_OK;
    }
    const char *path = entry->is_flat ? entry->file.path : entry->layout.location.path;
    if (strcmp(path, dataset->location.path) != 0) {
        return TESS_OK;
    }
    if (!entry->is_flat) {
        return entry->layout.is_for_library
                   ? TESS_OK
                   : tsi_hdf5_extents_visit(&entry->layout, visitor, error);
    }
    visit_flat(entry, dataset->netcdf3 != NULL && told->unlimited != 0, visitor);
    return TESS_OK;
}

tess_status(tess_dataset_visit_extents)(tess_session *session, const tess_dataset *dataset,
                                        const char *name, tess_extent_visit *visit, void *context)
{
    struct tsi_error error;
    struct tsi_entry *entry = NULL;
    tess_status status = TESS_OK;
    if (dataset == NULL || visit == NULL) {
        status = tsi_error_set(&error, TESS_EINVAL, "an argument is NULL");
    } else if (tsi_dataset_is_netcdf(dataset) && !tsi_backend_of(&dataset->location)->is_remote) {
        status = tsi_dataset_find_elements(dataset, name, &entry, &error);
        if (status == TESS_OK) {
            status = visit_entry(dataset, entry, (struct tsi_hdf5_visitor){visit, context}, &error);
        }
    }
    tess_entry_free((tess_entry *)entry);
    return tsi_store_report(session, "extents", status, &error);
}
