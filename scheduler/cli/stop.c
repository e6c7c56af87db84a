// SPDX-License-Identifier: Apache-2.0
//
// The commands that end work. Like those that look, they are guests of the scheduler and need the
// cluster's keys.

#include <stdio.h>
#include <stdlib.h>

#include "engine/base/memory.h"
#include "engine/net/guest.h"
#include "scheduler/cli/cli.h"

static void
print_count(const json_t *answer, const char *key, const char *noun, const char *end)
{
    const long long count = json_integer_value(json_object_get(answer, key));
    printf("%lld %s%s%s", count, noun, count == 1 ? "" : "s", end);
}

static void
print_answer(const char *text, uint8_t what)
{
    json_t *answer = json_loads(text, 0, NULL);
    fputs(what == TSI_ASK_PURGE ? "purged " : "cancelled ", stdout);
    if (what == TSI_ASK_CANCEL_JOB || what == TSI_ASK_CANCEL_ALL) {
        print_count(answer, "jobs", "job", what == TSI_ASK_CANCEL_ALL ? " and " : "\n");
    }
    if (what != TSI_ASK_CANCEL_JOB) {
        print_count(answer, what == TSI_ASK_PURGE ? "purged" : "tasks", "task", "\n");
    }
    json_decref(answer);
}

static int
ask(const struct tsi_cli_options *options, uint8_t what)
{
    const struct tsi_question question = {.what = what,
                                          .job = options->job,
                                          .task = options->task,
                                          .pattern =
                                              options->pattern != NULL ? options->pattern : "*",
                                          .error = options->error != NULL ? options->error : ""};
    struct tsi_guest guest = {.place = options->scheduler, .insecure = options->insecure};
    struct tsi_put answer = {0};
    struct tsi_error error;
    const tess_status status =
        tsi_guest_ask(&guest, question, options->timeout_ns, &answer, &error);
    if (status != TESS_OK) {
        fprintf(stderr, "tessera: %s\n", error.text);
    } else if (options->json) {
        puts((const char *)answer.bytes);
    } else {
        print_answer((const char *)answer.bytes, what);
    }
    tsi_free(answer.bytes);
    tsi_guest_fini(&guest);
    return status == TESS_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}

int
tsi_cli_cancel(const struct tsi_cli_options *options)
{
    if ((options->job != 0) + options->has_task + (options->pattern != NULL) + options->all != 1) {
        fputs("tessera: cancel takes exactly one of --job, --task, --function and --all\n", stderr);
        return TSI_CLI_EXIT_USAGE;
    }
    return ask(options, options->job != 0   ? TSI_ASK_CANCEL_JOB
                        : options->has_task ? TSI_ASK_CANCEL_TASK
                        : options->all      ? TSI_ASK_CANCEL_ALL
                                            : TSI_ASK_CANCEL_FUNCTIONS);
}

int
tsi_cli_purge(const struct tsi_cli_options *options)
{
    if (options->job != 0 || options->has_task || (options->all && options->pattern != NULL)) {
        fputs("tessera: purge takes all waiting tasks, or those of --function\n", stderr);
        return TSI_CLI_EXIT_USAGE;
    }
    return ask(options, TSI_ASK_PURGE);
}
