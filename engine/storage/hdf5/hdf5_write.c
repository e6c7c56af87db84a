// SPDX-License-Identifier: Apache-2.0
//
// Chunks bypass the library's filters and cache. A contiguous dataset gets its place in the file
// before any part arrives, so the order of the parts does not show.

#include "engine/storage/hdf5/hdf5_write.h"

#include <string.h>

#include "engine/storage/hdf5/hdf5_entry.h"
#include "engine/storage/hdf5/hdf5_output.h"

// H5F_ACC_RDWR, whose macro calls the library.
#define READ_WRITE 1U

static herr_t
tell_cause(unsigned depth, const H5E_error2_t *cause, void *error)
{
    if (depth == 0 && cause->desc != NULL) {
        tsi_error_set(error, TESS_EIO, "cannot write the HDF5 file: %s", cause->desc);
    }
    return 0;
}

tess_status
tsi_hdf5_write_check(int64_t result, struct tsi_error *error)
{
    const int failure = tsi_hdf5_output_take_failure();
    if (failure != 0) {
        return tsi_error_set(error, TESS_EIO, "cannot write the HDF5 file: %s", strerror(failure));
    }
    if (result >= 0) {
        return TESS_OK;
    }
    tsi_error_set(error, TESS_EIO, "cannot write the HDF5 file");
    tsi_hdf5.H5Ewalk2(H5E_DEFAULT, H5E_WALK_UPWARD, tell_cause, error);
    return TESS_EIO;
}

hid_t
tsi_hdf5_write_type(tess_dtype dtype)
{
    const hid_t *const types[] = {
        [TESS_I8] = tsi_hdf5.H5T_STD_I8LE_g,    [TESS_U8] = tsi_hdf5.H5T_STD_U8LE_g,
        [TESS_I16] = tsi_hdf5.H5T_STD_I16LE_g,  [TESS_U16] = tsi_hdf5.H5T_STD_U16LE_g,
        [TESS_I32] = tsi_hdf5.H5T_STD_I32LE_g,  [TESS_U32] = tsi_hdf5.H5T_STD_U32LE_g,
        [TESS_I64] = tsi_hdf5.H5T_STD_I64LE_g,  [TESS_U64] = tsi_hdf5.H5T_STD_U64LE_g,
        [TESS_F32] = tsi_hdf5.H5T_IEEE_F32LE_g, [TESS_F64] = tsi_hdf5.H5T_IEEE_F64LE_g,
    };
    return (size_t)dtype < sizeof types / sizeof *types && types[dtype] != NULL ? *types[dtype]
                                                                                : -1;
}

tess_status
tsi_hdf5_write_open(const char *path, hid_t *file, struct tsi_error *error)
{
    const hid_t access = tsi_hdf5_output_access();
    *file = tsi_hdf5.H5Fopen(path, READ_WRITE, access);
    const tess_status status = tsi_hdf5_write_check(*file, error);
    tsi_hdf5_drop(access);
    return status;
}

tess_status
tsi_hdf5_write_close(hid_t file, struct tsi_error *error)
{
    return tsi_hdf5_write_check(tsi_hdf5.H5Idec_ref(file), error);
}

// The libraries of NetCDF round the elements of such variables while they write them.
static bool
is_quantized(hid_t dataset)
{
    static const char *const marks[] = {"least_significant_digit",
                                        "_QuantizeBitGroomNumberOfSignificantDigits",
                                        "_QuantizeGranularBitRoundNumberOfSignificantDigits",
                                        "_QuantizeBitRoundNumberOfSignificantBits"};
    bool is = false;
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
        is |= tsi_hdf5.H5Aexists(dataset, marks[i]) != 0;
    }
    return is;
}

static bool
read_type(hid_t dataset, bool is_final, struct tsi_hdf5_coding *coding)
{
    const hid_t type = tsi_hdf5.H5Dget_type(dataset);
    const H5T_class_t kind = tsi_hdf5.H5Tget_class(type);
    bool is_big_endian = false;
    const bool is_same =
        (kind == H5T_INTEGER || kind == H5T_FLOAT || (is_final && kind == H5T_ENUM)) &&
        tsi_hdf5_dtype(type, &is_big_endian) == coding->dtype &&
        tsi_hdf5.H5Tget_precision(type) == 8 * tess_dtype_bytes(coding->dtype);
    tsi_hdf5_drop(type);
    return is_same && tsi_hdf5_write_type(coding->dtype) >= 0 &&
           (!is_big_endian || tsi_codecs_add_swap(&coding->codecs, coding->dtype, NULL) == TESS_OK);
}

// Returns a new handle. HDF5 does not convert integers to enumerations.
static hid_t
type_in_memory(hid_t dataset, tess_dtype dtype)
{
    const hid_t stored = tsi_hdf5.H5Dget_type(dataset);
    if (tsi_hdf5.H5Tget_class(stored) == H5T_ENUM) {
        return stored;
    }
    tsi_hdf5_drop(stored);
    return tsi_hdf5.H5Tcopy(tsi_hdf5_write_type(dtype));
}

static bool
read_chunking(hid_t creation, struct tsi_hdf5_coding *coding)
{
    hsize_t size[TESS_NDIM_MAX] = {0};
    unsigned flags = 0;
    coding->chunk.ndim = tsi_hdf5.H5Pget_chunk(creation, TESS_NDIM_MAX, size);
    memcpy(coding->chunk.size, size, sizeof size);
    tsi_hdf5.H5Pget_fill_value(creation, tsi_hdf5_write_type(coding->dtype), &coding->fill);
    bool is_known = tsi_hdf5.H5Pget_chunk_opts(creation, &flags) >= 0 && flags == 0;
    for (int i = 0; i < tsi_hdf5.H5Pget_nfilters(creation) && is_known; i++) {
        unsigned first = 0;
        const H5Z_filter_t filter = tsi_hdf5.H5Pget_filter2(creation, (unsigned)i, &flags,
                                                            &(size_t){1}, &first, 0, NULL, NULL);
        struct tsi_codec codec = {.kind = TSI_CODEC_ZLIB, .level = (int)first};
        if (filter == H5Z_FILTER_SHUFFLE && first == tess_dtype_bytes(coding->dtype)) {
            codec = (struct tsi_codec){.kind = TSI_CODEC_SHUFFLE};
        } else if (filter == H5Z_FILTER_FLETCHER32) {
            codec = (struct tsi_codec){.kind = TSI_CODEC_FLETCHER32};
        } else if (filter != H5Z_FILTER_DEFLATE) {
            return false;
        }
        is_known = tsi_codecs_add(&coding->codecs, codec, NULL) == TESS_OK;
    }
    return is_known;
}

static bool
read_storage(hid_t dataset, struct tsi_hdf5_coding *coding)
{
    const hid_t creation = tsi_hdf5.H5Dget_create_plist(dataset);
    const H5D_layout_t layout = tsi_hdf5.H5Pget_layout(creation);
    const bool is_known =
        layout == H5D_CHUNKED ? read_chunking(creation, coding) : layout == H5D_CONTIGUOUS;
    tsi_hdf5_drop(creation);
    return is_known;
}

static bool
extend_to(hid_t dataset, const tess_shape *shape)
{
    int64_t size[H5S_MAX_RANK] = {0};
    hsize_t wanted[TESS_NDIM_MAX] = {0};
    bool fits = tsi_hdf5_sizes(dataset, size, &(uint32_t){0}) == shape->ndim;
    bool grows = false;
    for (int a = 0; a < shape->ndim; a++) {
        wanted[a] = (hsize_t)shape->size[a];
        fits &= size[a] <= shape->size[a];
        grows |= size[a] < shape->size[a];
    }
    return fits && (!grows || tsi_hdf5.H5Dset_extent(dataset, wanted) >= 0);
}

tess_status
tsi_hdf5_write_prepare(hid_t file, const char *name, const tess_shape *shape, bool is_final,
                       hid_t *dataset, struct tsi_hdf5_coding *coding, struct tsi_error *error)
{
    *dataset = tsi_hdf5_entry_open(file, name);
    const char *obstacle = tsi_hdf5.H5Iget_type(*dataset) != H5I_DATASET ? "cannot be opened"
                           : tsi_hdf5.H5Dget_storage_size(*dataset) > 0  ? "already has elements"
                           : !read_type(*dataset, is_final, coding)      ? "has another dtype"
                           : !read_storage(*dataset, coding) ? "has an unsupported filter or layout"
                           : !is_final && is_quantized(*dataset) ? "is quantized"
                           : !extend_to(*dataset, shape)         ? "has another shape"
                                                                 : NULL;
    if (tsi_hdf5_write_check(0, error) != TESS_OK) {
        return TESS_EIO;
    }
    if (obstacle != NULL) {
        return tsi_error_unsupported(error, TESS_EINVAL, "the variable '%s' %s", name, obstacle);
    }
    return TESS_OK;
}

// The library allocates and fills a dataset when its first element is written.
tess_status
tsi_hdf5_write_allocate(hid_t dataset, const tess_shape *shape, tess_dtype dtype, bool fills,
                        struct tsi_error *error)
{
    uint64_t zero = 0;
    tess_box first = {.data = &zero, .dtype = dtype, .ndim = shape->ndim, .count = 1};
    for (int a = 0; a < shape->ndim; a++) {
        first.size[a] = 1;
    }
    tsi_hdf5_output_skip_elements(!fills);
    const tess_status status = tsi_hdf5_write_box(dataset, &first, error);
    tsi_hdf5_output_skip_elements(false);
    return status;
}

tess_status
tsi_hdf5_write_box(hid_t dataset, const tess_box *box, struct tsi_error *error)
{
    if (box->count == 0) {
        return TESS_OK;
    }
    hsize_t start[TESS_NDIM_MAX];
    hsize_t size[TESS_NDIM_MAX];
    memcpy(start, box->start, sizeof start);
    memcpy(size, box->size, sizeof size);
    const hid_t memory = tsi_hdf5.H5Screate_simple(box->ndim, size, NULL);
    const hid_t space = tsi_hdf5.H5Dget_space(dataset);
    const hid_t type = type_in_memory(dataset, box->dtype);
    herr_t result =
        box->ndim > 0 ? tsi_hdf5.H5Sselect_hyperslab(space, H5S_SELECT_SET, start, NULL, size, NULL)
                      : 0;
    if (result >= 0) {
        result = tsi_hdf5.H5Dwrite(dataset, type, memory, space, H5P_DEFAULT, box->data);
    }
    const tess_status status = tsi_hdf5_write_check(result, error);
    tsi_hdf5_drop(space);
    tsi_hdf5_drop(memory);
    tsi_hdf5_drop(type);
    return status;
}

tess_status
tsi_hdf5_write_chunks(hid_t dataset, int ndim, struct tsi_span chunks, struct tsi_error *error)
{
    herr_t result = 0;
    while (chunks.bytes > 0 && result >= 0) {
        hsize_t start[TESS_NDIM_MAX];
        const struct tsi_span chunk = tsi_hdf5_block_next(&chunks, ndim, start);
        if (chunk.bytes == 0) {
            tsi_hdf5_output_take_failure();
            return tsi_error_set(error, TESS_EPROTOCOL, "an encoded chunk is malformed");
        }
        result = tsi_hdf5.H5Dwrite_chunk(dataset, H5P_DEFAULT, 0, start, chunk.bytes, chunk.data);
    }
    return tsi_hdf5_write_check(result, error);
}
