// SPDX-License-Identifier: Apache-2.0
//
// Runs the passes in turn, and switches them on and off.

#include "engine/optimize/optimize.h"

#include <string.h>

#include "engine/graph/lifetime/owner.h"
#include "engine/graph/session.h"
#include "engine/optimize/slices.h"

static const struct pass {
    const char *name;
    void (*run)(struct tsi_rewrite *rewrite);
    uint32_t kinds;
} passes[] = {
#define TSI_PASS(name, kinds) {#name, tsi_pass_##name, kinds},
#define TSI_PLANNER_PASS(name) {#name, NULL, 0},
#include "engine/optimize/passes.def"
#undef TSI_PASS
};

static uint32_t
find_kinds(const struct tsi_order *order)
{
    uint32_t kinds = 0;
    for (size_t i = 0; i < order->entries.count; i++) {
        kinds |= order->entries.items[i].kind;
    }
    return kinds;
}

// Runs the steps from `first` to `end` − 1. Step TSI_PASS_segments is the part of `slices` that has
// to see the views before they are merged.
static bool
run_steps(int first, int end, struct tess_array **roots, int count, struct tsi_order *order,
          uint32_t *applied)
{
    struct tsi_rewrite rewrite = {.roots = roots, .root_count = count, .order = order};
    const uint32_t disabled = count > 0 ? roots[0]->session->disabled_passes : 0;
    uint32_t kinds = find_kinds(order);
    bool has_changed = false;
    for (int step = first; step < end && !rewrite.failed; step++) {
        const int i = step == TSI_PASS_segments ? TSI_PASS_slices : step;
        rewrite.changed = false;
        if ((disabled >> i & 1) == 0 && (kinds & passes[i].kinds) != 0) {
            (step != i ? tsi_slices_narrow_sources : passes[i].run)(&rewrite);
        }
        if (rewrite.changed && !rewrite.failed) {
            if (has_changed) { // the nodes of the earlier pass make room for later ones
                tsi_owner_prune(roots, count);
            }
            *applied |= UINT32_C(1) << i;
            has_changed = true;
            rewrite.failed = !tsi_order_list(order, roots, count);
            kinds = find_kinds(order);
        }
    }
    tsi_rewrite_fini(&rewrite);
    return !rewrite.failed;
}

bool
tsi_optimize_whole(struct tess_array **roots, int count, struct tsi_order *order, uint32_t *applied)
{
    return run_steps(0, TSI_PASS_segments, roots, count, order, applied);
}

bool
tsi_optimize(struct tess_array **roots, int count, struct tsi_order *order, uint32_t *applied)
{
    return run_steps(TSI_PASS_segments, TSI_PASS_COUNT, roots, count, order, applied);
}

void
tsi_optimize_name(uint32_t set, struct tsi_text *text)
{
    const char *separator = "";
    for (int i = 0; i < TSI_PASS_COUNT; i++) {
        if ((set >> i & 1) != 0) {
            tsi_text_add(text, "%s%s", separator, passes[i].name);
            separator = ", ";
        }
    }
}

static tess_status
refuse_name(tess_session *session, const char *name)
{
    struct tsi_text text = {0};
    tsi_text_add(&text, "session_optimize: there is no pass \"%.64s\"; the passes are ", name);
    tsi_optimize_name(UINT32_MAX, &text);
    const tess_status status = tsi_session_fail(session, TESS_EINVAL, tsi_text_chars(&text));
    tsi_text_fini(&text);
    return status;
}

tess_status
tess_session_optimize(tess_session *session, const char *pass, int enabled)
{
    if (session == NULL || session->status != TESS_OK) {
        return session == NULL ? TESS_EINVAL : session->status;
    }
    uint32_t set = pass == NULL ? UINT32_MAX : 0;
    for (int i = 0; i < TSI_PASS_COUNT && set == 0; i++) {
        set = strcmp(passes[i].name, pass) == 0 ? UINT32_C(1) << i : 0;
    }
    if (set == 0) {
        return refuse_name(session, pass);
    }
    session->disabled_passes = (session->disabled_passes & ~set) | (enabled != 0 ? 0 : set);
    return TESS_OK;
}
