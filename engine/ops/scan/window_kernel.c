// SPDX-License-Identifier: Apache-2.0
//
// Moving windows along the lines of a box.

#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/function/rows.h"
#include "engine/kernel/kernel.h"
#include "engine/ops/scan/running_kernel.h"

// Elements are converted in strips of this many columns, and about this many at a time.
enum { STRIP = 128, CONVERTED = 8192 };

// What is made of the windows of a moving mean.
enum spread { NO_SPREAD, VARIANCE, DEVIATION };

struct lines {
    enum spread spread;
    bool rounds; // it adds floats
    struct tsi_running running;
    struct tsi_rows in;
    struct tsi_rows out;
    double *counts; // if NaN is skipped: row k has the count of numbers before row k of `in`
};

// Shifted copies of the line are combined, a part that fits the first cache at a time.
static void
move_short(const struct lines *lines, int64_t line, int64_t window)
{
    enum { PART = 1024 };
    const int64_t count = lines->out.length * lines->running.width;
    for (int64_t first = 0; first < count; first += PART) {
        const unsigned char *in = tsi_rows_at(&lines->in, line, 0) + first * lines->running.bytes;
        unsigned char *out = tsi_rows_at(&lines->out, line, 0) + first * lines->running.bytes;
        for (int64_t t = 1; t < window; t++) {
            tsi_running_pair(&lines->running, out, t == 1 ? in : out, in + t * lines->in.bytes,
                             tsi_number_smaller(PART, count - first));
        }
    }
}

// Scans `count` rows in the direction `step`. Floats are added in nested segments whose sums are
// then lifted, so that rounding errors grow with the logarithm of the window.
static void
scan_block(const struct lines *lines, unsigned char *out, const unsigned char *in, int64_t step,
           int64_t count)
{
    enum { FAN_IN = 32 };
    const int64_t row = step * lines->in.bytes;
    if (!lines->rounds || count <= FAN_IN) {
        tsi_running_scan(&lines->running, out, row, in, row, count, NULL);
        return;
    }
    int64_t segment = FAN_IN;
    while (segment <= (count - 1) / FAN_IN) {
        segment *= FAN_IN;
    }
    for (int64_t done = 0; done < count; done += segment) {
        const int64_t rows = tsi_number_smaller(segment, count - done);
        unsigned char *first = out + done * row;
        scan_block(lines, first, in + done * row, step, rows);
        if (done > 0) {
            tsi_running_lift(&lines->running, step > 0 ? first : first + (rows - 1) * row,
                             lines->in.bytes, first - row, rows);
        }
    }
}

// By van Herk, and Gil and Werman: in blocks as long as a window, each window is the end of one and
// the beginning of the next. Nothing is subtracted, so errors and NaN do not outlast their window.
// The first block begins at row `block`, which is 0 or before it. `work` has two lines of a window.
static void
move_long(const struct lines *lines, int64_t line, int64_t block, const struct tsi_rows *work)
{
    const struct tsi_running *running = &lines->running;
    const int64_t window = work->length;
    for (; block < lines->out.length; block += window) {
        int64_t first = tsi_number_larger(-block, 0);
        const int64_t end = tsi_number_smaller(window, lines->out.length - block);
        scan_block(lines, tsi_rows_at(work, 0, window - 1),
                   tsi_rows_at(&lines->in, line, block + window - 1), -1, window - first);
        if (first == 0) {
            memcpy(tsi_rows_at(&lines->out, line, block), work->data, (size_t)work->bytes);
            first = 1;
        }
        if (first < end) {
            scan_block(lines, tsi_rows_at(work, 1, 1),
                       tsi_rows_at(&lines->in, line, block + window), 1, end - 1);
            tsi_running_pair(running, tsi_rows_at(&lines->out, line, block + first),
                             tsi_rows_at(work, 0, first), tsi_rows_at(work, 1, first),
                             (end - first) * running->width);
        }
    }
}

// A reduction starts at +0, so a sum is never −0.
static void
finish_sums(double *sums, int64_t count, double divisor)
{
    if (divisor == 1) {
        for (int64_t i = 0; i < count; i++) {
            sums[i] += 0.0;
        }
        return;
    }
    double divisors[STRIP];
    for (int64_t i = 0; i < STRIP; i++) {
        divisors[i] = divisor;
    }
    for (int64_t first = 0; first < count; first += STRIP) {
        const int64_t part = tsi_number_smaller(STRIP, count - first);
        finish_sums(sums + first, part, 1);
        tsi_kernel()->map[TSI_OP_DIVIDE][TESS_F64](part, sums + first, sums + first, divisors,
                                                   NULL);
    }
}

struct moving {
    int op;
    int64_t min_count; // of numbers in a window; 0 if NaN is not skipped
    tess_dtype dtype;  // in which it computes
    bool converts;
    int64_t window;
    int64_t width;
    int64_t strip; // columns that are converted at a time
    int64_t rows;  // of the result that are made at a time: whole blocks
};

static struct moving
plan_moving(const tess_task *task, int op, int64_t min_count)
{
    const tess_box *in = task->inputs;
    const tess_box *out = task->results;
    const int axis = tsi_function_axis(task);
    struct moving moving = {op, min_count, out->dtype, false, 1, 1, 1, 1};
    const bool is_finished_wide = op == TSI_RUNNING_MEAN || min_count > 0;
    if (is_finished_wide || (moving.op == TSI_RUNNING_SUM && out->dtype == TESS_F32)) {
        moving.dtype = TESS_F64;
    }
    moving.converts = in->dtype != moving.dtype || out->dtype != moving.dtype || is_finished_wide;
    moving.window = tsi_number_larger(in->size[axis] - out->size[axis] + 1, 1);
    for (int a = axis + 1; a < in->ndim; a++) {
        moving.width = tsi_saturate_multiply_i64(moving.width, in->size[a]);
    }
    moving.strip = tsi_number_larger(tsi_number_smaller(moving.width, STRIP), 1);
    moving.rows =
        tsi_saturate_multiply_i64(CONVERTED / moving.strip / moving.window + 2, moving.window);
    return moving;
}

// The bound for converted rows holds for narrower boxes too, which take more rows at a time.
static struct tsi_resources
find_resources(struct moving moving)
{
    const bool counts = moving.min_count > 0;
    const uint64_t row = (uint64_t)(moving.converts ? moving.strip : moving.width);
    const uint64_t window = tsi_saturate_multiply((uint64_t)moving.window, row);
    const uint64_t elements = moving.converts
                                  ? tsi_saturate_add(tsi_saturate_multiply(window, counts ? 10 : 7),
                                                     (uint64_t)(counts ? 3 : 2) * CONVERTED)
                                  : tsi_saturate_multiply(window, 2);
    return (struct tsi_resources){
        .workspace_bytes = tsi_saturate_multiply(elements, tess_dtype_bytes(moving.dtype))};
}

struct tsi_resources
tsi_resources_moving(const tess_task *task)
{
    return find_resources(plan_moving(task, TSI_PARAMETERS(moving, task)->op, 0));
}

struct tsi_resources
tsi_resources_moving_numbers(const tess_task *task)
{
    return find_resources(plan_moving(task, TSI_PARAMETERS(moving_numbers, task)->op, 1));
}

struct tsi_resources
tsi_resources_moving_variance(const tess_task *task)
{
    return find_resources(plan_moving(task, TSI_RUNNING_MEAN, 1));
}

// Counts the numbers of a converted line, and replaces NaN by the identity of the operation.
static void
count_numbers(const struct moving *moving, const struct lines *lines)
{
    const double identity = moving->op == TSI_RUNNING_MIN   ? INFINITY
                            : moving->op == TSI_RUNNING_MAX ? -INFINITY
                                                            : 0;
    const int64_t width = lines->running.width;
    const int64_t count = lines->in.length * width;
    double *values = (void *)lines->in.data;
    double *counts = memset(lines->counts, 0, (size_t)lines->in.bytes);
    for (int64_t i = 0; i < count; i++) {
        const double value = values[i];
        counts[width + i] = isnan(value) ? 0 : 1;
        values[i] = isnan(value) ? identity : value;
    }
    struct tsi_running sum;
    unsigned char *rows = (void *)(counts + width);
    (void)tsi_running_find(TSI_RUNNING_SUM, TESS_F64, width, &sum);
    tsi_running_scan(&sum, rows, lines->in.bytes, rows, lines->in.bytes, lines->in.length,
                     (void *)counts);
}

enum { SPREAD_LANES = 8 };

// Replaces up to SPREAD_LANES sums by the sums of the squared deviations from their means.
static inline __attribute__((always_inline)) void
sum_deviations(const struct lines *lines, int64_t window, int64_t first, int lanes)
{
    const int64_t width = lines->running.width;
    const double *values = (const double *)(void *)lines->in.data + first;
    const double *counts = lines->counts + first;
    double *out = (double *)(void *)lines->out.data + first;
    double means[SPREAD_LANES];
    double sums[SPREAD_LANES] = {0};
    for (int i = 0; i < lanes; i++) {
        means[i] = out[i] / (counts[window * width + i] - counts[i]);
    }
    for (int64_t t = 0; t < window; t++, values += width, counts += width) {
        for (int i = 0; i < lanes; i++) {
            const double deviation = (values[i] - means[i]) * (counts[width + i] - counts[i]);
            sums[i] += deviation * deviation;
        }
    }
    memcpy(out, sums, (size_t)lanes * sizeof *sums);
}

// Each window is read again, because a running sum of squares would lose digits.
static void
sum_all_deviations(const struct lines *lines, int64_t window)
{
    const int64_t count = lines->out.length * lines->running.width;
    int64_t first = 0;
    for (; first + SPREAD_LANES <= count; first += SPREAD_LANES) {
        sum_deviations(lines, window, first, SPREAD_LANES);
    }
    for (; first < count; first++) {
        sum_deviations(lines, window, first, 1);
    }
}

// Divides means by their counts, and makes results of too few numbers NaN. Overwrites the input.
static void
apply_counts(const struct moving *moving, const struct lines *lines)
{
    const int64_t count = lines->out.length * lines->running.width;
    const double least = (double)moving->min_count;
    const double *ends = lines->counts + moving->window * lines->running.width;
    double *numbers = (void *)lines->in.data;
    double *out = (void *)lines->out.data;
    tsi_kernel()->map[TSI_OP_SUBTRACT][TESS_F64](count, numbers, ends, lines->counts, NULL);
    if (moving->op == TSI_RUNNING_MEAN) {
        tsi_kernel()->map[TSI_OP_DIVIDE][TESS_F64](count, out, out, numbers, NULL);
    }
    if (lines->spread == DEVIATION) {
        tsi_kernel()->map[TSI_OP_SQRT][TESS_F64](count, out, out, NULL, NULL);
    }
    for (int64_t i = 0; i < count; i++) {
        out[i] = numbers[i] < least ? (double)NAN : out[i];
    }
}

// Makes line `line`, whose first result has the index `start` in the array.
static void
move_line(const struct moving *moving, const struct lines *lines, int64_t line, uint64_t start,
          void *memory)
{
    enum { SHORT_MAX = 12 };
    const struct tsi_rows work = {memory, 2, moving->window, lines->in.bytes};
    const bool skips_nan = lines->counts != NULL;
    if (skips_nan) {
        count_numbers(moving, lines);
    }
    if (moving->window <= SHORT_MAX) {
        move_short(lines, line, moving->window);
    } else {
        move_long(lines, line, -(int64_t)(start % (uint64_t)moving->window), &work);
    }
    if (lines->rounds && moving->dtype == TESS_F64) {
        finish_sums((void *)tsi_rows_at(&lines->out, line, 0),
                    lines->out.length * lines->running.width,
                    moving->op == TSI_RUNNING_MEAN && !skips_nan ? (double)moving->window : 1);
    }
    if (skips_nan && lines->spread != NO_SPREAD) {
        sum_all_deviations(lines, moving->window);
    }
    if (skips_nan) {
        apply_counts(moving, lines);
    }
}

static bool
open_lines(const struct moving *moving, int64_t width, struct lines *lines)
{
    const int op = moving->op == TSI_RUNNING_MEAN ? TSI_RUNNING_SUM : moving->op;
    lines->rounds =
        op == TSI_RUNNING_SUM && tsi_dtype_kind(tsi_dtype_part(moving->dtype)) == TSI_KIND_FLOAT;
    lines->in.bytes = lines->out.bytes = width * (int64_t)tess_dtype_bytes(moving->dtype);
    return tsi_running_find(op, moving->dtype, width, &lines->running);
}

// Steps count elements.
static void
convert(int64_t rows, int64_t columns, tess_dtype to, unsigned char *out, int64_t out_step,
        tess_dtype from, const unsigned char *in, int64_t in_step)
{
    const bool is_span = out_step == columns && in_step == columns;
    const int64_t count = is_span ? rows * columns : columns;
    for (int64_t i = 0; i < (is_span ? 1 : rows); i++) {
        unsigned char *target = out + i * out_step * (int64_t)tess_dtype_bytes(to);
        const unsigned char *source = in + i * in_step * (int64_t)tess_dtype_bytes(from);
        if (from == to) {
            memcpy(target, source, (size_t)count * tess_dtype_bytes(to));
        } else {
            tsi_kernel()->cast[from][to](count, target, source);
        }
    }
}

// Makes some columns of a line, a few blocks at a time, so that no wider copy of a box is needed.
static void
move_strip(const tess_task *task, const struct moving *moving, struct lines *lines, int64_t line,
           int64_t column, void *work)
{
    const tess_box *in = task->inputs;
    const tess_box *out = task->results;
    const int axis = tsi_function_axis(task);
    const int64_t width = lines->running.width;
    for (int64_t done = 0; done < out->size[axis]; done += lines->out.length) {
        const uint64_t start = (uint64_t)out->start[axis] + (uint64_t)done;
        lines->out.length = tsi_number_smaller(
            moving->rows - (int64_t)(start % (uint64_t)moving->window), out->size[axis] - done);
        lines->in.length = lines->out.length + moving->window - 1;
        const int64_t from = (line * in->size[axis] + done) * moving->width + column;
        const int64_t to = (line * out->size[axis] + done) * moving->width + column;
        convert(lines->in.length, width, moving->dtype, lines->in.data, width, in->dtype,
                (unsigned char *)in->data + from * (int64_t)tess_dtype_bytes(in->dtype),
                moving->width);
        move_line(moving, lines, 0, start, work);
        convert(lines->out.length, width, out->dtype,
                (unsigned char *)out->data + to * (int64_t)tess_dtype_bytes(out->dtype),
                moving->width, moving->dtype, lines->out.data, width);
    }
}

static bool
has_windows(const tess_task *task, struct tsi_function_lines *out)
{
    struct tsi_function_lines in;
    return tsi_function_lines_of(task->inputs, tsi_function_axis(task), &in) &&
           tsi_function_lines_of(task->results, tsi_function_axis(task), out) &&
           in.outer == out->outer && in.inner == out->inner && in.length > out->length &&
           task->results->count > 0;
}

// The input is longer than the result by a window less one, and may have another real dtype. Blocks
// lie where they do in the array, so sums have the same bits for any chunking.
static tess_status
move_box(tess_task *task, int op, int64_t min_count, enum spread spread)
{
    const tess_box *in = task->inputs;
    const tess_box *out = task->results;
    struct tsi_function_lines box;
    struct lines lines = {.spread = spread};
    if (!has_windows(task, &box)) {
        return tsi_function_refuse(task);
    }
    const struct moving moving = plan_moving(task, op, min_count);
    if (!open_lines(&moving, moving.converts ? moving.strip : moving.width, &lines) ||
        (moving.converts &&
         !(tsi_dtype_is_real((int)in->dtype) && tsi_dtype_is_real((int)out->dtype)))) {
        return tsi_function_refuse(task);
    }
    const int64_t row = lines.in.bytes;
    void *work = task->take(task, (size_t)(2 * moving.window * row));
    lines.in = (struct tsi_rows){in->data, box.outer, box.length + moving.window - 1, row};
    lines.out = (struct tsi_rows){out->data, box.outer, box.length, row};
    if (moving.converts) {
        lines.in.data = task->take(task, (size_t)((moving.rows + moving.window) * row));
        lines.out.data = task->take(task, (size_t)(moving.rows * row));
    }
    if (min_count > 0) {
        lines.counts = task->take(task, (size_t)((moving.rows + moving.window) * row));
    }
    const bool has_memory = work != NULL && lines.in.data != NULL && lines.out.data != NULL &&
                            (min_count == 0 || lines.counts != NULL);
    for (int64_t o = 0; o < box.outer && has_memory; o++) {
        if (!moving.converts) {
            move_line(&moving, &lines, o, (uint64_t)out->start[tsi_function_axis(task)], work);
        }
        for (int64_t column = 0; column < box.inner && moving.converts; column += STRIP) {
            (void)open_lines(&moving, tsi_number_smaller(STRIP, box.inner - column), &lines);
            move_strip(task, &moving, &lines, o, column, work);
        }
    }
    return TESS_OK;
}

tess_status
tsi_function_moving(tess_task *task)
{
    return move_box(task, TSI_PARAMETERS(moving, task)->op, 0, NO_SPREAD);
}

tess_status
tsi_function_moving_numbers(tess_task *task)
{
    const tsi_moving_numbers_parameters *given = TSI_PARAMETERS(moving_numbers, task);
    return given->min_count > 0 ? move_box(task, given->op, given->min_count, NO_SPREAD)
                                : tsi_function_refuse(task);
}

tess_status
tsi_function_moving_variance(tess_task *task)
{
    const tsi_moving_variance_parameters *given = TSI_PARAMETERS(moving_variance, task);
    return given->min_count > 0 ? move_box(task, TSI_RUNNING_MEAN, given->min_count,
                                           given->is_root ? DEVIATION : VARIANCE)
                                : tsi_function_refuse(task);
}

// The result has one more axis behind `axis`, along which each window of the input lies.
tess_status
tsi_function_windows(tess_task *task)
{
    const int axis = tsi_function_axis(task);
    const tess_box *result = &task->results[0];
    struct tsi_function_lines in;
    struct tsi_function_lines out;
    if (!tsi_function_lines_of(&task->inputs[0], axis, &in) ||
        !tsi_function_lines_of(result, axis, &out) || task->inputs[0].dtype != result->dtype ||
        in.outer != out.outer || in.length < out.length ||
        out.inner != (in.length - out.length + 1) * in.inner) {
        return tsi_function_refuse(task);
    }
    const int64_t bytes = (int64_t)tess_dtype_bytes(result->dtype);
    const struct tsi_rows from = {task->inputs[0].data, in.outer, in.length, in.inner * bytes};
    const struct tsi_rows to = {result->data, out.outer, out.length, out.inner * bytes};
    for (int64_t o = 0; o < out.outer; o++) {
        for (int64_t k = 0; k < out.length; k++) {
            memcpy(tsi_rows_at(&to, o, k), tsi_rows_at(&from, o, k), (size_t)to.bytes);
        }
    }
    return TESS_OK;
}
