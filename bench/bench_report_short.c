// SPDX-License-Identifier: Apache-2.0
//
// The summary of the suite `short` for a terminal: a table, and a chart of scaling whose bars start
// at zero.

#include <math.h>
#include <string.h>

#include "bench/bench.h"
#include "bench/bench_report.h"
#include "bench/bench_text.h"
#include "bench/bench_view.h"

#define BAR "########################################"

static const char *
bytes_text(double bytes, char out[BENCH_TEXT_BYTES])
{
    return bytes >= 0 ? bench_text_value(bytes, "B", out) : "-";
}

static void
print_head(FILE *out, const json_t *bench)
{
    const json_t *cluster = json_object_get(bench, "cluster");
    const char *scheduler = bench_view_text(cluster, "scheduler");
    fprintf(out, "\nCluster: %s; workers %lld, threads %lld\n\n",
            scheduler[0] != '\0' ? scheduler : "local",
            json_integer_value(json_object_get(cluster, "workers")),
            json_integer_value(json_object_get(cluster, "threads")));
    fprintf(out, "%-20s %14s %14s %14s %9s %9s\n", "BENCHMARK", "MEDIAN", "MIN", "MAX", "ARRAY",
            "MOVED");
}

static void
print_row(FILE *out, const json_t *bench)
{
    char texts[5][BENCH_TEXT_BYTES];
    const struct bench_view own = bench_view_own(bench);
    const char *unit = bench_view_text(bench, "unit");
    fprintf(out, "%-20s ", bench_view_text(bench, "name"));
    if (own.why != NULL) {
        fprintf(out, "%14s\n", own.absent ? "skipped" : "FAILED");
        return;
    }
    fprintf(out, "%14s %14s %14s %9s %9s\n", bench_text_value(own.median, unit, texts[0]),
            bench_text_value(own.min, unit, texts[1]), bench_text_value(own.max, unit, texts[2]),
            bytes_text(bench_view_note(bench, "array"), texts[3]),
            bytes_text(own.moved_bytes, texts[4]));
}

static void
print_scaling(FILE *out, const json_t *document)
{
    struct bench_point points[BENCH_POINTS_MAX];
    const int count = bench_view_curve(document, points);
    double greatest = 0;
    if (count == 0) {
        return;
    }
    for (int i = 0; i < count; i++) {
        greatest = fmax(greatest, points[i].view.median);
    }
    fprintf(out, "\n%s\n\n%6s %8s %11s %9s\n", BENCH_CURVE_CAPTION, "CHUNKS", "WORKERS", "RATE",
            "SPEED-UP");
    for (int i = 0; i < count; i++) {
        char rate[BENCH_TEXT_BYTES];
        char ratio[BENCH_TEXT_BYTES];
        const struct bench_view *view = &points[i].view;
        const double share = greatest > 0 ? fmax(view->median / greatest, 0) : 0;
        fprintf(out, "%6lld %8.0f %11s %9s  %.*s\n", points[i].chunks, points[i].workers,
                bench_text_value(view->median, bench_view_text(points[i].bench, "unit"), rate),
                view->ratio > 0 ? bench_text_factor(view->ratio, ratio) : "-",
                (int)lround(share * (double)strlen(BAR)), BAR);
    }
}

void
bench_report_short(FILE *out, const json_t *document)
{
    size_t i;
    json_t *bench;
    bool has_rows = false;
    json_array_foreach(json_object_get(document, "benches"), i, bench)
    {
        if (strcmp(bench_view_text(bench, "suite"), bench_suite_short.name) != 0) {
            continue;
        }
        if (!has_rows) {
            print_head(out, bench);
        }
        has_rows = true;
        print_row(out, bench);
    }
    print_scaling(out, document);
    fprintf(out, "%s", has_rows ? "\n" : "");
}
