// SPDX-License-Identifier: Apache-2.0
//
// Files of complex numbers, which are files of floats with another header, as those of float16
// are files of uint16.

#include "engine/storage/npy/npy_pairs.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/dtype.h"
#include "engine/storage/npy/npy_file.h"

void
tsi_npy_pairs(struct tsi_npy_header *header)
{
    const tess_dtype part = tsi_dtype_part(header->dtype);
    tess_shape *const shape = &header->shape;
    if (part == TESS_F16) {
        header->dtype = TESS_U16;
        return;
    }
    if (part == header->dtype || shape->ndim == TESS_NDIM_MAX) {
        return;
    }
    if (header->fortran_order) {
        memmove(shape->size + 1, shape->size, (size_t)shape->ndim * sizeof shape->size[0]);
    }
    shape->size[header->fortran_order ? 0 : shape->ndim] = 2;
    shape->ndim++;
    header->dtype = part;
}

// Puts the header of `header->dtype` and shape in front of the elements, which stay where they are:
// the text is filled up with blanks.
static tess_status
write_header(int file, const char *path, const struct tsi_npy_header *header,
             struct tsi_error *error)
{
    unsigned char bytes[2 * TSI_NPY_FORMAT_BYTES_MAX];
    const size_t wanted = (size_t)header->data_offset;
    const size_t made = tsi_npy_format_header(header->dtype, &header->shape, bytes, sizeof bytes);
    if (made == 0 || made > wanted || wanted > sizeof bytes) {
        return tsi_error_set(error, TESS_EIO, "%s: its header does not fit", path);
    }
    const size_t literal_bytes = wanted - TSI_NPY_PREFIX_BYTES + 2;
    memset(bytes + made - 1, ' ', wanted - made);
    bytes[wanted - 1] = '\n';
    bytes[TSI_NPY_PREFIX_BYTES - 4] = (unsigned char)(literal_bytes & 0xFF);
    bytes[TSI_NPY_PREFIX_BYTES - 3] = (unsigned char)(literal_bytes >> 8);
    const tess_status status = tsi_npy_file_write(file, path, 0, bytes, wanted, error);
    return status == TESS_OK && fsync(file) != 0 ? tsi_npy_file_failed(error, "write", path)
                                                 : status;
}

static tess_status
replace_header(const char *path, struct tsi_error *error)
{
    struct tsi_npy_header header = {.dtype = TESS_NONE};
    tess_status status = tsi_npy_read_header(path, &header, error);
    if (status != TESS_OK) {
        return status;
    }
    if (header.dtype == TESS_U16) {
        header.dtype = TESS_F16;
    } else {
        header.dtype = header.dtype == TESS_F32 ? TESS_C64 : TESS_C128;
        header.shape.ndim--;
    }
    const int file = open(path, O_RDWR | O_CLOEXEC);
    if (file < 0) {
        return tsi_npy_file_failed(error, "open", path);
    }
    status = write_header(file, path, &header, error);
    close(file);
    return status;
}

tess_status
tsi_npy_join_pairs(const char *floats, const char *path, struct tsi_error *error)
{
    tess_status status = replace_header(floats, error);
    if (status == TESS_OK) {
        status = tsi_npy_rename(&(struct tsi_npy_target){.path = path, .temporary = floats}, error);
    }
    if (status != TESS_OK) {
        unlink(floats); // is gone already if only the directory could not be written
    }
    return status;
}
