// SPDX-License-Identifier: Apache-2.0
//
// Tasks never write to such an output. Each chunk is copied there when it is complete.

#include "engine/runtime/strided.h"

#include <stdio.h>
#include <string.h>

#include "engine/base/text.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/scatter.h"
#include "engine/runtime/span.h"
#include "tessera/compute.h"

static bool
is_same_shape(const tess_shape *a, const tess_shape *b)
{
    return a->ndim == b->ndim && memcmp(a->size, b->size, (size_t)a->ndim * sizeof *a->size) == 0;
}

// Returns the status, and describes a failure in `problem`.
static tess_status
find_problem(const struct tess_array *x, struct tsi_strided buffer, char *problem, size_t bytes)
{
    const tess_shape shape = tsi_grid_shape(&x->grid);
    if (!is_same_shape(&shape, buffer.shape)) {
        char text[TSI_SHAPE_TEXT_MAX];
        const int ndim = (unsigned)buffer.shape->ndim <= TESS_NDIM_MAX ? buffer.shape->ndim : 0;
        snprintf(problem, bytes, "of shape %.100s", tsi_text_shape(text, ndim, buffer.shape->size));
        return TESS_ESHAPE;
    }
    if (!tsi_dtype_is_valid((int)buffer.dtype)) {
        snprintf(problem, bytes, "whose elements do not have the dtype that was passed with it");
        return TESS_EDTYPE;
    }
    if (!tsi_compute_buffer_takes(buffer.dtype, x->dtype)) {
        snprintf(problem, bytes, "of %s", tess_dtype_name(buffer.dtype));
        return TESS_EDTYPE;
    }
    if (buffer.out == NULL && tsi_node_count(x) > 0) {
        snprintf(problem, bytes, "that is NULL");
        return TESS_EINVAL;
    }
    if (buffer.strides != NULL &&
        !tsi_span_is_writable(&shape, buffer.strides, tess_dtype_bytes(x->dtype))) {
        snprintf(problem, bytes, "whose strides make elements overlap, or are too large");
        return TESS_EINVAL;
    }
    return TESS_OK;
}

static bool
is_in_c_order(const struct tess_array *x, const int64_t *strides)
{
    int64_t dense[TESS_NDIM_MAX];
    tsi_scatter_strides(&x->grid, tess_dtype_bytes(x->dtype), dense);
    for (int a = 0; a < x->grid.ndim; a++) {
        if (x->grid.axis[a].size > 1 && strides[a] != dense[a]) {
            return false;
        }
    }
    return true;
}

tess_status
tsi_strided_output(const char *call, struct tess_array *x, struct tsi_strided buffer,
                   int64_t strides[TESS_NDIM_MAX], struct tsi_future_output *output)
{
    char problem[160];
    const tess_status status = find_problem(x, buffer, problem, sizeof problem);
    if (status != TESS_OK) {
        char text[384];
        char shape[TSI_SHAPE_TEXT_MAX];
        const tess_shape size = tsi_grid_shape(&x->grid);
        snprintf(text, sizeof text, "%s of shape %.100s and dtype %s got a buffer %s", x->name,
                 tsi_text_shape(shape, size.ndim, size.size), tess_dtype_name(x->dtype), problem);
        return tsi_compute_fail(x->session, status, call, text);
    }
    *output = (struct tsi_future_output){.out = buffer.out, .bytes = tess_array_bytes(x)};
    if (buffer.strides == NULL || output->bytes == 0 || is_in_c_order(x, buffer.strides)) {
        return TESS_OK;
    }
    for (int a = 0; a < x->grid.ndim; a++) {
        strides[a] = x->grid.axis[a].size > 1 ? buffer.strides[a] : 0;
    }
    if (tsi_complex_is(x)) {
        strides[x->grid.ndim] = (int64_t)tess_dtype_bytes(x->dtype) / 2;
    }
    output->strides = strides;
    return TESS_OK;
}

tess_status(tess_compute_strided)(tess_array *x, void *out, tess_dtype dtype, tess_shape shape,
                                  const int64_t *strides)
{
    int64_t own_strides[TESS_NDIM_MAX];
    struct tsi_future_output output;
    struct tess_future *future = NULL;
    tess_status status = tsi_compute_check("compute", x);
    if (status == TESS_OK) {
        const struct tsi_strided buffer = {out, dtype, &shape, strides};
        status = tsi_strided_output("compute", x, buffer, own_strides, &output);
    }
    if (status == TESS_OK) {
        const struct tsi_plan_target target = {.array = tsi_compute_without_last_rechunk(x),
                                               .mode = TSI_TARGET_DELIVER};
        status = tsi_compute_plan("compute", TSI_PURPOSE_COMPUTE, &target, 1, &future);
    }
    if (status == TESS_OK) {
        tsi_compute_start_into(future, &output, true);
        status = tsi_future_finish(future, -1);
        tsi_future_drop(future);
    }
    return status;
}
