// SPDX-License-Identifier: Apache-2.0
//
// Undecoded objects of a store. They come through the same backends as the chunks of tasks, with
// the same keys, retries and errors.

#include "engine/ops/io/store.h"
#include "engine/storage/dataset.h"
#include "engine/storage/ranges.h"

#define OBJECT_BYTES_MAX INT32_MAX

void
tess_object_free(tess_object *object)
{
    if (object != NULL) {
        tsi_free((void *)object->data);
        tsi_free(object);
    }
}

// The folder of a zip file may be left out of a key, as it may of a name.
static tess_status
fetch_of_zarr(const tess_dataset *dataset, struct tsi_objects *objects, struct tsi_get *get,
              struct tsi_error *error)
{
    const struct tsi_get request = *get;
    objects->prefix = dataset->folder;
    const tess_status status = tsi_objects_get(objects, get, 1, error);
    if (status != TESS_OK || !get->is_missing || dataset->folder[0] == '\0') {
        return status;
    }
    tsi_free(get->into);
    *get = request;
    objects->prefix = "";
    return tsi_objects_get(objects, get, 1, error);
}

// Short ranges are mostly metadata, which the cache of blocks may have already.
static tess_status
fetch_of_file(const struct tsi_objects *objects, struct tsi_get *get, int64_t *file_bytes,
              struct tsi_error *error)
{
    struct tsi_ranges ranges = tsi_ranges_of(objects);
    const int64_t size = *file_bytes = ranges.file.info.st_size;
    if (!get->is_range && size > OBJECT_BYTES_MAX) {
        return tsi_error_set(error, TESS_EINVAL, "the file has more than 2 GiB; read ranges of it");
    }
    const int64_t count = (int64_t)get->bytes < size ? (int64_t)get->bytes : size;
    get->offset = get->offset < 0 ? size - count : get->offset < size ? get->offset : size;
    get->bytes = (size_t)(count < size - get->offset ? count : size - get->offset);
    get->into = tsi_alloc(get->bytes + 1);
    const tess_status status =
        get->into == NULL ? tsi_entry_no_memory(error)
        : get->bytes <= TSI_RANGES_BLOCK_BYTES
            ? tsi_ranges_read(&ranges, (uint64_t)get->offset, get->bytes, get->into, error)
            : tsi_ranges_get(&ranges, get, 1, error);
    tsi_ranges_fini(&ranges);
    return status;
}

static tess_status
fetch(const tess_dataset *dataset, struct tsi_get *get, int64_t *file_bytes,
      struct tsi_error *error)
{
    struct tsi_objects objects = {.location = &dataset->location, .prefix = ""};
    tess_status status = tsi_objects_open(&objects, error);
    if (status == TESS_OK && !tsi_dataset_is_netcdf(dataset)) {
        status = fetch_of_zarr(dataset, &objects, get, error);
    } else if (status == TESS_OK) {
        get->is_missing = get->key[0] != '\0';
        status = get->is_missing ? TESS_OK : fetch_of_file(&objects, get, file_bytes, error);
    }
    tsi_objects_close(&objects);
    return status;
}

static tess_status
read_object(const tess_dataset *dataset, const char *key, int64_t offset, int64_t bytes,
            tess_object **object, struct tsi_error *error)
{
    char whole[TSI_PATH_MAX];
    char plain[TSI_PATH_MAX];
    struct tsi_get get = {.key = plain,
                          .is_range = bytes >= 0,
                          .offset = bytes >= 0 ? offset : 0,
                          .bytes = (size_t)(bytes >= 0 ? bytes : OBJECT_BYTES_MAX)};
    const char *folder = tsi_dataset_is_netcdf(dataset) ? "" : dataset->inner;
    int64_t file_bytes = 0;
    tess_status status = tsi_disk_join(whole, folder, key, error);
    status = status == TESS_OK ? tsi_dataset_name(plain, whole, error) : status;
    status = status == TESS_OK ? fetch(dataset, &get, &file_bytes, error) : status;
    if (status == TESS_OK && !get.is_missing) {
        *object = tsi_alloc(sizeof **object);
        if (*object != NULL) {
            **object = (tess_object){get.into, get.bytes, file_bytes};
            return TESS_OK;
        }
        status = tsi_entry_no_memory(error);
    }
    if (status != TESS_OK) {
        tsi_error_prefix(error, "%s", dataset->path);
    }
    tsi_free(get.into);
    return status;
}

tess_status(tess_dataset_read)(tess_session *session, const tess_dataset *dataset, const char *key,
                               int64_t offset, int64_t bytes, tess_object **object)
{
    struct tsi_error error;
    tess_status status = TESS_OK;
    if (object != NULL) {
        *object = NULL;
    }
    if (dataset == NULL || key == NULL || object == NULL) {
        status = tsi_error_set(&error, TESS_EINVAL,
                               "the dataset, the key or the output pointer is NULL");
    } else if (offset < -1 || offset > INT64_MAX - OBJECT_BYTES_MAX || bytes < -1 || bytes == 0 ||
               bytes > OBJECT_BYTES_MAX) {
        status = tsi_error_set(&error, TESS_EINVAL,
                               "%lld bytes at %lld are not a valid range of an object",
                               (long long)bytes, (long long)offset);
    } else {
        tsi_store_watch(session);
        status = read_object(dataset, key, offset, bytes, object, &error);
        tsi_store_watch(NULL);
    }
    return tsi_store_report(session, "read", status, &error);
}
