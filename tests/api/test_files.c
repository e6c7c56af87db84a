// SPDX-License-Identifier: Apache-2.0
//
// The functions of files.h on files that this test writes. tests/python reads those of other
// libraries through the same functions.

#include "engine/base/memory.h"
#include "engine/storage/backend/tree.h"
#include "tests/support/api.h"

#define PART(...) (&(tess_files_part){.struct_bytes = sizeof(tess_files_part), __VA_ARGS__})

// The first files have `a` with 1, 2 and 3 rows. The others do not match them.
enum { MATCHING = 3, WIDER = 3, OF_FLOATS = 4, NOT_NETCDF = 5, MISSING = 6, COUNT = 7 };

static const int64_t matching[MATCHING] = {0, 1, 2};
static const int16_t counting[12] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11};

static char room[64];
static char paths[COUNT][80];
static const char *names[COUNT];
static tess_session *session;
static tess_files *files;

static void
write_bytes(const char *path, const char *bytes, size_t count)
{
    FILE *file = fopen(path, "wb");
    cr_assert(file != NULL && fwrite(bytes, 1, count, file) == count && fclose(file) == 0);
}

static void
write_file(int index, const int16_t *values, tess_shape shape, tess_dtype dtype)
{
    tess_array *a = tess_from_memory(session, values, TESS_I16, shape, NULL, TESS_CHUNKS_NONE);
    tess_netcdf *file = tess_netcdf_new(session);
    tess_netcdf_add(file, "a", tess_cast(a, dtype),
                    TESS_NETCDF(.dimensions = "t,x", .deflate_level = index % 2));
    tess_netcdf_add(file, "first", tess_min(a, TESS_AXES_ALL), NULL);
    cr_assert_eq(tess_netcdf_save(file, paths[index]), TESS_OK, "%s", tess_session_error(session));
    tess_netcdf_free(file);
}

static void
set_up(void)
{
    snprintf(room, sizeof room, "/tmp/tessera-files-XXXXXX");
    cr_assert(mkdtemp(room) != NULL);
    session = open_embedded(2);
    for (int i = 0; i < COUNT; i++) {
        snprintf(paths[i], sizeof paths[i], "%s/%d.nc", room, i);
        names[i] = paths[i];
    }
    write_file(0, counting, TESS_SHAPE(1, 2), TESS_I16);
    write_file(1, counting + 2, TESS_SHAPE(2, 2), TESS_I16);
    write_file(2, counting + 6, TESS_SHAPE(3, 2), TESS_I16);
    write_file(WIDER, counting, TESS_SHAPE(1, 3), TESS_I16);
    write_file(OF_FLOATS, counting, TESS_SHAPE(1, 2), TESS_F32);
    write_bytes(paths[NOT_NETCDF], "text", 4);
    cr_assert_eq(tess_files_open(session, names, COUNT, NULL, &files), TESS_OK);
}

static void
tear_down(void)
{
    tess_files_close(files);
    tess_session_close(session);
    tsi_tree_remove(room);
}

TestSuite(files, .init = set_up, .fini = tear_down);

static void
expect_elements(tess_array *x, const int16_t *expected, size_t count)
{
    int16_t *found = compute(x);
    cr_assert_eq(tess_array_bytes(x), count * sizeof *expected);
    cr_assert_eq(memcmp(found, expected, count * sizeof *expected), 0);
    free(found);
}

static tess_array *
joined(const tess_files_part *part)
{
    return tess_files_array(session, files, part, TESS_CHUNKS_AUTO);
}

Test(files, entries_describe_each_file)
{
    cr_expect(tess_files_entry(files, 0, NULL)->is_group);
    cr_assert_eq(tess_files_entry(files, 2, "a")->shape.size[0], 3);
    cr_assert_eq(tess_files_entry(files, 0, "first"), tess_files_entry(files, 2, "first"));
    const uint64_t plain = tess_files_codecs(tess_files_entry(files, 0, "a"));
    cr_assert_neq(tess_files_codecs(tess_files_entry(files, 1, "a")), plain);
    cr_assert_eq(tess_files_codecs(tess_files_entry(files, 2, "a")), plain);
    cr_assert_eq(tess_files_entry(files, 0, "absent"), NULL);
    const int64_t without[] = {NOT_NETCDF, MISSING, COUNT, -1};
    for (size_t i = 0; i < sizeof without / sizeof *without; i++) {
        cr_assert_eq(tess_files_entry(files, without[i], NULL), NULL);
    }
}

Test(files, a_variable_is_joined_repeated_and_read)
{
    const tess_files_part *part = PART(.name = "a", .indices = matching, .count = MATCHING);
    tess_array *arrays[] = {
        tess_files_array(session, files, part, TESS_CHUNKS(2, 1)),
        joined(PART(.name = "a", .indices = (int64_t[]){0, WIDER}, .count = 2, .axis = 1)),
        joined(PART(.name = "first", .indices = (int64_t[]){2, 0, 1}, .count = 3,
                    .repeats = (int64_t[]){2, 0, 1})),
    };
    int16_t read[12];
    cr_assert_eq(tess_files_read(session, files, part, read, sizeof read), TESS_OK);
    cr_assert_eq(memcmp(read, counting, sizeof read), 0);
    tess_files_close(files);
    files = NULL;
    expect_elements(arrays[0], counting, 12);
    expect_elements(arrays[1], (int16_t[]){0, 1, 0, 1, 2}, 5);
    expect_elements(arrays[2], (int16_t[]){6, 6, 2}, 3);
}

Test(files, invalid_parts_are_refused)
{
    const struct {
        const tess_files_part *part;
        tess_status status;
    } cases[] = {
        {NULL, TESS_EINVAL},
        {PART(.name = NULL), TESS_EINVAL},
        {PART(.name = "absent", .indices = matching, .count = 1), TESS_EINVAL},
        {PART(.name = "a", .indices = matching, .count = 0), TESS_EINVAL},
        {PART(.name = "a", .indices = (int64_t[]){0, MISSING}, .count = 2), TESS_EINVAL},
        {PART(.name = "a", .indices = (int64_t[]){0, COUNT}, .count = 2), TESS_EINVAL},
        {PART(.name = "a", .indices = (int64_t[]){0, WIDER}, .count = 2), TESS_ESHAPE},
        {PART(.name = "a", .indices = (int64_t[]){0, OF_FLOATS}, .count = 2), TESS_EDTYPE},
        {PART(.name = "a", .indices = matching, .count = 2, .axis = 2), TESS_EAXIS},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(tess_array_status(joined(cases[i].part)), cases[i].status, "case %zu", i);
    }
    const tess_files_part *part =
        PART(.name = "first", .indices = matching, .count = 2, .repeats = (int64_t[]){1, -1});
    cr_assert_neq(tess_array_status(joined(part)), TESS_OK);
    int16_t read[3];
    part = PART(.name = "a", .indices = matching, .count = 1);
    cr_assert_eq(tess_files_read(session, files, part, read, sizeof read), TESS_EINVAL);
    tess_files *none = files;
    cr_assert_eq(tess_files_open(session, (const char *[]){NULL}, 1, NULL, &none), TESS_EINVAL);
    cr_assert_eq(none, NULL);
}

Test(files, a_replaced_file_fails_the_compute)
{
    tess_array *x = joined(PART(.name = "a", .indices = matching, .count = MATCHING));
    write_file(1, counting, TESS_SHAPE(2, 2), TESS_I16);
    int16_t found[12];
    cr_assert_eq(tess_compute(x, found, sizeof found), TESS_EFORMAT);
    cr_assert_not_null(strstr(tess_session_error(session), paths[1]));
}

Test(files, joining_fails_cleanly_wherever_memory_runs_out)
{
    tess_array *x = NULL;
    for (int64_t successes = 0; tess_array_status(x) != TESS_OK; successes++) {
        tsi_memory_fail_after(successes);
        x = joined(PART(.name = "a", .indices = matching, .count = MATCHING));
        tsi_memory_fail_after(-1);
        cr_assert(tess_array_status(x) == TESS_OK || tess_array_status(x) == TESS_ENOMEM, "%s",
                  tess_array_error(x));
    }
    expect_elements(x, counting, 12);
}

static tess_array *
of_recipe(const int64_t *integers, size_t count)
{
    char texts[160] = "a";
    snprintf(texts + 2, sizeof texts - 2, "%s", paths[NOT_NETCDF]);
    tess_result result = {.dtype = TESS_I16, .shape = TESS_SHAPE(2), .chunks = TESS_CHUNKS(2)};
    const tess_apply apply = {
        .function = "tessera.read_joined",
        .arguments = {.integers = integers,
                      .integer_count = count,
                      .bytes = texts,
                      .byte_count = sizeof texts},
        .results = &result,
        .result_count = 1,
        .workspace_bytes = 2 << 20,
    };
    return tess_from_function(session, &apply);
}

// Journals keep such arguments, so their meaning must not change.
Test(files, a_recipe_of_version_1_is_read_and_a_damaged_one_does_no_harm)
{
    // clang-format off
    int64_t recipe[] = {
        1, 0, 1, 1,                                       // the excerpt
        1, TESS_I16, 1, 2,  0, 0, 0, 2,  1 << 20, 0, 0,   // the array
        2, 0, 0, 0, 2,  0, 0, 0,  0, 1, 0,                // its pieces
        2, 0, 0, 0, 0,  0, 0, 0,  1, 1, 0,
        7, 1,  1, TESS_I16, 1, 1,  1, 2,                  // their form
    };
    // clang-format on
    const size_t count = sizeof recipe / sizeof *recipe;
    write_bytes(paths[NOT_NETCDF], "\0\1\1\2", 4);
    expect_elements(of_recipe(recipe, count), (int16_t[]){258, 1}, 2);
    int16_t found[2];
    for (size_t shorter = 0; shorter < count; shorter++) {
        cr_assert_neq(tess_compute(of_recipe(recipe, shorter), found, sizeof found), TESS_OK);
    }
    const int64_t others[] = {-1, 0, 1, 3, 200, INT32_MAX, INT64_MAX, INT64_MIN};
    size_t refused = 0;
    for (size_t i = 0; i < count; i++) {
        const int64_t right = recipe[i];
        for (size_t k = 0; k < sizeof others / sizeof *others; k++) {
            recipe[i] = others[k];
            refused += tess_compute(of_recipe(recipe, count), found, sizeof found) != TESS_OK;
        }
        recipe[i] = right;
    }
    cr_assert_gt(refused, count * 4);
}
