// SPDX-License-Identifier: Apache-2.0
//
// Flattens chains of assignments to slices. Each assignment of a chain would copy every chunk of
// the array. Here one call applies many assignments in their order. If most assignments touch few
// chunks along some axis, the array is also split into *slabs*, one for each chunk on that axis,
// and a slab gets only the assignments that touch it.

#include "engine/base/number.h"
#include "engine/optimize/join_calls.h"
#include "engine/optimize/pastes.h"

enum {
    BATCH_MAX = TESS_INPUTS_MAX - 1, // assignments of one call
    SLABS_TOUCHED_MAX = 2,           // by an assignment, on average
};

struct chain {
    struct tsi_rewrite *rewrite;
    const struct tess_array *last;
    struct tess_array *base;
    TSI_VEC(struct tsi_paste) items; // the last one first
    struct tsi_call_input *inputs;   // of one call
    int64_t *integers;
};

// The chunks of a slab, on the axis along which the array is split.
struct slab {
    int axis;
    int64_t first;
    int64_t end;
};

// Whether `x` is an assignment whose result is only assigned to again.
static bool
is_inner(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    struct tsi_paste unused;
    const struct tess_array *user = tsi_order_sole_user(rewrite->order, x);
    return user != NULL && user->operand[0] == x && tsi_paste_read(rewrite, x, &unused) &&
           tsi_paste_read(rewrite, user, &unused);
}

static void
list_chain(struct chain *chain, struct tess_array *x)
{
    struct tsi_rewrite *rewrite = chain->rewrite;
    struct tsi_paste item;
    do {
        (void)tsi_paste_read(rewrite, x, &item);
        item.values = tsi_rewrite_result(rewrite, x->operand[1]);
        rewrite->failed = rewrite->failed || !tsi_vec_push(&chain->items, item);
        x = x->operand[0];
    } while (is_inner(rewrite, x));
    chain->base = tsi_rewrite_result(rewrite, x);
}

// The chunks from the first to the last one that `item` changes.
static struct slab
touched(const struct tsi_paste *item, int axis)
{
    const struct tsi_axis *cut = &item->values->grid.axis[axis];
    return (struct slab){axis, tsi_axis_find(cut, 0), tsi_axis_find(cut, cut->size - 1) + 1};
}

// The axis with the most chunks of those on which assignments touch few; −1 if there is none.
static int
choose_axis(const struct chain *chain)
{
    const struct tsi_grid *grid = &chain->last->grid;
    int best = -1;
    for (int a = 0; a < grid->ndim; a++) {
        double total = 0;
        for (size_t i = 0; i < chain->items.count; i++) {
            const struct slab slab = touched(&chain->items.items[i], a);
            total += (double)(slab.end - slab.first);
        }
        const int64_t rival = best >= 0 ? grid->axis[best].count : SLABS_TOUCHED_MAX;
        if (total <= SLABS_TOUCHED_MAX * (double)chain->items.count &&
            grid->axis[a].count > rival && tsi_axis_chunk_size_min(&grid->axis[a]) > 0) {
            best = a;
        }
    }
    return best;
}

static struct tess_array *
cut_slab(const struct chain *chain, struct tess_array *x, const struct slab *slab)
{
    const struct tsi_axis *line = &x->grid.axis[slab->axis];
    const struct tsi_axis cut = tsi_rewrite_chunks(chain->rewrite, line, slab->first, slab->end);
    return tsi_rewrite_run(chain->rewrite, x, x, slab->axis, tsi_axis_start(line, slab->first),
                           &cut);
}

// Makes `item` assignment number `index` of the next call.
static void
add_to_call(const struct chain *chain, const struct tsi_paste *item, const struct slab *slab,
            int index)
{
    const int ndim = chain->last->grid.ndim;
    int64_t *slice = chain->integers + 2 * (size_t)ndim * (size_t)index;
    tsi_paste_slice(item, ndim, slice);
    const int64_t skipped = tsi_axis_start(&item->values->grid.axis[slab->axis], slab->first);
    slice[2 * (size_t)slab->axis] +=
        slice[2 * slab->axis + 1] * skipped -
        tsi_axis_start(&chain->last->grid.axis[slab->axis], slab->first);
    struct tess_array *values = cut_slab(chain, item->values, slab);
    if (values != NULL) {
        chain->inputs[1 + index] = tsi_call_chunks(values);
    }
}

// Applies the `count` assignments of `items`, the last one first, to one slab.
static struct tess_array *
assign_slab(const struct chain *chain, const struct slab *slab, const struct tsi_paste *items,
            int64_t count)
{
    struct tess_array *x = cut_slab(chain, chain->base, slab);
    for (bool is_first = true; count > 0 && x != NULL; is_first = false) {
        const int batch = (int)tsi_number_smaller(count, BATCH_MAX);
        chain->inputs[0] = tsi_call_chunks(x);
        if (is_first &&
            (tsi_node_has_chunks(chain->base) || chain->base->kind == TSI_NODE_MEMORY)) {
            // These chunks exist already, and a slice of them would be a copy.
            chain->inputs[0] = tsi_call_chunks(chain->base);
            chain->inputs[0].axis[slab->axis].offset = slab->first;
        }
        for (int i = 0; i < batch; i++) {
            add_to_call(chain, &items[--count], slab, i);
        }
        x = tsi_paste_make(chain->rewrite, chain->last, &x->grid, chain->inputs, 1 + batch,
                           chain->integers);
    }
    return x;
}

// Sorts the assignments by the chunks that they change, keeping their order. Those of chunk c are
// from ends[c − 1] to ends[c].
static struct tsi_paste *
sort_by_chunk(const struct chain *chain, int axis, int64_t *ends)
{
    const size_t most = SLABS_TOUCHED_MAX * chain->items.count;
    struct tsi_paste *sorted = tsi_rewrite_alloc(chain->rewrite, most, sizeof *sorted);
    for (int is_placing = 0; is_placing < 2 && sorted != NULL; is_placing++) {
        for (size_t i = 0; i < chain->items.count; i++) {
            const struct tsi_paste *item = &chain->items.items[i];
            const struct slab slab = touched(item, axis);
            for (int64_t c = slab.first; c < slab.end; c++) {
                const bool has_values = tsi_axis_chunk_size(&item->values->grid.axis[axis], c) > 0;
                if (has_values && is_placing) {
                    sorted[ends[c]++] = *item;
                }
                ends[c + 1] += has_values && !is_placing;
            }
        }
        for (int64_t c = 0; c < chain->last->grid.axis[axis].count && !is_placing; c++) {
            ends[c + 1] += ends[c];
        }
    }
    return sorted;
}

// Consecutive chunks that nothing is assigned to are one slab.
static struct tess_array *
assign_by_slabs(const struct chain *chain, int axis)
{
    const struct tsi_axis *line = &chain->last->grid.axis[axis];
    const size_t chunks = (size_t)line->count;
    struct tess_array **slabs =
        tsi_rewrite_alloc(chain->rewrite, chunks, sizeof(struct tess_array *));
    int64_t *ends = tsi_rewrite_alloc(chain->rewrite, chunks + 1, sizeof *ends);
    const struct tsi_paste *sorted = sort_by_chunk(chain, axis, ends);
    int64_t count = 0;
    for (int64_t c = 0, done = 0; c < line->count && sorted != NULL;) {
        struct slab slab = {axis, c, c + 1};
        while (slab.end < line->count && ends[slab.end] == done) {
            slab.end++;
        }
        slabs[count++] = assign_slab(chain, &slab, sorted + done, ends[c] - done);
        done = ends[c];
        c = slab.end;
    }
    return tsi_join_calls_make(chain->rewrite, chain->last, slabs, count, axis, line);
}

static struct tess_array *
assign_all(struct chain *chain)
{
    const struct tsi_grid *grid = &chain->last->grid;
    const size_t batch = (size_t)tsi_number_smaller((int64_t)chain->items.count, BATCH_MAX);
    chain->inputs = tsi_rewrite_alloc(chain->rewrite, 1 + batch, sizeof *chain->inputs);
    chain->integers =
        tsi_rewrite_alloc(chain->rewrite, 2 * (size_t)grid->ndim * batch, sizeof(int64_t));
    if (chain->rewrite->failed) {
        return NULL;
    }
    const int axis = chain->items.count > BATCH_MAX ? choose_axis(chain) : -1;
    const struct slab whole = {0, 0, grid->axis[0].count};
    return axis >= 0 ? assign_by_slabs(chain, axis)
                     : assign_slab(chain, &whole, chain->items.items, (int64_t)chain->items.count);
}

static struct tess_array *
flatten(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    if (!tsi_paste_read(rewrite, x, &(struct tsi_paste){0}) || is_inner(rewrite, x) ||
        !is_inner(rewrite, x->operand[0])) {
        return NULL;
    }
    struct chain chain = {.rewrite = rewrite, .last = x};
    list_chain(&chain, x);
    struct tess_array *flat = assign_all(&chain);
    tsi_vec_fini(&chain.items);
    return flat;
}

void
tsi_pass_assignments(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(CALL), flatten);
}
