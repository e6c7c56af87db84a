// SPDX-License-Identifier: Apache-2.0
//
// Notes for the task queue, as a caller or a runner would send them.

#ifndef TEST_SUPPORT_NOTES_H
#define TEST_SUPPORT_NOTES_H

#include <criterion/criterion.h>

#include "engine/base/memory.h"
#include "scheduler/queue/queue.h"

// `order` and `value` follow the note, unless they are NULL. The queue must accept it.
static inline void
test_note_send(struct tsi_queue *queue, uint32_t peer, struct tsi_note note,
               const struct tsi_order *order, const tess_value *value, uint64_t now_ns)
{
    struct tsi_put put = {0};
    const size_t start = tsi_note_put(&put, &note);
    if (order != NULL) {
        tsi_order_put(&put, order);
    }
    cr_assert(value == NULL || tsi_value_put(&put, value, NULL) == TESS_OK);
    tsi_note_close(&put, start);
    cr_assert(tsi_queue_receive(queue, peer, put.bytes, put.count, now_ns));
    tsi_free(put.bytes);
}

#endif
