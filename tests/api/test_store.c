// SPDX-License-Identifier: Apache-2.0
//
// Stores from C. What other libraries write and read is compared in tests/python.

#include <math.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/memory.h"
#include "engine/storage/backend/tree.h"
#include "tests/support/api.h"

#define STORING(...)                                                                               \
    (&(tess_store_options){.struct_bytes = sizeof(tess_store_options), __VA_ARGS__})
#define OPENING(...) (&(tess_open_options){.struct_bytes = sizeof(tess_open_options), __VA_ARGS__})

static char room[64];
static tess_session *session;

static void
begin(uint64_t memory_limit_bytes)
{
    snprintf(room, sizeof room, "/tmp/tessera-store-XXXXXX");
    cr_assert(mkdtemp(room) != NULL);
    session = open_limited(2, memory_limit_bytes);
}

static void
end(void)
{
    tess_session_close(session);
    tsi_tree_remove(room);
}

// A path in the room, until the next call.
static const char *
at(const char *name)
{
    static char path[128];
    snprintf(path, sizeof path, "%s/%s", room, name);
    return path;
}

static void
put(const char *name, const void *data, size_t bytes)
{
    FILE *file = fopen(at(name), "wb");
    cr_assert(file != NULL && fwrite(data, 1, bytes, file) == bytes && fclose(file) == 0);
}

static void
succeeds(tess_status status)
{
    cr_assert_eq(status, TESS_OK, "%s", tess_session_error(session));
}

static void
fails(tess_array *x, tess_status status, const char *words)
{
    cr_assert(tess_array_status(x) == status && strstr(tess_array_error(x), words) != NULL,
              "%s: %s", words, tess_array_error(x));
}

static void
has_bytes(tess_array *x, const void *want, size_t bytes)
{
    void *have = compute(x);
    cr_assert(tess_array_bytes(x) == bytes && memcmp(have, want, bytes) == 0);
    free(have);
}

static void
is_same(tess_array *x, tess_array *wanted)
{
    void *want = compute(wanted);
    cr_assert_eq(tess_array_dtype(x), tess_array_dtype(wanted));
    has_bytes(x, want, tess_array_bytes(wanted));
    free(want);
}

static tess_array *
noise(int64_t rows, int64_t columns, tess_dtype dtype)
{
    return tess_cast(
        tess_random_uniform(session, TESS_SHAPE(rows, columns), TESS_CHUNKS(4, 700), 0, 99), dtype);
}

Test(store, every_dtype_and_compressor_comes_back_after_a_region_and_an_append)
{
    static const char *const codecs[] = {"zstd", "blosc", "gzip", "zlib",
                                         "lz4",  "bz2",   "lzma", "none"};
    const tess_indices region = TESS_INDEX(TESS_RANGE(2, 7, 1), TESS_RANGE(3, 9, 1));
    const tess_indices part = TESS_INDEX(TESS_RANGE(8, 5, -2), TESS_AT(6));
    begin(0);
    for (int dtype = TESS_BOOL; dtype <= TESS_BF16; dtype++) {
        if (tess_dtype_bytes((tess_dtype)dtype) == 0) {
            continue;
        }
        const char *path = at(dtype % 5 == 0 ? "a.zip" : "a");
        tess_array *x = noise(7, 11, (tess_dtype)dtype);
        tess_array *patch = noise(5, 6, (tess_dtype)dtype);
        const tess_chunks shards = dtype % 3 == 1 ? TESS_CHUNKS(6, 10) : (tess_chunks){0};
        succeeds(
            tess_store(x, path, NULL,
                       STORING(.mode = TESS_STORE_REPLACE, .format = dtype % 3 == 0 ? 2 : 3,
                               .chunks = TESS_CHUNKS(3, 5), .shards = shards,
                               .codecs = codecs[dtype % 8], .level = 1, .durable = dtype == 1)));
        succeeds(tess_store(tess_open(session, path, NULL, NULL), path, NULL,
                            STORING(.mode = TESS_STORE_APPEND)));
        succeeds(
            tess_store(patch, path, NULL, STORING(.mode = TESS_STORE_REGION, .start = {2, 3})));
        tess_array *want =
            tess_concatenate((tess_array *[]){tess_assign(x, region, patch), x}, 2, 0);
        is_same(tess_open(session, path, NULL, NULL), want);
        is_same(
            tess_slice(tess_open(session, path, NULL, OPENING(.chunks = TESS_CHUNKS_NONE)), part),
            tess_slice(want, part));
    }
    end();
}

Test(store, two_arrays_are_written_by_one_compute_and_appear_when_they_are_committed)
{
    tess_storing *storings[2];
    uint64_t stored[2];
    begin(0);
    tess_array *x = noise(8, 3, TESS_I16);
    tess_array *writes[] = {
        tess_store_begin(x, room, "g/a", STORING(.codecs = "none"), &storings[0]),
        tess_store_begin(x, room, "g/b", NULL, &storings[1])};
    succeeds(tess_compute_many(writes, (void *[]){&stored[0], &stored[1]}, (size_t[]){8, 8}, 2));
    cr_assert_eq(stored[0], 8 * 3 * 2);
    fails(tess_open(session, room, "g/a", NULL), TESS_EINVAL, "no array or group 'g/a'");

    succeeds(tess_store_commit(session, storings[0]));
    cr_assert_eq(tess_store_commit(session, storings[0]), TESS_EINVAL);
    tess_storing_free(storings[0]);
    tess_storing_free(storings[1]);
    is_same(tess_open(session, room, "/g//a/", NULL), x);
    cr_assert_neq(stat(at("g/b"), &(struct stat){0}), 0);
    end();
}

Test(store, an_array_of_times_takes_only_times_of_its_unit)
{
    begin(0);
    tess_array *x = noise(3, 5, TESS_I64);
    for (int format = 2; format <= 3; format++) {
        const char *path = at(format == 2 ? "old" : "new");
        succeeds(
            tess_store(x, path, NULL, STORING(.format = format, .time_type = "timedelta64[s]")));
        succeeds(tess_store(x, path, NULL,
                            STORING(.mode = TESS_STORE_APPEND, .time_type = "timedelta64[1s]")));
        static const char *const others[] = {"timedelta64[2s]", "timedelta64[ms]", "datetime64[s]"};
        for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
            cr_assert_eq(tess_store(x, path, NULL,
                                    STORING(.mode = TESS_STORE_APPEND, .time_type = others[i])),
                         TESS_EDTYPE);
        }
        is_same(tess_open(session, path, NULL, NULL),
                tess_concatenate((tess_array *[]){x, x}, 2, 0));
    }
    static const char *const wrong[] = {"", "datetime64", "datetime64[0s]", "datetime64[x]",
                                        "datetime64[s"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        cr_assert_eq(tess_store(x, at("a"), NULL, STORING(.time_type = wrong[i])), TESS_EDTYPE);
    }
    cr_assert_eq(
        tess_store(noise(3, 5, TESS_I32), at("a"), NULL, STORING(.time_type = "datetime64[s]")),
        TESS_EDTYPE);
    end();
}

Test(store, writes_that_meet_are_merged_or_refused)
{
    tess_storing *storings[3];
    uint64_t stored[3];
    begin(0);
    tess_array *x = noise(3, 5, TESS_I16);
    tess_array *y = noise(2, 5, TESS_I16);
    succeeds(tess_store(tess_concatenate((tess_array *[]){x, y}, 2, 0), room, "a",
                        STORING(.chunks = TESS_CHUNKS(2, 2), .shards = TESS_CHUNKS(8, 4))));
    tess_array *writes[] = {
        tess_store_begin(y, room, "a", STORING(.mode = TESS_STORE_REGION), &storings[0]),
        tess_store_begin(x, room, "a", STORING(.mode = TESS_STORE_REGION, .start = {2, 0}),
                         &storings[1]),
        tess_store_begin(x, room, "a", STORING(.mode = TESS_STORE_APPEND), &storings[2])};
    cr_assert_eq(tess_store(y, room, "a", STORING(.mode = TESS_STORE_APPEND)), TESS_EIO);
    succeeds(tess_compute_many(writes, (void *[]){&stored[0], &stored[1], &stored[2]},
                               (size_t[]){8, 8, 8}, 3));
    for (int i = 2; i >= 0; i--) {
        succeeds(tess_store_commit(session, storings[i]));
        tess_storing_free(storings[i]);
    }
    tess_array *all = tess_open(session, room, "a", NULL);
    is_same(all, tess_concatenate((tess_array *[]){y, x, x}, 3, 0));
    cr_assert(tess_store_is_source((tess_array *[]){x, tess_negative(all)}, 2, at("a")));
    cr_assert(!tess_store_is_source(&all, 1, at("b")) && !tess_store_is_source(&x, 1, at("a")));
    fails(tess_open(session, room, "a", OPENING(.s3 = &(tess_s3_options){.region = "here"})),
          TESS_EINVAL, "s3://");
    end();
}

Test(store, a_dataset_tells_what_it_has_and_heeds_the_cf_conventions)
{
    const int16_t packed[] = {4, -1, -6};
    tess_dataset *dataset = NULL;
    tess_entry *group = NULL;
    tess_entry *array = NULL;
    begin(0);
    succeeds(tess_store_group(session, room, NULL,
                              STORING(.format = 2, .attributes = "{\"top\": NaN}")));
    succeeds(tess_consolidate(session, room));
    succeeds(tess_store(
        tess_from_memory(session, packed, TESS_I16, TESS_SHAPE(3), NULL, TESS_CHUNKS(2)), room, "t",
        STORING(.fill_value = &packed[1], .attributes = "{\"scale_factor\": 0.5}",
                .dimensions = (const char *[]){"time"})));

    succeeds(tess_dataset_open(session, room, OPENING(.decode_cf = true), &dataset));
    succeeds(tess_dataset_describe(session, dataset, NULL, &group));
    succeeds(tess_dataset_describe(session, dataset, group->members[0], &array));
    tess_array *t = tess_dataset_array(session, dataset, "t", TESS_CHUNKS_AUTO);
    tess_object *object = NULL;
    succeeds(tess_dataset_read(session, dataset, "t/absent", 0, -1, &object));
    cr_assert(object == NULL);
    cr_assert(tess_dataset_read(session, dataset, "../t", 0, -1, &object) == TESS_EINVAL);
    tess_dataset_close(dataset);
    cr_assert(group->is_group && group->member_count == 1 &&
              strstr(group->attributes, ": NaN") != NULL);
    cr_assert(array->dtype == TESS_I16 && array->chunks.size[0] == 2 &&
              strcmp(array->dimensions[0], "time") == 0);
    has_bytes(t, (double[]){2, NAN, -3}, 3 * sizeof(double));
    tess_entry_free(group);
    tess_entry_free(array);
    end();
}

Test(store, raw_files_and_stacks_have_their_elements_and_refuse_what_cannot_be)
{
    const tess_chunks any = TESS_CHUNKS_AUTO;
    begin(0);
    put("raw", "?\0\1\0\2\0\3\0\4\0\5\1\6", 13);
    tess_array *x = tess_open_raw(session, at("raw"), TESS_U16, TESS_SHAPE(2, 3), 1, true,
                                  (int[]){1, 0}, TESS_CHUNKS(2, 2));
    has_bytes(x, (uint16_t[]){1, 3, 5, 2, 4, 262}, 12);
    fails(
        tess_open_raw(session, at("raw"), TESS_U16, TESS_SHAPE(INT64_MAX, 9), 0, false, NULL, any),
        TESS_EFORMAT, "at least");
    fails(tess_open_raw(session, at("raw"), TESS_U8, TESS_SHAPE(1), 0, false, (int[]){1}, any),
          TESS_EAXIS, "order");
    fails(tess_open(session, at("raw"), NULL, NULL), TESS_EFORMAT, "not an HDF5");
    fails(tess_open(session, at("none"), NULL, NULL), TESS_EIO, "test_store.c");
    fails(tess_open(session, NULL, NULL, NULL), TESS_EINVAL, "location");
    fails(tess_open(session, room, NULL, &(tess_open_options){0}), TESS_EINVAL, "struct_bytes");

    const char *paths[] = {at("a.npy"), at("a.npy")};
    succeeds(tess_save_npy(x, paths[0]));
    is_same(tess_open(session, paths[0], NULL, NULL), x);
    is_same(tess_open_stack(session, paths, 2, -1, true, any),
            tess_stack((tess_array *[]){x, x}, 2, -1));
    fails(tess_open_stack(session, paths, 2, 2, false, any), TESS_EAXIS, "no axis 2");
    fails(tess_open_stack(session, paths, 0, 0, false, any), TESS_EINVAL, "no files");
    cr_assert_eq(tess_store(x, paths[0], NULL, NULL), TESS_EIO);
    cr_assert_eq(tess_store(NULL, room, NULL, NULL), TESS_EINVAL);
    succeeds(tess_store(x, at("twice"), NULL, NULL));
    cr_assert_eq(tess_store(x, at("twice"), NULL, NULL), TESS_EINVAL);
    cr_assert(strstr(tess_session_error(session), "set the mode TESS_STORE_REPLACE") != NULL);
    end();
}

Test(store, memory_is_known_before_the_run)
{
    const uint64_t limit = 8 << 20;
    begin(limit);
    tess_array *x = noise(512, 4096, TESS_F64);
    succeeds(tess_store(x, room, "rows", STORING(.chunks = TESS_CHUNKS(8, 4096), .codecs = "lz4")));
    succeeds(tess_store(tess_open(session, room, "rows", NULL), room, "columns",
                        STORING(.chunks = TESS_CHUNKS(512, 64), .codecs = "lz4")));
    const tess_report report = tess_session_report(session);
    cr_assert(report.peak_bytes_measured <= report.peak_bytes_predicted &&
              report.peak_bytes_measured <= limit);
    is_same(tess_open(session, room, "columns", NULL), x);
    // Few elements, but the chunk that is encoded is whole.
    cr_assert_eq(tess_store(noise(1, 1, TESS_F64), room, "large",
                            STORING(.chunks = TESS_CHUNKS(1024, 1024))),
                 TESS_EMEMLIMIT);
    end();
}

// Journals keep such arguments, so they mean this for ever.
Test(store, recipes_of_version_1_are_read)
{
    // clang-format off
    static const int64_t recipes[2][48] = {
        {1, 0, 1, 1,  1, TESS_U16, 1, 2,  -1, 1,  1, 0, 0, 0, 0, 0, 1, 2},
        {1, 0, 1, 2,  1, TESS_U16, 1, 2,  0, 1, 0, 0, 0, 0, 0, 0, 0,  0, 0,  2, 2, 0,  0, 0,  1,
         0, 0, 0, 0, 0, 0, 0,  1,  0, 0, 0, 0, 2, 0, 0, 0, 0, 0,  0},
    };
    // clang-format on
    begin(0);
    put("0", "\0\1\1\2", 4);
    for (int i = 0; i < 2; i++) {
        char texts[160] = "";
        snprintf(texts + 1, sizeof texts - 1, "%s", i == 0 ? at("0") : room);
        const tess_apply apply = {
            .function = i == 0 ? "tessera.read_flat" : "tessera.read_chunks",
            .arguments = {.integers = recipes[i],
                          .integer_count = i == 0 ? 18 : 44,
                          .bytes = texts,
                          .byte_count = sizeof texts},
            .results =
                &(tess_result){.dtype = TESS_U16, .shape = TESS_SHAPE(2), .chunks = TESS_CHUNKS(2)},
            .result_count = 1,
            .workspace_bytes = 256 << 10,
        };
        has_bytes(tess_from_function(session, &apply), (uint16_t[]){1, 258}, 4);
    }
    end();
}

Test(store, opening_fails_cleanly_wherever_memory_runs_out)
{
    begin(0);
    tess_array *x = noise(3, 3, TESS_U8);
    succeeds(tess_store(x, at("a.zip"), "a", STORING(.dimensions = (const char *[]){"y", "x"})));
    tess_array *stored = NULL;
    for (int64_t successes = 0; tess_array_status(stored) != TESS_OK; successes++) {
        tsi_memory_fail_after(successes);
        stored = tess_open(session, at("a.zip"), "a", NULL);
        tsi_memory_fail_after(-1);
        cr_assert(tess_array_status(stored) == TESS_OK || tess_array_status(stored) == TESS_ENOMEM,
                  "%s", tess_array_error(stored));
    }
    is_same(stored, x);
    end();
}

Test(store, attributes_are_read_by_name)
{
    begin(0);
    const char *attributes = "{\"units\": \"K\", \"range\": [[1, 2], [3, 300]], \"nan\": NaN, "
                             "\"big\": 18446744073709551615, \"flags\": [\"a\", \"12\"], "
                             "\"none\": [], \"_FillValue\": -9.5}";
    const char *const names[] = {"2.zarr", "3.zarr"};
    for (int format = 2; format <= 3; format++) {
        const char *path = at(names[format - 2]);
        succeeds(tess_store_group(session, path, NULL,
                                  STORING(.format = format, .attributes = "{\"n\": 7}")));
        succeeds(tess_store(
            noise(2, 2, TESS_F32), path, "a",
            STORING(.attributes = attributes, .dimensions = (const char *[]){"y", "x"})));
        tess_dataset *dataset = NULL;
        tess_entry *group = NULL;
        tess_entry *entry = NULL;
        succeeds(tess_dataset_open(session, path, NULL, &dataset));
        succeeds(tess_dataset_describe(session, dataset, NULL, &group));
        succeeds(tess_dataset_describe(session, dataset, "a", &entry));
        tess_dataset_close(dataset);
        int16_t range[4] = {0};
        uint64_t big = 0;
        double real = 0;
        succeeds(tess_entry_attribute_numbers(group, "n", TESS_F64, &real, 1));
        cr_assert(real == 7 && tess_entry_attribute_name(group, 1) == NULL);
        cr_assert_str_eq(tess_entry_attribute_name(entry, 1), "range");
        cr_assert_str_eq(tess_entry_attribute_text(entry, "units", 0), "K");
        cr_assert_str_eq(tess_entry_attribute_text(entry, "flags", 1), "12");
        cr_assert(tess_entry_attribute_text(entry, "flags", 2) == NULL &&
                  tess_entry_attribute_text(entry, "nan", 0) == NULL &&
                  tess_entry_attribute_text(NULL, NULL, 0) == NULL);
        cr_assert(tess_entry_attribute_count(entry, "range") == 4 &&
                  tess_entry_attribute_count(entry, "none") == 0 &&
                  tess_entry_attribute_count(entry, "other") == -1);
        cr_assert(tess_entry_attribute_numbers(entry, "range", TESS_I8, range, 4) == TESS_EDTYPE &&
                  tess_entry_attribute_numbers(entry, "flags", TESS_I16, range, 2) == TESS_EDTYPE &&
                  tess_entry_attribute_numbers(entry, "_FillValue", TESS_I16, range, 1) ==
                      TESS_EDTYPE &&
                  tess_entry_attribute_numbers(entry, "range", TESS_I16, range, 3) == TESS_ESHAPE &&
                  tess_entry_attribute_numbers(entry, "other", TESS_I16, range, 1) == TESS_EINVAL &&
                  range[0] == 0);
        succeeds(tess_entry_attribute_numbers(entry, "range", TESS_I16, range, 4));
        succeeds(tess_entry_attribute_numbers(entry, "big", TESS_U64, &big, 1));
        succeeds(tess_entry_attribute_numbers(entry, "nan", TESS_F64, &real, 1));
        cr_assert(range[1] == 2 && range[3] == 300 && big == UINT64_MAX && isnan(real));
        succeeds(tess_entry_attribute_numbers(entry, "_FillValue", TESS_F64, &real, 1));
        cr_assert(real == -9.5);
        tess_entry_free(group);
        tess_entry_free(entry);
    }
    end();
}

Test(store, an_array_like_another_must_fit_its_description)
{
    begin(0);
    tess_array *x = noise(2, 3, TESS_I16);
    succeeds(tess_store(x, at("a"), NULL,
                        STORING(.attributes = "{\"scale_factor\": 2, \"units\": \"K\"}",
                                .dimensions = (const char *[]){"y", "x"})));
    tess_dataset *dataset = NULL;
    tess_entry *entry = NULL;
    succeeds(tess_dataset_open(session, at("a"), NULL, &dataset));
    succeeds(tess_dataset_describe(session, dataset, NULL, &entry));
    tess_dataset_close(dataset);
    tess_array *row = tess_max(x, TESS_AXIS(0));
    cr_assert_eq(tess_store(row, at("b"), NULL, STORING(.like = entry)), TESS_ESHAPE);
    cr_assert_eq(tess_store(tess_cast(x, TESS_F32), at("b"), NULL, STORING(.like = entry)),
                 TESS_EDTYPE);
    cr_assert_eq(tess_store(x, at("a"), NULL, STORING(.mode = TESS_STORE_APPEND, .like = entry)),
                 TESS_EINVAL);
    succeeds(tess_store(row, at("b"), NULL,
                        STORING(.like = entry, .dimensions = entry->dimensions + 1,
                                .attributes = "{\"units\": \"mK\"}")));
    tess_entry_free(entry);
    succeeds(tess_dataset_open(session, at("b"), NULL, &dataset));
    succeeds(tess_dataset_describe(session, dataset, NULL, &entry));
    cr_assert_str_eq(entry->dimensions[0], "x");
    cr_assert_str_eq(tess_entry_attribute_text(entry, "units", 0), "mK");
    cr_assert_eq(tess_entry_attribute_count(entry, "scale_factor"), 1);
    tess_entry_free(entry);
    tess_dataset_close(dataset);
    end();
}

Test(store, the_attributes_of_a_decoded_array_do_not_describe_the_packed_one)
{
    const int16_t packed[] = {4, -1, -6};
    tess_dataset *dataset = NULL;
    tess_entry *entry = NULL;
    double numbers[2] = {0};
    begin(0);
    succeeds(tess_store(
        tess_from_memory(session, packed, TESS_I16, TESS_SHAPE(3), NULL, TESS_CHUNKS(2)), at("a"),
        NULL,
        STORING(.attributes =
                    "{\"scale_factor\": 0.5, \"_FillValue\": -1, \"valid_range\": [-6, 4]}")));

    succeeds(tess_dataset_open(session, at("a"), OPENING(.decode_cf = true), &dataset));
    succeeds(tess_dataset_describe(session, dataset, NULL, &entry));
    succeeds(tess_store(tess_dataset_array(session, dataset, NULL, TESS_CHUNKS_AUTO), at("b"), NULL,
                        STORING(.attributes = entry->attributes)));

    has_bytes(tess_open(session, at("b"), NULL, OPENING(.decode_cf = true)), (double[]){2, NAN, -3},
              3 * sizeof(double));
    cr_assert_str_eq(tess_entry_attribute_name(entry, 0), "valid_range");
    cr_assert(tess_entry_attribute_name(entry, 1) == NULL);
    succeeds(tess_entry_attribute_numbers(entry, "valid_range", TESS_F64, numbers, 2));
    cr_assert(numbers[0] == -3 && numbers[1] == 2);
    succeeds(tess_entry_attribute_numbers(entry, "scale_factor", TESS_F64, numbers, 1));
    cr_assert(numbers[0] == 0.5 && strstr(entry->encoding, "scale_factor") != NULL);
    tess_entry_free(entry);
    tess_dataset_close(dataset);
    end();
}

Test(store, what_is_unsupported_is_told_from_damage)
{
    begin(0);
    tess_array *x = noise(2, 3, TESS_I16);
    cr_assert_eq(tess_store(x, at("a"), NULL, STORING(.codecs = "[\"bytes\", \"pcodec\"]")),
                 TESS_EFORMAT);
    cr_assert(tess_store_is_unsupported(session));
    put("zarr.json", "{", 1);
    fails(tess_open(session, room, NULL, NULL), TESS_EFORMAT, "not valid JSON");
    cr_assert(!tess_store_is_unsupported(session) && !tess_store_is_unsupported(NULL));
    end();
}

Test(store, lists_of_sizes_make_a_rectilinear_grid_that_an_append_extends)
{
    const int64_t edges[] = {1, 3, 3, 4, 7};
    const tess_chunks chunks = tess_chunks_list(TESS_CHUNKS(0, 4), 0, edges, 4);
    int64_t found[5] = {0};
    tess_dataset *dataset = NULL;
    tess_entry *entry = NULL;
    begin(0);
    tess_array *x = noise(9, 10, TESS_F32);
    cr_assert_eq(tess_store(noise(12, 10, TESS_F32), at("a"), NULL, STORING(.chunks = chunks)),
                 TESS_ECHUNKS);

    succeeds(tess_store(x, at("a"), NULL, STORING(.chunks = chunks)));
    succeeds(tess_store(x, at("a"), NULL, STORING(.mode = TESS_STORE_APPEND)));

    tess_array *twice[] = {x, x};
    is_same(tess_open(session, at("a"), NULL, NULL), tess_concatenate(twice, 2, 0));
    succeeds(tess_dataset_open(session, at("a"), NULL, &dataset));
    succeeds(tess_dataset_describe(session, dataset, NULL, &entry));
    cr_assert(entry->chunks.size[0] == 7 && tess_entry_edges(entry, 1, NULL, 0) == 0);
    cr_assert(tess_entry_edges(entry, 0, found, 2) == 5 && found[2] == 0);
    cr_assert(tess_entry_edges(entry, 0, found, 5) == 5 && memcmp(found, edges, sizeof edges) == 0);
    tess_entry_free(entry);
    tess_dataset_close(dataset);
    end();
}

// An array whose compute fails, since its file has been removed.
static tess_array *
unreadable(void)
{
    succeeds(tess_save_npy(noise(4, 10, TESS_F32), at("gone.npy")));
    tess_array *x = tess_load_npy(session, at("gone.npy"), TESS_CHUNKS_AUTO);
    cr_assert(tess_array_status(x) == TESS_OK && unlink(at("gone.npy")) == 0);
    return x;
}

Test(store, a_refused_write_leaves_nothing_behind)
{
    const tess_store_options *refused[] = {
        STORING(.codecs = "nonsense"),      STORING(.format = 4),
        STORING(.attributes = "{"),         STORING(.mode = TESS_STORE_REGION),
        STORING(.mode = TESS_STORE_APPEND),
    };
    begin(0);
    tess_array *x = noise(9, 10, TESS_F32);
    tess_array *lost = unreadable();
    tess_netcdf *misnamed = tess_netcdf_new(session);
    tess_netcdf *failing = tess_netcdf_new(session);
    (void)tess_netcdf_add(misnamed, "v", x, TESS_NETCDF(.dimensions = "only_one"));
    succeeds(tess_netcdf_add(failing, "v", lost, NULL));

    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        cr_assert_neq(tess_store(x, at("a/b/c.zarr"), "g/h/v", refused[i]), TESS_OK);
        cr_assert_neq(tess_store(x, at("c.zip"), "g/h/v", refused[i]), TESS_OK);
        cr_assert_neq(tess_store(x, at("a/b/c.zip"), "g/h/v", refused[i]), TESS_OK);
    }
    cr_assert_eq(tess_store(x, at("a/b/c.zarr"), "g/zarr.json", NULL), TESS_EINVAL);
    cr_assert_neq(tess_store_group(session, at("a/b/c.zarr"), "g/h", refused[2]), TESS_OK);
    cr_assert_neq(tess_save_npy(x, at("a/b.npy")), TESS_OK);
    cr_assert_neq(tess_save_npy(lost, at("b.npy")), TESS_OK);
    cr_assert_neq(tess_netcdf_save(misnamed, at("b.nc")), TESS_OK);
    cr_assert_neq(tess_netcdf_save(failing, at("b.nc")), TESS_OK);

    cr_assert_eq(rmdir(room), 0);
    tess_netcdf_free(misnamed);
    tess_netcdf_free(failing);
    end();
}

static bool
is_unfinished(const char *name)
{
    tess_dataset *dataset = NULL;
    tess_entry *entry = NULL;
    succeeds(tess_dataset_open(session, at(name), NULL, &dataset));
    succeeds(tess_dataset_describe(session, dataset, NULL, &entry));
    const bool is = tess_entry_unfinished(entry) != NULL;
    tess_entry_free(entry);
    tess_dataset_close(dataset);
    return is;
}

Test(store, a_region_that_has_failed_is_unfinished_until_it_is_written)
{
    const tess_store_options *region = STORING(.mode = TESS_STORE_REGION, .start = {2, 0});
    tess_storing *storing = NULL;
    begin(0);
    succeeds(tess_store(noise(9, 10, TESS_F32), at("a"), NULL, NULL));
    tess_array *lost = unreadable();

    cr_assert_eq(tess_array_status(tess_store_begin(lost, at("a"), NULL, region, &storing)),
                 TESS_OK);
    tess_storing_free(storing);
    cr_assert(!is_unfinished("a"));
    cr_assert_neq(tess_store(lost, at("a"), NULL, region), TESS_OK);
    cr_assert(is_unfinished("a"));
    succeeds(tess_store(noise(4, 10, TESS_F32), at("a"), NULL, region));
    cr_assert(!is_unfinished("a"));
    end();
}
