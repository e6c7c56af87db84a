// SPDX-License-Identifier: Apache-2.0
//
// Integer division, whose method depends on the whole span: one divisor or many, small operands or
// large ones. The oracle divides integers of 128 bits.

#include <criterion/criterion.h>
#include <string.h>

#include "engine/kernel/kernel.h"
#include "tests/support/random.h"

#define COUNT 131

__extension__ typedef __int128 wide;

static wide
load(tess_dtype dtype, const void *from, int i)
{
    const size_t bytes = tess_dtype_bytes(dtype);
    uint64_t bits = 0;
    memcpy(&bits, (const char *)from + (size_t)i * bytes, bytes);
    const bool is_negative =
        tsi_dtype_kind(dtype) != TSI_KIND_UNSIGNED && bits >> (8 * bytes - 1) != 0;
    return (wide)bits - (is_negative ? (wide)1 << (8 * bytes) : 0);
}

static void
store(tess_dtype dtype, void *to, int i, uint64_t bits)
{
    memcpy((char *)to + (size_t)i * tess_dtype_bytes(dtype), &bits, tess_dtype_bytes(dtype));
}

static wide
exactly(enum tsi_op op, wide x, wide y)
{
    if (y == 0) {
        return 0;
    }
    const wide floored = x / y - (x % y != 0 && (x < 0) != (y < 0));
    return op == TSI_OP_FLOOR_DIVIDE ? floored : op == TSI_OP_REMAINDER ? x - floored * y : x % y;
}

// A number of at most `bits` bits, often a power of two or next to one.
static uint64_t
number(struct test_random *state, int bits, bool is_signed)
{
    const uint64_t choice = test_random_bits(state);
    const uint64_t size = choice % 4 == 0 ? (UINT64_C(1) << (bits - 1)) - (choice >> 8) % 2
                                          : test_random_bits(state) >> (64 - bits);
    return is_signed && choice >> 63 != 0 ? 0 - size : size;
}

static void
check(enum tsi_op op, tess_dtype dtype, const void *x, const void *y)
{
    const struct tsi_kernel_table *table;
    uint64_t wanted[COUNT];
    uint64_t got[COUNT];
    for (int i = 0; i < COUNT; i++) {
        store(dtype, wanted, i, (uint64_t)exactly(op, load(dtype, x, i), load(dtype, y, i)));
    }
    for (int t = 0; (table = tsi_kernel_of(t)) != NULL; t++) {
        memcpy(got, y, COUNT * tess_dtype_bytes(dtype));
        table->map[op][dtype](COUNT, got, x, got, NULL);
        if (memcmp(got, wanted, COUNT * tess_dtype_bytes(dtype)) != 0) {
            cr_assert_fail("%s: %s of %s", table->isa, tsi_op_row(op)->name,
                           tess_dtype_name(dtype));
        }
    }
}

Test(kernel_quotient, integers_of_every_size_are_divided_exactly)
{
    struct test_random state = {.state = 1};
    uint64_t x[COUNT];
    uint64_t y[COUNT];
    for (int dtype = TESS_I8; dtype < TESS_F32; dtype++) {
        const int width = 8 * (int)tess_dtype_bytes((tess_dtype)dtype);
        const bool is_signed = tsi_dtype_kind((tess_dtype)dtype) != TSI_KIND_UNSIGNED;
        for (int which = 0; which < 2 * width * width; which++) {
            const int y_bits = which / 2 / width + 1;
            uint64_t divisor = number(&state, y_bits, is_signed);
            for (int i = 0; i < COUNT; i++) {
                divisor = which % 2 == 0 ? divisor : number(&state, y_bits, is_signed);
                store((tess_dtype)dtype, y, i, divisor);
                store((tess_dtype)dtype, x, i, number(&state, which / 2 % width + 1, is_signed));
                // Multiples of the divisor and their neighbours are the hardest to round.
                const wide of = load((tess_dtype)dtype, x, i);
                const wide rest = exactly(TSI_OP_FMOD, of, load((tess_dtype)dtype, y, i));
                store((tess_dtype)dtype, x, i,
                      (uint64_t)(i % 3 == 2 ? of : of - rest - (of > rest ? i % 3 : 0)));
            }
            check(TSI_OP_FLOOR_DIVIDE, (tess_dtype)dtype, x, y);
            check(TSI_OP_REMAINDER, (tess_dtype)dtype, x, y);
            check(TSI_OP_FMOD, (tess_dtype)dtype, x, y);
        }
    }
}
