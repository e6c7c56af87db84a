// SPDX-License-Identifier: Apache-2.0
//
// The matrix is transposed, so that each panel is one chunk (qr_kernel.c). A step factors the first
// panel that is left, and reflects the others. R never needs Q, which is the product of the
// reflections with an identity matrix, from the last step to the first.

#include "engine/ops/linalg/qr_panels.h"

// More steps would each copy the rest of the matrix for less work. With fewer, the other threads
// would wait for the factoring of a panel.
enum { STEPS_USUAL = 16, STEPS_MAX = 32, PANEL_TILES_MAX = 3 };

struct step {
    tess_array *factors;
    tess_array *triangle;
    int64_t first;
};

// The number of columns of a panel, or 0 if even narrow panels are too large.
static int64_t
choose_width(const tess_array *x)
{
    const int64_t most = PANEL_TILES_MAX * tsi_matrix_tile_elements(x) / tsi_matrix_rows(x);
    for (int64_t steps = STEPS_USUAL; steps <= STEPS_MAX; steps *= 2) {
        const int64_t width =
            tsi_number_larger((tsi_matrix_shorter(x) - 1) / steps + 1, TSI_MATRIX_TILE_MIN);
        if (width <= most) {
            return width;
        }
    }
    return 0;
}

bool
tsi_qr_panels_suit(const tess_array *x)
{
    return choose_width(x) > 0;
}

// Reflects the panels of `x` after its first `skipped` rows.
static tess_array *
reflect(const struct step *step, bool is_adjoint, tess_array *x, int64_t skipped, int64_t width)
{
    const struct tsi_matrix_step all = {
        TSI_RUN(dense_qr_reflect, step->first, is_adjoint),
        .inputs = {{x, TSI_OWN_ROWS(skipped), TSI_SPAN_ALL},
                   {step->factors, TSI_SPAN_ALL, TSI_SPAN_ALL},
                   {step->triangle, TSI_SPAN_ALL, TSI_SPAN_ALL}},
        .rows = tsi_axis_regular(tsi_number_larger(tsi_matrix_rows(x) - skipped, 0), width),
        .columns = tsi_matrix_whole(tsi_matrix_columns(x)),
    };
    return tsi_matrix_make(&all, NULL);
}

// Factors the first panel of `*rest`, which loses that panel.
static struct step
factor_first(tess_array **rest, int64_t first, int64_t width)
{
    const int64_t own = tsi_number_smaller(width, tsi_matrix_rows(*rest));
    const struct tsi_matrix_step panel = {
        TSI_RUN(dense_qr_panel, first), .inputs = {{*rest, TSI_SPAN(0, own), TSI_SPAN_ALL}},
        .rows = tsi_matrix_whole(own),  .columns = tsi_matrix_whole(tsi_matrix_columns(*rest)),
        .others = {{own, own}},
    };
    tess_array *results[2];
    tsi_matrix_make(&panel, results);
    const struct step step = {results[0], results[1], first};
    *rest = reflect(&step, true, *rest, own, width);
    return step;
}

// The transpose of Q with `columns` columns. A step changes no column of the identity before its
// own.
static tess_array *
form_q(tess_array *x, const struct step *steps, int count, int64_t columns, int64_t width)
{
    tess_array *identity =
        tsi_matrix_cut(tsi_matrix_eye(x, columns, tsi_matrix_rows(x)), width, TESS_WHOLE_AXIS);
    tess_array *q = NULL;
    for (int i = count - 1; i >= 0; i--) {
        const int64_t end = q != NULL ? steps[i + 1].first : columns;
        tess_array *own = tsi_array_range(identity, -2, steps[i].first, end);
        q = reflect(&steps[i], false, q != NULL ? tsi_array_join(own, q, -2) : own, 0, width);
    }
    return q;
}

void
tsi_qr_panels_factor(tess_array *x, int64_t added, tess_array *made[2])
{
    const int64_t width = tsi_number_larger(choose_width(x), 1);
    const int64_t shorter = tsi_matrix_shorter(x);
    const int64_t tile = tsi_matrix_tile(x);
    struct step steps[STEPS_MAX];
    tess_array *panels[STEPS_MAX + 1];
    tess_array *rest = tsi_matrix_cut(tess_swapaxes(x, -1, -2), width, TESS_WHOLE_AXIS);
    int count = 0;
    for (; count * width < shorter; count++) {
        steps[count] = factor_first(&rest, count * width, width);
        panels[count] = steps[count].factors;
    }
    panels[count] = rest;
    const bool has_rest = count * width < tsi_matrix_columns(x);
    tess_array *r = tess_swapaxes(tess_concatenate(panels, count + has_rest, -2), -1, -2);
    tess_array *q = tess_swapaxes(form_q(x, steps, count, shorter + added, width), -1, -2);
    made[0] = tsi_matrix_cut(q, tile, tile);
    made[1] = tess_triu(tsi_matrix_cut(tsi_array_range(r, -2, 0, shorter), tile, tile), 0);
}
