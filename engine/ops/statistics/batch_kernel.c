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

enum { GROUP_MAX = 16, GROUP_ELEMENTS_MAX = 1 << 16, WORD_NS = 2 };

struct loop {
    const tess_task *task;
    tsi_batch_function *function;
    int axis;
    int across;           // the axis along which a group extends, or −1 for a single series
    int64_t width;        // the size of that axis
    int64_t size;         // the series of a full group
    int64_t groups;       // along that axis
    int64_t buffer_words; // for one box
};

// The series of a group in one box. Steps are in bytes.
struct group {
    char *data;
    int64_t series_step;
    int64_t element_step;
};

int64_t
tsi_batch_length(const tess_task *task, const tess_box *box)
{
    const int axis = tsi_function_axis(task);
    return axis >= 0 && axis < box->ndim ? box->size[axis] : 0;
}

bool
tsi_batch_has_mask(const tess_task *task, int mask, int first, int end)
{
    for (int i = first; i < end; i++) {
        if (tsi_batch_length(task, &task->inputs[i]) !=
            tsi_batch_length(task, &task->inputs[mask])) {
            return false;
        }
    }
    return task->inputs[mask].dtype == TESS_BOOL;
}

static int64_t
longest_series(const tess_task *task, int inputs)
{
    int64_t length = tsi_batch_length(task, task->results);
    for (int i = 0; i < inputs; i++) {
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
workspace_bytes(const tess_task *task, int64_t length, int inputs, int words)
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
    const uint64_t bytes = workspace_bytes(largest, length, inputs, words);
    return (struct tsi_resources){.workspace_bytes = tsi_parts_workspace_bytes(largest, bytes)};
}

// Returns the group whose first series is at `index`.
static struct group
find_group(const struct loop *loop, const tess_box *box, const int64_t *index)
{
    struct group group = {box->data, 0, 0};
    int64_t step = (int64_t)tess_dtype_bytes(box->dtype);
    for (int a = box->ndim - 1; a >= 0; step *= box->size[a--]) {
        if (a == loop->axis) {
            group.element_step = step;
        } else if (box->size[a] > 1) {
            group.data += index[a] * step;
            group.series_step = a == loop->across ? step : group.series_step;
        }
    }
    return group;
}

// Returns `group` if its series are contiguous, and otherwise room for them in `buffer`.
static struct group
make_contiguous(struct group group, tess_dtype dtype, int64_t length, void *buffer)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(dtype);
    return group.element_step == bytes ? group : (struct group){buffer, length * bytes, bytes};
}

static void
copy_group(struct group to, struct group from, tess_dtype dtype, int64_t count, int64_t length)
{
    if (to.data != from.data) {
        tsi_kernel_copy(count, length, tess_dtype_bytes(dtype), to.data, to.series_step,
                        to.element_step, from.data, from.series_step, from.element_step);
    }
}

static void
run_group(const struct loop *loop, const int64_t *index, int64_t count, double *buffer)
{
    const tess_task *task = loop->task;
    struct tsi_batch_series series[TESS_INPUTS_MAX];
    struct group inputs[TESS_INPUTS_MAX];
    const int input_count = task->input_count;
    for (int i = 0; i < input_count; i++, buffer += loop->buffer_words) {
        const tess_box *box = &task->inputs[i];
        const struct group given = find_group(loop, box, index);
        series[i] = (struct tsi_batch_series){box->dtype, box->size[loop->axis], NULL};
        inputs[i] = make_contiguous(given, box->dtype, series[i].length, buffer);
        copy_group(inputs[i], given, box->dtype, count, series[i].length);
    }
    const int64_t length = task->results->size[loop->axis];
    const struct group result = find_group(loop, task->results, index);
    const struct group out = make_contiguous(result, TESS_F64, length, buffer);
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
    for (int64_t g = part->first; g < part->end; g++) {
        const int64_t first = g % loop->groups * loop->size;
        int64_t rest = g / loop->groups * loop->width + first;
        for (int a = loop->across; a >= 0; a--) {
            if (a != loop->axis) {
                index[a] = rest % result->size[a];
                rest /= result->size[a];
            }
        }
        run_group(loop, index, tsi_number_smaller(loop->size, loop->width - first),
                  part->workspace);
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
tsi_batch_run(tess_task *task, tsi_batch_function *function, int words)
{
    const tess_box *result = task->results;
    struct loop loop = {task, function, tsi_function_axis(task), .across = -1, .width = 1};
    if (!has_valid_boxes(task, loop.axis)) {
        return tsi_function_refuse(task);
    }
    for (int a = 0; a < result->ndim; a++) {
        if (a != loop.axis && result->size[a] > 1) {
            loop.across = a;
            loop.width = result->size[a];
        }
    }
    const int64_t length = longest_series(task, task->input_count);
    loop.buffer_words = buffer_words(task, length);
    loop.size = tsi_number_larger(tsi_number_smaller(GROUP_ELEMENTS_MAX / length, GROUP_MAX), 1);
    loop.groups = (loop.width - 1) / loop.size + 1;
    const struct tsi_parts parts = {result->count / result->size[loop.axis] / loop.width *
                                        loop.groups,
                                    loop.size * length * words * WORD_NS,
                                    workspace_bytes(task, length, task->input_count, words)};
    return tsi_parts_run(task, parts, run_groups, &loop);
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
