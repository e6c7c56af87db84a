// SPDX-License-Identifier: Apache-2.0
//
// Cuts the last axis into overlapping segments, and prepares each for its transform: the trend is
// subtracted, the rest is multiplied by the window, and zeros are appended.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/saturate.h"
#include "engine/function/function.h"
#include "engine/kernel/kernel.h"
#include "tessera/fft.h"

// Four partial sums hide the latency of the additions.
static double
find_mean(int64_t size, const double *x)
{
    double sums[4] = {0};
    int64_t i = 0;
    for (; i + 4 <= size; i += 4) {
        for (int k = 0; k < 4; k++) {
            sums[k] += x[i + k];
        }
    }
    double sum = (sums[0] + sums[1]) + (sums[2] + sums[3]);
    for (; i < size; i++) {
        sum += x[i];
    }
    return sum / (double)size;
}

static void
remove_slope(int64_t size, double mean, double *x)
{
    const double n = (double)size;
    const double centre = (n - 1) / 2;
    double moment = 0;
    for (int64_t i = 0; i < size; i++) {
        moment += ((double)i - centre) * (x[i] - mean);
    }
    const double slope = moment / (n * (n * n - 1) / 12);
    for (int64_t i = 0; i < size; i++) {
        x[i] -= slope * ((double)i - centre);
    }
}

static void
taper(int64_t size, int trend, const double *window, double *x)
{
    const double mean = trend != TESS_TREND_NONE ? find_mean(size, x) : 0;
    if (trend == TESS_TREND_LINEAR && size > 1) {
        remove_slope(size, mean, x);
    }
    for (int64_t i = 0; i < size; i++) {
        x[i] = (x[i] - mean) * window[i];
    }
}

tess_status
tsi_function_tapered_segments(tess_task *task)
{
    const tsi_tapered_segments_parameters *parameters = TSI_PARAMETERS(tapered_segments, task);
    const tess_box *x = &task->inputs[0];
    const tess_box *window = &task->inputs[1];
    const int64_t size = window->count;
    struct tsi_function_lines in;
    struct tsi_function_lines out;
    if (!tsi_dtype_is_real((int)x->dtype) || tsi_kernel()->cast[x->dtype][TESS_F64] == NULL ||
        window->dtype != TESS_F64 || task->results->dtype != TESS_F64 ||
        task->results->count == 0 || !tsi_function_lines_of(x, x->ndim - 1, &in) ||
        !tsi_function_lines_of(task->results, x->ndim - 1, &out) || in.outer != out.outer ||
        size < 1 || size > out.inner || parameters->hop < 1 ||
        tsi_saturate_multiply_i64(out.length - 1, parameters->hop) > in.length - size) {
        return tsi_function_refuse(task);
    }
    tsi_kernel_cast *widen = tsi_kernel()->cast[x->dtype][TESS_F64];
    const int64_t bytes = (int64_t)tess_dtype_bytes(x->dtype);
    double *segment = task->results->data;
    for (int64_t line = 0; line < out.outer; line++) {
        for (int64_t k = 0; k < out.length; k++, segment += out.inner) {
            widen(size, segment,
                  (const char *)x->data + (line * in.length + k * parameters->hop) * bytes);
            taper(size, parameters->trend, window->data, segment);
            memset(segment + size, 0, (size_t)(out.inner - size) * sizeof(double));
        }
    }
    return TESS_OK;
}
