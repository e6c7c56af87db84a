// SPDX-License-Identifier: Apache-2.0
//
// Finding nodes. On a disk a node's own documents are the truth, since consolidated metadata may be
// out of date. Of a server, where each question takes long, consolidated metadata is asked first.

#include "engine/storage/zarr/zarr.h"

#include <stdio.h>
#include <string.h>

#include "engine/storage/zarr/zarr_record.h"

enum { DOCUMENT_3, ARRAY_2, GROUP_2, ATTRIBUTES_2, SUMMARY_2, KEY_COUNT };
static const char *const keys[KEY_COUNT] = {"zarr.json", ".zarray", ".zgroup", ".zattrs",
                                            ".zmetadata"};

void
tsi_zarr_node_fini(struct tsi_zarr_node *node)
{
    json_decref(node->document);
    json_decref(node->attributes);
    json_decref(node->summary);
    *node = (struct tsi_zarr_node){0};
}

const char *
tsi_zarr_document_key(const struct tsi_zarr_node *node)
{
    return keys[node->format == 3 ? DOCUMENT_3 : node->is_array ? ARRAY_2 : GROUP_2];
}

json_t *
tsi_zarr_consolidated(const struct tsi_zarr_node *node)
{
    json_t *all =
        json_object_get(node->format == 3 ? json_object_get(node->document, "consolidated_metadata")
                                          : node->summary,
                        "metadata");
    return json_is_object(all) && !node->ignores_consolidated ? all : NULL;
}

// The node of the documents that were found, which stay the caller's too.
static struct tsi_zarr_node
node_of(json_t *const found[KEY_COUNT])
{
    if (found[DOCUMENT_3] != NULL) {
        return (struct tsi_zarr_node){
            .format = 3,
            .is_array = strcmp(tsi_json_text(found[DOCUMENT_3], "node_type"), "group") != 0,
            .document = json_incref(found[DOCUMENT_3])};
    }
    json_t *document = found[ARRAY_2] != NULL ? found[ARRAY_2] : found[GROUP_2];
    return document == NULL ? (struct tsi_zarr_node){0}
                            : (struct tsi_zarr_node){2,
                                                     found[ARRAY_2] != NULL,
                                                     json_incref(document),
                                                     json_incref(found[ATTRIBUTES_2]),
                                                     json_incref(found[SUMMARY_2]),
                                                     false};
}

// Many web servers forbid all names that begin with a dot, which format 3 does not need.
static tess_status
get_documents(const struct tsi_objects *objects, struct tsi_get gets[KEY_COUNT],
              struct tsi_error *error)
{
    const tess_status status = tsi_objects_get(objects, gets, KEY_COUNT, error);
    if (status != TESS_EACCESS || !tsi_backend_of(objects->location)->is_remote) {
        return status;
    }
    for (int i = 0; i < KEY_COUNT; i++) {
        tsi_free(gets[i].into);
        gets[i] = (struct tsi_get){.key = keys[i], .bytes = TSI_JSON_BYTES_MAX, .is_missing = true};
    }
    const bool is_found = tsi_objects_get(objects, &gets[DOCUMENT_3], 1, NULL) == TESS_OK &&
                          !gets[DOCUMENT_3].is_missing;
    return is_found ? TESS_OK : status;
}

// Some writers store the absence of attributes so.
static bool
is_null(const struct tsi_get *get)
{
    json_t *value = get->bytes < 16
                        ? json_loadb((const char *)get->into, get->bytes, JSON_DECODE_ANY, NULL)
                        : NULL;
    const bool is = json_is_null(value);
    json_decref(value);
    return is;
}

tess_status
tsi_zarr_fetch(const struct tsi_objects *objects, const char *name, struct tsi_zarr_node *node,
               struct tsi_error *error)
{
    struct tsi_objects inside = *objects;
    struct tsi_get gets[KEY_COUNT];
    json_t *found[KEY_COUNT] = {NULL};
    inside.prefix = name;
    for (int i = 0; i < KEY_COUNT; i++) {
        gets[i] = (struct tsi_get){.key = keys[i], .bytes = TSI_JSON_BYTES_MAX};
    }
    tess_status status = get_documents(&inside, gets, error);
    for (int i = 0; i < KEY_COUNT && status == TESS_OK; i++) {
        status = gets[i].is_missing || (i == ATTRIBUTES_2 && is_null(&gets[i]))
                     ? TESS_OK
                     : tsi_json_parse((struct tsi_span){gets[i].into, gets[i].bytes}, keys[i],
                                      &found[i], error);
        // Consolidated metadata that is damaged counts as none, so that it can be made anew.
        status = i == SUMMARY_2 && status == TESS_EFORMAT ? TESS_OK : status;
    }
    if (status == TESS_OK) {
        *node = node_of(found);
    } else if (name[0] != '\0') {
        tsi_error_prefix(error, "%s", name);
    }
    for (int i = 0; i < KEY_COUNT; i++) {
        tsi_free(gets[i].into);
        json_decref(found[i]);
    }
    return status;
}

// The node as the root tells of it.
static struct tsi_zarr_node
recall(const struct tsi_zarr_node *root, const char *name)
{
    const json_t *all = tsi_zarr_consolidated(root);
    json_t *found[KEY_COUNT] = {root->format == 3 ? json_object_get(all, name) : NULL};
    if (name[0] == '\0') {
        return (struct tsi_zarr_node){root->format,
                                      root->is_array,
                                      json_incref(root->document),
                                      json_incref(root->attributes),
                                      NULL,
                                      false};
    }
    for (int i = ARRAY_2; i <= ATTRIBUTES_2 && root->format == 2; i++) {
        char key[TSI_PATH_MAX];
        found[i] =
            tsi_disk_join(key, name, keys[i], NULL) == TESS_OK ? json_object_get(all, key) : NULL;
    }
    return node_of(found);
}

static json_t *
attributes_of(const struct tsi_zarr_node *node)
{
    return node->format == 3 ? json_object_get(node->document, "attributes") : node->attributes;
}

static void
add_missing_attributes(struct tsi_zarr_node *node, const struct tsi_zarr_node *recalled)
{
    json_t *more = attributes_of(recalled);
    if (recalled->format != node->format || !json_is_object(more)) {
        return;
    }
    if (json_is_object(attributes_of(node))) {
        (void)json_object_update_missing(attributes_of(node), more);
    } else if (node->format == 3) {
        (void)json_object_set(node->document, "attributes", more);
    } else {
        json_decref(node->attributes);
        node->attributes = json_incref(more);
    }
}

// Returns whether there is a group at `path`.
static bool
complete_from(const struct tsi_objects *objects, const char *path, const char *name,
              struct tsi_zarr_node *node)
{
    struct tsi_location location = *objects->location;
    location.path = path;
    location.state = (struct tsi_file_state){};
    struct tsi_objects around = {
        .location = &location, .prefix = "", .access = objects->access, .task = objects->task};
    struct tsi_zarr_node group = {};
    const bool is_group = tsi_objects_open(&around, nullptr) == TESS_OK &&
                          tsi_zarr_fetch(&around, "", &group, nullptr) == TESS_OK &&
                          group.format != 0;
    struct tsi_zarr_node recalled = recall(&group, name);
    add_missing_attributes(node, &recalled);
    tsi_zarr_node_fini(&recalled);
    tsi_zarr_node_fini(&group);
    tsi_objects_close(&around);
    return is_group;
}

void
tsi_zarr_complete(const struct tsi_objects *objects, struct tsi_zarr_node *node)
{
    const char *whole = objects->location->path;
    char path[TSI_PATH_MAX];
    snprintf(path, sizeof path, "%s", whole);
    // Two slashes precede the host or the bucket of a URL.
    for (char *end; (end = strrchr(path, '/')) != nullptr && end > path && end[-1] != '/';) {
        *end = '\0';
        if (!complete_from(objects, path, whole + (end - path) + 1, node)) {
            return;
        }
    }
}

// Adds the members of what `group` calls `name`, by its consolidated metadata.
static tess_status
list_recalled(const struct tsi_zarr_node *group, const char *name, struct tsi_names *members,
              struct tsi_error *error)
{
    json_t *all = tsi_zarr_consolidated(group);
    const size_t length = strlen(name);
    tess_status status = TESS_OK;
    for (void *at = json_object_iter(all); at != NULL && status == TESS_OK;
         at = json_object_iter_next(all, at)) {
        const char *key = json_object_iter_key(at);
        if (length == 0 || (strncmp(key, name, length) == 0 && key[length] == '/')) {
            key += length > 0 ? length + 1 : 0;
            const size_t count = strcspn(key, "/");
            status = count > 0 && (group->format == 3 || key[count] == '/')
                         ? tsi_names_add(members, key, count, error)
                         : TESS_OK;
        }
    }
    return status;
}

// Whether `member` of the group `name` has a document, be it one that cannot be read.
static bool
is_node(const struct tsi_objects *objects, const char *name, const char *member)
{
    char path[TSI_PATH_MAX];
    struct tsi_zarr_node node = {0};
    const bool is = tsi_disk_join(path, name, member, NULL) != TESS_OK ||
                    tsi_zarr_fetch(objects, path, &node, NULL) != TESS_OK || node.format != 0;
    tsi_zarr_node_fini(&node);
    return is;
}

// Keeps the members that have a document of `format`. A server is asked about many at once.
static tess_status
keep_remote_nodes(const struct tsi_objects *group, int format, struct tsi_names *members,
                  struct tsi_error *error)
{
    const int first_key = format == 3 ? DOCUMENT_3 : ARRAY_2;
    const size_t each = format == 3 ? 1 : 2;
    const size_t all = members->list.count * each;
    const char **names = members->list.items;
    struct tsi_arena arena = {0};
    tess_status status = TESS_OK;
    size_t kept = 0;
    for (size_t first = 0; first < all && status == TESS_OK; first += TSI_OBJECTS_GETS_MAX) {
        struct tsi_get gets[TSI_OBJECTS_GETS_MAX];
        size_t count = 0;
        for (; count < TSI_OBJECTS_GETS_MAX && first + count < all; count++) {
            const char *key = tsi_arena_printf(&arena, "%s/%s", names[(first + count) / each],
                                               keys[first_key + (int)(count % each)]);
            gets[count] = (struct tsi_get){.key = key, .bytes = TSI_JSON_BYTES_MAX};
            status = key != NULL ? status : tsi_entry_no_memory(error);
        }
        status = status == TESS_OK ? tsi_objects_get(group, gets, (int)count, error) : status;
        for (size_t i = 0; i < count; i++) {
            if (i % each == 0 && !(gets[i].is_missing && gets[i + each - 1].is_missing)) {
                names[kept++] = names[(first + i) / each];
            }
            tsi_free(gets[i].into);
        }
    }
    members->list.count = kept;
    tsi_arena_fini(&arena);
    return status;
}

// A group that cannot be listed is refused, but its members can still be opened by name.
static tess_status
list_remote(const struct tsi_objects *objects, const struct tsi_zarr_node *root,
            const struct tsi_zarr_node *group, const char *name, struct tsi_entry *entry,
            struct tsi_error *error)
{
    const bool root_knows = tsi_zarr_consolidated(root) != NULL;
    if (root_knows || tsi_zarr_consolidated(group) != NULL) {
        return list_recalled(root_knows ? root : group, root_knows ? name : "", &entry->members,
                             error);
    }
    struct tsi_objects inside = *objects;
    struct tsi_error cause;
    inside.prefix = name;
    tess_status status =
        tsi_objects_can_list(objects)
            ? tsi_objects_list(objects, name, &entry->members, &cause)
            : tsi_error_set(&cause, TESS_EFORMAT, "the server is not an object store");
    tsi_names_sort(&entry->members);
    status = status == TESS_OK ? keep_remote_nodes(&inside, group->format, &entry->members, &cause)
                               : status;
    if (status != TESS_OK) {
        entry->members.list.count = 0;
        tsi_error_set(&entry->refusal, TESS_EFORMAT,
                      "the group has no consolidated metadata and cannot be listed: %s",
                      cause.text);
    }
    return status == TESS_ENOMEM ? tsi_entry_no_memory(error) : TESS_OK;
}

static tess_status
list_members(const struct tsi_objects *objects, const struct tsi_zarr_node *root,
             const struct tsi_zarr_node *group, const char *name, struct tsi_entry *entry,
             struct tsi_error *error)
{
    struct tsi_names *members = &entry->members;
    if (tsi_backend_of(objects->location)->is_remote) {
        return list_remote(objects, root, group, name, entry, error);
    }
    const tess_status status = tsi_objects_list(objects, name, members, error);
    size_t kept = 0;
    for (size_t i = 0; i < members->list.count; i++) {
        if (is_node(objects, name, members->list.items[i])) {
            members->list.items[kept++] = members->list.items[i];
        }
    }
    members->list.count = kept;
    return status;
}

tess_status
tsi_zarr_place(const struct tsi_objects *objects, const char *name, struct tsi_entry *entry,
               struct tsi_error *error)
{
    const struct tsi_backend *backend = tsi_backend_of(objects->location);
    struct tsi_location *location = &entry->layout.location;
    tess_status status = TESS_OK;
    *location = *objects->location;
    if (backend->descend != NULL) {
        status = backend->descend(objects, name, location, &entry->arena, error);
    } else {
        entry->layout.name = tsi_arena_strdup(&entry->arena, name);
    }
    return location->path != NULL && entry->layout.name != NULL ? status
                                                                : tsi_entry_no_memory(error);
}

// Before version 2.8 zarr-python wrote nested directories without saying so. All chunks of such an
// array would seem to be missing.
void
tsi_zarr_check_separator(struct tsi_entry *entry)
{
    const struct tsi_layout *layout = &entry->layout;
    char path[TSI_PATH_MAX];
    struct stat info;
    if (entry->refusal.status == TESS_OK && tsi_backend_of(&layout->location)->has_files &&
        layout->keys == TSI_KEYS_PLAIN && !layout->has_slashes && layout->shape.ndim > 1 &&
        tsi_disk_join(path, layout->location.path, "0", NULL) == TESS_OK &&
        stat(path, &info) == 0 && S_ISDIR(info.st_mode)) {
        tsi_error_set(&entry->refusal, TESS_EFORMAT,
                      "its chunks are in directories, but its 'dimension_separator' is not \"/\"");
    }
}

tess_status
tsi_zarr_describe(const struct tsi_objects *objects, const struct tsi_zarr_node *root,
                  const char *name, struct tsi_entry *entry, struct tsi_error *error)
{
    struct tsi_zarr_node node = tsi_backend_of(objects->location)->is_remote
                                    ? recall(root, name)
                                    : (struct tsi_zarr_node){0};
    // Arrays that consolidated metadata describes cost no request, so only their groups are asked.
    const bool is_asked = node.format == 0 || name[0] == '\0' || !node.is_array;
    tess_status status = node.format == 0 ? tsi_zarr_fetch(objects, name, &node, error) : TESS_OK;
    node.ignores_consolidated = root->ignores_consolidated;
    if (status == TESS_OK && is_asked) {
        entry->unfinished = tsi_zarr_record_describe(objects, name, &entry->arena);
    }
    if (status == TESS_OK && node.format == 0 && entry->unfinished != NULL) {
        return tsi_error_set(error, TESS_EINVAL, "there is no array '/%s' yet: %s", name,
                             entry->unfinished);
    }
    if (status == TESS_OK && node.format == 0) {
        const bool has_root = root->format != 0 || !tsi_backend_of(objects->location)->is_remote;
        return name[0] != '\0' && has_root
                   ? tsi_entry_not_found(name, error)
                   : tsi_error_set(
                         error, TESS_EINVAL,
                         "there is no %sarray or group '%s': no zarr.json, .zarray or .zgroup",
                         has_root ? "" : "HDF5 or NetCDF file, and no ",
                         name[0] != '\0' ? name : "/");
    }
    if (status == TESS_OK) {
        tsi_zarr_parse(&node, entry);
        status = node.is_array ? tsi_zarr_place(objects, name, entry, error)
                               : list_members(objects, root, &node, name, entry, error);
    }
    if (status == TESS_OK && node.is_array) {
        tsi_zarr_check_separator(entry);
    }
    if (status == TESS_OK && entry->refusal.status == TESS_EDTYPE) {
        status = tsi_zarr_text(objects, name, &node, entry, error);
    }
    tsi_zarr_node_fini(&node);
    return status;
}

tess_status
tsi_zarr_node_of_text(const char *text, struct tsi_zarr_node *node, struct tsi_error *error)
{
    const struct tsi_span span = {(const unsigned char *)text, strlen(text)};
    const tess_status status = tsi_json_parse(span, "the metadata", &node->document, error);
    node->is_array = true;
    node->format = json_integer_value(json_object_get(node->document, "zarr_format")) == 2 ? 2 : 3;
    if (node->format == 2) {
        node->attributes = json_incref(json_object_get(node->document, "attributes"));
    }
    return status;
}

tess_status
tsi_zarr_describe_given(const struct tsi_objects *objects, const struct tsi_zarr_node *node,
                        const char *name, struct tsi_entry *entry, struct tsi_error *error)
{
    tsi_zarr_parse(node, entry);
    const tess_status status = tsi_zarr_place(objects, name, entry, error);
    if (status == TESS_OK) {
        tsi_zarr_check_separator(entry);
    }
    return status;
}
