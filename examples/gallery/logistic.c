// SPDX-License-Identifier: Apache-2.0
//
// Logistic regression by Newton's method, on a matrix that need not fit in memory.
//
//     logistic FEATURES.npy LABELS.npy [ROWS]
//
// With ROWS, the program first writes both files, with labels that follow the weights -1 … 1. It
// prints the fitted weights. Each step is one pass over the files, within a limit of 256 MiB.

#include <stdio.h>
#include <stdlib.h>
#include <tessera.h>

enum { FEATURES = 32, CHUNK_ROWS = 4096, STEPS = 7 };

static bool
make_input(tess_session *session, const char *features, const char *labels, int64_t rows)
{
    tess_array *x = tess_random_normal(session, TESS_SHAPE(rows, FEATURES),
                                       TESS_CHUNKS(CHUNK_ROWS, FEATURES), 0, 1);
    tess_array *weights = tess_linspace(session, -1, 1, FEATURES, TESS_CHUNKS_NONE, TESS_F64);
    tess_array *chance = tess_expit(tess_matmul(x, weights));
    tess_array *luck =
        tess_random_uniform(session, TESS_SHAPE(rows), tess_array_chunks(chance), 0, 1);
    return tess_save_npy(x, features) == TESS_OK &&
           tess_save_npy(tess_less(luck, chance), labels) == TESS_OK;
}

static tess_array *
newton_step(tess_array *x, tess_array *y, tess_array *weights)
{
    tess_array *p = tess_expit(tess_matmul(x, weights));
    tess_array *variance = tess_expand_dims(tess_multiply(p, tess_subtract(1, p)), TESS_AXIS(1));
    tess_array *hessian = tess_matmul(tess_transpose(x, TESS_REVERSED), tess_multiply(x, variance));
    tess_array *gradient = tess_matmul(tess_subtract(y, p), x);
    return tess_add(weights, tess_solve(hessian, gradient));
}

int
main(int argc, char **argv)
{
    if (argc < 3) {
        fputs("usage: logistic FEATURES.npy LABELS.npy [ROWS]\n", stderr);
        return 2;
    }
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.memory_limit_bytes = 256 << 20;
    tess_session *session = tess_session_open_with(NULL, &options);
    bool ok = argc == 3 || make_input(session, argv[1], argv[2], strtoll(argv[3], NULL, 10));

    tess_array *x =
        ok ? tess_load_npy(session, argv[1], TESS_CHUNKS(CHUNK_ROWS, TESS_WHOLE_AXIS)) : NULL;
    tess_array *y = ok ? tess_load_npy(session, argv[2], TESS_CHUNKS(CHUNK_ROWS)) : NULL;
    tess_array *weights = tess_zeros_like(tess_slice(x, TESS_INDEX(TESS_AT(0))));
    for (int step = 0; step < STEPS && ok; step++) {
        weights = newton_step(x, y, weights);
        ok = tess_persist(weights) == TESS_OK;
    }
    if (!ok || tess_print(weights) != TESS_OK) {
        fprintf(stderr, "%s\n", tess_session_error(session));
        return 1;
    }
    tess_session_close(session);
    return 0;
}
