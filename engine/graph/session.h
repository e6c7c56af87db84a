// SPDX-License-Identifier: Apache-2.0
//
// The inside of a session, as far as expressions need it. The runtime opens and closes sessions and
// hangs its backend in.

#ifndef TSI_GRAPH_SESSION_H
#define TSI_GRAPH_SESSION_H

#include <sched.h>
#include <stdint.h>

#include "engine/base/error.h"
#include "engine/base/map.h"
#include "engine/base/site.h"
#include "engine/graph/lifetime/cells.h"
#include "engine/graph/lifetime/overwrites.h"
#include "engine/graph/lifetime/scope.h"
#include "engine/graph/lifetime/texts.h"
#include "engine/graph/loops/cut.h"
#include "engine/graph/loops/iteration.h"
#include "tessera/apply.h"
#include "tessera/compute.h"
#include "tessera/expression.h"
#include "tessera/session.h"

// From this size on, the cost of a chunk by itself does not show.
#define TSI_CHUNK_BYTES ((uint64_t)16 << 20)

struct tsi_backend; // engine/runtime/backend.h

struct tess_session {
    struct tess_array *nodes;    // all of them, the newest first
    struct tsi_cells cells;      // their memory
    struct tsi_map interned;     // hash of a node → the newest with that hash
    struct tsi_map bounds;       // address of boundaries of axes → nodes' axes that have them
    struct tsi_map chunk_lists;  // serial of a node → sizes of its chunks (chunk_lists.h)
    struct tsi_texts texts;      // that the user may still read
    uint64_t epoch;              // how often something was persisted
    bool frees_kept;             // the program frees arrays that it had kept
    struct tsi_scopes scopes;    // that are open
    struct tsi_builder *builder; // of the innermost operation that is being built
    const char *operation;       // the name of the outermost one, which errors show; or NULL
    struct tsi_iterations iterations;
    struct tsi_cuts cuts;
    // Cuts and computes the state of loops that have gone on without a compute.
    tess_status (*cut_loops)(struct tess_session *session);
    // Memory that nobody reads any more, and of which nobody was told yet.
    struct tsi_node_lease *leases;
    // Gives the chunks of a kept node back to the backend: all of its job, or those of the one
    // operation that begins with task `base`.
    void (*forget)(struct tess_session *session, uint64_t job);
    void (*forget_part)(struct tess_session *session, uint64_t job, uint32_t base);
    // Copies the elements of a kept node to `out`, and reports whether it could.
    bool (*read_kept)(struct tess_array *x, void *out, size_t bytes);
    // An equal array of this session that is to be copied to `target` in place of the call `x`,
    // or NULL if `x` suits `target`. The caller frees it. Set by engine/ops/indexing/direct.c.
    struct tess_array *(*substitute)(struct tess_array *x, struct tess_session *target);
    uint64_t stashed_bytes; // of the caller's memory that were ever copied for persisted arrays
    struct tess_session_options options;
    cpu_set_t processors; // of the options; empty if they list none
    int (*watch)(void *user, const tess_progress *progress); // of tess_session_watch()
    void *watch_user;
    void (*pause)(void *user, int is_waiting); // of tess_session_on_wait()
    void *pause_user;
    tess_pack *pack; // of tess_session_ship()
    void *pack_user;
    tess_expand *expand; // of tess_session_expand()
    void *expand_user;
    tess_choose_attempts *choose_attempts; // of tess_session_attempts()
    void *attempts_user;
    tess_status status;            // not TESS_OK: failed or closed
    const char *error;             // the last message, "" if none
    bool is_unsupported;           // as in struct tsi_error, of that failure
    uint64_t next_id;              // of nodes
    uint32_t next_stream;          // of random arrays
    struct tess_array *seed_input; // the placeholder that has their seed, or NULL
    // What one task may read of other tasks' chunks only to write longer spans of a file: as there
    // is room when a compute is planned, but no more than the second one.
    uint64_t gather_bytes;
    uint64_t gather_bytes_max;
    // What one task may have of chunks that it reads in part; beyond that they are cut before. As
    // there is room when a compute is planned, but no more than the second one.
    uint64_t whole_bytes;
    uint64_t whole_bytes_max;
    uint64_t fetched_bytes;   // the same for the sake of the network
    uint64_t task_bytes_max;  // beyond which the planner splits a task; 0: no limit is known
    uint64_t part_bytes;      // that a part of a chunk then has at least, where it can
    uint64_t chunk_bytes;     // up to which operations let chunks grow; the same on every machine
    int threads;              // of the backend, when a compute is planned
    bool is_local;            // the caller's memory is read where it is
    uint32_t disabled_passes; // of the optimizer (engine/optimize/optimize.h)
    struct tsi_backend *backend;
    struct tess_future *futures;    // that the user has not freed, of the runtime
    struct tess_prepared *prepared; // likewise
    struct tess_report report;
    struct tess_worker_report *worker_reports; // of the same compute; each name follows in memory
    struct tsi_tally *tally;       // of the same; NULL until a scheduler was asked for it
    uint64_t reported_job;         // its number
    char *cluster_json;            // what tess_session_cluster() gave last
    char *array_text;              // what tess_format() gave last
    struct tsi_unnamed *functions; // of tess_session_function()
    struct tsi_caller *caller;     // of tasks, from the first one on

    struct tsi_site_claim claim; // of the thread that is inside a call
    struct tsi_overwrites overwrites;

    bool doubted_buffer; // the warning was given
    bool doubted_stash;  // likewise
};

// Prepares `session` for expressions; false when memory is out. The fields of the runtime stay
// zero.
bool tsi_session_init(struct tess_session *session, const struct tess_session_options *options);
void tsi_session_fini(struct tess_session *session);

#define TSI_SESSION_BUSY_TEXT                                                                      \
    "another thread is using the session; use a lock, or open a session for each thread"

// Reserves the session for the current call of this thread. Returns false, with a warning, if
// another thread is inside a call. The caller must then leave the session untouched. Accepts NULL.
bool tsi_session_claim(struct tess_session *session);

// Records a failure as the session's last: keeps a copy of `text`, calls the error callback, stops
// in the debugger if TESSERA_ERROR is `trap`. Returns `status`.
tess_status tsi_session_fail(struct tess_session *session, tess_status status, const char *text);

#endif
