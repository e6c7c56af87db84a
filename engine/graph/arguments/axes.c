// SPDX-License-Identifier: Apache-2.0

#include "engine/graph/arguments/axes.h"

#include "engine/graph/arguments/broadcast.h"

// Where a set of axes has the axes that count from the last, −16 first.
enum { NEGATIVE_SHIFT = 32 };

static const tess_axes low_axes = TESS_AXES_ALL;
static const tess_axes high_axes = TESS_AXES_ALL << NEGATIVE_SHIFT;

static struct tess_array *
fail_missing(struct tess_array *x, int ndim, const char *name, int missing)
{
    char text[TSI_OPERANDS_TEXT_MAX];
    return tsi_node_fail(x->session, TESS_EAXIS, name,
                         "%s: axis %d is out of bounds for an array of %d axes",
                         tsi_broadcast_text(text, &x, 1), missing, ndim);
}

// An axis in `axes`, negative ones as they were written, that an array of `ndim` axes has not.
static bool
find_missing(tess_axes axes, int ndim, int *missing)
{
    for (int i = 0; i < TESS_NDIM_MAX; i++) {
        const bool is_all = (axes & low_axes) == low_axes;
        if (!is_all && i >= ndim && (axes >> i & 1) != 0) {
            *missing = i;
            return true;
        }
        if (i + 1 > ndim && (axes & TESS_AXIS(-1 - i)) != 0) {
            *missing = -1 - i;
            return true;
        }
    }
    return false;
}

struct tess_array *
tsi_axes_resolve(struct tess_array *x, int ndim, const char *name, tess_axes axes, uint32_t *set)
{
    char text[TSI_OPERANDS_TEXT_MAX];
    int missing = 0;
    if ((axes & ~(low_axes | high_axes | TESS_KEEPDIMS)) != 0) {
        return tsi_node_fail(x->session, TESS_EINVAL, name,
                             "%s: the set of axes contains an axis that is out of range",
                             tsi_broadcast_text(text, &x, 1));
    }
    if (find_missing(axes, ndim, &missing)) {
        return fail_missing(x, ndim, name, missing);
    }
    const tess_axes negative = (axes & high_axes) >> NEGATIVE_SHIFT;
    const tess_axes counted = negative >> (TESS_NDIM_MAX - ndim);
    const tess_axes there = ((tess_axes)1 << ndim) - 1;
    *set = (uint32_t)(((axes & low_axes) | counted) & there);
    return NULL;
}

struct tess_array *
tsi_axes_find(struct tess_array *x, const char *name, const int *axes, int count, int *found)
{
    char text[TSI_OPERANDS_TEXT_MAX];
    const int ndim = x->grid.ndim;
    uint32_t seen = 0;
    for (int i = 0; i < count; i++) {
        if (axes[i] >= ndim || axes[i] < -ndim) {
            return fail_missing(x, ndim, name, axes[i]);
        }
        found[i] = axes[i] < 0 ? axes[i] + ndim : axes[i];
        if ((seen >> found[i] & 1) != 0) {
            return tsi_node_fail(x->session, TESS_EAXIS, name, "%s: axis %d is named twice",
                                 tsi_broadcast_text(text, &x, 1), axes[i]);
        }
        seen |= UINT32_C(1) << found[i];
    }
    return NULL;
}
