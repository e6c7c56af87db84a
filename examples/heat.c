// SPDX-License-Identifier: Apache-2.0
//
// The heat equation on a square plate whose edges are held at 0, by explicit time steps.
//
//     heat [SIZE STEPS [RESULT.npy]]
//
// The plate starts at 0, with a square at 100 in its middle. The program prints the highest and the
// mean temperature at the end.
//
// Each round builds several steps as one expression and persists the result. A scope frees the
// intermediate arrays of a round, so memory does not grow with the number of steps.

#include <stdio.h>
#include <stdlib.h>
#include <tessera.h>

enum { CHUNK = 256, STEPS_PER_ROUND = 10 };

// The diffusivity times the time step, over the square of the spacing. It is stable up to 0.25.
#define RATE 0.2

static tess_array *
initial_plate(tess_session *session, int64_t size)
{
    const tess_index middle = TESS_RANGE(size / 4, size - size / 4, 1);
    tess_array *cold =
        tess_zeros(session, TESS_SHAPE(size, size), TESS_CHUNKS(CHUNK, CHUNK), TESS_F64);
    return tess_assign(cold, TESS_INDEX(middle, middle), 100.0);
}

// In NumPy's terms: u + RATE * (p[:-2, 1:-1] + p[2:, 1:-1] + p[1:-1, :-2] + p[1:-1, 2:] - 4 * u),
// where p is u with a border of zeros.
static tess_array *
step(tess_array *u)
{
    const tess_index before = TESS_RANGE(0, -2, 1);
    const tess_index same = TESS_RANGE(1, -1, 1);
    const tess_index after = TESS_RANGE(2, TESS_OPEN, 1);
    tess_array *p = tess_pad(u, TESS_AXES_ALL, 1, 1, TESS_PAD_CONSTANT);
    tess_array *change = tess_multiply(u, -4.0);
    change = tess_add(change, tess_slice(p, TESS_INDEX(before, same)));
    change = tess_add(change, tess_slice(p, TESS_INDEX(after, same)));
    change = tess_add(change, tess_slice(p, TESS_INDEX(same, before)));
    change = tess_add(change, tess_slice(p, TESS_INDEX(same, after)));
    tess_array *next = tess_add(u, tess_multiply(change, RATE));
    return tess_rechunk(next, tess_array_chunks(u)); // the shifted slices split the chunks
}

static tess_status
simulate(tess_session *session, tess_array **plate, int64_t steps)
{
    tess_status status = TESS_OK;
    for (int64_t done = 0; done < steps && status == TESS_OK;) {
        tess_scope_begin(session);
        tess_array *next = *plate;
        for (int i = 0; i < STEPS_PER_ROUND && done < steps; i++, done++) {
            next = step(next);
        }
        status = tess_persist(next);
        tess_scope_keep(next);
        tess_scope_end(session);
        tess_array_free(*plate);
        *plate = next;
    }
    return status;
}

static tess_status
print_summary(tess_array *plate)
{
    double highest = 0.0;
    double mean = 0.0;
    tess_array *const results[] = {tess_max(plate, TESS_AXES_ALL), tess_mean(plate, TESS_AXES_ALL)};
    const tess_status status = tess_compute_many(results, (void *[]){&highest, &mean},
                                                 (size_t[]){sizeof highest, sizeof mean}, 2);
    if (status == TESS_OK) {
        printf("highest %.6f, mean %.6f\n", highest, mean);
    }
    return status;
}

int
main(int argc, char **argv)
{
    const int64_t size = argc > 2 ? strtoll(argv[1], NULL, 10) : 512;
    const int64_t steps = argc > 2 ? strtoll(argv[2], NULL, 10) : 100;
    if (argc == 2 || argc > 4 || size < 1 || steps < 0) {
        fputs("usage: heat [SIZE STEPS [RESULT.npy]]\n", stderr);
        return 2;
    }
    tess_session *session = tess_session_open(NULL);
    tess_array *plate = initial_plate(session, size);
    tess_status status = simulate(session, &plate, steps);
    status = status == TESS_OK ? print_summary(plate) : status;
    if (status == TESS_OK && argc == 4) {
        status = tess_save_npy(plate, argv[3]);
    }
    if (status != TESS_OK) {
        fprintf(stderr, "%s\n", tess_session_error(session));
    }
    tess_session_close(session);
    return status != TESS_OK;
}
