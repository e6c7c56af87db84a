// SPDX-License-Identifier: Apache-2.0
//
// The arithmetic around transforms: lengths, and roots of unity. An angle is brought into an eighth
// of a turn in integers, so exactly; Taylor's series does the rest. The C library would round
// otherwise on other processors.

#include <math.h>
#include <stdckdint.h>

#include "engine/kernel/fft.h"

int64_t
tsi_fft_fast_length(int64_t length)
{
    int64_t best = INT64_MAX;
    for (int64_t fives = 1; fives < 2 * length; fives *= 5) {
        for (int64_t odd = fives; odd < 2 * length; odd *= 3) {
            int64_t tried = odd;
            while (tried < length) {
                tried *= 2;
            }
            best = tried < best ? tried : best;
        }
    }
    return best;
}

int64_t
tsi_fft_middle_factor(int64_t length)
{
    int64_t factor = (int64_t)sqrt((double)length);
    while (length % factor != 0) {
        factor--;
    }
    return factor;
}

int64_t
tsi_fft_product_modulo(int64_t a, int64_t b, int64_t n)
{
    __extension__ typedef unsigned __int128 wide;
    int64_t product;
    return ckd_mul(&product, a, b) ? (int64_t)((wide)a * (wide)b % (wide)n) : product % n;
}

struct tsi_fft_root
tsi_fft_root(int64_t k, int64_t n)
{
    // The terms of the cosine and the sine after their first ones, from the last.
    static const double terms[][2] = {
        {1.0 / 20922789888000, 1.0 / 355687428096000},
        {-1.0 / 87178291200, -1.0 / 1307674368000},
        {1.0 / 479001600, 1.0 / 6227020800},
        {-1.0 / 3628800, -1.0 / 39916800},
        {1.0 / 40320, 1.0 / 362880},
        {-1.0 / 720, -1.0 / 5040},
        {1.0 / 24, 1.0 / 120},
        {-1.0 / 2, -1.0 / 6},
    };
    const int64_t quarters = (8 * k > n) + (8 * k > 3 * n) + (8 * k > 5 * n) + (8 * k > 7 * n);
    const double x = M_PI_2 * ((double)(4 * k - quarters * n) / (double)n);
    double even = 0;
    double odd = 0;
    for (size_t i = 0; i < sizeof(terms) / sizeof(*terms); i++) {
        even = (even + terms[i][0]) * (x * x);
        odd = (odd + terms[i][1]) * (x * x);
    }
    const double cosine = 1 + even;
    const double sine = x + x * odd;
    const double around[] = {cosine, -sine, -cosine, sine, cosine, -sine};
    return (struct tsi_fft_root){around[quarters], around[quarters + 1]};
}
