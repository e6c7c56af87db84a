// SPDX-License-Identifier: Apache-2.0
//
// Writes the record of a compute. A record never leaves its process, so it may contain addresses.
//
// It is a list of entries, inputs before their users, followed by the targets. An entry has a tag,
// its name and site as differences from those of the entry before, its dtype, and its chunking
// unless that is the same as before. A node adds its kind, how far back its operands are, and its
// parameters. A typical entry takes a hundredth of the memory of a node.

#include "engine/graph/loops/history.h"

#include <string.h>

#include "engine/base/number.h"
#include "engine/base/packer.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/cut.h"
#include "engine/graph/loops/stamp.h"
#include "engine/graph/session.h"

#define BYTES_MAX ((uint64_t)16 << 20)
#define CONSTANT_BYTES_MAX ((uint64_t)64 << 20)
#define CONSTANT_BYTES_WITH_SOURCES_MAX ((uint64_t)1 << 30)

// A longer expression may be planned in segments, which read all of their leaves.
enum { ABSENT_NODES_MAX = 4096, SHORT_NODES_MAX = 1 << 17 };

struct writer {
    const struct tsi_cut_reach *reach;
    struct tsi_packer out;
    TSI_VEC(struct tsi_history_input) inputs;
    uint32_t *entries; // for each node of the order
    uint32_t entry_count;
    const struct tess_array *last; // that has an entry with a name and a chunking
};

size_t
tsi_history_parameter_words(enum tsi_node_kind kind)
{
    const size_t bytes = kind == TSI_NODE_CONST    ? sizeof(struct tsi_scalar)
                         : kind == TSI_NODE_SOURCE ? sizeof(struct tsi_node_source)
                         : kind == TSI_NODE_REDUCE ? sizeof(struct tsi_node_reduce)
                                                   : 0;
    return bytes / sizeof(int64_t);
}

static void
put_words(struct tsi_packer *out, const void *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        int64_t word = 0;
        memcpy(&word, (const int64_t *)words + i, sizeof word);
        tsi_packer_put_int(out, word);
    }
}

static void
put_grid(struct tsi_packer *out, const struct tsi_grid *grid)
{
    tsi_packer_put_uint(out, (uint64_t)grid->ndim);
    for (int a = 0; a < grid->ndim; a++) {
        const struct tsi_axis *axis = &grid->axis[a];
        const int64_t words[] = {axis->size, axis->count, axis->first, axis->step,
                                 axis->bounds != NULL};
        put_words(out, words, sizeof words / sizeof *words);
        put_words(out, axis->bounds, axis->bounds != NULL ? (size_t)axis->count + 1 : 0);
    }
}

static void
put_address(struct tsi_packer *out, const char *text, const char *before)
{
    tsi_packer_put_int(out, (int64_t)((uintptr_t)text - (uintptr_t)before));
}

static void
put_head(struct writer *writer, enum tsi_history_tag tag, const struct tess_array *node)
{
    const struct tess_array *last = writer->last;
    const bool has_same_grid = last != NULL && tsi_grid_equal(&last->grid, &node->grid);
    tsi_packer_put_byte(&writer->out, (uint8_t)(tag | (node->weak ? TSI_HISTORY_WEAK : 0) |
                                                (has_same_grid ? TSI_HISTORY_SAME_GRID : 0)));
    put_address(&writer->out, node->name, last != NULL ? last->name : NULL);
    put_address(&writer->out, node->site, last != NULL ? last->site : NULL);
    tsi_packer_put_byte(&writer->out, (uint8_t)node->dtype);
    if (!has_same_grid) {
        put_grid(&writer->out, &node->grid);
    }
    writer->last = node;
    writer->entry_count++;
}

static void
put_leaf(struct writer *writer, struct tess_array *node, bool is_read)
{
    struct tsi_history_input input = {.node = node};
    const bool is_absent = !is_read && writer->reach->order.entries.count < ABSENT_NODES_MAX;
    if (is_absent && (tsi_node_has_chunks(node) || node->kind == TSI_NODE_MEMORY)) {
        put_head(writer,
                 tsi_node_has_chunks(node) ? TSI_HISTORY_ABSENT_CHUNKS : TSI_HISTORY_ABSENT_MEMORY,
                 node);
        return;
    }
    if (tsi_cut_is(node)) {
        input = (struct tsi_history_input){node->cut.history, .output = node->cut.output};
        put_head(writer, TSI_HISTORY_CUT, node);
    } else {
        tsi_packer_put_byte(&writer->out, TSI_HISTORY_HELD);
        writer->entry_count++;
    }
    writer->out.failed = writer->out.failed || !tsi_vec_push(&writer->inputs, input);
}

static void
put_parameters(struct tsi_packer *out, const struct tess_array *node)
{
    put_words(out, &node->constant, tsi_history_parameter_words(node->kind));
    if (node->kind == TSI_NODE_MAP) {
        tsi_packer_put_uint(out, node->op);
    } else if (node->kind == TSI_NODE_CALL) {
        tsi_packer_put_uint(out, node->epoch);
        tsi_packer_put_uint(out, (uint64_t)node->call.input_count);
        tsi_packer_put_uint(out, node->call.word_count);
        put_words(out, node->call.words, node->call.word_count);
    }
    for (int a = 0; node->kind == TSI_NODE_VIEW && a < node->operand[0]->grid.ndim; a++) {
        const int64_t words[] = {node->view.axis[a], node->view.offset[a], node->view.stride[a]};
        put_words(out, words, sizeof words / sizeof *words);
    }
}

// An array that is only tied to a call is not in the order, and gets an entry before the call.
static void
put_node(struct writer *writer, struct tess_array *node, bool is_read)
{
    const int input_count = tsi_node_input_count(node);
    if (node->operand_count > input_count) {
        put_leaf(writer, node->operand[input_count], is_read);
    }
    const uint32_t entry = writer->entry_count;
    put_head(writer, TSI_HISTORY_NODE, node);
    tsi_packer_put_uint(&writer->out, (uint64_t)node->operand_count << 4 | node->kind);
    for (int i = 0; i < node->operand_count; i++) {
        const uint32_t operand =
            i < input_count
                ? writer->entries[tsi_order_index(&writer->reach->order, node->operand[i])]
                : entry - 1;
        tsi_packer_put_uint(&writer->out, entry - operand);
    }
    put_parameters(&writer->out, node);
}

static void
put_all(struct writer *writer, const bool *is_written)
{
    const struct tsi_cut_reach *reach = writer->reach;
    for (size_t i = 0; i < reach->order.entries.count; i++) {
        struct tess_array *node = tsi_order_at(&reach->order, i);
        const bool is_read = !tsi_cut_set_is_empty(&reach->readers[i]);
        if (tsi_node_is_leaf(node) || (is_read && tsi_stamp_is_store(node))) {
            put_leaf(writer, node, is_read);
        } else {
            put_node(writer, node, is_read);
        }
        writer->entries[i] = writer->entry_count - 1;
    }
    tsi_packer_put_byte(&writer->out, TSI_HISTORY_TAG_MASK);
    for (int i = 0; i < reach->target_count; i++) {
        const uint64_t entry = writer->entries[tsi_order_index(&reach->order, reach->targets[i])];
        tsi_packer_put_uint(&writer->out, entry << 1 | is_written[i]);
    }
}

// A node that the program keeps reading does not weigh on the history, which is not its only user.
static void
hold_inputs(struct tsi_history *history)
{
    struct tsi_history_weight *weight = &history->weight;
    struct tsi_history_weight earlier = {0};
    for (int i = 0; i < history->input_count; i++) {
        struct tess_array *node = history->inputs[i].node;
        struct tsi_history *before = history->inputs[i].history;
        if (before != NULL) {
            before->refs++;
            history->is_complete = history->is_complete && before->is_complete;
            earlier.bytes = tsi_number_larger_u64(earlier.bytes, before->weight.bytes);
            earlier.nodes = tsi_number_larger_u64(earlier.nodes, before->weight.nodes);
            earlier.constant_bytes =
                tsi_number_larger_u64(earlier.constant_bytes, before->weight.constant_bytes);
            continue;
        }
        tsi_owner_use(node);
        if (!tsi_iteration_is_reread(node)) {
            weight->constant_bytes +=
                sizeof *node + (node->is_constant ? tess_array_bytes(node) : 0);
        }
    }
    weight->bytes += earlier.bytes;
    weight->nodes += earlier.nodes;
    weight->constant_bytes += earlier.constant_bytes;
}

static struct tsi_history *
finish(const struct writer *writer)
{
    const struct tsi_cut_reach *reach = writer->reach;
    struct tess_session *session = reach->targets[0]->session;
    const size_t own_bytes = sizeof(struct tsi_history) + (size_t)reach->cut_count * sizeof(void *);
    const size_t input_bytes = writer->inputs.count * sizeof *writer->inputs.items;
    struct tsi_history *history = tsi_calloc(1, own_bytes);
    unsigned char *record = tsi_alloc(input_bytes + writer->out.count);
    if (history == NULL || record == NULL) {
        tsi_free(history);
        tsi_free(record);
        return NULL;
    }
    if (input_bytes > 0) {
        memcpy(record, writer->inputs.items, input_bytes);
    }
    memcpy(record + input_bytes, writer->out.bytes, writer->out.count);
    *history = (struct tsi_history){
        .refs = 1,
        .number = ++session->cuts.history_count,
        .weight = {own_bytes + input_bytes + writer->out.count, .nodes = writer->entry_count},
        .disabled_passes = session->disabled_passes,
        .is_complete = true,
        .target_count = reach->target_count,
        .cut_count = reach->cut_count,
        .input_count = (int)writer->inputs.count,
        .inputs = (void *)record,
        .byte_count = writer->out.count};
    hold_inputs(history);
    return history;
}

struct tsi_history *
tsi_history_new(const struct tsi_cut_reach *reach, const bool *is_written)
{
    struct writer writer = {.reach = reach,
                            .entries = tsi_calloc(reach->order.entries.count, sizeof(uint32_t))};
    if (writer.entries != NULL) {
        put_all(&writer, is_written);
    }
    struct tsi_history *history =
        writer.entries != NULL && !writer.out.failed ? finish(&writer) : NULL;
    tsi_free(writer.entries);
    tsi_free(writer.out.bytes);
    tsi_vec_fini(&writer.inputs);
    return history;
}

bool
tsi_history_is_too_large(const struct tsi_history *history, bool has_sources)
{
    return history->weight.bytes > BYTES_MAX ||
           history->weight.constant_bytes >
               (has_sources ? CONSTANT_BYTES_WITH_SOURCES_MAX : CONSTANT_BYTES_MAX);
}

void
tsi_history_restart(struct tsi_history *history)
{
    for (int i = 0; i < history->input_count; i++) {
        struct tsi_history_input *input = &history->inputs[i];
        struct tsi_history *before = input->history;
        if (before != NULL && !before->is_complete) {
            *input =
                (struct tsi_history_input){.is_owned = true, .node = before->cuts[input->output]};
            tsi_owner_hold(input->node);
            before->refs--; // the cut has another reference
        }
    }
    history->is_complete = true;
}

bool
tsi_history_is_short(const struct tess_array *cut)
{
    return cut->cut.history->is_complete && cut->cut.history->weight.nodes <= SHORT_NODES_MAX;
}

// Earlier histories that lose their last reference go to the front of `*unused`.
static void
drop_inputs(struct tsi_history *history, struct tsi_history **unused, struct tess_array **gone)
{
    for (int i = 0; i < history->input_count; i++) {
        struct tsi_history *before = history->inputs[i].history;
        if (before == NULL) {
            tsi_owner_drop(history->inputs[i].node, history->inputs[i].is_owned, gone);
        } else if (--before->refs == 0) {
            before->next_gone = *unused;
            *unused = before;
        }
    }
    tsi_free(history->inputs);
    history->inputs = NULL;
    history->input_count = 0;
}

void
tsi_history_drop_record(struct tsi_history *history, struct tess_array **gone)
{
    struct tsi_history *unused = NULL;
    drop_inputs(history, &unused, gone);
    while (unused != NULL) {
        history = unused;
        unused = history->next_gone;
        drop_inputs(history, &unused, gone);
        tsi_free(history);
    }
}

void
tsi_history_unref(struct tsi_history *history, struct tess_array **gone)
{
    if (history != NULL && --history->refs == 0) {
        tsi_history_drop_record(history, gone);
        tsi_free(history);
    }
}
