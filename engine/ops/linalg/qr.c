// SPDX-License-Identifier: Apache-2.0
//
// QR on any grid. If a task cannot hold whole columns (qr_panels.h), one column of tiles after the
// other is factored as a tall matrix, and one reflection takes it out of the rest.
//
// Let its orthonormal columns be Q, with the square Q₁ = U·Σ·Vᴴ above Q₂. The reflection that
// exchanges Q with −U·Vᴴ above zeros is I − W·V·(I + Σ)⁻¹·Vᴴ·Wᴴ, where W is Q₁ + U·Vᴴ above Q₂.
// I + Σ lies between 1 and 2 whatever the matrix, so this is as stable as Householder's of one
// column, and it is all products of tiles.

#include "engine/base/threshold.h"
#include "engine/ops/linalg/qr_panels.h"
#include "engine/ops/linalg/tall.h"

// Each step waits for one SVD of this size.
enum { WIDTH_MAX = 512 };

struct reflection {
    tess_array *q;
    tess_array *u; // NULL, as the two below, where Q is square
    tess_array *vh;
    tess_array *damped; // V·(I + Σ)⁻¹
};

static struct reflection
reflection_of(const struct tsi_tall *tall)
{
    const int64_t k = tsi_matrix_rows(tall->r);
    struct reflection h = {.q = tsi_tall_apply(tall, tsi_matrix_eye(tall->r, k, k))};
    if (tsi_matrix_rows(h.q) > k) {
        // What is not finite spreads through Q, and shall not fail the SVD.
        tess_array *top = tsi_array_range(h.q, -2, 0, k);
        tess_array *s;
        tess_svd(tess_where(tess_isfinite(top), top, tsi_array_number(top, 0)), false, &h.u, &s,
                 &h.vh);
        h.damped =
            tess_divide(tsi_matrix_adjoint(h.vh),
                        tess_add(tess_expand_dims(s, TESS_AXIS(-2)), tsi_array_number(s, 1)));
    }
    return h;
}

// c − Q₂·V·(I + Σ)⁻¹·z, without the first `skipped` rows and columns of `c`.
static tess_array *
subtract_lower(const struct reflection *h, tess_array *c, int64_t skipped, tess_array *z,
               int64_t tile)
{
    const struct tsi_matrix_step step = {
        TSI_RUN(dense_subtract, 0),
        .inputs = {{c, TSI_OWN_ROWS(skipped), TSI_OWN_COLUMNS(skipped)},
                   {h->q, TSI_OWN_ROWS(tsi_matrix_columns(h->q)), TSI_SPAN_ALL},
                   {tess_matmul(h->damped, z), TSI_SPAN_ALL, TSI_OWN_COLUMNS(0)}},
        .rows = tsi_axis_regular(tsi_number_larger(tsi_matrix_rows(c) - skipped, 0), tile),
        .columns = tsi_axis_regular(tsi_matrix_columns(z), tile),
    };
    return tsi_matrix_make(&step, NULL);
}

// The first row of tiles of R of `*rest`, which loses that row and column.
static tess_array *
reduce(tess_array **rest, int64_t tile, struct reflection *h)
{
    struct tsi_tall tall;
    tsi_tall_factor(tsi_array_range(*rest, -1, 0, tile), &tall);
    *h = reflection_of(&tall);
    if (tsi_matrix_columns(*rest) <= tile) {
        return tall.r;
    }
    tess_array *others = tsi_array_range(*rest, -1, tile, TESS_OPEN);
    tess_array *beside = tess_matmul(tsi_matrix_adjoint(h->q), others);
    if (h->u != NULL) {
        tess_array *top =
            tess_matmul(tsi_matrix_adjoint(h->u), tsi_array_range(others, -2, 0, tile));
        *rest = subtract_lower(h, *rest, tile, tess_add(tess_matmul(h->vh, beside), top), tile);
    }
    return tsi_array_join(tall.r, beside, -1);
}

// Q of a matrix from that of its rest, `inner`, which is NULL if it has no columns.
static tess_array *
extend(const struct reflection *h, tess_array *inner, int64_t tile)
{
    tess_array *own = tsi_matrix_cut(h->q, tile, tile);
    if (inner == NULL || h->u == NULL) {
        return own;
    }
    tess_array *lower = tsi_array_range(own, -2, tsi_matrix_columns(own), TESS_OPEN);
    tess_array *z = tess_matmul(h->vh, tess_matmul(tsi_matrix_adjoint(lower), inner));
    tess_array *reflected = tsi_array_join(tess_matmul(tess_negative(h->u), z),
                                           subtract_lower(h, inner, 0, z, tile), -2);
    return tsi_matrix_cut(tsi_array_join(own, reflected, -1), tile, tile);
}

// Sets Q, with `added` columns beyond those that span `x`, and R without rows for these.
static void
factor_tiles(tess_array *x, int64_t added, tess_array *made[2])
{
    const int64_t own = tsi_matrix_tile(x);
    const int64_t parts =
        tsi_matrix_shorter(x) <= own ? 1 : (own - 1) / tsi_threshold(WIDTH_MAX) + 1;
    const int64_t tile = tsi_matrix_widen(x, (own - 1) / parts + 1);
    struct reflection reflections[TSI_MATRIX_STEPS_MAX];
    tess_array *rows[TSI_MATRIX_STEPS_MAX];
    tess_array *tiled = tsi_matrix_cut(x, tile, tile);
    tess_array *rest = tsi_matrix_columns(x) > tile ? tiled : x;
    int count = 0;
    for (; count * tile < tsi_matrix_shorter(x); count++) {
        tess_array *row = reduce(&rest, tile, &reflections[count]);
        rows[count] =
            count == 0 ? row
                       : tsi_array_join(tsi_matrix_zeros(tiled, tsi_matrix_rows(row), count * tile),
                                        row, -1);
    }
    made[1] = tess_concatenate(rows, count, -2);
    made[0] = added > 0 ? tsi_matrix_cut(tsi_matrix_eye(x, added, added), tile, tile) : NULL;
    while (count-- > 0) {
        made[0] = extend(&reflections[count], made[0], tile);
    }
}

static void
factor(tess_array *x, bool complete, tess_array *made[2])
{
    const int64_t m = tsi_matrix_rows(x);
    const int64_t n = tsi_matrix_columns(x);
    const int64_t k = complete ? m : tsi_matrix_shorter(x);
    const int64_t added = k - tsi_matrix_shorter(x);
    if (m == 0 || n == 0) {
        made[0] = tsi_matrix_eye(x, m, k);
        made[1] = tsi_matrix_zeros(x, k, n);
        return;
    }
    if (tsi_number_larger(n, k) <= tsi_matrix_tile(x)) {
        struct tsi_tall tall;
        tsi_tall_factor(x, &tall);
        made[0] = tsi_tall_apply(&tall, tsi_matrix_eye(x, k, k));
        made[1] = tall.r;
    } else if (tsi_qr_panels_suit(x)) {
        tsi_qr_panels_factor(x, added, made);
    } else {
        factor_tiles(x, added, made);
    }
    made[1] = added > 0 ? tsi_array_join(made[1], tsi_matrix_zeros(x, added, n), -2) : made[1];
}

TSI_BUILD(qr, tess_array *x, bool complete)
{
    factor(tsi_matrix_any(x), complete, builder->results);
    return builder->results[0];
}
