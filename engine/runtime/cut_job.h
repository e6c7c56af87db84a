// SPDX-License-Identifier: Apache-2.0
//
// What a compute does to the cuts of its session once it has run.
//
// Its arrays become cuts when its future is freed or the next plan is made, whichever the program
// does first. If the compute has failed by then, they stay as they were. The chunks that it kept
// are adopted when it is seen to have ended.

#ifndef TSI_RUNTIME_CUT_JOB_H
#define TSI_RUNTIME_CUT_JOB_H

#include "engine/graph/loops/stamp.h"
#include "engine/runtime/future.h"

// A target of the program whose chunks a cut gets.
struct tsi_cut_keep {
    struct tess_array *array;
    uint64_t digest;
    uint16_t op;
    uint32_t base;
};

struct tsi_cut_job {
    struct tess_session *session;
    struct tess_future *future;
    struct tsi_cut_job *next;    // in the session's list
    struct tsi_history *history; // NULL if it cuts nothing
    tsi_node_list cuts;          // empty once they are cut
    struct tsi_cut_sources *sources;
    TSI_VEC(struct tsi_cut_keep) keeps;
    tsi_node_list held; // as an owner: the cuts that it makes, keeps or reads
    struct tsi_node_lineage lineage;
    bool is_void; // it was cancelled before its inputs were copied
};

// Holds `x` until the job is freed. Returns false when memory is out.
bool tsi_cut_job_hold(struct tsi_cut_job *job, struct tess_array *x);

// Frees a job that has not been given to a future. Accepts NULL.
void tsi_cut_job_free(struct tsi_cut_job *job);

// Gives the job to a future that has its plan and has not started.
void tsi_cut_job_attach(struct tsi_cut_job *job, struct tess_future *future);

// Starts a future, which may have a job, without waiting for anything.
void tsi_cut_job_start(struct tess_future *future);

// Cuts the job's arrays now.
void tsi_cut_job_commit(struct tsi_cut_job *job);

// Ends the job of a future that is being freed, if it has one.
void tsi_cut_job_end(struct tess_future *future);

// Cuts the arrays of all jobs of a session, and ends those whose futures have ended.
void tsi_cut_job_settle_all(struct tess_session *session);

#endif
