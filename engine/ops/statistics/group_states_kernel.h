// SPDX-License-Identifier: Apache-2.0
//
// Clearing and merging the states of groups (group.h), for the functions that make and fold them.

#ifndef TSI_OPS_STATISTICS_GROUP_STATES_KERNEL_H
#define TSI_OPS_STATISTICS_GROUP_STATES_KERNEL_H

#include "engine/kernel/kernel.h"
#include "engine/ops/sort/ordinal_kernel.h"
#include "engine/ops/statistics/group_kernel.h"

#define WORD INT64_C(8)

struct states {
    union tsi_group_word *first;
    int64_t step; // from plane to plane
};

static inline struct states
states_at(struct states states, int64_t at)
{
    return (struct states){states.first + at, states.step};
}

static inline void
fill(union tsi_group_word *words, int64_t count, union tsi_group_word value)
{
    for (int64_t i = 0; i < count; i++) {
        words[i].whole = value.whole;
    }
}

// Makes `count` states those of no elements.
static inline void
clear(const struct tsi_group_rule *rule, struct states states, int64_t count)
{
    for (int plane = 0; plane < rule->planes; plane++) {
        const bool is_one = plane == 0 && rule->merge == TSI_GROUP_MULTIPLY_COMPLEX;
        fill(states.first + plane * states.step, count,
             is_one ? (union tsi_group_word){.real = 1} : rule->nothing);
    }
}

// Clears the block's columns in all groups, each of which has `inner` columns.
static inline void
clear_groups(const struct tsi_group_rule *rule, struct states states, int64_t inner,
             struct tsi_group_block block)
{
    if (block.columns == inner) {
        clear(rule, states, states.step);
        return;
    }
    for (int64_t at = block.column; at < states.step; at += inner) {
        clear(rule, states_at(states, at), block.columns);
    }
}

static inline void
merge_factors(struct states a, struct states b)
{
    const double x = a.first->real;
    const double y = a.first[a.step].real;
    a.first->real = x * b.first->real - y * b.first[b.step].real;
    a.first[a.step].real = x * b.first[b.step].real + y * b.first->real;
}

static inline void
merge_moments(struct states a, struct states b)
{
    const double had = a.first[a.step].real;
    const double more = b.first[b.step].real;
    if (more > 0) {
        const double apart = b.first->real - a.first->real;
        const double moved = apart * (more / (had + more));
        a.first->real += moved;
        a.first[a.step].real = had + more;
        a.first[2 * a.step].real += b.first[2 * b.step].real + had * apart * moved;
    }
}

// The key that tsi_ordinal_read() gives a NaN.
static inline uint64_t
key_of_nan(const struct tsi_group_rule *rule)
{
    const uint64_t missing = tsi_ordinal_missing(rule->dtype);
    return (rule->key_flags & TSI_ORDINAL_FALLING) != 0 ? ~missing : missing;
}

// The place that a state records for the label with the index `row`. The least place wins.
static inline uint64_t
place_of(const struct tsi_group_rule *rule, const tess_box *labels, int64_t row)
{
    const uint64_t place = tsi_ordinal_place(labels, row);
    return rule->statistic == TESS_STATISTIC_LAST ? INT64_MAX - place : place;
}

static inline void
merge_least(struct states a, struct states b)
{
    if (b.first->whole < a.first->whole ||
        (b.first->whole == a.first->whole && b.first[b.step].whole < a.first[a.step].whole)) {
        a.first[0] = b.first[0];
        a.first[a.step] = b.first[b.step];
    }
}

// State i of `from` goes into state slots[i] of `into`, unless that is negative; without `slots`
// into state i.
#define MERGE_EACH(statement)                                                                      \
    for (int64_t i = 0; i < count; i++) {                                                          \
        if (slots == NULL || slots[i] >= 0) {                                                      \
            const struct states a = states_at(into, slots == NULL ? i : slots[i]);                 \
            const struct states b = states_at(from, i);                                            \
            statement;                                                                             \
        }                                                                                          \
    }

static inline __attribute__((always_inline)) void
merge_states(enum tsi_group_merge merge, int64_t count, struct states into, struct states from,
             const int64_t *slots)
{
    switch (merge) {
    case TSI_GROUP_ADD_WHOLE:
        MERGE_EACH(a.first->whole += b.first->whole)
        break;
    case TSI_GROUP_MULTIPLY_WHOLE:
        MERGE_EACH(a.first->whole *= b.first->whole)
        break;
    case TSI_GROUP_ADD_REAL:
        MERGE_EACH(a.first->real += b.first->real)
        break;
    case TSI_GROUP_MULTIPLY_REAL:
        MERGE_EACH(a.first->real *= b.first->real)
        break;
    case TSI_GROUP_MULTIPLY_COMPLEX:
        MERGE_EACH(merge_factors(a, b))
        break;
    case TSI_GROUP_ADD_COUNTED:
        MERGE_EACH(a.first->real += b.first->real; a.first[a.step].real += b.first[b.step].real)
        break;
    case TSI_GROUP_MOMENTS:
        MERGE_EACH(merge_moments(a, b))
        break;
    case TSI_GROUP_LEAST:
        MERGE_EACH(merge_least(a, b))
        break;
    }
}

static inline void
merge_row(enum tsi_group_merge merge, int64_t count, struct states into, struct states from)
{
    if (merge != TSI_GROUP_ADD_REAL && merge != TSI_GROUP_ADD_COUNTED) {
        merge_states(merge, count, into, from, NULL);
        return;
    }
    for (int plane = 0; plane <= (merge == TSI_GROUP_ADD_COUNTED); plane++) {
        union tsi_group_word *sums = into.first + plane * into.step;
        tsi_kernel()->map[TSI_OP_ADD][TESS_F64](count, sums, sums, from.first + plane * from.step,
                                                NULL);
    }
}

// A box of states as lines along its planes.
static inline bool
find_planes(const tess_task *task, const tess_box *box, struct tsi_function_lines *lines)
{
    return box->dtype == TESS_U64 && tsi_ordinal_lines(box, tsi_function_axis(task), 1, lines);
}

static inline struct states
planes_at(const tess_box *box, struct tsi_function_lines lines, int64_t outer, int64_t plane)
{
    return (struct states){(union tsi_group_word *)box->data +
                               (outer * lines.length + plane) * lines.inner,
                           lines.inner};
}

#endif
