// SPDX-License-Identifier: Apache-2.0
//
// The core has already promised this memory to other tasks, so a thread frees it before it starts a
// task. It takes only a little at a time, which bounds what is still in use when the list is empty.

#include "engine/exec/threads/discards.h"

#include "engine/base/limits.h"
#include "engine/base/number.h"

enum { GROUP_MAX = 32, GROUP_BYTES = 2 << 20, THREAD_BYTES = 32 << 20 };

void
tsi_discards_init(struct tsi_discards *discards)
{
    pthread_mutex_init(&discards->lock, NULL);
}

void
tsi_discards_fini(struct tsi_discards *discards)
{
    tsi_discards_publish(discards);
    tsi_discards_free(discards);
    tsi_vec_fini(&discards->recent);
    tsi_vec_fini(&discards->published);
    pthread_mutex_destroy(&discards->lock);
}

void
tsi_discards_add(struct tsi_discards *discards, struct tsi_buf *chunk)
{
    if (!tsi_buf_is_own(chunk) || chunk->bytes < TSI_BUF_PAGES_MIN || chunk->refs > 1 ||
        !tsi_vec_push(&discards->recent, chunk)) {
        tsi_buf_unref(chunk);
    }
}

void
tsi_discards_publish(struct tsi_discards *discards)
{
    if (discards->recent.count == 0) {
        return;
    }
    pthread_mutex_lock(&discards->lock);
    while (discards->recent.count > 0) {
        struct tsi_buf *chunk = tsi_vec_pop(&discards->recent);
        if (tsi_vec_push(&discards->published, chunk)) {
            discards->bytes += chunk->bytes;
        } else {
            tsi_buf_unref(chunk);
        }
    }
    pthread_mutex_unlock(&discards->lock);
}

int
tsi_discards_demand(const struct tsi_discards *discards)
{
    return (int)tsi_number_smaller_u64((discards->bytes + THREAD_BYTES - 1) / THREAD_BYTES,
                                       TSI_THREADS_MAX);
}

void
tsi_discards_free(struct tsi_discards *discards)
{
    while (discards->bytes > 0) {
        struct tsi_buf *group[GROUP_MAX];
        size_t count = 0;
        size_t bytes = 0;
        pthread_mutex_lock(&discards->lock);
        while (discards->published.count > 0 && count < GROUP_MAX && bytes < GROUP_BYTES) {
            group[count] = tsi_vec_pop(&discards->published);
            bytes += group[count++]->bytes;
        }
        discards->bytes -= bytes;
        pthread_mutex_unlock(&discards->lock);
        for (size_t i = 0; i < count; i++) {
            tsi_buf_unref(group[i]);
        }
    }
}
