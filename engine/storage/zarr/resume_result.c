// SPDX-License-Identifier: Apache-2.0
//
// Decides whether the result of a finished write is still in the store. Its objects must have their
// recorded size, and none may be newer than the record. The later resumable writes of a program may
// have appended to a new array, and may have filled one that was only defined.

#include <string.h>

#include "engine/storage/backend/survey.h"
#include "engine/storage/zarr/receipts.h"
#include "engine/storage/zarr/storing.h"

// When the resumable writes of an array have finished.
struct times {
    const char *own_name;
    int64_t own_ns;
    int64_t others_ns; // the latest of the others; INT64_MAX if one is unfinished
};

static void
note_finished(void *context, const struct tsi_object_facts *facts)
{
    struct times *times = context;
    if (strcmp(facts->key, times->own_name) == 0) {
        times->own_ns = facts->modified_ns;
    } else if (facts->key[0] != '.' && facts->modified_ns > times->others_ns) {
        times->others_ns = facts->modified_ns;
    }
}

static bool
are_equal(const json_t *a, const json_t *b)
{
    return json_object_size(a) + json_object_size(b) == 0 || json_equal(a, b);
}

// Finds the part of a new array whose objects no append has shared. False if the array has shrunk.
static bool
find_unshared(const struct tess_storing *storing, struct tsi_zarr_record *part)
{
    const json_t *sizes = json_object_get(storing->old.document, "shape");
    for (int a = 0; a < part->shape.ndim; a++) {
        const int64_t size = part->shape.size[a];
        const int64_t now = json_integer_value(json_array_get(sizes, (size_t)a));
        if (now < size) {
            return false;
        }
        // An unfinished append has not changed the shape yet, so any axis may be affected.
        if (size > 0) {
            const struct tsi_cell last = tsi_layout_object_at(&storing->entry->layout, a, size - 1);
            part->shape.size[a] = last.start + last.size > size ? last.start : size;
        }
    }
    return true;
}

// Later writes have changed some objects of a new array, of which `total` is the measure.
static tess_status
check_extended(struct tess_storing *storing, const struct tsi_zarr_record *record,
               const struct times *times, const struct tsi_object_facts *total,
               struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_zarr_record part = *record;
    struct tsi_object_facts unshared = {0};
    tsi_zarr_record_list later = {0};
    bool is_changed = !find_unshared(storing, &part) || total->modified_ns < times->own_ns ||
                      total->modified_ns > times->others_ns;
    tess_status status = tsi_zarr_record_list_unfinished(&array, &later, error);
    status = status == TESS_OK ? tsi_zarr_record_list_finished(&array, &later, error) : status;
    for (size_t i = 0; i < later.count; i++) {
        const struct tsi_zarr_record *other = &later.items[i];
        is_changed |= other->mode == TESS_STORE_REGION && tsi_zarr_record_overlaps(record, other);
    }
    tsi_vec_fini(&later);
    if (status == TESS_OK && tsi_zarr_record_overlaps(&part, record)) {
        status = tsi_receipts_measure(&storing->entry->layout, &part, &unshared, error);
    }
    storing->resume.is_outdated = is_changed || unshared.modified_ns > times->own_ns;
    return status;
}

static tess_status
check_new(struct tess_storing *storing, const struct tsi_zarr_record *record,
          const struct times *times, const struct tsi_object_facts *total, struct tsi_error *error)
{
    struct tsi_resume *resume = &storing->resume;
    struct tsi_zarr_record part = *record;
    if (times->others_ns < times->own_ns) {
        resume->is_outdated |= !are_equal(storing->old.document, storing->node.document) ||
                               !are_equal(storing->old.attributes, storing->node.attributes);
        return TESS_OK;
    }
    // A write that may not replace anything, and has stored no object, has only defined the array.
    if (record->stored_bytes < 0 ||
        (record->stored_bytes == 0 && storing->mode == TESS_STORE_CREATE)) {
        resume->is_outdated = total->modified_ns > times->others_ns;
        return TESS_OK;
    }
    if (resume->is_outdated) {
        return check_extended(storing, record, times, total, error);
    }
    resume->is_outdated = !find_unshared(storing, &part);
    return TESS_OK;
}

tess_status
tsi_resume_check_result(struct tess_storing *storing, const struct tsi_zarr_record *record,
                        const char *key, bool has_unfinished, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_resume *resume = &storing->resume;
    struct times times = {strchr(key, '/') + 1, .others_ns = has_unfinished ? INT64_MAX : 0};
    struct tsi_object_facts total = {0};
    tess_status status = tsi_survey_folder(&array, TSI_ZARR_RECORD_FINISHED,
                                           (struct tsi_surveyor){note_finished, &times}, error);
    status = status == TESS_OK
                 ? tsi_zarr_place(&storing->objects, storing->name, storing->entry, error)
                 : status;
    status = status == TESS_OK
                 ? tsi_receipts_measure(&storing->entry->layout, record, &total, error)
                 : status;
    if (status != TESS_OK) {
        return status;
    }
    const int64_t stored_bytes = record->stored_bytes > 0 ? record->stored_bytes : 0;
    const bool is_newer = total.modified_ns > times.own_ns;
    const bool is_changed = is_newer || (int64_t)total.bytes != stored_bytes;
    if (record->mode != TESS_STORE_APPEND) {
        resume->is_outdated = is_changed;
        return record->mode == TESS_STORE_REGION
                   ? TESS_OK
                   : check_new(storing, record, &times, &total, error);
    }
    if (is_changed && (times.others_ns < times.own_ns || total.modified_ns > times.others_ns)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "cannot resume the append to '/%s', because an earlier run has "
                             "finished it and its elements have changed since. Nothing was "
                             "changed. Write them as a region, or append without resuming",
                             storing->name);
    }
    return TESS_OK;
}
