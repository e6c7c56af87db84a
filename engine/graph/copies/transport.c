// SPDX-License-Identifier: Apache-2.0
//
// An expression as words: a fingerprint of this library, a record for each node with operands
// first, and a checksum. A record is a `struct record`, the numbers of its operands, the bounds of
// its irregular axes, and the path of a file or the words of a call.

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/memory.h"
#include "engine/base/vec.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/history.h"
#include "engine/graph/session.h"
#include "engine/graph/walk.h"
#include "tessera/expression.h"
#include "tessera/version.h"

// Raise it when the meaning of a node's parameters changes.
enum { LAYOUT = 1 };

#define PARAMETERS_AT offsetof(struct tess_array, constant)
#define PARAMETERS_BYTES (offsetof(struct tess_array, kept_job) - PARAMETERS_AT)

struct record {
    int64_t is_source;
    int64_t kind;
    int64_t dtype;
    int64_t is_weak;
    int64_t operand_count;
    int64_t tail_words;
    struct tsi_grid grid;
    unsigned char parameters[PARAMETERS_BYTES];
};

enum { RECORD_WORDS = sizeof(struct record) / sizeof(int64_t) };
static_assert(sizeof(struct record) % sizeof(int64_t) == 0, "a record is whole words");

static int64_t
fingerprint(void)
{
    const uint64_t facts[] = {tsi_checksum(TESS_VERSION_TEXT, strlen(TESS_VERSION_TEXT)), LAYOUT,
                              sizeof(struct record), TSI_OP_COUNT, TSI_REDUCE_COUNT};
    return (int64_t)tsi_checksum(facts, sizeof facts);
}

static bool
is_source(const struct tess_array *node)
{
    return node->kept || node->kind == TSI_NODE_MEMORY || node->kind == TSI_NODE_ATTACHED ||
           node->kind == TSI_NODE_FORGOTTEN || node->kind == TSI_NODE_CUT;
}

struct writer {
    TSI_VEC(int64_t) words;
    tsi_node_list waiting;
    tsi_node_list sources;
    tsi_node_list unfolded; // the owned expressions of cuts
    struct tsi_map numbers; // of the nodes that are written, and of cuts in place of those
    uint64_t record_count;
    bool has_memory;
};

// Fills the last word up with zeros.
static void
add(struct writer *out, const void *bytes, size_t count)
{
    const size_t words = (count + sizeof(int64_t) - 1) / sizeof(int64_t);
    out->has_memory = out->has_memory && tsi_vec_reserve(&out->words, words);
    if (out->has_memory && words > 0) {
        out->words.items[out->words.count + words - 1] = 0;
        memcpy(out->words.items + out->words.count, bytes, count);
        out->words.count += words;
    }
}

static const uint64_t *
number_of(const struct writer *out, const struct tess_array *node)
{
    return tsi_map_get(&out->numbers, (uint64_t)(uintptr_t)node);
}

// Pointers are not written. In a grid, they only say that bounds follow.
static void
write_node(struct writer *out, struct tess_array *node)
{
    struct tess_array bare = *node;
    struct record record = {.is_source = is_source(node),
                            .kind = node->kind,
                            .dtype = node->dtype,
                            .is_weak = node->weak,
                            .operand_count = is_source(node) ? 0 : node->operand_count,
                            .grid = {.ndim = node->grid.ndim}};
    const void *tail = NULL;
    size_t tail_bytes = 0;
    if (!record.is_source && node->kind == TSI_NODE_FILE) {
        tail = node->file.path;
        tail_bytes = strlen(tail) + 1;
        bare.file.path = NULL;
    } else if (!record.is_source && node->kind == TSI_NODE_CALL) {
        tail = node->call.words;
        tail_bytes = node->call.word_count * sizeof(int64_t);
        bare.call.words = NULL;
    }
    record.tail_words = (int64_t)((tail_bytes + sizeof(int64_t) - 1) / sizeof(int64_t));
    if (!record.is_source) {
        memcpy(record.parameters, (const char *)&bare + PARAMETERS_AT, PARAMETERS_BYTES);
    }
    for (int a = 0; a < node->grid.ndim; a++) {
        record.grid.axis[a] = node->grid.axis[a];
        record.grid.axis[a].bounds =
            (const int64_t *)(uintptr_t)(node->grid.axis[a].bounds != NULL);
    }
    add(out, &record, sizeof record);
    for (int i = 0; i < record.operand_count; i++) {
        add(out, number_of(out, node->operand[i]), sizeof(uint64_t));
    }
    for (int a = 0; a < node->grid.ndim; a++) {
        const struct tsi_axis *axis = &node->grid.axis[a];
        add(out, axis->bounds,
            axis->bounds != NULL ? ((size_t)axis->count + 1) * sizeof(int64_t) : 0);
    }
    add(out, tail, tail_bytes);
    out->has_memory = out->has_memory && (!record.is_source || tsi_vec_push(&out->sources, node)) &&
                      tsi_map_put(&out->numbers, (uint64_t)(uintptr_t)node, out->record_count++);
}

// A cut waits until its expression has been written, and then gets the number of that.
static void
write_cut(struct writer *out, struct tess_array *cut)
{
    tsi_owner_begin(cut->session);
    struct tess_array *same = tsi_owner_give(tsi_history_unfold(cut, cut->session, NULL, NULL));
    const uint64_t *number = number_of(out, same);
    if (same->status != TESS_OK || !tsi_vec_push(&out->unfolded, same)) {
        tess_array_free(same);
        out->has_memory = false;
    } else {
        out->has_memory = number != NULL ? tsi_map_put(&out->numbers, (uintptr_t)cut, *number)
                                         : tsi_vec_push(&out->waiting, same);
    }
}

// An expression may be a chain of any length, so there is no recursion.
static tess_status
write_all(struct writer *out, struct tess_array *x)
{
    add(out, &(int64_t){fingerprint()}, sizeof(int64_t));
    out->has_memory = out->has_memory && tsi_vec_push(&out->waiting, x);
    while (out->has_memory && out->waiting.count > 0) {
        struct tess_array *node = tsi_vec_last(&out->waiting);
        const size_t count = out->waiting.count;
        if (node->kind == TSI_NODE_SELECTION) {
            return TESS_EINVAL;
        }
        if (node->repeats_persist) {
            return TESS_ELOST;
        }
        if (number_of(out, node) != NULL) {
            out->waiting.count--;
            continue;
        }
        if (tsi_cut_is(node) && tsi_history_is_short(node)) {
            write_cut(out, node);
            continue;
        }
        for (int i = 0; !is_source(node) && i < node->operand_count; i++) {
            out->has_memory = out->has_memory && (number_of(out, node->operand[i]) != NULL ||
                                                  tsi_vec_push(&out->waiting, node->operand[i]));
        }
        if (out->has_memory && out->waiting.count == count) {
            write_node(out, node);
        }
    }
    const uint64_t checksum = tsi_checksum(out->words.items, out->words.count * sizeof(int64_t));
    add(out, &checksum, sizeof checksum);
    return out->has_memory ? TESS_OK : TESS_ENOMEM;
}

tess_status
tess_expression_write(tess_array *x, void (*put)(void *context, const int64_t *words, size_t count),
                      void (*source)(void *context, tess_array *source, void *user), void *context)
{
    if (x == NULL || put == NULL || source == NULL) {
        return TESS_EINVAL;
    }
    struct writer out = {.has_memory = true};
    const tess_status status = x->status != TESS_OK ? x->status : write_all(&out, x);
    if (status == TESS_OK) {
        put(context, out.words.items, out.words.count);
        for (size_t i = 0; i < out.sources.count; i++) {
            struct tess_array *node = out.sources.items[i];
            source(context, tsi_owner_give(node), tsi_walk_lender(node));
        }
    }
    while (out.unfolded.count > 0) {
        tess_array_free(tsi_vec_pop(&out.unfolded));
    }
    tsi_vec_fini(&out.unfolded);
    tsi_vec_fini(&out.words);
    tsi_vec_fini(&out.waiting);
    tsi_vec_fini(&out.sources);
    tsi_map_fini(&out.numbers);
    return status;
}

struct reader {
    struct tess_session *session;
    int64_t *words; // a copy, at the next record
    tsi_node_list nodes;
    struct tess_array *const *sources;
    int64_t source_count;
    int sources_used;
    const int64_t *tags;
};

static struct tess_array *
take_source(struct reader *in, const struct tess_array *draft)
{
    struct tess_array *given =
        in->sources_used < in->source_count ? in->sources[in->sources_used++] : NULL;
    return given != NULL && given->dtype == draft->dtype && given->kind != TSI_NODE_CONST &&
                   tsi_grid_equal(&given->grid, &draft->grid)
               ? given
               : tsi_node_fail(in->session, TESS_EINVAL, "expression_read",
                               "a source is missing, or has another dtype or other chunks");
}

static void
take_call(const struct reader *in, struct tess_array *draft)
{
    draft->call.words = in->words;
    for (int i = 0; draft->operand_count > draft->call.input_count && i < in->sources_used; i++) {
        if (in->sources[i] == draft->operand[draft->call.input_count] && in->tags[i] != 0) {
            tsi_call_words_tag(in->words, in->tags[i]);
        }
    }
}

static struct tess_array *
read_node(struct reader *in)
{
    struct record record;
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    memcpy(&record, in->words, sizeof record);
    in->words += RECORD_WORDS;
    struct tess_array draft = {.name = "expression",
                               .kind = (enum tsi_node_kind)record.kind,
                               .dtype = (tess_dtype)record.dtype,
                               .weak = record.is_weak != 0,
                               .epoch = in->session->epoch,
                               .grid = record.grid,
                               .operand_count = (int)record.operand_count,
                               .operand = operands};
    memcpy((char *)&draft + PARAMETERS_AT, record.parameters, PARAMETERS_BYTES);
    for (int i = 0; i < draft.operand_count; i++) {
        const uint64_t place = (uint64_t)*in->words++;
        if (in->nodes.items == NULL || place >= in->nodes.count) {
            return tsi_node_fail(in->session, TESS_EFORMAT, "expression_read",
                                 "an operand comes after its use");
        }
        operands[i] = in->nodes.items[place];
    }
    for (int a = 0; a < draft.grid.ndim; a++) {
        if (draft.grid.axis[a].bounds != NULL) {
            draft.grid.axis[a].bounds = in->words;
            in->words += draft.grid.axis[a].count + 1;
        }
    }
    if (record.is_source) {
        return take_source(in, &draft);
    }
    if (draft.kind == TSI_NODE_FILE) {
        draft.file.path = (const char *)in->words;
    } else if (draft.kind == TSI_NODE_CALL) {
        take_call(in, &draft);
    }
    in->words += record.tail_words;
    const struct tess_array origin = {.session = in->session, .site = ""};
    return tsi_node_make_for(&origin, &draft);
}

// Returns the last node, or a failed array.
static struct tess_array *
read_all(struct reader *in, const int64_t *words, size_t count)
{
    int64_t *copy = in->words = tsi_calloc(count, sizeof *words);
    struct tess_array *node = NULL;
    bool has_memory = copy != NULL;
    if (has_memory) {
        memcpy(copy, words, count * sizeof *words);
    }
    while (has_memory && in->words < copy + count && (node == NULL || node->status == TESS_OK)) {
        node = read_node(in);
        has_memory = tsi_vec_push(&in->nodes, node);
    }
    tsi_free(copy);
    tsi_vec_fini(&in->nodes);
    return has_memory ? node
                      : tsi_node_fail(in->session, TESS_ENOMEM, "expression_read", "out of memory");
}

tess_array *
tess_expression_read(tess_session *session, const int64_t *words, int64_t count,
                     tess_array *const *sources, int64_t source_count, const int64_t *tags)
{
    static const char name[] = "expression_read";
    struct tess_array *bad = tsi_node_bad_session(session, name);
    if (bad == NULL && (words == NULL || count < 2 + RECORD_WORDS || source_count < 0 ||
                        (source_count > 0 && (sources == NULL || tags == NULL)))) {
        return tsi_owner_give(
            tsi_node_fail(session, TESS_EINVAL, name, "a list is NULL or too short"));
    }
    for (int64_t i = 0; bad == NULL && i < source_count; i++) {
        bad = tsi_node_bad(&sources[i], 1, name);
        if (bad == NULL && sources[i]->session != session) {
            bad = tsi_node_fail(session, TESS_ESESSION, name, "a source is of another session");
        }
    }
    if (bad == NULL &&
        (uint64_t)words[count - 1] != tsi_checksum(words, (size_t)(count - 1) * sizeof *words)) {
        bad = tsi_node_fail(session, TESS_EFORMAT, name, "the expression is damaged");
    }
    if (bad == NULL && words[0] != fingerprint()) {
        bad = tsi_node_fail(session, TESS_EVERSION, name,
                            "the expression was written by another release of Tessera");
    }
    struct reader in = {
        .session = session, .sources = sources, .source_count = source_count, .tags = tags};
    return tsi_owner_give(bad != NULL ? bad : read_all(&in, words + 1, (size_t)count - 2));
}
