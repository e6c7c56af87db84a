// SPDX-License-Identifier: Apache-2.0
//
// Unless a source of credentials is configured, the provider is asked only after a server has
// refused a request. Reading a public bucket thus never waits for a metadata service.
//
// One thread asks, while the others use the old keys until these expire. Keys that could not be
// renewed are kept, because the refusal of an unsigned request can be taken for a missing object.

#include "engine/storage/backend/credentials.h"

#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "engine/base/vec.h"
#include "engine/storage/lock.h"

// Keys are renewed this long before they expire, or after half of their remaining time.
#define MARGIN_NS (300 * TSI_SECOND)
// A denial has the provider asked at most this often, since some buckets deny routine requests.
#define DENIAL_PAUSE_NS (30 * TSI_SECOND)

struct entry {
    uint64_t mark;
    struct tsi_arena arena;
    struct tsi_credentials held;
    uint64_t renewal_ns;
    uint64_t expiry_ns;
    uint64_t next_denial_ns;
    pid_t asker; // a forked child must not wait for a thread of its parent
};

enum step { USE, WAIT, ASK };

// Under TSI_LOCK_URLS.
static TSI_VEC(struct entry) entries;

bool
tsi_credentials_can_sign(const struct tsi_credentials *credentials)
{
    return credentials->keys.key != NULL || credentials->keys.token != NULL;
}

bool
tsi_credentials_are_required(const struct tsi_credentials_need *need)
{
    return need->source != NULL && need->question.profile != NULL;
}

static uint64_t
mark_of_text(const char *text)
{
    return text != NULL ? tsi_checksum(text, strlen(text)) : 0;
}

// A program that changes the providers' variables may mean another identity.
static uint64_t
mark_of(const struct tsi_credentials_need *need)
{
    static const char *const starts[] = {"AWS_", "GOOGLE_", "GCE_", "CLOUDSDK_", "HOME="};
    uint64_t words[] = {0, mark_of_text(need->question.service),
                        mark_of_text(need->question.profile), mark_of_text(need->endpoint)};
    for (tsi_environment variable = need->question.environment; *variable != NULL; variable++) {
        for (size_t i = 0; i < sizeof starts / sizeof starts[0]; i++) {
            if (strncmp(*variable, starts[i], strlen(starts[i])) == 0) {
                words[0] ^= mark_of_text(*variable);
            }
        }
    }
    return tsi_checksum(words, sizeof words);
}

// Moves the texts into `arena`. False when memory is out.
static bool
copy_texts(struct tsi_arena *arena, struct tsi_credentials *credentials)
{
    const char **const texts[] = {&credentials->keys.key, &credentials->keys.secret,
                                  &credentials->keys.token, &credentials->keys.project,
                                  &credentials->trouble};
    bool is_done = true;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        if (*texts[i] != NULL) {
            *texts[i] = tsi_arena_strdup(arena, *texts[i]);
            is_done &= *texts[i] != NULL;
        }
    }
    return is_done;
}

// Returns the number of entries when memory is out.
static size_t
find_or_add(uint64_t mark)
{
    size_t at = 0;
    while (at < entries.count && entries.items[at].mark != mark) {
        at++;
    }
    if (at == entries.count) {
        const struct entry entry = {.mark = mark};
        (void)tsi_vec_push(&entries, entry);
    }
    return at;
}

static enum step
choose_step(const struct entry *entry, const struct tsi_credentials_need *need)
{
    const uint64_t now = tsi_clock_ns();
    const bool has_keys = tsi_credentials_can_sign(&entry->held);
    const bool is_missing = need->source != NULL && !has_keys;
    const bool is_refused =
        need->refusal != TSI_CREDENTIALS_NOT_REFUSED &&
        need->refused_version == entry->held.version &&
        (need->refusal == TSI_CREDENTIALS_INVALID || is_missing || now >= entry->next_denial_ns);
    const bool is_due =
        has_keys ? now >= entry->renewal_ns
                 : is_missing && (entry->held.version == 0 || tsi_credentials_are_required(need));
    if (!is_refused && !is_due) {
        return USE;
    }
    if (entry->asker != getpid()) {
        return ASK;
    }
    return is_refused || now >= entry->expiry_ns ? WAIT : USE;
}

// False when memory is out.
static bool
update(struct entry *entry, const struct tsi_credentials_need *need, struct tsi_credentials fresh,
       uint64_t lifetime_ns)
{
    const uint64_t now = tsi_clock_ns();
    struct tsi_arena arena = {0};
    fresh.keys = fresh.trouble == NULL ? fresh.keys : entry->held.keys;
    fresh.version = entry->held.version + 1;
    if (!copy_texts(&arena, &fresh)) {
        tsi_arena_fini(&arena);
        return false;
    }
    tsi_arena_fini(&entry->arena);
    entry->arena = arena;
    entry->held = fresh;
    entry->expiry_ns = fresh.trouble == NULL ? now + lifetime_ns : entry->expiry_ns;
    const uint64_t left_ns = tsi_number_larger_u64(entry->expiry_ns, now + TSI_SECOND) - now;
    entry->renewal_ns = now + left_ns - tsi_number_smaller_u64(left_ns / 2, MARGIN_NS);
    entry->next_denial_ns = need->refusal == TSI_CREDENTIALS_DENIED ? now + DENIAL_PAUSE_NS : 0;
    return true;
}

// Asks the provider, or waits a little for the thread that does. The lock is released meanwhile.
static tess_status
take_step(enum step step, size_t at, const struct tsi_credentials_need *need,
          struct tsi_arena *arena)
{
    if (step == WAIT) {
        tsi_lock_give(TSI_LOCK_URLS);
        poll(NULL, 0, TSI_PROVIDER_TURN_MS);
        const bool is_cancelled = need->question.is_cancelled(need->question.user);
        tsi_lock_take(TSI_LOCK_URLS);
        return is_cancelled ? TESS_ECANCELLED : TESS_RUNNING;
    }
    struct tsi_credentials fresh = {.version = 0};
    struct tsi_error cause;
    uint64_t lifetime_ns = 0;
    entries.items[at].asker = getpid();
    tsi_lock_give(TSI_LOCK_URLS);
    const tess_status status =
        tsi_provider_ask(&need->question, arena, &fresh.keys, &lifetime_ns, &cause);
    tsi_lock_take(TSI_LOCK_URLS);
    entries.items[at].asker = 0;
    if (status != TESS_OK && status != TESS_EACCESS) {
        return status;
    }
    if (status != TESS_OK && need->source != NULL) {
        tsi_error_prefix(&cause, "%s", need->source);
    }
    fresh.trouble = status == TESS_OK ? NULL : cause.text;
    return update(&entries.items[at], need, fresh, lifetime_ns) ? TESS_OK : TESS_ENOMEM;
}

tess_status
tsi_credentials_get(const struct tsi_credentials_need *need, struct tsi_arena *arena,
                    struct tsi_credentials *credentials, struct tsi_error *error)
{
    const uint64_t mark = mark_of(need);
    tsi_lock_take(TSI_LOCK_URLS);
    const size_t at = find_or_add(mark);
    tess_status status = at < entries.count ? TESS_RUNNING : TESS_ENOMEM;
    const uint64_t version = status == TESS_RUNNING ? entries.items[at].held.version : 0;
    while (status == TESS_RUNNING) {
        const struct entry *entry = &entries.items[at];
        const enum step step = entry->held.version == version ? choose_step(entry, need) : USE;
        status = step == USE ? TESS_OK : take_step(step, at, need, arena);
    }
    if (status == TESS_OK) {
        *credentials = entries.items[at].held;
        status = copy_texts(arena, credentials) ? TESS_OK : TESS_ENOMEM;
    }
    tsi_lock_give(TSI_LOCK_URLS);
    return status == TESS_OK
               ? TESS_OK
               : tsi_error_set(error, status, "%s",
                               status == TESS_ENOMEM ? "no memory for credentials" : "cancelled");
}
