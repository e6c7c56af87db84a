// SPDX-License-Identifier: Apache-2.0
//
// Puts views of views together.
//
// Nodes have as operands what the user named, since any of it may be kept, before or after the node
// was made. The planner wants every view to be one of what is computed or read: then it sees what
// is the same by comparing pointers, whatever way it was named. So an expression that has views of
// views is made anew without them. Kept arrays are left as they are, and what is below them is not
// looked at. A complex array stands for its pairs, which are what is computed.

#include "engine/graph/half.h"
#include "engine/graph/session.h"
#include "engine/graph/view.h"
#include "engine/plan/plan_build.h"

struct settling {
    struct tsi_map settled;             // address of a node → the node that stands for it
    TSI_VEC(struct tess_array *) stack; // users below their operands
};

static bool
is_settled(const struct tess_array *array)
{
    return array->kept || !array->winds;
}

// What stands for `array`; NULL if that is not known yet.
static struct tess_array *
find(const struct settling *settling, struct tess_array *array)
{
    if (is_settled(array)) {
        return array;
    }
    const uint64_t *found = tsi_map_get(&settling->settled, (uint64_t)(uintptr_t)array);
    return found != NULL ? (struct tess_array *)(uintptr_t)*found : NULL;
}

// The node of `array` with the operands that stand for its own, which are known.
static struct tess_array *
make(const struct settling *settling, struct tess_array *array)
{
    if (array->kind == TSI_NODE_VIEW) {
        return tsi_view_settled(array, find(settling, array->operand[0]));
    }
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    struct tess_array draft = *array;
    draft.operand = operands;
    for (int i = 0; i < draft.operand_count; i++) {
        operands[i] = find(settling, array->operand[i]);
    }
    return tsi_node_make_for(array, &draft);
}

// Pushes the operands of which it is not known what stands for them; false when memory is out.
static bool
push_operands(struct settling *settling, const struct tess_array *array, bool *any)
{
    *any = false;
    for (int i = 0; i < array->operand_count; i++) {
        if (find(settling, array->operand[i]) == NULL) {
            *any = true;
            if (!tsi_vec_push(&settling->stack, array->operand[i])) {
                return false;
            }
        }
    }
    return true;
}

static struct tess_array *
settle(struct settling *settling, struct tess_array *target)
{
    if (!is_settled(target) && !tsi_vec_push(&settling->stack, target)) {
        return NULL;
    }
    while (settling->stack.count > 0) {
        struct tess_array *array = tsi_vec_last(&settling->stack);
        bool any = false;
        if (find(settling, array) == NULL && !push_operands(settling, array, &any)) {
            return NULL;
        }
        if (any) {
            continue;
        }
        settling->stack.count--;
        struct tess_array *made = find(settling, array);
        made = made == NULL ? make(settling, array) : made;
        if (made->status != TESS_OK || !tsi_map_put(&settling->settled, (uint64_t)(uintptr_t)array,
                                                    (uint64_t)(uintptr_t)made)) {
            return NULL;
        }
    }
    return find(settling, target);
}

tess_status
tsi_plan_settle(struct tsi_plan_builder *builder, struct tsi_plan_target *targets, int count)
{
    struct settling settling = {0};
    bool ok = true;
    for (int i = 0; i < count && ok; i++) {
        targets[i].array = settle(&settling, tsi_half_stored(targets[i].array));
        ok = targets[i].array != NULL;
    }
    tsi_map_fini(&settling.settled);
    tsi_vec_fini(&settling.stack);
    return ok ? TESS_OK : tsi_plan_nomem(builder);
}
