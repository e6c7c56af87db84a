// SPDX-License-Identifier: Apache-2.0
//
// Complex arrays against the complex numbers of C: sources, views, arithmetic, functions,
// reductions, products and files.

#include <complex.h>
#include <unistd.h>

#include "tests/support/api.h"

typedef double complex number;

enum { ROWS = 11, COLUMNS = 13, COUNT = ROWS * COLUMNS };

static number left[COUNT];
static number right[COUNT];

// As CMPLX(), which not every compiler has: i·y + x would lose the sign of a zero.
static number
number_of(double x, double y)
{
    const double parts[2] = {x, y};
    number z;
    memcpy(&z, parts, sizeof z);
    return z;
}

// Numbers of moderate size all over the plane; some lie on an axis.
static void
fill(number *z, uint32_t seed)
{
    uint32_t bits = seed;
    double part[2];
    for (int i = 0; i < COUNT; i++) {
        for (int k = 0; k < 2; k++) {
            bits = bits * 1664525U + 1013904223U;
            part[k] = (bits >> 27) == 0 ? 0.0 : (double)(int32_t)bits * 0x1p-30;
        }
        z[i] = number_of(part[0], part[1]);
    }
}

static tess_session *session;
static tess_array *x;
static tess_array *y;

static void
set_up(void)
{
    fill(left, 1);
    fill(right, 2);
    session = open_embedded(2);
    x = tess_from_memory(session, left, TESS_C128, TESS_SHAPE(ROWS, COLUMNS), NULL,
                         TESS_CHUNKS(4, 5));
    y = tess_from_memory(session, right, TESS_C128, TESS_SHAPE(ROWS, COLUMNS), NULL,
                         TESS_CHUNKS(6, 13));
    cr_assert_eq(tess_array_status(x), TESS_OK, "%s", tess_array_error(x));
}

static void
tear_down(void)
{
    tess_session_close(session);
}

TestSuite(api_complex, .init = set_up, .fini = tear_down);

// Both parts may be off by `ulps` of the whole number's size.
static void
expect_numbers(const char *what, tess_array *have, const number *want, double ulps)
{
    number got[COUNT];
    const int64_t count = tess_array_count(have);
    cr_assert_eq(tess_array_status(have), TESS_OK, "%s: %s", what, tess_array_error(have));
    cr_assert_eq(tess_array_dtype(have), TESS_C128, "%s", what);
    cr_assert_eq(tess_array_bytes(have), (size_t)count * sizeof got[0]);
    cr_assert_eq(tess_compute(have, got, sizeof got), TESS_OK, "%s: %s", what,
                 tess_session_error(session));
    for (int64_t i = 0; i < count; i++) {
        const double apart = cabs(got[i] - want[i]);
        const bool is_near = got[i] == want[i] || apart <= ulps * DBL_EPSILON * cabs(want[i]);
        cr_assert(is_near, "%s: element %d: %g%+gi, not %g%+gi", what, (int)i, creal(got[i]),
                  cimag(got[i]), creal(want[i]), cimag(want[i]));
    }
}

Test(api_complex, sources_and_views)
{
    number want[COUNT];
    expect_numbers("from_memory", x, left, 0);
    for (int i = 0; i < COUNT; i++) {
        want[i] = left[i % ROWS * COLUMNS + i / ROWS];
    }
    tess_array *turned = tess_transpose(x, TESS_REVERSED);
    cr_assert_eq(tess_array_shape(turned).size[0], COLUMNS);
    expect_numbers("transpose", turned, want, 0);
    expect_numbers("rechunk", tess_rechunk(turned, TESS_CHUNKS(3, 3)), want, 0);
    for (int i = 0; i < COLUMNS; i++) {
        want[i] = left[2 * COLUMNS + COLUMNS - 1 - i];
    }
    expect_numbers("slice",
                   tess_slice(x, TESS_INDEX(TESS_AT(2), TESS_RANGE(TESS_OPEN, TESS_OPEN, -1))),
                   want, 0);
    for (int i = 0; i < COUNT; i++) {
        want[i] = 2.5;
    }
    expect_numbers("full",
                   tess_full(session, TESS_SHAPE(ROWS, COLUMNS), TESS_CHUNKS(3, 3), TESS_C128, 2.5),
                   want, 0);
}

Test(api_complex, arithmetic)
{
    number sum[COUNT], difference[COUNT], product[COUNT], quotient[COUNT], scaled[COUNT];
    for (int i = 0; i < COUNT; i++) {
        sum[i] = left[i] + right[i];
        difference[i] = left[i] - right[i];
        product[i] = left[i] * right[i];
        quotient[i] = left[i] / right[i];
        scaled[i] = 3 * left[i];
    }
    expect_numbers("add", tess_add(x, y), sum, 0);
    expect_numbers("subtract", tess_subtract(x, y), difference, 0);
    expect_numbers("multiply", tess_multiply(x, y), product, 2);
    expect_numbers("divide", tess_divide(x, y), quotient, 4);
    expect_numbers("multiply by a scalar", tess_multiply(tess_scalar(session, 3), x), scaled, 0);
    tess_array *same = tess_equal(tess_add(x, y), tess_add(y, x));
    bool all = false;
    cr_assert_eq(tess_compute(tess_all(same, TESS_AXES_ALL), &all, sizeof all), TESS_OK);
    cr_assert(all);
    cr_assert_eq(tess_compute(tess_any(tess_equal(x, y), TESS_AXES_ALL), &all, sizeof all),
                 TESS_OK);
    cr_assert(!all);
}

Test(api_complex, functions_of_one_operand)
{
    static const struct {
        const char *name;
        tess_array *(*call)(tess_array *);
        number (*want)(number);
    } rows[] = {
        {"conj", tess_conj, conj},     {"sqrt", tess_sqrt, csqrt},    {"exp", tess_exp, cexp},
        {"log", tess_log, clog},       {"sin", tess_sin, csin},       {"cos", tess_cos, ccos},
        {"tan", tess_tan, ctan},       {"sinh", tess_sinh, csinh},    {"cosh", tess_cosh, ccosh},
        {"tanh", tess_tanh, ctanh},    {"asin", tess_asin, casin},    {"acos", tess_acos, cacos},
        {"atan", tess_atan, catan},    {"asinh", tess_asinh, casinh}, {"acosh", tess_acosh, cacosh},
        {"atanh", tess_atanh, catanh},
    };
    number want[COUNT];
    for (size_t r = 0; r < sizeof rows / sizeof *rows; r++) {
        for (int i = 0; i < COUNT; i++) {
            want[i] = rows[r].want(left[i]);
        }
        expect_numbers(rows[r].name, rows[r].call(x), want, 16);
    }
}

Test(api_complex, parts)
{
    static const struct {
        const char *name;
        tess_array *(*call)(tess_array *);
        double (*want)(number);
    } rows[] = {
        {"real", tess_real, creal},
        {"imag", tess_imag, cimag},
        {"abs", tess_abs, cabs},
        {"angle", tess_angle, carg},
    };
    double have[COUNT];
    for (size_t r = 0; r < sizeof rows / sizeof *rows; r++) {
        tess_array *z = rows[r].call(x);
        cr_assert_eq(tess_array_dtype(z), TESS_F64);
        cr_assert_eq(tess_compute(z, have, sizeof have), TESS_OK);
        for (int i = 0; i < COUNT; i++) {
            cr_assert(fabs(have[i] - rows[r].want(left[i])) <= 2 * DBL_EPSILON * fabs(have[i]),
                      "%s of element %d: %.17g", rows[r].name, i, have[i]);
        }
    }
}

Test(api_complex, reductions_and_products)
{
    number sums[COLUMNS] = {0};
    number means[COLUMNS] = {0};
    number products[ROWS * ROWS] = {0};
    for (int i = 0; i < COUNT; i++) {
        sums[i % COLUMNS] += left[i];
        means[i % COLUMNS] += left[i] / ROWS;
    }
    for (int i = 0; i < ROWS * ROWS; i++) {
        for (int k = 0; k < COLUMNS; k++) {
            products[i] += left[i / ROWS * COLUMNS + k] * right[i % ROWS * COLUMNS + k];
        }
    }
    expect_numbers("sum", tess_sum(x, TESS_AXIS(0)), sums, 64);
    expect_numbers("mean", tess_mean(x, TESS_AXIS(-2)), means, 64);
    expect_numbers("matmul", tess_matmul(x, tess_transpose(y, TESS_REVERSED)), products, 256);
    double variance = 0;
    double want = 0;
    number mean = 0;
    for (int i = 0; i < COUNT; i++) {
        mean += left[i] / COUNT;
    }
    for (int i = 0; i < COUNT; i++) {
        want += creal((left[i] - mean) * conj(left[i] - mean)) / COUNT;
    }
    cr_assert_eq(tess_compute(tess_var(x, TESS_AXES_ALL, 0), &variance, sizeof variance), TESS_OK);
    cr_assert(fabs(variance - want) < 1e-13 * want);
}

// Sizes of which each half is odd again, or even, or one; and nothing, whose product is 1.
Test(api_complex, products_over_axes)
{
    for (int rows = 0; rows <= ROWS; rows++) {
        number columns[COLUMNS];
        number all = 1;
        for (int i = 0; i < COLUMNS; i++) {
            columns[i] = 1;
            for (int k = 0; k < rows; k++) {
                columns[i] *= left[k * COLUMNS + i];
            }
            all *= columns[i];
        }
        tess_array *part = tess_slice(x, TESS_INDEX(TESS_RANGE(0, rows, 1)));
        expect_numbers("prod", tess_prod(part, TESS_AXIS(0)), columns, 64);
        tess_array *one = tess_prod(part, TESS_AXES_ALL | TESS_KEEPDIMS);
        cr_assert_eq(tess_array_shape(one).ndim, 2);
        expect_numbers("prod of all", one, &all, 512);
    }
}

// Roots and angles next to the negative axis, where the sign of a zero tells the side, and numbers
// whose squares overflow or are nothing.
Test(api_complex, cuts_and_extremes)
{
    static const double sizes[] = {1, 4, 1e300, 1e-300};
    for (int i = 0; i < 4; i++) {
        const number z[4] = {number_of(-sizes[i], 0.0), number_of(-sizes[i], -0.0),
                             number_of(sizes[i], sizes[i]), number_of(0.0, -sizes[i])};
        number roots[4];
        number logarithms[4];
        number quotients[4];
        for (int k = 0; k < 4; k++) {
            roots[k] = csqrt(z[k]);
            logarithms[k] = clog(z[k]);
            quotients[k] = 1;
        }
        tess_array *w =
            tess_from_memory(session, z, TESS_C128, TESS_SHAPE(4), NULL, TESS_CHUNKS(3));
        expect_numbers("sqrt", tess_sqrt(w), roots, 4);
        expect_numbers("log", tess_log(w), logarithms, 4);
        expect_numbers("divide", tess_divide(w, w), quotients, 4);
    }
}

// Each operation of the table takes complex operands or says by its name that it does not.
Test(api_complex, no_operation_is_silent)
{
    struct {
        const char *name;
        tess_array *result;
    } rows[] = {
#define ROW_1(name) {#name, tess_##name(x)},
#define ROW_2(name) {#name, tess_##name(x, y)},
#define ROW_3(name) {#name, tess_##name(x, y, y)},
#define TSI_OP(NAME, name, arity, compute, result, flops) ROW_##arity(name)
#include "engine/base/ops.def"
#undef TSI_OP
        {"random_standard_normal",
         tess_random_standard_normal(session, TESS_SHAPE(2), TESS_CHUNKS_AUTO, TESS_C64)},
        {"random_integers",
         tess_random_integers(session, TESS_SHAPE(2), TESS_CHUNKS_AUTO, TESS_C64, 0, 9)},
        {"nanargmax", tess_nanargmax(x, TESS_AXES_ALL)},
    };
    int refused = 0;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *error = tess_array_error(rows[i].result);
        if (tess_array_status(rows[i].result) != TESS_OK) {
            refused++;
            cr_assert_eq(tess_array_status(rows[i].result), TESS_EDTYPE, "%s", error);
            cr_assert(strncmp(error, rows[i].name, strlen(rows[i].name)) == 0, "%s", error);
            cr_assert(strstr(error, "complex") != NULL, "%s", error);
        }
    }
    cr_assert_eq(refused, 27, "%d are refused", refused);
}

static void
count_release(void *user)
{
    ++*(int *)user;
}

Test(api_complex, memory_is_given_back_and_copies_are_the_same)
{
    int released = 0;
    tess_array *lent = tess_from_memory_with(session, right, TESS_C128, TESS_SHAPE(ROWS, COLUMNS),
                                             NULL, TESS_CHUNKS(4, 5), count_release, &released);
    expect_numbers("from_memory_with", lent, right, 0);
    tess_array_free(lent);
    expect_numbers("from_memory", x, left, 0);
    cr_assert_eq(released, 1);
    tess_session *other = open_embedded(1);
    number got[COUNT];
    cr_assert_eq(tess_compute(tess_array_copy_to(other, tess_conj(x), NULL), got, sizeof got),
                 TESS_OK, "%s", tess_session_error(other));
    cr_assert_eq(got[COUNT - 1], conj(left[COUNT - 1]));
    tess_session_close(other);
}

Test(api_complex, an_axis_is_left_for_the_parts)
{
    tess_shape shape = {.ndim = TESS_NDIM_MAX};
    for (int i = 0; i < TESS_NDIM_MAX; i++) {
        shape.size[i] = 1;
    }
    tess_array *most = tess_ones(session, shape, TESS_CHUNKS_AUTO, TESS_C128);
    cr_assert_eq(tess_array_status(most), TESS_EOVERFLOW);
    cr_assert(strstr(tess_array_error(most), "more than 15 axes") != NULL);
    shape.ndim--;
    const number one = 1;
    expect_numbers("ones", tess_ones(session, shape, TESS_CHUNKS_AUTO, TESS_C128), &one, 0);
}

Test(api_complex, dtypes_meet_as_their_parts_do)
{
    const tess_chunks chunks = TESS_CHUNKS(2);
    tess_array *narrow = tess_ones(session, TESS_SHAPE(3), chunks, TESS_C64);
    tess_array *f32 = tess_ones(session, TESS_SHAPE(3), chunks, TESS_F32);
    tess_array *i32 = tess_ones(session, TESS_SHAPE(3), chunks, TESS_I32);
    cr_assert_eq(tess_array_dtype(tess_add(narrow, f32)), TESS_C64);
    cr_assert_eq(tess_array_dtype(tess_add(i32, narrow)), TESS_C128);
    cr_assert_eq(tess_array_dtype(tess_multiply(narrow, tess_scalar(session, 2))), TESS_C64);
    cr_assert_eq(tess_array_dtype(tess_abs(narrow)), TESS_F32);
    tess_array *unit = tess_complex(tess_scalar(session, 0), tess_scalar(session, 1));
    cr_assert_eq(tess_array_dtype(unit), TESS_C128);
    cr_assert_eq(tess_array_dtype(tess_multiply(f32, unit)), TESS_C64);
    cr_assert_eq(tess_array_dtype(tess_complex(f32, f32)), TESS_C64);
    cr_assert_eq(tess_array_dtype(tess_cast(f32, TESS_C128)), TESS_C128);
    cr_assert_eq(tess_array_status(tess_cast(narrow, TESS_F32)), TESS_EDTYPE);
    cr_assert_eq(tess_array_dtype(tess_less(narrow, narrow)), TESS_BOOL);
    cr_assert_eq(tess_array_status(tess_max(narrow, TESS_AXES_ALL)), TESS_EDTYPE);
}

Test(api_complex, kept_arrays)
{
    tess_array *z = tess_multiply(x, y);
    number want[COUNT];
    for (int i = 0; i < COUNT; i++) {
        want[i] = left[i] * right[i];
    }
    for (int round = 0; round < 3; round++) {
        cr_assert_eq(tess_persist(z), TESS_OK);
        cr_assert_eq(tess_persist(z), TESS_OK);
        cr_assert(strstr(tess_explain(z), "multiply") == NULL, "%s", tess_explain(z));
        expect_numbers("persist", z, want, 2);
        expect_numbers("of what is kept", tess_conj(tess_conj(z)), want, 2);
        tess_release(z);
        cr_assert(strstr(tess_explain(z), "multiply") != NULL, "%s", tess_explain(z));
        expect_numbers("release", z, want, 2);
    }
    cr_assert_eq(tess_persist(z), TESS_OK);
    tess_array_free(z);
}

static tess_array *
load(const char *path, const char *header, const void *elements, size_t bytes)
{
    FILE *stream = fopen(path, "wb");
    const unsigned char length[2] = {(unsigned char)strlen(header), 0};
    cr_assert(stream != NULL && fwrite("\x93NUMPY\x01\x00", 1, 8, stream) == 8 &&
              fwrite(length, 1, 2, stream) == 2 && fputs(header, stream) >= 0 &&
              fwrite(elements, 1, bytes, stream) == bytes && fclose(stream) == 0);
    tess_array *z = tess_load_npy(session, path, TESS_CHUNKS(3, 4));
    cr_assert_eq(tess_array_status(z), TESS_OK, "%s", tess_array_error(z));
    return z;
}

Test(api_complex, files_are_read)
{
    char path[] = "/tmp/tessera-complex-XXXXXX";
    const int file = mkstemp(path);
    cr_assert(file >= 0);
    close(file);
    tess_array *z = load(path, "{'descr': '<c16', 'fortran_order': False, 'shape': (11, 13), }\n",
                         left, sizeof left);
    expect_numbers("C order", z, left, 0);
    z = load(path, "{'descr': '<c16', 'fortran_order': True, 'shape': (13, 11), }\n", left,
             sizeof left);
    expect_numbers("Fortran's order", tess_transpose(z, TESS_REVERSED), left, 0);
    unlink(path);
}

// The file that NumPy would write; tests/python/array/ops/elementwise/test_complex.py reads it by
// NumPy.
Test(api_complex, files_are_written)
{
    char path[] = "/tmp/tessera-complex-XXXXXX";
    char header[128] = "";
    const int file = mkstemp(path);
    cr_assert(file >= 0);
    close(file);
    cr_assert_eq(tess_save_npy(x, path), TESS_OK, "%s", tess_session_error(session));
    expect_numbers("load_npy", tess_load_npy(session, path, TESS_CHUNKS(3, 4)), left, 0);
    FILE *stream = fopen(path, "rb");
    cr_assert(stream != NULL && fread(header, 1, sizeof header - 1, stream) > 0);
    fclose(stream);
    cr_assert(strstr(header + 10,
                     "'descr': '<c16', 'fortran_order': False, 'shape': (11, 13), }") != NULL);
    unlink(path);
}
