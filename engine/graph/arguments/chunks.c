// SPDX-License-Identifier: Apache-2.0
//
// Chunks as programs write them. What the library chooses depends on nothing but the shape, the
// dtype and the other axes: the chunks decide the order of additions, and results must not depend
// on the machine.

#include "engine/graph/arguments/chunks.h"

#include <inttypes.h>
#include <math.h>
#include <stdint.h>
#include <stdio.h>

#include "engine/base/memory.h"
#include "engine/base/text.h"
#include "engine/base/threshold.h"

enum {
    // Rows of a chunk that is cut on several axes are multiples of this, so that they start on
    // cache lines where the array does.
    CHOSEN_MULTIPLE = 16,
    // Below this limit, what rounding leaves is not handed to later axes, as in Dask.
    TINY_BYTES = 128,
    // The part of a chunk that lies in one span is one in so many: so a reduction along the other
    // axes leaves little of it. But a span has this many elements if a chunk has.
    SPAN_SHARE = 16,
    SPAN_MIN = 8192,
    CHUNKS_TEXT_MAX = 512,
    LIST_SHOWN_MAX = 4,
};

// `step` within 1 and `size`.
static int64_t
clamp(int64_t step, int64_t size)
{
    step = step < size ? step : size;
    return step > 1 ? step : 1;
}

static int64_t
share_of(int64_t elements, int64_t taken)
{
    const int64_t rest = taken > 0 ? elements / taken : elements;
    return rest > 0 ? rest : 1;
}

// From the axis on which neighbours lie next to each other to the others, each as far as it goes:
// first what lies in one span, which is not to be all of a chunk, then the axes outside of it. If
// these do not use up a chunk, the span is longer.
static void
choose_spans(struct tsi_grid *grid, uint32_t axes, int64_t elements, bool last_axis_first)
{
    const int64_t wanted = elements / SPAN_SHARE > SPAN_MIN ? elements / SPAN_SHARE : SPAN_MIN;
    int64_t room = elements < wanted ? elements : wanted;
    int64_t taken = 1;
    int cut = -1;
    for (int k = 0; k < grid->ndim; k++) {
        const int i = last_axis_first ? grid->ndim - 1 - k : k;
        if ((axes >> i & 1) == 0) {
            continue;
        }
        const int64_t size = grid->axis[i].size;
        const int64_t step = share_of(room, taken);
        if (step < size && cut < 0) {
            cut = i;
            room = elements;
        }
        grid->axis[i] = tsi_axis_regular(size, step);
        taken *= size > 0 && size < step ? size : step;
    }
    if (cut >= 0) {
        const int64_t size = grid->axis[cut].size;
        const int64_t others = taken / tsi_axis_chunk_size_max(&grid->axis[cut]);
        grid->axis[cut] = tsi_axis_regular(size, share_of(elements, others));
    }
}

// The axes that are still to be chunked, with steps in the proportions of `unit`.
struct shares {
    int count;
    int axis[TESS_NDIM_MAX];
    int64_t unit[TESS_NDIM_MAX]; // by axis of the grid
};

// Axes that will be whole, or else shrink to one element, go first and leave more to the others.
static struct shares
order_axes(const struct tsi_grid *grid, uint32_t axes, double elements, const int64_t *previous)
{
    struct shares shares = {0};
    double key[TESS_NDIM_MAX];
    for (int a = 0; a < grid->ndim; a++) {
        shares.unit[a] = previous != NULL ? clamp(previous[a], grid->axis[a].size) : 1;
        elements /= (axes >> a & 1) != 0 ? (double)shares.unit[a] : 1;
    }
    for (; axes != 0; axes &= axes - 1) {
        const int a = __builtin_ctz(axes);
        const double unit = (double)shares.unit[a];
        key[a] = elements >= 1 ? (double)grid->axis[a].size / unit : unit;
        int k = shares.count++;
        for (; k > 0 && key[shares.axis[k - 1]] > key[a]; k--) {
            shares.axis[k] = shares.axis[k - 1];
        }
        shares.axis[k] = a;
    }
    return shares;
}

// Steps are equal, or in the proportions of `previous` and multiples of it where they are larger.
// If several axes are divided, equal steps are rounded down to `multiple`.
static void
choose_even(struct tsi_grid *grid, uint32_t axes, double elements, const int64_t *previous,
            int64_t multiple, bool uses_rest)
{
    const struct shares shares = order_axes(grid, axes, elements, previous);
    bool has_divided = false;
    for (int k = 0; k < shares.count; k++) {
        const int64_t size = grid->axis[shares.axis[k]].size;
        const int64_t unit = shares.unit[shares.axis[k]];
        double units = 1;
        double rest = 1;
        for (int i = k; i < shares.count; i++) {
            units *= (double)shares.unit[shares.axis[i]];
            rest *= (double)grid->axis[shares.axis[i]].size;
        }
        // The small term keeps the last bit of pow() from deciding about an exact root.
        const double share = pow(elements / units, 1.0 / (shares.count - k)) * (double)unit;
        int64_t step = (int64_t)fmin(share + 1e-9, 0x1p62);
        const bool is_shared = has_divided || (k + 1 < shares.count && rest > elements);
        const int64_t grain = previous != NULL ? (step < size ? unit : 1)
                              : is_shared      ? multiple
                                               : 1;
        step -= step > grain ? step % grain : 0;
        const bool divides = step >= 1 && step < size;
        grid->axis[shares.axis[k]] = tsi_axis_regular(size, clamp(step, size));
        elements /= divides && !uses_rest ? share : (double)clamp(step, size);
        has_divided = has_divided || divides;
    }
}

// How many of `elements` are left for `axes` in the largest chunk of the other axes.
static double
elements_for(const struct tsi_grid *grid, uint32_t axes, int64_t elements)
{
    double taken = 1;
    for (int a = 0; a < grid->ndim; a++) {
        const int64_t size = (axes >> a & 1) == 0 ? tsi_axis_chunk_size_max(&grid->axis[a]) : 1;
        taken *= size > 0 ? (double)size : 1;
    }
    return (double)elements / taken;
}

void
tsi_chunks_fit(struct tsi_grid *grid, uint32_t axes, size_t element_bytes, int64_t limit_bytes,
               const int64_t *previous)
{
    const int64_t bytes = limit_bytes > 0 ? limit_bytes : tsi_threshold(TSI_CHUNKS_BYTES);
    choose_even(grid, axes, elements_for(grid, axes, (int64_t)((uint64_t)bytes / element_bytes)),
                previous, limit_bytes > 0 ? 1 : CHOSEN_MULTIPLE,
                previous != NULL && bytes >= TINY_BYTES);
}

void
tsi_chunks_choose(struct tsi_grid *grid, uint32_t axes, tess_dtype dtype, enum tsi_chunks_way way)
{
    const size_t bytes = tess_dtype_bytes(dtype);
    if (way == TSI_CHUNKS_EVEN) {
        tsi_chunks_fit(grid, axes, bytes, 0, NULL);
    } else {
        const double elements =
            elements_for(grid, axes, tsi_threshold(TSI_CHUNKS_BYTES) / (int64_t)bytes);
        choose_spans(grid, axes, (int64_t)fmax(elements, 1), way == TSI_CHUNKS_C_SPANS);
    }
}

// What a program asked for on one axis, "[3, 4, …]" or "3" or "auto".
static int
format_axis(char *out, size_t room, const struct tess_chunks *chunks, int axis)
{
    const int64_t *list = chunks->list[axis];
    const int64_t step = chunks->step[chunks->ndim == TESS_EVERY_AXIS ? 0 : axis];
    if (list == NULL) {
        return step == TESS_AUTO_CHUNK ? snprintf(out, room, "auto")
                                       : snprintf(out, room, "%" PRId64, step);
    }
    int used = snprintf(out, room, "[");
    const int64_t count = chunks->list_count[axis];
    for (int64_t i = 0; i < count && i < LIST_SHOWN_MAX && (size_t)used < room; i++) {
        used += snprintf(out + used, room - (size_t)used, "%s%" PRId64, i > 0 ? ", " : "", list[i]);
    }
    if ((size_t)used < room) {
        used += snprintf(out + used, room - (size_t)used, count > LIST_SHOWN_MAX ? ", …]" : "]");
    }
    return used;
}

// "(3, auto)", "(-1,)", or "(3 each)". Cut if it does not fit.
static void
format_chunks(char out[CHUNKS_TEXT_MAX], const struct tess_chunks *chunks, int ndim)
{
    const bool each = chunks->ndim == TESS_EVERY_AXIS;
    bool has_list = false;
    for (int i = 0; i < TESS_NDIM_MAX; i++) {
        has_list = has_list || chunks->list[i] != NULL;
    }
    const int axes = each ? (has_list ? ndim : 1) : chunks->ndim;
    size_t used = (size_t)snprintf(out, CHUNKS_TEXT_MAX, "(");
    for (int i = 0; i < axes && i < TESS_NDIM_MAX && used < CHUNKS_TEXT_MAX; i++) {
        used += (size_t)snprintf(out + used, CHUNKS_TEXT_MAX - used, "%s", i > 0 ? ", " : "");
        if (used < CHUNKS_TEXT_MAX) {
            used += (size_t)format_axis(out + used, CHUNKS_TEXT_MAX - used, chunks, i);
        }
    }
    if (used < CHUNKS_TEXT_MAX) {
        const char *end = each && !has_list ? " each)" : axes == 1 ? ",)" : ")";
        snprintf(out + used, CHUNKS_TEXT_MAX - used, "%s", end);
    }
}

static tess_status
check_shape(const struct tess_shape *shape, tess_dtype dtype, struct tsi_error *error)
{
    if (shape->ndim < 0 || shape->ndim > TESS_NDIM_MAX) {
        return tsi_error_set(error, TESS_ESHAPE, "a shape has %d axes; it must have 0 to %d",
                             shape->ndim, TESS_NDIM_MAX);
    }
    char text[TSI_SHAPE_TEXT_MAX];
    int64_t bytes = (int64_t)tess_dtype_bytes(dtype);
    bool fits = true;
    for (int i = 0; i < shape->ndim; i++) {
        const int64_t size = shape->size[i];
        if (size < 0) {
            return tsi_error_set(error, TESS_ESHAPE, "%s: axis %d has the negative size %" PRId64,
                                 tsi_text_shape(text, shape->ndim, shape->size), i, size);
        }
        fits = fits && tsi_mul_i64(bytes, size > 0 ? size : 1, &bytes);
    }
    if (!fits) {
        return tsi_error_set(error, TESS_EOVERFLOW, "%s: the bytes in %s do not fit in 64 bits",
                             tsi_text_shape(text, shape->ndim, shape->size),
                             tess_dtype_name(dtype));
    }
    return TESS_OK;
}

// Whether the chunks have an axis for each of the shape, and lists for no others.
static tess_status
check_chunks(const struct tess_shape *shape, const struct tess_chunks *chunks,
             struct tsi_error *error)
{
    if (chunks->ndim < TESS_EVERY_AXIS || chunks->ndim > TESS_NDIM_MAX) {
        return tsi_error_set(error, TESS_ECHUNKS,
                             "chunks of %d axes, as tess_chunks_list() gives for a wrong axis, no "
                             "list, or a negative count",
                             chunks->ndim);
    }
    if (chunks->ndim != shape->ndim && chunks->ndim != TESS_EVERY_AXIS) {
        return tsi_error_set(error, TESS_ECHUNKS,
                             "chunks are given for %d axes, but the array has %d", chunks->ndim,
                             shape->ndim);
    }
    for (int i = 0; i < TESS_NDIM_MAX; i++) {
        const bool has_list = chunks->list[i] != NULL;
        if (has_list ? chunks->list_count[i] < 0 : chunks->list_count[i] != 0) {
            return tsi_error_set(error, TESS_ECHUNKS, "axis %d has %s list of %" PRId64 " chunks",
                                 i, has_list ? "a" : "no", chunks->list_count[i]);
        }
        if (has_list && i >= shape->ndim) {
            return tsi_error_set(error, TESS_ECHUNKS, "chunks for axis %d of %d axes", i,
                                 shape->ndim);
        }
    }
    return TESS_OK;
}

// The cut of one axis; `*is_chosen` if the library is to choose it.
static tess_status
cut_axis(struct tsi_arena *arena, int64_t size, const struct tess_chunks *chunks, int axis,
         struct tsi_axis *cut, bool *is_chosen, struct tsi_error *error)
{
    const int64_t step = chunks->step[chunks->ndim == TESS_EVERY_AXIS ? 0 : axis];
    *is_chosen = false;
    if (chunks->list[axis] != NULL) {
        const tess_status status = tsi_axis_from_sizes(arena, size, chunks->list[axis],
                                                       chunks->list_count[axis], cut, error);
        if (status != TESS_OK) {
            tsi_error_prefix(error, "axis %d", axis);
        }
        return status;
    }
    if (step < TESS_WHOLE_AXIS) {
        return tsi_error_set(error, TESS_ECHUNKS, "axis %d: a step of %" PRId64, axis, step);
    }
    *cut = tsi_axis_regular(size, step);
    *is_chosen = step == TESS_AUTO_CHUNK;
    return TESS_OK;
}

// The grid of the axes that are given; `*chosen` is the set of the others.
static tess_status
cut_given(struct tsi_arena *arena, const struct tess_shape *shape, const struct tess_chunks *chunks,
          struct tsi_grid *grid, uint32_t *chosen, struct tsi_error *error)
{
    tess_status status = check_chunks(shape, chunks, error);
    *chosen = 0;
    *grid = (struct tsi_grid){.ndim = shape->ndim};
    for (int i = 0; i < shape->ndim && status == TESS_OK; i++) {
        bool is_chosen = false;
        status = cut_axis(arena, shape->size[i], chunks, i, &grid->axis[i], &is_chosen, error);
        *chosen |= (uint32_t)is_chosen << i;
    }
    return status;
}

tess_status
tsi_chunks_grid(struct tsi_arena *arena, const struct tess_shape *shape,
                const struct tess_chunks *chunks, tess_dtype dtype, enum tsi_chunks_way way,
                struct tsi_grid *grid, struct tsi_error *error)
{
    tess_status status = check_shape(shape, dtype, error);
    if (status != TESS_OK) {
        return status;
    }
    uint32_t chosen = 0;
    status = cut_given(arena, shape, chunks, grid, &chosen, error);
    if (status == TESS_OK) {
        tsi_chunks_choose(grid, chosen, dtype, way);
    }
    if (status == TESS_OK && tsi_grid_chunk_count(grid) < 0) {
        status =
            tsi_error_set(error, TESS_EOVERFLOW, "the number of chunks does not fit in 64 bits");
    }
    if (status != TESS_OK && status != TESS_ENOMEM) {
        char shape_text[TSI_SHAPE_TEXT_MAX];
        char chunks_text[CHUNKS_TEXT_MAX];
        tsi_text_shape(shape_text, shape->ndim, shape->size);
        if (chunks->ndim >= TESS_EVERY_AXIS && chunks->ndim <= TESS_NDIM_MAX) {
            format_chunks(chunks_text, chunks, shape->ndim);
            tsi_error_prefix(error, "%s in chunks of %s", shape_text, chunks_text);
        } else {
            tsi_error_prefix(error, "%s", shape_text);
        }
    }
    return status;
}

tess_status
tess_chunks_choose(tess_chunks *chunks, tess_shape shape, size_t element_bytes, int64_t limit_bytes,
                   const int64_t *previous)
{
    struct tsi_arena arena = {0};
    struct tsi_error error;
    struct tsi_grid grid;
    uint32_t chosen = 0;
    const bool is_valid = chunks != NULL && element_bytes > 0 && limit_bytes >= 0;
    tess_status status = is_valid ? check_shape(&shape, TESS_U8, &error) : TESS_EINVAL;
    if (status == TESS_OK) {
        status = cut_given(&arena, &shape, chunks, &grid, &chosen, &error);
    }
    if (status == TESS_OK) {
        tsi_chunks_fit(&grid, chosen, element_bytes, limit_bytes, previous);
        chunks->ndim = shape.ndim;
        for (int a = 0; a < shape.ndim; a++) {
            chunks->step[a] = clamp(tsi_axis_chunk_size_max(&grid.axis[a]), shape.size[a]);
        }
    }
    tsi_arena_fini(&arena);
    return status;
}
