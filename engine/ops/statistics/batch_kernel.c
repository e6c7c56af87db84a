// SPDX-License-Identifier: Apache-2.0
//
// Series are taken in groups of neighbours. Contiguous series are used in place. Others are
// transposed through the workspace a group at a time, which uses whole cache lines.

#include "engine/ops/statistics/batch_kernel.h"

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/function/parts.h"
#include "engine/kernel/kernel.h"

enum { GROUP_MAX = 16, GROUP_ELEMENTS_MAX = 1 << 16, ELEMENT_NS = 4 };

struct loop {
    const tess_task *task;
    tsi_batch_group_function *function;
    const void *context;
    int axis;
    int across;     // the axis along which a group extends, or −1 for a single series
    int64_t width;  // the size of that axis
    int64_t size;   // the series of a full group
    int64_t groups; // along that axis
};

// The context of run_series().
struct series_loop {
    const tess_task *task;
    tsi_batch_function *function;
    int64_t buffer_words; // for one box
};

int64_t
tsi_batch_length(const tess_task *task, const tess_box *box)
{
    const int axis = tsi_function_axis(task);
    return axis >= 0 && axis < box->ndim ? box->size[axis] : 0;
}

bool
tsi_batch_has_one_length(const tess_task *task, int first, int end)
{
    for (int i = first + 1; i < end; i++) {
        if (tsi_batch_length(task, &task->inputs[i]) !=
            tsi_batch_length(task, &task->inputs[first])) {
            return false;
        }
    }
    return true;
}

bool
tsi_batch_has_mask(const tess_task *task, int mask, int first, int end)
{
    return task->inputs[mask].dtype == TESS_BOOL && tsi_batch_has_one_length(task, first, end) &&
           tsi_batch_length(task, &task->inputs[mask]) ==
               tsi_batch_length(task, &task->inputs[first]);
}

static int64_t
longest_series(const tess_task *task, int inputs)
{
    int64_t length = tsi_batch_length(task, task->results);
    for (int i = 0; i < inputs && i < task->input_count; i++) {
        length = tsi_number_larger(length, tsi_batch_length(task, &task->inputs[i]));
    }
    return length;
}

static int64_t
buffer_words(const tess_task *task, int64_t length)
{
    struct tsi_function_lines lines;
    if (!tsi_function_lines_of(task->results, tsi_function_axis(task), &lines) ||
        lines.inner == 1) {
        return 0;
    }
    return length > GROUP_ELEMENTS_MAX ? length
                                       : tsi_number_smaller(GROUP_MAX * length, GROUP_ELEMENTS_MAX);
}

static uint64_t
measure_workspace(const tess_task *task, int64_t length, int inputs, int words)
{
    return tsi_saturate_add(
        tsi_saturate_multiply((uint64_t)buffer_words(task, length),
                              (size_t)(inputs + 1) * sizeof(double)),
        tsi_saturate_multiply((uint64_t)length, (size_t)words * sizeof(double)));
}

struct tsi_resources
tsi_batch_resources(const tess_task *largest, int inputs, int words)
{
    const int64_t length = longest_series(largest, inputs > 1 ? 2 : 1);
    const uint64_t bytes = measure_workspace(largest, length, inputs, words);
    return (struct tsi_resources){.workspace_bytes = tsi_parts_workspace_bytes(largest, bytes)};
}

// Returns the group whose first series is at `index`.
static struct tsi_batch_group
find_group(const struct loop *loop, const tess_box *box, const int64_t *index)
{
    const struct tsi_function_task *own = (const struct tsi_function_task *)loop->task;
    const int64_t *given = box == own->task.inputs    ? own->input_strides
                           : box == own->task.results ? own->result_strides
                                                      : NULL;
    int64_t strides[TESS_NDIM_MAX];
    tsi_function_strides(box, given, strides);
    struct tsi_batch_group group = {box->data, 0, strides[loop->axis]};
    for (int a = 0; a < box->ndim; a++) {
        if (box->size[a] > 1) {
            group.data += index[a] * strides[a];
            group.series_step = a == loop->across ? strides[a] : group.series_step;
        }
    }
    return group;
}

// Returns `group` if its series are contiguous, and otherwise room for them in `buffer`.
static struct tsi_batch_group
make_contiguous(struct tsi_batch_group group, tess_dtype dtype, int64_t length, void *buffer)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(dtype);
    return group.element_step == bytes ? group
                                       : (struct tsi_batch_group){buffer, length * bytes, bytes};
}

static void
copy_group(struct tsi_batch_group to, struct tsi_batch_group from, tess_dtype dtype, int64_t count,
           int64_t length)
{
    if (to.data != from.data) {
        tsi_kernel_copy(count, length, tess_dtype_bytes(dtype), to.data, to.series_step,
                        to.element_step, from.data, from.series_step, from.element_step);
    }
}

static void
run_series(const void *context, const struct tsi_batch_group *given, struct tsi_batch_group result,
           int64_t count, void *workspace)
{
    const struct series_loop *loop = context;
    const tess_task *task = loop->task;
    const int axis = tsi_function_axis(task);
    double *buffer = workspace;
    struct tsi_batch_series series[TESS_INPUTS_MAX];
    struct tsi_batch_group inputs[TESS_INPUTS_MAX];
    const int input_count = task->input_count;
    for (int i = 0; i < input_count; i++, buffer += loop->buffer_words) {
        const tess_box *box = &task->inputs[i];
        series[i] = (struct tsi_batch_series){box->dtype, box->size[axis], NULL};
        inputs[i] = make_contiguous(given[i], box->dtype, series[i].length, buffer);
        copy_group(inputs[i], given[i], box->dtype, count, series[i].length);
    }
    const int64_t length = task->results->size[axis];
    const struct tsi_batch_group out = make_contiguous(result, TESS_F64, length, buffer);
    for (int64_t s = 0; s < count; s++) {
        for (int i = 0; i < input_count; i++) {
            series[i].data = inputs[i].data + s * inputs[i].series_step;
        }
        loop->function(task, series, (void *)(out.data + s * out.series_step),
                       buffer + loop->buffer_words);
    }
    copy_group(result, out, TESS_F64, count, length);
}

static void
run_groups(const void *context, struct tsi_part *part)
{
    const struct loop *loop = context;
    const tess_box *result = loop->task->results;
    int64_t index[TESS_NDIM_MAX] = {0};
    struct tsi_batch_group inputs[TESS_INPUTS_MAX];
    for (int64_t g = part->first; g < part->end;) {
        int64_t first = g % loop->groups * loop->size;
        int64_t rest = g / loop->groups;
        for (int a = result->ndim - 1; a >= 0; a--) {
            if (a == loop->across) {
                index[a] = first;
            } else if (a != loop->axis) {
                index[a] = rest % result->size[a];
                rest /= result->size[a];
            }
        }
        for (int i = 0; i < loop->task->input_count; i++) {
            inputs[i] = find_group(loop, &loop->task->inputs[i], index);
        }
        struct tsi_batch_group out = find_group(loop, result, index);
        for (; first < loop->width && g < part->end; first += loop->size, g++) {
            const int64_t count = tsi_number_smaller(loop->size, loop->width - first);
            loop->function(loop->context, inputs, out, count, part->workspace);
            for (int i = 0; i < loop->task->input_count; i++) {
                inputs[i].data += count * inputs[i].series_step;
            }
            out.data += count * out.series_step;
        }
    }
}

static bool
has_valid_boxes(const tess_task *task, int axis)
{
    const tess_box *result = task->results;
    bool is_valid =
        result->dtype == TESS_F64 && result->count > 0 && axis >= 0 && axis < result->ndim;
    for (const tess_box *box = task->inputs; is_valid && box < task->inputs + task->input_count;
         box++) {
        is_valid =
            tsi_dtype_is_real((int)box->dtype) && box->ndim == result->ndim && box->count > 0;
        for (int a = 0; is_valid && a < box->ndim; a++) {
            is_valid = a == axis || box->size[a] == 1 || box->size[a] == result->size[a];
        }
    }
    return is_valid;
}

tess_status
tsi_batch_run_groups(tess_task *task, tsi_batch_group_function *function, const void *context,
                     int64_t size, uint64_t workspace_bytes)
{
    const tess_box *result = task->results;
    struct loop loop = {task,         function,   context,     tsi_function_axis(task),
                        .across = -1, .width = 1, .size = size};
    if (!has_valid_boxes(task, loop.axis)) {
        return tsi_function_refuse(task);
    }
    // Groups lie along the last axis that fills half of one, or else along the longest.
    for (int a = 0; a < result->ndim; a++) {
        if (a != loop.axis && (2 * result->size[a] >= size || result->size[a] > loop.width)) {
            loop.across = a;
            loop.width = result->size[a];
        }
    }
    loop.groups = (loop.width - 1) / size + 1;
    const int64_t count = result->count / result->size[loop.axis] / loop.width * loop.groups;
    const int64_t group_ns = size * longest_series(task, task->input_count) * ELEMENT_NS;
    return tsi_parts_run(task, (struct tsi_parts){count, group_ns, workspace_bytes}, run_groups,
                         &loop);
}

tess_status
tsi_batch_run(tess_task *task, tsi_batch_function *function, int words)
{
    const int64_t length = tsi_number_larger(longest_series(task, task->input_count), 1);
    const struct series_loop loop = {task, function, buffer_words(task, length)};
    const int64_t size =
        tsi_number_larger(tsi_number_smaller(GROUP_ELEMENTS_MAX / length, GROUP_MAX), 1);
    return tsi_batch_run_groups(task, run_series, &loop, size,
                                measure_workspace(task, length, task->input_count, words));
}

int64_t
tsi_batch_read(const struct tsi_batch_series *series, const uint8_t *mask, double *out)
{
    const int64_t length = series->length;
    tsi_kernel()->cast[series->dtype][TESS_F64](length, out, series->data);
    const uint8_t *gap = mask != NULL ? memchr(mask, 0, (size_t)length) : NULL;
    int64_t count = gap != NULL ? gap - mask : length;
    for (int64_t i = count; gap != NULL && i < length; i++) {
        out[count] = out[i];
        count += mask[i] != 0;
    }
    return count;
}
