// SPDX-License-Identifier: Apache-2.0
//
// Every way of writing has one step at which readers begin to see the new array:
//
// - new: its document is written, after all chunks;
// - replaced: its directory, which was filled under another name, is exchanged with the old one;
// - appended: its document gets the new shape; chunks at the old end kept what they had;
// - in a zip: the file is renamed, after it was unpacked, changed and packed beside itself.
//
// A region has no such step: each of its objects is the old or the new one.

#include "engine/format/storing.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/text.h"
#include "engine/store/zip.h"

static uint64_t
mark_of(const char *path)
{
    struct stat info;
    return stat(path, &info) == 0 ? tsi_file_state_of(&info).mark : 0;
}

static tess_status
stand_in_for_zip(struct tess_storing *storing, struct tsi_error *error)
{
    char directory[TSI_PATH_MAX];
    tess_status status = tsi_disk_temporary(directory, storing->root, error);
    if (status != TESS_OK) {
        return status;
    }
    memcpy(storing->zip, storing->root, sizeof storing->zip);
    memcpy(storing->root, directory, sizeof storing->root);
    storing->zip_mark = mark_of(storing->zip);
    status = tsi_disk_make(directory, false, error);
    return status == TESS_OK && storing->zip_mark != 0
               ? tsi_zip_unpack(storing->zip, directory, error)
               : status;
}

static bool
is_group(const char *path)
{
    const struct tsi_location location = {.path = path};
    struct tsi_objects objects = {.location = &location, .prefix = ""};
    struct tsi_zarr_node node = {0};
    const bool is = tsi_objects_open(&objects, NULL) == TESS_OK &&
                    tsi_zarr_fetch(&objects, "", &node, NULL) == TESS_OK && node.format != 0 &&
                    !node.is_array;
    tsi_zarr_node_fini(&node);
    tsi_objects_close(&objects);
    return is;
}

// A path may lead into a store, whose groups further up have consolidated metadata to be kept true.
static tess_status
climb_to_root(struct tess_storing *storing, struct tsi_error *error)
{
    char name[TSI_PATH_MAX];
    tess_status status = TESS_OK;
    for (char *slash; status == TESS_OK && (slash = strrchr(storing->root, '/')) != NULL;) {
        *slash = '\0';
        if (!is_group(storing->root)) {
            *slash = '/';
            break;
        }
        status = tsi_disk_join(name, slash + 1, storing->name, error);
        memcpy(storing->name, name, sizeof name);
    }
    return status;
}

static tess_status
open_on_disk(struct tess_storing *storing, bool makes, struct tsi_error *error)
{
    const char *dot = strrchr(storing->root, '.');
    struct stat info;
    const bool is_there = stat(storing->root, &info) == 0;
    if (dot != NULL && strcmp(dot, ".zip") == 0 && !(is_there && S_ISDIR(info.st_mode))) {
        return stand_in_for_zip(storing, error);
    }
    if (is_there && !S_ISDIR(info.st_mode)) {
        return tsi_error_set(error, TESS_EIO, "%s is no directory", storing->root);
    }
    const tess_status status = climb_to_root(storing, error);
    if (makes && !is_there && storing->name[0] == '\0') {
        memcpy(storing->scratch, storing->root, sizeof storing->scratch);
    }
    return status == TESS_OK && makes
               ? tsi_disk_make(storing->root, storing->location.is_durable, error)
               : status;
}

tess_status
tsi_storing_open(struct tess_storing *storing, const char *location, const char *name,
                 const tess_store_options *options, bool makes, struct tsi_error *error)
{
    if ((unsigned)options->mode > TESS_STORE_APPEND) {
        return tsi_error_set(error, TESS_EINVAL, "%d is no mode", (int)options->mode);
    }
    if (options->format != 0 && options->format != 2 && options->format != 3) {
        return tsi_error_set(error, TESS_EINVAL, "%d is no format of Zarr", options->format);
    }
    storing->mode = options->mode;
    storing->objects = (struct tsi_objects){.location = &storing->location, .prefix = ""};
    tess_status status = tsi_dataset_name(storing->name, name, error);
    status = status == TESS_OK ? tsi_dataset_locate(&storing->location, storing->root, location,
                                                    &options->server, options->s3, error)
                               : status;
    storing->location.is_durable = options->durable;
    if (status == TESS_OK && storing->location.medium != TSI_MEDIUM_HTTP) {
        status = open_on_disk(storing, makes, error);
    }
    status = status == TESS_OK ? tsi_objects_open(&storing->objects, error) : status;
    return status == TESS_OK
               ? tsi_zarr_fetch(&storing->objects, storing->name, &storing->old, error)
               : status;
}

static tess_status
parse_node(struct tess_storing *storing, struct tsi_error *error)
{
    tsi_zarr_parse(&storing->node, storing->entry);
    const struct tsi_error *refusal = &storing->entry->refusal;
    return refusal->status == TESS_OK ? TESS_OK
                                      : tsi_error_set(error, refusal->status, "%s", refusal->text);
}

// Makes the directory that the chunks of a new array go to.
static tess_status
make_directory(struct tess_storing *storing, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    char beside[TSI_PATH_MAX];
    struct stat info;
    tess_status status = TESS_OK;
    if (storing->old.format != 0) {
        // Seen from the old array, so that it is its neighbour also where a link leads to it.
        status = tsi_disk_temporary(beside, "../", error);
        status = status == TESS_OK ? tsi_disk_join(storing->fresh, storing->name, beside, error)
                                   : status;
    }
    const char *name = storing->old.format != 0 ? storing->fresh : storing->name;
    status = status == TESS_OK ? tsi_disk_join(path, storing->root, name, error) : status;
    if (status == TESS_OK && lstat(path, &info) != 0) {
        status = tsi_disk_make(path, storing->location.is_durable, error);
        memcpy(storing->scratch, path, sizeof path);
    }
    return status == TESS_OK ? tsi_zarr_place(&storing->objects, name, storing->entry, error)
                             : status;
}

static tess_status
prepare_new(struct tess_storing *storing, const struct tsi_zarr_draft *draft,
            const tess_store_options *options, struct tsi_error *error)
{
    const struct tsi_zarr_node *old = &storing->old;
    if (old->format != 0 && (!old->is_array || storing->mode == TESS_STORE_CREATE)) {
        return tsi_error_set(error, TESS_EINVAL, "there is %s '/%s' already",
                             old->is_array ? "an array" : "a group", storing->name);
    }
    int format = options->format;
    tess_status status =
        tsi_zarr_make_groups(&storing->objects, storing->name, false, &format, error);
    storing->node.format = format != 0 ? format : old->format != 0 ? old->format : 3;
    status = status == TESS_OK ? tsi_zarr_new(&storing->node, draft, options, error) : status;
    status = status == TESS_OK ? parse_node(storing, error) : status;
    if (status != TESS_OK) {
        return status;
    }
    return storing->location.medium == TSI_MEDIUM_HTTP
               ? tsi_zarr_place(&storing->objects, storing->name, storing->entry, error)
               : make_directory(storing, error);
}

// Finds where an array of `shape` goes, and lets the layout grow along `axis` unless that is −1.
static tess_status
find_start(struct tess_storing *storing, const tess_shape *shape, const int64_t *start, int axis,
           struct tsi_error *error)
{
    struct tsi_layout *layout = &storing->entry->layout;
    const tess_shape had = layout->shape;
    bool fits = shape->ndim == had.ndim;
    for (int a = 0; a < shape->ndim && fits; a++) {
        const int64_t first = storing->start[a] = axis < 0 ? start[a] : a == axis ? had.size[a] : 0;
        fits = first >= 0 &&
               shape->size[a] <= (a == axis ? TSI_RECIPE_SIZE_MAX : had.size[a]) - first &&
               (axis < 0 || a == axis || shape->size[a] == had.size[a]);
        const int64_t end = fits ? first + shape->size[a] : 0;
        layout->shape.size[a] = a == axis ? end : had.size[a];
        layout->may_merge |=
            first % layout->object[a] != 0 || (end % layout->object[a] != 0 && end < had.size[a]);
    }
    if (!fits) {
        char texts[3][TSI_SHAPE_TEXT_MAX];
        return tsi_error_set(error, TESS_ESHAPE, "%s does not fit the stored %s at %s",
                             tsi_text_shape(texts[0], shape->ndim, shape->size),
                             tsi_text_shape(texts[1], had.ndim, had.size),
                             axis < 0 ? tsi_text_shape(texts[2], had.ndim, start) : "its end");
    }
    json_t *sizes = json_object_get(storing->node.document, "shape");
    if (axis >= 0) {
        json_integer_set(json_array_get(sizes, (size_t)axis), layout->shape.size[axis]);
    }
    return TESS_OK;
}

static tess_status
prepare_change(struct tess_storing *storing, const struct tsi_zarr_draft *draft,
               const tess_store_options *options, struct tsi_error *error)
{
    const struct tsi_layout *layout = &storing->entry->layout;
    if (!storing->old.is_array) {
        return tsi_error_set(error, TESS_EINVAL, "there is no array '/%s' to write into",
                             storing->name);
    }
    storing->node = storing->old;
    storing->old = (struct tsi_zarr_node){0};
    tess_status status = parse_node(storing, error);
    if (status != TESS_OK) {
        return status;
    }
    if (tess_dtype_promote(draft->dtype, layout->dtype) != layout->dtype) {
        return tsi_error_set(error, TESS_EDTYPE,
                             "the stored %s does not hold every %s; cast it first",
                             tess_dtype_name(layout->dtype), tess_dtype_name(draft->dtype));
    }
    const bool appends = storing->mode == TESS_STORE_APPEND;
    const int axis = options->axis < 0 ? options->axis + layout->shape.ndim : options->axis;
    if (appends && (axis < 0 || axis >= layout->shape.ndim)) {
        return tsi_error_set(error, TESS_EAXIS, "the stored array has no axis %d", options->axis);
    }
    status = find_start(storing, &draft->shape, options->start, appends ? axis : -1, error);
    return status == TESS_OK
               ? tsi_zarr_place(&storing->objects, storing->name, storing->entry, error)
               : status;
}

tess_status
tsi_storing_prepare(struct tess_storing *storing, const struct tsi_zarr_draft *draft,
                    const tess_store_options *options, struct tsi_error *error)
{
    storing->entry = tsi_entry_new();
    if (storing->entry == NULL) {
        return tsi_entry_no_memory(error);
    }
    storing->entry->layout.keeps_fill = options->keep_fill;
    return (storing->mode <= TESS_STORE_REPLACE ? prepare_new : prepare_change)(storing, draft,
                                                                                options, error);
}

tess_status
tsi_storing_clear(struct tess_storing *storing, struct tsi_error *error)
{
    if (storing->old.format == 0 || storing->location.medium != TSI_MEDIUM_HTTP) {
        return TESS_OK;
    }
    struct tsi_objects inside = storing->objects;
    inside.prefix = storing->name;
    const tess_status status =
        tsi_zarr_announce(&storing->objects, storing->name, &(struct tsi_zarr_node){0}, error);
    return status == TESS_OK ? tsi_objects_put(&inside, tsi_zarr_document_key(&storing->old),
                                               (struct tsi_span){0}, error)
                             : status;
}

tess_status
tsi_storing_group(struct tess_storing *storing, const tess_store_options *options,
                  struct tsi_error *error)
{
    int format = options->format;
    storing->mode = TESS_STORE_CREATE;
    tess_status status =
        tsi_zarr_make_groups(&storing->objects, storing->name, true, &format, error);
    if (status == TESS_OK && options->attributes != NULL) {
        status = tsi_zarr_fetch(&storing->objects, storing->name, &storing->node, error);
        status = status == TESS_OK
                     ? tsi_zarr_set_attributes(&storing->node, options->attributes, error)
                     : status;
    }
    return status;
}

// Consolidated metadata forgets the old array first: by it the new chunks would be read wrongly.
static tess_status
exchange(struct tess_storing *storing, struct tsi_error *error)
{
    const char *fresh = storing->entry->layout.location.path;
    tess_status status = tsi_zarr_put(&storing->objects, storing->fresh, &storing->node, error);
    status = status == TESS_OK
                 ? tsi_zarr_place(&storing->objects, storing->name, storing->entry, error)
                 : status;
    status = status == TESS_OK ? tsi_zarr_announce(&storing->objects, storing->name,
                                                   &(struct tsi_zarr_node){0}, error)
                               : status;
    return status == TESS_OK ? tsi_disk_replace(fresh, storing->entry->layout.location.path, error)
                             : status;
}

tess_status
tsi_storing_commit(struct tess_storing *storing, struct tsi_error *error)
{
    const bool has_documents = storing->node.format != 0 && storing->mode != TESS_STORE_REGION;
    tess_status status = TESS_OK;
    if (storing->is_committed) {
        return tsi_error_set(error, TESS_EINVAL, "it was committed before");
    }
    storing->is_committed = true;
    if (has_documents) {
        status = storing->fresh[0] != '\0'
                     ? exchange(storing, error)
                     : tsi_zarr_put(&storing->objects, storing->name, &storing->node, error);
    }
    if (status == TESS_OK && storing->mode <= TESS_STORE_REPLACE) {
        storing->scratch[0] = '\0';
    }
    if (status == TESS_OK && has_documents) {
        status = tsi_zarr_announce(&storing->objects, storing->name, &storing->node, error);
    }
    if (status != TESS_OK || storing->zip[0] == '\0') {
        return status;
    }
    if (mark_of(storing->zip) != storing->zip_mark) {
        return tsi_error_set(error, TESS_EIO, "another has written %s meanwhile", storing->zip);
    }
    return tsi_zip_pack(storing->root, storing->zip, storing->location.is_durable, error);
}

void
tess_storing_free(tess_storing *storing)
{
    if (storing == NULL) {
        return;
    }
    tsi_objects_close(&storing->objects);
    if (storing->scratch[0] != '\0') {
        tsi_disk_remove(storing->scratch);
    }
    if (storing->zip[0] != '\0') {
        tsi_disk_remove(storing->root);
    }
    tsi_zarr_node_fini(&storing->old);
    tsi_zarr_node_fini(&storing->node);
    tess_entry_free((tess_entry *)storing->entry);
    tsi_free(storing);
}
