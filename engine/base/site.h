// SPDX-License-Identifier: Apache-2.0
//
// The places of the public calls that this thread is in, behind tess_site_enter() and
// tess_site_leave() of tessera/session.h.

#ifndef TSI_BASE_SITE_H
#define TSI_BASE_SITE_H

// The place of the innermost call as "file:line", NULL outside all. It is the caller's text, which
// lives as long as the program.
const char *tsi_site_now(void);

// Records which thread is using an object. All zero means none.
struct tsi_site_claim {
    const void *thread; // accessed atomically
};

// Returns false if another thread has the claim. Otherwise, if the innermost call was begun by
// tess_site_enter_call(), this thread has the claim until that call ends.
bool tsi_site_claim(struct tsi_site_claim *claim);

// Forgets a claim of this thread, whose memory is about to be freed.
void tsi_site_forget(const struct tsi_site_claim *claim);

#endif
