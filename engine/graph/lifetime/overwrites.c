// SPDX-License-Identifier: Apache-2.0
//
// Making an array must stay cheap, so a sample has at most 16 KiB. Pages of a large array that are
// not resident are left out, because they may belong to a mapped file.

#include "engine/graph/lifetime/overwrites.h"

#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/hash.h"
#include "engine/base/log.h"
#include "engine/base/number.h"
#include "engine/graph/session.h"

enum {
    PIECE_BYTES = 1024,
    SAMPLE_BYTES = TSI_OVERWRITES_PIECES * PIECE_BYTES,
    VERSION_SHIFT = 32,
    // Arrays of different versions share no nodes. A program that frees no arrays would therefore
    // grow without this bound. It does not apply to memory with a lease, which is never shared.
    CHANGES_MAX = 1024,
};

static int64_t
count_bytes(const struct tess_array *x)
{
    return tsi_node_count(x) * (int64_t)tess_dtype_bytes(x->dtype);
}

static uint64_t
hash_layout(const struct tess_array *x)
{
    uint64_t hash = 1;
    for (int a = 0; a < x->grid.ndim; a++) {
        hash = tsi_hash_add(hash, (uint64_t)x->grid.axis[a].size);
        hash = tsi_hash_add(hash, (uint64_t)x->memory.stride[a]);
    }
    return hash;
}

// Returns the length of the runs of consecutive bytes, and sets a bit for each axis within a run.
static int64_t
measure_run(const struct tess_array *x, uint32_t *inner_axes)
{
    int64_t bytes = (int64_t)tess_dtype_bytes(x->dtype);
    for (int pass = 0; pass < x->grid.ndim; pass++) {
        for (int a = 0; a < x->grid.ndim; a++) {
            if (x->memory.stride[a] == bytes) {
                bytes *= x->grid.axis[a].size;
                *inner_axes |= UINT32_C(1) << a;
            }
        }
    }
    return bytes;
}

static uintptr_t
locate_run(const struct tess_array *x, uint32_t inner_axes, int64_t number)
{
    uintptr_t address = (uintptr_t)x->memory.data;
    for (int a = 0; a < x->grid.ndim; a++) {
        if ((inner_axes >> a & 1) == 0) {
            address += (uintptr_t)(number % x->grid.axis[a].size * x->memory.stride[a]);
            number /= x->grid.axis[a].size;
        }
    }
    return address;
}

static bool
is_resident(uintptr_t address, size_t bytes)
{
    const size_t offset = address % (size_t)sysconf(_SC_PAGESIZE);
    unsigned char pages[2] = {1, 1};
    return mincore((void *)(address - offset), offset + bytes, pages) == 0 &&
           (pages[0] & pages[1] & 1) != 0;
}

// A small contiguous array is read completely. Otherwise, each piece comes from an irregular
// position in its part of the array, so that the pieces do not all lie on the boundary of a grid.
static void
take_sample(const struct tess_array *x, uint32_t digests[TSI_OVERWRITES_PIECES])
{
    uint32_t inner_axes = 0;
    const int64_t run_bytes = measure_run(x, &inner_axes);
    const int64_t bytes = count_bytes(x);
    if (run_bytes == bytes && bytes <= SAMPLE_BYTES) {
        digests[0] = (uint32_t)tsi_checksum(x->memory.data, (size_t)bytes) | 1;
        return;
    }
    const int64_t piece_bytes = tsi_number_smaller(run_bytes, PIECE_BYTES);
    const int64_t part_bytes = tsi_number_larger(bytes / TSI_OVERWRITES_PIECES, 1);
    for (int i = 0; i < TSI_OVERWRITES_PIECES && i < bytes; i++) {
        const int64_t start =
            i * part_bytes + (int64_t)(tsi_hash_add(1, (uint64_t)i) % (uint64_t)part_bytes);
        const int64_t offset = tsi_number_smaller(start % run_bytes, run_bytes - piece_bytes);
        const uintptr_t piece = locate_run(x, inner_axes, start / run_bytes) + (uintptr_t)offset;
        if (is_resident(piece, (size_t)piece_bytes)) {
            digests[i] = (uint32_t)tsi_checksum((const void *)piece, (size_t)piece_bytes) | 1;
        }
    }
}

static bool
has_changed(const struct tsi_overwrites_buffer *old, const struct tsi_overwrites_buffer *now)
{
    for (int i = 0; i < TSI_OVERWRITES_PIECES && old->layout == now->layout; i++) {
        if (old->digests[i] != 0 && now->digests[i] != 0 && old->digests[i] != now->digests[i]) {
            return true;
        }
    }
    return false;
}

static struct tsi_overwrites_buffer *
find_buffer(struct tsi_overwrites *overwrites, const struct tess_array *x)
{
    for (int i = 0; i < TSI_OVERWRITES_BUFFERS; i++) {
        struct tsi_overwrites_buffer *buffer = &overwrites->buffers[i];
        if (buffer->data == x->memory.data && buffer->bytes == count_bytes(x)) {
            return buffer;
        }
    }
    return NULL;
}

static struct tsi_overwrites_buffer *
find_oldest(struct tsi_overwrites *overwrites)
{
    struct tsi_overwrites_buffer *oldest = overwrites->buffers;
    for (int i = 1; i < TSI_OVERWRITES_BUFFERS; i++) {
        if (overwrites->buffers[i].used_at < oldest->used_at) {
            oldest = &overwrites->buffers[i];
        }
    }
    return oldest;
}

void
tsi_overwrites_note(struct tsi_overwrites *overwrites, struct tess_array *draft)
{
    const struct tsi_node_lease *lease = draft->memory.lease;
    if (draft->memory.data == NULL || (lease != NULL && lease->is_own)) {
        return;
    }
    struct tsi_overwrites_buffer *old = find_buffer(overwrites, draft);
    struct tsi_overwrites_buffer now = {.data = draft->memory.data,
                                        .bytes = count_bytes(draft),
                                        .layout = hash_layout(draft),
                                        .used_at = ++overwrites->clock,
                                        .version = old != NULL ? old->version : 1};
    if (lease != NULL || overwrites->change_count < CHANGES_MAX) {
        take_sample(draft, now.digests);
    }
    if (old != NULL && has_changed(old, &now)) {
        now.version++;
        overwrites->change_count += lease == NULL;
    }
    *(old != NULL ? old : find_oldest(overwrites)) = now;
    draft->epoch += (uint64_t)now.version << VERSION_SHIFT;
}

void
tsi_overwrites_check(const struct tess_array *x)
{
    const uint64_t version = x->epoch >> VERSION_SHIFT;
    if (x->kind != TSI_NODE_MEMORY || x->is_constant || version == 0) {
        return;
    }
    const struct tsi_overwrites_buffer *buffer = find_buffer(&x->session->overwrites, x);
    if (buffer != NULL && version < buffer->version) {
        tsi_overwrites_warn(x);
    }
}

void
tsi_overwrites_warn(const struct tess_array *x)
{
    char text[TSI_ERROR_TEXT_MAX];
    snprintf(text, sizeof text,
             "the memory of an array%s%.400s was overwritten, so earlier steps now read its new "
             "contents; to keep the old ones, copy it with tess_from_memory_copy(), or with "
             "tessera.array.array() in Python",
             x->site[0] != '\0' ? " made at " : "", x->site);
    tsi_log_for_user(text);
}
