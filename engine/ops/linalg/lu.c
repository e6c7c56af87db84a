// SPDX-License-Identifier: Apache-2.0
//
// Gauss's elimination, and what follows from it: solutions, inverses, determinants.
//
// A pivot has to be the largest of its whole column: one from a tile alone fails on a matrix as
// plain as a permutation. So the matrix is cut into panels of whole columns, with as many elements
// as a few tiles. Each step factors one panel and makes those to its right anew, as LAPACK does in
// memory.
//
// Beyond memory that would write the rest of the matrix to disk at every step. So panels go in
// *slabs* that fit: each waits until the one before is done, and then takes all steps so far while
// it stays in memory. The tasks are the same with any slabs, and so are the bits.

#include "engine/base/threshold.h"
#include "engine/graph/session.h"
#include "engine/ops/linalg/matrix.h"
#include "engine/runtime/backend.h"

// Each step reads all that is left, so narrow panels cost passes over it.
enum { PANEL_TILES = 4 };

// A panel is factored on one thread. So the panels of a matrix in several chunks are halved until
// there are this many, but not below this width.
enum { PANELS_MIN = 8, HALVED_MIN = 256 };

// Up to this size a whole elimination is one task.
enum { WHOLE_MAX = 128 };

// A slab is there twice during a step. Each adds all steps so far to the plan.
enum { SLAB_PART = 4, SLABS_MAX = 32 };

// As LAPACK has them: both triangles in one matrix, and in one row the row that each was exchanged
// with.
struct factors {
    tess_array *triangles;
    tess_array *pivots;
};

static int64_t
panel_width(const tess_array *x)
{
    const int64_t fitting = tsi_matrix_tile_elements(x) / tsi_number_larger(tsi_matrix_rows(x), 1);
    const int64_t n = tsi_matrix_columns(x);
    int64_t width =
        tsi_number_smaller(PANEL_TILES * fitting, tsi_number_larger(tsi_matrix_tile(x), fitting));
    while (fitting < n && width / 2 >= HALVED_MIN && n / width < PANELS_MIN) {
        width = (width + 1) / 2;
    }
    return tsi_matrix_widen(x, tsi_number_larger(width, TSI_MATRIX_TILE_MIN));
}

static tess_array *
swap_rows(tess_array *x, int64_t width, tess_array *pivots, bool is_factor)
{
    const struct tsi_matrix_step step = {
        TSI_RUN(dense_swap, is_factor),
        .inputs = {{tsi_matrix_cut(x, TESS_WHOLE_AXIS, width), TSI_SPAN_ALL, TSI_OWN_COLUMNS(0)},
                   {pivots, TSI_SPAN_ALL, TSI_SPAN_ALL}},
        .rows = tsi_matrix_whole(tsi_matrix_rows(x)),
        .columns = tsi_axis_regular(tsi_matrix_columns(x), width),
    };
    return pivots->status == TESS_OK && tess_array_count(pivots) == 0
               ? x
               : tsi_matrix_make(&step, NULL);
}

// The factors of the first panel of `rest`, which begins at column `first`.
static struct factors
factor_panel(tess_array *rest, int64_t first, int64_t width)
{
    const int64_t m = tsi_matrix_rows(rest);
    const int64_t columns = tsi_number_smaller(width, tsi_matrix_columns(rest));
    const struct tsi_matrix_step step = {
        TSI_RUN(dense_lu, first),
        .inputs = {{rest, TSI_SPAN_ALL, TSI_SPAN(0, columns)}},
        .rows = tsi_matrix_whole(m),
        .columns = tsi_matrix_whole(columns),
        .others = {{1, tsi_number_smaller(columns, m - first)}},
    };
    tess_array *made[2];
    tsi_matrix_make(&step, made);
    return (struct factors){made[0], made[1]};
}

// What the panel at column `first` makes of `rest` without its `skipped` first columns.
static tess_array *
eliminate(tess_array *rest, int64_t skipped, struct factors panel, int64_t first, int64_t width)
{
    const struct tsi_matrix_step step = {
        TSI_RUN(dense_lu_beside, first),
        .inputs = {{rest, TSI_SPAN_ALL, TSI_OWN_COLUMNS(skipped)},
                   {panel.triangles, TSI_SPAN_ALL, TSI_SPAN_ALL},
                   {panel.pivots, TSI_SPAN_ALL, TSI_SPAN_ALL}},
        .rows = tsi_matrix_whole(tsi_matrix_rows(rest)),
        .columns = tsi_axis_regular(tsi_matrix_columns(rest) - skipped, width),
    };
    return tsi_matrix_make(&step, NULL);
}

// The same pivots, but not before `later` are there.
static tess_array *
wait_for(tess_array *pivots, tess_array *later)
{
    return tess_maximum(pivots, tess_negative(tsi_array_range(later, -1, 0, 1)));
}

// The panels of a slab: as many as fill a part of the workers' memory, if that is known and does
// not hold all.
static int64_t
slab_panels(const tess_array *x, int64_t width, int64_t steps)
{
    if (steps == 1) {
        return 1;
    }
    const struct tsi_estimate_crew crew = x->session->backend->crew(x->session->backend);
    const double fitting = (double)crew.memory_bytes * crew.workers /
                           (double)tess_dtype_bytes(x->dtype) / (double)tsi_matrix_rows(x) /
                           (double)width;
    if (fitting == 0 || fitting >= (double)steps) {
        return steps;
    }
    const int64_t least = tsi_number_larger(crew.threads, (steps - 1) / SLABS_MAX + 1);
    return tsi_number_larger((int64_t)fitting / SLAB_PART, least);
}

// If `b` is not NULL, all steps are applied to `*b` too. Then only the upper triangle is of use,
// since the lower one lacks the exchanges of later panels.
static struct factors
factor(tess_array *x, tess_array **b)
{
    if (tsi_matrix_shorter(x) == 0) {
        return (struct factors){x, tess_cast(tsi_matrix_zeros(tess_real(x), 1, 0), TESS_I64)};
    }
    const int64_t width = panel_width(x);
    const int64_t steps = (tsi_matrix_shorter(x) - 1) / width + 1;
    const int64_t slab = slab_panels(x, width, steps);
    tess_array *panels[TSI_MATRIX_STEPS_MAX + 1] = {NULL};
    tess_array *pivots[TSI_MATRIX_STEPS_MAX] = {NULL};
    for (int64_t begin = 0; begin < steps; begin += slab) {
        const int64_t end = tsi_number_smaller(begin + slab, steps);
        tess_array *rest = tsi_matrix_cut(
            tsi_array_range(x, -1, begin * width, end < steps ? end * width : TESS_OPEN),
            TESS_WHOLE_AXIS, width);
        for (int64_t k = 0; k < begin; k++) {
            const struct factors panel = {panels[k], k == 0 ? wait_for(pivots[0], pivots[begin - 1])
                                                            : pivots[k]};
            rest = eliminate(rest, 0, panel, k * width, width);
        }
        for (int64_t k = begin; k < end; k++) {
            const struct factors panel = factor_panel(rest, k * width, width);
            rest = eliminate(rest, tsi_matrix_columns(panel.triangles), panel, k * width, width);
            panels[k] = panel.triangles;
            pivots[k] = panel.pivots;
        }
        panels[end] = rest;
    }
    struct factors all = {
        tess_concatenate(panels, steps + (steps * width < tsi_matrix_columns(x)), -1),
        tsi_matrix_cut(tess_concatenate(pivots, steps, -1), 1, TESS_WHOLE_AXIS)};
    for (int64_t k = 0; b != NULL && k < steps; k++) {
        *b = eliminate(tsi_matrix_cut(*b, TESS_WHOLE_AXIS, width), 0,
                       (struct factors){panels[k], pivots[k]}, k * width, width);
    }
    all.triangles =
        steps > 1 && b == NULL ? swap_rows(all.triangles, width, all.pivots, true) : all.triangles;
    return all;
}

// 0, 1, … for the rows of `x`.
static tess_array *
count_rows(tess_array *x)
{
    return x->status != TESS_OK ? x
                                : tess_arange(x->session, 0, tsi_matrix_rows(x), 1,
                                              TESS_CHUNKS(tsi_matrix_tile(x)), TESS_F64);
}

static tess_array *
permutation(tess_array *x, tess_array *pivots)
{
    tess_array *rows = tess_add(tess_real(tsi_matrix_zeros(x, tsi_matrix_rows(x), 1)),
                                tess_expand_dims(count_rows(x), TESS_AXIS(1)));
    tess_array *origins = tsi_matrix_cut(swap_rows(rows, 1, pivots, false), tsi_matrix_tile(x), 1);
    return tess_cast(tess_equal(rows, tess_swapaxes(origins, -1, -2)), tsi_dtype_part(x->dtype));
}

TSI_BUILD(lu, tess_array *x)
{
    tess_array *a = tsi_matrix_any(x);
    const int64_t k = tsi_matrix_shorter(a);
    const struct factors factors = factor(a, NULL);
    tess_array *both = tsi_array_rechunk(factors.triangles, &a->grid);
    builder->results[1] = tess_add(tess_tril(tsi_array_range(both, -1, 0, k), -1),
                                   tsi_matrix_eye(a, tsi_matrix_rows(a), k));
    builder->results[2] = tess_triu(tsi_array_range(both, -2, 0, k), 0);
    return permutation(a, factors.pivots);
}

static bool
is_one_task(const tess_array *x)
{
    return x->status == TESS_OK && tess_array_count(x) > 0 &&
           tsi_number_larger(tsi_matrix_rows(x), tsi_matrix_columns(x)) <= tsi_threshold(WHOLE_MAX);
}

// Right sides that fit a panel are eliminated beside the matrix.
static tess_array *
solve_beside(tess_array *a, tess_array *b)
{
    tess_array *y = b;
    const struct factors factors = factor(a, &y);
    return tess_solve_triangular(tsi_array_rechunk(factors.triangles, &a->grid),
                                 tsi_array_rechunk(y, &b->grid), false, false);
}

// `a` may lack leading axes of `b`, and is factored once.
static tess_array *
solve_by_factors(tess_array *a, tess_array *b)
{
    const struct factors factors = factor(a, NULL);
    tess_shape shape = tess_array_shape(b);
    shape.size[shape.ndim - 2] = 1;
    shape.size[shape.ndim - 1] = tsi_matrix_rows(a);
    tess_array *x = swap_rows(b, panel_width(b), tess_broadcast_to(factors.pivots, shape), false);
    tess_array *triangles = tsi_array_rechunk(factors.triangles, &a->grid);
    x = tess_solve_triangular(triangles, tsi_array_rechunk(x, &b->grid), true, true);
    return tess_solve_triangular(triangles, x, false, false);
}

static tess_array *
solve(tess_array *a, tess_array *b)
{
    tess_array *repeated = a;
    const bool is_vector = tsi_matrix_system(&repeated, &b);
    if (b->status != TESS_OK) {
        return b;
    }
    const int64_t n = tsi_matrix_rows(b);
    const int64_t k = tsi_matrix_columns(b);
    const bool is_own =
        tess_array_count(repeated) == tess_array_count(a) && tess_array_count(b) > 0;
    tess_array *x =
        tsi_matrix_is_small(b)     ? tsi_matrix_map(&tsi_small_solve_descriptor, repeated, b, n, k)
        : is_own && is_one_task(b) ? tsi_matrix_map(&tsi_dense_solve_descriptor, repeated, b, n, k)
        : is_own && k <= panel_width(repeated) ? solve_beside(repeated, b)
                                               : solve_by_factors(tess_cast(a, b->dtype), b);
    return is_vector ? tess_squeeze(x, TESS_AXIS(-1)) : x;
}

TSI_BUILD(solve, tess_array *a, tess_array *b)
{
    return solve(tsi_matrix_square(a), b);
}

static tess_array *
invert(tess_array *x)
{
    const int64_t n = tsi_matrix_rows(x);
    return tsi_matrix_is_small(x) ? tsi_matrix_map(&tsi_small_inv_descriptor, x, NULL, n, n)
                                  : solve(x, tsi_matrix_eye(x, n, n));
}

TSI_BUILD(inv, tess_array *x)
{
    return invert(tsi_matrix_square(x));
}

// The numbers whose product is the determinant: the pivots, negated where rows were exchanged.
static tess_array *
signed_pivots(tess_array *x)
{
    if (is_one_task(x)) {
        const struct tsi_descriptor *pivots =
            tsi_matrix_is_small(x) ? &tsi_small_pivots_descriptor : &tsi_dense_pivots_descriptor;
        return tess_squeeze(tsi_matrix_map(pivots, x, NULL, 1, tsi_matrix_rows(x)), TESS_AXIS(-2));
    }
    const struct factors factors = factor(x, NULL);
    tess_array *diagonal = tess_diagonal(factors.triangles, 0, -2, -1);
    tess_array *stayed = tess_equal(tess_squeeze(factors.pivots, TESS_AXIS(-2)), count_rows(x));
    return diagonal->status != TESS_OK ? diagonal
                                       : tess_where(tsi_array_rechunk(stayed, &diagonal->grid),
                                                    diagonal, tess_negative(diagonal));
}

// Adding 0 takes the minus from a zero.
static tess_array *
sign_of_product(tess_array *x)
{
    return tess_add(tess_prod(tess_sign(x), TESS_AXIS(-1)), tsi_array_number(x, 0));
}

static tess_array *
logarithm_of_product(tess_array *x)
{
    return tess_sum(tess_log(tess_abs(x)), TESS_AXIS(-1));
}

// The plain product is more exact, unless it leaves the range of floats on its way.
static tess_array *
careful_product(tess_array *x)
{
    tess_array *way = tess_sum(tess_abs(tess_log2(tess_abs(x))), TESS_AXIS(-1));
    const double exponent_max = tsi_dtype_part(x->dtype) == TESS_F32 ? 120 : 1000;
    return tess_where(tess_less(way, tsi_array_number(x, exponent_max)),
                      tess_prod(x, TESS_AXIS(-1)),
                      tess_multiply(sign_of_product(x), tess_exp(logarithm_of_product(x))));
}

TSI_BUILD(det, tess_array *x)
{
    tess_array *a = tsi_matrix_square(x);
    return tsi_matrix_is_small(a)
               ? tess_squeeze(tsi_matrix_map(&tsi_small_det_descriptor, a, NULL, 1, 1),
                              TESS_AXIS(-2) | TESS_AXIS(-1))
               : careful_product(signed_pivots(a));
}

TSI_BUILD(slogdet, tess_array *x)
{
    tess_array *pivots = signed_pivots(tsi_matrix_square(x));
    builder->results[1] = logarithm_of_product(pivots);
    return sign_of_product(pivots);
}

TSI_BUILD(matrix_power, tess_array *x, int64_t times)
{
    tess_array *square = tsi_matrix_square(x);
    if (square->status != TESS_OK) {
        return square;
    }
    tess_array *power = times < 0 ? invert(square) : x;
    tess_array *product = NULL;
    for (uint64_t left = times < 0 ? -(uint64_t)times : (uint64_t)times; left > 0; left /= 2) {
        if (left % 2 == 1) {
            product = product != NULL ? tess_matmul(product, power) : power;
        }
        power = left > 1 ? tess_matmul(power, power) : power;
    }
    return product != NULL ? product : tsi_matrix_eye(x, tsi_matrix_rows(x), tsi_matrix_rows(x));
}
