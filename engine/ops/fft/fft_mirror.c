// SPDX-License-Identifier: Apache-2.0
//
// If each transformed axis lies in one chunk, a task completes its chunk in one pass. Otherwise the
// result is joined from slices and their mirror images.

#include "engine/ops/fft/fft_mirror.h"

// Moves element k of an axis to −k, modulo its size.
static tess_array *
negate_indices(tess_array *x, int axis)
{
    return tess_roll(tess_flip(x, TESS_AXIS(axis)), 1, axis);
}

// Returns the whole spectrum of real samples from its first half along the last of `axes`, on which
// it has `length` elements. Element −k of the result is the conjugate of element k. The slices at 0
// and at length/2 are their own mirror images, so they are completed along the other axes.
static tess_array *
complete_spectrum(tess_array *half, int64_t length, tess_order axes)
{
    const int axis = axes.axis[--axes.ndim];
    const int64_t middle = (length + 1) / 2;
    tess_array *edges = tsi_array_range(half, axis, 0, 1);
    if (length % 2 == 0) {
        edges = tsi_array_join(edges, tsi_array_range(half, axis, middle, middle + 1), axis);
    }
    if (edges->status != TESS_OK) {
        return edges;
    }
    edges = axes.ndim == 0
                ? tess_cast(tess_real(edges), half->dtype)
                : complete_spectrum(edges, tsi_array_size(edges, axes.axis[axes.ndim - 1]), axes);
    tess_array *inner = tsi_array_range(half, axis, 1, middle);
    tess_array *mirrored = tess_conj(tess_flip(inner, TESS_AXIS(axis)));
    for (int i = 0; i < axes.ndim; i++) {
        mirrored = negate_indices(mirrored, axes.axis[i]);
    }
    tess_array *parts[] = {tsi_array_range(edges, axis, 0, 1), inner,
                           tsi_array_range(edges, axis, 1, 2 - length % 2), mirrored};
    return tess_concatenate(parts, sizeof parts / sizeof(tess_array *), axis);
}

tess_array *
tsi_fft_mirror(tess_array *half, tess_order axes, const struct tsi_grid *grid, bool conjugates)
{
    if (half->status != TESS_OK) {
        return half;
    }
    const int halved = axes.axis[axes.ndim - 1];
    int64_t set = 0;
    bool are_whole = true;
    for (int i = 0; i < axes.ndim; i++) {
        set |= INT64_C(1) << axes.axis[i];
        are_whole = are_whole && grid->axis[axes.axis[i]].count == 1;
    }
    if (!are_whole) {
        half = conjugates ? tess_conj(half) : half;
        return tsi_array_rechunk(complete_spectrum(half, grid->axis[halved].size, axes), grid);
    }
    struct tsi_grid half_grid = *grid;
    half_grid.axis[halved] = tsi_axis_regular(tsi_array_size(half, halved), TESS_WHOLE_AXIS);
    const struct tsi_step step = {TSI_RUN(fft_mirror, halved, set, conjugates), .grid = grid};
    return tsi_step_map(step, tsi_array_rechunk(half, &half_grid));
}
