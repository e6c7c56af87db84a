// SPDX-License-Identifier: Apache-2.0
//
// The lines of explain() on cuts.

#include "engine/graph/loops/history.h"
#include "engine/runtime/planning.h"

static void
add_array(struct tsi_text *text, const struct tess_array *x)
{
    char bytes[TSI_BYTES_TEXT_MAX];
    tsi_text_add(text, "cut: %s%s%s, %s, ", x->name, x->site[0] != '\0' ? " at " : "", x->site,
                 tsi_text_bytes(bytes, tess_array_bytes(x)));
}

static bool
has_doubtful_stamp(const struct tsi_cut_sources *sources)
{
    bool has = false;
    for (int i = 0; i < sources->count; i++) {
        has = has || sources->stamps[i]->is_doubtful;
    }
    return has;
}

static void
add_new_cuts(const struct tsi_planning *planning, struct tsi_text *text)
{
    const struct tsi_cut_job *job = planning->job;
    for (size_t i = 0; i < job->keeps.count; i++) {
        add_array(text, job->keeps.items[i].array);
        tsi_text_add(text, "is kept from %%%d for later computes\n", job->keeps.items[i].op);
    }
    for (size_t i = 0; i < job->cuts.count; i++) {
        if (planning->targets[(size_t)planning->own_count + i].is_idle) {
            add_array(text, job->cuts.items[i]);
            tsi_text_add(text, "is not kept, because %s\n",
                         has_doubtful_stamp(&job->sources[i])
                             ? "changes of its sources could go unnoticed"
                             : "there is too little memory");
        }
    }
}

void
tsi_planning_explain(const struct tsi_planning *planning, struct tsi_text *text)
{
    const struct tess_array *obstacle = planning->choice.obstacle;
    if (obstacle != NULL) {
        tsi_text_add(text,
                     "cut: none behind %s at %s, whose changes cannot be detected; persist it, or "
                     "each compute starts from it\n",
                     obstacle->name, obstacle->site);
    }
    if (planning->job == NULL) {
        return;
    }
    for (int i = 0; i < planning->plan.kept_count; i++) {
        if (tsi_cut_is(planning->plan.kept[i])) {
            add_array(text, planning->plan.kept[i]);
            tsi_text_add(text, "was kept by an earlier compute\n");
        }
    }
    if (planning->replays.count > 0) {
        tsi_text_add(text, "cut: the work of %zu earlier computes is repeated\n",
                     planning->replays.count);
    }
    add_new_cuts(planning, text);
}
