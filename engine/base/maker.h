// SPDX-License-Identifier: Apache-2.0
//
// Large buffers are made on threads of their own: the system takes seconds to give some gigabytes,
// and to fill them takes longer, while whoever serves others cannot be away.

#ifndef TSI_BASE_MAKER_H
#define TSI_BASE_MAKER_H

#include <stdatomic.h>
#include <stddef.h>

#include "engine/base/buf.h"

// Buffers of at least so many bytes are worth a thread.
#define TSI_MAKER_BYTES_MIN ((size_t)64 << 20)

struct tsi_maker;

// Fills a buffer; returns soon once `*stop` is true, and then the contents do not matter.
typedef void tsi_maker_fill(void *context, struct tsi_buf *buf, const atomic_bool *stop);

// Begins to make a buffer, and calls `fill` for it (NULL: its contents are undefined). NULL without
// memory or thread.
struct tsi_maker *tsi_maker_begin(size_t bytes, tsi_maker_fill *fill, void *context);

bool tsi_maker_is_done(const struct tsi_maker *maker);

// The buffer, NULL when memory was out. One that is not done is given up: then this returns when
// `fill` has returned, and NULL. Accepts NULL.
struct tsi_buf *tsi_maker_end(struct tsi_maker *maker);

#endif
