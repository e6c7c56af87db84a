// SPDX-License-Identifier: Apache-2.0
//
// Windows whose results depend on the whole line before them, as those of scipy.ndimage do: means
// by a running sum, and extremes by a queue of candidates.

#include <math.h>
#include <string.h>

#include "engine/base/saturate.h"
#include "engine/kernel/chosen.h"
#include "engine/ops/signal/sliding_kernel.h"

enum {
    COLUMNS_MAX = 256, // lines that are summed together if they lie side by side
    COLUMNS_MIN = 8,
    ROWS_MAX = 16, // the same for other lines, which are transposed
    BLOCK_ELEMENTS = 4096,
    FOLD_BYTES_MAX = 2048, // of the longest window whose elements are all compared
};

struct lines {
    const tess_box *x;
    const tess_box *result;
    const struct tsi_sliding_loops *loops;
    struct tsi_function_lines in;
    struct tsi_function_lines out;
    int64_t size;
};

static bool
open_lines(const tess_task *task, struct lines *lines)
{
    *lines = (struct lines){task->inputs, task->results, .loops = TSI_CHOSEN(&tsi_isa_sliding)};
    if (!tsi_function_lines_of(lines->x, tsi_function_axis(task), &lines->in) ||
        !tsi_function_lines_of(lines->result, tsi_function_axis(task), &lines->out)) {
        return false;
    }
    lines->size = lines->in.length - lines->out.length + 1;
    return lines->in.outer == lines->out.outer && lines->in.inner == lines->out.inner &&
           lines->size > 0 && lines->result->count > 0 && tsi_dtype_is_real((int)lines->x->dtype) &&
           tsi_dtype_is_real((int)lines->result->dtype);
}

static uint64_t
window_size(const tess_task *task)
{
    const int axis = tsi_function_axis(task);
    return (uint64_t)tsi_number_larger(task->inputs->size[axis] - task->results->size[axis] + 1, 1);
}

// The elements of a window of all lines that are summed together. Long windows get fewer lines.
static uint64_t
history_elements(uint64_t size)
{
    enum { USUAL_MAX = 1 << 16 };
    return size > USUAL_MAX ? size : tsi_number_smaller_u64(size * COLUMNS_MAX, USUAL_MAX);
}

static uint64_t
mean_workspace_bytes(const tess_task *task)
{
    const uint64_t history = tsi_saturate_multiply(history_elements(window_size(task)), 2);
    return tsi_saturate_multiply(tsi_saturate_add(history, UINT64_C(4) * BLOCK_ELEMENTS),
                                 sizeof(double));
}

struct tsi_resources
tsi_resources_line_mean(const tess_task *task)
{
    return (struct tsi_resources){.workspace_bytes =
                                      tsi_parts_workspace_bytes(task, mean_workspace_bytes(task))};
}

// Some lines of a box, with steps in bytes along a line and from one line to the next.
struct strip {
    char *data;
    tess_dtype dtype;
    int64_t lanes;
    int64_t step;
    int64_t lane_step;
};

static struct strip
strip_of(const tess_box *box, const struct tsi_function_lines *lines, int64_t outer, int64_t inner,
         int64_t lanes)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(box->dtype);
    const int64_t slab = lines->length * lines->inner;
    return (struct strip){(char *)box->data + (outer * slab + inner) * bytes, box->dtype, lanes,
                          lines->inner * bytes, lines->inner >= COLUMNS_MIN ? bytes : slab * bytes};
}

// The workspace begins with a block in the dtype of a box, a block of means, and the sums. The rest
// is the history: converted rows, of which the last `size` are needed.
static void
average_strip(const struct lines *lines, struct strip in, struct strip out, double *work)
{
    const int64_t lanes = in.lanes;
    const int64_t in_bytes = (int64_t)tess_dtype_bytes(in.dtype);
    const int64_t out_bytes = (int64_t)tess_dtype_bytes(out.dtype);
    const int64_t block = BLOCK_ELEMENTS / lanes;
    const int64_t window = lines->size * lanes;
    double *means = work + BLOCK_ELEMENTS;
    double *sums = means + BLOCK_ELEMENTS;
    double *history = sums + BLOCK_ELEMENTS;
    // The first window enters after a window of zeros.
    memset(sums, 0, (size_t)(BLOCK_ELEMENTS + window) * sizeof(double));
    double *next = history + window;
    for (int64_t done = 0, rows; done < lines->in.length; done += rows, next += rows * lanes) {
        const int64_t first = done - (lines->size - 1);
        rows = tsi_number_smaller(block, first < 0 ? -first : lines->in.length - done);
        if (next > history + 2 * window) {
            next =
                (double *)memmove(history, next - window, (size_t)window * sizeof *next) + window;
        }
        tsi_kernel_copy(rows, lanes, (size_t)in_bytes, in.dtype == TESS_F64 ? next : work,
                        lanes * in_bytes, in_bytes, in.data + done * in.step, in.step,
                        in.lane_step);
        if (in.dtype != TESS_F64) {
            tsi_kernel()->cast[in.dtype][TESS_F64](rows * lanes, next, work);
        }
        lines->loops->run(rows, lanes, lines->size, next, sums, means);
        if (first >= 0) {
            lines->loops->narrow[out.dtype](rows * lanes, work, means);
            tsi_kernel_copy(rows, lanes, (size_t)out_bytes, out.data + first * out.step, out.step,
                            out.lane_step, work, lanes * out_bytes, out_bytes);
        }
    }
}

// How many outer and inner indices a strip has. One of the two is 1.
struct strips {
    const struct lines *lines;
    int64_t outer;
    int64_t inner;
    int64_t across; // the number of strips along the inner indices
};

static void
average_strips(const void *context, struct tsi_part *part)
{
    const struct strips *strips = context;
    const struct lines *lines = strips->lines;
    for (int64_t s = part->first; s < part->end; s++) {
        const int64_t o = s / strips->across * strips->outer;
        const int64_t i = s % strips->across * strips->inner;
        const int64_t lanes = tsi_number_smaller(strips->outer, lines->in.outer - o) *
                              tsi_number_smaller(strips->inner, lines->in.inner - i);
        average_strip(lines, strip_of(lines->x, &lines->in, o, i, lanes),
                      strip_of(lines->result, &lines->out, o, i, lanes), part->workspace);
    }
}

tess_status
tsi_function_line_mean(tess_task *task)
{
    struct lines lines;
    if (!open_lines(task, &lines)) {
        return tsi_function_refuse(task);
    }
    const bool is_wide = lines.in.inner >= COLUMNS_MIN;
    const int64_t most =
        tsi_number_smaller(is_wide ? COLUMNS_MAX : ROWS_MAX,
                           (int64_t)history_elements((uint64_t)lines.size) / lines.size);
    struct strips strips = {&lines, .outer = is_wide ? 1 : most, .inner = is_wide ? most : 1};
    strips.across = (lines.in.inner - 1) / strips.inner + 1;
    const int64_t count = ((lines.in.outer - 1) / strips.outer + 1) * strips.across;
    const struct tsi_parts parts = {count, lines.x->count / count, mean_workspace_bytes(task)};
    return tsi_parts_run(task, parts, average_strips, &strips);
}

struct candidate {
    double value;
    int64_t index;
};

struct tsi_resources
tsi_resources_line_extreme(const tess_task *task)
{
    return (struct tsi_resources){
        .workspace_bytes = tsi_saturate_multiply(window_size(task), sizeof(struct candidate))};
}

static double
element_at(const tess_box *box, int64_t at)
{
    return box->dtype == TESS_F32 ? (double)((const float *)box->data)[at]
                                  : ((const double *)box->data)[at];
}

// Finds the minima of `sign` times the line that begins at `from`. A new element removes all
// candidates if it is as small as the oldest, and otherwise the newest ones that are no smaller.
static void
queue_line(const struct lines *lines, double sign, int64_t from, int64_t to, struct candidate *ring)
{
    const int64_t size = lines->size;
    int64_t oldest = 0;
    int64_t newest = 0;
    for (int64_t i = 0; i < lines->in.length; i++) {
        const double value = sign * element_at(lines->x, from + i * lines->in.inner);
        if (i > 0 && ring[oldest].index == i - size) {
            oldest = oldest + 1 < size ? oldest + 1 : 0;
        }
        if (i == 0 || value <= ring[oldest].value) {
            newest = oldest;
        } else {
            while (ring[newest].value >= value) {
                newest = (newest > 0 ? newest : size) - 1;
            }
            newest = newest + 1 < size ? newest + 1 : 0;
        }
        ring[newest] = (struct candidate){value, i};
        const int64_t at = to + (i - size + 1) * lines->in.inner;
        if (i >= size - 1 && lines->result->dtype == TESS_F32) {
            ((float *)lines->result->data)[at] = (float)(sign * ring[oldest].value);
        } else if (i >= size - 1) {
            ((double *)lines->result->data)[at] = sign * ring[oldest].value;
        }
    }
}

// Gives what the queue does for lines without NaN: the last of equal elements wins.
static void
fold_slab(const struct lines *lines, bool is_maximum, int64_t from, int64_t to, int64_t *offsets)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(lines->x->dtype);
    const struct tsi_sliding_selection selection = {lines->size, is_maximum ? lines->size - 1 : 0,
                                                    .offsets = offsets};
    const int64_t count = lines->out.length * lines->in.inner;
    for (int64_t k = 0; k < lines->size; k++) {
        offsets[k] = (lines->size - 1 - k) * lines->in.inner;
    }
    for (int64_t at = 0; at < count; at += TSI_SLIDING_RUN) {
        lines->loops->select[lines->x->dtype](&selection,
                                              tsi_number_smaller(TSI_SLIDING_RUN, count - at),
                                              (char *)lines->x->data + (from + at) * bytes,
                                              (char *)lines->result->data + (to + at) * bytes);
    }
}

// Uses the queue for all lines of a slab, or only for those that have NaN.
static void
queue_slab(const struct lines *lines, double sign, int64_t from, int64_t to, bool takes_all,
           struct candidate *ring)
{
    for (int64_t first = 0; first < lines->in.inner; first += COLUMNS_MAX) {
        const int64_t count = tsi_number_smaller(COLUMNS_MAX, lines->in.inner - first);
        bool has_nan[COLUMNS_MAX] = {false};
        for (int64_t k = 0; k < lines->in.length && !takes_all; k++) {
            for (int64_t i = 0; i < count; i++) {
                has_nan[i] |=
                    isnan(element_at(lines->x, from + k * lines->in.inner + first + i)) != 0;
            }
        }
        for (int64_t i = 0; i < count; i++) {
            if (takes_all || has_nan[i]) {
                queue_line(lines, sign, from + first + i, to + first + i, ring);
            }
        }
    }
}

tess_status
tsi_function_line_extreme(tess_task *task)
{
    struct lines lines;
    if (!open_lines(task, &lines) || lines.size < 2 || lines.x->dtype != lines.result->dtype ||
        (lines.x->dtype != TESS_F32 && lines.x->dtype != TESS_F64)) {
        return tsi_function_refuse(task);
    }
    void *work = task->take(task, tsi_resources_line_extreme(task).workspace_bytes);
    if (work == NULL) {
        return TESS_ENOMEM;
    }
    const bool is_maximum = TSI_PARAMETERS(line_extreme, task)->is_maximum;
    const int64_t bytes = (int64_t)tess_dtype_bytes(lines.x->dtype);
    const int64_t slab = lines.in.length * lines.in.inner;
    for (int64_t o = 0; o < lines.in.outer; o++) {
        const int64_t to = o * lines.out.length * lines.out.inner;
        const char *in = (const char *)lines.x->data + o * slab * bytes;
        const bool has_nan =
            (lines.loops->find_irregular(lines.x->dtype, slab, in) & TSI_SLIDING_NAN) != 0;
        const bool folds =
            lines.size * bytes <= FOLD_BYTES_MAX && !(has_nan && lines.in.inner == 1);
        if (folds) {
            fold_slab(&lines, is_maximum, o * slab, to, work);
        }
        if (has_nan || !folds) {
            queue_slab(&lines, is_maximum ? -1 : 1, o * slab, to, !folds, work);
        }
    }
    return TESS_OK;
}
