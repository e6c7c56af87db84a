// SPDX-License-Identifier: Apache-2.0
//
// The public calls that read text from a dataset and write it to Zarr. They run no tasks.

#include "engine/ops/io/text.h"

#include "engine/ops/io/store.h"
#include "engine/storage/zarr/zarr_strings.h"

struct tsi_entry *
tsi_text_read_variable(const tess_session *session, const tess_dataset *dataset, const char *name,
                       struct tsi_error *error)
{
    struct tsi_entry *entry = NULL;
    tsi_store_watch(session);
    const tess_status status = tsi_dataset_inspect(dataset, name, &entry, error);
    tsi_store_watch(NULL);
    if (status == TESS_OK && entry->details.strings != NULL &&
        entry->refusal.status == TESS_EDTYPE) {
        return entry;
    }
    if (status == TESS_OK) {
        *error = entry->refusal;
        if (error->status == TESS_OK) {
            tsi_error_set(error, TESS_EDTYPE, "it is not a variable of text");
        }
        tsi_error_prefix(error, "%s, /%s", dataset->path, name != NULL ? name : "");
    }
    tess_entry_free((tess_entry *)entry);
    return NULL;
}

tess_status(tess_dataset_strings)(tess_session *session, const tess_dataset *dataset,
                                  const char *name, tess_strings **strings)
{
    struct tsi_error error;
    struct tsi_entry *entry = NULL;
    if (strings != NULL) {
        *strings = NULL;
    }
    if (dataset != NULL && strings != NULL) {
        entry = tsi_text_read_variable(session, dataset, name, &error);
    } else {
        tsi_error_set(&error, TESS_EINVAL, "the dataset or the output pointer is NULL");
    }
    if (entry == NULL) {
        return tsi_store_report(session, "dataset_strings", error.status, &error);
    }
    *strings = entry->details.strings;
    entry->details.strings = NULL;
    tess_entry_free(&entry->told);
    return TESS_OK;
}

static tess_status
store(const tess_strings *strings, const char *location, const char *name,
      const tess_store_options *options, struct tsi_error *error)
{
    if (options->mode > TESS_STORE_REPLACE || options->resume || options->time_type != NULL) {
        return tsi_error_set(
            error, TESS_EINVAL,
            "regions, appends, `resume` and `time_type` are not supported for text");
    }
    tess_storing *storing = tsi_calloc(1, sizeof *storing);
    if (storing == NULL) {
        return tsi_entry_no_memory(error);
    }
    tess_status status = tsi_storing_open(storing, location, name, options, true, error);
    status = status == TESS_OK ? tsi_zarr_strings_write(storing, strings, options, error) : status;
    if (status != TESS_OK && storing->root[0] != '\0') {
        tsi_error_prefix(error, "%s, /%s", storing->zip[0] != '\0' ? storing->zip : storing->root,
                         storing->name);
    }
    tess_storing_free(storing);
    return status;
}

tess_status(tess_store_strings)(tess_session *session, const tess_strings *strings,
                                const char *location, const char *name,
                                const tess_store_options *options)
{
    tess_store_options own = {0};
    struct tsi_error error;
    tess_status status = tsi_store_options(&own, sizeof own, options, &error);
    status = status == TESS_OK
                 ? tsi_strings_check(strings, own.like, own.dimensions != NULL, &error)
                 : status;
    tsi_store_watch_write(session);
    status = status == TESS_OK ? store(strings, location, name, &own, &error) : status;
    tsi_store_watch(NULL);
    return tsi_store_report(session, "store_strings", status, &error);
}
