// SPDX-License-Identifier: Apache-2.0
//
// All reports say the same of the same thing, so the words are here.

#include "bench/bench_view.h"

#include <stdio.h>
#include <string.h>

#include "bench/bench_text.h"

const char *
bench_view_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

static double
number(const json_t *object, const char *key)
{
    return json_number_value(json_object_get(object, key));
}

double
bench_view_note(const json_t *contestant, const char *name)
{
    size_t i;
    json_t *note;
    json_array_foreach(json_object_get(contestant, "notes"), i, note)
    {
        if (strcmp(bench_view_text(note, "name"), name) == 0) {
            return number(note, "value");
        }
    }
    return -1;
}

static struct bench_view
view(const json_t *object, const char *name, const char *kind)
{
    const char *status = bench_view_text(object, "status");
    struct bench_view found = {.name = name,
                               .kind = kind,
                               .status = status,
                               .moved_bytes = bench_view_note(object, "moved")};
    if (strcmp(status, "measured") != 0) {
        found.why = bench_view_text(object, "why");
        found.absent = strcmp(status, "absent") == 0;
        return found;
    }
    found.runs = json_array_size(json_object_get(object, "values"));
    found.min = number(object, "min");
    found.median = number(object, "median");
    found.max = number(object, "max");
    found.peak_bytes = number(object, "peak_resident_bytes");
    found.ratio = number(object, "ratio");
    return found;
}

struct bench_view
bench_view_own(const json_t *bench)
{
    return view(bench, "Tessera", "own");
}

struct bench_view
bench_view_rival(const json_t *rival)
{
    return view(rival, bench_view_text(rival, "name"), bench_view_text(rival, "kind"));
}

int
bench_view_curve(const json_t *document, struct bench_point points[BENCH_POINTS_MAX])
{
    size_t i;
    json_t *bench;
    int count = 0;
    double base = 0;
    json_array_foreach(json_object_get(document, "benches"), i, bench)
    {
        struct bench_point point = {.bench = bench,
                                    .view = bench_view_own(bench),
                                    .chunks = json_integer_value(json_object_get(bench, "chunks")),
                                    .workers = bench_view_note(bench, "workers")};
        if (point.chunks > 0 && point.view.why == NULL && count < BENCH_POINTS_MAX) {
            base = point.chunks == 1 ? point.view.median : base;
            point.view.ratio = base > 0 ? point.view.median / base : 0;
            points[count++] = point;
        }
    }
    return count;
}

const char *
bench_view_ratio(const struct bench_view *rival, char out[BENCH_VIEW_BYTES])
{
    char factor[BENCH_TEXT_BYTES];
    out[0] = '\0';
    if (rival->why != NULL || rival->ratio <= 0) {
        return out;
    }
    if (strcmp(rival->kind, "limit") == 0) {
        snprintf(out, BENCH_VIEW_BYTES, "%.0f %%", 100 * rival->ratio);
    } else {
        snprintf(out, BENCH_VIEW_BYTES, "%s ×", bench_text_factor(rival->ratio, factor));
    }
    return out;
}

const char *
bench_view_verdict(const json_t *target)
{
    const json_t *met = json_object_get(target, "met");
    return json_is_true(met) ? "met" : json_is_false(met) ? "MISSED" : "not judged";
}

void
bench_view_count(const json_t *document, int *met, int *missed)
{
    size_t i;
    size_t j;
    json_t *bench;
    json_t *target;
    *met = 0;
    *missed = 0;
    json_array_foreach(json_object_get(document, "benches"), i, bench)
    {
        json_array_foreach(json_object_get(bench, "targets"), j, target)
        {
            *met += json_is_true(json_object_get(target, "met"));
            *missed += json_is_false(json_object_get(target, "met"));
        }
    }
}
