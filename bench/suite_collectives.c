// SPDX-License-Identifier: Apache-2.0
//
// MPI's collectives as array expressions (docs/guide/messages.md), and a message between two
// sessions. Two workers stand for two ranks: `x` has a row of n float64 for each, and is kept.
// Results are kept too, but for those that MPI gives to one rank: these come into this process's
// memory, which is of tess_shared_new() unless the row says malloc. Each run has an `x` that no
// worker has fetched yet. All elements of the first result are checked.

#include <stdlib.h>
#include <tessera.h>

#include "bench/bench.h"
#include "bench/bench_cluster.h"

enum { RANKS = 2, OF_MALLOC = 16 };
enum kind { BROADCAST, SCATTER, GATHER, ALLGATHER, REDUCE, ALLREDUCE, ALLTOALL, SCAN, MESSAGE };

struct state {
    struct bench_cluster *cluster;
    tess_session *session;
    tess_session *receiver;
    tess_array *x;
    tess_array *kept; // the result of this run, unless it came into `memory`
    enum kind kind;
    int64_t n;
    bool is_shared;
    bool is_checked;
    double *memory; // RANKS × n
};

static void
close_state(void *context)
{
    struct state *state = context;
    tess_session_close(state->receiver);
    tess_session_close(state->session);
    bench_cluster_stop(state->cluster);
    (state->is_shared ? tess_shared_free : free)(state->memory);
    free(state);
}

static void *
open_state(const struct bench_setup *setup)
{
    const int64_t n = setup->size;
    struct state *state = malloc(sizeof *state);
    if (state == NULL) {
        bench_fail("out of memory");
        return NULL;
    }
    *state = (struct state){.kind = (enum kind)(setup->variant % OF_MALLOC),
                            .n = n,
                            .is_shared = setup->variant < OF_MALLOC};
    state->memory =
        (state->is_shared ? tess_shared_new : malloc)((size_t)n * RANKS * sizeof(double));
    if (state->memory == NULL) {
        bench_fail("out of memory");
        free(state);
        return NULL;
    }
    state->cluster = bench_cluster_start(RANKS, BENCH_IPC);
    if (state->cluster == NULL) {
        close_state(state);
        return NULL;
    }
    for (int64_t i = 0; i < RANKS * n; i++) {
        state->memory[i] = (double)i;
    }
    state->session = tess_session_open(bench_cluster_file(state->cluster));
    state->receiver = tess_session_open(bench_cluster_file(state->cluster));
    tess_array *places = tess_arange(state->session, 0, RANKS * n, 1, TESS_CHUNKS(n), TESS_F64);
    state->x = tess_negative(tess_reshape_chunks(places, TESS_SHAPE(RANKS, n), TESS_CHUNKS(1, n)));
    return state;
}

static tess_array *
own_rows(const struct state *state, int64_t rows, int64_t parts)
{
    return tess_from_memory(state->session, state->memory, TESS_F64, TESS_SHAPE(rows, state->n),
                            NULL, TESS_CHUNKS(1, (state->n + parts - 1) / parts));
}

// A share of all rows for each rank.
static tess_array *
by_columns(tess_array *rows, int64_t n)
{
    return tess_rechunk(rows, TESS_CHUNKS(RANKS, (n + RANKS - 1) / RANKS));
}

// A copy for each rank.
static tess_array *
for_all(tess_array *rows, int64_t count, int64_t n)
{
    return tess_rechunk(tess_broadcast_to(rows, TESS_SHAPE(RANKS, count, n)),
                        TESS_CHUNKS(1, count, n));
}

static tess_status
keep(struct state *state, tess_array *result)
{
    state->kept = result;
    return tess_persist(result);
}

static tess_status
exchange(struct state *state)
{
    const int64_t n = state->n;
    const size_t row_bytes = (size_t)n * sizeof(double);
    tess_array *x = state->x;
    switch (state->kind) {
    case BROADCAST:
        return keep(state, for_all(own_rows(state, 1, 1), 1, n));
    case SCATTER:
        return keep(state, own_rows(state, RANKS, 1));
    case GATHER:
        return tess_compute(x, &state->memory[0], RANKS * row_bytes);
    case ALLGATHER:
        return keep(state, for_all(x, RANKS, n));
    case REDUCE:
        return tess_compute(tess_sum(by_columns(x, n), TESS_AXIS(0)), &state->memory[0], row_bytes);
    case ALLREDUCE:
        return keep(state, for_all(tess_sum(by_columns(x, n), TESS_AXIS(0)), 1, n));
    case ALLTOALL:
        return keep(state, by_columns(x, n));
    case SCAN:
        return keep(state, tess_cumsum(x, 0));
    default:
        return tess_send(own_rows(state, 1, RANKS), "row") != TESS_OK
                   ? TESS_EINTERNAL
                   : tess_compute(tess_receive(state->receiver, "row", 0), &state->memory[n],
                                  row_bytes);
    }
}

// Element i of `memory` starts as i, and that of `x` is -i.
static int64_t
expected(enum kind kind, int64_t n, int64_t i)
{
    switch (kind) {
    case BROADCAST:
    case MESSAGE:
        return i % n;
    case SCATTER:
        return i;
    case REDUCE:
    case ALLREDUCE:
        return -(2 * (i % n) + n);
    case SCAN:
        return i < n ? -i : n - 2 * i;
    default:
        return -(i % (RANKS * n));
    }
}

static bool
is_right(const struct state *state)
{
    const int64_t rows = state->kind == REDUCE      ? 1
                         : state->kind == ALLGATHER ? RANKS * RANKS
                                                    : RANKS;
    const size_t bytes = (size_t)(rows * state->n) * sizeof(double);
    double *fetched = malloc(bytes);
    const double *found = state->kept != NULL ? fetched : state->memory;
    bool is_same = fetched != NULL &&
                   (state->kept == NULL || tess_compute(state->kept, fetched, bytes) == TESS_OK);
    for (int64_t i = 0; i < rows * state->n && is_same; i++) {
        is_same = found[i] == (double)expected(state->kind, state->n, i);
    }
    free(fetched);
    return is_same;
}

static double
run(void *context)
{
    struct state *state = context;
    tess_status status = tess_persist(state->x);
    tess_scope_begin(state->session);
    tess_scope_begin(state->receiver);
    const double start = bench_now();
    status = status == TESS_OK ? exchange(state) : status;
    const double seconds = bench_now() - start;
    const bool is_wrong = status == TESS_OK && !state->is_checked && !is_right(state);
    state->is_checked = true;
    tess_scope_end(state->receiver);
    tess_scope_end(state->session);
    tess_release(state->x);
    status = status == TESS_OK ? tess_persist(state->x) : status;
    if (is_wrong) {
        return bench_fail("the result is wrong");
    }
    return status == TESS_OK ? seconds
                             : bench_fail("%s%s", tess_session_error(state->session),
                                          tess_session_error(state->receiver));
}

#define ROW(job, kind) NAMED_ROW("mpi-" job, job, kind)
#define NAMED_ROW(title, job, kind)                                                                \
    {                                                                                              \
        .name = (title),                                                                           \
        .work = job " of n float64 a rank, between two",                                           \
        .unit = "s",                                                                               \
        .size = 2000000,                                                                           \
        .quick_size = 10000,                                                                       \
        .variant = (kind),                                                                         \
        .open = open_state,                                                                        \
        .run = run,                                                                                \
        .cluster = BENCH_FIXED_WORKERS,                                                            \
        .close = close_state,                                                                      \
        .rivals = {{BENCH_PEER, "mpi", "mpi_collectives.py", job, 0}},                             \
        .targets = {{BENCH_RATIO, "mpi", 1, 0}},                                                   \
    }

// Both sides of these rows run peer/mpi_programs.py. A message is half of a round trip.
#define PROGRAM(title, job, n)                                                                     \
    .name = "mpi4py-" title, .work = job " of n float64 between two ranks of tessera.mpi",         \
    .unit = "s", .size = (n), .quick_size = (n) < 10000 ? (n) : 10000,                             \
    .cluster = BENCH_FIXED_CLUSTER, .python_program = "mpi_programs.py",                           \
    .python_job = "tessera." job,                                                                  \
    .rivals = {{BENCH_PEER, "mpi", "mpi_programs.py", "mpi4py." job, 0}}
#define MESSAGE_TARGET .targets = {{BENCH_RATIO, "mpi", 0.8, 0}}

static const struct bench benches[] = {
    ROW("broadcast", BROADCAST),
    ROW("scatter", SCATTER),
    ROW("gather", GATHER),
    ROW("allgather", ALLGATHER),
    ROW("reduce", REDUCE),
    ROW("allreduce", ALLREDUCE),
    ROW("alltoall", ALLTOALL),
    ROW("scan", SCAN),
    ROW("message", MESSAGE),
    NAMED_ROW("mpi-broadcast-malloc", "broadcast", OF_MALLOC + BROADCAST),
    NAMED_ROW("mpi-scatter-malloc", "scatter", OF_MALLOC + SCATTER),
    {PROGRAM("message-8mb", "message", 1000000), MESSAGE_TARGET},
    {PROGRAM("message-16mb", "message", 2000000), MESSAGE_TARGET},
    {PROGRAM("message-128mb", "message", 16000000), MESSAGE_TARGET},
    {PROGRAM("latency", "message", 1)},
    {PROGRAM("allreduce", "allreduce", 2000000)},
    {PROGRAM("broadcast", "broadcast", 2000000)},
    {.name = NULL},
};

const struct bench_suite bench_suite_collectives = {"collectives", "what MPI's users do", benches};
