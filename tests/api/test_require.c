// SPDX-License-Identifier: Apache-2.0
//
// Checks of elements that a compute makes.

#include "tests/support/api.h"

static const int32_t values[2][3] = {{1, 2, 3}, {4, 5, 6}};

static tess_array *
checked(tess_session *s, const bool *columns, int64_t count, const char *message)
{
    return tess_require(
        tess_from_memory(s, values, TESS_I32, TESS_SHAPE(2, 3), NULL, TESS_CHUNKS(1, 2)),
        tess_from_memory(s, columns, TESS_BOOL, TESS_SHAPE(count), NULL, TESS_CHUNKS(2)), message);
}

Test(api_require, elements_pass_unchanged_where_the_condition_holds)
{
    tess_session *s = open_embedded(2);
    tess_array *x = checked(s, (const bool[]){true, true, true}, 3, "unused");
    cr_assert_eq(tess_array_dtype(x), TESS_I32);
    cr_assert_eq(tess_array_bytes(x), sizeof values);
    void *found = compute(x);
    cr_assert_eq(memcmp(found, values, sizeof values), 0);
    free(found);
    tess_session_close(s);
}

Test(api_require, one_false_element_fails_the_compute_with_the_message)
{
    int32_t out[2][3];
    tess_session *s = open_embedded(2);
    tess_array *x = checked(s, (const bool[]){true, true, false}, 3, "100 %s are wrong");
    cr_assert_eq(tess_compute(x, out, sizeof out), TESS_EINVAL);
    const char *error = tess_session_error(s);
    cr_assert(strstr(error, "100 %s are wrong") != NULL, "%s", error);
    tess_session_close(s);
}

Test(api_require, a_condition_must_broadcast_to_the_array)
{
    tess_session *s = open_embedded(2);
    tess_array *x = checked(s, (const bool[]){true, true}, 2, "unused");
    cr_assert_eq(tess_array_status(x), TESS_ESHAPE, "%s", tess_array_error(x));
    tess_session_close(s);
}
