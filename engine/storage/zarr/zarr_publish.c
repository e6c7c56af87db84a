// SPDX-License-Identifier: Apache-2.0
//
// Writing documents. Consolidated metadata is changed line by line, after the node that it tells
// of, so it needs no listing and never tells of more than is there. A group is held while it is
// changed, so writers of different arrays keep each other's lines.

#include <stdio.h>
#include <string.h>

#include "engine/storage/zarr/zarr.h"
#include "engine/storage/zarr/zarr_order.h"

// Links may make a ring of directories.
#define DEPTH_MAX 32

// Does nothing without a document. `hold` is NULL, or that of a document of the same node.
static tess_status
put_document(const struct tsi_objects *objects, const char *name, const char *key,
             const json_t *document, struct tsi_hold *hold, struct tsi_error *error)
{
    if (document == NULL) {
        return TESS_OK;
    }
    struct tsi_objects inside = *objects;
    struct tsi_arena arena = {0};
    const char *text = tsi_json_print(&arena, document);
    inside.prefix = name;
    const struct tsi_span content = {(const unsigned char *)text, text != NULL ? strlen(text) : 0};
    const tess_status status = text == NULL   ? tsi_entry_no_memory(error)
                               : hold == NULL ? tsi_objects_put(&inside, key, content, "", error)
                               : strcmp(hold->key, key) == 0
                                   ? tsi_hold_put(hold, content, error)
                                   : tsi_hold_put_beside(hold, key, content, error);
    tsi_arena_fini(&arena);
    return status;
}

// Sets or, without a document, removes a line.
static bool
set_line(json_t *all, const char *name, const char *key, json_t *document)
{
    char path[TSI_PATH_MAX];
    if (tsi_disk_join(path, name, key, NULL) != TESS_OK) {
        return false;
    }
    if (document == NULL) {
        json_object_del(all, path);
        return true;
    }
    return json_object_set(all, path, document) == 0;
}

static json_t *
empty_summary_3(void)
{
    return json_pack("{ss sb s{}}", "kind", "inline", "must_understand", false, "metadata");
}

// Makes the consolidated `group` tell of `node`, which it calls `name`.
static tess_status
set_lines(const struct tsi_zarr_node *group, const char *name, const struct tsi_zarr_node *node,
          struct tsi_error *error)
{
    json_t *all = tsi_zarr_consolidated(group);
    bool is_set = false;
    if (group->format == 2) {
        is_set = set_line(all, name, ".zarray", node->is_array ? node->document : NULL) &&
                 set_line(all, name, ".zgroup", node->is_array ? NULL : node->document) &&
                 set_line(all, name, ".zattrs", node->attributes);
    } else if (node->is_array || node->document == NULL) {
        is_set = set_line(all, name, "", node->document);
    } else {
        // What is below an inner group has lines of its own.
        json_t *inner = json_copy(node->document);
        is_set = json_object_set_new(inner, "consolidated_metadata", empty_summary_3()) == 0 &&
                 set_line(all, name, "", inner);
        json_decref(inner);
    }
    return is_set ? TESS_OK : tsi_entry_no_memory(error);
}

tess_status
tsi_zarr_put(const struct tsi_objects *objects, const char *name, const struct tsi_zarr_node *node,
             struct tsi_hold *hold, struct tsi_error *error)
{
    const tess_status status =
        put_document(objects, name, ".zattrs", node->attributes, hold, error);
    return status == TESS_OK ? put_document(objects, name, tsi_zarr_document_key(node),
                                            node->document, hold, error)
                             : status;
}

// A change of a group that is there.
struct change {
    const struct tsi_objects *objects;
    const char *group;
    int format;
    tess_status (*apply)(const struct change *change, struct tsi_zarr_node *group, bool *is_changed,
                         struct tsi_error *error);
    const char *name;       // of a node below the group
    const char *rest;       // what the group calls it
    bool forgets;           // that node
    const char *attributes; // the group's new ones, or NULL
};

// In format 2 on a disk, the hold of .zgroup stands for all documents of the group.
static tess_status
put_changed(const struct change *change, const struct tsi_zarr_node *group, struct tsi_hold *hold,
            struct tsi_error *error)
{
    const struct tsi_objects *objects = change->objects;
    tess_status status = group->format == 2 && tsi_zarr_consolidated(group) != NULL
                             ? set_lines(group, "", group, error)
                             : TESS_OK;
    status = status == TESS_OK ? tsi_zarr_order_lines(group, error) : status;
    if (status == TESS_OK && group->format == 3) {
        return tsi_zarr_put(objects, change->group, group, hold, error);
    }
    if (status == TESS_OK && change->attributes != NULL) {
        status = put_document(objects, change->group, ".zattrs", group->attributes, hold, error);
    }
    return status == TESS_OK
               ? put_document(objects, change->group, ".zmetadata", group->summary, hold, error)
               : status;
}

static tess_status
change_group(const struct change *change, struct tsi_error *error)
{
    struct tsi_objects inside = *change->objects;
    const char *key = change->format == 3                          ? "zarr.json"
                      : tsi_backend_of(inside.location)->is_remote ? ".zmetadata"
                                                                   : ".zgroup";
    struct tsi_hold hold = {0};
    tess_status status = TESS_RUNNING;
    inside.prefix = change->group;
    while (status == TESS_RUNNING) {
        struct tsi_zarr_node group = {0};
        bool is_changed = false;
        status = tsi_hold_take(&hold, &inside, key, true, error);
        status = status == TESS_OK ? tsi_zarr_fetch(change->objects, change->group, &group, error)
                                   : status;
        if (status == TESS_OK && group.format == change->format && !group.is_array) {
            status = change->apply(change, &group, &is_changed, error);
        }
        status =
            status == TESS_OK && is_changed ? put_changed(change, &group, &hold, error) : status;
        tsi_hold_give(&hold);
        tsi_zarr_node_fini(&group);
    }
    return status;
}

// Goes through the groups above `name`, from the root down. `*rest` begins as NULL, and is what
// `group` calls `name`.
static bool
next_above(const char *name, char group[TSI_PATH_MAX], const char **rest)
{
    const char *slash = *rest != NULL ? strchr(*rest, '/') : NULL;
    const bool is_there = *rest != NULL ? slash != NULL : name[0] != '\0';
    snprintf(group, TSI_PATH_MAX, "%.*s", slash != NULL ? (int)(slash - name) : 0, name);
    *rest = slash != NULL ? slash + 1 : name;
    return is_there;
}

// The node is read while the group is held, so the last writer tells of the last state.
static tess_status
tell_of_node(const struct change *change, struct tsi_zarr_node *group, bool *is_changed,
             struct tsi_error *error)
{
    struct tsi_zarr_node node = {0};
    if (tsi_zarr_consolidated(group) == NULL) {
        return TESS_OK;
    }
    tess_status status =
        change->forgets ? TESS_OK : tsi_zarr_fetch(change->objects, change->name, &node, error);
    *is_changed = node.format == 0 || node.format == group->format;
    status =
        status == TESS_OK && *is_changed ? set_lines(group, change->rest, &node, error) : status;
    tsi_zarr_node_fini(&node);
    return status;
}

tess_status
tsi_zarr_announce(const struct tsi_objects *objects, const char *name, int format, bool forgets,
                  struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    struct change change = {objects, path, format, tell_of_node, .name = name, .forgets = forgets};
    tess_status status = TESS_OK;
    while (status == TESS_OK && next_above(name, path, &change.rest)) {
        status = change_group(&change, error);
    }
    return status;
}

static tess_status
label(const struct change *change, struct tsi_zarr_node *group, bool *is_changed,
      struct tsi_error *error)
{
    *is_changed = true;
    return tsi_zarr_set_attributes(group, change->attributes, error);
}

tess_status
tsi_zarr_label_group(const struct tsi_objects *objects, const char *name, int format,
                     const char *attributes, struct tsi_error *error)
{
    const struct change change = {objects, name, format, label, .attributes = attributes};
    const tess_status status = change_group(&change, error);
    return status == TESS_OK ? tsi_zarr_announce(objects, name, format, false, error) : status;
}

// Gives a group consolidated metadata without lines.
static tess_status
clear_summary(struct tsi_zarr_node *group, struct tsi_error *error)
{
    if (group->format == 3) {
        json_object_set_new(group->document, "consolidated_metadata", empty_summary_3());
    } else {
        json_decref(group->summary);
        group->summary = json_pack("{si s{}}", "zarr_consolidated_format", 1, "metadata");
    }
    return tsi_zarr_consolidated(group) != NULL ? TESS_OK : tsi_entry_no_memory(error);
}

// Writes the documents of a new group, unless another writer has made it by now. A store that is
// begun on a server is consolidated, and in format 2 that comes first, so nobody misses it.
static tess_status
put_new_group(const struct tsi_objects *objects, const char *name, struct tsi_zarr_node *group,
              struct tsi_error *error)
{
    const bool is_consolidated = name[0] == '\0' && tsi_backend_of(objects->location)->is_remote;
    tess_status status = tsi_zarr_new(group, NULL, &(tess_store_options){0}, error);
    status = status == TESS_OK && is_consolidated ? clear_summary(group, error) : status;
    status =
        status == TESS_OK && group->summary != NULL ? set_lines(group, "", group, error) : status;
    const char *const keys[] = {".zattrs", ".zmetadata", tsi_zarr_document_key(group)};
    const json_t *const documents[] = {group->attributes, group->summary, group->document};
    struct tsi_objects inside = *objects;
    inside.prefix = name;
    for (size_t i = 0; i < sizeof keys / sizeof *keys && status == TESS_OK; i++) {
        struct tsi_hold hold = {0};
        for (bool is_due = documents[i] != NULL; is_due; is_due = status == TESS_RUNNING) {
            status = tsi_hold_take(&hold, &inside, keys[i], true, error);
            status = status == TESS_OK && hold.is_missing
                         ? put_document(objects, name, keys[i], documents[i], &hold, error)
                         : status;
            tsi_hold_give(&hold);
        }
    }
    return status;
}

static tess_status
find_group(const struct tsi_objects *objects, const char *name, bool makes, int *format,
           struct tsi_error *error)
{
    struct tsi_zarr_node group = {0};
    tess_status status = tsi_zarr_fetch(objects, name, &group, error);
    *format = *format != 0 ? *format : group.format;
    if (group.format != 0 && (group.is_array || group.format != *format)) {
        status =
            tsi_error_set(error, TESS_EINVAL, "'/%s' is not a group of format %d", name, *format);
    } else if (status == TESS_OK && group.format == 0 && makes) {
        group.format = *format;
        status = put_new_group(objects, name, &group, error);
        status = status == TESS_OK ? find_group(objects, name, false, format, error) : status;
        status =
            status == TESS_OK ? tsi_zarr_announce(objects, name, *format, false, error) : status;
    }
    tsi_zarr_node_fini(&group);
    return status;
}

tess_status
tsi_zarr_find_groups(const struct tsi_objects *objects, const char *name, bool with_last,
                     bool makes, int *format, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    tess_status status = TESS_OK;
    for (const char *rest = NULL; status == TESS_OK && next_above(name, path, &rest);) {
        status = find_group(objects, path, makes, format, error);
    }
    return status == TESS_OK && with_last ? find_group(objects, name, makes, format, error)
                                          : status;
}

// Gives `top` lines for all that is below `name`, whose first `skipped` characters name `top`.
static tess_status
gather(const struct tsi_objects *objects, const struct tsi_zarr_node *top, const char *name,
       size_t skipped, int depth, struct tsi_error *error)
{
    if (depth > DEPTH_MAX) {
        return tsi_error_set(error, TESS_ELIMIT, "groups are nested deeper than %d", DEPTH_MAX);
    }
    struct tsi_arena arena = {0};
    struct tsi_names members = {.arena = &arena};
    tess_status status = tsi_objects_list(objects, name, &members, error);
    tsi_names_sort(&members);
    for (size_t i = 0; i < members.list.count && status == TESS_OK; i++) {
        char path[TSI_PATH_MAX];
        struct tsi_zarr_node node = {0};
        status = tsi_disk_join(path, name, members.list.items[i], error);
        status = status == TESS_OK ? tsi_zarr_fetch(objects, path, &node, error) : status;
        if (node.format == top->format) {
            status = set_lines(top, path + skipped, &node, error);
            status = status == TESS_OK && !node.is_array
                         ? gather(objects, top, path, skipped, depth + 1, error)
                         : status;
        }
        tsi_zarr_node_fini(&node);
    }
    tsi_vec_fini(&members.list);
    tsi_arena_fini(&arena);
    return status;
}

static tess_status
gather_anew(const struct change *change, struct tsi_zarr_node *group, bool *is_changed,
            struct tsi_error *error)
{
    const char *name = change->group;
    const tess_status status = clear_summary(group, error);
    *is_changed = true;
    return status == TESS_OK
               ? gather(change->objects, group, name, strlen(name) + (name[0] != '\0'), 0, error)
               : status;
}

tess_status
tsi_zarr_consolidate(const struct tsi_objects *objects, const char *name, struct tsi_error *error)
{
    struct tsi_zarr_node group = {0};
    if (!tsi_objects_can_list(objects)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "a server that is not an object store cannot be listed");
    }
    tess_status status = tsi_zarr_fetch(objects, name, &group, error);
    if (status == TESS_OK && (group.format == 0 || group.is_array)) {
        status = tsi_error_set(error, TESS_EINVAL, "it is not a Zarr group");
    }
    const struct change change = {objects, name, group.format, gather_anew, .name = NULL};
    tsi_zarr_node_fini(&group);
    return status == TESS_OK ? change_group(&change, error) : status;
}
