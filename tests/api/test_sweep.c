// SPDX-License-Identifier: Apache-2.0
//
// What the planner does to reductions for the sake of time and memory changes no bit: several in
// one sweep, and accumulators that are cut finer. The oracle is each reduction planned plainly.

#include "engine/graph/session.h"
#include "tests/support/api.h"
#include "tests/support/random.h"

enum { KINDS = 8 };

static tess_array *
reduce(int64_t kind, tess_array *x, tess_axes axes)
{
    switch (kind) {
    case 0:
        return tess_mean(x, axes);
    case 1:
        return tess_std(x, axes, 1.0);
    case 2:
        return tess_max(x, axes);
    case 3:
        return tess_argmin(x, axes);
    case 4:
        return tess_any(x, axes);
    case 5:
        return tess_prod(x, axes);
    default:
        return tess_sum(x, axes);
    }
}

static tess_array *
expression(int64_t kind, tess_array *u, tess_array *v)
{
    switch (kind) {
    case 0:
        return tess_multiply(u, v);
    case 1:
        return tess_multiply(v, v);
    case 2:
        return tess_greater(u, v);
    case 3:
        return tess_add(tess_multiply(u, tess_scalar(tess_array_session(u), 3.0)), v);
    default:
        return u;
    }
}

static void
expect_bits(tess_array *x, const void *have, uint64_t seed)
{
    void *want = compute(x);
    cr_assert_eq(find_difference(tess_array_dtype(x), have, want, tess_array_count(x),
                                 (struct tolerance){0}),
                 -1, "seed %" PRIu64 ": %s", seed, tess_explain(x));
    free(want);
}

// Returns whether there was a sweep.
static bool
check_together(uint64_t seed)
{
    enum { COUNT = 6 };
    struct test_random random = {seed};
    tess_session *s = open_embedded(2);
    const tess_shape shapes[] = {TESS_SHAPE(301, 250), TESS_SHAPE(20001, 3), TESS_SHAPE(9, 7001)};
    const tess_chunks cuts[] = {
        tess_chunks_list(TESS_CHUNKS(1, 170), 0, (int64_t[]){200, 0, 100, 1}, 4),
        TESS_CHUNKS(10000, 3), TESS_CHUNKS(4, 5000)};
    const tess_axes axes[] = {TESS_AXES_ALL, TESS_AXIS(0), TESS_AXIS(1)};
    const tess_dtype dtypes[] = {TESS_F64, TESS_F32, TESS_F64, TESS_I16, TESS_F64};
    tess_array *u =
        tess_cast(tess_random_normal(s, shapes[seed % 3], cuts[seed % 3], 1, 9), dtypes[seed % 5]);
    tess_array *v = tess_random_uniform(s, shapes[seed % 3], cuts[seed % 3], 0, 1);
    void *held = compute(u);
    if (seed % 2 == 0) {
        u = tess_from_memory(s, held, dtypes[seed % 5], shapes[seed % 3], NULL, cuts[seed % 3]);
    }
    tess_array *all[COUNT];
    void *outs[COUNT];
    size_t bytes[COUNT];
    tess_array *total = tess_scalar(s, 0.0);
    for (int i = 0; i < COUNT; i++) {
        tess_array *x = expression(test_random_between(&random, 0, KINDS), u, v);
        const tess_axes folded = axes[test_random_between(&random, 0, 2)];
        all[i] = reduce(test_random_between(&random, 0, KINDS), x, folded);
        bytes[i] = tess_array_bytes(all[i]);
        outs[i] = malloc(bytes[i]);
        total = tess_add(total, tess_sum(all[i], TESS_AXES_ALL));
    }
    cr_assert_eq(tess_compute_many(all, outs, bytes, COUNT), TESS_OK, "%s", tess_session_error(s));
    for (int i = 0; i < COUNT; i++) {
        expect_bits(all[i], outs[i], seed);
        free(outs[i]);
    }
    const bool has_sweep = strstr(tess_explain(total), "tile, sweep") != NULL;
    tess_session_close(s);
    free(held);
    return has_sweep;
}

Test(sweep, reductions_together_have_the_bits_of_each_alone)
{
    int sweeps = 0;
    for (uint64_t seed = 1; seed <= 120; seed++) {
        sweeps += check_together(seed);
    }
    cr_assert_gt(sweeps, 100);
}

Test(sweep, what_waits_for_a_reduction_is_not_in_its_sweep)
{
    tess_session *s = open_embedded(2);
    tess_array *x = tess_random_normal(s, TESS_SHAPE(50000), TESS_CHUNKS(20000), 0, 1);
    tess_array *y = tess_max(tess_subtract(x, tess_min(x, TESS_AXES_ALL)), TESS_AXES_ALL);
    cr_assert(strstr(tess_explain(y), "tile, sweep") == NULL);
    expect_oracle("range", y);
    tess_session_close(s);
}

Test(sweep, accumulators_that_are_cut_finer_have_the_same_bits)
{
    const struct {
        tess_shape shape;
        tess_chunks chunks;
        tess_axes axes;
    } cases[] = {
        {TESS_SHAPE(30011, 19), TESS_CHUNKS(30010, 1), TESS_AXIS(1)},
        {TESS_SHAPE(21, 20011), TESS_CHUNKS(9, 20000), TESS_AXIS(0)},
        {TESS_SHAPE(19, 5, 4001), TESS_CHUNKS(9, 5, 4000), TESS_AXIS(0)},
        {TESS_SHAPE(9000, 11, 4), TESS_CHUNKS(9000, 5, 4), TESS_AXIS(1)},
        {TESS_SHAPE(20481, 19), TESS_CHUNKS(20481, 9), TESS_AXIS(1)},
    };
    tess_session *s = open_embedded(2);
    int narrowed = 0;
    for (uint64_t i = 0; i < sizeof cases / sizeof *cases * KINDS; i++) {
        tess_array *x =
            tess_random_normal(s, cases[i / KINDS].shape, cases[i / KINDS].chunks, 0, 1);
        tess_array *y =
            reduce((int64_t)(i % KINDS), i % KINDS == 7 ? tess_sin(x) : x, cases[i / KINDS].axes);
        s->whole_bytes_max = 100000;
        void *have = compute(y);
        const uint64_t tasks = tess_session_report(s).tasks;
        s->whole_bytes_max = UINT64_MAX;
        expect_bits(y, have, i);
        narrowed += tasks > tess_session_report(s).tasks;
        free(have);
    }
    cr_assert_gt(narrowed, 20);
    tess_session_close(s);
}

Test(sweep, long_columns_are_added_up_in_the_memory_of_a_few)
{
    enum { LENGTH = 500000 };
    tess_session *s = open_limited(2, 20 << 20);
    tess_array *x = tess_ones(s, TESS_SHAPE(LENGTH, 40), TESS_CHUNKS(LENGTH, 1), TESS_F64);
    double *sums = compute(tess_sum(x, TESS_AXIS(1)));
    int right = 0;
    for (int i = 0; i < LENGTH; i++) {
        right += sums[i] == 40;
    }
    cr_assert_eq(right, LENGTH);
    free(sums);
    tess_session_close(s);
}

Test(sweep, variances_and_products_whose_folds_exceed_the_memory_have_the_same_bits)
{
    tess_session *const sessions[] = {open_limited(2, 24 << 20), open_embedded(2)};
    for (uint64_t kind = 0; kind < 3; kind++) {
        tess_array *y[2];
        for (int i = 0; i < 2; i++) {
            tess_array *x = tess_random_normal(sessions[i], TESS_SHAPE(36, 5, 1, 30001),
                                               TESS_CHUNKS(2, 5, 1, 30000), 0, 1);
            tess_array *a = tess_random_normal(sessions[i], TESS_SHAPE(1, 501, 130),
                                               TESS_CHUNKS(1, 500, 2), 0, 1);
            a = kind == 2 ? tess_cast(a, TESS_I32) : a;
            y[i] =
                kind == 0 ? tess_var(x, TESS_AXIS(0), 1.0) : tess_matmul(a, tess_swapaxes(a, 1, 2));
        }
        cr_assert(strstr(tess_explain(y[0]), " part ") != NULL, "%s", tess_explain(y[0]));
        void *have = compute(y[0]);
        expect_bits(y[1], have, kind);
        free(have);
    }
    tess_session_close(sessions[0]);
    tess_session_close(sessions[1]);
}
