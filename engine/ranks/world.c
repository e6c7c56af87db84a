// SPDX-License-Identifier: Apache-2.0
//
// The calls of world.h, which take the lock and hand the work to the other files.

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/ranks/state.h"

#define GOODBYE_NS (10 * TSI_SECOND)

enum { FILES_A_PEER = 6, OWN_FILES = 512 };

static const char finalized[] = "MPI has been finalized";

static void
raise_file_limit(int size)
{
    struct rlimit limit;
    const rlim_t wanted = OWN_FILES + FILES_A_PEER * (rlim_t)size;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < wanted) {
        limit.rlim_cur = wanted < limit.rlim_max ? wanted : limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

static tess_status
open_parts(struct tsi_world *ranks, const char *file, struct tsi_world_card *card,
           struct tsi_error *error)
{
    tess_status status = tsi_progress_open(ranks, error);
    if (status == TESS_OK && getrandom(&ranks->token, sizeof ranks->token, 0) < 0) {
        status = tsi_error_set(error, TESS_EIO, "no random numbers: %s", strerror(errno));
    }
    status = status == TESS_OK ? tsi_near_open(ranks, file != NULL, error) : status;
    status = status == TESS_OK && file != NULL ? tsi_far_open(ranks, file, card, error) : status;
    card->token = ranks->token;
    snprintf(card->near, sizeof card->near, "%s", ranks->near.path);
    tsi_net_host_identity(card->host, sizeof card->host);
    return status == TESS_OK ? tsi_progress_start_thread(ranks, error) : status;
}

static void
close_parts(struct tsi_world *ranks)
{
    tsi_near_close(ranks);
    tsi_far_close(ranks);
    close(ranks->bell);
    close(ranks->epoll);
}

struct tsi_world *
tsi_world_open(const char *file, int rank, int size, struct tsi_world_card *card,
               struct tsi_error *error)
{
    *card = (struct tsi_world_card){0};
    if (rank < 0 || rank >= size || size > TSI_WORLD_MAX) {
        tsi_error_set(error, TESS_EINVAL, "there is no rank %d of %d", rank, size);
        return NULL;
    }
    struct tsi_world *ranks = tsi_alloc(sizeof *ranks);
    struct tsi_peer *peers = tsi_calloc((size_t)size, sizeof *peers);
    if (ranks == NULL || peers == NULL) {
        tsi_error_set(error, TESS_ENOMEM, "ranks: out of memory");
    } else {
        *ranks = (struct tsi_world){
            .rank = rank, .size = size, .peers = peers, .near = {.file = -1, .listener = -1}};
        for (int i = 0; i < size; i++) {
            peers[i] = (struct tsi_peer){.rank = i, .near.socket = -1};
        }
        raise_file_limit(size);
        if (open_parts(ranks, file, card, error) == TESS_OK) {
            return ranks;
        }
        close_parts(ranks);
    }
    tsi_free(peers);
    tsi_free(ranks);
    return NULL;
}

tess_status
tsi_world_link(struct tsi_world *ranks, int peer, uint64_t token, const char *place, bool is_near,
               struct tsi_error *error)
{
    if (peer < 0 || peer >= ranks->size || peer == ranks->rank || ranks->has_begun ||
        ranks->far.net == NULL) {
        return tsi_error_set(error, TESS_EINVAL, "cannot link to rank %d", peer);
    }
    ranks->peers[peer].token = token;
    return (is_near ? tsi_near_link : tsi_far_link)(ranks, &ranks->peers[peer], place, error);
}

void
tsi_world_begin(struct tsi_world *ranks)
{
    pthread_mutex_lock(&ranks->lock);
    ranks->has_begun = true;
    for (int rank = 0; rank < ranks->size; rank++) {
        struct tsi_peer *peer = &ranks->peers[rank];
        peer->is_gone = peer->near.in == NULL && peer->far.socket == NULL;
    }
    tsi_near_begin(ranks);
    tsi_far_begin(ranks);
    tsi_progress_wake(ranks);
    pthread_mutex_unlock(&ranks->lock);
}

struct awaited {
    struct tsi_world_request *const *requests;
    size_t count;
};

static bool
is_any_over(const struct tsi_world *, const void *context)
{
    const struct awaited *awaited = context;
    for (size_t i = 0; i < awaited->count; i++) {
        if (awaited->requests[i]->state != TSI_WORLD_PENDING) {
            return true;
        }
    }
    return false;
}

void
tsi_world_start(struct tsi_world *ranks, struct tsi_world_request *request, uint64_t patience_ns)
{
    pthread_mutex_lock(&ranks->lock);
    // A rank that only sends has not read the credit that it was given.
    if (request->peer >= 0 && tsi_match_is_short_of_credit(&ranks->peers[request->peer])) {
        tsi_progress_run(ranks, is_any_over, &(struct awaited){NULL, 0}, 0, false);
    }
    tsi_match_start(ranks, request);
    struct tsi_peer *peer = request->peer >= 0 ? &ranks->peers[request->peer] : NULL;
    if (peer != NULL) {
        tsi_match_give(ranks, peer);
    }
    if (request->state == TSI_WORLD_PENDING || (peer != NULL && tsi_match_has_output(peer))) {
        tsi_progress_run(ranks, is_any_over, &(struct awaited){&request, 1}, patience_ns, true);
    }
    pthread_mutex_unlock(&ranks->lock);
}

bool
tsi_world_cancel(struct tsi_world *ranks, struct tsi_world_request *request)
{
    pthread_mutex_lock(&ranks->lock);
    const bool is_cancelled = tsi_match_cancel(ranks, request);
    pthread_mutex_unlock(&ranks->lock);
    return is_cancelled;
}

bool
tsi_world_is_posted(struct tsi_world *ranks, const struct tsi_world_request *request)
{
    pthread_mutex_lock(&ranks->lock);
    const bool is_posted = request->is_posted;
    pthread_mutex_unlock(&ranks->lock);
    return is_posted;
}

enum tsi_world_outcome
tsi_world_wait(struct tsi_world *ranks, struct tsi_world_request *const *requests, size_t count,
               uint64_t patience_ns, enum tsi_world_wait how)
{
    enum tsi_world_outcome outcome = TSI_WORLD_TIMEOUT;
    pthread_mutex_lock(&ranks->lock);
    if (tsi_progress_run(ranks, is_any_over, &(struct awaited){requests, count}, patience_ns,
                         how == TSI_WORLD_WAIT_FRESH)) {
        outcome = TSI_WORLD_READY;
    } else if (how == TSI_WORLD_WAIT_STALLED && tsi_stall_report(ranks, tsi_clock_ns())) {
        outcome = TSI_WORLD_DEADLOCK;
    }
    pthread_mutex_unlock(&ranks->lock);
    return outcome;
}

void
tsi_world_states(struct tsi_world *ranks, unsigned char *states)
{
    pthread_mutex_lock(&ranks->lock);
    for (int rank = 0; rank < ranks->size; rank++) {
        states[rank] = (unsigned char)tsi_match_state(&ranks->peers[rank]);
    }
    pthread_mutex_unlock(&ranks->lock);
}

const char *
tsi_world_failure(struct tsi_world *ranks)
{
    return ranks->failure;
}

static bool
is_flushed(const struct tsi_world *ranks, const void *)
{
    if (ranks->failure != finalized) {
        return true;
    }
    for (int rank = 0; rank < ranks->size; rank++) {
        const struct tsi_peer *peer = &ranks->peers[rank];
        if (tsi_match_has_output(peer) ||
            (!peer->is_gone && peer->far.confirmed_bytes != peer->far.sent_bytes)) {
            return false;
        }
    }
    return ranks->pending == 0;
}

static void
begin_closing(struct tsi_world *ranks)
{
    if (!ranks->is_closing) {
        ranks->failure = ranks->failure != NULL ? ranks->failure : finalized;
        tsi_match_close(ranks);
    }
}

bool
tsi_world_flush(struct tsi_world *ranks, uint64_t patience_ns)
{
    pthread_mutex_lock(&ranks->lock);
    begin_closing(ranks);
    const bool is_over =
        !ranks->has_begun || tsi_progress_run(ranks, is_flushed, NULL, patience_ns, false);
    pthread_mutex_unlock(&ranks->lock);
    return is_over;
}

void
tsi_world_leave(struct tsi_world *ranks, bool is_orderly)
{
    pthread_mutex_lock(&ranks->lock);
    const bool is_first = ranks->has_thread;
    ranks->has_thread = false;
    begin_closing(ranks);
    if (is_first && is_orderly && ranks->has_begun) {
        for (int rank = 0; rank < ranks->size; rank++) {
            ranks->peers[rank].owes_goodbye = true;
        }
        tsi_progress_run(ranks, is_flushed, NULL, GOODBYE_NS, false);
    }
    if (is_first) {
        ranks->has_left = true;
        for (int rank = 0; rank < ranks->size; rank++) {
            tsi_match_drop(ranks, &ranks->peers[rank]);
            tsi_match_free_arrivals(&ranks->peers[rank]);
        }
        tsi_progress_wake(ranks);
        pthread_mutex_unlock(&ranks->lock);
        pthread_join(ranks->thread, NULL);
        pthread_mutex_lock(&ranks->lock);
        close_parts(ranks);
    }
    pthread_mutex_unlock(&ranks->lock);
}

void
tsi_world_disown(struct tsi_world *ranks)
{
    close(ranks->near.listener);
    for (int i = 0; i < ranks->near.guest_count; i++) {
        close(ranks->near.guests[i]);
    }
}
