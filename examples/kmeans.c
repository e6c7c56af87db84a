// SPDX-License-Identifier: Apache-2.0
//
// k-means clustering by Lloyd's algorithm.
//
//     kmeans [POINTS.npy K]
//
// The file holds one point in each row. Without arguments, the program clusters a million random
// points. It starts from the first K points, and prints the centres.
//
// The points stay where they are computed. Only one number per iteration comes back to the program.

#include <stdio.h>
#include <stdlib.h>
#include <tessera.h>

enum { ITERATIONS_MAX = 100, RANDOM_POINTS = 1000000, RANDOM_CLUSTERS = 4 };

// Point i is drawn around (c, c, c), where c is 10 * (i mod RANDOM_CLUSTERS).
static tess_array *
random_points(tess_session *session)
{
    tess_array *index = tess_arange(session, 0, RANDOM_POINTS, 1, TESS_CHUNKS(100000), TESS_I64);
    tess_array *cluster = tess_remainder(index, RANDOM_CLUSTERS);
    tess_array *centre = tess_multiply(cluster, 10.0);
    tess_array *noise =
        tess_random_normal(session, TESS_SHAPE(RANDOM_POINTS, 3), TESS_CHUNKS(100000, 3), 0.0, 1.0);
    return tess_add(tess_expand_dims(centre, TESS_AXIS(1)), noise);
}

// Returns the mean of the points that are nearest to each centre. A centre without points stays.
static tess_array *
next_centres(tess_array *points, tess_array *centres, int64_t k)
{
    tess_array *offsets = tess_subtract(tess_expand_dims(points, TESS_AXIS(1)), centres);
    tess_array *distances = tess_sum(tess_square(offsets), TESS_AXIS(2));
    tess_array *nearest = tess_argmin(distances, TESS_AXIS(1));
    tess_array *means = tess_groupby(points, nearest, 0, k, TESS_STATISTIC_MEAN, false, 0.0);
    return tess_where(tess_isnan(means), centres, means);
}

// Iterates until the centres no longer move. The scope frees each iteration's intermediate arrays.
static tess_status
cluster(tess_session *session, tess_array *points, int64_t k, tess_array **centres)
{
    *centres = tess_slice(points, TESS_INDEX(TESS_RANGE(0, k, 1)));
    double moved = 1.0;
    tess_status status = tess_persist(points);
    for (int i = 0; i < ITERATIONS_MAX && moved > 0.0 && status == TESS_OK; i++) {
        tess_scope_begin(session);
        tess_array *next = next_centres(points, *centres, k);
        tess_array *shift = tess_max(tess_abs(tess_subtract(next, *centres)), TESS_AXES_ALL);
        status = tess_persist(next);
        status = status == TESS_OK ? tess_compute(shift, &moved, sizeof moved) : status;
        tess_scope_keep(next);
        tess_scope_end(session);
        tess_array_free(*centres);
        *centres = next;
    }
    return status;
}

int
main(int argc, char **argv)
{
    const int64_t k = argc == 3 ? strtoll(argv[2], NULL, 10) : RANDOM_CLUSTERS;
    if ((argc != 1 && argc != 3) || k < 1) {
        fputs("usage: kmeans [POINTS.npy K]\n", stderr);
        return 2;
    }
    tess_session *session = tess_session_open(NULL);
    tess_array *points =
        argc == 1 ? random_points(session)
                  : tess_cast(tess_load_npy(session, argv[1], TESS_CHUNKS(100000, TESS_WHOLE_AXIS)),
                              TESS_F64);
    tess_array *centres = NULL;
    tess_status status = cluster(session, points, k, &centres);
    status = status == TESS_OK ? tess_print(centres) : status;
    if (status != TESS_OK) {
        fprintf(stderr, "%s\n", tess_session_error(session));
    }
    tess_session_close(session);
    return status != TESS_OK;
}
