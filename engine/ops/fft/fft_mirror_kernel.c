// SPDX-License-Identifier: Apache-2.0
//
// Completes the spectra of real samples in one box. Of two mirrored elements, the one with the
// lower index on the halved axis is copied, and the other is its conjugate. If those indices are
// equal, C order decides. An element that is its own mirror image is real.

#include "engine/function/function.h"

// A row of the result along its last axis. An order is negative if the row's own element comes
// before its mirror image.
struct row {
    int64_t own; // the offsets of the row and of its mirror image in the input
    int64_t mirrored;
    int64_t halved_order;
    int64_t order;
};

static inline int64_t
mirror_index(int64_t index, int64_t size, bool is_transformed)
{
    return is_transformed && index > 0 ? size - index : index;
}

static struct row
find_row(const tess_task *task, const int64_t *index)
{
    const tsi_fft_mirror_parameters *parameters = TSI_PARAMETERS(fft_mirror, task);
    struct row row = {0};
    for (int a = 0; a < task->results->ndim - 1; a++) {
        const int64_t other =
            mirror_index(index[a], task->results->size[a], (parameters->axes >> a & 1) != 0);
        row.own = (row.own + index[a]) * task->inputs->size[a + 1];
        row.mirrored = (row.mirrored + other) * task->inputs->size[a + 1];
        row.halved_order = a == parameters->axis ? index[a] - other : row.halved_order;
        row.order = row.order != 0 ? row.order : index[a] - other;
    }
    return row;
}

#define FILL_ROW(name, real)                                                                       \
    static void name(const tess_task *task, struct row row, int64_t first)                         \
    {                                                                                              \
        const tsi_fft_mirror_parameters *parameters = TSI_PARAMETERS(fft_mirror, task);            \
        const int last = task->results->ndim - 1;                                                  \
        const int64_t size = task->results->size[last];                                            \
        const bool is_transformed = (parameters->axes >> last & 1) != 0;                           \
        typedef real pair[2];                                                                      \
        pair *in = task->inputs->data;                                                             \
        pair *out = (pair *)task->results->data + first;                                           \
        for (int64_t k = 0; k < size; k++) {                                                       \
            const int64_t other = mirror_index(k, size, is_transformed);                           \
            int64_t order = parameters->axis == last ? k - other : row.halved_order;               \
            order = order != 0 ? order : row.order != 0 ? row.order : k - other;                   \
            const int64_t at = order > 0 ? row.mirrored + other : row.own + k;                     \
            const real imaginary = order == 0 ? 0 : in[at][1];                                     \
            out[k][0] = in[at][0];                                                                 \
            out[k][1] = (order > 0) != parameters->conjugates ? 0 - imaginary : imaginary;         \
        }                                                                                          \
    }

FILL_ROW(fill_row_c64, float)
FILL_ROW(fill_row_c128, double)

static bool
has_valid_boxes(const tess_task *task)
{
    const tsi_fft_mirror_parameters *parameters = TSI_PARAMETERS(fft_mirror, task);
    const tess_box *in = task->inputs;
    const tess_box *out = task->results;
    bool has = (out->dtype == TESS_C64 || out->dtype == TESS_C128) && in->dtype == out->dtype &&
               in->ndim == out->ndim && parameters->axis >= 0 && parameters->axis < out->ndim &&
               (parameters->axes >> parameters->axis & 1) != 0;
    for (int a = 0; has && a < out->ndim; a++) {
        has = in->size[a] == (a == parameters->axis ? out->size[a] / 2 + 1 : out->size[a]);
    }
    return has;
}

tess_status
tsi_function_fft_mirror(tess_task *task)
{
    if (!has_valid_boxes(task)) {
        return tsi_function_refuse(task);
    }
    const tess_box *out = task->results;
    int64_t index[TESS_NDIM_MAX] = {0};
    for (int64_t first = 0; first < out->count; first += out->size[out->ndim - 1]) {
        (out->dtype == TESS_C64 ? fill_row_c64 : fill_row_c128)(task, find_row(task, index), first);
        for (int a = out->ndim - 2; a >= 0 && ++index[a] == out->size[a]; a--) {
            index[a] = 0;
        }
    }
    return TESS_OK;
}
