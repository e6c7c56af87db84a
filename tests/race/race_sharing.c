// SPDX-License-Identifier: Apache-2.0
//
// A session of 64 threads shares each kind of large task, also while it is cancelled, and gets the
// bits of one thread. tests/python/engine/execution/test_sharing.py compares the values with
// NumPy's.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera.h"

enum { SIDE = 768, CASES = 16 };

#define BYTES (sizeof(double) * SIDE * SIDE)

static tess_array *
smooth(tess_array *x)
{
    for (int i = 0; i < 4; i++) {
        x = tess_sqrt(tess_add(tess_roll(x, 1, 0), tess_roll(x, -1, 0)));
    }
    return x;
}

static void
build(tess_session *session, tess_array *cases[CASES])
{
    const tess_shape shape = TESS_SHAPE(SIDE, SIDE);
    const tess_chunks whole = TESS_CHUNKS(SIDE, SIDE);
    tess_array *x = tess_random_uniform(session, shape, whole, 0, 1);
    tess_array *tiny = tess_random_uniform(session, shape, TESS_CHUNKS(16, 16), 0, 1);
    tess_array *turned = tess_transpose(x, TESS_ORDER(1, 0));
    if (tess_persist(x) != TESS_OK) {
        exit(EXIT_FAILURE);
    }
    tess_array *const all[CASES] = {
        tess_exp(x),
        tess_add(x, turned),
        turned,
        tess_sum(x, TESS_AXIS(0)),
        tess_max(tess_exp(x), TESS_AXIS(1)),
        tess_add(tess_sum(tess_exp(x), TESS_AXES_ALL), tess_max(tess_exp(x), TESS_AXES_ALL)),
        tess_mean(tess_random_normal(session, shape, whole, 0, 1), TESS_AXIS(0)),
        smooth(x),
        tess_sum(smooth(x), TESS_AXES_ALL),
        tess_matmul(tess_slice(x, TESS_INDEX(TESS_RANGE(0, 130, 1))), x),
        tess_matmul(x, tess_sum(x, TESS_AXIS(1))),
        tess_sort(x, 1, false),
        tess_cumsum(x, 1),
        tess_random_poisson(session, shape, whole, 3),
        tess_sum(tiny, TESS_AXES_ALL),
        tess_rechunk(tess_exp(tess_rechunk(tiny, TESS_CHUNKS(8, SIDE))), TESS_CHUNKS(SIDE, 8)),
    };
    memcpy(cases, all, sizeof all);
}

static bool
compute(tess_array *x, void *out)
{
    const size_t bytes = BYTES;
    tess_future *future = tess_submit(&x, &out, &bytes, 1);
    usleep(500);
    tess_future_cancel(future);
    tess_future_free(future);
    memset(out, 0, bytes);
    return tess_compute(x, out, bytes) == TESS_OK;
}

int
main(void)
{
    static alignas(double) unsigned char results[2][BYTES];
    tess_session *sessions[2];
    tess_array *cases[2][CASES];
    int failures = 0;
    for (int k = 0; k < 2; k++) {
        tess_session_options options = TESS_SESSION_OPTIONS_INIT;
        options.threads = k == 0 ? 1 : 64;
        sessions[k] = tess_session_open_with("embedded", &options);
        build(sessions[k], cases[k]);
    }
    for (int i = 0; i < CASES; i++) {
        if (!compute(cases[0][i], results[0]) || !compute(cases[1][i], results[1]) ||
            memcmp(results[0], results[1], BYTES) != 0) {
            fprintf(stderr, "case %d differs: %s\n", i, tess_session_error(sessions[0]));
            failures++;
        }
    }
    tess_session_close(sessions[0]);
    tess_session_close(sessions[1]);
    return failures == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
