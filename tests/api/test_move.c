// SPDX-License-Identifier: Apache-2.0
//
// Axes that move, turn around, come and go: of every dtype and grid, against places that are
// reckoned one by one.

#include "tests/support/moved.h"

// Axis i of the result is axis how[i] of the operand.
static bool
in_order(const void *how, const tess_shape *from, const int64_t *at, int64_t *read)
{
    for (int i = 0; i < from->ndim; i++) {
        read[((const int *)how)[i]] = at[i];
    }
    return true;
}

static tess_shape
shape_in_order(const tess_shape *from, const int *order)
{
    tess_shape shape = {.ndim = from->ndim};
    for (int i = 0; i < from->ndim; i++) {
        shape.size[i] = from->size[order[i]];
    }
    return shape;
}

// As NumPy says it: the others in their order, then each axis put in, lowest place first.
static void
order_of_one(int ndim, int from, int to, int *order)
{
    int count = 0;
    for (int i = 0; i < ndim; i++) {
        if (i != from) {
            order[count++] = i;
        }
    }
    memmove(order + to + 1, order + to, (size_t)(ndim - 1 - to) * sizeof *order);
    order[to] = from;
}

static void
check_moveaxis(const char *what, const struct moved *x)
{
    const int ndim = x->shape.ndim;
    for (int from = 0; from < ndim; from += ndim > 5 ? 5 : 1) {
        for (int to = 0; to < ndim; to += ndim > 5 ? 3 : 1) {
            int order[TESS_NDIM_MAX];
            order_of_one(ndim, from, to, order);
            tess_array *moved = tess_moveaxis(x->x, TESS_ORDER(from - ndim), TESS_ORDER(to));
            moved_expect(what, x, moved, shape_in_order(&x->shape, order), in_order, order);
        }
    }
    if (ndim == 4) {
        const int order[] = {3, 1, 0, 2};
        tess_array *moved = tess_moveaxis(x->x, TESS_ORDER(0, -1), TESS_ORDER(2, 0));
        moved_expect(what, x, moved, shape_in_order(&x->shape, order), in_order, order);
    }
}

Test(api_move, axes_go_to_other_places)
{
    moved_for_all(check_moveaxis);
}

static void
check_swapaxes(const char *what, const struct moved *x)
{
    const int ndim = x->shape.ndim;
    for (int i = 0; i < ndim; i++) {
        int order[TESS_NDIM_MAX];
        for (int k = 0; k < ndim; k++) {
            order[k] = k == i ? 0 : k == 0 ? i : k;
        }
        moved_expect(what, x, tess_swapaxes(x->x, i, -ndim), shape_in_order(&x->shape, order),
                     in_order, order);
    }
}

Test(api_move, two_axes_are_exchanged)
{
    moved_for_all(check_swapaxes);
}

static bool
in_reverse(const void *how, const tess_shape *from, const int64_t *at, int64_t *read)
{
    for (int i = 0; i < from->ndim; i++) {
        read[i] = ((const bool *)how)[i] ? from->size[i] - 1 - at[i] : at[i];
    }
    return true;
}

static void
check_flip(const char *what, const struct moved *x)
{
    bool all[TESS_NDIM_MAX];
    memset(all, true, sizeof all);
    moved_expect(what, x, tess_flip(x->x, TESS_AXES_ALL), x->shape, in_reverse, all);
    for (int i = 0; i < x->shape.ndim; i++) {
        bool one[TESS_NDIM_MAX] = {false};
        one[i] = true;
        moved_expect(what, x, tess_flip(x->x, TESS_AXIS(i - x->shape.ndim)), x->shape, in_reverse,
                     one);
        if (i < 2) {
            tess_array *flipped = i == 0 ? tess_flipud(x->x) : tess_fliplr(x->x);
            moved_expect(what, x, flipped, x->shape, in_reverse, one);
        }
    }
}

Test(api_move, axes_are_read_backwards)
{
    moved_for_all(check_flip);
}

struct turns {
    int times;
    int axis;
    int other;
};

// One quarter after the other.
static bool
turned(const void *how, const tess_shape *from, const int64_t *at, int64_t *read)
{
    const struct turns *turns = how;
    memcpy(read, at, (size_t)from->ndim * sizeof *read);
    for (int i = turns->times; i > 0; i--) {
        // What is at (a, b) now was at (b, last − a) a quarter before, in a plane of n columns.
        const int64_t columns = from->size[(i - 1) % 2 == 0 ? turns->other : turns->axis];
        const int64_t a = read[turns->axis];
        read[turns->axis] = read[turns->other];
        read[turns->other] = columns - 1 - a;
    }
    return true;
}

static void
check_rot90(const char *what, const struct moved *x)
{
    for (int times = 0; times < 6 && x->shape.ndim >= 2; times++) {
        const struct turns turns = {times, x->shape.ndim - 1, 0};
        tess_shape shape = x->shape;
        if (times % 2 == 1) {
            shape.size[0] = x->shape.size[turns.axis];
            shape.size[turns.axis] = x->shape.size[0];
        }
        moved_expect(what, x, tess_rot90(x->x, times, -1, 0), shape, turned, &turns);
        moved_expect(what, x, tess_rot90(x->x, times - 8, turns.axis, 0), shape, turned, &turns);
    }
}

Test(api_move, planes_are_turned)
{
    moved_for_all(check_rot90);
}

// how[i] is the axis of the result that axis i of the operand is, or −1.
static bool
renumbered(const void *how, const tess_shape *from, const int64_t *at, int64_t *read)
{
    for (int i = 0; i < from->ndim; i++) {
        const int axis = ((const int *)how)[i];
        read[i] = axis >= 0 ? at[axis] : 0;
    }
    return true;
}

static void
check_squeeze(const char *what, const struct moved *x)
{
    int all[TESS_NDIM_MAX];
    tess_shape left = {.ndim = 0};
    for (int i = 0; i < x->shape.ndim; i++) {
        const bool goes = x->shape.size[i] == 1;
        all[i] = goes ? -1 : left.ndim;
        if (!goes) {
            left.size[left.ndim++] = x->shape.size[i];
            continue;
        }
        int one[TESS_NDIM_MAX];
        tess_shape shape = {.ndim = x->shape.ndim - 1};
        for (int k = 0; k < x->shape.ndim; k++) {
            one[k] = k == i ? -1 : k - (k > i);
            shape.size[k - (k > i)] = x->shape.size[k];
        }
        shape.size[i] = i < shape.ndim ? x->shape.size[i + 1] : 0;
        moved_expect(what, x, tess_squeeze(x->x, TESS_AXIS(i)), shape, renumbered, one);
    }
    moved_expect(what, x, tess_squeeze(x->x, TESS_AXES_ALL), left, renumbered, all);
}

Test(api_move, axes_of_one_element_go)
{
    moved_for_all(check_squeeze);
}

static void
check_expand_dims(const char *what, const struct moved *x)
{
    const int ndim = x->shape.ndim;
    int same[TESS_NDIM_MAX];
    int shifted[TESS_NDIM_MAX];
    tess_shape between = {ndim + 2, {1}};
    between.size[ndim + 1 < TESS_NDIM_MAX ? ndim + 1 : 0] = 1;
    for (int i = 0; i < ndim; i++) {
        same[i] = i;
        shifted[i] = i + 1;
        between.size[i + 1 < TESS_NDIM_MAX ? i + 1 : 0] = x->shape.size[i];
    }
    moved_expect(what, x, tess_expand_dims(x->x, TESS_AXES_NONE), x->shape, renumbered, same);
    if (ndim <= 4) {
        moved_expect(what, x, tess_expand_dims(x->x, TESS_AXIS(0) | TESS_AXIS(-1)), between,
                     renumbered, shifted);
    }
}

Test(api_move, axes_of_one_element_come)
{
    moved_for_all(check_expand_dims);
}

Test(api_move, arrays_get_as_many_axes_as_are_wanted)
{
    static const struct {
        int ndim;
        tess_shape one, two, three;
        int axis[3]; // which that of the operand is
    } rows[] = {{0, {1, {1}}, {2, {1, 1}}, {3, {1, 1, 1}}, {0}},
                {1, {1, {5}}, {2, {1, 5}}, {3, {1, 5, 1}}, {0, 1, 1}}};
    tess_session *s = open_embedded(1);
    for (int i = 0; i < 2; i++) {
        struct moved x =
            moved_open(s, TESS_I32, (tess_shape){rows[i].ndim, {5}}, TESS_CHUNKS_EACH(2));
        moved_expect("1", &x, tess_atleast_1d(x.x), rows[i].one, renumbered, &rows[i].axis[0]);
        moved_expect("2", &x, tess_atleast_2d(x.x), rows[i].two, renumbered, &rows[i].axis[1]);
        moved_expect("3", &x, tess_atleast_3d(x.x), rows[i].three, renumbered, &rows[i].axis[2]);
        moved_close(&x);
    }
    tess_array *plane = tess_zeros(s, TESS_SHAPE(3, 4), TESS_CHUNKS_AUTO, TESS_F32);
    cr_assert(tess_atleast_2d(plane) == plane);
    cr_assert_eq(tess_array_shape(tess_atleast_3d(plane)).size[2], 1);
    tess_session_close(s);
}

Test(api_move, what_is_not_there_is_named)
{
    tess_session *s = open_embedded(1);
    tess_array *x = tess_zeros(s, TESS_SHAPE(2, 3), TESS_CHUNKS_AUTO, TESS_F32);
    EXPECT_ERROR(tess_moveaxis(x, TESS_ORDER(2), TESS_ORDER(0)), TESS_EAXIS,
                 "moveaxis: (2, 3): axis 2 is out of bounds for an array of 2 axes");
    EXPECT_ERROR(tess_moveaxis(x, TESS_ORDER(0, -2), TESS_ORDER(0, 1)), TESS_EAXIS,
                 "axis -2 is named twice");
    EXPECT_ERROR(tess_moveaxis(x, TESS_ORDER(0, 1), TESS_ORDER(0)), TESS_EAXIS, "1 destinations");
    EXPECT_ERROR(tess_moveaxis(x, TESS_REVERSED, TESS_REVERSED), TESS_EAXIS, "moveaxis: (2, 3)");
    EXPECT_ERROR(tess_swapaxes(x, 0, -3), TESS_EAXIS, "swapaxes: (2, 3): axis -3");
    EXPECT_ERROR(tess_flip(x, TESS_AXIS(2)), TESS_EAXIS, "flip: (2, 3): axis 2");
    EXPECT_ERROR(tess_flip(x, TESS_AXIS(99)), TESS_EINVAL, "an axis that is out of range");
    EXPECT_ERROR(tess_fliplr(tess_scalar(s, 1)), TESS_EAXIS, "fliplr: (): axis 1");
    EXPECT_ERROR(tess_rot90(x, 1, 0, -2), TESS_EAXIS, "rot90: (2, 3): axis -2 is named twice");
    EXPECT_ERROR(tess_squeeze(x, TESS_AXIS(1)), TESS_ESHAPE,
                 "squeeze: (2, 3): axis 1 has 3 elements, not one");
    EXPECT_ERROR(tess_expand_dims(x, TESS_AXIS(3)), TESS_EAXIS,
                 "expand_dims: (2, 3): axis 3 is out of bounds for an array of 3 axes");
    EXPECT_ERROR(tess_expand_dims(x, TESS_AXIS(3) | TESS_AXIS(-1)), TESS_EAXIS, "named twice");
    EXPECT_ERROR(tess_expand_dims(x, TESS_AXES_ALL), TESS_ESHAPE, "more than 16 axes");
    cr_assert_eq(tess_array_status(tess_flip(NULL, TESS_AXES_ALL)), TESS_EINVAL);
    cr_assert_eq(tess_array_status(tess_atleast_3d(NULL)), TESS_EINVAL);
    tess_session_close(s);
}
