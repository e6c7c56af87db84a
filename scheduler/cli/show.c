// SPDX-License-Identifier: Apache-2.0
//
// Columns of any length stand last, so that a narrow terminal cuts those.

#include <string.h>

#include "scheduler/cli/cli.h"
#include "scheduler/cli/table.h"

static double
number_of(const json_t *object, const char *key)
{
    return json_number_value(json_object_get(object, key));
}

static const char *
text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

// "mean at main.c:7", without the folders of the file.
static void
write_place(const json_t *row, const char *key, struct tsi_text *out)
{
    const char *site = text_of(row, "site");
    const char *slash = strrchr(site, '/');
    tsi_text_add(out, "%s%s%s", text_of(row, key), *site != '\0' ? " at " : "",
                 slash != NULL ? slash + 1 : site);
}

static void
write_threads(const json_t *worker, const char *key, struct tsi_text *out)
{
    tsi_text_add(out, "%.0f/%.0f", number_of(worker, "threads_busy"), number_of(worker, key));
}

static void
write_activity(const json_t *worker, const char *key, struct tsi_text *out)
{
    const json_t *running = json_object_get(worker, key);
    if (strcmp(text_of(worker, "state"), "up") != 0) {
        tsi_text_add(out, "%s", text_of(worker, "state"));
    }
    if (*text_of(worker, "set_aside_because") != '\0') {
        tsi_text_add(out, " (%s)", text_of(worker, "set_aside_because"));
    }
    if (*text_of(worker, "waits_for") != '\0') {
        tsi_text_add(out, "%swaits for %s", out->count > 0 ? ", " : "",
                     text_of(worker, "waits_for"));
    }
    for (size_t i = 0; i < json_array_size(running); i++) {
        const json_t *task = json_array_get(running, i);
        tsi_text_add(out, "%s%s", out->count > 0 ? ", " : "", text_of(task, "operation"));
        if (json_object_get(task, "chunk") != NULL) {
            tsi_text_add(out, "[%.0f]", number_of(task, "chunk"));
        }
    }
}

static void
write_progress(const json_t *job, const char *key, struct tsi_text *out)
{
    enum { WIDTH = 10 };
    const double total = number_of(job, "tasks_total");
    const double done = number_of(job, key);
    const int filled = total <= 0 ? 0 : done < total ? (int)(WIDTH * done / total) : WIDTH;
    tsi_text_add(out, "[%-*.*s] %.0f/%.0f", WIDTH, filled, "##########", done, total);
}

static void
write_outcome(const json_t *job, const char *key, struct tsi_text *out)
{
    const char *error = text_of(job, "error");
    tsi_text_add(out, "%s%s%s",
                 strcmp(text_of(job, key), "TESS_OK") == 0 ? "ok" : text_of(job, key),
                 *error != '\0' ? ": " : "", error);
}

static void
write_percent(const json_t *worker, const char *key, struct tsi_text *out)
{
    tsi_text_add(out, "%.0f%%", number_of(worker, key));
}

static void
write_culprit(const json_t *failure, const char *key, struct tsi_text *out)
{
    const bool is_job = strcmp(text_of(failure, "kind"), "job") == 0;
    tsi_text_add(out, "%s", is_job ? "job " : "");
    (is_job ? tsi_cell_count : tsi_cell_text)(failure, key, out);
}

static void
write_first_line(const json_t *row, const char *key, struct tsi_text *out)
{
    const char *text = text_of(row, key);
    const size_t count = strcspn(text, "\n");
    tsi_text_add(out, "%.*s%s", (int)count, text, text[count] != '\0' ? " ..." : "");
}

// The lines are indented, so that no text of a user can pass for one of ours.
static void
write_failure(const json_t *failure, struct tsi_text *out)
{
    const char *trace = text_of(failure, "traceback");
    const char *worker = text_of(failure, "worker");
    write_culprit(failure, "id", out);
    tsi_text_add(out, ": %s failed ", text_of(failure, "name"));
    tsi_cell_seconds(failure, "seconds_ago", out);
    tsi_text_add(out, " ago%s%s\n", *worker != '\0' ? " on " : "", worker);
    for (const char *at = *trace != '\0' ? trace : text_of(failure, "error"); *at != '\0';) {
        const size_t count = strcspn(at, "\n");
        tsi_text_add(out, "    %.*s\n", (int)count, at);
        at += count + (at[count] != '\0' ? 1 : 0);
    }
}

static void
write_loss(const json_t *worker, struct tsi_text *out)
{
    tsi_text_add(out, "worker %s was lost ", text_of(worker, "name"));
    tsi_cell_seconds(worker, "seconds_ago", out);
    tsi_text_add(out, " ago\n    %s\n", text_of(worker, "cause"));
}

void
tsi_cli_show_failures(const json_t *status, struct tsi_text *out)
{
    const json_t *losses = json_object_get(status, "lost_workers");
    const json_t *failures = json_object_get(status, "failures");
    for (size_t i = json_array_size(losses); i-- > 0;) {
        write_loss(json_array_get(losses, i), out);
        tsi_text_add(out, "%s", i > 0 || json_array_size(failures) > 0 ? "\n" : "");
    }
    for (size_t i = json_array_size(failures); i-- > 0;) {
        write_failure(json_array_get(failures, i), out);
        tsi_text_add(out, "%s", i > 0 ? "\n" : "");
    }
}

static const struct section {
    const char *key;
    struct tsi_column columns[TSI_TABLE_COLUMNS_MAX];
} sections[] = {
    {"workers",
     {{"WORKER", tsi_cell_text, "name", false},
      {"BUSY", write_threads, "threads", true},
      {"CPU", write_percent, "cpu_percent", true},
      {"PROCESS", tsi_cell_bytes, "process_bytes", true},
      {"RUNNERS", tsi_cell_bytes, "runner_bytes", true},
      {"MEMORY", tsi_cell_bytes, "memory_bytes", true},
      {"LIMIT", tsi_cell_bytes, "memory_limit_bytes", true},
      {"DISK", tsi_cell_bytes, "disk_bytes", true},
      {"FETCHED", tsi_cell_bytes, "fetched_bytes", true},
      {"TASKS", tsi_cell_count, "tasks_done", true},
      {"RUNS", write_activity, "running", false}}},
    {"jobs",
     {{"JOB", tsi_cell_count, "id", true},
      {"PROGRESS", write_progress, "tasks_done", false},
      {"TIME", tsi_cell_seconds, "seconds", true},
      {"LEFT", tsi_cell_seconds, "seconds_left", true},
      {"OPERATION", write_place, "operation", false},
      {"WAITS FOR", tsi_cell_text, "waits_for", false}}},
    {"functions",
     {{"FUNCTION", tsi_cell_text, "name", false},
      {"RUNNERS", tsi_cell_count, "runners", true},
      {"WAITING", tsi_cell_count, "waiting", true},
      {"RUNNING", tsi_cell_count, "running", true},
      {"DONE", tsi_cell_count, "done", true},
      {"FAILED", tsi_cell_count, "failed", true},
      {"RETRIED", tsi_cell_count, "retried", true},
      {"WAITS FOR", tsi_cell_text, "waits_for", false}}},
    {"tasks_running",
     {{"TASK", tsi_cell_text, "id", false},
      {"TIME", tsi_cell_seconds, "seconds", true},
      {"FUNCTION", tsi_cell_text, "name", false},
      {"ON", tsi_cell_text, "worker", false}}},
    {"finished",
     {{"ENDED", tsi_cell_count, "id", true},
      {"TASKS", tsi_cell_count, "tasks_done", true},
      {"TIME", tsi_cell_seconds, "seconds", true},
      {"PREDICTED", tsi_cell_bytes, "peak_bytes_predicted", true},
      {"MEASURED", tsi_cell_bytes, "peak_bytes_measured", true},
      {"OPERATION", write_place, "operation", false},
      {"OUTCOME", write_outcome, "status", false}}},
    {"lost_workers",
     {{"LOST", tsi_cell_text, "name", false},
      {"AGO", tsi_cell_seconds, "seconds_ago", true},
      {"CHUNKS", tsi_cell_count, "chunks_lost", true},
      {"RETRIED", tsi_cell_count, "tasks_retried", true},
      {"CAUSE", tsi_cell_text, "cause", false}}},
    {"failures",
     {{"FAILED", write_culprit, "id", false},
      {"AGO", tsi_cell_seconds, "seconds_ago", true},
      {"NAME", tsi_cell_text, "name", false},
      {"ERROR", write_first_line, "error", false}}},
};
enum { SECTIONS = sizeof sections / sizeof *sections, HEAD_LINES = 4 };

static void
write_totals(const json_t *status, struct tsi_text *out)
{
    const double chunks = number_of(status, "chunks_lost");
    const double tasks = number_of(status, "tasks_retried");
    const double calls = number_of(status, "calls_retried");
    tsi_text_add(out, "moved      ");
    tsi_cell_bytes(status, "fetched_bytes", out);
    if (chunks + tasks + calls > 0) {
        tsi_text_add(out, "; chunks lost %.0f, tasks retried %.0f, calls retried %.0f", chunks,
                     tasks, calls);
    }
    if (number_of(status, "tasks_repeated") > 0) {
        tsi_text_add(out, "; overdue tasks repeated %.0f", number_of(status, "tasks_repeated"));
    }
    tsi_text_add(out, "\n");
}

// The most rows that each table may have for all to fit; one at least.
static size_t
choose_rows(const json_t *status, size_t lines_max)
{
    for (size_t rows = lines_max; rows > 1; rows--) {
        size_t lines = HEAD_LINES;
        for (int i = 0; i < SECTIONS; i++) {
            const size_t count = json_array_size(json_object_get(status, sections[i].key));
            lines += count == 0 ? 0 : 2 + (count <= rows ? count : rows + 1);
        }
        if (lines <= lines_max) {
            return rows;
        }
    }
    return 1;
}

void
tsi_cli_show_status(const json_t *status, size_t lines_max, struct tsi_text *out)
{
    const size_t rows = choose_rows(status, lines_max);
    const char *page = text_of(status, "page");
    tsi_text_add(out, "scheduler  %s, up ", text_of(status, "address"));
    tsi_cell_seconds(status, "seconds", out);
    tsi_text_add(out, "\npage       %s\n", *page != '\0' ? page : "none");
    tsi_text_add(out, "workers    %zu (%.0f lost), threads %.0f, clients %.0f, jobs %.0f\n",
                 json_array_size(json_object_get(status, "workers")),
                 number_of(status, "workers_lost"), number_of(status, "threads"),
                 number_of(status, "clients"), number_of(status, "jobs_running"));
    write_totals(status, out);
    for (int i = 0; i < SECTIONS; i++) {
        tsi_table_write(sections[i].columns, json_object_get(status, sections[i].key), rows, out);
    }
    const json_t *latest = json_array_get(json_object_get(status, "failures"), 0);
    if (*text_of(latest, "traceback") != '\0') {
        tsi_text_add(out, "\n");
        write_failure(latest, out);
    }
}

void
tsi_cli_show_profile(const json_t *profile, struct tsi_text *out)
{
    static const struct tsi_column columns[TSI_TABLE_COLUMNS_MAX] = {
        {"TASKS", tsi_cell_count, "tasks_done", true},
        {"KERNEL", tsi_cell_seconds, "kernel_seconds", true},
        {"MEMORY", tsi_cell_seconds, "memory_seconds", true},
        {"NETWORK", tsi_cell_seconds, "network_seconds", true},
        {"DISK", tsi_cell_seconds, "disk_seconds", true},
        {"OPERATION", write_place, "operation", false}};
    tsi_text_add(out, "job %.0f, %s: ", number_of(profile, "id"), text_of(profile, "status"));
    tsi_cell_seconds(profile, "seconds", out);
    tsi_text_add(out, ", threads %.0f, idle ", number_of(profile, "threads"));
    tsi_cell_seconds(profile, "idle_seconds", out);
    tsi_text_add(out, "\n");
    tsi_table_write(columns, json_object_get(profile, "operations"), SIZE_MAX, out);
}
