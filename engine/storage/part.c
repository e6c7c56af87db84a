// SPDX-License-Identifier: Apache-2.0
//
// A copy drops axes of one element, joins those that continue each other on both sides, and gives
// planes to the kernel: the axes along which either side is densest, so that a transpose is one.

#include "engine/storage/part.h"

#include "engine/kernel/kernel.h"

// The kernel moves at most so many bytes as one element.
#define WORD_BYTES 8

struct run {
    int64_t count;
    int64_t out_stride;
    int64_t in_stride;
};

struct runs {
    int count;
    struct run run[TESS_NDIM_MAX + 1];
};

struct tsi_part
tsi_part_whole(int ndim, const int64_t *size, size_t item_bytes, void *data)
{
    struct tsi_part part = {.ndim = ndim, .item_bytes = item_bytes, .data = data};
    int64_t stride = (int64_t)item_bytes;
    for (int a = ndim - 1; a >= 0; a--) {
        part.step[a] = 1;
        part.size[a] = size[a];
        part.stride[a] = stride;
        stride *= size[a];
    }
    return part;
}

size_t
tsi_part_bytes(const struct tsi_part *part)
{
    size_t bytes = part->item_bytes;
    for (int a = 0; a < part->ndim; a++) {
        bytes *= (size_t)part->size[a];
    }
    return bytes;
}

void
tsi_part_cut(struct tsi_part *part, int axis, int64_t first, int64_t count)
{
    part->data += first * part->stride[axis];
    part->start[axis] += first * part->step[axis];
    part->size[axis] = count;
}

bool
tsi_part_lies_as(const struct tsi_part *part, const int64_t *stride)
{
    for (int a = 0; a < part->ndim; a++) {
        if (part->size[a] > 1 && part->stride[a] != stride[a] * part->step[a]) {
            return false;
        }
    }
    return true;
}

int64_t
tsi_part_offset(const struct tsi_part *part, const int64_t *stride)
{
    int64_t offset = 0;
    for (int a = 0; a < part->ndim; a++) {
        offset += part->start[a] * stride[a];
    }
    return offset;
}

static void
add_run(struct runs *runs, struct run run)
{
    const struct run *outer = runs->count > 0 ? &runs->run[runs->count - 1] : NULL;
    if (outer != NULL && outer->out_stride == run.count * run.out_stride &&
        outer->in_stride == run.count * run.in_stride) {
        run.count *= outer->count;
        runs->count--;
    }
    runs->run[runs->count++] = run;
}

// Takes the run with the shortest stride on one side out; of equal ones the last.
static struct run
take_densest(struct runs *runs, bool of_out)
{
    if (runs->count == 0) {
        return (struct run){.count = 1};
    }
    int best = 0;
    for (int i = 1; i < runs->count; i++) {
        if (of_out ? runs->run[i].out_stride <= runs->run[best].out_stride
                   : runs->run[i].in_stride <= runs->run[best].in_stride) {
            best = i;
        }
    }
    const struct run run = runs->run[best];
    for (runs->count--; best < runs->count; best++) {
        runs->run[best] = runs->run[best + 1];
    }
    return run;
}

static void
copy_runs(struct runs *runs, size_t item_bytes, unsigned char *out, const unsigned char *in)
{
    if (item_bytes > WORD_BYTES) {
        add_run(runs, (struct run){(int64_t)item_bytes / WORD_BYTES, WORD_BYTES, WORD_BYTES});
        item_bytes = WORD_BYTES;
    }
    const struct run columns = take_densest(runs, true);
    const struct run rows = take_densest(runs, false);
    int64_t at[TESS_NDIM_MAX + 1] = {0};
    for (;;) {
        tsi_kernel_copy(rows.count, columns.count, item_bytes, out, rows.out_stride,
                        columns.out_stride, in, rows.in_stride, columns.in_stride);
        int i = runs->count - 1;
        for (; i >= 0 && at[i] == runs->run[i].count - 1; i--) {
            out -= at[i] * runs->run[i].out_stride;
            in -= at[i] * runs->run[i].in_stride;
            at[i] = 0;
        }
        if (i < 0) {
            return;
        }
        at[i]++;
        out += runs->run[i].out_stride;
        in += runs->run[i].in_stride;
    }
}

void
tsi_part_load(const struct tsi_part *part, const unsigned char *first, const int64_t *stride)
{
    struct runs runs = {0};
    for (int a = 0; a < part->ndim; a++) {
        if (part->size[a] > 1) {
            add_run(&runs, (struct run){part->size[a], part->stride[a], stride[a] * part->step[a]});
        }
    }
    copy_runs(&runs, part->item_bytes, part->data, first);
}

void
tsi_part_save(const struct tsi_part *part, unsigned char *first, const int64_t *stride)
{
    struct runs runs = {0};
    for (int a = 0; a < part->ndim; a++) {
        if (part->size[a] > 1) {
            add_run(&runs, (struct run){part->size[a], stride[a] * part->step[a], part->stride[a]});
        }
    }
    copy_runs(&runs, part->item_bytes, first, part->data);
}

void
tsi_part_fill(const struct tsi_part *part, const void *item)
{
    static const int64_t repeat[TESS_NDIM_MAX] = {0};
    tsi_part_load(part, item, repeat);
}

// NULL for a regular axis.
static const struct tsi_edges *
edges_of(const struct tsi_part_walk *walk, int axis)
{
    return walk->edges != NULL && walk->edges[axis].run_count > 0 ? &walk->edges[axis] : NULL;
}

bool
tsi_part_next(struct tsi_part_walk *walk)
{
    if (walk->is_over) {
        return false;
    }
    struct tsi_part *part = &walk->part;
    *part = *walk->whole;
    for (int a = 0; a < part->ndim; a++) {
        tsi_part_cut(part, a, walk->done[a], part->size[a] - walk->done[a]);
        const struct tsi_cell cell =
            tsi_edges_find(edges_of(walk, a), walk->cell[a], part->start[a]);
        walk->place[a] = cell.place;
        walk->start[a] = cell.start;
        walk->size[a] = cell.size;
        part->start[a] -= cell.start;
        const int64_t fitting = (cell.size - 1 - part->start[a]) / part->step[a] + 1;
        part->size[a] = fitting < part->size[a] ? fitting : part->size[a];
    }
    walk->is_over = true;
    for (int a = part->ndim - 1; a >= 0 && walk->is_over; a--) {
        walk->done[a] = (walk->done[a] + part->size[a]) % walk->whole->size[a];
        walk->is_over = walk->done[a] == 0;
    }
    return true;
}

// The first index of the whole part on `axis` that lies in a later cell than `index`.
static int64_t
leave_cell(const struct tsi_part_walk *walk, int axis, int64_t index)
{
    const int64_t step = walk->whole->step[axis];
    const int64_t at = walk->whole->start[axis] + index * step;
    const struct tsi_cell cell = tsi_edges_find(edges_of(walk, axis), walk->cell[axis], at);
    return index + (cell.start + cell.size - 1 - at) / step + 1;
}

static int64_t
count_cells_along(const struct tsi_part_walk *walk, int axis)
{
    const struct tsi_part *part = walk->whole;
    if (edges_of(walk, axis) != NULL) {
        int64_t count = 1;
        for (int64_t index = 0; (index = leave_cell(walk, axis, index)) < part->size[axis];) {
            count++;
        }
        return count;
    }
    // With a step of at least a cell, each element has a cell of its own. Otherwise none is
    // skipped.
    const int64_t cell = walk->cell[axis];
    const int64_t last = part->start[axis] + (part->size[axis] - 1) * part->step[axis];
    return part->step[axis] >= cell ? part->size[axis] : last / cell - part->start[axis] / cell + 1;
}

// The number of indices on `axis` in the first `count` cells that the walk visits there.
static int64_t
count_indices_along(const struct tsi_part_walk *walk, int axis, int64_t count)
{
    if (edges_of(walk, axis) != NULL) {
        int64_t index = 0;
        for (int64_t i = 0; i < count; i++) {
            index = leave_cell(walk, axis, index);
        }
        return index;
    }
    const int64_t cell = walk->cell[axis];
    const int64_t step = walk->whole->step[axis];
    const int64_t distance = count * cell - walk->whole->start[axis] % cell;
    return count == 0 || step >= cell ? count : (distance - 1) / step + 1;
}

int64_t
tsi_part_walk_count(const struct tsi_part_walk *walk)
{
    int64_t count = 1;
    for (int a = 0; a < walk->whole->ndim; a++) {
        count *= count_cells_along(walk, a);
    }
    return count;
}

void
tsi_part_walk_skip(struct tsi_part_walk *walk, int64_t count)
{
    for (int a = walk->whole->ndim - 1; a >= 0 && count > 0; a--) {
        const int64_t along = count_cells_along(walk, a);
        walk->done[a] = count_indices_along(walk, a, count % along);
        count /= along;
    }
    walk->is_over = count > 0;
}

int64_t
tsi_part_cell_count(const struct tsi_part *whole, const int64_t *cell)
{
    return tsi_part_walk_count(&(struct tsi_part_walk){.whole = whole, .cell = cell});
}

struct tsi_part_walk
tsi_part_walk_from(const struct tsi_part *whole, const int64_t *cell, int64_t count)
{
    struct tsi_part_walk walk = {.whole = whole, .cell = cell};
    tsi_part_walk_skip(&walk, count);
    return walk;
}
