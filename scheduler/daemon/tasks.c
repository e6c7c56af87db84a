// SPDX-License-Identifier: Apache-2.0
//
// The queue's time is that of the wall at the start, and goes on by the clock that never jumps.
// Pauses of the scheduler are added to it, because callers name the start of a task by the wall.

#include "engine/base/clock.h"
#include "scheduler/daemon/loop.h"

// What may wait in the transport for a guest; its further results wait in the queue.
#define UNREAD_BYTES_MAX ((uint64_t)8 << 20)
#define UNREAD_PAUSE_NS (2 * TSI_MILLISECOND)

#define PAUSE_MIN_NS (10 * TSI_MILLISECOND)

// How long a client may take to connect again. With a journal, its calls wait as long as its jobs.
#define GRACE_NS (3 * TSI_SECOND)
#define JOURNAL_GRACE_NS (30 * TSI_SECOND)

tess_status
tsi_tasks_open(struct tsi_loop *loop, struct tsi_error *error)
{
    struct tsi_tasks *tasks = &loop->tasks;
    const struct tsi_queue_config config = {.lease_ns = loop->options->result_lease_ns,
                                            .bytes_max = loop->options->queue_bytes_max,
                                            .on_kept = tsi_shared_hold,
                                            .context = loop,
                                            .has_worker = tsi_locate_has_worker,
                                            .worker_of = tsi_locate_worker_digest,
                                            .losses_max = (uint32_t)loop->options->losses_max,
                                            .client_grace_ns =
                                                loop->has_journal ? JOURNAL_GRACE_NS : GRACE_NS};
    tasks->first_new_job = loop->next_job;
    tasks->offset_ns = tsi_clock_wall_ns() - tsi_clock_ns();
    tasks->missed_ns = tsi_clock_missed_ns();
    tasks->queue = tsi_queue_new(&config);
    if (tasks->queue == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory");
    }
    tsi_queue_observe(tasks->queue, tsi_watch_try, loop);
    return loop->has_journal ? tsi_tasks_journal_open(tasks, loop->journal.path, error) : TESS_OK;
}

void
tsi_tasks_close(struct tsi_tasks *tasks)
{
    if (tasks->is_open) {
        tsi_journal_file_close(&tasks->file);
    }
    tsi_queue_free(tasks->queue);
    tsi_free(tasks->notes.bytes);
}

static void
send_away(struct tsi_loop *loop, struct tsi_member *guest)
{
    guest->leaves_by = "its messages are malformed, or there is no memory for them";
    loop->next_heartbeat_ns = 0; // probe soon
}

static void
catch_up(struct tsi_tasks *tasks)
{
    const uint64_t missed_ns = tsi_clock_missed_ns();
    if (missed_ns > tasks->missed_ns + PAUSE_MIN_NS) {
        tsi_queue_extend_leases(tasks->queue, missed_ns - tasks->missed_ns);
        tasks->offset_ns += missed_ns - tasks->missed_ns;
        tasks->missed_ns = missed_ns;
    }
}

bool
tsi_tasks_receive(struct tsi_loop *loop, struct tsi_member *guest, const struct tsi_body *notes)
{
    catch_up(&loop->tasks);
    if (guest->leaves_by == NULL &&
        !tsi_queue_receive(loop->tasks.queue, guest->peer, notes->bytes, notes->count,
                           tsi_clock_ns() + loop->tasks.offset_ns)) {
        send_away(loop, guest);
        return false;
    }
    return true;
}

void
tsi_tasks_note_silence(struct tsi_loop *loop, const struct tsi_member *worker, bool is_silent)
{
    tsi_queue_note_silence(loop->tasks.queue, tsi_locate_digest(worker), is_silent);
}

void
tsi_tasks_leave(struct tsi_loop *loop, const struct tsi_member *member, bool is_clean)
{
    // Its runners may outlive it. If they are silent too, they are dropped on their own.
    if (member->role == TSI_ROLE_WORKER && member->is_silent) {
        tsi_tasks_note_silence(loop, member, false);
    }
    tsi_queue_leave(loop->tasks.queue, member->peer, is_clean,
                    tsi_clock_ns() + loop->tasks.offset_ns);
    for (size_t i = 0; i < loop->jobs.count && member->role == TSI_ROLE_CLIENT; i++) {
        tsi_shared_return(loop, loop->jobs.items[i], member->peer);
    }
}

static bool
send_notes(void *context, uint32_t peer, const struct tsi_put *notes)
{
    struct tsi_loop *loop = context;
    struct tsi_member *guest = tsi_members_by_peer(loop, peer);
    struct tsi_message message = {.type = TSI_MESSAGE_QUEUE,
                                  .body = {.bytes = notes->bytes, .count = notes->count}};
    if (notes->failed) {
        send_away(loop, guest);
    } else if (tsi_outbox_bytes(guest->outbox) > UNREAD_BYTES_MAX) {
        return false;
    }
    tsi_loop_send(loop, guest, &message);
    return true;
}

void
tsi_tasks_turn(struct tsi_loop *loop, uint64_t now)
{
    struct tsi_tasks *tasks = &loop->tasks;
    catch_up(tasks);
    if (loop->draining) {
        tsi_queue_drain(tasks->queue);
    }
    tasks->due_ns =
        tsi_queue_run(tasks->queue, tsi_clock_ns() + tasks->offset_ns) - tasks->offset_ns;
    if (!tsi_tasks_journal_write(tasks, now)) {
        return;
    }
    if (tsi_queue_emit(tasks->queue, send_notes, loop) && now + UNREAD_PAUSE_NS < tasks->due_ns) {
        tasks->due_ns = now + UNREAD_PAUSE_NS;
    }
    tsi_shared_sweep(loop, now);
}
