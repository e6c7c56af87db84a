// SPDX-License-Identifier: Apache-2.0
//
// Parts of a series may have scaled a column differently. The least factor belongs to the part with
// the largest values, so the merged state takes that one.

#include "engine/ops/statistics/fit_state_kernel.h"

#include <string.h>

#include "engine/kernel/chosen.h"

enum { POINTS, RESIDUAL, FACTORS };

static void
store_word(const struct tsi_fit_group *group, struct tsi_batch_group state, int64_t word,
           const double *lanes)
{
    char *to = state.data + word * state.element_step;
    if (group->count == TSI_FIT_LANES && state.series_step == sizeof *lanes) {
        memcpy(to, lanes, sizeof(tsi_fit_lanes));
        return;
    }
    for (int64_t lane = 0; lane < group->count; lane++) {
        memcpy(to + lane * state.series_step, &lanes[lane], sizeof *lanes);
    }
}

// Unused lanes become 0.
static void
load_word(const struct tsi_fit_group *group, struct tsi_batch_group states, int64_t word,
          double *lanes)
{
    const char *from = states.data + word * states.element_step;
    if (group->count == TSI_FIT_LANES && states.series_step == sizeof *lanes) {
        memcpy(lanes, from, sizeof(tsi_fit_lanes));
        return;
    }
    memset(lanes, 0, sizeof(tsi_fit_lanes));
    for (int64_t lane = 0; lane < group->count; lane++) {
        memcpy(&lanes[lane], from + lane * states.series_step, sizeof *lanes);
    }
}

void
tsi_fit_state_store(const struct tsi_fit_group *group, struct tsi_batch_group state)
{
    int64_t word = FACTORS + group->terms;
    store_word(group, state, POINTS, group->points);
    store_word(group, state, RESIDUAL, group->residual);
    for (int i = 0; i < group->terms; i++) {
        store_word(group, state, FACTORS + i, group->factors[i]);
        for (int j = i; j <= group->terms; j++) {
            store_word(group, state, word++, group->triangle[i][j]);
        }
    }
}

// Adds up the points and residuals, and finds the least factors of the states that have points.
static void
merge_totals(struct tsi_fit_group *group, struct tsi_batch_group states, double *points,
             tsi_fit_lanes *factors)
{
    tsi_fit_lanes own_points;
    tsi_fit_lanes values;
    load_word(group, states, POINTS, own_points);
    for (int j = 0; j < group->terms; j++) {
        load_word(group, states, FACTORS + j, values);
        for (int lane = 0; lane < TSI_FIT_LANES; lane++) {
            const bool is_least =
                points[lane] == 0 || (own_points[lane] > 0 && values[lane] < factors[j][lane]);
            factors[j][lane] = is_least ? values[lane] : factors[j][lane];
        }
    }
    load_word(group, states, RESIDUAL, values);
    for (int lane = 0; lane < TSI_FIT_LANES; lane++) {
        points[lane] += own_points[lane];
        group->residual[lane] += values[lane];
    }
}

// Makes the rows of one triangle the block of the group, to be scaled to `factors`.
static void
load_triangle(struct tsi_fit_group *group, struct tsi_batch_group states, tsi_fit_lanes *factors)
{
    int64_t word = FACTORS + group->terms;
    for (int i = 0; i < group->terms; i++) {
        double *ratios = group->factors[i];
        load_word(group, states, FACTORS + i, ratios);
        for (int lane = 0; lane < TSI_FIT_LANES; lane++) {
            ratios[lane] = factors[i][lane] < ratios[lane] ? factors[i][lane] / ratios[lane] : 1;
        }
        for (int j = 0; j < i; j++) {
            memset(group->columns[j][i], 0, sizeof(tsi_fit_lanes));
        }
        for (int j = i; j <= group->terms; j++) {
            load_word(group, states, word++, group->columns[j][i]);
        }
    }
}

void
tsi_fit_state_merge(struct tsi_fit_group *group, const struct tsi_batch_group *states, int count)
{
    const size_t factors_bytes = (size_t)group->terms * sizeof(tsi_fit_lanes);
    const bool is_polynomial = group->is_polynomial;
    tsi_fit_lanes points = {0};
    tsi_fit_lanes factors[TESS_FIT_TERMS_MAX] = {{0}};
    for (int k = 0; k < count; k++) {
        merge_totals(group, states[k], points, factors);
    }
    group->is_polynomial = false;
    group->has_weights = false;
    group->has_mask = true;
    memset(group->mask, 1, (size_t)group->terms * sizeof group->mask[0]);
    for (int k = 0; k < count; k++) {
        load_triangle(group, states[k], factors);
        TSI_CHOSEN(tsi_isa_fit)(group, group->terms);
    }
    group->is_polynomial = is_polynomial;
    memcpy(group->points, points, sizeof points);
    memcpy(group->factors, factors, factors_bytes);
}
