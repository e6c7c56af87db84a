// SPDX-License-Identifier: Apache-2.0
//
// Memory whose readers the library counts itself, so that several sessions can share it.

#ifndef TSI_GRAPH_LENT_H
#define TSI_GRAPH_LENT_H

#include "engine/graph/node.h"

// Returns a lease with `is_own`, whose `user` is a reference to a tsi_buf. The last reference calls
// `release(owner)`. If there is no memory, that is called at once, and `user` is NULL.
struct tsi_node_lease tsi_lent_share(void (*release)(void *owner), void *owner);

// tess_from_memory_with() for any lease, which it takes over.
struct tess_array *tsi_lent_array(struct tess_session *session, const void *data, tess_dtype dtype,
                                  const tess_shape *shape, const int64_t *strides,
                                  const tess_chunks *chunks, struct tsi_node_lease terms);

// A constant array of `data`, in C order. It frees that with tsi_free(), also on failure.
struct tess_array *tsi_lent_adopt(struct tess_session *session, void *data, tess_dtype dtype,
                                  tess_shape shape, tess_chunks chunks);

// Why an array with `needs_binding` is refused.
#define TSI_LENT_UNBOUND_TEXT                                                                      \
    "the array depends on a placeholder, which has values only during tess_prepared_run(); so do " \
    "all random arrays after tess_random_seed_placeholder(), until tess_random_seed()"

// The MEMORY of an array that tess_placeholder() has returned; NULL for any other array.
const struct tess_array *tsi_lent_placeholder_memory(struct tess_array *x);

#endif
