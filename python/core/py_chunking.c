// SPDX-License-Identifier: Apache-2.0
//
// Lists chunk sizes axis by axis. Arrays with empty chunks are left to the Python code.

#include "python/core/py_chunking.h"

#include "python/core/py_operation.h"

// A position along an axis of an array. It wraps around at the end.
struct cursor {
    const tess_array *array;
    int axis;
    int64_t chunk_count;
    int64_t chunk;
    int64_t left; // elements of that chunk
};

static struct cursor
start_of(const tess_array *array, int axis)
{
    return (struct cursor){.array = array,
                           .axis = axis,
                           .chunk_count = tess_array_chunk_count(array, axis),
                           .left = tess_array_chunk_size(array, axis, 0)};
}

// `count` must not go beyond the current chunk.
static void
advance(struct cursor *cursor, int64_t count)
{
    cursor->left -= count;
    if (cursor->left == 0) {
        const bool is_last = cursor->chunk + 1 == cursor->chunk_count;
        cursor->chunk = is_last ? 0 : cursor->chunk + 1;
        cursor->left = tess_array_chunk_size(cursor->array, cursor->axis, cursor->chunk);
    }
}

// A loop of shifts soon gives each element a chunk of its own. Such an axis needs no list.
static bool
has_unit_chunks(const struct cursor *cursors, int count)
{
    bool has_unit_step = false;
    for (int i = 0; i < count; i++) {
        const int64_t step = tess_array_chunk_step(cursors[i].array, cursors[i].axis);
        if (step == 0) {
            return false;
        }
        has_unit_step = has_unit_step || step == 1;
    }
    return has_unit_step;
}

// Lists an axis of `length` elements whose chunks end wherever that of a cursor does.
static bool
list_axis(struct tsi_py_chunking *chunking, int axis, int64_t length, struct cursor *cursors,
          int count)
{
    if (has_unit_chunks(cursors, count)) {
        chunking->chunks.step[axis] = 1;
        return true;
    }
    const int first = chunking->used;
    do {
        int64_t size = length;
        for (int i = 0; i < count; i++) {
            size = cursors[i].left < size ? cursors[i].left : size;
        }
        if (size == 0 || chunking->used == TSI_PY_CHUNKING_SIZES_MAX) {
            return false;
        }
        for (int i = 0; i < count; i++) {
            advance(&cursors[i], size);
        }
        chunking->sizes[chunking->used++] = size;
        length -= size;
    } while (length > 0);
    chunking->chunks.list[axis] = &chunking->sizes[first];
    chunking->chunks.list_count[axis] = chunking->used - first;
    return true;
}

bool
tsi_py_chunking_common(struct tsi_py_chunking *chunking, tess_array *const *arrays, int count)
{
    tess_shape shapes[TSI_PY_OPERANDS_MAX];
    int ndim = 0;
    for (int i = 0; i < count; i++) {
        shapes[i] = tess_array_shape(arrays[i]);
        ndim = shapes[i].ndim > ndim ? shapes[i].ndim : ndim;
    }
    chunking->chunks = (tess_chunks){.ndim = ndim};
    chunking->used = 0;
    for (int axis = 0; axis < ndim; axis++) {
        struct cursor cursors[TSI_PY_OPERANDS_MAX];
        int cursor_count = 0;
        int64_t length = 1;
        for (int i = 0; i < count; i++) {
            const int own = axis - ndim + shapes[i].ndim;
            if (own >= 0 && shapes[i].size[own] != 1) {
                cursors[cursor_count++] = start_of(arrays[i], own);
                length = shapes[i].size[own];
            }
        }
        if (!list_axis(chunking, axis, length, cursors, cursor_count)) {
            return false;
        }
    }
    return true;
}

bool
tsi_py_chunking_rolled(struct tsi_py_chunking *chunking, tess_array *x, int64_t shift, int axis)
{
    if (!tsi_py_chunking_common(chunking, &x, 1)) {
        return false;
    }
    const int64_t length = tess_array_shape(x).size[axis];
    const int64_t rest = shift % length;
    struct cursor cursor = start_of(x, axis);
    if (has_unit_chunks(&cursor, 1)) {
        return true;
    }
    for (int64_t skipped = rest > 0 ? length - rest : -rest; skipped > 0;) {
        const int64_t step = cursor.left < skipped ? cursor.left : skipped;
        advance(&cursor, step);
        skipped -= step;
    }
    return list_axis(chunking, axis, length, &cursor, 1);
}
