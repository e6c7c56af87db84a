// SPDX-License-Identifier: Apache-2.0
//
// How a group-by reads its operand without making a second copy of it.

#include "engine/graph/calls/call_words.h"
#include "engine/ops/statistics/group.h"

struct tsi_call_input
tsi_group_boxes(tess_array *x, const struct tsi_grid *grid)
{
    if (!x->kept && x->operand_count == 0 && x->kind != TSI_NODE_CALL) {
        return tsi_call_chunks(tsi_array_rechunk(x, grid)); // it costs the same in any cut
    }
    struct tsi_call_input input = tsi_call_chunks(x);
    for (int a = 0; a < grid->ndim; a++) {
        if (!tsi_axis_equal(&grid->axis[a], &x->grid.axis[a])) {
            const int64_t size = tsi_axis_chunk_size(&grid->axis[a], 0);
            input.axis[a] = (struct tsi_map_axis){.axis = a, .stride = size, .extent = size};
        }
    }
    return input;
}

tess_order
tsi_group_stored_order(const tess_array *x)
{
    const int ndim = x->grid.ndim;
    int source[TESS_NDIM_MAX]; // for each axis of `x`, that of the node which was reached
    for (int a = 0; a < ndim; a++) {
        source[a] = a;
    }
    for (; !x->kept && x->kind >= TSI_NODE_MAP && x->kind <= TSI_NODE_VIEW; x = x->operand[0]) {
        for (int a = 0; x->kind == TSI_NODE_VIEW && a < ndim; a++) {
            int below = x->operand[0]->grid.ndim - 1;
            while (below >= 0 && (source[a] < 0 || x->view.axis[below] != source[a])) {
                below--;
            }
            source[a] = below;
        }
    }
    tess_order order = {0};
    for (int below = -1; below < TESS_NDIM_MAX; below++) {
        for (int a = 0; a < ndim; a++) {
            if (source[a] == below) {
                order.axis[order.ndim++] = a;
            }
        }
    }
    return order;
}

// The rows that are tied by the chunks of `x` and by `rules`, which may be NULL. An axis counts if
// it is chunked and has about `length` rows.
static int64_t
count_tied_rows(const tess_array *x, const struct tsi_map_axis *rules, int64_t length)
{
    int64_t tied = 0;
    for (int a = 0; a < x->grid.ndim; a++) {
        const struct tsi_axis *line = &x->grid.axis[a];
        if (line->count > 1 && line->size >= length && line->size - length <= length / 2) {
            const int64_t halo = rules != NULL && rules[a].stride == 1 ? rules[a].extent - 1 : 0;
            tied = tsi_number_larger(tied, tsi_axis_chunk_size_max(line) - 1 + 2 * halo);
        }
    }
    return tied;
}

int64_t
tsi_group_tied_rows(struct tsi_builder *builder, const tess_array *x, int axis)
{
    enum { NODES_MAX = 128 };
    const int64_t length = x->grid.axis[axis].size;
    const tess_array *nodes[NODES_MAX] = {x};
    struct tsi_call_words *words = tsi_builder_alloc(builder, 1, sizeof *words);
    int64_t tied = count_tied_rows(x, NULL, length);
    for (int i = 0, count = 1; i < count && words != NULL; i++) {
        const tess_array *node = nodes[i];
        words->call.input_count = 0;
        if (node->kind == TSI_NODE_CALL && !node->kept) {
            tsi_call_words_take(node, words);
        }
        for (int k = 0; k < node->operand_count && count < NODES_MAX && !node->kept; k++) {
            if (tsi_node_count(node->operand[k]) >= tsi_node_count(x) / 2) {
                const struct tsi_map_axis *rules =
                    k < words->call.input_count ? words->inputs[k].axis : NULL;
                tied = tsi_number_larger(tied, count_tied_rows(node->operand[k], rules, length));
                nodes[count++] = node->operand[k];
            }
        }
    }
    return tied;
}
