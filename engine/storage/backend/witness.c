// SPDX-License-Identifier: Apache-2.0
//
// A check that is forgotten only costs a request, so arrays simply share the places of a table.

#include "engine/storage/backend/witness.h"

#include "engine/base/clock.h"
#include "engine/storage/lock.h"

#define CHECKS_MAX 61
// After so long the document is requested again, which finds changes that leave the chunks alone.
#define VALID_NS TSI_SECOND
// The machines of one service may disagree about the time by so much.
#define SKEW_S 60

// Under TSI_LOCK_URLS.
static struct check {
    uint64_t mark;
    int64_t answered;
    uint64_t until_ns;
} checks[CHECKS_MAX];

// The array may change while this process is stopped, so its pauses count.
static uint64_t
now_ns(void)
{
    return tsi_clock_ns() + tsi_clock_missed_ns();
}

void
tsi_witness_note(uint64_t mark, const struct tsi_witness_dates *dates)
{
    const struct check check = {mark, dates->answered, now_ns() + VALID_NS};
    tsi_lock_take(TSI_LOCK_URLS);
    checks[mark % CHECKS_MAX] = check;
    tsi_lock_give(TSI_LOCK_URLS);
}

bool
tsi_witness_covers(uint64_t mark, const struct tsi_witness_dates *dates)
{
    tsi_lock_take(TSI_LOCK_URLS);
    const struct check check = checks[mark % CHECKS_MAX];
    tsi_lock_give(TSI_LOCK_URLS);
    return check.mark == mark && now_ns() < check.until_ns && dates->modified > 0 &&
           dates->modified < check.answered - SKEW_S;
}
