// SPDX-License-Identifier: Apache-2.0
//
// A bundle is a wrapped buffer whose owner holds the references to its parts.

#include "engine/exec/bundle.h"

#include <string.h>

#include "engine/base/memory.h"

struct bundle {
    int count;
    struct tsi_buf *parts[TESS_RESULTS_MAX];
    size_t offsets[TESS_RESULTS_MAX + 1];
};

static void
free_bundle(void *owner)
{
    struct bundle *bundle = owner;
    for (int i = 0; i < bundle->count; i++) {
        tsi_buf_unref(bundle->parts[i]);
    }
    tsi_free(bundle);
}

struct tsi_buf *
tsi_bundle_new(const struct tsi_chunk_op *op, int64_t chunk)
{
    struct bundle *bundle = tsi_calloc(1, sizeof *bundle);
    if (bundle == NULL) {
        return NULL;
    }
    bundle->count = op->result_count;
    for (int i = 0; i <= bundle->count; i++) {
        bundle->offsets[i] = tsi_chunk_op_result_offset(op, i, chunk);
    }
    struct tsi_buf *buf = tsi_buf_wrap(NULL, bundle->offsets[bundle->count], free_bundle, bundle);
    if (buf == NULL) {
        tsi_free(bundle);
        return NULL;
    }
    buf->is_adopted = true;
    return buf;
}

struct tsi_buf **
tsi_bundle_parts(const struct tsi_buf *buf)
{
    return buf != NULL && buf->on_free == free_bundle ? ((struct bundle *)buf->owner)->parts : NULL;
}

struct tsi_buf *
tsi_bundle_join(const struct tsi_buf *buf)
{
    const struct bundle *bundle = buf->owner;
    struct tsi_buf *joined = tsi_buf_new(buf->bytes);
    for (int i = 0; i < bundle->count && joined != NULL; i++) {
        const struct tsi_buf *part = bundle->parts[i];
        unsigned char *const start = joined->data + bundle->offsets[i];
        memcpy(start, part->data, part->bytes);
        memset(start + part->bytes, 0, bundle->offsets[i + 1] - bundle->offsets[i] - part->bytes);
    }
    return joined;
}
