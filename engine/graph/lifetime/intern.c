// SPDX-License-Identifier: Apache-2.0
//
// A node is written down as a short row of numbers. The row is hashed and the row is compared, so
// the two cannot disagree about what belongs to a node. Only what has no bound, the boundaries of a
// grid, a path and a call, is in the row as a hash and compared apart.
//
// Different nodes with one hash are a list, of which the table has the first.

#include "engine/graph/lifetime/intern.h"

#include <string.h>

#include "engine/base/hash.h"

enum {
    AXIS_WORDS = 5,
    PARAMETER_WORDS = 3 * TESS_NDIM_MAX,
    WORDS_MAX = 16 + TSI_NODE_OPERANDS_MAX + AXIS_WORDS * TESS_NDIM_MAX + PARAMETER_WORDS,
};

struct description {
    int count;
    uint64_t words[WORDS_MAX];
};

static void
put(struct description *row, uint64_t word)
{
    row->words[row->count++] = word;
}

static void
put_each(struct description *row, const int64_t *values, int count)
{
    for (int i = 0; i < count; i++) {
        put(row, (uint64_t)values[i]);
    }
}

static void
put_f64(struct description *row, double value)
{
    uint64_t bits = 0;
    memcpy(&bits, &value, sizeof bits);
    put(row, bits);
}

static uint64_t
hash_words(const int64_t *words, size_t count)
{
    uint64_t hash = 1;
    for (size_t i = 0; i < count; i++) {
        hash = tsi_hash_add(hash, (uint64_t)words[i]);
    }
    return hash;
}

static void
put_axis(struct description *row, const struct tsi_axis *axis)
{
    put(row, (uint64_t)axis->size);
    put(row, (uint64_t)axis->count);
    if (axis->bounds != NULL) {
        put(row, hash_words(axis->bounds, (size_t)axis->count + 1));
        return;
    }
    // With one or two chunks the first says all; `step` then may be anything.
    put(row, (uint64_t)axis->first);
    put(row, axis->count > 2 ? (uint64_t)axis->step : 0);
}

static void
put_source(struct description *row, const struct tsi_node_source *source, int ndim)
{
    put(row, (uint64_t)source->source);
    put(row, (uint64_t)source->first);
    put_each(row, source->step, ndim);
    put_f64(row, source->params.a);
    put_f64(row, source->params.b);
    put_f64(row, source->params.c);
    put(row, (uint64_t)source->params.ia);
    put(row, (uint64_t)source->params.ib);
    put(row, source->params.seed);
    put(row, source->params.stream);
    put(row, source->seed_input);
}

static void
put_view(struct description *row, const struct tsi_node_view *view, int operand_ndim)
{
    for (int a = 0; a < operand_ndim; a++) {
        put(row, (uint64_t)view->axis[a]);
        put(row, (uint64_t)view->offset[a]);
        put(row, (uint64_t)view->stride[a]);
    }
}

static void
put_file(struct description *row, const char *path, const struct tsi_npy_header *header)
{
    uint64_t hash = 1;
    for (const char *c = path; *c != '\0'; c++) {
        hash = tsi_hash_add(hash, (unsigned char)*c);
    }
    put(row, hash);
    put(row, header->swapped);
    put(row, header->fortran_order);
    put(row, (uint64_t)header->data_offset);
    put(row, (uint64_t)header->data_bytes);
    put(row, header->state.mark);
}

// Expressions are copied to another session one by one, and must still share their memory there.
static void
put_lease(struct description *row, const struct tsi_node_lease *lease)
{
    const bool is_copy = lease != NULL && lease->is_copy;
    put(row, is_copy);
    put(row, is_copy ? (uintptr_t)lease->user : (uintptr_t)lease);
}

static void
put_reduce(struct description *row, const struct tsi_node_reduce *reduce)
{
    put(row, (uint64_t)reduce->reduction);
    put(row, reduce->axes);
    put(row, reduce->keepdims);
    put_f64(row, reduce->ddof);
}

static void
put_parameters(struct description *row, const struct tess_array *node)
{
    switch (node->kind) {
    case TSI_NODE_CONST:
        put(row, node->constant.bits);
        break;
    case TSI_NODE_SOURCE:
        put_source(row, &node->source, node->grid.ndim);
        break;
    case TSI_NODE_MEMORY:
        put(row, (uint64_t)(uintptr_t)node->memory.data);
        put_lease(row, node->memory.lease);
        put(row, node->epoch);
        put_each(row, node->memory.stride, node->grid.ndim);
        break;
    case TSI_NODE_FILE:
        put_file(row, node->file.path, &node->file.header);
        put(row, node->epoch);
        break;
    case TSI_NODE_ATTACHED:
    case TSI_NODE_CARRIED:
        put(row, node->token);
        break;
    case TSI_NODE_MAP:
        put(row, (uint64_t)node->op);
        break;
    case TSI_NODE_VIEW:
        put_view(row, &node->view, node->operand[0]->grid.ndim);
        break;
    case TSI_NODE_REDUCE:
        put_reduce(row, &node->reduce);
        break;
    case TSI_NODE_CALL:
        put(row, node->call.word_count);
        put(row, hash_words(node->call.words, node->call.word_count));
        put(row, node->epoch);
        break;
    case TSI_NODE_SELECTION:
        put(row, (uint64_t)node->selection.axis);
        break;
    case TSI_NODE_JOIN:
        put(row, node->join.has_constant);
        put(row, node->join.constant.bits);
        break;
    case TSI_NODE_CAST:
    case TSI_NODE_MATMUL:
    case TSI_NODE_FORGOTTEN:
    case TSI_NODE_CUT:
        break;
    }
}

static void
describe_work(const struct tess_array *node, struct description *row)
{
    row->count = 0;
    put(row, (uint64_t)node->kind);
    put(row, (uint64_t)node->dtype);
    put(row, node->weak);
    put(row, (uint64_t)node->grid.ndim);
    for (int i = 0; i < node->grid.ndim; i++) {
        put_axis(row, &node->grid.axis[i]);
    }
    put_parameters(row, node);
}

static void
describe(const struct tess_array *node, struct description *row)
{
    describe_work(node, row);
    for (int i = 0; i < node->operand_count; i++) {
        put(row, node->operand[i]->id);
    }
}

static uint64_t
hash_row(const struct description *row)
{
    uint64_t hash = (uint64_t)row->count;
    for (int i = 0; i < row->count; i++) {
        hash = tsi_hash_add(hash, row->words[i]);
    }
    return hash;
}

static bool
is_equal(const struct tess_array *node, const struct description *row,
         const struct tess_array *draft, const struct description *draft_row)
{
    if (row->count != draft_row->count || node->operand_count != draft->operand_count ||
        memcmp(row->words, draft_row->words, (size_t)row->count * sizeof row->words[0]) != 0) {
        return false;
    }
    if (node->kind == TSI_NODE_FILE && strcmp(node->file.path, draft->file.path) != 0) {
        return false;
    }
    if (node->kind == TSI_NODE_CALL &&
        memcmp(node->call.words, draft->call.words, node->call.word_count * sizeof(int64_t)) != 0) {
        return false;
    }
    return tsi_grid_equal(&node->grid, &draft->grid);
}

static struct tess_array *
first_with(const struct tess_session *session, uint64_t hash)
{
    const uint64_t *found = tsi_map_get(&session->interned, hash);
    return found != NULL ? (struct tess_array *)(uintptr_t)*found : NULL;
}

struct tess_array *
tsi_intern_find(const struct tess_session *session, const struct tess_array *draft, uint64_t *hash)
{
    struct description row;
    describe(draft, &row);
    *hash = hash_row(&row);
    struct tess_array *node = first_with(session, *hash);
    for (struct description other; node != NULL; node = node->next_equal) {
        describe(node, &other);
        if (is_equal(node, &other, draft, &row)) {
            break;
        }
    }
    return node;
}

bool
tsi_intern_is_alike(const struct tess_array *a, const struct tess_array *b)
{
    struct description a_row;
    struct description b_row;
    describe_work(a, &a_row);
    describe_work(b, &b_row);
    return is_equal(a, &a_row, b, &b_row);
}

bool
tsi_intern_put(struct tess_session *session, struct tess_array *node)
{
    node->next_equal = first_with(session, node->hash);
    return tsi_map_put(&session->interned, node->hash, (uint64_t)(uintptr_t)node);
}

void
tsi_intern_remove(struct tess_session *session, const struct tess_array *node)
{
    struct tess_array *before = first_with(session, node->hash);
    if (before == node && node->next_equal == NULL) {
        tsi_map_remove(&session->interned, node->hash);
        return;
    }
    if (before == node) {
        *tsi_map_get(&session->interned, node->hash) = (uint64_t)(uintptr_t)node->next_equal;
        return;
    }
    while (before != NULL && before->next_equal != node) {
        before = before->next_equal;
    }
    if (before != NULL) {
        before->next_equal = node->next_equal;
    }
}
