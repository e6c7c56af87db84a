// SPDX-License-Identifier: Apache-2.0
//
// Each part packs its own operands, so the result is divided into no more parts than there are
// threads for it, and these are as square as possible. tsi_program_library_bytes() accounts for
// the buffers.

#include "engine/kernel/matmul_large.h"

#include <pthread.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/number.h"
#include "engine/base/team.h"
#include "engine/kernel/blas_room.h"
#include "engine/kernel/levels.h"

#define PRODUCTS_MIN 0x1p26
#define PART_PRODUCTS_MIN 0x1p22

enum {
    SIDE_MIN = 128,
    DEPTH_MIN = 64,
    RIGHT_BYTES = TSI_MATMUL_DEPTH * TSI_MATMUL_PACKED_ROW_BYTES,
    BUFFER_BYTES = RIGHT_BYTES + sizeof(double) * TSI_MATMUL_PACKED_ROWS * TSI_MATMUL_DEPTH,
};

struct division {
    const struct tsi_kernel_stack *one;
    int64_t down; // the number of parts along the rows
    int64_t across;
};

static pthread_once_t once = PTHREAD_ONCE_INIT;
static int64_t packed_row_bytes;

// The packed part of the right operand takes up to half of the second-level cache.
static void
prepare(void)
{
    const int64_t unit = TSI_MATMUL_PART_COLUMNS * sizeof(double);
    const int64_t units = sysconf(_SC_LEVEL2_CACHE_SIZE) / 2 / TSI_MATMUL_DEPTH / unit;
    packed_row_bytes =
        tsi_number_smaller(tsi_number_larger(units, 1) * unit, TSI_MATMUL_PACKED_ROW_BYTES);
}

// NULL on processors where the loop has not been measured against OpenBLAS.
static tsi_matmul_part_loop *
find_loop(void)
{
    if (tsi_processor_level() < TSI_LEVEL_avx2 || TSI_LEVEL_MAX < TSI_LEVEL_avx2) {
        return NULL;
    }
    const int level = tsi_kernel()->level == TSI_LEVEL_avx512 ? TSI_LEVEL_avx512 : TSI_LEVEL_avx2;
    return TSI_AT_LEVEL(tsi_isa_matmul_large, level);
}

static double
count_products(const struct tsi_kernel_stack *one)
{
    return (double)one->m * (double)one->n * (double)one->k;
}

bool
tsi_matmul_large_takes(const struct tsi_kernel_stack *one)
{
    return one->m >= SIDE_MIN && one->n >= SIDE_MIN && one->k >= DEPTH_MIN &&
           count_products(one) >= PRODUCTS_MIN && find_loop() != NULL;
}

static tess_status
multiply_part(void *context, int64_t index, struct tsi_error *error)
{
    const struct division *division = context;
    const struct tsi_kernel_stack *one = division->one;
    const int64_t i = index / division->across;
    const int64_t j = index % division->across;
    tsi_matmul_part_loop *const loop = find_loop();
    struct tsi_matmul_part part = {
        .row = tsi_team_border(one->m, TSI_MATMUL_PART_ROWS, i, division->down),
        .column = tsi_team_border(one->n, TSI_MATMUL_PART_COLUMNS, j, division->across),
        .right = tsi_blas_room_borrow(BUFFER_BYTES)};
    if (part.right == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory for the operands of a product");
    }
    const int64_t bottom = tsi_team_border(one->m, TSI_MATMUL_PART_ROWS, i + 1, division->down);
    const int64_t end = tsi_team_border(one->n, TSI_MATMUL_PART_COLUMNS, j + 1, division->across);
    part.rows = bottom - part.row;
    part.columns = (one->is_symmetric ? tsi_number_smaller(end, bottom) : end) - part.column;
    part.left = (char *)part.right + RIGHT_BYTES;
    part.packed_columns = packed_row_bytes / (int64_t)tess_dtype_bytes(one->dtype);
    if (loop != NULL && part.rows > 0 && part.columns > 0) {
        loop(one, &part);
    }
    tsi_blas_room_return();
    return TESS_OK;
}

// The time of a division, in which packing an element costs as much as many products.
static double
estimate(const struct division *division, int64_t threads)
{
    const double packing = 40;
    const double rows = (double)division->one->m / (double)division->down;
    const double columns = (double)division->one->n / (double)division->across;
    const int64_t rounds = (division->down * division->across - 1) / threads + 1;
    return (double)rounds * (rows * columns + packing * (rows + columns));
}

tess_status
tsi_matmul_large(const struct tsi_kernel_stack *one, struct tsi_error *error)
{
    (void)pthread_once(&once, prepare);
    // About half of the parts of a symmetric product are empty.
    const int64_t portion = tsi_team_portion();
    const int64_t threads =
        tsi_number_smaller(one->is_symmetric && portion > 1 ? 4 * portion : portion,
                           (int64_t)(count_products(one) / PART_PRODUCTS_MIN));
    // Packed rows always take the full depth, but less memory is reserved for a shallow product.
    const int64_t rows_max = TSI_MATMUL_PACKED_ROWS / TSI_MATMUL_PART_ROWS *
                             tsi_number_smaller(one->k, TSI_MATMUL_DEPTH) / TSI_MATMUL_DEPTH *
                             TSI_MATMUL_PART_ROWS;
    const int64_t least = (one->m - 1) / rows_max + 1;
    struct division best = {one, least, 1};
    for (int64_t down = least; down < least + threads; down++) {
        const struct division other = {one, down, tsi_number_larger(threads / down, 1)};
        best = estimate(&other, threads) < estimate(&best, threads) ? other : best;
    }
    const tess_status status = tsi_team_for(best.down * best.across, multiply_part, &best, error);
    if (status == TESS_OK && one->is_symmetric) {
        tsi_kernel_matmul_mirror(one);
    }
    return status;
}
