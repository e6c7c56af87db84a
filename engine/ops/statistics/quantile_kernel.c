// SPDX-License-Identifier: Apache-2.0
//
// Quantiles of lines that a box has whole, or of the groups of each. Lines that run across memory
// are turned into rows a few at a time. A few quantiles are selected; for more the line is sorted.
// Short lines are sorted side by side instead (ranking_kernel.h).

#include <string.h>

#include "engine/base/number.h"
#include "engine/function/function.h"
#include "engine/kernel/chosen.h"
#include "engine/ops/sort/ordinal_kernel.h"
#include "engine/ops/sort/records_kernel.h"
#include "engine/ops/statistics/quantile_rule_kernel.h"
#include "engine/ops/statistics/ranking_kernel.h"

// Selections that take about as long as one sort.
#define SELECTIONS_MAX 8
// Lines that are turned from columns into rows at a time.
#define TURNED_LINES 32
#define LANES TSI_RANKING_LANES

struct work {
    struct tsi_ranking loops;
    const tess_box *x;
    const tess_box *shares;
    const tess_box *out;
    int64_t method;
    bool skips_nan;
    struct tsi_function_lines lines;
    int64_t groups;
    int64_t *ends;    // of each group among the members
    int64_t *members; // indices in a line, group by group; NULL: all are one group
    uint64_t *keys;   // room for three lines
    tess_box rows;    // lines that were turned
};

// How many of the keys a quantile is of. These are the least, since NaN comes last.
static int64_t
count_known(const struct work *work, const uint64_t *keys, int64_t count)
{
    const uint64_t nan = tsi_ordinal_missing(work->x->dtype);
    int64_t known = 0;
    for (int64_t i = 0; i < count; i++) {
        known += keys[i] < nan;
    }
    return known == count || work->skips_nan ? known : 0;
}

static void
measure_group(const struct work *work, struct tsi_records group, bool has_nan, int64_t at)
{
    uint64_t *scratch = work->keys + work->lines.length;
    const int64_t known = has_nan ? count_known(work, group.data, group.count) : group.count;
    const bool sorts = work->shares->count > SELECTIONS_MAX;
    if (sorts) {
        tsi_records_sort(group, scratch, 0, known);
    }
    for (int64_t q = 0; q < work->shares->count; q++, at += work->lines.inner) {
        if (known == 0) {
            tsi_quantile_rule_write(work->out, at, work->x->dtype, NULL, 0);
            continue;
        }
        const struct tsi_quantile_place place =
            tsi_quantile_rule_place(work->method, known, ((const double *)work->shares->data)[q]);
        uint64_t pair[2] = {group.data[place.rank], group.data[place.rank + (place.beyond > 0)]};
        if (!sorts) {
            work->loops.select(group.data, group.count, scratch, place.rank, pair);
        }
        tsi_quantile_rule_write(work->out, at, work->x->dtype, pair, place.beyond);
    }
}

// The results of row `row` of `rows`, from element `at` of the result on.
static void
measure_line(const struct work *work, const tess_box *rows, int64_t row, int64_t at)
{
    const int64_t length = work->lines.length;
    uint64_t *line = work->members == NULL ? work->keys : work->keys + length;
    const bool has_nan = work->loops.read(rows, row * length, length, 1, 0, line);
    for (int64_t g = 0, from = 0; g < work->groups; from = work->ends[g++]) {
        for (int64_t i = from; work->members != NULL && i < work->ends[g]; i++) {
            work->keys[i] = line[work->members[i]];
        }
    }
    for (int64_t g = 0, from = 0; g < work->groups; from = work->ends[g++]) {
        measure_group(work, (struct tsi_records){work->keys + from, work->ends[g] - from, 1},
                      has_nan, at + g * work->shares->count * work->lines.inner);
    }
}

static void
measure_slab(const struct work *work, int64_t outer)
{
    const int64_t length = work->lines.length;
    const int64_t inner = work->lines.inner;
    const int64_t bytes = (int64_t)tess_dtype_bytes(work->x->dtype);
    const int64_t at = outer * work->groups * work->shares->count * inner;
    if (inner == 1) {
        measure_line(work, work->x, outer, at);
        return;
    }
    for (int64_t first = 0; first < inner; first += TURNED_LINES) {
        const int64_t rows = inner - first < TURNED_LINES ? inner - first : TURNED_LINES;
        tsi_kernel_copy(rows, length, (size_t)bytes, work->rows.data, length * bytes, bytes,
                        (const char *)work->x->data + (outer * length * inner + first) * bytes,
                        bytes, inner * bytes);
        for (int64_t row = 0; row < rows; row++) {
            measure_line(work, &work->rows, row, at + first + row);
        }
    }
}

// The results of `count` sorted lanes, which are `step` apart from element `at` on.
static void
measure_lanes(const struct work *work, const uint64_t *keys, int64_t count, int64_t at,
              int64_t step)
{
    const tess_dtype dtype = work->x->dtype;
    const bool is_float = dtype == TESS_F32 || dtype == TESS_F64;
    const uint64_t nan = tsi_ordinal_missing(dtype);
    const int64_t length = work->lines.length;
    for (int64_t q = 0; q < work->shares->count; q++, at += work->lines.inner) {
        const double share = ((const double *)work->shares->data)[q];
        const struct tsi_quantile_place usual =
            tsi_quantile_rule_place(work->method, length, share);
        for (int64_t l = 0; l < count; l++) {
            int64_t known = length;
            while (is_float && known > 0 && keys[(known - 1) * LANES + l] == nan) {
                known = work->skips_nan ? known - 1 : 0;
            }
            const struct tsi_quantile_place place =
                known == length || known == 0 ? usual
                                              : tsi_quantile_rule_place(work->method, known, share);
            const uint64_t *low = keys + place.rank * LANES + l;
            const uint64_t pair[2] = {low[0], low[place.beyond > 0 ? LANES : 0]};
            tsi_quantile_rule_write(work->out, at + l * step, dtype, known > 0 ? pair : NULL,
                                    place.beyond);
        }
    }
}

// Lines that go together are neighbours along the inner axes, or rows where there are none.
static void
measure_short_lines(const struct work *work)
{
    alignas(64) uint64_t keys[TSI_RANKING_SHORT_MAX * LANES] = {0};
    const struct tsi_function_lines lines = work->lines;
    const int64_t shares = work->shares->count;
    for (int64_t line = 0, count; line < lines.outer * lines.inner; line += count) {
        const int64_t within = line % lines.inner;
        const int64_t first = (line - within) * lines.length + within;
        const int64_t left = lines.inner == 1 ? lines.outer - line : lines.inner - within;
        count = left < LANES ? left : LANES;
        for (int64_t l = 0; lines.inner == 1 && l < count; l++) {
            tsi_ordinal_read(work->x, first + l * lines.length, lines.length, 0, keys + l, LANES);
        }
        if (lines.inner > 1) {
            work->loops.read(work->x, first, count, lines.length, lines.inner, keys);
        }
        work->loops.sort_lanes(keys, lines.length, tess_dtype_bytes(work->x->dtype));
        measure_lanes(work, keys, count, (line - within) * shares + within,
                      lines.inner == 1 ? shares : 1);
    }
}

// A counting sort of the indices by their labels.
static void
find_members(struct work *work, const uint64_t *labels)
{
    memset(work->ends, 0, (size_t)work->groups * sizeof *work->ends);
    for (int64_t i = 0; i < work->lines.length; i++) {
        if (labels[i] < (uint64_t)work->groups - 1) {
            work->ends[labels[i] + 1]++;
        }
    }
    for (int64_t g = 1; g < work->groups; g++) {
        work->ends[g] += work->ends[g - 1];
    }
    for (int64_t i = 0; i < work->lines.length; i++) {
        if (labels[i] < (uint64_t)work->groups) {
            work->members[work->ends[labels[i]]++] = i;
        }
    }
}

static bool
take_room(tess_task *task, const tess_box *labels, struct work *work)
{
    const size_t length = (size_t)work->lines.length;
    const int64_t inner = work->lines.inner;
    const size_t turned = inner < TURNED_LINES ? (size_t)inner : TURNED_LINES;
    work->keys = task->take(task, (labels != NULL ? 4 : 3) * length * sizeof *work->keys);
    work->ends = task->take(task, (size_t)work->groups * sizeof *work->ends);
    work->rows.dtype = work->x->dtype;
    work->rows.data = task->take(task, turned * length * tess_dtype_bytes(work->x->dtype));
    if (work->keys == NULL || work->ends == NULL || work->rows.data == NULL) {
        return false;
    }
    work->ends[0] = work->lines.length;
    if (labels != NULL) {
        work->members = (int64_t *)work->keys + 3 * length;
        find_members(work, labels->data);
    }
    return true;
}

struct tsi_resources
tsi_resources_quantile(const tess_task *task)
{
    const tsi_quantile_parameters *parameters = TSI_PARAMETERS(quantile, task);
    int64_t length = 1;
    for (int a = 0; a < parameters->axes; a++) {
        length *= task->inputs[0].size[parameters->axis + a];
    }
    const int64_t lines = task->inputs[0].count / tsi_number_larger(length, 1);
    const int64_t groups =
        task->results->size[parameters->axis] / tsi_number_larger(task->inputs[1].count, 1);
    const int64_t words = (4 + tsi_number_smaller(lines, TURNED_LINES)) * length + groups;
    return (struct tsi_resources){.workspace_bytes = (uint64_t)words * sizeof(uint64_t)};
}

// Inputs: elements, shares, and perhaps a label for each place in a line. A line runs through
// `axes` axes from `axis` on. In their place the result has one axis, with the quantiles of each
// group.
tess_status
tsi_function_quantile(tess_task *task)
{
    const tsi_quantile_parameters *parameters = TSI_PARAMETERS(quantile, task);
    const tess_box *labels = task->input_count > 2 ? &task->inputs[2] : NULL;
    struct work work = {.loops = TSI_CHOSEN(tsi_ranking),
                        .x = &task->inputs[0],
                        .shares = &task->inputs[1],
                        .out = &task->results[0],
                        .method = parameters->method,
                        .skips_nan = parameters->skips_nan};
    struct tsi_function_lines made;
    if (!tsi_ordinal_lines(work.x, parameters->axis, parameters->axes, &work.lines) ||
        !tsi_ordinal_lines(work.out, parameters->axis, 1, &made) ||
        made.outer != work.lines.outer || made.inner != work.lines.inner ||
        work.shares->count == 0 || made.length % work.shares->count != 0) {
        return tsi_function_refuse(task);
    }
    work.groups = made.length / work.shares->count;
    if (labels == NULL ? work.groups != 1
                       : labels->dtype != TESS_I64 || labels->count != work.lines.length) {
        return tsi_function_refuse(task);
    }
    const tess_status status =
        tsi_quantile_rule_check(task, work.shares, work.method, work.x->dtype, work.out->dtype);
    if (status != TESS_OK || !take_room(task, labels, &work)) {
        return status;
    }
    const int64_t abreast = work.lines.inner == 1 ? work.lines.outer : work.lines.inner;
    if (labels == NULL && work.lines.length <= TSI_RANKING_SHORT_MAX && abreast >= LANES / 2) {
        measure_short_lines(&work);
        return TESS_OK;
    }
    for (int64_t outer = 0; outer < work.lines.outer; outer++) {
        measure_slab(&work, outer);
    }
    return TESS_OK;
}
