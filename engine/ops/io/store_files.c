// SPDX-License-Identifier: Apache-2.0
//
// Raw files and stacks of NPY files: flat arrays that the caller describes.

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/origin.h"
#include "engine/base/text.h"
#include "engine/ops/io/store.h"
#include "engine/ops/io/table_stack.h"
#include "engine/storage/backend/file_record.h"
#include "engine/storage/npy/npy.h"
#include "engine/storage/npy/npy_file.h"
#include "engine/storage/tiff/tiff.h"

// Workers run in other directories.
static tess_status
resolve(const char *path, char resolved[TSI_PATH_MAX], struct tsi_error *error)
{
    if (path == NULL) {
        return tsi_error_set(error, TESS_EINVAL, "a path is NULL");
    }
    return tsi_origin_resolve(path, resolved) ? TESS_OK : tsi_npy_file_failed(error, "open", path);
}

static tess_status
check_raw(const struct tsi_flat *flat, int64_t offset, const int *order, struct tsi_error *error)
{
    bool is_shape = flat->shape.ndim >= 0 && flat->shape.ndim <= TESS_NDIM_MAX;
    for (int a = 0; a < flat->shape.ndim && is_shape; a++) {
        is_shape = flat->shape.size[a] >= 0;
    }
    if (!is_shape) {
        return tsi_error_set(error, TESS_ESHAPE,
                             "a shape must have at most %d sizes, none of them negative",
                             TESS_NDIM_MAX);
    }
    if (tess_dtype_bytes(flat->dtype) == 0) {
        return tsi_error_set(error, TESS_EDTYPE, "%d is not a valid dtype", (int)flat->dtype);
    }
    if (order != NULL && !tsi_flat_is_order(flat->shape.ndim, order)) {
        return tsi_error_set(error, TESS_EAXIS, "the order must name each of the %d axes once",
                             flat->shape.ndim);
    }
    return offset >= 0 ? TESS_OK : tsi_error_set(error, TESS_EINVAL, "the offset is negative");
}

static tess_status
measure_raw(const struct tsi_flat *flat, const int *order, struct tsi_flat_file *raw,
            struct tsi_error *error)
{
    const tess_shape *shape = &flat->shape;
    int usual[TESS_NDIM_MAX];
    struct tsi_disk_file file;
    tsi_flat_order(shape->ndim, false, usual);
    tsi_flat_strides(shape->ndim, shape->size, order != NULL ? order : usual,
                     tess_dtype_bytes(flat->dtype), raw->stride);
    const uint64_t end = tsi_flat_end(raw, shape->ndim, shape->size, tess_dtype_bytes(flat->dtype));
    tess_status status = tsi_disk_open((struct tsi_access){0}, raw->path, &file, error);
    if (status == TESS_OK && (S_ISDIR(file.info.st_mode) || end > (uint64_t)file.info.st_size)) {
        status = tsi_error_set(error, TESS_EFORMAT,
                               "%s is not a file of at least %" PRIu64 " bytes", raw->path, end);
    }
    raw->state = tsi_disk_state(&file);
    tsi_disk_close(&file);
    return status;
}

TSI_BUILD(open_raw, const char *path, tess_dtype dtype, tess_shape shape, int64_t offset,
          bool big_endian, const int *order, tess_chunks chunks)
{

    char resolved[TSI_PATH_MAX];
    struct tsi_flat flat = {.dtype = dtype, .shape = shape, .axis = -1, .file_count = 1};
    struct tsi_flat_file file = {.path = resolved, .offset = offset, .is_big_endian = big_endian};
    struct tsi_error error;
    tess_status status = check_raw(&flat, offset, order, &error);
    status = status == TESS_OK ? resolve(path, resolved, &error) : status;
    status = status == TESS_OK ? measure_raw(&flat, order, &file, &error) : status;
    return status == TESS_OK ? tsi_store_read_flat(builder->session, &flat, &file, chunks)
                             : tsi_store_fail(builder->session, status, &error);
}

struct stack {
    struct tsi_arena *arena;
    struct tsi_flat flat; // of the files so far
    struct tsi_flat_file *files;
    int axis; // as the user gave it
    bool has_new_axis;
};

// The first file decides.
static tess_status
begin_stack(struct stack *stack, const struct tsi_npy_header *header, struct tsi_error *error)
{
    const int ndim = header->shape.ndim + stack->has_new_axis;
    if (ndim > TESS_NDIM_MAX) {
        return tsi_error_set(error, TESS_ESHAPE, "the stack has more than %d axes", TESS_NDIM_MAX);
    }
    if (stack->axis < -ndim || stack->axis >= ndim) {
        return tsi_error_set(error, TESS_EAXIS, "a stack of %d axes has no axis %d", ndim,
                             stack->axis);
    }
    stack->flat = (struct tsi_flat){.dtype = header->dtype,
                                    .shape = {.ndim = ndim},
                                    .axis = stack->axis < 0 ? stack->axis + ndim : stack->axis};
    return TESS_OK;
}

// Gives `file` its place in the stack; false if its shape does not fit.
static bool
place_file(struct stack *stack, const struct tsi_npy_header *header, struct tsi_flat_file *file)
{
    struct tsi_flat *flat = &stack->flat;
    int order[TESS_NDIM_MAX];
    int64_t stride[TESS_NDIM_MAX] = {0};
    tsi_flat_order(header->shape.ndim, header->fortran_order, order);
    tsi_flat_strides(header->shape.ndim, header->shape.size, order, tess_dtype_bytes(flat->dtype),
                     stride);
    bool fits = header->shape.ndim + stack->has_new_axis == flat->shape.ndim;
    for (int a = 0, own = 0; a < flat->shape.ndim && fits; a++) {
        const bool is_new = stack->has_new_axis && a == flat->axis;
        const int64_t size = is_new ? 1 : header->shape.size[own];
        file->stride[a] = is_new ? 0 : stride[own++];
        if (a == flat->axis) {
            file->first = flat->shape.size[a];
            file->count = size;
            fits = tsi_add_i64(file->first, size, &flat->shape.size[a]);
        } else {
            fits = flat->file_count == 0 || flat->shape.size[a] == size;
            flat->shape.size[a] = size;
        }
    }
    return fits;
}

static tess_status
add_file(struct stack *stack, const char *path, struct tsi_error *error)
{
    char resolved[TSI_PATH_MAX];
    char shape[TSI_SHAPE_TEXT_MAX];
    struct tsi_npy_header header = {0};
    tess_status status = resolve(path, resolved, error);
    status = status == TESS_OK ? tsi_file_record_check(resolved, NULL, error) : status;
    status = status == TESS_OK ? tsi_npy_read_header(resolved, &header, error) : status;
    status = status == TESS_OK && stack->flat.file_count == 0 ? begin_stack(stack, &header, error)
                                                              : status;
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_flat_file *file = &stack->files[stack->flat.file_count];
    *file = (struct tsi_flat_file){.path = tsi_arena_strdup(stack->arena, resolved),
                                   .state = header.state,
                                   .offset = header.data_offset,
                                   .is_big_endian = header.swapped};
    if (header.dtype != stack->flat.dtype) {
        return tsi_error_set(error, TESS_EDTYPE, "%s has %s, the files before it %s", path,
                             tess_dtype_name(header.dtype), tess_dtype_name(stack->flat.dtype));
    }
    if (!place_file(stack, &header, file)) {
        return tsi_error_set(error, TESS_ESHAPE,
                             "%s has the shape %s, which does not fit the files before it", path,
                             tsi_text_shape(shape, header.shape.ndim, header.shape.size));
    }
    stack->flat.file_count++;
    return file->path != NULL ? TESS_OK : tsi_error_set(error, TESS_ENOMEM, "out of memory");
}

// A URL, or a path that continues inside a file, cannot be an NPY file.
static bool
may_be_tiff(const char *path)
{
    char resolved[TSI_PATH_MAX];
    struct tsi_objects objects = {0};
    if (resolve(path, resolved, NULL) != TESS_OK) {
        return path != NULL && (errno == ENOTDIR || strstr(path, "://") != NULL);
    }
    const tess_status status = tsi_disk_open((struct tsi_access){0}, resolved, &objects.root, NULL);
    struct tsi_ranges ranges = tsi_ranges_of(&objects);
    const bool is_tiff = status == TESS_OK && tsi_tiff_has_signature(&ranges);
    tsi_disk_close(&objects.root);
    return is_tiff;
}

static tess_array *
open_stack(tess_session *session, struct stack *stack, const char *const *paths, int64_t count,
           tess_chunks chunks)
{
    if (paths == NULL || count < 1 || count > INT32_MAX) {
        return tsi_node_fail(session, TESS_EINVAL, "open_stack", "there are no files");
    }
    if (may_be_tiff(paths[0])) {
        return tsi_table_stack_open(session, paths, count, stack->axis, stack->has_new_axis,
                                    chunks);
    }
    stack->files = tsi_arena_alloc(stack->arena, (size_t)count * sizeof *stack->files);
    if (stack->files == NULL) {
        return tsi_node_fail(session, TESS_ENOMEM, "open_stack", "out of memory");
    }
    for (int64_t i = 0; i < count; i++) {
        struct tsi_error error;
        const tess_status status = add_file(stack, paths[i], &error);
        if (status != TESS_OK) {
            return tsi_store_fail(session, status, &error);
        }
    }
    return tsi_store_read_flat(session, &stack->flat, stack->files, chunks);
}

tess_array *(tess_open_stack)(tess_session *session, const char *const *paths, int64_t count,
                              int axis, bool new_axis, tess_chunks chunks)
{
    struct tsi_builder builder;
    struct stack stack = {&builder.arena, .axis = axis, .has_new_axis = new_axis};
    const bool ok = tsi_builder_begin_in(&builder, session, "open_stack");
    return tsi_builder_end(&builder, ok ? open_stack(session, &stack, paths, count, chunks) : NULL);
}
