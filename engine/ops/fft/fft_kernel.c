// SPDX-License-Identifier: Apache-2.0
//
// Fourier transforms of the lines of a box, and the roots of unity that join those of many boxes to
// one long transform.

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/function/parts.h"
#include "engine/kernel/fft_plan.h"

#define ORDER_MAX ((int64_t)1 << 59)

enum { ELEMENT_NS = 6 };

// Threads share the lines in groups that fill the lanes of registers.
struct groups {
    const tess_task *task;
    int64_t inner;
    int64_t lines; // of all groups
    int64_t size;
};

static bool
is_complex(const tess_box *box)
{
    return box->dtype == TESS_C64 || box->dtype == TESS_C128;
}

static struct tsi_fft
transform_of(const tess_task *task)
{
    const tsi_fft_parameters *parameters = TSI_PARAMETERS(fft, task);
    const tess_box *samples = parameters->is_inverse ? task->results : task->inputs;
    return (struct tsi_fft){
        .part = tsi_dtype_part(samples->dtype),
        .length = samples->size[parameters->axis],
        .is_real = !is_complex(samples),
        .is_inverse = parameters->is_inverse,
        .scale = parameters->scale,
    };
}

struct tsi_resources
tsi_resources_fft(const tess_task *task)
{
    const struct tsi_fft fft = transform_of(task);
    struct tsi_function_lines lines = {1, 1, 1};
    (void)tsi_function_lines_of(task->results, TSI_PARAMETERS(fft, task)->axis, &lines);
    return (struct tsi_resources){
        .workspace_bytes =
            tsi_parts_workspace_bytes(task, tsi_fft_workspace_bytes(&fft, lines.inner)),
        .cost_ns = tsi_saturate_multiply((uint64_t)task->results->count, ELEMENT_NS)};
}

static void
transform_groups(const void *context, struct tsi_part *part)
{
    const struct groups *groups = context;
    const struct tsi_fft fft = transform_of(groups->task);
    struct tsi_fft_work work;
    tsi_fft_prepare(&work, &fft, groups->inner, part->workspace);
    do {
        tsi_fft_run(&work, part->first * groups->size,
                    tsi_number_smaller(part->end * groups->size, groups->lines),
                    groups->task->inputs->data, groups->task->results->data);
    } while (tsi_parts_next(part));
}

// The samples may be real.
tess_status
tsi_function_fft(tess_task *task)
{
    const int axis = tsi_function_axis(task);
    const bool is_inverse = TSI_PARAMETERS(fft, task)->is_inverse;
    const tess_box *samples = is_inverse ? task->results : task->inputs;
    const tess_box *spectra = is_inverse ? task->inputs : task->results;
    struct tsi_function_lines lines;
    struct tsi_function_lines other;
    if (samples->count == 0 || !is_complex(spectra) ||
        tsi_dtype_part(samples->dtype) != tsi_dtype_part(spectra->dtype) ||
        !tsi_function_lines_of(samples, axis, &lines) ||
        !tsi_function_lines_of(spectra, axis, &other) || other.outer != lines.outer ||
        other.inner != lines.inner ||
        other.length != (is_complex(samples) ? lines.length : lines.length / 2 + 1)) {
        return tsi_function_refuse(task);
    }
    const struct tsi_fft fft = transform_of(task);
    const bool is_alone = lines.inner == 1 && lines.length / 2 > TSI_FFT_SHORT_MAX;
    const int64_t size =
        is_alone ? 1 : TSI_FFT_ACROSS_BYTES / (int64_t)tess_dtype_bytes(spectra->dtype);
    const struct groups groups = {task, lines.inner, lines.outer * lines.inner, size};
    const struct tsi_parts parts = {(groups.lines - 1) / size + 1, size * lines.length * ELEMENT_NS,
                                    tsi_fft_workspace_bytes(&fft, lines.inner)};
    return tsi_parts_run(task, parts, transform_groups, &groups);
}

static struct tsi_fft_root
times(struct tsi_fft_root a, struct tsi_fft_root b)
{
    return (struct tsi_fft_root){a.real * b.real - a.imaginary * b.imaginary,
                                 a.real * b.imaginary + a.imaginary * b.real};
}

static void
turn_element(const tess_task *task, int64_t at, struct tsi_fft_root root)
{
    if (task->inputs->dtype == TESS_C64) {
        const float *from = (const float *)task->inputs->data + 2 * at;
        float *to = (float *)task->results->data + 2 * at;
        const struct tsi_fft_root product = times((struct tsi_fft_root){from[0], from[1]}, root);
        to[0] = (float)product.real;
        to[1] = (float)product.imaginary;
    } else {
        const struct tsi_fft_root *from = task->inputs->data;
        ((struct tsi_fft_root *)task->results->data)[at] = times(from[at], root);
    }
}

// Whether the input and the result are complex alike, and have `axes` last axes with sound places.
static bool
can_turn(const tess_task *task, int axes)
{
    const tess_box *box = task->results;
    const int64_t order = TSI_PARAMETERS(fft_twiddle, task)->order;
    bool can = is_complex(box) && box->dtype == task->inputs->dtype &&
               box->count == task->inputs->count && box->ndim >= axes && order > 0 &&
               order <= ORDER_MAX;
    for (int a = box->ndim - axes; can && a < box->ndim; a++) {
        can = box->start[a] >= 0 && box->start[a] <= ORDER_MAX;
    }
    return can;
}

// Root number j·k.  It is conjugated for the inverse.
static struct tsi_fft_root
root_of(const tess_task *task, int64_t j, int64_t k)
{
    const int64_t order = TSI_PARAMETERS(fft_twiddle, task)->order;
    struct tsi_fft_root root = tsi_fft_root(tsi_fft_product_modulo(j, k, order), order);
    root.imaginary =
        TSI_PARAMETERS(fft_twiddle, task)->is_inverse ? -root.imaginary : root.imaginary;
    return root;
}

// Element (j, k) of the last two axes times root j·k, which is the product of two that many share.
tess_status
tsi_function_fft_twiddle(tess_task *task)
{
    enum { KIN = 32 };
    if (!can_turn(task, 2)) {
        return tsi_function_refuse(task);
    }
    const tess_box *box = task->results;
    const int64_t *start = &box->start[box->ndim - 2];
    const int64_t *size = &box->size[box->ndim - 2];
    for (int64_t row = 0; row * size[1] < box->count; row++) {
        const int64_t j = start[0] + row % size[0];
        struct tsi_fft_root fine[KIN];
        struct tsi_fft_root coarse = {1, 0};
        for (int k = 0; k < KIN; k++) {
            fine[k] = root_of(task, j, k);
        }
        for (int64_t k = 0; k < size[1]; k++) {
            coarse = k % KIN == 0 ? root_of(task, j, start[1] + k) : coarse;
            turn_element(task, row * size[1] + k, times(coarse, fine[k % KIN]));
        }
    }
    return TESS_OK;
}

// Element k of the last axis times root k².
tess_status
tsi_function_fft_chirp(tess_task *task)
{
    if (!can_turn(task, 1)) {
        return tsi_function_refuse(task);
    }
    const tess_box *box = task->results;
    for (int64_t at = 0; at < box->count; at++) {
        const int64_t k = box->start[box->ndim - 1] + at % box->size[box->ndim - 1];
        turn_element(task, at, root_of(task, k, k));
    }
    return TESS_OK;
}
