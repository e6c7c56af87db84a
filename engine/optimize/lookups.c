// SPDX-License-Identifier: Apache-2.0
//
// A take that repeats the rows of a small table, as in `x - means[month]`, can make its result in
// any chunks at the same cost. If that result would be rechunked for its reader, it is made in the
// reader's chunks at once. Each chunk can then be made where it is needed.

#include "engine/base/number.h"
#include "engine/base/threshold.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/session.h"
#include "engine/optimize/takes.h"

enum {
    REPEATS_MIN = 4,
    // Smaller chunks are not worth two tasks each.
    CHUNK_BYTES_MIN = 128 << 10,
};

static uint64_t
count_chunk_bytes(const struct tess_array *x, const struct tsi_grid *grid)
{
    return (uint64_t)tsi_grid_chunk_elements_max(grid) * tess_dtype_bytes(x->dtype);
}

static bool
is_rechunk(const struct tess_array *x)
{
    const struct tsi_grid *source = &x->operand[0]->grid;
    bool is = source->ndim == x->grid.ndim;
    for (int a = 0; a < source->ndim && is; a++) {
        is = x->view.axis[a] == a && x->view.offset[a] == 0 && x->view.stride[a] == 1 &&
             source->axis[a].size == x->grid.axis[a].size;
    }
    return is;
}

// The axis along which `x` looks up rows of a table, or −1 if it does not.
static int
find_lookup_axis(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    const struct tsi_call_words *words = tsi_rewrite_read_call(rewrite, x, TSI_TAKES_GATHER);
    if (words == NULL || words->call.input_count != 2 || words->call.arguments.integer_count != 1) {
        return -1;
    }
    const int64_t axis = words->call.arguments.integers[0];
    const struct tess_array *table = x->operand[0];
    const struct tsi_grid *indices = &x->operand[1]->grid;
    bool fits = axis >= 0 && axis < x->grid.ndim && table->grid.ndim == x->grid.ndim &&
                table->dtype == x->dtype && indices->ndim == 1;
    for (int a = 0; a < x->grid.ndim && fits; a++) {
        const struct tsi_axis *rows = &table->grid.axis[a];
        const int64_t size = x->grid.axis[a].size;
        fits = a == axis ? rows->count == 1 && rows->size <= size / REPEATS_MIN &&
                               indices->axis[0].size == size
                         : rows->size == size;
    }
    return fits ? (int)axis : -1;
}

// A list gives each chunk directly, so that no task waits for a chunk that its neighbours share.
static struct tess_array *
rechunk_indices(struct tsi_rewrite *rewrite, const struct tess_array *take,
                const struct tsi_axis *chunks)
{
    struct tess_array *indices = tsi_rewrite_result(rewrite, take->operand[1]);
    const struct tsi_call_words *list = tsi_rewrite_read_call(rewrite, indices, TSI_TAKES_LISTED);
    if (list != NULL && list->call.arguments.integer_count == (size_t)chunks->size) {
        return tsi_takes_list(rewrite, indices, list->call.arguments.integers, chunks);
    }
    return tsi_rewrite_run(rewrite, take, indices, 0, 0, chunks);
}

static struct tess_array *
look_up_in_chunks(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    struct tess_array *take = x->operand[0];
    if (take->kind != TSI_NODE_CALL ||
        count_chunk_bytes(x, &x->grid) < (uint64_t)tsi_threshold(CHUNK_BYTES_MIN) ||
        !is_rechunk(x) || tsi_order_sole_user(rewrite->order, take) == NULL) {
        return NULL;
    }
    const int axis = find_lookup_axis(rewrite, take);
    if (axis < 0 || tsi_axis_equal(&x->grid.axis[axis], &take->grid.axis[axis])) {
        return NULL;
    }
    struct tess_array *table = tsi_rewrite_result(rewrite, take->operand[0]);
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = table->grid.axis[axis];
    if (count_chunk_bytes(x, &grid) >
        tsi_number_larger_u64(x->session->gather_bytes, count_chunk_bytes(x, &table->grid))) {
        return NULL;
    }
    const struct tsi_node_view same = tsi_view_identity(grid.ndim);
    table = tsi_rewrite_view(rewrite, take, table, &same, &grid);
    struct tess_array *indices = rechunk_indices(rewrite, take, &x->grid.axis[axis]);
    return rewrite->failed ? NULL : tsi_takes_make(rewrite, take, table, indices, axis);
}

void
tsi_pass_lookups(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(VIEW), look_up_in_chunks);
}
