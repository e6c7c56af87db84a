// SPDX-License-Identifier: Apache-2.0
//
// From a location and a name to an array. The CF conventions are ordinary element-wise operations,
// which are fused with what follows.

#include <math.h>
#include <string.h>

#include "engine/base/log.h"
#include "engine/base/text.h"
#include "engine/ops/io/store.h"
#include "engine/storage/backend/zip.h"
#include "engine/storage/dataset.h"
#include "engine/storage/netcdf/cf.h"
#include "engine/storage/table/references.h"
#include "engine/storage/zarr/zarr_doubt.h"

// Of a group that was taken for an array, so many members are named.
#define MEMBERS_SHOWN 12

// The shift to the right extends the sign of a signed integer.
static tess_array *
unpad(tess_session *session, tess_array *stored, struct tsi_padding padding)
{
    if (padding.low_bits + padding.high_bits == 0) {
        return stored;
    }
    return tess_bitwise_right_shift(
        tess_bitwise_left_shift(stored, tess_scalar_int(session, padding.high_bits)),
        tess_scalar_int(session, padding.low_bits + padding.high_bits));
}

tess_array *
tsi_store_decode_cf(tess_session *session, tess_array *stored, const struct tsi_cf *cf)
{
    tess_array *plain = tess_cast(tess_cast(stored, cf->meant), cf->decoded);
    tess_array *x = plain;
    for (int i = 0; i < cf->mask_count; i++) {
        x = tess_where(tess_equal(plain, tess_scalar(session, cf->mask[i])),
                       tess_scalar(session, NAN), x);
    }
    x = cf->has_scale ? tess_multiply(x, tess_scalar(session, cf->scale)) : x;
    return cf->has_offset ? tess_add(x, tess_scalar(session, cf->offset)) : x;
}

// xarray compares float32 elements with a float64 mask exactly, so that 1e20 masks nothing there.
static void
warn_of_rounded_mask(const tess_dataset *dataset, const char *name, const struct tsi_entry *entry)
{
    static const char *const masks[] = {"_FillValue", "missing_value"};
    for (int i = 0; i < 2 && entry->told.dtype == TESS_F32; i++) {
        const double mask = json_number_value(json_object_get(entry->attributes, masks[i]));
        const double other = json_number_value(json_object_get(entry->attributes, masks[1 - i]));
        const double rounded = (double)(float)mask;
        if (strcmp(tsi_json_text(entry->attribute_dtypes, masks[i]), "float64") == 0 &&
            rounded != mask && rounded != other) {
            tsi_log(TSI_LOG_WARNING, "rounded mask",
                    "%s: the %s %g of '%s' is rounded to float32; xarray may not apply it",
                    dataset->path, masks[i], mask, name);
        }
    }
}

// Without an offset, xarray decodes to the dtype of the scale factor.
static void
warn_of_integer_scale(const tess_dataset *dataset, const char *name, const struct tsi_entry *entry,
                      const struct tsi_cf *cf)
{
    const json_t *scale = json_object_get(entry->attributes, "scale_factor");
    if (cf->has_scale && !cf->has_offset &&
        json_is_integer(json_is_array(scale) ? json_array_get(scale, 0) : scale)) {
        tsi_log(TSI_LOG_WARNING, "integer scale_factor",
                "%s: '%s' is decoded to float64; xarray would give integers, which may overflow",
                dataset->path, name);
    }
}

static void
refuse_group(struct tsi_entry *entry)
{
    struct tsi_text names = {0};
    for (int64_t i = 0; i < entry->told.member_count && i <= MEMBERS_SHOWN; i++) {
        tsi_text_add(&names, "%s %s", i > 0 ? "," : "; it has",
                     i < MEMBERS_SHOWN ? entry->told.members[i] : "…");
    }
    tsi_error_set(&entry->refusal, TESS_EINVAL, "it is a group, not an array%s",
                  tsi_text_chars(&names));
    tsi_text_fini(&names);
}

static tess_status
note_records(const tess_session *session, const tess_dataset *dataset, struct tsi_entry *entry,
             struct tsi_error *error)
{
    entry->layout.salvages = dataset->salvages;
    if (dataset->salvages || dataset->has_no_records) {
        return TESS_OK;
    }
    tsi_store_watch(session);
    const tess_status status = tsi_zarr_doubt_note(entry, error);
    tsi_store_watch(NULL);
    return status;
}

static tess_array *
read_stored(tess_session *session, const tess_dataset *dataset, struct tsi_entry *entry,
            tess_chunks chunks)
{
    struct tsi_error error;
    if (dataset->references != NULL &&
        tsi_references_fill(dataset->references, entry, &error) != TESS_OK) {
        return tsi_store_fail(session, error.status, &error);
    }
    if (entry->has_table) {
        return tsi_store_read_table(session, &entry->layout, &entry->table, chunks);
    }
    // Tasks read an uncompressed member of an NPZ file like any flat file, so they cannot check it.
    if (entry->is_flat && dataset->location.backend == TSI_BACKEND_ZIP &&
        tsi_zip_check_member(&dataset->location, entry->layout.name, &error) != TESS_OK) {
        tsi_error_prefix(&error, "%s", dataset->path);
        return tsi_store_fail(session, error.status, &error);
    }
    if (!entry->is_flat && note_records(session, dataset, entry, &error) != TESS_OK) {
        return tsi_store_fail(session, error.status, &error);
    }
    struct tsi_flat flat = {.dtype = entry->told.dtype,
                            .shape = entry->told.shape,
                            .axis = -1,
                            .file_count = 1,
                            .is_remote = tsi_backend_of(&dataset->location)->is_remote,
                            .server = dataset->location};
    return entry->is_flat ? tsi_store_read_flat(session, &flat, &entry->file, chunks)
                          : tsi_store_read_chunks(session, &entry->layout, chunks);
}

tess_array *
tsi_store_read_entry(tess_session *session, const tess_dataset *dataset, const char *name,
                     struct tsi_entry *entry, tess_chunks chunks)
{
    struct tsi_cf cf = {.meant = entry->told.dtype, .decoded = entry->told.dtype};
    if (entry->told.is_group) {
        refuse_group(entry);
    } else if (entry->refusal.status == TESS_OK && dataset->decodes_cf) {
        tsi_cf_read(entry, &cf, &entry->refusal);
        warn_of_rounded_mask(dataset, name, entry);
        warn_of_integer_scale(dataset, name, entry, &cf);
    }
    if (entry->refusal.status != TESS_OK) {
        tsi_error_prefix(&entry->refusal, "%s%s%s", dataset->path, name[0] != '\0' ? ", " : "",
                         name);
        return tsi_store_fail(session, entry->refusal.status, &entry->refusal);
    }
    tess_array *stored = read_stored(session, dataset, entry, chunks);
    return tsi_store_decode_cf(session, unpad(session, stored, entry->padding), &cf);
}

static tess_status
describe(const tess_session *session, const tess_dataset *dataset, const char *name,
         struct tsi_entry **entry, struct tsi_error *error)
{
    tsi_store_watch(session);
    const tess_status status = tsi_dataset_describe(dataset, name, entry, error);
    tsi_store_watch(NULL);
    return status;
}

static tess_array *
open_array(tess_session *session, const tess_dataset *dataset, const char *name, tess_chunks chunks)
{
    struct tsi_entry *entry = NULL;
    struct tsi_error error;
    if (dataset == NULL) {
        return tsi_node_fail(session, TESS_EINVAL, "open", "the dataset is NULL");
    }
    const tess_status status = describe(session, dataset, name, &entry, &error);
    tess_array *x =
        status == TESS_OK
            ? tsi_store_read_entry(session, dataset, name != NULL ? name : "", entry, chunks)
            : tsi_store_fail(session, status, &error);
    tess_entry_free((tess_entry *)entry);
    return x;
}

// Leaves the user's options in `own`, which is all zero before.
static tess_status
open_dataset(const tess_session *session, const char *location, const tess_open_options *options,
             tess_open_options *own, tess_dataset **dataset, struct tsi_error *error)
{
    *dataset = tsi_calloc(1, sizeof **dataset);
    tess_status status = *dataset != NULL ? tsi_store_options(own, sizeof *own, options, error)
                                          : tsi_entry_no_memory(error);
    tsi_store_watch(session);
    status = status == TESS_OK ? tsi_dataset_open(*dataset, location, own, error) : status;
    tsi_store_watch(NULL);
    if (status != TESS_OK) {
        tess_dataset_close(*dataset);
        *dataset = NULL;
    }
    return status;
}

tess_array *(tess_open)(tess_session *session, const char *location, const char *name,
                        const tess_open_options *options)
{
    struct tsi_builder builder;
    if (!tsi_builder_begin_in(&builder, session, "open")) {
        return tsi_builder_end(&builder, NULL);
    }
    tess_open_options own = {0};
    tess_dataset *dataset = NULL;
    struct tsi_error error;
    const tess_status status = open_dataset(session, location, options, &own, &dataset, &error);
    if (status == TESS_OK) {
        // The array's own document is read, since consolidated metadata may be out of date.
        dataset->root.ignores_consolidated = true;
    }
    tess_array *x = status == TESS_OK ? open_array(session, dataset, name, own.chunks)
                                      : tsi_store_fail(session, status, &error);
    tess_dataset_close(dataset);
    return tsi_builder_end(&builder, x);
}

tess_array *(tess_dataset_array)(tess_session *session, const tess_dataset *dataset,
                                 const char *name, tess_chunks chunks)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin_in(&builder, session, "open");
    return tsi_builder_end(&builder, ok ? open_array(session, dataset, name, chunks) : NULL);
}

tess_status(tess_dataset_open)(tess_session *session, const char *location,
                               const tess_open_options *options, tess_dataset **dataset)
{
    tess_open_options own = {0};
    struct tsi_error error;
    const tess_status status =
        dataset != NULL
            ? open_dataset(session, location, options, &own, dataset, &error)
            : tsi_error_set(&error, TESS_EINVAL, "the output pointer for the dataset is NULL");
    return tsi_store_report(session, "open", status, &error);
}

tess_status(tess_dataset_describe)(tess_session *session, const tess_dataset *dataset,
                                   const char *name, tess_entry **entry)
{
    struct tsi_entry *found = NULL;
    struct tsi_error error;
    const tess_status status =
        dataset != NULL && entry != NULL
            ? describe(session, dataset, name, &found, &error)
            : tsi_error_set(&error, TESS_EINVAL,
                            "the dataset or the output pointer for the entry is NULL");
    if (status != TESS_OK) {
        tess_entry_free((tess_entry *)found);
        found = NULL;
    }
    if (entry != NULL) {
        *entry = (tess_entry *)found;
    }
    return tsi_store_report(session, "describe", status, &error);
}
