// SPDX-License-Identifier: Apache-2.0
//
// Functions over core dimensions, called on the operands of gufunc_layout.c. Inputs are repeated to
// the loop, so that all boxes have the same sizes before their core dimensions.

#include "engine/ops/apply/apply.h"

struct gufunc {
    const char *signature;
    const tess_gufunc_options *options;
};

static tess_array *
form_gufunc(struct tsi_apply *apply, const void *context)
{
    const struct gufunc *gufunc = context;
    struct tsi_call *call = &apply->call;
    tess_gufunc_operands all;
    tess_array *first = tess_gufunc_layout(apply->session, gufunc->signature, apply->arrays,
                                           call->input_count, gufunc->options, &all);
    if (first->status != TESS_OK) {
        return first;
    }
    if (all.count != call->input_count + call->result_count) {
        return tsi_node_fail(apply->session, TESS_EINVAL, call->name,
                             "\"%s\" is not a signature with %d results", gufunc->signature,
                             call->result_count);
    }
    const tess_gufunc_operand *results = &all.operand[call->input_count];
    call->loop = results[0].array->grid;
    call->loop.ndim -= results[0].core_ndim;
    for (int i = 0; i < call->input_count; i++) {
        tess_array *x = all.operand[i].array;
        struct tsi_grid grid = call->loop;
        if (grid.ndim + all.operand[i].core_ndim > TESS_NDIM_MAX) {
            return tsi_node_fail(apply->session, TESS_ESHAPE, call->name, "more than %d axes",
                                 TESS_NDIM_MAX);
        }
        for (int a = x->grid.ndim - all.operand[i].core_ndim; a < x->grid.ndim; a++) {
            grid.axis[grid.ndim++] = x->grid.axis[a];
        }
        apply->inputs[i] = tsi_call_chunks(tsi_array_rechunk(x, &grid));
        for (int a = call->loop.ndim; a < grid.ndim; a++) {
            apply->inputs[i].axis[a].axis = -1;
        }
    }
    for (int i = 0; i < call->result_count; i++) {
        apply->results[i].grid = results[i].array->grid;
        apply->orders[i] = results[i].order;
    }
    return NULL;
}

tess_array *(tess_apply_gufunc_with)(const tess_apply *apply, const char *signature,
                                     tess_array *const *inputs, int count,
                                     const tess_gufunc_options *options)
{
    const struct gufunc gufunc = {signature, options};
    return tsi_apply_make("apply_gufunc", apply, inputs, count, form_gufunc, &gufunc);
}

tess_array *(tess_apply_gufunc)(const tess_apply *apply, const char *signature,
                                tess_array *const *inputs, int count)
{
    const tess_gufunc_options options = {.struct_bytes = sizeof options, .allow_rechunk = true};
    return tess_apply_gufunc_with(apply, signature, inputs, count, &options);
}
