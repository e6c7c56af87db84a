// SPDX-License-Identifier: Apache-2.0
//
// Undecoded objects of a store. They come through the same backends as the chunks of tasks, with
// the same keys, retries and errors.

#include "engine/ops/io/store.h"
#include "engine/storage/dataset.h"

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
fetch(const tess_dataset *dataset, struct tsi_get *get, struct tsi_error *error)
{
    struct tsi_objects objects = {.location = &dataset->location, .prefix = ""};
    const struct tsi_get request = *get;
    tess_status status = tsi_objects_open(&objects, error);
    objects.prefix = dataset->folder;
    status = status == TESS_OK ? tsi_objects_get(&objects, get, 1, error) : status;
    if (status == TESS_OK && get->is_missing && dataset->folder[0] != '\0') {
        tsi_free(get->into);
        *get = request;
        objects.prefix = "";
        status = tsi_objects_get(&objects, get, 1, error);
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
    tess_status status = tsi_disk_join(whole, dataset->inner, key, error);
    status = status == TESS_OK ? tsi_dataset_name(plain, whole, error) : status;
    status = status == TESS_OK ? fetch(dataset, &get, error) : status;
    if (status == TESS_OK && !get.is_missing) {
        *object = tsi_alloc(sizeof **object);
        if (*object != NULL) {
            **object = (tess_object){get.into, get.bytes};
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
        status = tsi_error_set(&error, TESS_EINVAL, "the dataset, the key or the place is NULL");
    } else if (offset < -1 || offset > INT64_MAX - OBJECT_BYTES_MAX || bytes < -1 || bytes == 0 ||
               bytes > OBJECT_BYTES_MAX) {
        status = tsi_error_set(&error, TESS_EINVAL, "%lld bytes at %lld are no range of an object",
                               (long long)bytes, (long long)offset);
    } else {
        status = read_object(dataset, key, offset, bytes, object, &error);
    }
    return tsi_store_report(session, "read", status, &error);
}
