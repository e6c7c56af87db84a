// SPDX-License-Identifier: Apache-2.0
//
// The steps of a commit are not conditional, so its holder has a lease: it changes the claim
// regularly, and others take that over only after they have seen no change for a whole term.

#include "engine/storage/backend/claim.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"

#define VERSION 1
#define BYTES_MAX ((size_t)256 << 20)
#define TERM_NS (5 * TSI_SECOND)
#define RENEWAL_NS TSI_SECOND
#define PAUSE_US 100000

enum { ROUNDS_MAX = 20, NUMBER_TEXT_MAX = 17 };

// What the server has. `tag` is "*" if there is no claim.
struct stored {
    char tag[TSI_OBJECTS_TAG_MAX];
    uint64_t write;
    uint64_t run;
    int64_t renewals;
    bool is_abandoned;
    json_t *commit;
};

// Others measure the term while this process is stopped, so its pauses count.
static uint64_t
now_ns(void)
{
    return tsi_clock_ns() + tsi_clock_missed_ns();
}

static tess_status
parse(const json_t *document, struct stored *stored, struct tsi_error *error)
{
    if (json_integer_value(json_object_get(document, "version")) != VERSION) {
        return tsi_error_set(error, TESS_EVERSION,
                             TSI_CLAIM_KEY " is damaged or from another release of Tessera; delete "
                                           "it if no write is under way");
    }
    stored->write = strtoull(tsi_json_text(document, "write"), NULL, 16);
    stored->run = strtoull(tsi_json_text(document, "run"), NULL, 16);
    stored->renewals = json_integer_value(json_object_get(document, "renewals"));
    stored->is_abandoned = json_is_true(json_object_get(document, "abandoned"));
    stored->commit = json_incref(json_object_get(document, "commit"));
    return TESS_OK;
}

// Replaces `stored`. The caller releases its commit, after a failure too.
static tess_status
read_stored(const struct tsi_objects *objects, struct stored *stored, struct tsi_error *error)
{
    json_decref(stored->commit);
    *stored = (struct stored){};
    struct tsi_get get = {.key = TSI_CLAIM_KEY, .bytes = BYTES_MAX, .tag = stored->tag};
    json_t *document = NULL;
    tess_status status = tsi_objects_get(objects, &get, 1, error);
    if (status == TESS_OK && get.is_missing) {
        memcpy(stored->tag, "*", sizeof "*");
    } else if (status == TESS_OK) {
        status = tsi_json_parse((struct tsi_span){get.into, get.bytes}, get.key, &document, error);
        status = status != TESS_ENOMEM ? parse(document, stored, error) : status;
    }
    json_decref(document);
    tsi_free(get.into);
    return status;
}

static tess_status
put_own(struct tsi_claim *claim, bool is_abandoned, const char *tag, struct tsi_error *error)
{
    char write[NUMBER_TEXT_MAX];
    char run[NUMBER_TEXT_MAX];
    snprintf(write, sizeof write, "%016" PRIx64, claim->write);
    snprintf(run, sizeof run, "%016" PRIx64, claim->run);
    struct tsi_arena arena = {0};
    json_t *document = json_pack("{si ss ss sI sb sO*}", "version", VERSION, "write", write, "run",
                                 run, "renewals", (json_int_t)claim->renewals++, "abandoned",
                                 is_abandoned, "commit", claim->commit);
    const char *text = document != NULL ? tsi_json_print(&arena, document) : NULL;
    const uint64_t start_ns = now_ns();
    const tess_status status =
        text != NULL ? tsi_objects_put(&claim->objects, TSI_CLAIM_KEY,
                                       (struct tsi_span){(const unsigned char *)text, strlen(text)},
                                       tag, error)
                     : tsi_error_set(error, TESS_ENOMEM, "no memory for " TSI_CLAIM_KEY);
    claim->renewed_ns = status == TESS_OK ? start_ns : claim->renewed_ns;
    json_decref(document);
    tsi_arena_fini(&arena);
    return status;
}

// The conditions that a server has refused.
struct refusals {
    char tag[TSI_OBJECTS_TAG_MAX];
    int count;
};

// A server that keeps refusing the tag which it goes on giving cannot compare tags.
static const char *
condition_of(const struct stored *stored, struct refusals *refusals)
{
    refusals->count = strcmp(stored->tag, refusals->tag) == 0 ? refusals->count + 1 : 0;
    memcpy(refusals->tag, stored->tag, sizeof refusals->tag);
    return refusals->count < 2 ? stored->tag : "";
}

static tess_status
refuse(const struct tsi_claim *claim, const char *what, struct tsi_error *error)
{
    return tsi_error_set(error, TESS_EIO, "another writer %s '/%s'; write again when it has ended",
                         what, claim->objects.prefix);
}

// Returns when the commit in `stored` has ended, or its holder has shown no sign of life.
static tess_status
await_commit(const struct tsi_claim *claim, struct stored *stored, struct tsi_error *error)
{
    const uint64_t end_ns = tsi_clock_ns() + TERM_NS;
    const uint64_t run = stored->run;
    const int64_t renewals = stored->renewals;
    tess_status status = TESS_OK;
    while (status == TESS_OK && stored->commit != NULL && !stored->is_abandoned) {
        if (stored->run != run || stored->renewals != renewals) {
            return refuse(claim, "is committing", error);
        }
        if (tsi_clock_ns() > end_ns) {
            break;
        }
        usleep(PAUSE_US);
        status = read_stored(&claim->objects, stored, error);
    }
    return status;
}

static tess_status
replace(struct tsi_claim *claim, const struct stored *stored, struct refusals *refusals,
        struct tsi_error *error)
{
    if (getrandom(&claim->run, sizeof claim->run, 0) != sizeof claim->run) {
        return tsi_error_set(error, TESS_EIO, "the system gives no random numbers");
    }
    claim->run |= 1;
    json_decref(claim->commit);
    claim->commit = json_incref(stored->commit);
    claim->has_displaced =
        stored->write != 0 && stored->write != claim->write && stored->commit == NULL;
    return put_own(claim, false, condition_of(stored, refusals), error);
}

// There is usually no claim, so the first attempt does not look.
static tess_status
take(struct tsi_claim *claim, bool needs_commit, struct tsi_error *error)
{
    struct stored stored = {.tag = "*"};
    struct refusals refusals = {};
    tess_status status = needs_commit ? TESS_RUNNING : replace(claim, &stored, &refusals, error);
    for (int round = 0; status == TESS_RUNNING && round < ROUNDS_MAX; round++) {
        claim->run = 0;
        status = read_stored(&claim->objects, &stored, error);
        status = status == TESS_OK ? await_commit(claim, &stored, error) : status;
        if (status == TESS_OK && (stored.commit != NULL || !needs_commit)) {
            status = replace(claim, &stored, &refusals, error);
        }
    }
    json_decref(stored.commit);
    if (claim->run == 0) {
        json_decref(claim->commit);
        claim->commit = NULL;
    }
    return status == TESS_RUNNING ? refuse(claim, "keeps claiming", error) : status;
}

tess_status
tsi_claim_take(struct tsi_claim *claim, struct tsi_error *error)
{
    return take(claim, false, error);
}

tess_status
tsi_claim_take_commit(struct tsi_claim *claim, struct tsi_error *error)
{
    return take(claim, true, error);
}

enum change { NONE, UPDATE, ABANDON, REMOVE };

static tess_status
change_own(struct tsi_claim *claim, enum change change, struct tsi_error *error)
{
    struct stored stored = {};
    struct refusals refusals = {};
    tess_status status = TESS_RUNNING;
    for (int round = 0; status == TESS_RUNNING && round < ROUNDS_MAX; round++) {
        status = read_stored(&claim->objects, &stored, error);
        claim->is_lost |= status == TESS_OK && stored.run != claim->run;
        if (claim->is_lost) {
            status = refuse(claim, "has taken over", error);
        } else if (status == TESS_OK && change != NONE) {
            const char *tag = condition_of(&stored, &refusals);
            status = change == REMOVE ? tsi_objects_put(&claim->objects, TSI_CLAIM_KEY,
                                                        (struct tsi_span){0}, tag, error)
                                      : put_own(claim, change == ABANDON, tag, error);
        }
    }
    json_decref(stored.commit);
    return status == TESS_RUNNING ? refuse(claim, "keeps claiming", error) : status;
}

tess_status
tsi_claim_check(struct tsi_claim *claim, struct tsi_error *error)
{
    return change_own(claim, NONE, error);
}

tess_status
tsi_claim_set_commit(struct tsi_claim *claim, json_t *commit, struct tsi_error *error)
{
    json_decref(claim->commit);
    claim->commit = commit;
    return change_own(claim, UPDATE, error);
}

tess_status
tsi_claim_renew(struct tsi_claim *claim, struct tsi_error *error)
{
    return claim == NULL || now_ns() - claim->renewed_ns < RENEWAL_NS
               ? TESS_OK
               : change_own(claim, UPDATE, error);
}

tess_status
tsi_claim_give(struct tsi_claim *claim, bool leaves_commit, struct tsi_error *error)
{
    const tess_status status = claim->run != 0 && !claim->is_lost
                                   ? change_own(claim, leaves_commit ? ABANDON : REMOVE, error)
                                   : TESS_OK;
    const bool is_lost = claim->is_lost;
    json_decref(claim->commit);
    *claim = (struct tsi_claim){};
    return is_lost ? TESS_OK : status;
}

tess_status
tsi_claim_admits(const struct tsi_objects *objects, uint64_t write, bool *admits,
                 struct tsi_error *error)
{
    struct stored stored = {};
    const tess_status status = read_stored(objects, &stored, error);
    *admits = stored.write == write && stored.commit == NULL;
    json_decref(stored.commit);
    return status;
}
