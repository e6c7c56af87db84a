// SPDX-License-Identifier: Apache-2.0
//
// The fingerprint of an expression is a hash of each node and of the fingerprints of its inputs. It
// leaves out what differs between two runs of one program: addresses, ids, and the times at which
// sources were opened. It includes the release, since the last bits of a result may depend on that.
//
// An array whose origin is not known for certain, such as a persisted one, is identified by the
// checksum of its elements, which tasks compute.

#include "engine/ops/io/fingerprint.h"

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/hash.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/intern.h"
#include "engine/graph/order.h"
#include "engine/ops/io/store.h"
#include "engine/runtime/stamp_digest.h"
#include "engine/storage/entry.h"
#include "engine/storage/source_digest.h"

// A source whose state cannot be known is read instead, unless it is larger than this.
#define READ_BYTES_MAX ((size_t)64 << 20)

struct search {
    bool has_key;           // which stands for the code of user-defined functions
    struct tsi_map digests; // of the sources, and then of all nodes, by their ids
    tsi_node_list unknown;  // sources whose elements have to be read
    struct tsi_error *error;
};

static uint64_t
digest_of_text(const char *text)
{
    return tsi_checksum(text, strlen(text));
}

// The hash that interns the node, without its operands, addresses and states.
static uint64_t
describe(const struct tess_array *node)
{
    struct tess_array draft = *node;
    uint64_t digest = 0;
    draft.operand_count = 0;
    draft.epoch = 0;
    if (node->kind == TSI_NODE_FILE && !node->kept) {
        draft.file.header.state = (struct tsi_file_state){0};
    } else if (tsi_node_is_leaf(node) || node->kind == TSI_NODE_CALL) {
        draft.kind = TSI_NODE_FORGOTTEN; // only the dtype and the chunks count
    }
    tsi_intern_find(node->session, &draft, &digest);
    return digest;
}

// Strides count, because the checksum follows the order of the elements in memory.
static uint64_t
digest_of_memory(struct tess_array *node)
{
    uint64_t digest = tsi_stamp_checksum(node);
    for (int a = 0; a < node->grid.ndim; a++) {
        const bool is_long = node->grid.axis[a].size > 1;
        digest = tsi_hash_add(digest, is_long ? (uint64_t)node->memory.stride[a] : 0);
    }
    return digest;
}

static tess_status
digest_store(const struct tess_array *node, uint64_t *digest, struct tsi_error *error)
{
    struct tsi_call_words words;
    struct tsi_section section;
    tsi_call_words_take(node, &words);
    return tsi_stamp_find_section(node, &section)
               ? tsi_source_digest_section(digest, &section, &words.call.arguments, error)
               : tsi_source_digest_read(digest, words.call.function, &words.call.arguments, error);
}

static tess_status
examine_source(struct search *search, struct tess_array *node)
{
    struct tsi_error *error = search->error;
    uint64_t digest = 0;
    bool is_known = !node->kept && !node->needs_binding;
    tess_status status = TESS_OK;
    if (is_known && node->kind == TSI_NODE_MEMORY) {
        digest = digest_of_memory(node);
    } else if (is_known && node->kind == TSI_NODE_FILE) {
        status = tsi_source_digest_file(&digest, node->file.path, error);
    } else if (is_known && tsi_stamp_is_store(node)) {
        status = digest_store(node, &digest, error);
        is_known =
            status == TESS_OK || !error->is_unsupported || tess_array_bytes(node) > READ_BYTES_MAX;
        status = is_known ? status : TESS_OK;
        error->is_unsupported = false; // no other library can resume a write
    } else {
        is_known = false;
    }
    const bool is_noted = is_known ? tsi_map_put(&search->digests, node->id, digest)
                                   : tsi_vec_push(&search->unknown, node);
    return is_noted ? status : tsi_entry_no_memory(error);
}

static tess_array *
checksum_of(struct tess_array *node)
{
    const struct tsi_grid units = tsi_call_units(&node->grid);
    const struct tsi_step step = {TSI_RUN(checksum_chunks, 0), .grid = &units};
    return tess_sum(tsi_step_map(step, node), TESS_AXES_ALL);
}

tess_array *
tess_checksum(tess_array *x)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin(&builder, &x, 1, "checksum");
    return tsi_builder_end(&builder, ok ? checksum_of(tsi_half_stored(x)) : nullptr);
}

static tess_status
read_source(struct search *search, struct tess_array *node)
{
    tess_array *sum = checksum_of(node);
    int64_t digest = 0;
    const tess_array *failed = sum->status == TESS_OK ? tsi_array_compute(sum, &digest) : sum;
    if (failed != NULL) {
        return tsi_error_set(search->error, failed->status, "%s", failed->error);
    }
    return tsi_map_put(&search->digests, node->id, (uint64_t)digest)
               ? TESS_OK
               : tsi_entry_no_memory(search->error);
}

// The arguments of a Python function begin with a number that only this process knows it by, and
// its name depends on where it runs. The key stands for both.
static tess_status
add_call(const struct search *search, const struct tess_array *node, uint64_t *digest)
{
    struct tsi_call_words read;
    struct tsi_call *call = &read.call;
    tsi_call_words_take(node, &read);
    if (!search->has_key &&
        strncmp(call->function, TSI_FUNCTION_OWN, strlen(TSI_FUNCTION_OWN)) != 0) {
        return tsi_error_set(search->error, TESS_EINVAL,
                             "the code of the function '%s' is not known; set `resume_key` to a "
                             "text that changes whenever that code does",
                             call->function);
    }
    if (tsi_stamp_is_store(node)) {
        call->arguments = (tess_arguments){0};
    } else if (strncmp(call->function, TSI_FUNCTION_PYTHON, strlen(TSI_FUNCTION_PYTHON)) == 0 &&
               (tsi_function_is_python(call->function) ||
                node->operand_count > call->input_count)) {
        const size_t count = call->arguments.integer_count;
        call->function = TSI_FUNCTION_PYTHON;
        call->arguments = (tess_arguments){.integers = call->arguments.integers + (count > 0),
                                           .integer_count = count - (count > 0)};
    }
    call->label = NULL;
    call->workspace_bytes = call->cost_ns = 0;
    const size_t count = tsi_call_words_put(call, read.dtypes, NULL);
    int64_t *words = tsi_calloc(count, sizeof *words);
    if (words == NULL) {
        return tsi_entry_no_memory(search->error);
    }
    tsi_call_words_put(call, read.dtypes, words);
    *digest = tsi_hash_add(*digest, tsi_checksum(words, count * sizeof *words));
    tsi_free(words);
    return TESS_OK;
}

static bool
is_source(const struct tess_array *node)
{
    return tsi_node_is_leaf(node) || tsi_stamp_is_store(node);
}

static tess_status
add_node(struct search *search, const struct tess_array *node)
{
    const uint64_t *source = tsi_map_get(&search->digests, node->id);
    if (source == NULL && is_source(node)) {
        return tsi_error_set(search->error, TESS_EINVAL, "the state of a loop has changed");
    }
    uint64_t digest = tsi_hash_add(describe(node), source != NULL ? *source : 0);
    const tess_status status = node->kind == TSI_NODE_CALL && !tsi_node_is_leaf(node)
                                   ? add_call(search, node, &digest)
                                   : TESS_OK;
    // The input of a store is its table of chunks, which has the time of opening.
    for (int i = 0; i < tsi_node_input_count(node) && !is_source(node); i++) {
        const uint64_t words[] = {digest, *tsi_map_get(&search->digests, node->operand[i]->id)};
        digest = tsi_checksum(words, sizeof words);
    }
    return tsi_map_put(&search->digests, node->id, digest) ? status
                                                           : tsi_entry_no_memory(search->error);
}

// A compute lists the nodes in an order of its own, so they are listed again after the reads.
static tess_status
search_all(struct search *search, struct tess_array *root, struct tsi_order *order)
{
    tess_status status =
        tsi_order_list(order, &root, 1) ? TESS_OK : tsi_entry_no_memory(search->error);
    for (size_t i = 0; i < order->entries.count && status == TESS_OK; i++) {
        struct tess_array *node = tsi_order_at(order, i);
        status = is_source(node) ? examine_source(search, node) : TESS_OK;
    }
    for (size_t i = 0; i < search->unknown.count && status == TESS_OK; i++) {
        status = read_source(search, search->unknown.items[i]);
    }
    if (status == TESS_OK && !tsi_order_list(order, &root, 1)) {
        return tsi_entry_no_memory(search->error);
    }
    for (size_t i = 0; i < order->entries.count && status == TESS_OK; i++) {
        status = add_node(search, tsi_order_at(order, i));
    }
    return status;
}

tess_status
tsi_fingerprint_find(tess_array *x, const char *key, uint64_t *fingerprint, struct tsi_error *error)
{
    struct tess_array *root = tsi_half_stored(x);
    struct search search = {.has_key = key != NULL, .error = error};
    struct tsi_order order = {0};
    tsi_store_watch(x->session);
    const tess_status status = search_all(&search, root, &order);
    tsi_store_watch(NULL);
    if (status == TESS_OK) {
        const uint64_t words[] = {*tsi_map_get(&search.digests, root->id), (uint64_t)x->dtype,
                                  digest_of_text(key != NULL ? key : ""),
                                  digest_of_text(TESS_VERSION_TEXT)};
        *fingerprint = tsi_checksum(words, sizeof words) | 1;
    } else {
        tsi_error_prefix(error, "the write cannot be made resumable");
    }
    tsi_order_fini(&order);
    tsi_map_fini(&search.digests);
    tsi_vec_fini(&search.unknown);
    return status;
}

tess_status(tess_store_fingerprint)(tess_array *x, const char *key, uint64_t *fingerprint)
{
    struct tsi_builder builder;
    struct tsi_error error;
    tess_array *result = NULL;
    if (tsi_builder_begin(&builder, &x, 1, "store")) {
        const tess_status status =
            fingerprint != NULL ? tsi_fingerprint_find(x, key, fingerprint, &error)
                                : tsi_error_set(&error, TESS_EINVAL, "`fingerprint` is NULL");
        result = status == TESS_OK ? tess_scalar(x->session, 0)
                                   : tsi_store_fail(x->session, status, &error);
    }
    result = tsi_builder_end(&builder, result);
    const tess_status status = result->status;
    tess_array_free(result);
    return status;
}
