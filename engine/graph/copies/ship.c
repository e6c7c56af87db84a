// SPDX-License-Identifier: Apache-2.0
//
// A replaced call is a new node, and so is everything that is made of it. An expression may be a
// chain of any length, so there is no recursion.

#include "engine/graph/copies/ship.h"

#include "engine/base/memory.h"
#include "engine/graph/calls/call_words.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/session.h"
#include "engine/graph/walk.h"

void
tess_session_ship(tess_session *session, tess_pack *pack, void *user)
{
    if (session != NULL && session->status == TESS_OK) {
        session->pack = pack;
        session->pack_user = user;
    }
}

// A persisted array and a source are computed as they are.
static struct tess_array *
find_result(const struct tsi_shipping *shipping, struct tess_array *node)
{
    if (tsi_node_is_leaf(node) || node->operand_count == 0 || !node->may_change) {
        return node;
    }
    const uint64_t *found = tsi_map_get(&shipping->results, (uint64_t)(uintptr_t)node);
    return found != NULL ? (struct tess_array *)(uintptr_t)*found : NULL;
}

static bool
is_sound(const tess_shipment *shipment, const struct tess_session *session, int parts_max)
{
    bool is_good = shipment->part_count >= 0 && shipment->part_count <= parts_max;
    for (int i = 0; is_good && i < shipment->part_count; i++) {
        const struct tess_array *part = shipment->parts[i];
        is_good = tess_array_status(part) == TESS_OK && part->session == session && !part->weak &&
                  part->kind != TSI_NODE_SELECTION && tsi_dtype_is_real((int)part->dtype);
    }
    return is_good;
}

// Puts the parts before the tied array. Returns the words of the new call, which the caller frees.
static int64_t *
replace_call(const struct tess_array *node, const tess_shipment *shipment, struct tess_array *draft,
             struct tess_array **operands)
{
    const int count = node->call.input_count;
    operands[count + shipment->part_count] = operands[count];
    for (int i = 0; i < shipment->part_count; i++) {
        operands[count + i] = shipment->parts[i];
    }
    draft->operand_count += shipment->part_count;
    draft->call.input_count += shipment->part_count;
    draft->call.word_count = tsi_call_words_put_shipped(node, shipment, NULL);
    int64_t *words = tsi_calloc(draft->call.word_count, sizeof *words);
    if (words != NULL) {
        tsi_call_words_put_shipped(node, shipment, words);
    }
    draft->call.words = words;
    return words;
}

static tess_status
pack(struct tsi_shipping *shipping, const struct tess_array *node, tess_shipment *shipment,
     struct tsi_error *error)
{
    struct tess_session *session = shipping->session;
    void *lender = tsi_walk_tied_lender(node);
    if (lender == NULL) {
        return TESS_OK;
    }
    const int parts_max = TESS_INPUTS_MAX - node->call.input_count;
    shipping->has_packed = true;
    tess_status status = session->pack(session->pack_user, lender, parts_max, shipment);
    status = status == TESS_OK && !is_sound(shipment, session, parts_max) ? TESS_EINVAL : status;
    return status == TESS_OK
               ? TESS_OK
               : tsi_error_set(error, status, "the function of %s cannot be sent", node->name);
}

// Finds the result for a node whose operands have theirs.
static tess_status
rewrite(struct tsi_shipping *shipping, struct tess_array *node, struct tsi_error *error)
{
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    tess_shipment shipment = {0};
    if (pack(shipping, node, &shipment, error) != TESS_OK) {
        return error->status;
    }
    bool is_changed = shipment.function != NULL;
    for (int i = 0; i < node->operand_count; i++) {
        operands[i] = find_result(shipping, node->operand[i]);
        is_changed = is_changed || operands[i] != node->operand[i];
    }
    struct tess_array *result = node;
    if (is_changed) {
        struct tess_array draft = *node;
        draft.operand = operands;
        int64_t *words =
            shipment.function != NULL ? replace_call(node, &shipment, &draft, operands) : NULL;
        const bool has_memory = (words != NULL || shipment.function == NULL) &&
                                tsi_vec_reserve(&shipping->rewritten, 1);
        result = has_memory ? tsi_node_make_for(node, &draft) : NULL;
        tsi_free(words);
        if (result == NULL || result->status != TESS_OK) {
            return tsi_error_set(error, TESS_ENOMEM, "out of memory");
        }
        tsi_owner_use(result);
        shipping->rewritten.items[shipping->rewritten.count++] = result;
        tsi_owner_sweep(shipping->session);
    }
    return tsi_map_put(&shipping->results, (uint64_t)(uintptr_t)node, (uint64_t)(uintptr_t)result)
               ? TESS_OK
               : tsi_error_set(error, TESS_ENOMEM, "out of memory");
}

tess_status
tsi_ship(struct tsi_shipping *shipping, struct tess_array **x, struct tsi_error *error)
{
    shipping->session = (*x)->session;
    tsi_owner_begin(shipping->session);
    bool has_memory = tsi_vec_push(&shipping->waiting, *x);
    while (has_memory && shipping->waiting.count > 0) {
        struct tess_array *node = tsi_vec_last(&shipping->waiting);
        const size_t count = shipping->waiting.count;
        if (find_result(shipping, node) != NULL) {
            shipping->waiting.count--;
            continue;
        }
        for (int i = 0; has_memory && i < node->operand_count; i++) {
            has_memory = find_result(shipping, node->operand[i]) != NULL ||
                         tsi_vec_push(&shipping->waiting, node->operand[i]);
        }
        if (has_memory && shipping->waiting.count == count &&
            rewrite(shipping, node, error) != TESS_OK) {
            return error->status;
        }
    }
    if (!has_memory) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory");
    }
    *x = find_result(shipping, *x);
    return TESS_OK;
}

void
tsi_ship_fini(struct tsi_shipping *shipping)
{
    while (shipping->rewritten.count > 0) {
        tsi_owner_leave(shipping->rewritten.items[--shipping->rewritten.count]);
    }
    if (shipping->has_packed) {
        (void)shipping->session->pack(shipping->session->pack_user, NULL, 0, NULL);
    }
    tsi_map_fini(&shipping->results);
    tsi_vec_fini(&shipping->waiting);
    tsi_vec_fini(&shipping->rewritten);
}
