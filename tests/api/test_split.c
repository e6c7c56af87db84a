// SPDX-License-Identifier: Apache-2.0
//
// Functions with several results: parts of an array, arrays of one shape, grids of coordinates.

#include "tests/support/moved.h"

struct part {
    int axis;
    int64_t start;
};

static bool
behind(const void *how, const tess_shape *from, const int64_t *at, int64_t *read)
{
    const struct part *part = how;
    memcpy(read, at, (size_t)from->ndim * sizeof *read);
    read[part->axis] += part->start;
    return true;
}

static void
expect_part(const char *what, const struct moved *x, tess_array *part, int axis, int64_t start,
            int64_t size)
{
    tess_shape shape = x->shape;
    shape.size[axis] = size;
    moved_expect(what, x, part, shape, behind, &(struct part){axis, start});
}

static void
check_split(const char *what, const struct moved *x)
{
    for (int axis = 0; axis < x->shape.ndim; axis++) {
        const int64_t size = x->shape.size[axis];
        tess_array *parts[8];
        // The first ones are one longer: 7 are 3, 2, 2.
        cr_assert_eq(tess_array_split(x->x, axis - x->shape.ndim, 3, parts), TESS_OK);
        int64_t start = 0;
        for (int i = 0; i < 3; i++) {
            const int64_t length = (size + 2 - i) / 3;
            expect_part(what, x, parts[i], axis, start, length);
            start += length;
        }
        cr_assert_eq(start, size);
        if (size % 2 == 0) {
            cr_assert_eq(tess_split(x->x, axis, 2, parts), TESS_OK);
            expect_part(what, x, parts[0], axis, 0, size / 2);
            expect_part(what, x, parts[1], axis, size / 2, size / 2);
        }
        const int64_t places[] = {1, -1, 1, 99};
        const int64_t one = size > 0 ? 1 : 0;
        const int64_t last = size > 0 ? size - 1 : 0;
        cr_assert_eq(tess_split_at(x->x, axis, places, 4, parts), TESS_OK);
        expect_part(what, x, parts[0], axis, 0, one);
        expect_part(what, x, parts[1], axis, one, last > one ? last - one : 0);
        expect_part(what, x, parts[2], axis, 0, last < one ? one - last : 0);
        expect_part(what, x, parts[3], axis, one, size - one);
        expect_part(what, x, parts[4], axis, 0, 0);
        cr_assert_eq(tess_split_at(x->x, axis, NULL, 0, parts), TESS_OK);
        cr_assert(parts[0] == x->x);
    }
}

Test(api_split, an_axis_is_cut_into_parts)
{
    moved_for_all(check_split);
}

Test(api_split, parts_outlive_what_they_were_made_with)
{
    tess_session *s = open_embedded(1);
    struct moved x = moved_open(s, TESS_F64, TESS_SHAPE(12), TESS_CHUNKS(5));
    tess_array *parts[4];
    cr_assert_eq(tess_split(x.x, 0, 4, parts), TESS_OK);
    tess_array_free(x.x);
    for (int i = 3; i >= 0; i--) {
        expect_part("part", &x, parts[i], 0, (int64_t)3 * i, 3);
        tess_array_free(parts[i]);
    }
    moved_close(&x);
    tess_session_close(s);
}

// In an axis of the operand that the result repeats, the one element is read.
static bool
repeated(const void *how, const tess_shape *from, const int64_t *at, int64_t *read)
{
    const int missing = *(const int *)how - from->ndim;
    for (int i = 0; i < from->ndim; i++) {
        read[i] = from->size[i] == 1 ? 0 : at[missing + i];
    }
    return true;
}

Test(api_split, arrays_get_the_shape_that_they_have_together)
{
    tess_session *s = open_embedded(2);
    for (int d = 1; d < MOVED_DTYPES; d++) {
        struct moved x = moved_open(s, moved_dtype(d), TESS_SHAPE(5, 1, 4), TESS_CHUNKS(2, 1, 3));
        struct moved y = moved_open(s, TESS_I16, TESS_SHAPE(3, 1), TESS_CHUNKS_EACH(2));
        struct moved z = moved_open(s, TESS_U8, TESS_SCALAR_SHAPE, TESS_CHUNKS_AUTO);
        tess_array *const arrays[] = {x.x, y.x, z.x, x.x};
        tess_array *results[4];
        const tess_shape shape = TESS_SHAPE(5, 3, 4);
        cr_assert_eq(tess_broadcast_arrays(arrays, 4, results), TESS_OK);
        moved_expect("x", &x, results[0], shape, repeated, &shape.ndim);
        moved_expect("y", &y, results[1], shape, repeated, &shape.ndim);
        moved_expect("z", &z, results[2], shape, repeated, &shape.ndim);
        cr_assert(results[3] == results[0]);
        cr_assert_eq(tess_array_chunk_count(results[1], 0), 3);
        moved_close(&x);
        moved_close(&y);
        moved_close(&z);
    }
    tess_session_close(s);
}

static bool
along(const void *how, const tess_shape *, const int64_t *at, int64_t *read)
{
    read[0] = at[*(const int *)how];
    return true;
}

Test(api_split, coordinates_span_a_grid)
{
    tess_session *s = open_embedded(2);
    for (int d = 1; d < MOVED_DTYPES; d++) {
        struct moved x = moved_open(s, moved_dtype(d), TESS_SHAPE(5), TESS_CHUNKS(2));
        struct moved y = moved_open(s, TESS_I16, TESS_SHAPE(3), TESS_CHUNKS(9));
        struct moved z = moved_open(s, moved_dtype(d), TESS_SHAPE(d == 3 ? 0 : 2), TESS_CHUNKS(1));
        tess_array *const axes[] = {x.x, y.x, z.x};
        tess_array *grids[3];
        cr_assert_eq(tess_meshgrid(axes, 3, grids), TESS_OK);
        const tess_shape shape = TESS_SHAPE(5, 3, z.shape.size[0]);
        for (int i = 0; i < 3; i++) {
            const struct moved *const from[] = {&x, &y, &z};
            moved_expect("grid", from[i], grids[i], shape, along, &i);
        }
        moved_close(&x);
        moved_close(&y);
        moved_close(&z);
    }
    // Two axes in one chunk each span an array that has to be cut.
    tess_array *const axis = tess_arange(s, 0, 100000, 1, TESS_CHUNKS_NONE, TESS_F64);
    tess_array *grids[2];
    cr_assert_eq(tess_meshgrid(((tess_array *const[]){axis, axis}), 2, grids), TESS_OK);
    cr_assert_leq(tess_array_chunk_size(grids[0], 0, 0) * tess_array_chunk_size(grids[0], 1, 0),
                  1 << 22);
    cr_assert_eq(tess_array_chunk_size(grids[0], 0, 0), tess_array_chunk_size(grids[1], 0, 0));
    tess_session_close(s);
}

#define EXPECT_NONE(call, results, count, status, text)                                            \
    do {                                                                                           \
        cr_assert_eq(call, status, "%s", tess_session_error(s));                                   \
        for (int i = 0; i < (count); i++) {                                                        \
            EXPECT_ERROR((results)[i], status, text);                                              \
        }                                                                                          \
    } while (0)

Test(api_split, a_wrong_call_makes_all_results_fail)
{
    tess_session *s = open_embedded(1);
    tess_session *other = open_embedded(1);
    tess_array *x = tess_zeros(s, TESS_SHAPE(2, 7), TESS_CHUNKS_AUTO, TESS_F32);
    tess_array *parts[3] = {NULL};
    EXPECT_NONE(tess_split(x, 1, 3, parts), parts, 3, TESS_ESHAPE,
                "split: (2, 7): axis 1 has 7 elements, which cannot be divided into 3 equal parts");
    EXPECT_NONE(tess_array_split(x, 2, 3, parts), parts, 3, TESS_EAXIS,
                "array_split: (2, 7): axis 2 is out of bounds for an array of 2 axes");
    cr_assert_eq(tess_split(x, 1, 0, parts), TESS_EINVAL);
    cr_assert(strstr(tess_session_error(s), "into 0 parts") != NULL);
    EXPECT_NONE(tess_split_at(x, 1, NULL, 2, parts), parts, 3, TESS_EINVAL,
                "list of indices is NULL");
    cr_assert_eq(tess_split(NULL, 0, 2, parts), TESS_EINVAL);
    tess_array *const unlike[] = {x, tess_zeros(s, TESS_SHAPE(3, 7), TESS_CHUNKS_AUTO, TESS_F32)};
    EXPECT_NONE(tess_broadcast_arrays(unlike, 2, parts), parts, 2, TESS_ESHAPE,
                "broadcast_arrays: sizes 2 and 3 on axis -2 do not broadcast");
    EXPECT_NONE(tess_meshgrid(unlike, 2, parts), parts, 2, TESS_ESHAPE,
                "meshgrid: (2, 7): coordinates must have one axis");
    tess_array *many[17];
    for (int i = 0; i < 17; i++) {
        many[i] = tess_arange(s, 0, 2, 1, TESS_CHUNKS_AUTO, TESS_I8);
    }
    EXPECT_NONE(tess_meshgrid(many, 17, many), many, 17, TESS_ESHAPE, "17 axes of coordinates");
    tess_array *const foreign[] = {x, tess_scalar(other, 1)};
    cr_assert_eq(tess_broadcast_arrays(foreign, 2, parts), TESS_ESESSION);
    cr_assert_eq(tess_broadcast_arrays(NULL, 0, NULL), TESS_OK);
    tess_session_close(other);
    tess_session_close(s);
}
