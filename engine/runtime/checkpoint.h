// SPDX-License-Identifier: Apache-2.0
//
// What a client of a cluster does so that persisted arrays survive their workers. It takes
// *snapshots* of the caller's memory that a persist reads, and *checkpoints* of persisted arrays
// whose lineage has grown long. Both are stashes. All of this is for backends that have room for
// stashes, on the session's thread.

#ifndef TSI_RUNTIME_CHECKPOINT_H
#define TSI_RUNTIME_CHECKPOINT_H

#include "engine/runtime/backend.h"

// An array is saved before it is made the input of a persist if so many steps
// (tsi_program_lineage_steps()) lie between it and the last checkpoint.
#define TSI_CHECKPOINT_DEPTH 128

// Saves the kept inputs of a persist that is planned, as far as they are due, and gives the
// lineage of its results. Fails, with the session's error set, as a compute does; a checkpoint
// that has no room is no failure. Unless it `waits`, the checkpoints are only started, and their
// failures go unnoticed.
tess_status tsi_checkpoint_inputs(struct tess_future *future, bool waits,
                                  struct tsi_node_lineage *lineage);

// Whether a planned persist makes much less than it reads of the caller's memory. Then it is better
// to save its results than to take snapshots.
bool tsi_checkpoint_prefers_results(const struct tess_future *future);

// Saves the results of a persist that has ended well. The session's error is not set.
tess_status tsi_checkpoint_results(const struct tess_future *future, struct tsi_error *error);

// Finds room for the snapshots of a persist before it starts, and takes them while it runs. What
// cannot be taken gets a warning. The second is false if the persist has failed or was cancelled
// meanwhile; then it must not be kept even if it ends well.
void tsi_checkpoint_plan_snapshots(struct tess_future *future);
bool tsi_checkpoint_take_snapshots(struct tess_future *future);

#endif
