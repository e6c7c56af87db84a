// SPDX-License-Identifier: Apache-2.0
//
// Where the elements of an HDF5 dataset are in its file. No elements are read.

#include "tessera/filling.h"

#include <string.h>

#include "engine/ops/io/store.h"
#include "engine/storage/dataset.h"
#include "engine/storage/hdf5/hdf5_extents.h"

static tess_status
visit_entry(const tess_dataset *dataset, const struct tsi_entry *entry,
            struct tsi_hdf5_visitor visitor, struct tsi_error *error)
{
    const tess_entry *told = &entry->told;
    if (told->dtype == TESS_NONE || entry->refusal.status != TESS_OK) {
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
    const uint64_t start = (uint64_t)entry->file.offset;
    const uint64_t end = tsi_flat_end(&entry->file, told->shape.ndim, told->shape.size,
                                      tess_dtype_bytes(told->dtype));
    if (end > start) {
        visitor.visit(visitor.context, start, end - start);
    }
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
    } else if (dataset->hdf5 != NULL && !tsi_backend_of(&dataset->location)->is_remote) {
        status = tsi_dataset_describe(dataset, name, &entry, &error);
        if (status == TESS_OK) {
            status = visit_entry(dataset, entry, (struct tsi_hdf5_visitor){visit, context}, &error);
        }
    }
    tess_entry_free((tess_entry *)entry);
    return tsi_store_report(session, "extents", status, &error);
}
