// SPDX-License-Identifier: Apache-2.0
//
// For a terminal: a block for each bench, as soon as it has run.

#include "bench/bench_report.h"
#include "bench/bench_text.h"
#include "bench/bench_view.h"

static void
print_series(FILE *out, const struct bench_view *view, const char *unit)
{
    char median[BENCH_TEXT_BYTES];
    char min[BENCH_TEXT_BYTES];
    char max[BENCH_TEXT_BYTES];
    char peak[BENCH_TEXT_BYTES];
    fprintf(out, "%s (%s … %s; %zu %s%s%s)", bench_text_value(view->median, unit, median),
            bench_text_value(view->min, unit, min), bench_text_value(view->max, unit, max),
            view->runs, view->runs == 1 ? "run" : "runs", view->peak_bytes > 0 ? "; peak " : "",
            view->peak_bytes > 0 ? bench_text_value(view->peak_bytes, "B", peak) : "");
}

static void
print_notes(FILE *out, const json_t *contestant, const char *indent)
{
    size_t i;
    json_t *note;
    const char *separator = indent;
    json_array_foreach(json_object_get(contestant, "notes"), i, note)
    {
        char value[BENCH_TEXT_BYTES];
        fprintf(out, "%s%s %s", separator, bench_view_text(note, "name"),
                bench_text_value(json_number_value(json_object_get(note, "value")),
                                 bench_view_text(note, "unit"), value));
        separator = ", ";
    }
    fprintf(out, "%s", i > 0 ? "\n" : "");
}

void
bench_report_text(FILE *out, const json_t *bench)
{
    size_t i;
    json_t *item;
    const char *unit = bench_view_text(bench, "unit");
    const struct bench_view own = bench_view_own(bench);
    fprintf(out, "%-21s ", bench_view_text(bench, "name"));
    if (own.why != NULL) {
        fprintf(out, "%s: %s\n", own.absent ? "skipped" : "FAILED", own.why);
        fflush(out);
        return;
    }
    print_series(out, &own, unit);
    fprintf(out, "\n");
    if (json_object_get(json_object_get(bench, "cluster"), "worker_threads") != NULL) {
        fprintf(out, "  %s\n", bench_view_text(bench, "work"));
    }
    print_notes(out, bench, "  ");
    json_array_foreach(json_object_get(bench, "rivals"), i, item)
    {
        char ratio[BENCH_VIEW_BYTES];
        const struct bench_view rival = bench_view_rival(item);
        fprintf(out, "  %-5s %-18s ", rival.kind, rival.name);
        if (rival.why != NULL) {
            fprintf(out, "%s: %s\n", rival.status, rival.why);
        } else {
            fprintf(out, "%7s  ", bench_view_ratio(&rival, ratio));
            print_series(out, &rival, unit);
            fprintf(out, "\n");
            print_notes(out, item, "        ");
        }
    }
    json_array_foreach(json_object_get(bench, "targets"), i, item)
    {
        fprintf(out, "  target %s: %s, %s\n", bench_view_text(item, "text"),
                bench_view_text(item, "found"), bench_view_verdict(item));
    }
    fflush(out);
}

void
bench_report_total(FILE *out, const json_t *document)
{
    int met;
    int missed;
    bench_report_short(out, document);
    bench_view_count(document, &met, &missed);
    fprintf(out, "%zu benches", json_array_size(json_object_get(document, "benches")));
    if (met + missed > 0) {
        fprintf(out, "; of their targets %d met, %d missed", met, missed);
    }
    fputc('\n', out);
    const json_t *version = json_object_get(json_object_get(document, "versions"), "Tessera");
    if (json_is_string(version)) {
        fprintf(out, "measured with Tessera %s\n", json_string_value(version));
    }
}
