// SPDX-License-Identifier: Apache-2.0
//
// A slice joins a group if that saves half of the smaller of their reads. A group therefore never
// reads more than its slices would on their own.

#include "engine/optimize/read_groups.h"

#include <math.h>

#include "engine/base/number.h"

// Only the latest groups are tried, so that many unrelated slices take linear time.
enum { TRIED_MAX = 32 };

static int64_t
last_index(const struct tsi_read_box *box, int axis)
{
    return box->start[axis] + (box->count[axis] - 1) * box->step[axis];
}

static double
count_grains(const struct tsi_read_box *box, const struct tsi_excerpt_axis *excerpt, int ndim)
{
    double grains = 1;
    for (int a = 0; a < ndim; a++) {
        grains *=
            tsi_excerpt_count_grains(&excerpt[a], box->start[a], last_index(box, a), box->count[a]);
    }
    return grains;
}

double
tsi_read_groups_used_share(const struct tsi_read_box *slice, const struct tsi_excerpt_axis *excerpt,
                           int ndim)
{
    double used = 1;
    for (int a = 0; a < ndim; a++) {
        used *= (double)slice->count[a] / (double)excerpt[a].grain;
    }
    return used / count_grains(slice, excerpt, ndim);
}

static int64_t
common_divisor(int64_t x, int64_t y)
{
    return y == 0 ? x : common_divisor(y, x % y);
}

static struct tsi_read_box
hull_of(const struct tsi_read_box *x, const struct tsi_read_box *y, int ndim)
{
    struct tsi_read_box hull = *x;
    for (int a = 0; a < ndim; a++) {
        const int64_t start = tsi_number_smaller(x->start[a], y->start[a]);
        const int64_t last = tsi_number_larger(last_index(x, a), last_index(y, a));
        int64_t step = tsi_number_larger(x->start[a], y->start[a]) - start;
        step = common_divisor(step, x->count[a] > 1 ? x->step[a] : 0);
        step = common_divisor(step, y->count[a] > 1 ? y->step[a] : 0);
        hull.start[a] = start;
        hull.step[a] = tsi_number_larger(step, 1);
        hull.count[a] = (last - start) / hull.step[a] + 1;
    }
    return hull;
}

struct tsi_read_group *
tsi_read_groups_add(struct tsi_rewrite *rewrite, struct tsi_read_group **list,
                    const struct tsi_excerpt_axis *excerpt, int ndim,
                    const struct tsi_read_box *slice)
{
    const double own = count_grains(slice, excerpt, ndim);
    const double used = own * tsi_read_groups_used_share(slice, excerpt, ndim);
    struct tsi_read_group *group = *list;
    for (int i = 0; i < TRIED_MAX && group != NULL; i++, group = group->next) {
        const struct tsi_read_box hull = hull_of(&group->box, slice, ndim);
        const double grains = count_grains(&hull, excerpt, ndim);
        if (grains <= group->grains + own - fmin(group->grains, own) / 2) {
            group->box = hull;
            group->used_share = (group->used_share * group->grains + used) / grains;
            group->grains = grains;
            group->slice_count++;
            return group;
        }
    }
    group = tsi_rewrite_alloc(rewrite, 1, sizeof *group);
    if (group != NULL) {
        *group = (struct tsi_read_group){*list, *slice, own, used / own, .slice_count = 1};
        *list = group;
    }
    return group;
}
