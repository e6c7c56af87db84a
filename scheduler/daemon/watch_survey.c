// SPDX-License-Identifier: Apache-2.0
//
// Workers report when somebody looks, and unasked only after they have fetched chunks. A question
// waits for a survey that began after it, so that it sees all that happened before; any number of
// questions share one. The page, and the status of a large cluster, make do with a recent one.

#include "engine/base/clock.h"
#include "scheduler/daemon/loop.h"

// How long a survey waits for a worker. One that has not answered is not waited for again.
#define PATIENCE_NS (2 * TSI_SECOND)

// Between two surveys, for each worker.
#define PAUSE_NS (2 * TSI_MILLISECOND)

// How long vitals are shown again: for each worker, and at least. So surveys take the same small
// share of the scheduler's time in a cluster of any size.
#define RECENT_NS (20 * TSI_MILLISECOND)
#define RECENT_MIN_NS (500 * TSI_MILLISECOND)

// The shortest time over which the use of processors is averaged.
#define SAMPLE_NS (400 * TSI_MILLISECOND)

// The first figure is that since the worker joined, so it includes the start of its processes.
static void
sample_processors(struct tsi_member *worker)
{
    struct tsi_watch_member *watched = &worker->watched;
    const uint64_t now = tsi_clock_ns();
    const uint64_t ns = now - (watched->sampled_ns != 0 ? watched->sampled_ns : worker->joined_ns);
    const uint64_t cpu_ns = watched->vitals.cpu_ns;
    if (ns >= SAMPLE_NS) {
        watched->cpu_percent =
            cpu_ns > watched->sampled_cpu_ns ? (cpu_ns - watched->sampled_cpu_ns) / (ns / 100) : 0;
        watched->sampled_ns = now;
        watched->sampled_cpu_ns = cpu_ns;
    }
}

bool
tsi_watch_vitals(struct tsi_watch *watch, struct tsi_member *worker,
                 const struct tsi_message *message)
{
    struct tsi_vitals vitals;
    struct tsi_waits waits;
    if (!tsi_survey_take_vitals(message->body.bytes, message->body.count, &vitals, &waits)) {
        return false;
    }
    for (uint32_t i = 0; i < waits.count; i++) {
        const struct tsi_watch_job *job = tsi_watch_job(watch, waits.items[i].stall.job);
        if (job != NULL) {
            tsi_tally_stall(job->tally, &waits.items[i].stall, waits.items[i].ns);
        }
    }
    if (vitals.fetched_bytes > worker->watched.vitals.fetched_bytes) {
        watch->fetched_bytes += vitals.fetched_bytes - worker->watched.vitals.fetched_bytes;
    }
    worker->watched.vitals = vitals;
    sample_processors(worker);
    tsi_watch_excuse(watch, worker);
    return true;
}

void
tsi_watch_excuse(struct tsi_watch *watch, struct tsi_member *member)
{
    if (member->watched.surveyed_ns == watch->survey_ns && watch->unanswered > 0) {
        watch->unanswered--;
    }
    member->watched.surveyed_ns = 0;
}

static bool
is_large(const struct tsi_loop *loop)
{
    return tsi_sched_view_slots(loop->sched) * RECENT_NS > RECENT_MIN_NS;
}

bool
tsi_watch_refresh(struct tsi_loop *loop, uint64_t now)
{
    struct tsi_watch *watch = &loop->watch;
    const uint64_t recent_ns =
        is_large(loop) ? tsi_sched_view_slots(loop->sched) * RECENT_NS : RECENT_MIN_NS;
    const bool is_recent = watch->surveyed_ns != 0 && now < watch->surveyed_ns + recent_ns;
    if (!is_recent && watch->survey_until_ns == 0) {
        watch->is_survey_wanted = true;
    }
    return is_recent;
}

static const struct tsi_watch_job *
job_in_question(const struct tsi_loop *loop, struct tsi_question question)
{
    return tsi_watch_job(&loop->watch, question.job != 0 ? question.job : loop->next_job - 1);
}

tess_status
tsi_watch_write(const struct tsi_loop *loop, struct tsi_question question, struct tsi_text *out)
{
    const struct tsi_watch_job *job = job_in_question(loop, question);
    if (question.what == TSI_ASK_STATUS) {
        tsi_watch_write_status(loop, out);
    } else if (question.what == TSI_ASK_METRICS) {
        tsi_watch_write_metrics(loop, out);
    } else if (job == NULL) {
        tsi_text_add(out, "the scheduler knows no such job; it remembers the last %d at most",
                     TSI_WATCH_HISTORY);
        return TESS_EINVAL;
    } else if (question.what == TSI_ASK_TRACE) {
        tsi_watch_write_trace(loop, job, out);
    } else {
        tsi_watch_write_profile(loop, job, out);
    }
    return out->failed ? TESS_ENOMEM : TESS_OK;
}

static void
answer(struct tsi_loop *loop, struct tsi_member *guest)
{
    const uint64_t begun = tsi_watch_begin_work();
    const struct tsi_question question = guest->watched.question;
    const struct tsi_watch_job *job = job_in_question(loop, question);
    struct tsi_message message = {.type = TSI_MESSAGE_ANSWER};
    struct tsi_text text = {0};
    struct tsi_put put = {0};
    if (question.what == TSI_ASK_TALLY && job != NULL) {
        tsi_survey_put_tally(&put, job->tally);
        message.body = (struct tsi_body){put.bytes, put.count, TESS_OK};
    } else {
        const tess_status status = tsi_watch_write(loop, question, &text);
        message.body = (struct tsi_body){(const unsigned char *)text.chars, text.count, status};
    }
    if (put.failed || text.failed) {
        static const unsigned char why[] = "the scheduler is out of memory";
        message.body = (struct tsi_body){why, sizeof why - 1, TESS_ENOMEM};
    }
    guest->watched.asked_ns = 0;
    tsi_loop_send(loop, guest, &message);
    tsi_text_fini(&text);
    tsi_free(put.bytes);
    tsi_watch_end_work(&loop->watch, begun);
}

void
tsi_watch_ask(struct tsi_loop *loop, struct tsi_member *guest, struct tsi_question question)
{
    guest->watched.question = question;
    guest->watched.asked_ns = tsi_clock_ns();
    if (question.what == TSI_ASK_STATUS && is_large(loop) &&
        tsi_watch_refresh(loop, guest->watched.asked_ns)) {
        answer(loop, guest);
    } else {
        loop->watch.is_survey_wanted = true;
    }
}

static void
begin_survey(struct tsi_loop *loop, uint64_t now)
{
    struct tsi_watch *watch = &loop->watch;
    watch->is_survey_wanted = false;
    watch->survey_ns = now;
    watch->survey_until_ns = now + PATIENCE_NS;
    for (size_t i = 0; i < loop->members.count; i++) {
        struct tsi_member *member = loop->members.items[i];
        if (tsi_member_is_worker(member) && member->watched.surveyed_ns == 0) {
            member->watched.surveyed_ns = now;
            watch->unanswered++;
            tsi_loop_send(loop, member, &(struct tsi_message){.type = TSI_MESSAGE_SURVEY});
        }
    }
}

static void
end_survey(struct tsi_loop *loop, uint64_t now)
{
    struct tsi_watch *watch = &loop->watch;
    watch->survey_until_ns = 0;
    watch->surveyed_ns = now;
    watch->unanswered = 0;
    for (size_t i = 0; i < loop->members.count; i++) {
        struct tsi_member *member = loop->members.items[i];
        if (member->watched.asked_ns != 0 && member->watched.asked_ns <= watch->survey_ns) {
            answer(loop, member);
        }
    }
}

static uint64_t
next_survey_ns(const struct tsi_loop *loop)
{
    return loop->watch.is_survey_wanted
               ? loop->watch.survey_ns + tsi_sched_view_slots(loop->sched) * PAUSE_NS
               : UINT64_MAX;
}

void
tsi_watch_turn(struct tsi_loop *loop, uint64_t now)
{
    const struct tsi_watch *watch = &loop->watch;
    tsi_watch_stalls(loop, now);
    if (watch->survey_until_ns == 0 && now >= next_survey_ns(loop)) {
        const uint64_t begun = tsi_watch_begin_work();
        begin_survey(loop, now);
        tsi_watch_end_work(&loop->watch, begun);
    }
    if (watch->survey_until_ns != 0 && (watch->unanswered == 0 || now >= watch->survey_until_ns)) {
        end_survey(loop, now);
    }
}

uint64_t
tsi_watch_deadline(const struct tsi_loop *loop)
{
    return loop->watch.survey_until_ns != 0 ? loop->watch.survey_until_ns : next_survey_ns(loop);
}
