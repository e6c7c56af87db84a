// SPDX-License-Identifier: Apache-2.0
//
// Joins plans to one program. A plan reads a cut (engine/graph/loops/cut.h) through a placeholder,
// which linking replaces by the chunks of the cut or by the operation of an earlier plan that makes
// it.

#ifndef TSI_PLAN_LINKER_H
#define TSI_PLAN_LINKER_H

#include "engine/plan/plan_build.h"

struct tsi_linker {
    struct tsi_plan_builder builder;
    TSI_VEC(struct tsi_target) targets;
    struct tsi_map ops; // the operation for each leaf, by the id of its node
};

// Links a plan by itself. All of its cuts must be cached.
void tsi_linker_resolve(struct tsi_plan *plan);

// The linker must be finished even if this fails.
tess_status tsi_linker_init(struct tsi_linker *linker, struct tsi_error *error);
void tsi_linker_fini(struct tsi_linker *linker);

// Lets later plans read operation `op` in place of `leaf`.
tess_status tsi_linker_provide(struct tsi_linker *linker, const struct tess_array *leaf, int op);

// Lets later plans read the chunks of the cached `cut` in place of `leaf`.
tess_status tsi_linker_redirect(struct tsi_linker *linker, const struct tess_array *leaf,
                                struct tess_array *cut);

// Appends the operations of `part`, takes its memory, and renumbers its `target_count` target
// operations. Its cuts must be cached or provided. Its targets are not targets of the result.
tess_status tsi_linker_add(struct tsi_linker *linker, struct tsi_plan *part, int target_count);

tess_status tsi_linker_add_target(struct tsi_linker *linker, int op, enum tsi_target_mode mode);

// Replaces the program and the leaves of `plan`, which has been added.
tess_status tsi_linker_finish(struct tsi_linker *linker, struct tsi_plan *plan);

#endif
