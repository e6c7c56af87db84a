// SPDX-License-Identifier: Apache-2.0
//
// What the client remembers of a job that it has persisted. The scheduler may need the job's
// stashes long after its arrays were released, as the lineage of later ones, so the record stays
// until GONE says that nothing is left of the job.
//
// A journal has nothing of what became of a job after its end. The client tells that again, by
// token, to a scheduler that has come back.

#include "engine/base/memory.h"
#include "engine/runtime/remote.h"
#include "engine/runtime/stash.h"

static void
send_amendment(struct tsi_remote *remote, const struct tsi_remote_kept *kept,
               struct tsi_amendment amendment)
{
    struct tsi_message message = {.type = TSI_MESSAGE_AMEND, .amend = {kept->token, amendment}};
    if (amendment.what == TSI_AMEND_SERVED) {
        tsi_remote_send_later(remote, &message);
    } else {
        tsi_remote_send(remote, &message);
    }
}

// Without memory for the note, a scheduler that comes back keeps more than it needs to.
static void
amend(struct tsi_remote *remote, struct tsi_remote_kept *kept, enum tsi_amend what, uint32_t base)
{
    const struct tsi_amendment amendment = {(uint8_t)what, base};
    (void)tsi_vec_push(&kept->amendments, amendment);
    send_amendment(remote, kept, amendment);
}

static bool
add_stash(struct tsi_remote_kept *kept, struct tsi_stash *stash)
{
    return tsi_vec_push(&kept->stashes, stash) && tsi_stash_ref(stash) != NULL;
}

bool
tsi_remote_persisted(struct tsi_remote *remote, const struct tsi_remote_job *job)
{
    const struct tess_future *future = job->future;
    if (!tsi_remote_keep(remote, job->number, job->token)) {
        return false;
    }
    struct tsi_remote_kept *kept = tsi_remote_find_kept(remote, job->number);
    kept->is_own = true;
    for (size_t i = 0; i < future->snapshots.count; i++) {
        if (!add_stash(kept, future->snapshots.items[i])) {
            tsi_remote_forget(remote, job->number);
            return false;
        }
    }
    if (future->snapshots.count > 0) {
        amend(remote, kept, TSI_AMEND_SERVED, 0);
    }
    return true;
}

// Of the job that the session knows by this name; NULL if that is lost.
static struct tsi_remote_kept *
find_named(const struct tsi_remote *remote, uint64_t job)
{
    return tsi_remote_has_lost(remote, job) ? NULL : tsi_remote_find_kept(remote, (uint32_t)job);
}

void
tsi_remote_saved(struct tsi_remote *remote, const struct tess_future *future)
{
    struct tsi_remote_kept *kept = find_named(remote, future->checkpoint_job);
    struct tsi_stash *stash = future->checkpoint;
    if (tsi_stash_status(stash) != TESS_RUNNING) {
        return;
    }
    if (kept == NULL || !kept->is_own) {
        tsi_stash_seal(stash, TESS_ELOST);
    } else if (!tsi_vec_reserve(&kept->amendments, 1) || !add_stash(kept, stash)) {
        tsi_stash_seal(stash, TESS_ENOMEM);
    } else {
        tsi_stash_seal(stash, TESS_OK);
        amend(remote, kept, TSI_AMEND_SAVED, tsi_stash_base(stash));
    }
}

void
tsi_remote_release_part(struct tsi_remote *remote, uint64_t job, uint32_t base)
{
    struct tsi_remote_kept *kept = find_named(remote, job);
    if (kept != NULL && kept->is_own) {
        amend(remote, kept, TSI_AMEND_RELEASED, base);
    }
}

void
tsi_remote_release(struct tsi_remote *remote, uint64_t job)
{
    struct tsi_message message = {.type = TSI_MESSAGE_RELEASE, .job = {.job = (uint32_t)job}};
    struct tsi_remote_kept *kept = find_named(remote, job);
    if (tsi_remote_has_lost(remote, job)) {
        return;
    }
    if (kept != NULL && kept->is_own) {
        kept->is_released = true;
    } else {
        tsi_remote_forget(remote, message.job.job);
    }
    tsi_remote_send(remote, &message);
}

void
tsi_remote_drop_stashes(struct tsi_remote *remote, struct tsi_remote_kept *kept)
{
    if (kept->stashes.count > 0) {
        tsi_remote_drop_copies(remote, kept->number); // whose makers may read them
    }
    for (size_t i = 0; i < kept->stashes.count; i++) {
        tsi_stash_unref(kept->stashes.items[i]);
    }
    tsi_vec_fini(&kept->stashes);
    tsi_vec_fini(&kept->amendments);
}

void
tsi_remote_gone(struct tsi_remote *remote, const struct tsi_message *message)
{
    for (size_t i = 0; i < remote->kept.count; i++) {
        struct tsi_remote_kept *kept = &remote->kept.items[i];
        if (kept->token != message->job_ended.token || !kept->is_own) {
            continue;
        }
        if (kept->is_released) {
            tsi_remote_forget(remote, kept->number);
            return;
        }
        tsi_remote_drop_stashes(remote, kept);
        kept->is_own = false;
        tsi_remote_kept_failed(remote, message);
        return;
    }
}

void
tsi_remote_amend_again(struct tsi_remote *remote)
{
    for (size_t i = 0; i < remote->kept.count; i++) {
        const struct tsi_remote_kept *kept = &remote->kept.items[i];
        for (size_t k = 0; k < kept->amendments.count; k++) {
            send_amendment(remote, kept, kept->amendments.items[k]);
        }
        if (kept->is_released) {
            send_amendment(remote, kept, (struct tsi_amendment){.what = TSI_AMEND_RELEASED_ALL});
        }
    }
}

struct tsi_stash *
tsi_remote_find_stash(const struct tsi_remote *remote, tsi_key key)
{
    const struct tsi_remote_kept *kept = tsi_remote_find_kept(remote, tsi_key_job(key));
    for (size_t i = 0; kept != NULL && i < kept->stashes.count; i++) {
        if (tsi_stash_has(kept->stashes.items[i], tsi_key_task(key))) {
            return kept->stashes.items[i];
        }
    }
    return NULL;
}
