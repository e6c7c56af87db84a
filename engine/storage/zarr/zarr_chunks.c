// SPDX-License-Identifier: Apache-2.0
//
// What belongs to an array of Zarr: which files may be deleted with it, and which keys it has on a
// server.

#include <stdlib.h>
#include <string.h>

#include "engine/storage/backend/claim.h"
#include "engine/storage/backend/tree.h"
#include "engine/storage/zarr/zarr.h"
#include "engine/storage/zarr/zarr_record.h"
#include "engine/storage/zarr/zarr_strings.h"

#define DIGITS "0123456789"

// The number of indices in a key such as "c/0/1" or "0.1", or in the beginning of one; or −1.
static int
count_indices(const char *key, enum tsi_layout_keys keys)
{
    int count = 0;
    if (keys == TSI_KEYS_C && *key++ != 'c') {
        return -1;
    }
    for (; *key != '\0'; count++) {
        const bool is_first = count == 0 && keys != TSI_KEYS_C;
        if ((!is_first && strchr("./", *key++) == NULL) || strspn(key, DIGITS) == 0) {
            return -1;
        }
        key += strspn(key, DIGITS);
    }
    return count;
}

// The keys of an array. An array whose elements have no dtype here has them too.
struct naming {
    enum tsi_layout_keys keys;
    int index_count;
};

static struct naming
naming_of(const struct tsi_zarr_node *node)
{
    json_t *unused = NULL;
    const char *encoding =
        tsi_zarr_named(json_object_get(node->document, "chunk_key_encoding"), &unused);
    const int ndim = (int)json_array_size(json_object_get(node->document, "shape"));
    return node->format == 3 && strcmp(encoding, "v2") != 0
               ? (struct naming){TSI_KEYS_C, ndim}
               : (struct naming){TSI_KEYS_PLAIN, ndim > 0 ? ndim : 1};
}

static bool
is_metadata(const char *key)
{
    static const char *const names[] = {"zarr.json",  ".zarray",   ".zattrs",
                                        ".zmetadata", ".nczarray", ".nczattr"};
    bool is = false;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        is |= strcmp(key, names[i]) == 0;
    }
    return is;
}

static bool
is_litter(const char *name)
{
    const char *dot = strrchr(name, '.');
    return strcmp(name, ".DS_Store") == 0 || tsi_tree_is_deleted(name) ||
           strcmp(name, TSI_ZARR_RECORD_UNFINISHED) == 0 ||
           strcmp(name, TSI_ZARR_RECORD_FINISHED) == 0 ||
           strcmp(name, TSI_ZARR_RECORD_READS) == 0 ||
           (dot != NULL && strcmp(dot, TSI_DISK_TEMPORARY_END) == 0);
}

// Checks what is at `path`, whose key begins at its character `skipped`.
static tess_status
check_tree(const char *path, size_t skipped, struct naming naming, struct tsi_error *error)
{
    const char *key = strlen(path) > skipped ? path + skipped : "";
    struct stat info;
    if (is_metadata(key) || lstat(path, &info) != 0) {
        return TESS_OK;
    }
    const int count = key[0] != '\0' ? count_indices(key, naming.keys) : 0;
    if (count < 0 || (S_ISREG(info.st_mode) && count != naming.index_count)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "%s is not part of the array and would be deleted; move it away",
                             path);
    }
    struct tsi_arena arena = {0};
    struct tsi_names names = {.arena = &arena};
    tess_status status = S_ISDIR(info.st_mode) ? tsi_disk_list(path, &names, error) : TESS_OK;
    for (size_t i = 0; i < names.list.count && status == TESS_OK; i++) {
        char inner[TSI_PATH_MAX];
        status = tsi_disk_join(inner, path, names.list.items[i], error);
        status = status == TESS_OK && !is_litter(names.list.items[i])
                     ? check_tree(inner, skipped, naming, error)
                     : status;
    }
    tsi_vec_fini(&names.list);
    tsi_arena_fini(&arena);
    return status;
}

tess_status
tsi_zarr_check_files(const char *path, const struct tsi_zarr_node *node, struct tsi_error *error)
{
    return check_tree(path, strlen(path) + 1, naming_of(node), error);
}

tess_status
tsi_zarr_make_room(const char *path, const struct tsi_zarr_node *node, bool removes,
                   struct tsi_error *error)
{
    const struct naming naming = naming_of(node);
    struct tsi_arena arena = {0};
    struct tsi_names names = {.arena = &arena};
    tess_status status = tsi_disk_list(path, &names, error);
    for (size_t i = 0; i < names.list.count && status == TESS_OK; i++) {
        char inner[TSI_PATH_MAX];
        if (count_indices(names.list.items[i], naming.keys) < 0) {
            continue;
        }
        status = tsi_disk_join(inner, path, names.list.items[i], error);
        // A tree of "c/0/1" is what a killed writer left, but a file "2020" may be anything.
        if (status == TESS_OK && (naming.keys != TSI_KEYS_C || naming.index_count == 0 ||
                                  check_tree(inner, strlen(path) + 1, naming, NULL) != TESS_OK)) {
            status =
                tsi_error_set(error, TESS_EINVAL,
                              "%s would be taken for a chunk of the array; move it away", inner);
        }
        if (status == TESS_OK && removes) {
            tsi_tree_remove(inner);
        }
    }
    tsi_vec_fini(&names.list);
    tsi_arena_fini(&arena);
    return status;
}

// Whether the key that `layout` has for `place` is one of `other`.
static bool
is_key_of(const struct tsi_layout *other, const struct tsi_layout *layout, const int64_t *place)
{
    bool is = other != NULL && other->keys == layout->keys &&
              other->has_slashes == layout->has_slashes && other->shape.ndim == layout->shape.ndim;
    for (int a = 0; a < layout->shape.ndim && is; a++) {
        is = place[a] < tsi_layout_object_count(other, a);
    }
    return is;
}

static bool
next_place(const struct tsi_layout *layout, int64_t *place)
{
    for (int a = layout->shape.ndim - 1; a >= 0; a--) {
        if (++place[a] < tsi_layout_object_count(layout, a)) {
            return true;
        }
        place[a] = 0;
    }
    return false;
}

tess_status
tsi_zarr_visit_keys(const struct tsi_layout *layout, const struct tsi_layout *kept,
                    tsi_zarr_key_visitor *visit, void *context, struct tsi_error *error)
{
    char texts[TSI_OBJECTS_GETS_MAX][TSI_LAYOUT_KEY_MAX];
    const char *keys[TSI_OBJECTS_GETS_MAX];
    int64_t place[TESS_NDIM_MAX] = {0};
    tess_status status = TESS_OK;
    for (bool has_more = true; has_more && status == TESS_OK;) {
        int count = 0;
        for (; has_more && count < TSI_OBJECTS_GETS_MAX; has_more = next_place(layout, place)) {
            if (!is_key_of(kept, layout, place)) {
                tsi_layout_key(layout, place, texts[count]);
                keys[count] = texts[count];
                count++;
            }
        }
        status = visit(context, keys, count, error);
    }
    return status;
}

struct removal {
    const struct tsi_objects *objects;
    struct naming naming;
    const struct tsi_layout *kept;
    struct tsi_claim *claim;
};

static tess_status
remove_keys(void *context, const char *const *keys, int count, struct tsi_error *error)
{
    const struct removal *removal = context;
    const struct tsi_objects *objects = removal->objects;
    const tess_status status = tsi_claim_renew(removal->claim, error);
    return status == TESS_OK
               ? tsi_backend_of(objects->location)->remove(objects, keys, count, error)
               : status;
}

static bool
has_key(const struct tsi_layout *layout, const char *key)
{
    int64_t place[TESS_NDIM_MAX] = {0};
    char own[TSI_LAYOUT_KEY_MAX];
    const char *rest = key;
    for (int a = 0; a < layout->shape.ndim; a++) {
        char *end = NULL;
        place[a] = strtoll(rest + strcspn(rest, DIGITS), &end, 10);
        rest = end;
    }
    tsi_layout_key(layout, place, own);
    return strcmp(own, key) == 0 && is_key_of(layout, layout, place);
}

static bool
is_removed(const struct removal *removal, const char *key)
{
    const struct tsi_layout *kept = removal->kept;
    char own[TSI_ZARR_RECORD_KEY_MAX];
    if (strncmp(key, TSI_ZARR_RECORD_PREFIX, strlen(TSI_ZARR_RECORD_PREFIX)) == 0) {
        tsi_zarr_record_key(own, TSI_ZARR_RECORD_UNFINISHED, kept != NULL ? kept->write_id : 0, "");
        return strncmp(key, own, strlen(own)) != 0;
    }
    return count_indices(key, removal->naming.keys) == removal->naming.index_count &&
           (kept == NULL || !has_key(kept, key));
}

static tess_status
remove_listed(void *context, const struct tsi_names *listed, struct tsi_error *error)
{
    const struct removal *removal = context;
    const char *keys[TSI_OBJECTS_REMOVALS_MAX];
    tess_status status = TESS_OK;
    for (size_t i = 0; i < listed->list.count && status == TESS_OK;) {
        int count = 0;
        for (; i < listed->list.count && count < TSI_OBJECTS_REMOVALS_MAX; i++) {
            const char *key = listed->list.items[i];
            if (is_removed(removal, key)) {
                keys[count++] = key;
            }
        }
        status = remove_keys(context, keys, count, error);
    }
    return status;
}

static tess_status
remove_by_shape(struct removal *removal, const struct tsi_zarr_node *node, struct tsi_error *error)
{
    struct tsi_entry *entry = tsi_entry_new();
    if (entry == NULL) {
        return tsi_entry_no_memory(error);
    }
    tsi_zarr_strings_parse_keys(node, entry);
    const tess_status status =
        entry->refusal.status == TESS_OK
            ? tsi_zarr_visit_keys(&entry->layout, removal->kept, remove_keys, removal, error)
            : TESS_OK;
    tess_entry_free((tess_entry *)entry);
    return status;
}

// A listing also finds the chunks beyond the shape, and does not ask for those never written.
tess_status
tsi_zarr_remove_contents(const struct tsi_objects *array, const struct tsi_zarr_node *node,
                         const struct tsi_layout *kept, struct tsi_claim *claim,
                         struct tsi_error *error)
{
    const struct tsi_backend *backend = tsi_backend_of(array->location);
    struct removal removal = {array, naming_of(node), kept, claim};
    const tess_status status =
        node->format == 2 ? remove_keys(&removal, &(const char *){".zattrs"}, 1, error) : TESS_OK;
    if (status != TESS_OK || (backend->walk != NULL && tsi_objects_can_list(array) &&
                              backend->walk(array, "", remove_listed, &removal, NULL) == TESS_OK)) {
        return status;
    }
    return remove_by_shape(&removal, node, error);
}

tess_status
tsi_zarr_remove(const struct tsi_objects *objects, const char *name, struct tsi_error *error)
{
    struct tsi_objects array = *objects;
    struct tsi_zarr_node node = {0};
    array.prefix = name;
    tess_status status = tsi_zarr_fetch(objects, name, &node, error);
    if (status == TESS_OK && node.is_array) {
        status =
            tsi_objects_put(&array, tsi_zarr_document_key(&node), (struct tsi_span){0}, "", error);
        status =
            status == TESS_OK ? tsi_zarr_remove_contents(&array, &node, NULL, NULL, error) : status;
    }
    tsi_zarr_node_fini(&node);
    return status;
}
