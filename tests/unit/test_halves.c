// SPDX-License-Identifier: Apache-2.0
//
// The steps for the eigenvectors of a tridiagonal matrix refuse operands that no plan makes. Each
// refused task differs from an accepted one in one respect.

#include <criterion/criterion.h>
#include <math.h>

#include "engine/function/function.h"

enum { ELEMENTS_MAX = 64, BOXES_MAX = 4, WORKSPACE_BYTES = 1 << 16 };

struct matrix {
    int64_t rows;
    int64_t columns;
    double data[ELEMENTS_MAX];
};

static void *
take(tess_task *, size_t bytes)
{
    static alignas(64) char workspace[WORKSPACE_BYTES];
    return bytes <= sizeof workspace ? workspace : NULL;
}

static tess_status
fail(tess_task *, tess_status status, const char *, ...)
{
    return status;
}

static bool
is_cancelled(const tess_task *)
{
    return false;
}

// The last of the matrices is the result. `argument` is NULL if the function has none.
static tess_status
run(const char *name, const int64_t *argument, int count, struct matrix *matrices)
{
    tess_box boxes[BOXES_MAX];
    for (int i = 0; i < count; i++) {
        struct matrix *x = &matrices[i];
        boxes[i] = (tess_box){.data = x->data,
                              .dtype = TESS_F64,
                              .ndim = 2,
                              .size = {x->rows, x->columns},
                              .shape = {x->rows, x->columns},
                              .count = x->rows * x->columns};
    }
    struct tsi_error error;
    struct tsi_function_task own = {
        .task = {.inputs = boxes,
                 .input_count = count - 1,
                 .results = &boxes[count - 1],
                 .result_count = 1,
                 .arguments = {.integers = argument, .integer_count = argument != NULL},
                 .take = take,
                 .fail = fail,
                 .is_cancelled = is_cancelled},
        .error = &error};
    return tsi_function_run(name, &own);
}

#define RUN(step, argument, matrices)                                                              \
    run(tsi_##step##_descriptor.name, argument, (int)(sizeof(matrices) / sizeof *(matrices)),      \
        matrices)

// The second differences of four points.
static const struct matrix bands = {2, 4, {2, 2, 2, 2, -1, -1, -1, 0}};

static struct matrix
half_of_bands(int64_t is_second)
{
    struct matrix operands[] = {bands, {.rows = 4, .columns = 2}};
    cr_assert_eq(RUN(dense_half_eigh, &is_second, operands), TESS_OK);
    return operands[1];
}

Test(halves, a_half_needs_two_finite_bands_and_its_own_shape)
{
    const int64_t is_second = 0;
    struct matrix short_result[] = {bands, {.rows = 3, .columns = 2}};
    struct matrix wide_result[] = {bands, {.rows = 5, .columns = 3}};
    struct matrix one_band[] = {{.rows = 1, .columns = 4}, {.rows = 4, .columns = 2}};
    struct matrix infinite[] = {bands, {.rows = 4, .columns = 2}};
    infinite[0].data[3] = INFINITY;
    cr_assert_eq(RUN(dense_half_eigh, &is_second, short_result), TESS_EPROTOCOL);
    cr_assert_eq(RUN(dense_half_eigh, &is_second, wide_result), TESS_EPROTOCOL);
    cr_assert_eq(RUN(dense_half_eigh, &is_second, one_band), TESS_EPROTOCOL);
    cr_assert_eq(RUN(dense_half_eigh, &is_second, infinite), TESS_EINVAL);
}

Test(halves, joined_halves_have_the_eigenvalues_of_the_whole)
{
    struct matrix operands[] = {half_of_bands(0), half_of_bands(1), {.rows = 5, .columns = 4}};
    cr_assert_eq(RUN(dense_join_halves, NULL, operands), TESS_OK);
    for (int i = 0; i < 4; i++) {
        cr_assert(fabs(operands[2].data[16 + i] - (2 - 2 * cos((i + 1) * M_PI / 5))) < 1e-14);
    }
}

Test(halves, a_join_needs_finite_orthogonal_halves_of_its_size)
{
    const struct matrix first = half_of_bands(0);
    const struct matrix second = half_of_bands(1);
    struct matrix short_result[] = {first, second, {.rows = 4, .columns = 4}};
    struct matrix wide_result[] = {first, second, {.rows = 6, .columns = 5}};
    struct matrix zeros[] = {first, {.rows = 4, .columns = 2}, {.rows = 5, .columns = 4}};
    struct matrix undefined[] = {first, second, {.rows = 5, .columns = 4}};
    undefined[1].data[0] = NAN;
    cr_assert_eq(RUN(dense_join_halves, NULL, short_result), TESS_EPROTOCOL);
    cr_assert_eq(RUN(dense_join_halves, NULL, wide_result), TESS_EPROTOCOL);
    cr_assert_eq(RUN(dense_join_halves, NULL, zeros), TESS_EPROTOCOL);
    cr_assert_eq(RUN(dense_join_halves, NULL, undefined), TESS_EINVAL);
}

Test(halves, combined_halves_must_fill_the_result)
{
    const struct matrix weights = {.rows = 1, .columns = 4};
    const struct matrix result = {.rows = 4, .columns = 1};
    const struct matrix half = {.rows = 2, .columns = 2};
    struct matrix fitting[] = {weights, half, half, result};
    struct matrix too_large[] = {weights, half, {.rows = 3, .columns = 3}, result};
    cr_assert_eq(RUN(dense_combine_halves, NULL, fitting), TESS_OK);
    cr_assert_eq(RUN(dense_combine_halves, NULL, too_large), TESS_EPROTOCOL);
}

Test(halves, the_undivided_step_computes_only_values)
{
    struct matrix values[] = {bands, {.rows = 1, .columns = 4}};
    struct matrix vectors[] = {bands, {.rows = 9, .columns = 4}};
    cr_assert_eq(RUN(dense_tridiagonal_eigh, NULL, values), TESS_OK);
    cr_assert_eq(RUN(dense_tridiagonal_eigh, NULL, vectors), TESS_EPROTOCOL);
}
