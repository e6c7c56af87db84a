// SPDX-License-Identifier: Apache-2.0
//
// Completes the spectrum of real samples, so that element −k is exactly the conjugate of element k.

#ifndef TSI_OPS_FFT_FFT_MIRROR_H
#define TSI_OPS_FFT_FFT_MIRROR_H

#include "engine/ops/builder.h"

// `half` is the result of tess_rfftn() along `axes`, which are distinct and not negative. Returns
// the whole spectrum or its conjugate, with the shape and chunks of `grid`. Passes failed arrays
// on.
tess_array *tsi_fft_mirror(tess_array *half, tess_order axes, const struct tsi_grid *grid,
                           bool conjugates);

#endif
