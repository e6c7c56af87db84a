// SPDX-License-Identifier: Apache-2.0
//
// The functions of scipy.special. Most are instructions of the engine. The others are composed of
// those, and the planner fuses them.

#include <math.h>

#include "engine/graph/dtypes/complex.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/builder.h"

static tess_array *
instruction(enum tsi_op op, tess_array *x, tess_array *y)
{
    return tsi_owner_give(tsi_complex_apply(op, (tess_array *[]){x, y}));
}

#define OF_ONE(NAME, name)                                                                         \
    TSI_BUILD(name, tess_array *x)                                                                 \
    {                                                                                              \
        return instruction(TSI_OP_##NAME, x, NULL);                                                \
    }
#define OF_TWO(NAME, name)                                                                         \
    TSI_BUILD(name, tess_array *a, tess_array *b)                                                  \
    {                                                                                              \
        return instruction(TSI_OP_##NAME, a, b);                                                   \
    }

OF_ONE(ERF, erf)
OF_ONE(ERFC, erfc)
OF_ONE(ERFCX, erfcx)
OF_ONE(ERFINV, erfinv)
OF_ONE(ERFCINV, erfcinv)
OF_ONE(NDTR, ndtr)
OF_ONE(NDTRI, ndtri)
OF_ONE(LOG_NDTR, log_ndtr)
OF_ONE(GAMMA, gamma)
OF_ONE(GAMMALN, gammaln)
OF_ONE(RGAMMA, rgamma)
OF_ONE(DIGAMMA, digamma)
OF_TWO(BETA, beta)
OF_TWO(BETALN, betaln)
OF_ONE(LOGIT, logit)

static tess_dtype
float_dtype(tess_dtype dtype)
{
    return tsi_dtype_kind(tsi_dtype_part(dtype)) == TSI_KIND_FLOAT ? dtype : TESS_F64;
}

// `x` in the dtype in which a result of `dtype` is computed.
static tess_array *
operand(tess_array *x, tess_dtype dtype)
{
    tess_array *bad = tsi_array_bad_complex(x, tsi_array_operation(x));
    return bad != NULL ? bad : tess_cast(x, tsi_dtype_wide(float_dtype(dtype)));
}

static tess_array *
softplus(tess_array *x)
{
    return tess_logaddexp(tsi_array_number(x, 0), x);
}

static tess_array *
expit(tess_array *x)
{
    return tess_reciprocal(tess_add(tess_exp(tess_negative(x)), tsi_array_number(x, 1)));
}

static tess_array *
log_expit(tess_array *x)
{
    return tess_negative(softplus(tess_negative(x)));
}

#define COMPOSED(name)                                                                             \
    TSI_BUILD(name, tess_array *x)                                                                 \
    {                                                                                              \
        return tess_cast(name(operand(x, x->dtype)), float_dtype(x->dtype));                       \
    }

COMPOSED(softplus)
COMPOSED(expit)
COMPOSED(log_expit)

static tess_array *
times_logarithm(tess_array *x, tess_array *y, tess_array *(*logarithm)(tess_array *))
{
    tess_array *model = tess_multiply(x, y);
    if (model->status != TESS_OK) {
        return model;
    }
    x = operand(x, model->dtype);
    y = operand(y, model->dtype);
    tess_array *made = tess_where(tess_logical_or(x, tess_isnan(y)), tess_multiply(x, logarithm(y)),
                                  tsi_array_number(model, 0));
    return tess_cast(made, float_dtype(model->dtype));
}

TSI_BUILD(xlogy, tess_array *x, tess_array *y)
{
    return times_logarithm(x, y, tess_log);
}

TSI_BUILD(xlog1py, tess_array *x, tess_array *y)
{
    return times_logarithm(x, y, tess_log1p);
}

// The operands are the statistic and its degrees of freedom.
static tess_array *
tail(struct tsi_builder *builder, tess_array **operands, int count)
{
    for (int i = 0; i < count; i++) {
        operands[i] = operand(operands[i], TESS_F64);
    }
    return tsi_step_broadcast(builder, (struct tsi_step){TSI_RUN(tail, 0)}, operands, count);
}

TSI_BUILD(chdtrc, tess_array *freedom, tess_array *x)
{
    return tail(builder, (tess_array *[]){x, freedom}, 2);
}

TSI_BUILD(fdtrc, tess_array *between, tess_array *within, tess_array *x)
{
    return tail(builder, (tess_array *[]){x, between, within}, 3);
}

TSI_BUILD(softmax, tess_array *x, tess_axes axes)
{
    tess_array *wide = operand(x, x->dtype);
    tess_array *powers = tess_exp(tess_subtract(wide, tess_max(wide, axes | TESS_KEEPDIMS)));
    return tess_cast(tess_divide(powers, tess_sum(powers, axes | TESS_KEEPDIMS)),
                     float_dtype(x->dtype));
}

TSI_BUILD(log_softmax, tess_array *x, tess_axes axes)
{
    tess_array *wide = operand(x, x->dtype);
    tess_array *top = tess_max(wide, axes | TESS_KEEPDIMS);
    tess_array *shifted =
        tess_subtract(wide, tess_where(tess_isfinite(top), top, tsi_array_number(x, 0)));
    tess_array *total = tess_sum(tess_exp(shifted), axes | TESS_KEEPDIMS);
    return tess_cast(tess_subtract(shifted, tess_log(total)), float_dtype(x->dtype));
}

// The largest elements are counted instead of added, so that log1p keeps the digits of the others.
TSI_BUILD(logsumexp, tess_array *x, tess_axes axes)
{
    tess_array *wide = operand(x, x->dtype);
    if (tess_array_count(x) == 0 || wide->status != TESS_OK) {
        return tess_cast(tess_log(tess_sum(wide, axes)), float_dtype(x->dtype));
    }
    tess_array *top = tess_max(wide, axes | TESS_KEEPDIMS);
    tess_array *is_top = tess_equal(wide, top);
    tess_array *powers = tess_exp(tess_subtract(wide, top));
    tess_array *rest = tess_sum(tess_where(is_top, tsi_array_number(x, 0), powers), axes);
    tess_array *count = tess_cast(tess_sum(is_top, axes), wide->dtype);
    tess_array *log = tess_add(tess_log1p(tess_divide(rest, count)), tess_log(count));
    return tess_cast(tess_add(log, tess_reshape(top, tess_array_shape(log))),
                     float_dtype(x->dtype));
}
