// SPDX-License-Identifier: Apache-2.0
//
// Random arrays of the distributions in distributions.def. A formula is an expression of one plain
// random array, so it fuses with its readers and a slice of it costs its own elements alone. A
// sampler is a call.

#include <math.h>
#include <string.h>

#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/random/drawing.h"

static tess_array *
place(tess_array *standard, tess_array *location, tess_array *scale)
{
    return tess_add(tess_multiply(standard, scale), location);
}

static tess_array *
fixed(enum tsi_op op, tess_array *x)
{
    return tsi_owner_give(tsi_complex_apply(op, (tess_array *[]){x}));
}

static tess_array *
invert_triangle(tess_array *u, tess_array *rest, tess_array *const corners[3])
{
    tess_array *base = tess_subtract(corners[2], corners[0]);
    tess_array *rise = tess_divide(tess_subtract(corners[1], corners[0]), base);
    tess_array *fall = tess_divide(tess_subtract(corners[2], corners[1]), base);
    return tess_where(tess_less(u, rise),
                      place(tess_sqrt(tess_multiply(u, rise)), corners[0], base),
                      place(tess_sqrt(tess_multiply(rest, fall)), corners[2], tess_negative(base)));
}

static tess_array *
formula(const struct tsi_drawing *drawing, enum tsi_distribution distribution, tess_array *const *p)
{
    tess_array *u = drawing->uniform;
    tess_array *one = tess_scalar(drawing->session, 1);
    tess_array *rest = tess_subtract(one, u);
    tess_array *exponential = tess_negative(tess_log(u));
    switch (distribution) {
    case TSI_DISTRIBUTION_normal:
        return place(tsi_drawing_normal(drawing, &u->grid), p[0], p[1]);
    case TSI_DISTRIBUTION_lognormal:
        return tess_exp(formula(drawing, TSI_DISTRIBUTION_normal, p));
    case TSI_DISTRIBUTION_uniform:
        return tess_clip(place(u, tess_multiply(rest, p[0]), p[1]), p[0],
                         tess_nextafter(p[1], p[0]));
    case TSI_DISTRIBUTION_gumbel:
        return place(tess_log(exponential), p[0], tess_negative(p[1]));
    case TSI_DISTRIBUTION_laplace: {
        tess_array *tail = tess_minimum(u, rest);
        return place(tess_copysign(tess_log(tess_add(tail, tail)), tess_subtract(u, rest)), p[0],
                     p[1]);
    }
    case TSI_DISTRIBUTION_logistic:
        return place(tess_log(tess_divide(u, rest)), p[0], p[1]);
    case TSI_DISTRIBUTION_pareto:
        return fixed(TSI_OP_RANDOM_EXPM1, tess_divide(exponential, p[0]));
    case TSI_DISTRIBUTION_power:
        return tess_exp(tess_divide(tess_log(u), p[0]));
    case TSI_DISTRIBUTION_rayleigh:
        return tess_multiply(tess_sqrt(tess_add(exponential, exponential)), p[0]);
    case TSI_DISTRIBUTION_weibull:
        return tess_where(p[0], tess_exp(tess_divide(tess_log(exponential), p[0])), p[0]);
    case TSI_DISTRIBUTION_cauchy:
        return place(
            fixed(TSI_OP_RANDOM_TAN, tess_multiply(u, tess_scalar(drawing->session, M_PI))), p[0],
            p[1]);
    case TSI_DISTRIBUTION_triangular:
        return invert_triangle(u, rest, p);
    case TSI_DISTRIBUTION_geometric: {
        tess_array *failures = tess_divide(
            exponential, tess_negative(fixed(TSI_OP_RANDOM_LOG1P, tess_negative(p[0]))));
        return tess_cast(tess_add(tess_floor(failures), one), TESS_I64);
    }
    default:
        return tess_multiply(exponential, p[0]);
    }
}

// The call that samples, or that checks the parameters of a formula. `values` are NaN but for
// constants.
static tess_array *
call_kernel(const struct tsi_drawing *drawing, const struct tsi_distribution_row *row,
            tess_array *const *parameters, const double *values)
{
    struct tsi_call_result result = {row->dtype, drawing->uniform->grid};
    if (row->sample == NULL) {
        result.dtype = TESS_F64;
        tsi_broadcast_grid(parameters, row->parameter_count, 0, &result.grid, NULL);
    }
    struct tsi_call_input inputs[TSI_DISTRIBUTION_PARAMETERS_MAX];
    int count = 0;
    struct tsi_drawing with_values = *drawing;
    with_values.parameters.values = values;
    with_values.parameters.count = TSI_DISTRIBUTION_PARAMETERS_MAX;
    for (int i = 0; i < TSI_DISTRIBUTION_PARAMETERS_MAX; i++) {
        if (isnan(values[i])) {
            inputs[count++] = tsi_call_elements(tsi_array_rechunk(parameters[i], &result.grid));
        }
    }
    const struct tsi_step step = {&tsi_draw_descriptor, .dtype = result.dtype,
                                  .grid = &result.grid};
    return tsi_drawing_call(&with_values, step, inputs, count);
}

static tess_array *
draw(struct tsi_drawing *drawing, enum tsi_distribution distribution, tess_array *const *given,
     int count)
{
    const struct tsi_distribution_row *row = &tsi_distribution_rows[distribution];
    if (count > TSI_DISTRIBUTION_PARAMETERS_MAX || count != row->parameter_count) {
        return tsi_node_fail(drawing->session, TESS_EINVAL, row->name, "its parameters are %s",
                             row->parameters);
    }
    tess_array *parameters[TSI_DISTRIBUTION_PARAMETERS_MAX] = {NULL};
    double values[TSI_DISTRIBUTION_PARAMETERS_MAX] = {0};
    bool are_constant = true;
    for (int i = 0; i < count; i++) {
        tess_array *x = parameters[i] = tess_cast(given[i], TESS_F64);
        tess_array *repeated = tess_broadcast_to(x, tess_array_shape(drawing->uniform));
        if (repeated->status != TESS_OK) {
            return repeated;
        }
        values[i] =
            x->kind == TSI_NODE_CONST ? tsi_scalar_to_f64(TESS_F64, x->constant) : (double)NAN;
        are_constant = are_constant && x->kind == TSI_NODE_CONST;
    }
    struct tsi_error error;
    if (are_constant && tsi_distribution_check(row, values, &error) != TESS_OK) {
        return tsi_node_fail(drawing->session, TESS_EINVAL, row->name, "%s", error.text);
    }
    drawing->parameters.distribution = (int)distribution;
    if (row->sample != NULL) {
        return call_kernel(drawing, row, parameters, values);
    }
    if (!are_constant) {
        parameters[0] = call_kernel(drawing, row, parameters, values);
    }
    return tsi_array_rechunk(formula(drawing, distribution, parameters), &drawing->uniform->grid);
}

TSI_BUILD(random_draw, tess_shape shape, tess_chunks chunks, const char *distribution,
          tess_array *const *parameters, int count)
{
    int found = distribution != NULL ? 0 : TSI_DISTRIBUTION_COUNT;
    while (found < TSI_DISTRIBUTION_COUNT &&
           strcmp(tsi_distribution_rows[found].name + strlen("random_"), distribution) != 0) {
        found++;
    }
    if (found == TSI_DISTRIBUTION_COUNT) {
        return tsi_node_fail(builder->session, TESS_EINVAL, builder->name,
                             "there is no distribution named %.40s",
                             distribution != NULL ? distribution : "NULL");
    }
    struct tsi_drawing drawing;
    tsi_builder_rename(builder, tsi_distribution_rows[found].name);
    return tsi_drawing_init(&drawing, builder, &shape, &chunks)
               ? draw(&drawing, (enum tsi_distribution)found, parameters, count)
               : NULL;
}

static tess_array *
draw_by_numbers(tess_session *session, const tess_shape *shape, const tess_chunks *chunks,
                enum tsi_distribution distribution,
                const double numbers[TSI_DISTRIBUTION_PARAMETERS_MAX])
{
    const struct tsi_distribution_row *row = &tsi_distribution_rows[distribution];
    struct tsi_builder builder;
    if (!tsi_builder_begin_in(&builder, session, row->name)) {
        return tsi_builder_end(&builder, NULL);
    }
    tess_array *parameters[TSI_DISTRIBUTION_PARAMETERS_MAX];
    for (int i = 0; i < TSI_DISTRIBUTION_PARAMETERS_MAX; i++) {
        parameters[i] = tess_scalar(session, numbers[i]);
    }
    return tsi_builder_end(&builder,
                           tess_random_draw(session, *shape, *chunks, row->name + strlen("random_"),
                                            parameters, row->parameter_count));
}

#define ENTRY(name, a, b, c, ...)                                                                  \
    tess_array *(tess_random_##name)(tess_session *session, tess_shape shape, tess_chunks chunks,  \
                                     __VA_ARGS__)                                                  \
    {                                                                                              \
        return draw_by_numbers(session, &shape, &chunks, TSI_DISTRIBUTION_##name,                  \
                               (double[]){a, b, c});                                               \
    }
#define OF_1(name) ENTRY(name, a, 0, 0, double a)
#define OF_2(name) ENTRY(name, a, b, 0, double a, double b)
#define OF_3(name) ENTRY(name, a, b, c, double a, double b, double c)

OF_2(beta)
OF_2(binomial)
OF_2(cauchy)
OF_1(chisquare)
OF_1(exponential)
OF_2(f)
OF_2(gamma)
OF_1(geometric)
OF_2(gumbel)
OF_3(hypergeometric)
OF_2(laplace)
OF_2(logistic)
OF_2(lognormal)
OF_1(logseries)
OF_2(negative_binomial)
OF_2(noncentral_chisquare)
OF_3(noncentral_f)
OF_1(pareto)
OF_1(poisson)
OF_1(power)
OF_1(rayleigh)
OF_1(standard_t)
OF_3(triangular)
OF_2(vonmises)
OF_2(wald)
OF_1(weibull)
OF_1(zipf)
