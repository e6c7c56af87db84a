// SPDX-License-Identifier: Apache-2.0
//
// The functions of text.h on files that this test writes.
// tests/python/engine/interface/test_text_variables.py compares them with other libraries.

#include <unistd.h>

#include "engine/base/memory.h"
#include "engine/storage/backend/tree.h"
#include "tests/support/api.h"

#define STORE(...) (&(tess_store_options){.struct_bytes = sizeof(tess_store_options), __VA_ARGS__})
#define WORDS(...) TESS_STRINGS(.shape = TESS_SHAPE(2, 2), .items = words, __VA_ARGS__)
#define ONE(text, ...) TESS_STRINGS(.items = (const char *[]){text}, __VA_ARGS__)

static const char *const words[] = {"hill ", "", "Zürich", "東🌍"};

static char room[64];
static tess_session *session;

static void
set_up(void)
{
    snprintf(room, sizeof room, "/tmp/tessera-strings-XXXXXX");
    cr_assert(mkdtemp(room) != NULL && chdir(room) == 0);
    session = open_embedded(1);
}

static void
tear_down(void)
{
    tess_session_close(session);
    tsi_tree_remove(room);
}

TestSuite(strings, .init = set_up, .fini = tear_down);

static tess_status
save(const tess_strings *strings, const tess_netcdf_options *options)
{
    tess_netcdf *file = tess_netcdf_new(session);
    tess_netcdf_add_strings(file, "g/v", strings, options);
    const tess_status status = tess_netcdf_save(file, "a.nc");
    tess_netcdf_free(file);
    return status;
}

static tess_status
store(const tess_strings *strings, const tess_store_options *options)
{
    return tess_store_strings(session, strings, "a.zarr", "g/v", options);
}

// Asserts that the strings are as expected if they can be read.
static tess_status
read_back(const char *path, const tess_strings *expected)
{
    tess_dataset *dataset = NULL;
    tess_strings *found = NULL;
    tess_status status = tess_dataset_open(session, path, NULL, &dataset);
    status = status == TESS_OK ? tess_dataset_strings(session, dataset, "g/v", &found) : status;
    tess_dataset_close(dataset);
    cr_assert_eq(tess_strings_equal(found, expected), status == TESS_OK);
    tess_strings_free(found);
    return status;
}

Test(strings, every_kind_is_read_as_it_was_written)
{
    const tess_strings *all[] = {WORDS(.width = 0),
                                 WORDS(.width = 6),
                                 WORDS(.kind = TESS_STRINGS_BYTES),
                                 WORDS(.kind = TESS_STRINGS_BYTES, .width = 7),
                                 WORDS(.kind = TESS_STRINGS_CHARACTERS, .width = 9),
                                 ONE("", .kind = TESS_STRINGS_CHARACTERS),
                                 TESS_STRINGS(.shape = TESS_SHAPE(3, 0))};
    for (size_t i = 0; i < sizeof all / sizeof(tess_strings *); i++) {
        cr_assert_eq(save(all[i], TESS_NETCDF(.fill_value = "-")), TESS_OK);
        cr_assert_eq(store(all[i], STORE(.mode = TESS_STORE_REPLACE, .fill_value = "-")), TESS_OK);

        cr_assert_eq(read_back("a.nc", all[i]), TESS_OK);
        cr_assert_eq(read_back("a.zarr", all[i]), TESS_OK);
    }
}

Test(strings, equality_depends_on_the_shape_and_the_bytes)
{
    cr_assert(tess_strings_equal(WORDS(.width = 0), WORDS(.width = 9)));
    cr_assert(!tess_strings_equal(ONE("a", .width = 0), ONE("a ", .width = 0)));
    cr_assert(!tess_strings_equal(ONE("a", .width = 0), ONE("a", .shape = TESS_SHAPE(1))));
    cr_assert(!tess_strings_equal(ONE("a", .width = 0), ONE("a", .lengths = &(size_t){2})));
    cr_assert(!tess_strings_equal(NULL, NULL));
}

Test(strings, text_that_would_change_is_not_written)
{
    cr_assert_eq(store(WORDS(.width = 5), NULL), TESS_EDTYPE);
    cr_assert_eq(store(ONE("\xFC", .width = 0), NULL), TESS_EDTYPE);
    cr_assert_eq(store(ONE("\xED\xA0\x80", .width = 0), NULL), TESS_EDTYPE);
    cr_assert_eq(store(ONE("a", .width = 1), STORE(.fill_value = "ab")), TESS_EDTYPE);
    cr_assert_eq(save(WORDS(.kind = TESS_STRINGS_CHARACTERS, .width = 6), NULL), TESS_EDTYPE);
    cr_assert_eq(save(ONE("a\0b", .lengths = &(size_t){3}), NULL), TESS_EDTYPE);
    cr_assert_eq(save(WORDS(.kind = TESS_STRINGS_BYTES), TESS_NETCDF(.fill_value = "ab")),
                 TESS_EDTYPE);

    cr_assert(access("a.nc", F_OK) != 0 && access("a.zarr/g/v", F_OK) != 0);
}

Test(strings, invalid_arguments_are_refused)
{
    const tess_strings *good = WORDS(.width = 0);
    cr_assert_eq(store(NULL, NULL), TESS_EINVAL);
    cr_assert_eq(store(ONE(NULL, .width = 0), NULL), TESS_EINVAL);
    cr_assert_eq(store(WORDS(.width = -1), NULL), TESS_EINVAL);
    cr_assert_eq(store(WORDS(.width = INT64_MAX), NULL), TESS_ELIMIT);
    cr_assert_eq(store(good, STORE(.mode = TESS_STORE_APPEND)), TESS_EINVAL);
    cr_assert_eq(store(good, STORE(.resume = true)), TESS_EINVAL);
    cr_assert_eq(save(good, TESS_NETCDF(.deflate_level = 1)), TESS_EINVAL);
    cr_assert_eq(save(good, TESS_NETCDF(.dimensions = "x")), TESS_ESHAPE);
    cr_assert_eq(tess_series_strings(session, NULL, "v", NULL), TESS_EINVAL);

    cr_assert_eq(tess_store_group(session, "a.zarr", "g/v", NULL), TESS_OK);
    cr_assert_eq(read_back("a.zarr", good), TESS_EDTYPE);
}

// Writes a file with one time, and with `v` along `dimensions`.
static void
write_day(const char *path, int day, const tess_strings *strings, const char *dimensions)
{
    tess_netcdf *file = tess_netcdf_new(session);
    tess_netcdf_add(
        file, "time", tess_full_int(session, TESS_SHAPE(1), TESS_CHUNKS_AUTO, TESS_I32, day),
        TESS_NETCDF(.dimensions = "time", .attributes = "{\"units\": \"days since 2000-01-01\"}"));
    tess_netcdf_add_strings(file, "v", strings, TESS_NETCDF(.dimensions = dimensions));
    cr_assert_eq(tess_netcdf_save(file, path), TESS_OK);
    tess_netcdf_free(file);
}

// Asserts that the result is "a" and "b" if there is one.
static tess_status
join(const tess_strings *first, const tess_strings *second, const char *dimensions)
{
    write_day("1.nc", 1, first, dimensions);
    write_day("2.nc", 2, second, dimensions);
    tess_series *series = NULL;
    tess_strings *found = NULL;
    cr_assert_eq(tess_series_open(session, &(const char *){"*.nc"}, 1, "time", NULL, &series),
                 TESS_OK);
    const tess_status status = tess_series_strings(session, series, "v", &found);
    const char *const expected[] = {"a", "b"};
    cr_assert_eq(tess_strings_equal(found, TESS_STRINGS(.shape = TESS_SHAPE(2), .items = expected)),
                 status == TESS_OK);
    tess_strings_free(found);
    tess_series_close(series);
    return status;
}

Test(strings, a_series_joins_only_text_that_matches)
{
    const tess_strings *a = ONE("a", .shape = TESS_SHAPE(1));
    const tess_strings *b = ONE("b", .shape = TESS_SHAPE(1));
    const tess_strings *letter = ONE("b", .kind = TESS_STRINGS_CHARACTERS, .width = 1);

    cr_assert_eq(join(a, b, "time"), TESS_OK);
    cr_assert_eq(join(ONE("a", .kind = TESS_STRINGS_CHARACTERS, .width = 1), letter, "time"),
                 TESS_OK);
    cr_assert_eq(join(a, letter, "time"), TESS_EINVAL);
    cr_assert_eq(join(a, b, "x"), TESS_EINVAL);
    cr_assert_eq(join(a, TESS_STRINGS(.shape = TESS_SHAPE(2), .items = words), "x"), TESS_ESHAPE);
}

Test(strings, a_lack_of_memory_gives_no_wrong_strings)
{
    const tess_strings *strings = WORDS(.width = 0);
    cr_assert_eq(save(strings, NULL), TESS_OK);
    tess_status status = TESS_ENOMEM;
    for (int64_t successes = 0; status != TESS_OK && successes < 2000; successes++) {
        tsi_tree_remove("a.zarr");
        tsi_memory_fail_after(successes);
        status = store(strings, NULL);
        status = status == TESS_OK ? read_back("a.zarr", strings) : status;
        status = status == TESS_OK ? read_back("a.nc", strings) : status;
        tsi_memory_fail_after(-1);
    }
    cr_assert_eq(status, TESS_OK);
}
