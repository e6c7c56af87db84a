// SPDX-License-Identifier: Apache-2.0
//
// Builds nodes from the records that history.c has written.

#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/packer.h"
#include "engine/graph/loops/cut.h"
#include "engine/graph/loops/history.h"
#include "engine/graph/session.h"

struct reader {
    const struct tsi_history_input *input; // the next one
    struct tsi_unpacker in;
    tsi_history_leaf *leaf;
    void *context;
    struct tess_array head; // the session, name, site and chunking of the last entry
    tsi_node_list nodes;
    struct tsi_arena arena;
};

static struct tess_array *
no_memory(struct tess_session *session)
{
    return tsi_node_fail(session, TESS_ENOMEM, "compute", "out of memory");
}

static void
take_words(struct reader *reader, void *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const int64_t word = tsi_unpacker_take_int(&reader->in);
        memcpy((int64_t *)words + i, &word, sizeof word);
    }
}

// Returns NULL, and fails the reader, when memory is out.
static const int64_t *
take_list(struct reader *reader, size_t count)
{
    int64_t *words = tsi_arena_alloc(&reader->arena, count * sizeof *words);
    if (words == NULL) {
        tsi_unpacker_fail(&reader->in);
    } else {
        take_words(reader, words, count);
    }
    return words;
}

static void
take_grid(struct reader *reader, struct tsi_grid *grid)
{
    *grid = (struct tsi_grid){.ndim = (int)tsi_unpacker_take_uint(&reader->in)};
    for (int a = 0; a < grid->ndim; a++) {
        int64_t words[5];
        take_words(reader, words, sizeof words / sizeof *words);
        grid->axis[a] =
            (struct tsi_axis){words[0], words[1], words[2], words[3],
                              words[4] != 0 ? take_list(reader, (size_t)words[1] + 1) : NULL};
    }
}

static const char *
take_address(struct reader *reader, const char *before)
{
    return (const char *)((uintptr_t)before + (uintptr_t)tsi_unpacker_take_int(&reader->in));
}

static void
take_head(struct reader *reader, uint8_t flags)
{
    struct tess_array *head = &reader->head;
    head->weak = (flags & TSI_HISTORY_WEAK) != 0;
    head->name = take_address(reader, head->name);
    head->site = take_address(reader, head->site);
    head->dtype = (tess_dtype)tsi_unpacker_take_byte(&reader->in);
    if ((flags & TSI_HISTORY_SAME_GRID) == 0) {
        take_grid(reader, &head->grid);
    }
}

static void
take_parameters(struct reader *reader, struct tess_array *draft)
{
    take_words(reader, &draft->constant, tsi_history_parameter_words(draft->kind));
    if (draft->kind == TSI_NODE_MAP) {
        draft->op = (enum tsi_op)tsi_unpacker_take_uint(&reader->in);
    } else if (draft->kind == TSI_NODE_CALL) {
        draft->epoch = tsi_unpacker_take_uint(&reader->in);
        draft->call.input_count = (int)tsi_unpacker_take_uint(&reader->in);
        draft->call.word_count = tsi_unpacker_take_uint(&reader->in);
        draft->call.words = take_list(reader, draft->call.word_count);
    }
    for (int a = 0; draft->kind == TSI_NODE_VIEW && a < draft->operand[0]->grid.ndim; a++) {
        draft->view.axis[a] = (int)tsi_unpacker_take_int(&reader->in);
        draft->view.offset[a] = tsi_unpacker_take_int(&reader->in);
        draft->view.stride[a] = tsi_unpacker_take_int(&reader->in);
    }
}

static struct tess_array *
take_node(struct reader *reader)
{
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX] = {NULL};
    struct tess_array draft = reader->head;
    const uint64_t word = tsi_unpacker_take_uint(&reader->in);
    draft.kind = (enum tsi_node_kind)(word & 15);
    draft.operand_count = (int)(word >> 4);
    draft.operand = operands;
    for (int i = 0; i < draft.operand_count; i++) {
        operands[i] =
            reader->nodes.items[reader->nodes.count - tsi_unpacker_take_uint(&reader->in)];
    }
    take_parameters(reader, &draft);
    return reader->in.failed ? no_memory(draft.session) : tsi_node_make_for(&draft, &draft);
}

static struct tess_array *
take_entry(struct reader *reader, uint8_t flags)
{
    static const int64_t zero = 0;
    const int tag = flags & TSI_HISTORY_TAG_MASK;
    if (tag != TSI_HISTORY_HELD) {
        take_head(reader, flags);
    }
    if (reader->in.failed) {
        return no_memory(reader->head.session);
    }
    if (tag == TSI_HISTORY_NODE) {
        return take_node(reader);
    }
    if (tag == TSI_HISTORY_ABSENT_CHUNKS) {
        return tsi_cut_new(&reader->head, NULL, 0);
    }
    if (tag == TSI_HISTORY_ABSENT_MEMORY) {
        struct tess_array draft = reader->head;
        draft.kind = TSI_NODE_MEMORY;
        draft.memory.data = (const unsigned char *)&zero;
        return tsi_node_make_unique(draft.session, &draft, draft.site);
    }
    return reader->leaf(reader->context, reader->input++, &reader->head);
}

// Returns a failed array, or NULL.
static struct tess_array *
take_entries(struct reader *reader)
{
    for (uint8_t flags; (flags = tsi_unpacker_take_byte(&reader->in)) != TSI_HISTORY_TAG_MASK;) {
        struct tess_array *node = take_entry(reader, flags);
        if (node->status != TESS_OK) {
            return node;
        }
        if (!tsi_vec_push(&reader->nodes, node)) {
            return no_memory(reader->head.session);
        }
    }
    return NULL;
}

struct tess_array *
tsi_history_build(const struct tsi_history *history, struct tess_session *session,
                  tsi_history_leaf *leaf, void *context, struct tess_array **targets,
                  bool *is_written)
{
    const unsigned char *bytes = (const unsigned char *)(history->inputs + history->input_count);
    struct reader reader = {history->inputs, tsi_unpacker_of(bytes, history->byte_count), leaf,
                            context, .head = {.session = session}};
    struct tess_array *failed = take_entries(&reader);
    for (int i = 0; i < history->target_count && failed == NULL; i++) {
        const uint64_t word = tsi_unpacker_take_uint(&reader.in);
        targets[i] = reader.nodes.items[word >> 1];
        if (is_written != NULL) {
            is_written[i] = (word & 1) != 0;
        }
    }
    tsi_vec_fini(&reader.nodes);
    tsi_arena_fini(&reader.arena);
    return failed;
}

struct unfolding {
    tsi_history_leaf *leaf;
    void *context;
    TSI_VEC(const struct tsi_history *) histories;
    struct tsi_map firsts; // for each history, the place of its first cut in `targets`
    tsi_node_list targets;
};

static int
compare_histories(const void *a, const void *b)
{
    const uint64_t first = (*(const struct tsi_history *const *)a)->number;
    const uint64_t second = (*(const struct tsi_history *const *)b)->number;
    return (first > second) - (first < second);
}

static bool
add_history(struct unfolding *unfolding, const struct tsi_history *history)
{
    return history == NULL || tsi_map_get(&unfolding->firsts, history->number) != NULL ||
           (tsi_map_put(&unfolding->firsts, history->number, 0) &&
            tsi_vec_push(&unfolding->histories, history));
}

// Lists `last` and all earlier histories that it depends on, the oldest first.
static bool
list_histories(struct unfolding *unfolding, const struct tsi_history *last)
{
    bool has_memory = add_history(unfolding, last);
    for (size_t i = 0; i < unfolding->histories.count && has_memory; i++) {
        const struct tsi_history *history = unfolding->histories.items[i];
        for (int k = 0; k < history->input_count && has_memory; k++) {
            has_memory = add_history(unfolding, history->inputs[k].history);
        }
    }
    if (has_memory && unfolding->histories.count > 1) {
        qsort(unfolding->histories.items, unfolding->histories.count, sizeof(void *),
              compare_histories);
    }
    return has_memory;
}

static struct tess_array *
find_unfolded(void *context, const struct tsi_history_input *input, const struct tess_array *model)
{
    const struct unfolding *unfolding = context;
    if (input->history != NULL) {
        const uint64_t first = *tsi_map_get(&unfolding->firsts, input->history->number);
        return unfolding->targets.items[first + (uint64_t)input->output];
    }
    return unfolding->leaf != NULL ? unfolding->leaf(unfolding->context, input, model)
                                   : input->node;
}

struct tess_array *
tsi_history_unfold(const struct tess_array *cut, struct tess_session *session,
                   tsi_history_leaf *leaf, void *context)
{
    struct unfolding unfolding = {.leaf = leaf, .context = context};
    tsi_node_list *targets = &unfolding.targets;
    struct tess_array *failed =
        list_histories(&unfolding, cut->cut.history) ? NULL : no_memory(session);
    for (size_t i = 0; i < unfolding.histories.count && failed == NULL; i++) {
        const struct tsi_history *history = unfolding.histories.items[i];
        failed = tsi_vec_reserve(targets, history->target_count)
                     ? tsi_history_build(history, session, find_unfolded, &unfolding,
                                         targets->items + targets->count, NULL)
                     : no_memory(session);
        targets->count += (size_t)history->target_count;
        *tsi_map_get(&unfolding.firsts, history->number) =
            targets->count - (size_t)history->cut_count;
    }
    const struct tsi_history_input own = {cut->cut.history, .output = cut->cut.output};
    TSI_CHECK(failed != NULL || targets->items != NULL);
    struct tess_array *result = failed != NULL ? failed : find_unfolded(&unfolding, &own, cut);
    tsi_vec_fini(&unfolding.histories);
    tsi_map_fini(&unfolding.firsts);
    tsi_vec_fini(targets);
    return result;
}
