// SPDX-License-Identifier: Apache-2.0
//
// Copies boxes between arrays of any strides: the two last axes by the kernel, the others by
// counting. Long spans of bytes go by non-temporal stores: no cache can hold a whole array.

#include "engine/runtime/scatter.h"

#include <string.h>

#include "engine/base/team.h"
#include "engine/base/threshold.h"
#include "engine/kernel/kernel.h"

// Boxes of at least so many bytes are streamed, and so are all parts of a result of at least so
// many, in spans of at least so many.
#define STREAM_BYTES_MIN tsi_threshold(2 << 20)
#define STREAM_RESULT_BYTES_MIN tsi_threshold(16 << 20)
#define STREAM_SPAN_MIN ((int64_t)2 << 10)

// Between looks at whether to go on.
#define PIECE_BYTES tsi_threshold(16 << 20)

// What is copied by one thread of a team.
#define STEP_BYTES tsi_threshold(2 << 20)

struct box {
    int ndim;
    int64_t size[TESS_NDIM_MAX];
    int64_t out_stride[TESS_NDIM_MAX];
    int64_t in_stride[TESS_NDIM_MAX];
    bool streams; // by non-temporal stores
    size_t item_bytes;
    unsigned char *out;
    const unsigned char *in;
};

// Strides in bytes of an array in C order.
static void
c_strides(int ndim, const int64_t *size, size_t item_bytes, int64_t *strides)
{
    int64_t stride = (int64_t)item_bytes;
    for (int a = ndim - 1; a >= 0; a--) {
        strides[a] = stride;
        stride *= size[a];
    }
}

static int64_t
last_or(const struct box *box, const int64_t *values, int from_end, int64_t otherwise)
{
    return box->ndim >= from_end ? values[box->ndim - from_end] : otherwise;
}

// Makes one axis of the last two while they are one span of elements in both arrays.
static void
merge_axes(struct box *box)
{
    while (box->ndim >= 2) {
        const int a = box->ndim - 1;
        if (box->out_stride[a - 1] != box->out_stride[a] * box->size[a] ||
            box->in_stride[a - 1] != box->in_stride[a] * box->size[a]) {
            return;
        }
        box->size[a - 1] *= box->size[a];
        box->out_stride[a - 1] = box->out_stride[a];
        box->in_stride[a - 1] = box->in_stride[a];
        box->ndim--;
    }
}

static int64_t
bytes_of(const struct box *box)
{
    int64_t bytes = (int64_t)box->item_bytes;
    for (int a = 0; a < box->ndim; a++) {
        bytes *= box->size[a];
    }
    return bytes;
}

static bool
is_for_streams(const struct box *box)
{
    const int64_t step = (int64_t)box->item_bytes;
    const int last = box->ndim - 1;
    return (box->streams || bytes_of(box) >= STREAM_BYTES_MIN) &&
           box->size[last] * step >= STREAM_SPAN_MIN && box->out_stride[last] == step &&
           box->in_stride[last] == step;
}

static void
copy_plane(const struct box *box, unsigned char *out, const unsigned char *in)
{
    const size_t item_bytes = box->item_bytes;
    const int64_t rows = last_or(box, box->size, 2, 1);
    const int64_t columns = last_or(box, box->size, 1, 1);
    const int64_t out_step = last_or(box, box->out_stride, 2, 0);
    const int64_t in_step = last_or(box, box->in_stride, 2, 0);
    if (!box->streams) {
        tsi_kernel_copy(rows, columns, item_bytes, out, out_step,
                        last_or(box, box->out_stride, 1, 0), in, in_step,
                        last_or(box, box->in_stride, 1, 0));
        return;
    }
    for (int64_t i = 0; i < rows; i++) {
        tsi_kernel_stream((size_t)columns * item_bytes, out + i * out_step, in + i * in_step);
    }
}

static void
copy_planes(void *argument)
{
    const struct box *const box = argument;
    unsigned char *out = box->out;
    const unsigned char *in = box->in;
    int64_t at[TESS_NDIM_MAX] = {0};
    const int outer = box->ndim > 2 ? box->ndim - 2 : 0;
    for (;;) {
        copy_plane(box, out, in);
        int a = outer - 1;
        while (a >= 0 && ++at[a] == box->size[a]) {
            out -= box->out_stride[a] * (box->size[a] - 1);
            in -= box->in_stride[a] * (box->size[a] - 1);
            at[a--] = 0;
        }
        if (a < 0) {
            return;
        }
        out += box->out_stride[a];
        in += box->in_stride[a];
    }
}

// Moves the second half of a box, along its first axis that can be cut, to `half`.
static bool
cut(struct box *box, struct box *half)
{
    int a = 0;
    while (a < box->ndim && box->size[a] == 1) {
        a++;
    }
    if (a == box->ndim) {
        return false;
    }
    const int64_t first = box->size[a] / 2;
    *half = *box;
    half->size[a] -= first;
    half->out += first * box->out_stride[a];
    half->in += first * box->in_stride[a];
    box->size[a] = first;
    return true;
}

// Copies the halves of what is large, one after the other.
static void
copy_pieces(struct box *box, const atomic_bool *stop)
{
    struct box half;
    if (atomic_load(stop)) {
        return;
    }
    if (bytes_of(box) > PIECE_BYTES && cut(box, &half)) {
        copy_pieces(box, stop);
        copy_pieces(&half, stop);
    } else {
        copy_planes(box);
    }
}

// There is something in the box.
static void
prepare(struct box *box)
{
    merge_axes(box);
    box->streams = box->ndim > 0 && is_for_streams(box);
}

// Copies one of several boxes, and lets idle threads take half of it while it is large.
static tess_status
copy_halves(void *boxes, int64_t index, struct tsi_error *error)
{
    struct box halves[2] = {((const struct box *)boxes)[index]};
    if (bytes_of(halves) > STEP_BYTES && cut(&halves[0], &halves[1])) {
        return tsi_team_for(2, copy_halves, halves, error);
    }
    copy_planes(halves);
    return TESS_OK;
}

static void
copy_box(struct box *box, struct tsi_helper *helper)
{
    struct box half;
    prepare(box);
    const bool is_shared =
        helper != NULL && (uint64_t)bytes_of(box) >= TSI_SCATTER_HELPED_BYTES && cut(box, &half);
    if (is_shared) {
        tsi_helper_begin(helper, copy_planes, &half);
    }
    (void)copy_halves(box, 0, NULL);
    if (is_shared) {
        tsi_helper_wait(helper);
    }
}

static int64_t
offset_of(int ndim, const int64_t *start, const int64_t *strides)
{
    int64_t offset = 0;
    for (int a = 0; a < ndim; a++) {
        offset += start[a] * strides[a];
    }
    return offset;
}

void
tsi_scatter_chunk(const struct tsi_grid *grid, int64_t chunk, size_t item_bytes, const void *data,
                  void *out, const int64_t *strides, struct tsi_helper *helper)
{
    struct box box = {.ndim = grid->ndim, .item_bytes = item_bytes, .in = data};
    int64_t start[TESS_NDIM_MAX];
    const tess_shape shape = tsi_grid_shape(grid);
    if (tsi_grid_box(grid, chunk, start, box.size) == 0) {
        return;
    }
    c_strides(box.ndim, box.size, item_bytes, box.in_stride);
    if (strides != NULL) {
        memcpy(box.out_stride, strides, (size_t)box.ndim * sizeof *strides);
    } else {
        c_strides(box.ndim, shape.size, item_bytes, box.out_stride);
    }
    box.out = (unsigned char *)out + offset_of(box.ndim, start, box.out_stride);
    box.streams = tsi_grid_element_count(grid) >= STREAM_RESULT_BYTES_MIN / (int64_t)item_bytes;
    if (box.out != box.in) {
        copy_box(&box, helper);
    }
}

void
tsi_scatter_strides(const struct tsi_grid *grid, size_t item_bytes, int64_t *strides)
{
    const tess_shape shape = tsi_grid_shape(grid);
    c_strides(grid->ndim, shape.size, item_bytes, strides);
}

void *
tsi_scatter_place(const struct tsi_grid *grid, int64_t chunk, size_t item_bytes, void *out)
{
    int64_t start[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    int64_t strides[TESS_NDIM_MAX];
    tsi_grid_box(grid, chunk, start, size);
    tsi_scatter_strides(grid, item_bytes, strides);
    return (unsigned char *)out + offset_of(grid->ndim, start, strides);
}

// From the first axis on which it has several indices, it must have all of each other axis.
bool
tsi_chunk_is_span(const struct tsi_grid *grid, int64_t chunk)
{
    int64_t start[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    bool is_begun = false;
    tsi_grid_box(grid, chunk, start, size);
    for (int a = 0; a < grid->ndim; a++) {
        if (is_begun && size[a] != grid->axis[a].size) {
            return false;
        }
        is_begun = is_begun || size[a] != 1;
    }
    return true;
}

const void *
tsi_chunk_origin(const struct tsi_grid *grid, int64_t chunk, const void *data,
                 const int64_t *strides)
{
    int64_t start[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    tsi_grid_box(grid, chunk, start, size);
    return (const unsigned char *)data + offset_of(grid->ndim, start, strides);
}

// The box of a chunk, from an array with any strides to C order; false if it is empty.
static bool
open_gather(struct box *box, const struct tsi_grid *grid, int64_t chunk, const void *in,
            const int64_t *strides)
{
    int64_t start[TESS_NDIM_MAX];
    if (tsi_grid_box(grid, chunk, start, box->size) == 0) {
        return false;
    }
    c_strides(box->ndim, box->size, box->item_bytes, box->out_stride);
    for (int a = 0; a < box->ndim; a++) {
        box->in_stride[a] = strides[a];
    }
    box->in = (const unsigned char *)in + offset_of(box->ndim, start, strides);
    return true;
}

void
tsi_gather_chunk(const struct tsi_grid *grid, int64_t chunk, size_t item_bytes, const void *in,
                 const int64_t *strides, void *out, struct tsi_helper *helper)
{
    struct box box = {.ndim = grid->ndim, .item_bytes = item_bytes, .out = out};
    if (open_gather(&box, grid, chunk, in, strides)) {
        copy_box(&box, helper);
    }
}

void
tsi_gather_chunk_until(const struct tsi_grid *grid, int64_t chunk, size_t item_bytes,
                       const void *in, const int64_t *strides, void *out, const atomic_bool *stop)
{
    struct box box = {.ndim = grid->ndim, .item_bytes = item_bytes, .out = out};
    if (open_gather(&box, grid, chunk, in, strides)) {
        prepare(&box);
        copy_pieces(&box, stop);
    }
}

const void *
tsi_gather_span(const struct tsi_grid *grid, int64_t chunk, size_t item_bytes, const void *in,
                const int64_t *strides)
{
    int64_t start[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    int64_t bytes = (int64_t)item_bytes;
    tsi_grid_box(grid, chunk, start, size);
    for (int axis = grid->ndim; axis-- > 0; bytes *= size[axis]) {
        if (size[axis] > 1 && strides[axis] != bytes) {
            return NULL;
        }
    }
    return tsi_chunk_origin(grid, chunk, in, strides);
}
