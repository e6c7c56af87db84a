// SPDX-License-Identifier: Apache-2.0
//
// An MPI program that lends its ranks. In each step all fill a row of a field, which MPI gathers
// into memory that workers read where it is. Rank 0 has it analysed; the others are its workers
// until it is through, and then go on with MPI.
//
//     mpicc lend.c -ltessera -o lend
//     mpirun -n 4 tessera launch --all-ranks -- ./lend

#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <tessera.h>

enum { COLUMNS = 1000000, STEPS = 2 };

static _Noreturn void
fail(const char *why)
{
    fprintf(stderr, "%s\n", why);
    MPI_Abort(MPI_COMM_WORLD, EXIT_FAILURE);
    exit(EXIT_FAILURE);
}

static tess_worker_wish
until_done(void *request)
{
    int is_done = 0;
    MPI_Test(request, &is_done, MPI_STATUS_IGNORE);
    return is_done ? TESS_WORKER_STOP : TESS_WORKER_GO_ON;
}

static void
work(MPI_Request *request)
{
    char message[256];
    tess_worker_options options = TESS_WORKER_OPTIONS_INIT;
    options.threads = 1;
    options.ask = until_done;
    options.user = request;
    if (tess_worker_run(&options, message, sizeof message) != TESS_OK) {
        fail(message);
    }
}

static double
analyse(const double *field, int rows)
{
    double mean = 0;
    tess_session *session = tess_session_open(NULL);
    tess_array *x = tess_from_memory(session, field, TESS_F64, TESS_SHAPE(rows, COLUMNS), NULL,
                                     TESS_CHUNKS(1, COLUMNS));
    if (tess_compute(tess_mean(x, TESS_AXES_ALL), &mean, sizeof mean) != TESS_OK) {
        fail(tess_session_error(session));
    }
    tess_session_close(session);
    return mean;
}

int
main(int argc, char **argv)
{
    static double row[COLUMNS];
    int threads;
    int rank;
    int size;
    MPI_Init_thread(&argc, &argv, MPI_THREAD_FUNNELED, &threads);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    double *field = tess_shared_new(rank == 0 ? (size_t)size * sizeof row : 0);
    if (field == NULL) {
        fail("out of memory");
    }
    double mean = 0;
    for (int step = 0; step < STEPS; step++) {
        MPI_Request request;
        for (int i = 0; i < COLUMNS; i++) {
            row[i] = mean + rank;
        }
        MPI_Gather(row, COLUMNS, MPI_DOUBLE, field, COLUMNS, MPI_DOUBLE, 0, MPI_COMM_WORLD);
        if (rank == 0) {
            mean = analyse(field, size);
            printf("step %d: the mean is %g\n", step, mean);
        }
        MPI_Ibcast(&mean, 1, MPI_DOUBLE, 0, MPI_COMM_WORLD, &request);
        if (rank != 0) {
            work(&request);
        }
        MPI_Wait(&request, MPI_STATUS_IGNORE);
    }
    tess_shared_free(field);
    MPI_Finalize();
    return EXIT_SUCCESS;
}
