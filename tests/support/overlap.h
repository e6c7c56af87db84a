// SPDX-License-Identifier: Apache-2.0
//
// Results that are written over the memory that they are made of, as NumPy's a[:] = … does, with
// the values that this gives. For both runtimes, so a fault is told and not asserted.

#ifndef TESS_TEST_OVERLAP_H
#define TESS_TEST_OVERLAP_H

#include <stdint.h>
#include <stdio.h>

#include "tessera.h"

enum { OVERLAP_SIDE = 120, OVERLAP_COUNT = OVERLAP_SIDE * OVERLAP_SIDE };

// The value of element i before.
static inline double
overlap_old(int64_t i)
{
    return (double)(i * i % 1009) + 0.5;
}

// One assignment over a square matrix of float64, cut in chunks of `chunk` rows and columns, and
// the element (i, j) that it must give.
struct overlap_case {
    const char *name;
    tess_array *(*make)(tess_array *x);
    double (*want)(int64_t i, int64_t j);
};

static inline double
overlap_at(int64_t i, int64_t j)
{
    return overlap_old(i * OVERLAP_SIDE + j);
}

static inline tess_array *
overlap_make_reversed(tess_array *x)
{
    return tess_slice(x, TESS_INDEX(TESS_RANGE(TESS_OPEN, TESS_OPEN, -1)));
}

static inline double
overlap_want_reversed(int64_t i, int64_t j)
{
    return overlap_at(OVERLAP_SIDE - 1 - i, j);
}

static inline tess_array *
overlap_make_symmetric(tess_array *x)
{
    return tess_add(x, tess_transpose(x, TESS_REVERSED));
}

static inline double
overlap_want_symmetric(int64_t i, int64_t j)
{
    return overlap_at(i, j) + overlap_at(j, i);
}

static inline tess_array *
overlap_make_centred(tess_array *x)
{
    return tess_subtract(x, tess_max(x, TESS_AXIS(1) | TESS_KEEPDIMS));
}

static inline double
overlap_want_centred(int64_t i, int64_t j)
{
    double most = 0;
    for (int64_t k = 0; k < OVERLAP_SIDE; k++) {
        most = overlap_at(i, k) > most ? overlap_at(i, k) : most;
    }
    return overlap_at(i, j) - most;
}

static inline tess_array *
overlap_make_scaled(tess_array *x)
{
    return tess_add(tess_multiply(x, x), x);
}

static inline double
overlap_want_scaled(int64_t i, int64_t j)
{
    return overlap_at(i, j) * overlap_at(i, j) + overlap_at(i, j);
}

static inline tess_array *
overlap_make_shifted(tess_array *x)
{
    tess_array *row = tess_slice(x, TESS_INDEX(TESS_AT(1)));
    return tess_add(tess_broadcast_to(row, TESS_SHAPE(OVERLAP_SIDE, OVERLAP_SIDE)), x);
}

static inline double
overlap_want_shifted(int64_t i, int64_t j)
{
    return overlap_at(1, j) + overlap_at(i, j);
}

static const struct overlap_case overlap_cases[] = {
    {"a = a[::-1]", overlap_make_reversed, overlap_want_reversed},
    {"a = a + a.T", overlap_make_symmetric, overlap_want_symmetric},
    {"a = a - a.max(axis=1)", overlap_make_centred, overlap_want_centred},
    {"a = a*a + a", overlap_make_scaled, overlap_want_scaled},
    {"a = a[1] + a", overlap_make_shifted, overlap_want_shifted},
};

enum { OVERLAP_CASES = sizeof overlap_cases / sizeof overlap_cases[0] };

// Runs one case in `session`, by tess_submit() if `submits`. False with words on stderr if the
// memory does not end as it must.
static inline bool
overlap_run(tess_session *session, const struct overlap_case *what, int64_t chunk, bool submits)
{
    static double memory[OVERLAP_COUNT];
    for (int64_t i = 0; i < OVERLAP_COUNT; i++) {
        memory[i] = overlap_old(i);
    }
    tess_array *x =
        tess_from_memory(session, memory, TESS_F64, TESS_SHAPE(OVERLAP_SIDE, OVERLAP_SIDE), NULL,
                         TESS_CHUNKS(chunk, chunk));
    tess_array *y = what->make(x);
    void *out = memory;
    const size_t bytes = sizeof memory;
    tess_status status;
    if (submits) {
        tess_future *future = tess_submit(&y, &out, &bytes, 1);
        status = tess_future_wait(future, -1);
        tess_future_free(future);
    } else {
        status = tess_compute(y, memory, bytes);
    }
    if (status != TESS_OK) {
        fprintf(stderr, "%s: %s\n", what->name, tess_session_error(session));
        return false;
    }
    for (int64_t i = 0; i < OVERLAP_COUNT; i++) {
        const double want = what->want(i / OVERLAP_SIDE, i % OVERLAP_SIDE);
        if (memory[i] != want) {
            fprintf(stderr, "%s in chunks of %d: element %d is %g, not %g\n", what->name,
                    (int)chunk, (int)i, memory[i], want);
            return false;
        }
    }
    return true;
}

#endif
