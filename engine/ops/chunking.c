// SPDX-License-Identifier: Apache-2.0
//
// The size of a task follows the caller's chunks, since these say what memory there is, but is
// large enough that exchanges between all tasks of a line stay few, and small enough for any
// worker.

#include "engine/ops/chunking.h"

#include <math.h>

#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/ops/builder.h"

// 4 MiB; the last step of a sort holds nine times as much.
#define TASK_WORDS_MAX tsi_threshold(1 << 19)
// Small chunks are put together until there are no more tasks than this.
#define TASKS_ENOUGH 128
// With so many times the root of a line's length a sort has 64 piles at least (fields.c).
#define ROOTS_MIN 16

static int64_t
divide_up(int64_t a, int64_t b)
{
    return a / b + (a % b != 0);
}

int64_t
tsi_chunking_room(const tess_array *x)
{
    if (x->status != TESS_OK) {
        return 0;
    }
    const int64_t usual = (int64_t)(x->session->chunk_bytes / tess_dtype_bytes(x->dtype));
    return tsi_number_larger(usual, tsi_grid_chunk_elements_max(&x->grid));
}

int64_t
tsi_chunking_elements(const tess_array *x, int64_t length, int64_t words)
{
    const int64_t chunk = tsi_grid_chunk_elements_max(&x->grid);
    const int64_t share = tsi_node_count(x) / TASKS_ENOUGH;
    const int64_t wanted = chunk > share ? chunk : share;
    const int64_t allowed = wanted < TASK_WORDS_MAX / words ? wanted : TASK_WORDS_MAX / words;
    const int64_t least = ROOTS_MIN * ((int64_t)sqrt((double)length) + 1);
    return allowed > least ? allowed : least;
}

uint32_t
tsi_chunking_axes(int first, int count)
{
    return ((UINT32_C(1) << count) - 1) << first;
}

struct tsi_grid
tsi_chunking_part(const struct tsi_grid *grid, uint32_t axes)
{
    struct tsi_grid part = {0};
    for (int a = 0; a < grid->ndim; a++) {
        if ((axes >> a & 1) != 0) {
            part.axis[part.ndim++] = grid->axis[a];
        }
    }
    return part;
}

int64_t
tsi_chunking_length(const struct tsi_grid *grid, uint32_t axes)
{
    const struct tsi_grid part = tsi_chunking_part(grid, axes);
    return tsi_grid_element_count(&part);
}

void
tsi_chunking_cut(struct tsi_grid *grid, uint32_t axes, int64_t step)
{
    for (int a = 0; a < grid->ndim; a++) {
        if ((axes >> a & 1) != 0) {
            grid->axis[a] = tsi_axis_regular(grid->axis[a].size, step);
        }
    }
}

// Elements of the largest chunk, 1 at least.
static int64_t
chunk_elements(const struct tsi_grid *grid)
{
    const int64_t elements = tsi_grid_chunk_elements_max(grid);
    return elements < 0 ? INT64_MAX : elements > 0 ? elements : 1;
}

// A step that cuts `size` into `parts`, or into up to twice as many if these come out even: then no
// task reads two neighbours along the axis, and keeps one waiting for the other.
static int64_t
step_for_parts(int64_t size, int64_t parts)
{
    for (int64_t more = 0; more <= parts && more < TASKS_ENOUGH && parts < size - more; more++) {
        if (size % (parts + more) == 0) {
            return size / (parts + more);
        }
    }
    return divide_up(size, parts);
}

void
tsi_chunking_fit(struct tsi_grid *grid, uint32_t axes, int64_t elements)
{
    const bool grows = chunk_elements(grid) < elements;
    bool fits = false;
    elements = elements > 0 ? elements : 1;
    for (int a = 0; a < grid->ndim; a++) {
        if ((axes >> a & 1) != 0) {
            const int64_t size = tsi_axis_chunk_size_max(&grid->axis[a]);
            const int64_t parts = fits ? 1 : divide_up(chunk_elements(grid), elements);
            grid->axis[a] = tsi_axis_regular(grid->axis[a].size, step_for_parts(size, parts));
            fits = parts <= size;
        }
    }
    for (int a = grid->ndim - 1; grows && a >= 0; a--) {
        const int64_t times = elements / chunk_elements(grid);
        if ((axes >> a & 1) != 0 && times > 1) {
            const int64_t size = tsi_axis_chunk_size_max(&grid->axis[a]);
            grid->axis[a] =
                tsi_axis_regular(grid->axis[a].size, tsi_saturate_multiply_i64(size, times));
        }
    }
}

void
tsi_chunking_halve(struct tsi_grid *grid, int count, int64_t most)
{
    // Too many elements to be counted are −1.
    while ((uint64_t)tsi_grid_chunk_elements_max(grid) > (uint64_t)most) {
        struct tsi_axis *longest = NULL;
        int64_t length = 1;
        for (int a = 0; a < count; a++) {
            if (tsi_axis_chunk_size_max(&grid->axis[a]) > length) {
                longest = &grid->axis[a];
                length = tsi_axis_chunk_size_max(longest);
            }
        }
        if (longest == NULL) {
            return;
        }
        *longest = tsi_axis_regular(longest->size, length - length / 2);
    }
}

struct tsi_grid
tsi_chunking_splice(const struct tsi_grid *grid, int first, int count,
                    const struct tsi_grid *middle)
{
    struct tsi_grid made = *grid;
    made.ndim = first;
    for (int a = 0; a < middle->ndim; a++) {
        made.axis[made.ndim++] = middle->axis[a];
    }
    for (int a = first + count; a < grid->ndim; a++) {
        made.axis[made.ndim++] = grid->axis[a];
    }
    return made;
}

struct tsi_grid
tsi_chunking_replace(const struct tsi_grid *grid, int first, int count, struct tsi_axis axis)
{
    return tsi_chunking_splice(grid, first, count, &(struct tsi_grid){1, {axis}});
}

struct tsi_axis
tsi_chunking_split_axis(struct tsi_builder *builder, const struct tsi_axis *axis, int64_t most)
{
    // Beyond so many boundaries a small plan is worth more than parts that end where chunks do.
    enum { LISTED_MAX = 1 << 16 };
    most = tsi_number_larger(most, 1);
    if (axis->bounds == NULL && tsi_axis_chunk_size_max(axis) <= most) {
        return *axis;
    }
    if (axis->count == 1 || axis->size / most > LISTED_MAX) {
        return tsi_axis_regular(axis->size, most);
    }
    int64_t *sizes = tsi_builder_alloc(builder, axis->count + axis->size / most, sizeof *sizes);
    int64_t count = 0;
    for (int64_t i = 0; i < axis->count && sizes != NULL; i++) {
        int64_t left = tsi_axis_chunk_size(axis, i);
        for (int64_t parts = divide_up(left, most); parts > 0; parts--) {
            sizes[count] = left / parts;
            left -= sizes[count++];
        }
    }
    const struct tsi_axis cut = tsi_builder_chunks(builder, sizes, count);
    return builder->failed == NULL ? cut : *axis;
}

void
tsi_chunking_split(struct tsi_builder *builder, struct tsi_grid *grid, uint32_t fixed, int64_t most)
{
    for (int a = 0; a < grid->ndim; a++) {
        int64_t others = 1;
        for (int b = 0; b < grid->ndim; b++) {
            const int64_t size = b != a ? tsi_axis_chunk_size_max(&grid->axis[b]) : 1;
            others = tsi_saturate_multiply_i64(others, size);
        }
        const bool is_free = (fixed >> a & 1) == 0 && others > 0;
        if (is_free && tsi_axis_chunk_size_max(&grid->axis[a]) > most / others) {
            grid->axis[a] = tsi_chunking_split_axis(builder, &grid->axis[a], most / others);
        }
    }
}
