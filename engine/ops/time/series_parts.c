// SPDX-License-Identifier: Apache-2.0
//
// A run of one file keeps that file's own array.

#include "engine/ops/time/series_parts.h"

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/ops/io/store.h"

static void
end_run(struct tsi_series_parts *parts)
{
    if (parts->run.joining.pieces.count > 1) {
        parts->arrays[parts->count - 1] = tsi_store_decode_cf(
            parts->builder->session, tsi_join_files_array(&parts->run), &parts->cf);
    }
    tsi_join_files_fini(&parts->run);
}

// Numbers count by their bits, since a mask may be NaN.
static uint64_t
checksum_of(const struct tsi_cf *cf)
{
    double numbers[TSI_CF_MASKS_MAX + 7] = {cf->meant,     cf->decoded,    cf->mask_count,
                                            cf->has_scale, cf->has_offset, cf->scale,
                                            cf->offset};
    memcpy(numbers + 7, cf->mask, (size_t)cf->mask_count * sizeof *cf->mask);
    return tsi_checksum(numbers, sizeof numbers);
}

static bool
continues_run(const struct tsi_series_parts *parts, const tess_array *x,
              const struct tsi_series_part *stored, const struct tsi_cf *cf)
{
    bool does = parts->run.joining.pieces.count > 0 && strcmp(parts->path, stored->path) == 0 &&
                parts->run.joining.joined.dtype == stored->entry->dtype &&
                checksum_of(cf) == checksum_of(&parts->cf);
    for (int a = 0; a < x->grid.ndim && does; a++) {
        does = a == parts->axis ||
               tsi_axis_equal(&x->grid.axis[a], &parts->arrays[parts->count - 1]->grid.axis[a]);
    }
    return does;
}

void
tsi_series_parts_add(struct tsi_series_parts *parts, tess_array *x,
                     const struct tsi_series_part *stored)
{
    const tess_dataset *dataset = stored != NULL ? stored->file->dataset : NULL;
    const struct tsi_entry *entry = stored != NULL ? (struct tsi_entry *)stored->entry : NULL;
    struct tsi_cf cf = {0};
    const bool is_piece =
        stored != NULL && tess_array_count(x) > 0 &&
        dataset->location.backend == TSI_BACKEND_FILE && tsi_dataset_is_netcdf(dataset) &&
        tsi_joined_accepts(entry, dataset->path) && tsi_cf_read(entry, &cf, NULL) == TESS_OK;
    if (!is_piece || !continues_run(parts, x, stored, &cf)) {
        end_run(parts);
        parts->arrays[parts->count++] = x;
        parts->run =
            (struct tsi_join_files){parts->builder, parts->chunks,
                                    .joining.joined = {.axis = parts->axis, .name = parts->path}};
    }
    if (is_piece) {
        parts->cf = cf;
        memcpy(parts->path, stored->path, sizeof parts->path);
        tsi_join_files_add(&parts->run, entry, tsi_joined_piece_of(entry));
    }
}

tess_array *
tsi_series_parts_join(struct tsi_series_parts *parts)
{
    end_run(parts);
    return parts->builder->failed == NULL
               ? tess_concatenate(parts->arrays, parts->count, parts->axis)
               : parts->builder->failed;
}
