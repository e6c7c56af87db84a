// SPDX-License-Identifier: Apache-2.0
//
// A map is a slope with noise of six bits, which compresses about as measured fields do. HDF5 is
// loaded for the one row that writes it, so that the start of all others stays short.

#include "bench/bench_store.h"

#include <fcntl.h>
#include <ftw.h>
#include <hdf5.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "bench/bench.h"
#include "engine/storage/backend/objects.h"
#include "engine/storage/hdf5/hdf5_library.h"
#include "engine/storage/spill/uncached.h"

#define WRITING_SYMBOLS(ROW)                                                                       \
    ROW(H5Fcreate)                                                                                 \
    ROW(H5Dcreate2)                                                                                \
    ROW(H5Dwrite_chunk)                                                                            \
    ROW(H5Pset_chunk)                                                                              \
    ROW(H5Pset_shuffle) ROW(H5Pset_deflate) ROW(H5P_CLS_DATASET_CREATE_ID_g) ROW(H5T_IEEE_F32LE_g)
TSI_LIBRARY(writing, TSI_HDF5_FILES, WRITING_SYMBOLS);

#define KEY_BYTES 48

const char *
bench_store_path(const char *name)
{
    static char path[128];
    snprintf(path, sizeof path, "/tmp/tessera-bench-store-%d/%s", (int)getppid(), name);
    return path;
}

static const char *
key_of(char key[KEY_BYTES], int64_t map)
{
    snprintf(key, KEY_BYTES, "maps/c/%" PRId64 "/0/0", map);
    return key;
}

// The caller frees `get->into`.
static bool
read_file(const char *key, struct tsi_get *get)
{
    const struct tsi_location location = {.path = bench_store_path("")};
    struct tsi_objects objects = {.location = &location, .prefix = ""};
    *get = (struct tsi_get){.key = key, .bytes = TSI_CODEC_BYTES_MAX};
    const bool is_read = tsi_objects_open(&objects, NULL) == TESS_OK &&
                         tsi_objects_get(&objects, get, 1, NULL) == TESS_OK && !get->is_missing;
    tsi_objects_close(&objects);
    return is_read;
}

bool
bench_store_copy(const char *from, const char *to)
{
    struct tsi_get get;
    const bool is_done =
        read_file(from, &get) &&
        tsi_disk_put((struct tsi_access){0}, AT_FDCWD, bench_store_path(to),
                     (struct tsi_span){get.into, get.bytes}, false, NULL) == TESS_OK;
    tsi_free(get.into);
    return is_done || bench_fail("cannot copy %s", from) > 0;
}

bool
bench_store_leave(const char *name, const void *data, size_t bytes)
{
    return tsi_disk_put((struct tsi_access){0}, AT_FDCWD, bench_store_path(name),
                        (struct tsi_span){data, bytes}, false, NULL) == TESS_OK ||
           bench_fail("cannot write %s", name) > 0;
}

bool
bench_store_make(tess_session *session, int64_t count, int64_t distinct, int64_t side,
                 const char *codecs)
{
    const tess_chunks chunks = TESS_CHUNKS(1, side, side);
    tess_store_options options = {.struct_bytes = sizeof options, .codecs = codecs};
    tess_storing *storing = NULL;
    tess_array *noise =
        tess_random_uniform(session, TESS_SHAPE(distinct, side, side), chunks, 0, 64);
    tess_array *steps = tess_floor(
        tess_add(noise, tess_linspace(session, 17000, 19000, side, TESS_CHUNKS_NONE, TESS_F64)));
    tess_array *maps = tess_cast(tess_multiply(steps, tess_scalar(session, 1.0 / 64)), TESS_F32);
    tess_store_begin(tess_zeros(session, TESS_SHAPE(count, side, side), chunks, TESS_F32),
                     bench_store_path("maps"), NULL, &options, &storing);
    options.mode = TESS_STORE_REGION;
    bool is_done = (storing != NULL && tess_store_commit(session, storing) == TESS_OK &&
                    tess_store(maps, bench_store_path("maps"), NULL, &options) == TESS_OK) ||
                   bench_fail("%s", tess_session_error(session)) > 0;
    tess_storing_free(storing);
    for (int64_t map = distinct; map < count && distinct > 0 && is_done; map++) {
        char keys[2][KEY_BYTES];
        is_done = bench_store_copy(key_of(keys[0], map % distinct), key_of(keys[1], map));
    }
    return is_done;
}

bool
bench_store_make_hdf5(int64_t count, int64_t side)
{
    struct tsi_error error;
    if (tsi_library_load(&writing_library, &error) != TESS_OK ||
        tsi_hdf5_enter(NULL, &error) != TESS_OK) {
        return bench_fail("%s", error.text) > 0;
    }
    const hid_t file = writing.H5Fcreate(bench_store_path("maps.h5"), 0, H5P_DEFAULT, H5P_DEFAULT);
    const hid_t space = tsi_hdf5.H5Screate_simple(
        3, (hsize_t[]){(hsize_t)count, (hsize_t)side, (hsize_t)side}, NULL);
    const hid_t creation = tsi_hdf5.H5Pcreate(*writing.H5P_CLS_DATASET_CREATE_ID_g);
    writing.H5Pset_chunk(creation, 3, (hsize_t[]){1, (hsize_t)side, (hsize_t)side});
    writing.H5Pset_shuffle(creation);
    writing.H5Pset_deflate(creation, 1);
    const hid_t dataset = writing.H5Dcreate2(file, "maps", *writing.H5T_IEEE_F32LE_g, space,
                                             H5P_DEFAULT, creation, H5P_DEFAULT);
    bool is_done = true;
    for (int64_t map = 0; map < count && is_done; map++) {
        char key[KEY_BYTES];
        struct tsi_get get;
        is_done = read_file(key_of(key, map), &get) &&
                  writing.H5Dwrite_chunk(dataset, H5P_DEFAULT, 0, (hsize_t[]){(hsize_t)map, 0, 0},
                                         get.bytes, get.into) >= 0;
        tsi_free(get.into);
    }
    tsi_hdf5_drop(dataset);
    tsi_hdf5_drop(creation);
    tsi_hdf5_drop(space);
    tsi_hdf5_drop(file);
    (void)tsi_hdf5_leave(TESS_OK, NULL);
    return is_done || bench_fail("cannot write maps.h5") > 0;
}

static int
evict(const char *path, const struct stat *info, int kind)
{
    const int file = kind == FTW_F ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file >= 0) {
        tsi_uncached_let_go(file, 0, (uint64_t)info->st_size + TSI_UNCACHED_STEP);
        close(file);
    }
    return 0;
}

void
bench_store_evict(void)
{
    (void)ftw(bench_store_path(""), evict, 8);
}
