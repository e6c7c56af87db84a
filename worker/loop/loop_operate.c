// SPDX-License-Identifier: Apache-2.0
//
// What an operator asks of a worker, through the scheduler. Each question is answered at once, so
// the loop never waits for Python or a server: whoever wants to know how a plugin or a probe fared
// asks again.

#include <inttypes.h>
#include <sys/utsname.h>

#include "engine/base/clock.h"
#include "engine/base/log_ring.h"
#include "engine/exec/inputs/files.h"
#include "engine/storage/backend/disk.h"
#include "scheduler/wire/cursor.h"
#include "worker/loop/loop.h"
#include "worker/loop/marks.h"

static void
retire(struct tsi_worker_loop *loop)
{
    const struct tsi_worker_runners *runners = &loop->options->children;
    tsi_log(TSI_LOG_INFO, "retiring", "as a client asked");
    if (runners->count > 0) {
        runners->dismiss(runners->context);
    }
    if (loop->options->interpreter != NULL) {
        loop->options->interpreter->dismiss(TSI_INTERPRETER_FINISH_NS);
    }
    tsi_worker_loop_drain(loop);
}

// Without a nanny, the worker only ends.
static void
restart(struct tsi_worker_loop *loop)
{
    const struct tsi_worker_options *options = loop->options;
    tsi_log(TSI_LOG_INFO, options->is_watched ? "restarting" : "stopping", "as a client asked");
    if (options->marks != NULL) {
        options->marks->restarts = true;
    }
    loop->end = TSI_WORKER_END_RESTART;
    loop->stopping = true;
}

static void
probe(struct tsi_worker_loop *loop, const struct tsi_question *question, struct tsi_text *answer)
{
    struct tsi_probe_worker worker = {.peer = loop->peer, .threads = loop->threads};
    struct tsi_error error;
    worker.access.allowed = tsi_files_allowed(loop->files, &worker.access.count);
    const enum tsi_probe_kind kind = question->what == TSI_ASK_CHECK_SPEED ? TSI_PROBE_SPEED
                                     : question->what == TSI_ASK_CHECK_DIRECTORY
                                         ? TSI_PROBE_DIRECTORY
                                         : TSI_PROBE_BUCKET;
    if (kind != TSI_PROBE_BUCKET || question->pattern[0] != '/') {
        tsi_probes_ask(&loop->probes, kind, question->pattern, worker, answer);
    } else if (tsi_disk_check_marker(worker.access, question->pattern, &error) != TESS_OK) {
        tsi_text_append(answer, error.text, strlen(error.text));
    }
}

static void
tell_clock(struct tsi_text *answer)
{
    struct utsname system = {0};
    (void)uname(&system);
    tsi_text_add(answer, "%" PRIu64 " %s", tsi_clock_wall_ns(), system.nodename);
}

void
tsi_worker_loop_operate(struct tsi_worker_loop *loop, const struct tsi_question *question)
{
    const struct tsi_worker_plugins *plugins = &loop->options->plugins;
    const bool has_plugins = loop->options->allow_pickle && plugins->set != NULL;
    struct tsi_text text = {0};
    unsigned char guest[sizeof(uint32_t)];
    if (question->what == TSI_ASK_SET_PLUGINS) {
        if (has_plugins && !plugins->set(question, loop->name, loop->endpoint)) {
            tsi_worker_loop_fail(loop, TSI_WORKER_END_BROKEN, TESS_ENOMEM, "out of memory",
                                 "the plugins cannot be set up");
        }
        return;
    }
    tsi_store_u32(guest, question->job);
    tsi_text_append(&text, (const char *)guest, sizeof guest);
    if (question->what == TSI_ASK_WORKER_LOG || question->what == TSI_ASK_NANNY_LOG) {
        tsi_log_ring_read(question->what == TSI_ASK_NANNY_LOG, question->task, &text);
    } else if (question->what == TSI_ASK_PLUGIN_REPORT && has_plugins) {
        plugins->report(&text);
    } else if (question->what == TSI_ASK_RETIRE) {
        retire(loop);
    } else if (question->what == TSI_ASK_RESTART) {
        restart(loop);
    } else if (question->what == TSI_ASK_CHECK_CLOCK) {
        tell_clock(&text);
    } else if (question->what == TSI_ASK_WRITABLE || question->what == TSI_ASK_CHECK_SPEED ||
               question->what == TSI_ASK_CHECK_DIRECTORY) {
        probe(loop, question, &text);
    }
    struct tsi_message answer = {.type = TSI_MESSAGE_ANSWER,
                                 .body = {(const unsigned char *)text.chars, text.count, TESS_OK}};
    if (!text.failed) {
        tsi_link_send(loop, &answer);
    }
    tsi_text_fini(&text);
}
