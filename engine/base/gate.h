// SPDX-License-Identifier: Apache-2.0
//
// A limit on how many threads compute at once, where there are more threads than cores. A thread
// holds a permit while it computes, and returns it while it waits for a server or a lock.

#ifndef TSI_BASE_GATE_H
#define TSI_BASE_GATE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct tsi_gate_ticket;

struct tsi_gate_queue {
    struct tsi_gate_ticket *first;
    struct tsi_gate_ticket *last;
};

struct tsi_gate {
    pthread_mutex_t lock;            // of all that follows
    int free;                        // permits; negative while some are overdrawn
    struct tsi_gate_queue queues[2]; // of ordinary threads and of extra ones, served in turn
    int turn;
    uint64_t moved_ns; // when a thread last left a queue
};

void tsi_gate_init(struct tsi_gate *gate, int permits);
void tsi_gate_fini(struct tsi_gate *gate);

// Waits for a permit. The wait ends without one if `*cancelled` is set, and for an extra thread if
// no permit has been returned for a second, so that a blocked holder cannot cause a deadlock.
void tsi_gate_enter(struct tsi_gate *gate, bool is_extra, const atomic_bool *cancelled);
void tsi_gate_leave(void);

// Enters the gate if that needs no wait. The thread must not pause then.
bool tsi_gate_try(struct tsi_gate *gate);

// These enclose a wait, and may be nested. They do nothing on a thread that has entered no gate.
void tsi_gate_pause(void);
void tsi_gate_resume(void);

#endif
