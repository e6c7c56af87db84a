// SPDX-License-Identifier: Apache-2.0
//
// Fourier transforms in float32.

typedef float real;
#define REAL_BYTES 4

#include "engine/kernel/isa_fft.h"

void
TSI_ISA_NAME(tsi_isa_fft_f32)(const struct tsi_fft_work *work, int64_t first, int64_t end,
                              const void *in, void *out)
{
    run_work(work, first, end, (void *)in, out);
}
