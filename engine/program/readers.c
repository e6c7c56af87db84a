// SPDX-License-Identifier: Apache-2.0
//
// The index of edges is a bounding volume hierarchy. Each edge reads within a box of chunks, and
// the edges are sorted by the first chunk of that. They are the leaves of a complete binary tree,
// in which node i has the children 2i and 2i + 1, and a box that encloses theirs.
//
// A box is the start and the exclusive end on each axis in turn. All zeros are an empty box.

#include "engine/program/readers.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/memory.h"

enum { EDGES_UNINDEXED_MAX = 8 };

struct sorted_edge {
    int64_t first; // chunk of its box
    struct tsi_edge edge;
};

// For more than one edge.
static int
height_of(uint32_t edge_count)
{
    return 32 - __builtin_clz(edge_count - 1);
}

// Returns the first chunk of the box, or −1 if it is empty.
static int64_t
find_box(const struct tsi_program *program, const struct tsi_edge *edge, uint32_t *box)
{
    const struct tsi_chunk_op *user = &program->ops[edge->op];
    const struct tsi_input *input = &user->inputs[edge->input];
    const struct tsi_grid *source = &program->ops[input->op].array;
    int64_t low[TESS_NDIM_MAX];
    for (size_t a = 0; a < (size_t)source->ndim; a++) {
        int64_t high = 0;
        if (!tsi_map_axis_reach(&input->map.axis[a], &user->loop, &source->axis[a], &low[a],
                                &high)) {
            memset(box, 0, 2 * a * sizeof *box);
            return -1;
        }
        box[2 * a] = (uint32_t)low[a];
        box[2 * a + 1] = (uint32_t)high + 1;
    }
    return tsi_grid_chunk_at(source, low);
}

static int
compare_edges(const void *a, const void *b)
{
    const struct sorted_edge *x = a;
    const struct sorted_edge *y = b;
    if (x->first != y->first) {
        return x->first < y->first ? -1 : 1;
    }
    return x->edge.op != y->edge.op ? x->edge.op - y->edge.op : x->edge.input - y->edge.input;
}

static bool
sort_edges(const struct tsi_program *program, struct tsi_edge *edges, uint32_t count)
{
    struct sorted_edge *sorted = tsi_calloc(count, sizeof *sorted);
    if (sorted == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        uint32_t box[2 * TESS_NDIM_MAX];
        sorted[i] = (struct sorted_edge){find_box(program, &edges[i], box), edges[i]};
    }
    qsort(sorted, count, sizeof *sorted, compare_edges);
    for (uint32_t i = 0; i < count; i++) {
        edges[i] = sorted[i].edge;
    }
    tsi_free(sorted);
    return true;
}

static void
enclose(uint32_t *box, const uint32_t *other, size_t words)
{
    for (size_t i = 0; i < words && other[1] > 0; i += 2) {
        box[i] = box[i + 1] == 0 || other[i] < box[i] ? other[i] : box[i];
        box[i + 1] = other[i + 1] > box[i + 1] ? other[i + 1] : box[i + 1];
    }
}

static bool
index_edges(struct tsi_readers *readers, int op)
{
    struct tsi_edge_range *range = &readers->ranges[op];
    struct tsi_edge *edges = readers->edges + range->first;
    if (range->count <= EDGES_UNINDEXED_MAX || readers->program->ops[op].task_count <= 1) {
        return true;
    }
    const size_t words = 2 * (size_t)readers->program->ops[op].array.ndim;
    const size_t leaves = (size_t)1 << height_of(range->count);
    uint32_t *boxes = range->boxes = tsi_calloc(2 * leaves * words, sizeof *boxes);
    if (boxes == NULL || !sort_edges(readers->program, edges, range->count)) {
        return false;
    }
    for (size_t i = 0; i < range->count; i++) {
        (void)find_box(readers->program, &edges[i], boxes + (leaves + i) * words);
    }
    for (size_t node = 2 * leaves - 1; node > 1; node--) {
        enclose(boxes + node / 2 * words, boxes + node * words, words);
    }
    return true;
}

// Whether chunk c of the operation reads chunk c of the source and no other, plainly.
static bool
is_identity(const struct tsi_index_map *map, const struct tsi_grid *loop,
            const struct tsi_grid *source)
{
    if (loop->ndim != source->ndim) {
        return false;
    }
    for (int i = 0; i < loop->ndim; i++) {
        const struct tsi_map_axis *axis = &map->axis[i];
        if (axis->axis != i || axis->offset != 0 || axis->stride != 1 || axis->extent != 1 ||
            loop->axis[i].size == 0 || loop->axis[i].bounds != NULL ||
            source->axis[i].bounds != NULL || !tsi_axis_equal(&loop->axis[i], &source->axis[i])) {
            return false;
        }
    }
    return true;
}

static bool
list_edges(struct tsi_readers *readers)
{
    const struct tsi_program *program = readers->program;
    for (int i = 0; i < program->op_count; i++) {
        for (int k = 0; k < program->ops[i].input_count; k++) {
            readers->ranges[program->ops[i].inputs[k].op].count++;
        }
    }
    uint32_t count = 0;
    for (int i = 0; i < program->op_count; i++) {
        readers->ranges[i].first = count;
        count += readers->ranges[i].count;
        readers->ranges[i].count = 0;
    }
    readers->edges = tsi_calloc(count, sizeof *readers->edges);
    for (int i = 0; i < program->op_count && readers->edges != NULL; i++) {
        for (int k = 0; k < program->ops[i].input_count; k++) {
            const struct tsi_input *input = &program->ops[i].inputs[k];
            struct tsi_edge_range *range = &readers->ranges[input->op];
            readers->edges[range->first + range->count++] = (struct tsi_edge){
                (uint16_t)i, (uint8_t)k,
                is_identity(&input->map, &program->ops[i].loop, &program->ops[input->op].array)};
        }
    }
    return readers->edges != NULL;
}

static int
compare_aliases(const void *a, const void *b)
{
    const struct tsi_alias *x = a;
    const struct tsi_alias *y = b;
    if (x->first != y->first) {
        return x->first < y->first ? -1 : 1;
    }
    return (int)x->op - (int)y->op;
}

static bool
is_alias(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_KEPT && op->task_count > 0;
}

static bool
list_aliases(struct tsi_readers *readers)
{
    const struct tsi_program *program = readers->program;
    size_t count = 0;
    for (int i = 0; i < program->op_count; i++) {
        count += is_alias(&program->ops[i]) ? 1 : 0;
    }
    if (count == 0) {
        return true;
    }
    readers->aliases = tsi_calloc(count, sizeof *readers->aliases);
    if (readers->aliases == NULL) {
        return false;
    }
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        if (is_alias(op)) {
            readers->aliases[readers->alias_count++] = (struct tsi_alias){
                tsi_key_of((uint32_t)op->kept.job, op->kept.base), op->task_count, (uint32_t)i};
        }
    }
    qsort(readers->aliases, count, sizeof *readers->aliases, compare_aliases);
    return true;
}

bool
tsi_readers_init(struct tsi_readers *readers, const struct tsi_program *program)
{
    *readers = (struct tsi_readers){.program = program, .op_count = program->op_count};
    readers->ranges = tsi_calloc((size_t)program->op_count, sizeof *readers->ranges);
    bool has_memory = readers->ranges != NULL && list_edges(readers) && list_aliases(readers);
    for (int op = 0; op < program->op_count && has_memory; op++) {
        has_memory = index_edges(readers, op);
    }
    if (!has_memory) {
        tsi_readers_fini(readers);
    }
    return has_memory;
}

void
tsi_readers_fini(struct tsi_readers *readers)
{
    for (int op = 0; readers->ranges != NULL && op < readers->op_count; op++) {
        tsi_free(readers->ranges[op].boxes);
    }
    tsi_free(readers->ranges);
    tsi_free(readers->edges);
    tsi_free(readers->aliases);
    *readers = (struct tsi_readers){0};
}

static bool
contains(const uint32_t *boxes, size_t node, const int64_t *place, size_t ndim)
{
    const uint32_t *box = boxes + node * 2 * ndim;
    for (size_t a = 0; a < ndim; a++) {
        if (place[a] < box[2 * a] || place[a] >= box[2 * a + 1]) {
            return false;
        }
    }
    return true;
}

uint32_t
tsi_readers_search(const struct tsi_readers *readers, uint32_t op, uint32_t chunk, uint32_t at)
{
    const struct tsi_edge_range *range = &readers->ranges[op];
    const struct tsi_grid *array = &readers->program->ops[op].array;
    const size_t leaves = (size_t)1 << height_of(range->count);
    int64_t place[TESS_NDIM_MAX];
    tsi_grid_coords(array, chunk, place);
    size_t leaf = leaves + (at - range->first);
    while (leaf < leaves + range->count) {
        // Goes down from the largest subtree that starts at this leaf, to one that can be skipped.
        int height = __builtin_ctzll(leaf);
        while (height >= 0 && contains(range->boxes, leaf >> height, place, (size_t)array->ndim)) {
            height--;
        }
        if (height < 0) {
            return range->first + (uint32_t)(leaf - leaves);
        }
        leaf += (size_t)1 << height;
    }
    return range->first + range->count;
}

// The ranges of keys are whole operations of other jobs, so any two are equal or disjoint.
uint32_t
tsi_readers_aliases(const struct tsi_readers *readers, tsi_key key, const struct tsi_alias **first)
{
    const struct tsi_alias *aliases = readers->aliases;
    uint32_t end = 0; // of those that start at or before the key
    for (uint32_t high = readers->alias_count; end < high;) {
        const uint32_t middle = end + (high - end) / 2;
        if (aliases[middle].first <= key) {
            end = middle + 1;
        } else {
            high = middle;
        }
    }
    uint32_t start = end;
    while (start > 0 && key - aliases[start - 1].first < aliases[start - 1].count) {
        start--;
    }
    *first = start < end ? &aliases[start] : NULL;
    return end - start;
}
