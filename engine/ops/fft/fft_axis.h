// SPDX-License-Identifier: Apache-2.0
//
// One Fourier transform along one axis, however long that is and however it is cut.

#ifndef TSI_OPS_FFT_FFT_AXIS_H
#define TSI_OPS_FFT_FFT_AXIS_H

#include "engine/kernel/fft.h"
#include "engine/ops/builder.h"

// Longer transforms could not be stored, and their factors would take long to find.
#define TSI_FFT_LENGTH_MAX ((int64_t)1 << 48)

// `x` has the dtype that `fft` takes, and any size on `axis`, which counts from the first. Failed
// arrays are handed on.
tess_array *tsi_fft_axis_transform(tess_array *x, int axis, struct tsi_fft fft);

// Truncates or zero-pads an axis. If it has one chunk and grows moderately, it keeps one chunk, so
// that its transform needs no shuffle.
tess_array *tsi_fft_axis_resize(struct tsi_builder *builder, tess_array *x, int axis, int64_t size);

#endif
