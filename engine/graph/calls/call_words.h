// SPDX-License-Identifier: Apache-2.0
//
// A call as a row of words without pointers, so that nodes can hash, compare and copy it.

#ifndef TSI_GRAPH_CALL_WORDS_H
#define TSI_GRAPH_CALL_WORDS_H

#include "engine/graph/calls/call.h"
#include "tessera/apply.h"

// Writes `call`, but for its name and its arrays, to `words`, which are zero or NULL. Returns how
// many they are. `dtypes` is NULL, or as in tsi_call_words if the call was read back.
size_t tsi_call_words_put(const struct tsi_call *call, const tess_dtype *dtypes, int64_t *words);

// The name of the function that the call `node` runs.
static inline const char *
tsi_call_words_function(const struct tess_array *node)
{
    return (const char *)(node->call.words + 1);
}

// A call that was read back. Its inputs are the node's operands: of a complex array the pairs.
struct tsi_call_words {
    struct tsi_call call;
    struct tsi_call_input inputs[TESS_INPUTS_MAX];
    tess_dtype dtypes[TESS_INPUTS_MAX]; // of their boxes
    struct tsi_call_result results[TESS_RESULTS_MAX];
};

// The call of `node`, into whose words it points.
void tsi_call_words_take(const struct tess_array *node, struct tsi_call_words *out);

// Replaces the first integer argument in the words of a call, if it has one.
void tsi_call_words_tag(int64_t *words, int64_t tag);

// As tsi_call_words_put(), for the call of `node` with what `shipment` replaces and adds.
size_t tsi_call_words_put_shipped(const struct tess_array *node, const tess_shipment *shipment,
                                  int64_t *words);

#endif
