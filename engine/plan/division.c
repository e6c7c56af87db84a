// SPDX-License-Identifier: Apache-2.0
//
// Carried arrays are stored whole, and no pass of the optimizer sees across the end of a segment. A
// segment therefore ends only where the carried arrays are neither large nor constant, and where
// little is wasted on elements that no result needs.

#include "engine/plan/division.h"

#include <string.h>

#include "engine/base/hash.h"
#include "engine/base/number.h"
#include "engine/base/threshold.h"
#include "engine/graph/calls/call_words.h"

enum {
    LENGTH_MIN = 1024,           // nodes of a segment
    LENGTH_MAX = 4 * LENGTH_MIN, // unless it cannot end earlier
    SHARED_DEPTH_MAX = 8,        // so that no segment repeats a long chain of views
    SHALLOW_MAX = 32,            // operations between a node and the leaves
    SMALL_ELEMENTS = 1 << 16,    // whose computation costs no more than its planning
    CARRIED_BYTES_MAX = 64 << 20,
    // Added to the bytes of each array, which also limits their number.
    ARRAY_BYTES = CARRIED_BYTES_MAX / TSI_DIVISION_CARRIED_MAX,
};

// What decides whether a segment should end after a node.
struct rating {
    int64_t bytes;    // first of the node itself, then of all that would be carried
    int64_t released; // bytes of the nodes whose last use it is
    uint64_t context; // a rolling hash of the nodes up to this one
    bool is_narrow;   // a view of less than half of its operand
    bool is_needed;   // with most of its elements
    bool is_constant;
    bool is_small;    // and computed from other nodes
    bool has_results; // it is a call with several results, which is no array
};

static const uint64_t context_factor = UINT64_C(0x9E3779B97F4A7C15);

// Whether the optimizer will evaluate a node to a constant.
static bool
is_constant(const struct tsi_division *division, const struct tsi_division_node *node,
            const struct rating *ratings)
{
    const enum tsi_node_kind kind = node->array->kind;
    bool is = !node->array->kept && (kind == TSI_NODE_CONST || kind == TSI_NODE_MAP ||
                                     kind == TSI_NODE_CAST || kind == TSI_NODE_VIEW);
    for (uint32_t i = 0; i < node->operand_count && is; i++) {
        is = ratings[division->operands.items[node->first_operand + i]].is_constant;
    }
    return is;
}

static int
find_shared_depth(const struct tsi_division *division, const struct tsi_division_node *node,
                  const struct rating *rating)
{
    const enum tsi_node_kind kind = node->array->kind;
    if (!rating->is_constant && !tsi_node_is_leaf(node->array) && kind != TSI_NODE_SOURCE &&
        kind != TSI_NODE_VIEW) {
        return 0;
    }
    int depth = 1;
    for (uint32_t i = 0; i < node->operand_count; i++) {
        const int below =
            division->nodes[division->operands.items[node->first_operand + i]].shared_depth;
        depth = below < depth ? depth : below + 1;
    }
    return depth <= SHARED_DEPTH_MAX ? depth : 0;
}

static void
rate(const struct tsi_division *division, uint32_t index, struct rating *ratings)
{
    const struct tsi_division_node *node = &division->nodes[index];
    const struct tess_array *x = node->array;
    const int64_t elements = tsi_node_count(x);
    uint64_t key = tsi_hash_add(node->operand_count, (uint64_t)elements);
    struct rating *rating = &ratings[index];
    rating->bytes = elements * (int64_t)tess_dtype_bytes(x->dtype);
    if (node->operand_count > 0) {
        rating->is_small = elements <= tsi_threshold(SMALL_ELEMENTS);
        key = tsi_hash_add(key, x->kind == TSI_NODE_MAP ? (uint64_t)x->op << 8 : x->kind);
        rating->is_narrow =
            x->kind == TSI_NODE_VIEW && elements < tsi_node_count(x->operand[0]) / 2;
        ratings[division->operands.items[node->first_operand]].has_results |=
            x->kind == TSI_NODE_CALL && strcmp(tsi_call_words_function(x), TSI_FUNCTION_PICK) == 0;
    }
    rating->context = (index > 0 ? ratings[index - 1].context * context_factor : 0) + key;
}

static bool
list_nodes(struct tsi_division *division, const struct tsi_order *order, struct rating *ratings)
{
    for (uint32_t i = 0; i < division->count; i++) {
        struct tess_array *x = tsi_order_at(order, i);
        struct tsi_division_node *node = &division->nodes[i];
        *node = (struct tsi_division_node){.array = x,
                                           .first_operand = (uint32_t)division->operands.count,
                                           .operand_count = (uint8_t)tsi_node_input_count(x)};
        for (uint32_t k = 0; k < node->operand_count; k++) {
            const uint32_t operand = (uint32_t)tsi_order_index(order, x->operand[k]);
            if (division->operands.count == UINT32_MAX ||
                !tsi_vec_push(&division->operands, operand)) {
                return false;
            }
        }
        ratings[i].is_constant = is_constant(division, node, ratings);
        node->shared_depth = (uint8_t)find_shared_depth(division, node, &ratings[i]);
        rate(division, i, ratings);
    }
    return true;
}

static void
find_uses(struct tsi_division *division, struct rating *ratings)
{
    for (size_t i = 0; i < division->roots.count; i++) {
        division->nodes[division->roots.items[i]].last_use = division->count;
        ratings[division->roots.items[i]].is_needed = true;
    }
    for (uint32_t i = division->count; i-- > 0;) {
        const struct tsi_division_node *node = &division->nodes[i];
        const uint32_t use = node->shared_depth > 0 ? node->last_use : i;
        for (uint32_t k = 0; k < node->operand_count; k++) {
            const uint32_t operand = division->operands.items[node->first_operand + k];
            uint32_t *last_use = &division->nodes[operand].last_use;
            *last_use = use > *last_use ? use : *last_use;
            ratings[operand].is_needed |= ratings[i].is_needed && !ratings[i].is_narrow;
        }
    }
}

static void
add_up_carried(const struct tsi_division *division, struct rating *ratings)
{
    int64_t carried = 0;
    for (uint32_t i = 0; i < division->count; i++) {
        const struct tsi_division_node *node = &division->nodes[i];
        struct rating *rating = &ratings[i];
        const bool is_fit =
            (rating->is_needed || rating->is_small) && !rating->is_constant && !rating->has_results;
        const int64_t bytes =
            tsi_number_smaller(is_fit ? rating->bytes : INT64_MAX, CARRIED_BYTES_MAX);
        if (node->shared_depth == 0) {
            carried += bytes + ARRAY_BYTES;
            ratings[node->last_use].released += bytes + ARRAY_BYTES;
        }
        carried -= rating->released;
        rating->bytes = carried;
    }
}

// Of the ends that carry the least, the hash of the LENGTH_MIN nodes before them chooses one.
static bool
choose_ends(struct tsi_division *division, const struct rating *ratings)
{
    uint64_t shift = 1;
    for (int i = 0; i < LENGTH_MIN; i++) {
        shift *= context_factor;
    }
    for (uint32_t start = 0;;) {
        uint32_t best = 0;
        uint64_t best_hash = 0;
        for (uint32_t i = start + LENGTH_MIN;
             i < division->count - LENGTH_MIN && (best == 0 || i - start < LENGTH_MAX); i++) {
            const uint64_t hash = ratings[i].context - ratings[i - LENGTH_MIN].context * shift;
            const int64_t bytes = ratings[i].bytes;
            const bool is_better = best == 0 || bytes < ratings[best].bytes ||
                                   (bytes == ratings[best].bytes && hash < best_hash);
            if (is_better && bytes > 0 && bytes <= CARRIED_BYTES_MAX &&
                division->nodes[i].shared_depth == 0) {
                best = i;
                best_hash = hash;
            }
        }
        start = best + 1;
        if (best == 0 || !tsi_vec_push(&division->ends, start)) {
            return best == 0;
        }
    }
}

// Takes, sorts, histograms and others are built from different nodes, depending on the memory and
// the threads of the session. That would move the ends of all later segments, and with them the
// last bits of sums. Assignments, joins, sources and the user's functions have only one form.
static bool
has_one_form(const struct tsi_order *order)
{
    bool has = true;
    for (size_t i = 0; i < order->entries.count && has; i++) {
        const struct tsi_order_entry *entry = &order->entries.items[i];
        if (entry->kind == TSI_HAS(CALL) && entry->array->call.input_count > 0) {
            const char *function = tsi_call_words_function(entry->array);
            has = strncmp(function, TSI_FUNCTION_OWN, strlen(TSI_FUNCTION_OWN)) != 0 ||
                  strcmp(function, "tessera.paste") == 0 ||
                  strcmp(function, TSI_FUNCTION_PASS) == 0 ||
                  strcmp(function, TSI_FUNCTION_PICK) == 0;
        }
    }
    return has;
}

static bool
divide(struct tsi_division *division, const struct tsi_order *order,
       struct tess_array *const *roots, int count)
{
    division->count = (uint32_t)order->entries.count;
    struct rating *ratings = tsi_calloc((size_t)division->count + 1, sizeof *ratings);
    division->nodes = tsi_calloc(division->count, sizeof *division->nodes);
    bool has_memory =
        ratings != NULL && division->nodes != NULL && list_nodes(division, order, ratings);
    for (int i = 0; i < count && has_memory; i++) {
        has_memory = tsi_vec_push(&division->roots, (uint32_t)tsi_order_index(order, roots[i]));
    }
    if (has_memory) {
        find_uses(division, ratings);
        add_up_carried(division, ratings);
        has_memory = choose_ends(division, ratings);
    }
    tsi_free(ratings);
    return has_memory;
}

// Lists in `deep` the nodes of `first` that are far from the leaves, by their distance, and returns
// their number. `depths` and `starts` have a zero for each node and one more.
static uint32_t
sort_by_depth(const struct tsi_division *first, uint32_t *depths, uint32_t *starts,
              struct tess_array **deep)
{
    for (uint32_t i = 0; i < first->count; i++) {
        const struct tsi_division_node *node = &first->nodes[i];
        for (uint32_t k = 0; k < node->operand_count; k++) {
            const uint32_t below = depths[first->operands.items[node->first_operand + k]];
            depths[i] = below < depths[i] ? depths[i] : below + 1;
        }
        starts[depths[i] + 1] += depths[i] > SHALLOW_MAX && node->shared_depth == 0;
    }
    for (uint32_t depth = 0; depth < first->count; depth++) {
        starts[depth + 1] += starts[depth];
    }
    for (uint32_t i = 0; i < first->count; i++) {
        if (depths[i] > SHALLOW_MAX && first->nodes[i].shared_depth == 0) {
            deep[starts[depths[i]]++] = first->nodes[i].array;
        }
    }
    return starts[first->count];
}

// A traversal from the roots may list the inputs of all steps of a loop before its first step, or
// all steps before what is recorded of each. All those arrays would be carried. In the order of
// their depth, the nodes of a step stay together, and shallow ones come just before their readers.
static bool
divide_by_depth(struct tsi_division *division, const struct tsi_division *first,
                struct tess_array *const *roots, int count)
{
    const size_t size = (size_t)first->count + 1;
    uint32_t *numbers = tsi_calloc(2 * size, sizeof *numbers);
    struct tess_array **listed = tsi_calloc(size + (size_t)count, sizeof(struct tess_array *));
    struct tsi_order order = {0};
    bool has_memory = numbers != NULL && listed != NULL;
    if (has_memory) {
        const uint32_t deep = sort_by_depth(first, numbers, numbers + size, listed);
        memcpy(listed + deep, roots, (size_t)count * sizeof(struct tess_array *));
        has_memory = tsi_order_list(&order, listed, (int)deep + count) &&
                     divide(division, &order, roots, count);
    }
    tsi_order_fini(&order);
    tsi_free(listed);
    tsi_free(numbers);
    return has_memory;
}

bool
tsi_division_init(struct tsi_division *division, struct tsi_order *order,
                  struct tess_array *const *roots, int count)
{
    *division = (struct tsi_division){0};
    if (order->entries.count < LENGTH_MAX || !has_one_form(order)) {
        return true;
    }
    if (!divide(division, order, roots, count)) {
        return false;
    }
    if (division->ends.count >= division->count / LENGTH_MAX) {
        return true;
    }
    struct tsi_division other = {0};
    const bool has_memory = divide_by_depth(&other, division, roots, count);
    if (other.ends.count > division->ends.count) {
        const struct tsi_division first = *division;
        *division = other;
        other = first;
    }
    tsi_division_fini(&other);
    return has_memory && (division->ends.count > 0 || tsi_order_list(order, roots, count));
}

void
tsi_division_fini(struct tsi_division *division)
{
    tsi_free(division->nodes);
    tsi_vec_fini(&division->operands);
    tsi_vec_fini(&division->roots);
    tsi_vec_fini(&division->ends);
}
