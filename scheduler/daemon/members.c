// SPDX-License-Identifier: Apache-2.0
//
// Who is connected. A member is one connection: it begins with HELLO, has a number that is never
// used again, and ends with GOODBYE, with silence, or when its connection breaks. Everyone is told
// about everyone who serves chunks.
//
// A member counts from the first message with the number that WELCOME told it. A HELLO that was
// recorded and is sent again, by whomever, therefore makes nobody a worker or client.

#include "scheduler/daemon/loop.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/boot.h"
#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/net/address.h"
#include "tessera/version.h"

// Frames that cannot be read after which a member is no longer one.
#define BAD_FRAMES_MAX 64

// How long a member may take to send its number back.
#define CONFIRM_NS (15 * TSI_SECOND)

// The longest delay before an unreachable member is dismissed. It is shortened if the member would
// otherwise count as silent.
#define GRACE_NS (2 * TSI_SECOND)

// A client sends a heartbeat every second. The core must know of its silence before a worker gives
// up a fetch from it.
#define CLIENT_SILENCE_NS (3 * TSI_SECOND)

// Routes are 5 bytes, those that the transport makes: a number.
static uint64_t
route_key(const struct tsi_route *route)
{
    uint64_t key = 0;
    for (size_t i = 0; i < route->count && i < sizeof key; i++) {
        key = key << 8 | route->bytes[i];
    }
    return key;
}

struct tsi_member *
tsi_members_by_route(const struct tsi_loop *loop, const struct tsi_route *route)
{
    const uint64_t *found = tsi_map_get(&loop->by_route, route_key(route));
    return found != NULL ? (struct tsi_member *)(uintptr_t)*found : NULL;
}

struct tsi_member *
tsi_members_by_peer(const struct tsi_loop *loop, uint32_t peer)
{
    const uint64_t *found = tsi_map_get(&loop->by_peer, peer);
    return found != NULL ? (struct tsi_member *)(uintptr_t)*found : NULL;
}

static void
send_news(struct tsi_loop *loop, struct tsi_member *to, const struct tsi_member *about,
          bool is_there)
{
    struct tsi_message message = {.type = TSI_MESSAGE_PEER,
                                  .news = {.peer = about->peer,
                                           .is_there = is_there,
                                           .threads = about->threads,
                                           .memory_bytes = is_there ? about->memory_bytes : 0,
                                           .endpoint = is_there ? about->endpoint : "",
                                           .host = is_there ? about->host : "",
                                           .name = is_there ? about->name : "",
                                           .is_silent = about->is_silent,
                                           .shares_memory = about->shares_memory,
                                           .spill_bytes = about->spill_bytes,
                                           .volume = about->volume}};
    tsi_loop_send(loop, to, &message);
}

// Clients fetch from workers, workers from workers and clients.
static bool
needs_news(const struct tsi_member *to, const struct tsi_member *about)
{
    return to != about && to->role != TSI_ROLE_GUEST && about->role != TSI_ROLE_GUEST &&
           (to->role == TSI_ROLE_WORKER || about->role == TSI_ROLE_WORKER);
}

static void
tell_everyone(struct tsi_loop *loop, struct tsi_member *about, bool is_there)
{
    for (size_t i = 0; i < loop->members.count; i++) {
        struct tsi_member *other = loop->members.items[i];
        if (!other->confirmed) {
            continue;
        }
        if (needs_news(other, about)) {
            send_news(loop, other, about, is_there);
        }
        if (is_there && needs_news(about, other)) {
            send_news(loop, about, other, true);
        }
    }
}

static void
free_member(struct tsi_member *member)
{
    tsi_outbox_free(member->outbox);
    tsi_outbox_free(member->relayed.outbox);
    tsi_later_fini(&member->later);
    tsi_free(member->watched.lane_ends_ns);
    tsi_free(member);
}

static struct tsi_member *
new_member(struct tsi_loop *loop, const struct tsi_route *route, const struct tsi_hello *hello)
{
    struct tsi_member *member = tsi_calloc(1, sizeof *member);
    if (member == NULL) {
        return NULL;
    }
    member->outbox = tsi_outbox_new();
    member->peer = loop->next_peer;
    member->memory_bytes = hello->memory_bytes;
    member->spill_bytes = hello->spill_bytes;
    member->volume = hello->volume;
    member->joined_ns = tsi_clock_ns();
    member->role = hello->role;
    member->threads = hello->role == TSI_ROLE_WORKER ? hello->threads : 0;
    member->route = *route;
    member->pid = hello->pid;
    member->is_watched = hello->is_watched;
    member->allows_pickle = hello->allows_pickle;
    member->shares_memory = hello->shares_memory;
    snprintf(member->name, sizeof member->name, "%s", hello->name);
    snprintf(member->endpoint, sizeof member->endpoint, "%s", hello->endpoint);
    snprintf(member->host, sizeof member->host, "%s", hello->host);
    snprintf(member->resources, sizeof member->resources, "%s", hello->resources);
    if (member->outbox == NULL ||
        !tsi_map_put(&loop->by_route, route_key(route), (uint64_t)(uintptr_t)member)) {
        free_member(member);
        return NULL;
    }
    if (!tsi_map_put(&loop->by_peer, member->peer, (uint64_t)(uintptr_t)member) ||
        !tsi_vec_push(&loop->members, member)) {
        tsi_map_remove(&loop->by_route, route_key(route));
        tsi_map_remove(&loop->by_peer, member->peer);
        free_member(member);
        return NULL;
    }
    loop->next_peer++;
    return member;
}

// The identity of a host begins with that of its kernel. Other hosts are known by their addresses.
static void
name_host(const struct tsi_member *worker, char host[TSI_WIRE_ENDPOINT_MAX])
{
    char boot[TSI_BOOT_ID_MAX];
    tsi_address_host(worker->endpoint, host, TSI_WIRE_ENDPOINT_MAX);
    if (host[0] == '\0' ||
        (tsi_boot_read_id(boot) && strncmp(worker->host, boot, strlen(boot)) == 0)) {
        (void)gethostname(host, TSI_WIRE_ENDPOINT_MAX - 1);
    }
}

static void
introduce(struct tsi_loop *loop, const struct tsi_member *member)
{
    char host[TSI_WIRE_ENDPOINT_MAX] = "";
    struct tsi_sched_event event = {.peer = member->peer};
    if (member->role == TSI_ROLE_WORKER) {
        event.kind = TSI_SCHED_WORKER_JOINED;
        event.worker_joined.threads = (int)member->threads;
        event.worker_joined.memory_bytes = member->memory_bytes;
        event.worker_joined.spill_bytes = member->spill_bytes;
        event.worker_joined.name = member->name;
        name_host(member, host);
        event.worker_joined.host = host;
        event.worker_joined.allows_pickle = member->allows_pickle;
        // From the welcome to its first word.
        const uint64_t delay_us = (tsi_clock_ns() - member->joined_ns) / 1000;
        event.worker_joined.delay_us = delay_us < UINT32_MAX ? (uint32_t)delay_us : UINT32_MAX;
        tsi_log(TSI_LOG_INFO, "worker joined", "peer=%u name=%s threads=%u endpoint=%s",
                member->peer, member->name, member->threads, member->endpoint);
    } else {
        event.kind = TSI_SCHED_CLIENT_JOINED;
        tsi_log(TSI_LOG_INFO, "client joined", "peer=%u endpoint=%s", member->peer,
                member->endpoint);
    }
    tsi_loop_event(loop, &event);
}

// The name is not known if the protocol differs.
void
tsi_members_refuse(struct tsi_loop *loop, const struct tsi_route *route,
                   const struct tsi_hello *hello, const char *detail)
{
    char text[TSI_ERROR_TEXT_MAX];
    const bool has_name = hello->name != NULL && hello->name[0] != '\0';
    snprintf(text, sizeof text,
             "the %s%s%s has Tessera %s, but the scheduler has Tessera %s; a cluster runs a single "
             "release%s%.200s%s",
             hello->role == TSI_ROLE_WORKER ? "worker" : "client", has_name ? " " : "",
             has_name ? hello->name : "", hello->library, tess_version(),
             detail != NULL ? " (" : "", detail != NULL ? detail : "", detail != NULL ? ")" : "");
    struct tsi_message refusal = {.type = TSI_MESSAGE_REFUSE,
                                  .refuse = {.status = TESS_EVERSION, .text = text}};
    tsi_log(TSI_LOG_WARNING, "refused", "%s", text);
    tsi_loop_send_stranger(loop, route, &refusal);
}

void
tsi_members_join(struct tsi_loop *loop, const struct tsi_route *route,
                 const struct tsi_hello *hello)
{
    if (strcmp(hello->library, tess_version()) != 0) {
        tsi_members_refuse(loop, route, hello, NULL);
        return;
    }
    struct tsi_member *known = tsi_members_by_route(loop, route);
    if (known != NULL) {
        tsi_members_leave(loop, known, false, "said hello again");
    }
    struct tsi_member *member = new_member(loop, route, hello);
    if (member == NULL) {
        struct tsi_message message = {
            .type = TSI_MESSAGE_REFUSE,
            .refuse = {.status = TESS_ENOMEM, .text = "the scheduler is out of memory"}};
        tsi_loop_send_stranger(loop, route, &message);
        return;
    }
    struct tsi_message welcome = {
        .type = TSI_MESSAGE_WELCOME,
        .welcome = {.peer = member->peer,
                    .heartbeat_ms = (uint32_t)(loop->heartbeat_ns / TSI_MILLISECOND),
                    .keeps_journal = loop->has_journal}};
    tsi_loop_send(loop, member, &welcome);
}

// Other members then stop waiting for its chunks, which frees them for other work.
void
tsi_members_set_limit(struct tsi_loop *loop, struct tsi_member *worker, uint64_t memory_bytes)
{
    worker->memory_bytes = memory_bytes;
    tsi_log(TSI_LOG_INFO, "worker limited", "peer=%u name=%s memory=%llu", worker->peer,
            worker->name, (unsigned long long)memory_bytes);
    for (size_t i = 0; i < loop->members.count; i++) {
        struct tsi_member *other = loop->members.items[i];
        if (other->confirmed && other->role == TSI_ROLE_CLIENT) {
            send_news(loop, other, worker, true);
        }
    }
}

void
tsi_members_tell_silence(struct tsi_loop *loop, struct tsi_member *member, bool is_silent)
{
    const bool is_worker = member->role == TSI_ROLE_WORKER;
    const char *silent = is_worker ? "worker silent" : "client silent";
    const char *heard = is_worker ? "worker heard again" : "client heard again";
    member->is_silent = is_silent;
    tsi_log(TSI_LOG_INFO, is_silent ? silent : heard, "peer=%u name=%s", member->peer,
            member->name);
    for (size_t i = 0; i < loop->members.count; i++) {
        struct tsi_member *other = loop->members.items[i];
        if (other->confirmed && needs_news(other, member)) {
            send_news(loop, other, member, true);
        }
    }
    if (is_worker) {
        tsi_tasks_note_silence(loop, member, is_silent);
        tsi_operate_expire(loop);
    }
}

static void
set_silent(struct tsi_loop *loop, struct tsi_member *client, bool is_silent)
{
    if (client->role == TSI_ROLE_CLIENT && client->is_silent != is_silent) {
        struct tsi_sched_event event = {
            .kind = TSI_SCHED_CLIENT_SILENT, .peer = client->peer, .is_silent = is_silent};
        tsi_members_tell_silence(loop, client, is_silent);
        tsi_loop_event(loop, &event);
    }
}

void
tsi_members_confirm(struct tsi_loop *loop, struct tsi_member *member)
{
    member->silences = 0;
    set_silent(loop, member, false);
    if (member->role == TSI_ROLE_GUEST) {
        member->confirmed = true;
    } else if (!member->confirmed) {
        member->confirmed = true;
        tell_everyone(loop, member, true);
        tsi_operate_welcome(loop, member);
        introduce(loop, member);
        if (member->role == TSI_ROLE_WORKER) {
            tsi_journal_note_workers(loop);
        } else {
            // So it knows that it has heard of all workers that there are.
            struct tsi_message heartbeat = {.type = TSI_MESSAGE_HEARTBEAT};
            tsi_loop_send(loop, member, &heartbeat);
        }
    }
}

void
tsi_members_count_bad(struct tsi_loop *loop, struct tsi_member *member)
{
    if (++member->bad_frames == BAD_FRAMES_MAX) {
        member->leaves_by = "it sends frames that cannot be read";
        loop->next_heartbeat_ns = 0; // probe soon
    }
}

static void
forget(struct tsi_loop *loop, struct tsi_member *member)
{
    tsi_map_remove(&loop->by_route, route_key(&member->route));
    tsi_map_remove(&loop->by_peer, member->peer);
    for (size_t i = 0; i < loop->members.count; i++) {
        if (loop->members.items[i] == member) {
            memmove(&loop->members.items[i], &loop->members.items[i + 1],
                    (loop->members.count - i - 1) * sizeof *loop->members.items);
            loop->members.count--;
            break;
        }
    }
}

static void
leave(struct tsi_loop *loop, struct tsi_member *member, bool clean, const char *text,
      struct tsi_suspects suspects)
{
    const bool is_worker = member->role == TSI_ROLE_WORKER;
    tsi_tasks_leave(loop, member, clean);
    tsi_watch_excuse(&loop->watch, member);
    tsi_operate_excuse(loop, member->peer);
    if (!member->confirmed || member->role == TSI_ROLE_GUEST) {
        forget(loop, member);
        free_member(member);
        return;
    }
    tsi_log(clean ? TSI_LOG_INFO : TSI_LOG_WARNING, is_worker ? "worker left" : "client left",
            "peer=%u name=%s why=%s", member->peer, member->name, text);
    forget(loop, member);
    tell_everyone(loop, member, false);
    tsi_relaying_leave(loop, member);
    struct tsi_sched_event event = {
        .kind = is_worker ? TSI_SCHED_WORKER_LEFT : TSI_SCHED_CLIENT_LEFT, .peer = member->peer};
    if (is_worker && !clean) {
        tsi_watch_lose_worker(loop, member, text);
    }
    if (is_worker) {
        event.worker_left.clean = clean;
        event.worker_left.text = text;
        event.worker_left.suspects = suspects;
        if (suspects.count > 0) {
            tsi_queue_excuse(loop->tasks.queue, tsi_clock_ns() + loop->tasks.offset_ns);
        }
        tsi_journal_note_workers(loop);
    } else {
        event.client_left.clean = clean;
    }
    tsi_loop_event(loop, &event);
    free_member(member);
}

void
tsi_members_leave(struct tsi_loop *loop, struct tsi_member *member, bool clean, const char *text)
{
    leave(loop, member, clean, text, (struct tsi_suspects){0});
}

// Tells a member that it is none any more, in case it still listens. The message is small enough
// to be sent whatever waits.
static void
dismiss(struct tsi_loop *loop, struct tsi_member *member)
{
    struct tsi_message message = {.type = TSI_MESSAGE_REFUSE,
                                  .peer = member->peer,
                                  .refuse = {.status = TESS_ELOST, .text = member->leaves_by}};
    const char *why = member->leaves_by;
    tsi_loop_send_stranger(loop, &member->route, &message);
    tsi_members_leave(loop, member, false, why);
}

void
tsi_members_bury(struct tsi_loop *loop, const struct tsi_obituary *obituary)
{
    for (size_t i = 0; i < loop->members.count; i++) {
        struct tsi_member *member = loop->members.items[i];
        if (member->is_watched && member->pid == obituary->pid &&
            strcmp(member->host, obituary->host) == 0) {
            leave(loop, member, false, obituary->text, obituary->suspects);
            return;
        }
    }
}

// Returns whether to dismiss the member now. Sending fails as soon as a connection closes, while
// the member's last messages, such as GOODBYE, may still be unread. The scheduler waits for those,
// and for a nanny's report of how its worker died.
static bool
is_gone(struct tsi_loop *loop, const struct tsi_member *member)
{
    const uint64_t half = loop->options->worker_ttl_ns / 2;
    const uint64_t patience = half < GRACE_NS ? half : GRACE_NS;
    const bool expects_more = member->is_watched || loop->read_all_ns <= member->leaves_ns;
    const uint64_t until = member->leaves_ns + (expects_more ? patience : 0);
    if (member->leaves_by == NULL) {
        return false;
    }
    if (tsi_clock_ns() >= until) {
        return true;
    }
    loop->next_heartbeat_ns = until < loop->next_heartbeat_ns ? until : loop->next_heartbeat_ns;
    return false;
}

// The core minds the silence of workers. Any other member stays for as long as its connection does,
// since it may only be stopped, unless the queue would give it tasks or messages. Probes are
// counted too, because the clock notices no pause that is as short as a very short time to live.
static void
watch_silence(struct tsi_loop *loop, struct tsi_member *member)
{
    const uint64_t now = tsi_clock_ns();
    if (member->silences++ == 0) {
        member->silent_ns = now;
    }
    const uint64_t silence_ns = now - member->silent_ns;
    if (!member->confirmed && now > member->joined_ns + CONFIRM_NS) {
        member->leaves_by = "it did not answer the welcome";
    } else if (member->role == TSI_ROLE_CLIENT && member->confirmed &&
               silence_ns >= CLIENT_SILENCE_NS) {
        set_silent(loop, member, true);
    } else if (member->role == TSI_ROLE_GUEST && member->silences > 4 &&
               silence_ns > loop->options->worker_ttl_ns &&
               tsi_queue_relies_on(loop->tasks.queue, member->peer)) {
        member->leaves_by = "it fell silent";
    }
}

void
tsi_members_probe(struct tsi_loop *loop)
{
    struct tsi_message message = {.type = TSI_MESSAGE_HEARTBEAT};
    size_t i = 0;
    tsi_operate_expire(loop);
    while (i < loop->members.count) {
        struct tsi_member *member = loop->members.items[i];
        tsi_loop_send(loop, member, &message);
        watch_silence(loop, member);
        if (is_gone(loop, member)) {
            dismiss(loop, member);
        } else {
            i++;
        }
    }
}

void
tsi_members_free(struct tsi_loop *loop)
{
    for (size_t i = 0; i < loop->members.count; i++) {
        free_member(loop->members.items[i]);
    }
    tsi_vec_fini(&loop->members);
    tsi_map_fini(&loop->by_route);
    tsi_map_fini(&loop->by_peer);
}
