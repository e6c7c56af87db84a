// SPDX-License-Identifier: Apache-2.0
//
// A scheduler and workers on this machine, started from the programs beside the one that runs.
// Workers have one thread. The command line may override that and their number (bench_place.h).
// The cluster is monitored while it runs (bench_monitor.h).

#ifndef BENCH_CLUSTER_H
#define BENCH_CLUSTER_H

#include <stdint.h>

#include "bench/bench_costs.h"

struct bench_cluster;

// How its processes are joined, each way with one thing more than the one before. Memory is lent by
// the first alone; the others send chunks in segments, as members on different hosts must.
// With the last one they go through cables that take time (bench_cable.h): between the scheduler
// and all others, and between the client and workers, but not from worker to worker.
enum bench_wire { BENCH_IPC, BENCH_IPC_SENT, BENCH_TCP_OPEN, BENCH_TCP_CURVE, BENCH_TCP_FAR };

// Returns when all workers have joined; NULL on failure, after bench_fail(). Whether memory is lent
// is set in this process's environment, for the daemons and for the session of this process.
struct bench_cluster *bench_cluster_start(int workers, enum bench_wire wire);

// The same with a --memory-limit for each worker.
struct bench_cluster *bench_cluster_start_limited(int workers, enum bench_wire wire,
                                                  const char *memory_limit);

// The same over ipc with one more word on the command line of each worker.
struct bench_cluster *bench_cluster_start_with(int workers, const char *flag);

// Kills the first worker by SIGKILL, and starts another one in its place. False after bench_fail().
bool bench_cluster_kill_worker(struct bench_cluster *cluster);
bool bench_cluster_replace_worker(struct bench_cluster *cluster);

const char *bench_cluster_file(const struct bench_cluster *cluster); // its connection file
void bench_cluster_stop(struct bench_cluster *cluster);              // accepts NULL

// Stops it, and adds what the remaining workers have used to `costs`.
void bench_cluster_stop_and_tell(struct bench_cluster *cluster, struct bench_costs *costs);

// The threads of all its workers.
int bench_cluster_threads(const struct bench_cluster *cluster);

// Processor time of the scheduler so far; 0 if unknown.
double bench_cluster_scheduler_seconds(const struct bench_cluster *cluster);

// The same of all its workers together.
double bench_cluster_worker_seconds(const struct bench_cluster *cluster);

// Resident bytes of the scheduler; 0 if unknown.
int64_t bench_cluster_scheduler_bytes(const struct bench_cluster *cluster);

#endif
