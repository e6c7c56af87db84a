// SPDX-License-Identifier: Apache-2.0
//
// Evaluates operations on constants, and replaces powers and divisions by a constant with cheaper
// operations. Constants are evaluated by the kernels that a task would use. Only divisors that are
// powers of two are replaced, since only their reciprocals are exact.

#include <fenv.h>
#include <math.h>

#include "engine/graph/constructors/power.h"
#include "engine/kernel/kernel.h"
#include "engine/optimize/rewrite.h"
#include "tessera/session.h"

static struct tess_array *
evaluate(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tess_array *const *inputs)
{
    struct tess_array draft = {
        .name = x->name, .kind = TSI_NODE_CONST, .dtype = x->dtype, .grid = x->grid};
    const void *in[3] = {NULL};
    for (int i = 0; i < x->operand_count; i++) {
        in[i] = &inputs[i]->constant;
    }
    const tess_dtype from = inputs[x->operand_count - 1]->dtype;
    fenv_t env; // the caller may have set another rounding mode than tasks have
    (void)fegetenv(&env);
    (void)fesetenv(FE_DFL_ENV);
    if (x->kind == TSI_NODE_MAP) {
        tsi_kernel()->map[x->op][from](1, &draft.constant, in[0], in[1], in[2]);
    } else if (x->kind == TSI_NODE_CAST) {
        tsi_kernel()->cast[from][x->dtype](1, &draft.constant, in[0]);
    } else {
        draft.constant = inputs[0]->constant;
    }
    (void)fesetenv(&env);
    return tsi_rewrite_node(rewrite, x, &draft);
}

static struct tess_array *
divide(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tess_array *const *inputs)
{
    // Integers up to this bound are exact as float64, and the reciprocal is normal as float32.
    enum { EXPONENT_MAX = 52 };
    const double divisor = tsi_scalar_to_f64(x->dtype, inputs[1]->constant);
    int exponent = 0;
    if (frexp(divisor, &exponent) != 0.5 || exponent > EXPONENT_MAX || exponent < -EXPONENT_MAX) {
        return NULL;
    }
    if (x->op == TSI_OP_DIVIDE) {
        return tsi_rewrite_map(rewrite, x, TSI_OP_MULTIPLY, inputs[0],
                               tsi_scalar_from_f64(x->dtype, 1 / divisor));
    }
    if (tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT) {
        return NULL;
    }
    const bool is_quotient = x->op == TSI_OP_FLOOR_DIVIDE;
    return tsi_rewrite_map(
        rewrite, x, is_quotient ? TSI_OP_BITWISE_RIGHT_SHIFT : TSI_OP_BITWISE_AND, inputs[0],
        tsi_scalar_from_i64(x->dtype, is_quotient ? exponent - 1 : (int64_t)divisor - 1));
}

static struct tess_array *
raise_to(struct tsi_rewrite *rewrite, const struct tess_array *x, struct tess_array *const *inputs)
{
    tess_site_enter(x->site);
    struct tess_array *cheaper = tess_site_leave(tsi_power_by_constant(inputs[0], inputs[1]));
    rewrite->failed = cheaper != NULL && cheaper->status != TESS_OK;
    return rewrite->failed ? NULL : cheaper;
}

static bool
is_constant(const struct tess_array *x)
{
    return x->kind == TSI_NODE_CONST && !x->kept && !tsi_rewrite_is_placeholder(x->constant);
}

static struct tess_array *
simplify(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    if (x->kind != TSI_NODE_MAP && x->kind != TSI_NODE_CAST && x->kind != TSI_NODE_VIEW) {
        return NULL;
    }
    struct tess_array *inputs[3] = {NULL};
    int constants = 0;
    for (int i = 0; i < x->operand_count; i++) {
        inputs[i] = tsi_rewrite_result(rewrite, x->operand[i]);
        constants += is_constant(inputs[i]);
    }
    const bool is_by_constant =
        x->kind == TSI_NODE_MAP && x->operand_count == 2 && is_constant(inputs[1]);
    if (is_by_constant && x->op == TSI_OP_POWER) {
        struct tess_array *cheaper = raise_to(rewrite, x, inputs);
        if (cheaper != NULL) {
            return cheaper;
        }
    }
    if (constants > 0 && constants == x->operand_count) {
        return evaluate(rewrite, x, inputs);
    }
    const bool divides = is_by_constant && (x->op == TSI_OP_DIVIDE || x->op == TSI_OP_REMAINDER ||
                                            x->op == TSI_OP_FLOOR_DIVIDE);
    return divides ? divide(rewrite, x, inputs) : NULL;
}

void
tsi_pass_constants(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply(rewrite, simplify);
}
