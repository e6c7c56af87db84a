// SPDX-License-Identifier: Apache-2.0
//
// The larger size of a shape takes a fraction of a second. The smaller one is large enough for
// bounded costs to have reached their bounds, such as the 64 inputs of a join. In the broadcast and
// the fan-out, a chunk has more than 4,096 users, which the scheduler treats differently.

#include "tests/sim/sim_shapes.h"

#include "engine/base/check.h"
#include "engine/base/memory.h"

enum { SIDE = 64 };

tess_result
sim_shapes_matrix(enum sim_layout layout, int64_t n)
{
    const int64_t width = layout == SIM_ROWS ? SIDE : n * SIDE;
    return (tess_result){.dtype = TESS_F64,
                         .shape = TESS_SHAPE(n * SIDE, width),
                         .chunks = TESS_CHUNKS(SIDE, layout == SIM_TILES ? SIDE : width)};
}

static tess_array *
rows_at(tess_array *x, int64_t i)
{
    return tess_slice(x, TESS_INDEX(TESS_RANGE(i * SIDE, (i + 1) * SIDE, 1)));
}

static tess_array *
columns_at(tess_array *x, int64_t i)
{
    return tess_transpose(rows_at(tess_transpose(x, TESS_REVERSED), i), TESS_REVERSED);
}

static tess_array *
sum_of_rows_at(tess_array *x, int64_t i)
{
    return tess_sum(rows_at(x, i), TESS_AXES_ALL);
}

static tess_array *
elementwise(tess_array *x, int64_t)
{
    return tess_add(x, tess_sqrt(x));
}

static tess_array *
broadcast(tess_array *x, int64_t)
{
    return tess_subtract(x, tess_mean(x, TESS_AXIS(0)));
}

static tess_array *
outer(tess_array *x, int64_t n)
{
    tess_array *column = tess_slice(x, TESS_INDEX(TESS_RANGE(0, n * SIDE, 1), TESS_RANGE(0, 1, 1)));
    return tess_add(column, tess_transpose(column, TESS_REVERSED));
}

// Each of 4,200 chunks of the result reads a part of every chunk of `x`.
static tess_array *
fan_out(tess_array *x, int64_t n)
{
    tess_array *row = tess_slice(x, TESS_INDEX(TESS_RANGE(0, n * SIDE, 1), TESS_RANGE(0, 1, 1)));
    tess_array *wide = tess_broadcast_to(row, TESS_SHAPE(n * SIDE, 4200));
    return tess_rechunk(wide, TESS_CHUNKS(n * SIDE, 1));
}

static tess_array *
total(tess_array *x, int64_t)
{
    return tess_sum(x, TESS_AXES_ALL);
}

static tess_array *
two_reductions(tess_array *x, int64_t)
{
    return tess_add(tess_sum(x, TESS_AXIS(0)), tess_max(x, TESS_AXIS(1)));
}

static tess_array *
to_columns(tess_array *x, int64_t n)
{
    return tess_rechunk(x, TESS_CHUNKS(n * SIDE, SIDE));
}

static tess_array *
to_reversed_columns(tess_array *x, int64_t n)
{
    return to_columns(tess_flip(x, TESS_AXIS(0)), n);
}

static tess_array *
gather(tess_array *x, int64_t n)
{
    return tess_rechunk(x, TESS_CHUNKS(n * SIDE, SIDE / 8));
}

static tess_array *
transpose(tess_array *x, int64_t)
{
    return tess_add(x, tess_transpose(x, TESS_REVERSED));
}

static tess_array *
matmul(tess_array *x, int64_t)
{
    return tess_matmul(x, x);
}

static tess_array *
gram(tess_array *x, int64_t)
{
    return tess_matmul(tess_transpose(x, TESS_REVERSED), x);
}

static tess_array *
stencil(tess_array *x, int64_t)
{
    return tess_add(tess_roll(x, 1, 0), tess_moving_sum(tess_roll(x, -1, 1), 1, 0));
}

static tess_array *
scan(tess_array *x, int64_t)
{
    return tess_cumsum(x, 0);
}

static tess_array *
sort(tess_array *x, int64_t n)
{
    return tess_sort(tess_reshape(x, TESS_SHAPE(n * SIDE * SIDE)), 0, false);
}

static tess_array *
shuffle(tess_array *x, int64_t n)
{
    tess_session *session = tess_array_session(x);
    return tess_take(x, tess_random_permutation(session, n * SIDE, TESS_CHUNKS(SIDE)), 0);
}

static tess_array *
take(tess_array *x, int64_t n)
{
    tess_session *session = tess_array_session(x);
    return tess_take(x,
                     tess_random_integers(session, TESS_SHAPE(n * SIDE), TESS_CHUNKS(SIDE),
                                          TESS_I64, 0, n * SIDE),
                     0);
}

static tess_array *
concatenate(tess_array *x, int64_t n)
{
    tess_array **parts = tsi_calloc((size_t)n, sizeof(tess_array *));
    TSI_CHECK(parts != NULL);
    for (int64_t i = 0; i < n; i++) {
        parts[i] = tess_cumsum(rows_at(x, i * 7 % n), 0);
    }
    tess_array *joined = tess_concatenate(parts, n, 0);
    tsi_free(parts);
    return joined;
}

const struct sim_shape sim_shapes[] = {
    {"elementwise", SIM_ROWS, 200, elementwise, NULL},
    {"broadcast", SIM_ROWS, 420, broadcast, NULL},
    {"outer", SIM_ROWS, 6, outer, NULL},
    {"fan-out", SIM_ROWS, 4, fan_out, NULL},
    {"sum", SIM_ROWS, 200, total, NULL},
    {"reductions", SIM_TILES, 5, two_reductions, NULL},
    {"rechunk", SIM_SQUARE_ROWS, 20, to_columns, NULL},
    {"rechunk-reversed", SIM_SQUARE_ROWS, 20, to_reversed_columns, NULL},
    {"gather", SIM_ROWS, 100, gather, NULL},
    {"transpose", SIM_TILES, 5, transpose, NULL},
    {"matmul", SIM_TILES, 2, matmul, NULL},
    {"gram", SIM_ROWS, 200, gram, NULL},
    {"stencil", SIM_TILES, 4, stencil, NULL},
    {"scan", SIM_ROWS, 250, scan, NULL},
    {"sort", SIM_ROWS, 20, sort, NULL},
    {"shuffle", SIM_ROWS, 10, shuffle, NULL},
    {"take", SIM_ROWS, 10, take, NULL},
    {"concatenate", SIM_ROWS, 64, concatenate, NULL},
    {"targets", SIM_ROWS, 100, NULL, sum_of_rows_at},
    {"column-targets", SIM_TILES, 6, NULL, columns_at},
};

const size_t sim_shape_count = sizeof sim_shapes / sizeof *sim_shapes;
