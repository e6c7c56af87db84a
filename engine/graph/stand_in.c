// SPDX-License-Identifier: Apache-2.0
//
// The table is small and unordered. A source needs no reference of its own, because the node of a
// stand-in keeps everything that it is computed from.

#include "engine/graph/stand_in.h"

#include "engine/base/checksum.h"
#include "engine/base/hash.h"
#include "engine/graph/owner.h"
#include "engine/graph/session.h"

static struct tsi_stand_in *
find(const struct tess_array *node)
{
    struct tsi_stand_in *item = node->session->stand_ins->items;
    while (item->node != node) {
        item++;
    }
    return item;
}

const struct tsi_stand_in *
tsi_stand_in_use(const struct tess_array *node)
{
    struct tsi_stand_in *item = find(node);
    item->used_at = node->session->stand_ins->clock;
    return item;
}

void
tsi_stand_in_add(struct tess_array *node, struct tess_array *keeper, uint64_t sources)
{
    struct tsi_stand_ins *table = node->session->stand_ins;
    table->items[table->count++] = (struct tsi_stand_in){node, keeper, sources, table->clock};
    node->has_stand_in = true;
    tsi_scope_forget(keeper);
    tsi_owner_forget_origin(keeper);
}

void
tsi_stand_in_drop(struct tess_array *node)
{
    struct tsi_stand_ins *table = node->session->stand_ins;
    struct tsi_stand_in *item = find(node);
    struct tess_array *keeper = item->keeper;
    *item = table->items[--table->count];
    node->has_stand_in = false;
    tsi_owner_let_go(keeper);
}

void
tsi_stand_in_drop_all(struct tess_session *session)
{
    if (session->stand_ins != NULL) {
        tsi_stand_in_trim(session->stand_ins, 0, 0);
    }
}

void
tsi_stand_in_trim(struct tsi_stand_ins *table, int count, uint64_t bytes)
{
    table->clock++;
    while (table->count > 0) {
        const struct tsi_stand_in *oldest = table->items;
        uint64_t total = 0;
        for (int i = 0; i < table->count; i++) {
            total += tess_array_bytes(table->items[i].keeper);
            oldest = table->items[i].used_at < oldest->used_at ? &table->items[i] : oldest;
        }
        if (table->count <= count && total <= bytes &&
            table->clock - oldest->used_at <= UINT64_C(1) << table->patience) {
            return;
        }
        oldest->node->has_expired = table->count <= count && total <= bytes;
        tsi_stand_in_drop(oldest->node);
    }
}

uint64_t
tsi_stand_in_sources(const struct tsi_stand_ins *table)
{
    uint64_t sources = 0;
    for (int i = 0; i < table->count; i++) {
        sources |= table->items[i].sources;
    }
    return sources;
}

// The checksum of spans of `bytes` that start at `data` and repeat along the set `axes` of `x`.
static uint64_t
checksum_spans(const struct tess_array *x, const unsigned char *data, size_t bytes, uint32_t axes)
{
    if (axes == 0) {
        return tsi_checksum(data, bytes);
    }
    const int axis = __builtin_ctz(axes);
    const int64_t stride = x->memory.stride[axis];
    uint64_t checksum = 0;
    for (int64_t i = 0; i < (stride != 0 ? x->grid.axis[axis].size : 1); i++) {
        checksum =
            tsi_hash_add(checksum, checksum_spans(x, data + i * stride, bytes, axes & (axes - 1)));
    }
    return checksum;
}

// Axes that are contiguous with each other, in any order, become one span.
static uint64_t
checksum_of(const struct tess_array *x)
{
    const int ndim = x->grid.ndim;
    uint32_t axes = (UINT32_C(1) << ndim) - 1;
    int64_t bytes = (int64_t)tess_dtype_bytes(x->dtype);
    for (int i = 0; i < ndim * ndim; i++) {
        const int axis = i % ndim;
        if ((axes >> axis & 1) != 0 && x->memory.stride[axis] == bytes) {
            bytes *= x->grid.axis[axis].size;
            axes &= ~(UINT32_C(1) << axis);
        }
    }
    return tsi_node_count(x) > 0 ? checksum_spans(x, x->memory.data, (size_t)bytes, axes) : 0;
}

uint64_t
tsi_stand_in_slot(const struct tsi_stand_ins *table, const struct tess_array *memory,
                  uint64_t taken)
{
    for (uint64_t left = taken; left != 0; left &= left - 1) {
        if (table->sources[__builtin_ctzll(left)].memory == memory) {
            return left & -left;
        }
    }
    return 0;
}

uint64_t
tsi_stand_in_watch(struct tsi_stand_ins *table, const struct tess_array *memory, uint64_t *taken)
{
    const uint64_t known = tsi_stand_in_slot(table, memory, *taken);
    if (known != 0 || *taken == UINT64_MAX) {
        return known;
    }
    const int slot = __builtin_ctzll(~*taken);
    table->sources[slot].memory = memory;
    table->sources[slot].checksum = checksum_of(memory);
    *taken |= UINT64_C(1) << slot;
    return UINT64_C(1) << slot;
}

bool
tsi_stand_in_are_current(const struct tsi_stand_ins *table, uint64_t sources)
{
    for (; sources != 0; sources &= sources - 1) {
        const int slot = __builtin_ctzll(sources);
        if (checksum_of(table->sources[slot].memory) != table->sources[slot].checksum) {
            return false;
        }
    }
    return true;
}
