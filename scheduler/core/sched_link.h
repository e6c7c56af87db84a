// SPDX-License-Identifier: Apache-2.0
//
// Links between members that nothing comes through, as behind a firewall, though the scheduler
// hears both ends. Who asked in vain tells it; tasks and chunks then go another way.

#ifndef TSI_SCHED_LINK_H
#define TSI_SCHED_LINK_H

#include <stdint.h>

struct tsi_attempt;
struct tsi_sched;
struct tsi_sched_job;
struct tsi_sched_task;
struct tsi_sched_worker;

// Member `from` gets no answer from `to`.
struct tsi_sched_link {
    uint32_t from; // peers
    uint32_t to;
    uint64_t until_ns; // it is tried again from then on
};

// Whether a worker from which an answer takes `delay_us` is far away: what is kept back for later
// then costs more than what is shared out unevenly.
static inline bool
tsi_sched_link_is_long(uint32_t delay_us)
{
    return delay_us >= 5000;
}

// Notes such a link for a while. Without memory it is not noted, and found again.
void tsi_sched_link_note(struct tsi_sched *sched, uint32_t from, uint32_t to);

// Forgets the links from and to a peer that is gone.
void tsi_sched_link_forget(struct tsi_sched *sched, uint32_t peer);

// Whether `from` would ask `to` in vain, as far as is known.
bool tsi_sched_link_is_cut(const struct tsi_sched *sched, uint32_t from, uint32_t to);

// The first holder of a chunk that `from` can ask; if there is none, the first one.
uint32_t tsi_sched_link_holder(const struct tsi_sched *sched, const struct tsi_sched_task *record,
                               uint32_t from);

// Whether a worker can have all inputs of a task.
bool tsi_sched_link_reaches(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                            uint32_t task, const struct tsi_sched_worker *worker);

// Whether there is a worker that cannot: then the task must not go to just any.
bool tsi_sched_link_hampers(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                            uint32_t task);

// A client cannot fetch a target chunk from where it is: it is told of another place, or the chunk
// is copied to one.
void tsi_sched_link_of_client(struct tsi_sched *sched, uint32_t client,
                              const struct tsi_attempt *end);

#endif
