// SPDX-License-Identifier: Apache-2.0
//
// Who may take tasks. A worker is *hungry* from the moment that something changed in its favour
// until the policy has looked at it; it is *starving* if the policy then found nothing for it. So
// the policy looks at few workers, however many there are.
//
// A task that any worker may take is an *offer*. Starving workers are woken for it one at a time,
// those with the greatest need first, and only for as long as something is left.

#include "scheduler/core/sched_state.h"

uint32_t
tsi_sched_bits_next(const uint64_t *words, size_t count, uint32_t from)
{
    for (size_t i = from / 64; i < count; i++) {
        const uint64_t mask = i == from / 64 ? ~UINT64_C(0) << (from % 64) : ~UINT64_C(0);
        const uint64_t word = words[i] & mask;
        if (word != 0) {
            return (uint32_t)(i * 64) + (uint32_t)__builtin_ctzll(word);
        }
    }
    return TSI_SLOT_NONE;
}

void
tsi_sched_wake(struct tsi_sched *sched, uint32_t slot)
{
    tsi_sched_bits_set(sched->hungry.items, slot);
    sched->policy_due = true;
}

void
tsi_sched_wake_all(struct tsi_sched *sched)
{
    sched->has_offer = true;
    sched->policy_due = true;
}

void
tsi_sched_wake_forget(struct tsi_sched *sched, uint32_t slot)
{
    for (int need = 0; need < TSI_NEEDS; need++) {
        tsi_sched_bits_clear(sched->starving[need].items, slot);
    }
}

void
tsi_sched_wake_later(struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    tsi_sched_wake_forget(sched, worker->slot);
    tsi_sched_bits_set(sched->starving[TSI_NEEDS_RESERVE].items, worker->slot);
    if (tsi_sched_worker_busy(worker) < (uint32_t)worker->threads) {
        tsi_sched_bits_set(sched->starving[TSI_NEEDS_MORE].items, worker->slot);
    }
    if (worker->outstanding == 0) {
        tsi_sched_bits_set(sched->starving[TSI_NEEDS_FIRST].items, worker->slot);
    }
}

// The starving workers with this need that may find something; NULL if none may. Only those with a
// free thread steal, but those that are far away take parts of stripes in advance.
static const uint64_t *
find_takers(struct tsi_sched *sched, enum tsi_sched_need need)
{
    if (sched->loose.places.count + sched->scattered.places.count > 0 ||
        sched->stripes.first != TSI_STRIPE_NONE) {
        return sched->starving[need].items;
    }
    const bool has_stripes = sched->splits_pay && tsi_sched_ready_has_stripes(sched);
    if (!has_stripes && (!sched->steals_pay || sched->stealable == 0)) {
        return NULL;
    }
    const bool is_ahead = has_stripes && tsi_sched_link_is_long(sched->delay_us);
    return sched->starving[need == TSI_NEEDS_RESERVE && !is_ahead ? TSI_NEEDS_MORE : need].items;
}

uint32_t
tsi_sched_wake_next(struct tsi_sched *sched, enum tsi_sched_need need, uint32_t from)
{
    const uint64_t *takers = find_takers(sched, need);
    const size_t words = sched->hungry.count;
    const uint32_t hungry = tsi_sched_bits_next(sched->hungry.items, words, from);
    const size_t before = hungry == TSI_SLOT_NONE ? words : hungry / 64 + 1;
    const uint32_t taker =
        takers != NULL ? tsi_sched_bits_next(takers, before, from) : TSI_SLOT_NONE;
    if (taker == TSI_SLOT_NONE || taker > hungry) {
        return hungry;
    }
    tsi_sched_wake_forget(sched, taker);
    tsi_sched_bits_set(sched->hungry.items, taker);
    return taker;
}
