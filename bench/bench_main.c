// SPDX-License-Identifier: Apache-2.0
//
// tessera-bench: the commands. Runs fill a document, reports are made of one.

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "bench/bench_machine.h"
#include "bench/bench_options.h"
#include "bench/bench_report.h"
#include "bench/bench_run.h"
#include "tessera.h"

#define FORMAT 1

static int
list(void)
{
    for (int s = 0; bench_suites[s] != NULL; s++) {
        printf("%s: %s\n", bench_suites[s]->name, bench_suites[s]->about);
        for (const struct bench *bench = bench_suites[s]->benches; bench->name != NULL; bench++) {
            printf("  %-21s %s (n = %lld)\n", bench->name, bench->work, (long long)bench->size);
        }
    }
    return EXIT_SUCCESS;
}

static json_t *
start_document(const struct bench_command *command, const char *typed)
{
    char started[32] = "";
    const time_t now = time(NULL);
    struct tm utc;
    if (gmtime_r(&now, &utc) != NULL) {
        strftime(started, sizeof started, "%Y-%m-%dT%H:%M:%SZ", &utc);
    }
    // A word that is no UTF-8 has no place in a document.
    json_t *command_text = json_string(typed);
    if (command_text == NULL) {
        command_text = json_string("tessera-bench");
    }
    return json_pack("{s:i, s:o, s:s, s:b, s:i, s:o, s:o, s:[]}", "format", FORMAT, "command",
                     command_text, "started", started, "quick", command->run.quick, "repeat",
                     command->run.repeat, "machine", bench_machine_describe(), "versions",
                     bench_machine_versions(command->run.peers), "benches");
}

// Runs one bench, prints it, and writes the document again, so that an interrupted run is not lost.
static bool
run_one(const struct bench_command *command, json_t *document, const struct bench_suite *suite,
        const struct bench *bench, int chunks)
{
    json_t *result = bench_run(suite, bench, chunks, &command->run);
    if (result == NULL ||
        json_array_append_new(json_object_get(document, "benches"), result) != 0) {
        fprintf(stderr, "tessera-bench: out of memory\n");
        return false;
    }
    bench_report_text(bench_options_words(command), result);
    const char *status = json_string_value(json_object_get(result, "status"));
    return bench_options_write_json(command, document) && strcmp(status, "failed") != 0;
}

static bool
run_bench(const struct bench_command *command, json_t *document, const struct bench_suite *suite,
          const struct bench *bench)
{
    const int most = command->run.cluster_threads;
    bool ok = true;
    for (int chunks = 1; bench->is_curve && chunks < most; chunks *= 2) {
        ok = run_one(command, document, suite, bench, chunks) && ok;
    }
    return run_one(command, document, suite, bench, bench->is_curve ? most : 0) && ok;
}

// A cluster or a directory that cannot be used is reported before anything runs.
static bool
prepare(struct bench_command *command, json_t *document)
{
    bool is_needed = false;
    for (const struct bench *bench = bench_suite_short.benches; bench->name != NULL; bench++) {
        is_needed = is_needed || bench_options_choose(command, &bench_suite_short, bench);
    }
    json_t *findings = json_array();
    const bool ok = !is_needed || bench_run_prepare(&command->run, findings);
    if (!ok) {
        fprintf(stderr, "tessera-bench: %s\n", bench_failure());
    }
    if (json_array_size(findings) > 0) {
        json_object_set(document, "findings", findings);
        (void)bench_options_write_json(command, document); // which reports its own failure
    }
    json_decref(findings);
    return ok;
}

// Exit status 1 if something got worse than in the baseline, or if nothing is in both.
static int
compare(const struct bench_command *command, const json_t *document, const json_t *baseline)
{
    const bool is_worse = baseline != NULL &&
                          !bench_baseline_compare(bench_options_words(command), document, baseline);
    return bench_options_write_reports(command, document) && !is_worse ? EXIT_SUCCESS
                                                                       : EXIT_FAILURE;
}

static int
run(struct bench_command *command, const char *typed)
{
    json_t *baseline = command->baseline != NULL ? bench_report_read(command->baseline) : NULL;
    if ((command->baseline != NULL && baseline == NULL) || !bench_options_try_outputs(command)) {
        json_decref(baseline);
        return EXIT_FAILURE;
    }
    json_t *document = start_document(command, typed);
    bool ok = document != NULL;
    if (!ok) {
        fprintf(stderr, "tessera-bench: out of memory\n");
    } else if (!prepare(command, document)) {
        json_decref(document);
        json_decref(baseline);
        return EXIT_FAILURE;
    }
    for (int s = 0; bench_suites[s] != NULL && document != NULL; s++) {
        for (const struct bench *bench = bench_suites[s]->benches; bench->name != NULL; bench++) {
            if (bench_options_choose(command, bench_suites[s], bench)) {
                ok = run_bench(command, document, bench_suites[s], bench) && ok;
            }
        }
    }
    bench_run_end();
    if (document != NULL) {
        bench_report_total(bench_options_words(command), document);
        ok = compare(command, document, baseline) == EXIT_SUCCESS && ok;
    }
    json_decref(document);
    json_decref(baseline);
    return ok ? EXIT_SUCCESS : EXIT_FAILURE;
}

static void
print_all(const json_t *document)
{
    size_t i;
    json_t *bench;
    json_array_foreach(json_object_get(document, "benches"), i, bench)
    {
        bench_report_text(stdout, bench);
    }
    bench_report_total(stdout, document);
}

static int
report(const struct bench_command *command)
{
    json_t *baseline = command->baseline != NULL ? bench_report_read(command->baseline) : NULL;
    json_t *document = bench_report_read(command->names[0]);
    int code = EXIT_FAILURE;
    if (document != NULL && (command->baseline == NULL || baseline != NULL) &&
        bench_options_try_outputs(command)) {
        if (command->csv == NULL && command->html == NULL && command->table == NULL &&
            baseline == NULL) {
            print_all(document);
        }
        code = compare(command, document, baseline);
    }
    json_decref(document);
    json_decref(baseline);
    return code;
}

// The command as it could be typed again, before its words are moved about.
static void
note_command(int argc, char **argv, char *out, size_t bytes)
{
    size_t used = (size_t)snprintf(out, bytes, "tessera-bench");
    for (int i = 1; i < argc && used < bytes; i++) {
        used += (size_t)snprintf(out + used, bytes - used, " %s", argv[i]);
    }
}

int
main(int argc, char **argv)
{
    struct bench_command command;
    char typed[4096];
    note_command(argc, argv, typed, sizeof typed);
    int code = bench_options_read(&command, argc, argv);
    if (code >= 0) {
        return code;
    }
    // The runs of a row share a process, so later ones would not measure the decoding.
    setenv("TESSERA_CHUNK_CACHE", "0", 0);
    switch (command.what) {
    case BENCH_LIST:
        code = list();
        break;
    case BENCH_SERVE:
        code = bench_serve(command.served, &command.setup);
        break;
    case BENCH_REPORT:
        code = report(&command);
        break;
    default:
        code = run(&command, typed);
    }
    bench_options_free(&command);
    return code;
}
