// SPDX-License-Identifier: Apache-2.0
//
// Each node is the larger of its two children. A search follows the largest bound to its slot, and
// starts again if it has to lower that bound. Each such round is paid for by an earlier decrease.

#include "scheduler/core/sched_maxima.h"

#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "scheduler/core/sched_task.h"

bool
tsi_sched_maxima_reserve(struct tsi_sched_maxima *maxima, size_t slots)
{
    if (slots <= maxima->leaves) {
        return true;
    }
    struct tsi_sched_maxima wider = {.leaves = 1};
    while (wider.leaves < slots) {
        wider.leaves *= 2;
    }
    wider.bounds = tsi_calloc(2 * wider.leaves, sizeof *wider.bounds);
    if (wider.bounds == NULL) {
        return false;
    }
    for (uint32_t slot = 0; slot < maxima->leaves; slot++) {
        tsi_sched_maxima_raise(&wider, slot, maxima->bounds[maxima->leaves + slot]);
    }
    tsi_free(maxima->bounds);
    *maxima = wider;
    return true;
}

void
tsi_sched_maxima_fini(struct tsi_sched_maxima *maxima)
{
    tsi_free(maxima->bounds);
    *maxima = (struct tsi_sched_maxima){0};
}

uint32_t
tsi_sched_maxima_find(struct tsi_sched_maxima *maxima, tsi_sched_maxima_measure *measure,
                      const struct tsi_sched *sched)
{
    uint64_t *bounds = maxima->bounds;
    while (maxima->leaves > 0 && bounds[1] > 0) {
        size_t at = 1;
        while (at < maxima->leaves) {
            at = 2 * at + (bounds[2 * at] < bounds[at] ? 1 : 0);
        }
        const uint32_t slot = (uint32_t)(at - maxima->leaves);
        const uint64_t quantity = measure(sched, slot);
        if (quantity >= bounds[at]) {
            return slot;
        }
        bounds[at] = quantity;
        for (at /= 2; at > 0; at /= 2) {
            bounds[at] = tsi_number_larger_u64(bounds[2 * at], bounds[2 * at + 1]);
        }
    }
    return TSI_SLOT_NONE;
}
