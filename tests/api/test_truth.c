// SPDX-License-Identifier: Apache-2.0
//
// bool from memory and files, where programs leave other bytes than 0 and 1: every operation takes
// them as true, and no result has them.

#include "tests/support/api.h"

#include <unistd.h>

enum { COUNT = 12 };

// Any bytes, and what they mean.
static const unsigned char given[COUNT] = {0, 255, 1, 128, 0, 2, 64, 0, 0, 254, 1, 16};
static const unsigned char truth[COUNT] = {0, 1, 1, 1, 0, 1, 1, 0, 0, 1, 1, 1};

typedef tess_array *operation(tess_array *x, tess_array *y);

static tess_array *
itself(tess_array *x, tess_array *)
{
    return x;
}

static tess_array *
part(tess_array *x, tess_array *)
{
    return tess_slice(x, TESS_INDEX(TESS_RANGE(TESS_OPEN, 0, -2)));
}

static tess_array *
choice(tess_array *x, tess_array *y)
{
    return tess_where(y, x, y);
}

static tess_array *
repeated(tess_array *x, tess_array *)
{
    return tess_rechunk(tess_broadcast_to(x, TESS_SHAPE(3, COUNT)), TESS_CHUNKS(2, 5));
}

static tess_array *
product(tess_array *x, tess_array *y)
{
    return tess_matmul(x, y);
}

#define FOLD(name)                                                                                 \
    static tess_array *fold_##name(tess_array *x, tess_array *y)                                   \
    {                                                                                              \
        (void)y;                                                                                   \
        return tess_##name(x, TESS_AXES_ALL);                                                      \
    }
FOLD(sum)
FOLD(prod)
FOLD(mean)
FOLD(min)
FOLD(max)
FOLD(any)
FOLD(all)
FOLD(argmin)
FOLD(argmax)

#define CAST(name, dtype)                                                                          \
    static tess_array *cast_##name(tess_array *x, tess_array *y)                                   \
    {                                                                                              \
        (void)y;                                                                                   \
        return tess_cast(x, dtype);                                                                \
    }
CAST(truth, TESS_BOOL)
CAST(small, TESS_U8)
CAST(real, TESS_F32)

static const struct {
    const char *name;
    operation *make;
} operations[] = {
    {"itself", itself},
    {"slice", part},
    {"where", choice},
    {"broadcast and rechunk", repeated},
    {"matmul", product},
    {"sum", fold_sum},
    {"prod", fold_prod},
    {"mean", fold_mean},
    {"min", fold_min},
    {"max", fold_max},
    {"any", fold_any},
    {"all", fold_all},
    {"argmin", fold_argmin},
    {"argmax", fold_argmax},
    {"cast to bool", cast_truth},
    {"cast to uint8", cast_small},
    {"cast to float32", cast_real},
    {"add", tess_add},
    {"multiply", tess_multiply},
    {"power", tess_power},
    {"minimum", tess_minimum},
    {"maximum", tess_maximum},
    {"equal", tess_equal},
    {"less", tess_less},
    {"greater_equal", tess_greater_equal},
};

// Every operation on x and y, and on the same array of zeros and ones.
static void
check(tess_session *session, const char *from, tess_array *x, int64_t chunk)
{
    tess_array *clean =
        tess_from_memory(session, truth, TESS_BOOL, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(chunk));
    const tess_index backwards = TESS_RANGE(TESS_OPEN, TESS_OPEN, -1);
    tess_array *y = tess_slice(x, TESS_INDEX(backwards));
    tess_array *clean_y = tess_slice(clean, TESS_INDEX(backwards));
    unsigned char *have = compute(x);
    cr_assert_eq(memcmp(have, truth, COUNT), 0, "%s", from);
    free(have);
    for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++) {
        char what[100];
        snprintf(what, sizeof what, "%s in chunks of %d from %s", operations[i].name, (int)chunk,
                 from);
        expect_same(what, operations[i].make(x, y), operations[i].make(clean, clean_y));
        expect_same(what, operations[i].make(y, x), operations[i].make(clean_y, clean));
    }
}

Test(api_truth, every_byte_but_zero_in_memory_is_true)
{
    for (int64_t chunk = 1; chunk <= COUNT; chunk += 5) {
        tess_session *session = open_embedded(2);
        check(session, "memory",
              tess_from_memory(session, given, TESS_BOOL, TESS_SHAPE(COUNT), NULL,
                               TESS_CHUNKS(chunk)),
              chunk);
        tess_session_close(session);
    }
}

Test(api_truth, what_is_kept_and_freed_of_such_memory_is_true_too)
{
    tess_session *session = open_embedded(2);
    unsigned char bytes[COUNT];
    memcpy(bytes, given, COUNT);
    tess_array *x =
        tess_from_memory(session, bytes, TESS_BOOL, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(5));
    cr_assert_eq(tess_persist(x), TESS_OK);
    memset(bytes, 0, COUNT);
    unsigned char *have = compute(x);
    cr_assert_eq(memcmp(have, truth, COUNT), 0);
    free(have);
    tess_session_close(session);
}

Test(api_truth, every_byte_but_zero_in_files_is_true)
{
    static const char header[] = "{'descr': '|b1', 'fortran_order': False, 'shape': (12,), }";
    char path[] = "/tmp/tessera-truth-XXXXXX";
    FILE *file = fdopen(mkstemp(path), "wb");
    cr_assert(file != NULL);
    fprintf(file, "\x93NUMPY%c%c%c%c%-117s\n", 1, 0, 118, 0, header);
    cr_assert_eq(fwrite(given, 1, COUNT, file), COUNT);
    cr_assert_eq(fclose(file), 0);
    for (int64_t chunk = 1; chunk <= COUNT; chunk += 5) {
        tess_session *session = open_embedded(2);
        check(session, "a file", tess_load_npy(session, path, TESS_CHUNKS(chunk)), chunk);
        tess_session_close(session);
    }
    unlink(path);
}
