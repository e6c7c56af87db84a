// SPDX-License-Identifier: Apache-2.0
//
// A chunk is taken as it is stored, with the filters that were applied to it. Left to the library
// are one that is not to be had so, since the library tells absence from damage, and all of a
// dataset with a filter that only the library or a plug-in knows.

#include "engine/storage/hdf5/hdf5.h"

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/saturate.h"
#include "engine/kernel/kernel.h"
#include "engine/storage/codec/irregular.h"
#include "engine/storage/hdf5/hdf5_driver.h"

// To count chunks the library goes through all of their index.
#define COUNTED_CHUNKS_MAX 10000
#define COUNTED_REMOTE_CHUNKS_MAX 500

// Links to other files were followed when the array was opened, so a task is told the last file,
// and that is checked like any other.
static herr_t
refuse_link(const char *from, const char *group, const char *file, const char *object,
            unsigned *flags, hid_t settings, void *user)
{
    (void)from, (void)group, (void)file, (void)object, (void)flags, (void)settings, (void)user;
    return -1;
}

static tess_status
open_dataset(struct tsi_hdf5_array *array, struct tsi_error *error)
{
    const hid_t settings = tsi_hdf5.H5Pcreate(*tsi_hdf5.H5P_CLS_DATASET_ACCESS_ID_g);
    if (tsi_hdf5.H5Pset_chunk_cache(settings, 1, 0, 1) >= 0 &&
        tsi_hdf5.H5Pset_elink_cb(settings, refuse_link, NULL) >= 0) {
        array->dataset = tsi_hdf5.H5Dopen2(array->file, array->layout->name, settings);
    }
    const tess_status status = array->dataset > 0 ? TESS_OK : tsi_hdf5_fail(error);
    tsi_hdf5_drop(settings);
    return status;
}

static tess_status
check_dataset(struct tsi_hdf5_array *array, struct tsi_access access, struct tsi_error *error)
{
    const hid_t creation = tsi_hdf5.H5Dget_create_plist(array->dataset);
    const H5D_layout_t kind = tsi_hdf5.H5Pget_layout(creation);
    const bool is_elsewhere = kind == H5D_VIRTUAL || tsi_hdf5.H5Pget_external_count(creation) != 0;
    unsigned options = 0;
    array->has_plain_edges =
        kind == H5D_CHUNKED && tsi_hdf5.H5Pget_chunk_opts(creation, &options) >= 0 && options != 0;
    tsi_hdf5_drop(creation);
    if (is_elsewhere && array->ranges.is_remote) {
        return tsi_error_set(error, TESS_EACCESS, "its elements are not on the server");
    }
    if (is_elsewhere && access.allowed != NULL) {
        return tsi_error_set(error, TESS_EACCESS,
                             "its elements are in other files, which cannot be checked against the "
                             "directories that this process is allowed to use");
    }
    int64_t size[H5S_MAX_RANK] = {0};
    uint32_t unlimited = 0;
    bool is_big_endian = false;
    const hid_t type = tsi_hdf5.H5Dget_type(array->dataset);
    const bool is_same =
        tsi_hdf5_dtype(type, &is_big_endian) == array->layout->dtype &&
        tsi_hdf5_sizes(array->dataset, size, &unlimited) == array->layout->shape.ndim;
    tsi_hdf5_drop(type);
    memcpy(array->size, size, sizeof array->size);
    return is_same ? TESS_OK
                   : tsi_error_set(error, TESS_EFORMAT, "it is not the dataset that was opened");
}

tess_status
tsi_hdf5_open(struct tsi_hdf5_array *array, struct tsi_error *error)
{
    if (array->is_open) {
        return TESS_OK;
    }
    tess_status status = TESS_OK;
    if (array->file <= 0) {
        status = tsi_hdf5_driver_open(array->layout->location.path, &array->file, error);
    }
    status = status == TESS_OK && array->dataset <= 0 ? open_dataset(array, error) : status;
    status =
        status == TESS_OK ? check_dataset(array, array->ranges.objects->access, error) : status;
    status = array->input.failure.status != TESS_OK ? tsi_hdf5_fail(error) : status;
    array->is_open = status == TESS_OK;
    return status;
}

tess_status
tsi_hdf5_init(struct tsi_hdf5_array *array, const struct tsi_layout *layout,
              const struct tsi_objects *objects, struct tsi_error *error)
{
    *array = (struct tsi_hdf5_array){
        .layout = layout, .ranges = tsi_ranges_of(objects), .input = {.ranges = &array->ranges}};
    return tsi_hdf5_lock_input(&array->input, error);
}

void
tsi_hdf5_fini(struct tsi_hdf5_array *array)
{
    if (array->file > 0 && tsi_hdf5_enter(NULL, NULL) == TESS_OK) {
        tsi_hdf5_drop(array->dataset);
        tsi_hdf5_drop(array->file);
        tsi_hdf5_leave(TESS_OK, NULL);
    }
    tsi_ranges_fini(&array->ranges);
}

// A chunk, and how much of it is inside of the dataset.
struct slab {
    hsize_t start[TESS_NDIM_MAX];
    hsize_t size[TESS_NDIM_MAX];
    hsize_t inside[TESS_NDIM_MAX];
    bool is_edge;
    bool is_for_library;
};

static struct slab
slab_of(const struct tsi_hdf5_array *array, const int64_t *place)
{
    const struct tsi_layout *layout = array->layout;
    struct slab slab = {.is_for_library = layout->is_for_library};
    for (int a = 0; a < layout->shape.ndim; a++) {
        const int64_t left = array->size[a] - place[a] * layout->chunk[a];
        slab.start[a] = (hsize_t)place[a] * (hsize_t)layout->chunk[a];
        slab.size[a] = (hsize_t)layout->chunk[a];
        slab.inside[a] = left < 0 ? 0 : left < layout->chunk[a] ? (hsize_t)left : slab.size[a];
        slab.is_edge |= left < layout->chunk[a];
        slab.is_for_library |= left < layout->chunk[a] && array->size[a] < layout->shape.size[a];
    }
    return slab;
}

static tess_status
read_elements(const struct tsi_hdf5_array *array, const struct slab *slab, unsigned char *out,
              struct tsi_error *error)
{
    static const hsize_t origin[TESS_NDIM_MAX] = {0};
    const struct tsi_layout *layout = array->layout;
    const struct tsi_part all =
        tsi_part_whole(layout->shape.ndim, layout->chunk, layout->item_bytes, out);
    const hid_t type = tsi_hdf5.H5Dget_type(array->dataset);
    const hid_t there = tsi_hdf5.H5Dget_space(array->dataset);
    const hid_t here = tsi_hdf5.H5Screate_simple(all.ndim, slab->size, NULL);
    bool is_big_endian = false;
    tsi_hdf5_dtype(type, &is_big_endian);
    const size_t width = is_big_endian ? tess_dtype_bytes(tsi_dtype_part(layout->dtype)) : 1;
    uint64_t fill[2] = {layout->fill[0], layout->fill[1]};
    tsi_kernel_swap((int64_t)(sizeof fill / width), fill, width);
    tsi_part_fill(&all, fill);
    const bool is_selected =
        all.ndim == 0 ||
        (tsi_hdf5.H5Sselect_hyperslab(there, H5S_SELECT_SET, slab->start, NULL, slab->inside,
                                      NULL) >= 0 &&
         tsi_hdf5.H5Sselect_hyperslab(here, H5S_SELECT_SET, origin, NULL, slab->inside, NULL) >= 0);
    const tess_status status =
        is_selected && tsi_hdf5.H5Dread(array->dataset, type, here, there, H5P_DEFAULT, out) >= 0
            ? TESS_OK
            : tsi_hdf5_fail(error);
    tsi_kernel_swap((int64_t)(layout->codecs.bytes[0] / width), out, width);
    tsi_hdf5_drop(type);
    tsi_hdf5_drop(there);
    tsi_hdf5_drop(here);
    return status;
}

// The older kind of index has no checksum, and the library takes a chunk whose key is damaged for
// one that was never written. That shows where the index has as many chunks as there can be.
static bool
is_lost(struct tsi_hdf5_array *array, const struct slab *slab)
{
    hsize_t bytes = 0;
    if (array->may_have_holes ||
        (tsi_hdf5.H5Dget_chunk_storage_size(array->dataset, slab->start, &bytes) >= 0 &&
         bytes > 0)) {
        return false;
    }
    uint64_t all = 1;
    hsize_t count = 0;
    for (int a = 0; a < array->layout->shape.ndim; a++) {
        all = tsi_saturate_multiply(all,
                                    (uint64_t)((array->size[a] - 1) / array->layout->chunk[a] + 1));
    }
    const hid_t space = tsi_hdf5.H5Dget_space(array->dataset);
    const bool may_have_holes =
        all > (array->ranges.is_remote ? COUNTED_REMOTE_CHUNKS_MAX : COUNTED_CHUNKS_MAX) ||
        tsi_hdf5.H5Dget_num_chunks(array->dataset, space, &count) < 0 || count != all;
    tsi_hdf5_drop(space);
    array->may_have_holes = may_have_holes && array->input.failure.status == TESS_OK;
    return !may_have_holes;
}

// Fails if the rest would need more room than all, which no filters of HDF5 do.
tess_status
tsi_hdf5_codecs(const struct tsi_layout *layout, uint32_t skipped, struct tsi_codecs *codecs,
                struct tsi_error *error)
{
    const struct tsi_codecs *all = &layout->codecs;
    *codecs = (struct tsi_codecs){0};
    // The byte order is no filter.
    skipped <<= all->count > 0 && all->codec[0].kind == TSI_CODEC_SWAP;
    for (int i = 0; i < all->count; i++) {
        if ((skipped >> i & 1) == 0) {
            codecs->codec[codecs->count++] = all->codec[i];
        }
    }
    const tess_status status = tsi_codecs_measure(codecs, all->bytes[0], error);
    return status == TESS_OK && codecs->room_bytes > all->room_bytes
               ? tsi_error_set(error, TESS_EPROTOCOL, "the codecs are none of HDF5")
               : status;
}

// The library's own function for the address of a chunk goes through all of the index. This one
// looks the chunk up, and the driver notes what it would read.
tess_status
tsi_hdf5_locate(struct tsi_hdf5_array *array, struct tsi_hdf5_chunk *chunk, struct tsi_error *error)
{
    const struct slab slab = slab_of(array, chunk->place);
    struct tsi_layout_extent found = {0};
    uint32_t skipped = 0;
    unsigned char untouched = 0;
    array->input.located = &found;
    const bool is_found =
        (!slab.is_for_library || array->ranges.is_remote) &&
        tsi_hdf5_read_chunk(array->dataset, slab.start, &skipped, &untouched) >= 0;
    array->input.located = NULL;
    if (array->input.failure.status != TESS_OK) {
        const tess_status status = tsi_hdf5_fail(error);
        array->input.failure.status = TESS_OK;
        return status;
    }
    skipped = slab.is_edge && array->has_plain_edges ? UINT32_MAX : skipped;
    const struct tsi_codecs *codecs = &array->layout->codecs;
    const size_t bytes_max =
        slab.is_for_library ? codecs->room_bytes : tsi_irregular_bytes_max(codecs);
    if (is_found && found.bytes <= bytes_max) {
        if (slab.is_for_library) {
            tsi_ranges_want(&array->ranges, found.offset, found.bytes);
        } else if (found.offset <= TSI_RECIPE_SIZE_MAX) {
            chunk->address =
                (struct tsi_hdf5_address){found.offset, (uint32_t)found.bytes, skipped};
        }
    }
    chunk->is_located = true;
    return TESS_OK;
}

static tess_status
try_read(struct tsi_hdf5_array *array, const int64_t *place, unsigned char *out,
         struct tsi_error *error)
{
    tess_status status = tsi_hdf5_enter(&array->input, error);
    if (status != TESS_OK) {
        return status;
    }
    status = tsi_hdf5_open(array, error);
    if (status == TESS_OK) {
        const struct slab slab = slab_of(array, place);
        status = !slab.is_for_library && is_lost(array, &slab)
                     ? tsi_error_set(error, TESS_EFORMAT,
                                     "damaged: the index gives a wrong offset for it")
                     : read_elements(array, &slab, out, error);
    }
    return tsi_hdf5_leave(status, error);
}

tess_status
tsi_hdf5_read(struct tsi_hdf5_array *array, const int64_t *place, unsigned char *out,
              struct tsi_error *error)
{
    tess_status status = try_read(array, place, out, error);
    while (status == TESS_RUNNING &&
           (status = tsi_ranges_fetch(&array->ranges, error)) == TESS_OK) {
        status = try_read(array, place, out, error);
    }
    return status;
}
