// SPDX-License-Identifier: Apache-2.0
//
// Two messages field by field, by what they mean: where their arrays and texts are does not matter.

#include <string.h>

#include "tests/support/message_case.h"

// Runs of bytes, NULL or not.
static bool
same_bytes(const void *a, const void *b, uint64_t count)
{
    return (a == NULL) == (b == NULL) &&
           (a == NULL || count == 0 || memcmp(a, b, (size_t)count) == 0);
}

static bool
same_locations(const struct tsi_location *a, const struct tsi_location *b, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (a[i].key != b[i].key || a[i].peer != b[i].peer || a[i].bytes != b[i].bytes ||
            !same_bytes(a[i].data, b[i].data, a[i].bytes)) {
            return false;
        }
    }
    return true;
}

static const char *
hello_difference(const struct tsi_hello *a, const struct tsi_hello *b)
{
    if (a->role != b->role || a->threads != b->threads || a->memory_bytes != b->memory_bytes ||
        a->spill_bytes != b->spill_bytes || a->pid != b->pid || a->is_watched != b->is_watched ||
        a->allows_pickle != b->allows_pickle || a->shares_memory != b->shares_memory) {
        return "a number of hello";
    }
    return strcmp(a->name, b->name) != 0 || strcmp(a->library, b->library) != 0 ||
                   strcmp(a->endpoint, b->endpoint) != 0 || strcmp(a->host, b->host) != 0 ||
                   strcmp(a->resources, b->resources) != 0
               ? "a text of hello"
               : NULL;
}

static const char *
assign_difference(const struct tsi_message *a, const struct tsi_message *b)
{
    if (a->assign.count != b->assign.count ||
        a->assign.gathering.busy_us != b->assign.gathering.busy_us ||
        a->assign.gathering.idle_us != b->assign.gathering.idle_us ||
        a->assign.location_count != b->assign.location_count) {
        return "a count of assign";
    }
    for (size_t i = 0; i < a->assign.count; i++) {
        const struct tsi_assignment *x = &a->assign.items[i];
        const struct tsi_assignment *y = &b->assign.items[i];
        if (x->job != y->job || x->task != y->task || x->sequence != y->sequence ||
            x->rank != y->rank || x->location_count != y->location_count) {
            return "an assignment";
        }
    }
    return same_locations(a->assign.locations, b->assign.locations, a->assign.location_count)
               ? NULL
               : "a location";
}

static const char *
done_difference(const struct tsi_message *a, const struct tsi_message *b)
{
    if (a->done.count != b->done.count) {
        return "the count of done";
    }
    for (size_t i = 0; i < a->done.count; i++) {
        const struct tsi_completion *x = &a->done.items[i];
        const struct tsi_completion *y = &b->done.items[i];
        if (x->job != y->job || x->task != y->task || x->sequence != y->sequence ||
            x->duration_us != y->duration_us || x->bytes != y->bytes ||
            x->peak_bytes != y->peak_bytes || x->checksum != y->checksum ||
            !same_bytes(x->data, y->data, x->bytes)) {
            return "a completion";
        }
    }
    return NULL;
}

static bool
same_costs(const struct tsi_job_costs *a, const struct tsi_job_costs *b)
{
    bool same =
        a->tasks_run == b->tasks_run && a->peak_bytes_predicted == b->peak_bytes_predicted &&
        a->peak_bytes_measured == b->peak_bytes_measured && a->worker_count == b->worker_count;
    for (size_t i = 0; same && i < a->worker_count; i++) {
        const struct tsi_worker_peak *x = &a->workers[i];
        const struct tsi_worker_peak *y = &b->workers[i];
        same = x->peer == y->peer && strcmp(x->name, y->name) == 0 &&
               x->predicted == y->predicted && x->measured == y->measured;
    }
    return same;
}

static const char *
ready_difference(const struct tsi_message *a, const struct tsi_message *b)
{
    if (a->ready.job != b->ready.job || a->ready.count != b->ready.count ||
        a->ready.is_last != b->ready.is_last || !same_costs(&a->ready.costs, &b->ready.costs)) {
        return "a number of ready";
    }
    for (size_t i = 0; i < a->ready.count; i++) {
        const struct tsi_ready_item *x = &a->ready.items[i];
        const struct tsi_ready_item *y = &b->ready.items[i];
        if (x->task != y->task || x->peer != y->peer || x->bytes != y->bytes ||
            !same_bytes(x->data, y->data, x->bytes)) {
            return "a ready item";
        }
    }
    return NULL;
}

static bool
same_ended(const struct tsi_attempt *a, const struct tsi_attempt *b)
{
    return a->job == b->job && a->task == b->task && a->sequence == b->sequence &&
           a->end == b->end && a->status == b->status && a->input == b->input &&
           a->peer == b->peer && strcmp(a->text, b->text) == 0;
}

static bool
same_job_ended(const struct tsi_message *a, const struct tsi_message *b)
{
    return a->job_ended.job == b->job_ended.job && a->job_ended.token == b->job_ended.token &&
           a->job_ended.status == b->job_ended.status &&
           strcmp(a->job_ended.text, b->job_ended.text) == 0 &&
           same_costs(&a->job_ended.costs, &b->job_ended.costs);
}

static const char *
holds_difference(const struct tsi_message *a, const struct tsi_message *b)
{
    bool same = a->holds.count == b->holds.count && a->holds.range_count == b->holds.range_count &&
                same_bytes(a->holds.ranges, b->holds.ranges, a->holds.range_count * 8);
    for (size_t i = 0; same && i < a->holds.count; i++) {
        const struct tsi_holding *x = &a->holds.items[i];
        const struct tsi_holding *y = &b->holds.items[i];
        same = x->job == y->job && x->token == y->token && x->range_count == y->range_count;
    }
    return same ? NULL : "a holding";
}

static bool
same_of_guest(const struct tsi_message *a, const struct tsi_message *b)
{
    if (a->type == TSI_MESSAGE_ASK) {
        return a->question.what == b->question.what && a->question.job == b->question.job &&
               (a->question.what < TSI_ASK_CANCEL_JOB ||
                (a->question.task == b->question.task &&
                 strcmp(a->question.pattern, b->question.pattern) == 0 &&
                 strcmp(a->question.error, b->question.error) == 0)) &&
               (a->question.what < TSI_ASK_SCHEDULER_LOG ||
                (a->question.count == b->question.count &&
                 same_bytes(a->question.bytes, b->question.bytes, a->question.count)));
    }
    return a->type < TSI_MESSAGE_ANSWER || a->type == TSI_MESSAGE_SURVEY ||
           (a->body.status == b->body.status && a->body.count == b->body.count &&
            same_bytes(a->body.bytes, b->body.bytes, a->body.count));
}

static bool
same_excerpt(const struct tsi_excerpt_request *a, const struct tsi_excerpt_request *b)
{
    if (a == NULL || b == NULL) {
        return a == b;
    }
    return a->whole == b->whole && a->pattern.count == b->pattern.count &&
           memcmp(a->pattern.boxes, b->pattern.boxes,
                  (size_t)a->pattern.count * sizeof *a->pattern.boxes) == 0;
}

static const char *
client_difference(const struct tsi_message *a, const struct tsi_message *b)
{
    bool same = true;
    switch (a->type) {
    case TSI_MESSAGE_SUBMIT:
        same = a->submit.token == b->submit.token && a->submit.detached == b->submit.detached &&
               a->submit.count == b->submit.count &&
               same_bytes(a->submit.bytes, b->submit.bytes, a->submit.count);
        break;
    case TSI_MESSAGE_TAKEN:
        same = a->taken.job == b->taken.job && a->taken.count == b->taken.count &&
               same_bytes(a->taken.tasks, b->taken.tasks, a->taken.count * 4);
        break;
    case TSI_MESSAGE_ACCEPTED:
        same = a->accepted.token == b->accepted.token && a->accepted.job == b->accepted.job;
        break;
    case TSI_MESSAGE_READY:
        return ready_difference(a, b);
    case TSI_MESSAGE_PROGRESS:
        same = a->progress.job == b->progress.job && a->progress.done == b->progress.done &&
               a->progress.total == b->progress.total && a->progress.workers == b->progress.workers;
        break;
    case TSI_MESSAGE_JOB_ENDED:
    case TSI_MESSAGE_GONE:
        same = same_job_ended(a, b);
        break;
    case TSI_MESSAGE_HOLDS:
        return holds_difference(a, b);
    case TSI_MESSAGE_CLAIM:
    case TSI_MESSAGE_ATTACH:
        same = a->claim.token == b->claim.token;
        break;
    case TSI_MESSAGE_AMEND:
        same = a->amend.token == b->amend.token &&
               a->amend.amendment.what == b->amend.amendment.what &&
               a->amend.amendment.base == b->amend.amendment.base;
        break;
    case TSI_MESSAGE_BLOCKED:
        same = a->is_blocked == b->is_blocked;
        break;
    case TSI_MESSAGE_LIMITED:
        same = a->limited.memory_bytes == b->limited.memory_bytes;
        break;
    case TSI_MESSAGE_GET:
        same = a->get.key == b->get.key && a->get.offset == b->get.offset &&
               a->get.length == b->get.length && same_excerpt(a->get.excerpt, b->get.excerpt);
        break;
    case TSI_MESSAGE_SEGMENT:
        same = a->segment.key == b->segment.key && a->segment.offset == b->segment.offset &&
               a->segment.total == b->segment.total && a->segment.count == b->segment.count &&
               a->segment.checksum == b->segment.checksum;
        break;
    case TSI_MESSAGE_MISSING:
        same = a->missing.key == b->missing.key && strcmp(a->missing.text, b->missing.text) == 0;
        break;
    default:
        same = same_of_guest(a, b);
        break;
    }
    return same ? NULL : "a field";
}

static bool
same_relayed(const struct tsi_relayed *a, const struct tsi_relayed *b)
{
    return a->kind == b->kind && a->other == b->other && a->circuit == b->circuit &&
           a->key == b->key && a->offset == b->offset && a->length == b->length &&
           a->count == b->count && same_bytes(a->bytes, b->bytes, a->count) &&
           same_excerpt(a->excerpt, b->excerpt);
}

static bool
same_news(const struct tsi_peer_news *a, const struct tsi_peer_news *b)
{
    return a->peer == b->peer && a->is_there == b->is_there && a->threads == b->threads &&
           a->memory_bytes == b->memory_bytes && strcmp(a->endpoint, b->endpoint) == 0 &&
           strcmp(a->host, b->host) == 0 && strcmp(a->name, b->name) == 0 &&
           a->is_silent == b->is_silent && a->shares_memory == b->shares_memory &&
           a->spill_bytes == b->spill_bytes && a->volume.device == b->volume.device &&
           a->volume.size_bytes == b->volume.size_bytes &&
           a->volume.free_bytes == b->volume.free_bytes &&
           a->volume.is_memory == b->volume.is_memory;
}

static bool
same_welcome(const struct tsi_welcome *a, const struct tsi_welcome *b)
{
    return a->peer == b->peer && a->heartbeat_ms == b->heartbeat_ms &&
           a->keeps_journal == b->keeps_journal;
}

static bool
same_obituary(const struct tsi_obituary *a, const struct tsi_obituary *b)
{
    return strcmp(a->host, b->host) == 0 && a->pid == b->pid &&
           a->suspects.is_certain == b->suspects.is_certain &&
           a->suspects.count == b->suspects.count &&
           same_bytes(a->suspects.keys, b->suspects.keys, a->suspects.count * 8) &&
           strcmp(a->text, b->text) == 0;
}

const char *
test_message_difference(const struct tsi_message *a, const struct tsi_message *b)
{
    bool same = true;
    if (a->type != b->type || a->epoch != b->epoch || a->peer != b->peer) {
        return "the header";
    }
    switch (a->type) {
    case TSI_MESSAGE_HELLO:
        return hello_difference(&a->hello, &b->hello);
    case TSI_MESSAGE_WELCOME:
        same = same_welcome(&a->welcome, &b->welcome);
        break;
    case TSI_MESSAGE_REFUSE:
        same = a->refuse.status == b->refuse.status && strcmp(a->refuse.text, b->refuse.text) == 0;
        break;
    case TSI_MESSAGE_OBITUARY:
        same = same_obituary(&a->obituary, &b->obituary);
        break;
    case TSI_MESSAGE_RELAY:
        same = same_relayed(&a->relayed, &b->relayed);
        break;
    case TSI_MESSAGE_PEER:
        same = same_news(&a->news, &b->news);
        break;
    case TSI_MESSAGE_PROGRAM:
        same = a->program.job == b->program.job && a->program.token == b->program.token &&
               a->program.count == b->program.count &&
               same_bytes(a->program.bytes, b->program.bytes, a->program.count);
        break;
    case TSI_MESSAGE_ASSIGN:
        return assign_difference(a, b);
    case TSI_MESSAGE_RETRACT:
        same = a->retract.count == b->retract.count &&
               same_bytes(a->retract.sequences, b->retract.sequences, a->retract.count * 4);
        break;
    case TSI_MESSAGE_FREE:
    case TSI_MESSAGE_COPIED:
    case TSI_MESSAGE_DROPPED:
        same = a->keys.count == b->keys.count &&
               same_bytes(a->keys.keys, b->keys.keys, a->keys.count * 8);
        break;
    case TSI_MESSAGE_COPY:
        same = a->copy.count == b->copy.count &&
               same_locations(a->copy.locations, b->copy.locations, a->copy.count);
        break;
    case TSI_MESSAGE_DROP_JOB:
    case TSI_MESSAGE_CANCEL:
    case TSI_MESSAGE_RELEASE:
        same = a->job.job == b->job.job && a->job.has_failed == b->job.has_failed;
        break;
    case TSI_MESSAGE_DONE:
        return done_difference(a, b);
    case TSI_MESSAGE_ENDED:
        same = same_ended(&a->ended, &b->ended);
        break;
    default:
        return client_difference(a, b);
    }
    return same ? NULL : "a field";
}
