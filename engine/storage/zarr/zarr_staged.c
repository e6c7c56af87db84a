// SPDX-License-Identifier: Apache-2.0
//
// Each key of the new array either gets its staged object or is removed. A listing says which, and
// without one, every key is requested. A staged array loses its document first when it is deleted,
// so if that is still there at the end, no chunk was taken for missing by mistake.

#include "engine/storage/zarr/zarr_staged.h"

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/map.h"
#include "engine/base/saturate.h"
#include "engine/storage/backend/copying.h"
#include "engine/storage/backend/survey.h"
#include "engine/storage/zarr/zarr_strings.h"

struct installer {
    const struct tsi_zarr_staged *staged;
    struct tsi_copying copying;
    struct tsi_map sizes; // of the listed objects, by the checksums of their keys
    bool is_out_of_memory;
    uint64_t usual_bytes; // of an object that is not listed
};

static void
note_object(void *context, const struct tsi_object_facts *facts)
{
    struct installer *installer = context;
    const uint64_t mark = tsi_checksum(facts->key, strlen(facts->key));
    installer->is_out_of_memory |= !tsi_map_put(&installer->sizes, mark, facts->bytes);
}

static const uint64_t *
listed_size(const struct installer *installer, const char *key)
{
    return tsi_map_get(&installer->sizes, tsi_checksum(key, strlen(key)));
}

static tess_status
install_batch(void *context, const char *const *keys, int count, struct tsi_error *error)
{
    struct installer *installer = context;
    const struct tsi_objects *array = installer->staged->array;
    struct tsi_copy copies[TSI_OBJECTS_GETS_MAX];
    const char *missing[TSI_OBJECTS_GETS_MAX];
    int copy_count = 0;
    int missing_count = 0;
    for (int i = 0; i < count; i++) {
        const uint64_t *bytes = installer->copying.is_listed ? listed_size(installer, keys[i])
                                                             : &installer->usual_bytes;
        if (bytes != NULL) {
            copies[copy_count++] = (struct tsi_copy){keys[i], *bytes};
        } else {
            missing[missing_count++] = keys[i];
        }
    }
    tess_status status = tsi_claim_renew(installer->staged->claim, error);
    status = status == TESS_OK
                 ? tsi_backend_of(array->location)->remove(array, missing, missing_count, error)
                 : status;
    return status == TESS_OK ? tsi_copying_run(&installer->copying, copies, copy_count, error)
                             : status;
}

static tess_status
check_staged(const struct installer *installer, struct tsi_error *error)
{
    const struct tsi_objects *from = &installer->copying.from;
    struct tsi_zarr_node node = {0};
    tess_status status = tsi_zarr_fetch(from, from->prefix, &node, error);
    if (status == TESS_OK && !node.is_array) {
        status =
            tsi_error_set(error, TESS_EIO, "'/%s' was deleted before it was copied", from->prefix);
    }
    tsi_zarr_node_fini(&node);
    return status;
}

static tess_status
install(struct installer *installer, const struct tsi_layout *layout, struct tsi_error *error)
{
    const struct tsi_zarr_staged *staged = installer->staged;
    const struct tsi_surveyor surveyor = {note_object, installer};
    installer->copying.is_listed =
        tsi_survey_folder(&installer->copying.from, "", surveyor, NULL) == TESS_OK &&
        !installer->is_out_of_memory &&
        listed_size(installer, tsi_zarr_document_key(staged->node)) != NULL;
    installer->usual_bytes = layout->item_bytes;
    for (int a = 0; a < layout->shape.ndim; a++) {
        installer->usual_bytes =
            tsi_saturate_multiply(installer->usual_bytes, (uint64_t)layout->object[a]);
    }
    tess_status status =
        tsi_zarr_remove_contents(staged->array, staged->old, layout, staged->claim, error);
    status = status == TESS_OK ? tsi_zarr_visit_keys(layout, NULL, install_batch, installer, error)
                               : status;
    return status == TESS_OK ? check_staged(installer, error) : status;
}

tess_status
tsi_zarr_staged_install(const struct tsi_zarr_staged *staged, struct tsi_error *error)
{
    char folder[TSI_PATH_MAX];
    struct installer installer = {.staged = staged,
                                  .copying = {.from = *staged->array, .to = *staged->array}};
    struct tsi_entry *entry = tsi_entry_new();
    if (entry == NULL) {
        return tsi_entry_no_memory(error);
    }
    installer.copying.from.prefix = folder;
    tsi_zarr_strings_parse_keys(staged->node, entry);
    entry->layout.write_id = staged->write_id;
    tess_status status = entry->refusal.status == TESS_OK
                             ? tsi_disk_join(folder, staged->array->prefix, staged->folder, error)
                             : tsi_error_copy(error, &entry->refusal);
    status = status == TESS_OK ? install(&installer, &entry->layout, error) : status;
    tsi_map_fini(&installer.sizes);
    tess_entry_free((tess_entry *)entry);
    return status;
}
