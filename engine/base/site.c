// SPDX-License-Identifier: Apache-2.0
//
// A stack of places for each thread. The macros of the public headers enter a place, make the call
// and leave it, and calls nest in the arguments of calls. Places beyond the bound are counted, not
// kept: the innermost kept one then stands for them, and enter and leave still pair up.

#include "engine/base/site.h"

#include <stddef.h>

#include "tessera/session.h"

enum { DEPTH_MAX = 64 };

struct frame {
    const char *site;
    bool may_claim;
    struct tsi_site_claim *claim; // to release when the call ends, or NULL
};

static thread_local struct frame frames[DEPTH_MAX];
static thread_local size_t depth; // more than DEPTH_MAX where places were not kept

const char *
tsi_site_now(void)
{
    if (depth == 0) {
        return NULL;
    }
    return frames[(depth < DEPTH_MAX ? depth : DEPTH_MAX) - 1].site;
}

static void
enter(struct frame frame)
{
    if (depth < DEPTH_MAX) {
        frames[depth] = frame;
    }
    depth++;
}

void
tess_site_enter(const char *site)
{
    enter((struct frame){.site = site});
}

void
tess_site_enter_call(const char *site)
{
    enter((struct frame){.site = site != NULL ? site : tsi_site_now(), .may_claim = true});
}

// A thread is identified by the address of its frames.
bool
tsi_site_claim(struct tsi_site_claim *claim)
{
    const void *thread = __atomic_load_n(&claim->thread, __ATOMIC_ACQUIRE);
    if (thread != NULL) {
        return thread == frames;
    }
    if (depth == 0 || depth > DEPTH_MAX || !frames[depth - 1].may_claim) {
        return true;
    }
    if (!__atomic_compare_exchange_n(&claim->thread, &thread, frames, false, __ATOMIC_ACQUIRE,
                                     __ATOMIC_RELAXED)) {
        return false;
    }
    frames[depth - 1].claim = claim;
    frames[depth - 1].may_claim = false;
    return true;
}

void
tsi_site_forget(const struct tsi_site_claim *claim)
{
    for (size_t i = 0; i < depth && i < DEPTH_MAX; i++) {
        if (frames[i].claim == claim) {
            frames[i].claim = NULL;
        }
    }
}

static void
leave(void)
{
    if (depth == 0) {
        return;
    }
    depth--;
    if (depth < DEPTH_MAX && frames[depth].claim != NULL) {
        __atomic_store_n(&frames[depth].claim->thread, NULL, __ATOMIC_RELEASE);
    }
}

void *
tess_site_leave(void *result)
{
    leave();
    return result;
}

tess_status
tess_site_leave_status(tess_status status)
{
    leave();
    return status;
}
