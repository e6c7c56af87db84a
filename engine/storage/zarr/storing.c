// SPDX-License-Identifier: Apache-2.0
//
// The beginning of a write. All is validated before anything that was there is changed, and the
// chunks of a new array go to a temporary name, so that a failure has only its own files to remove.

#include "engine/storage/zarr/storing.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/origin.h"
#include "engine/base/shared_fs.h"
#include "engine/base/text.h"
#include "engine/storage/backend/permissions.h"
#include "engine/storage/backend/publish.h"
#include "engine/storage/backend/zip.h"
#include "engine/storage/netcdf/cf.h"
#include "engine/storage/npy/npy_file.h"
#include "engine/storage/zarr/zarr_edges.h"
#include "engine/storage/zarr/zarr_time.h"

static uint64_t
mark_of(const char *path)
{
    struct stat info;
    return tsi_shared_fs_stat(AT_FDCWD, path, &info, 0) == 0 ? tsi_file_state_of(&info).mark : 0;
}

// Counts the directories that are missing at the end of the path of the array or group.
static int
count_missing(const struct tess_storing *storing)
{
    char path[TSI_PATH_MAX];
    struct stat info;
    int count = 0;
    char *slash = tsi_disk_join(path, storing->root, storing->name, NULL) == TESS_OK
                      ? strrchr(path, '/')
                      : NULL;
    for (; slash != NULL && tsi_shared_fs_stat(AT_FDCWD, path, &info, AT_SYMLINK_NOFOLLOW) != 0;
         slash = strrchr(path, '/')) {
        *slash = '\0';
        count++;
    }
    return count;
}

static tess_status
stand_in_for_zip(struct tess_storing *storing, struct tsi_error *error)
{
    char directory[TSI_PATH_MAX];
    tsi_publish_resolve(storing->root);
    if (mark_of(storing->root) != 0 && access(storing->root, W_OK) != 0) {
        return tsi_npy_file_failed(error, "write", storing->root);
    }
    tess_status status = tsi_zip_load_writer(error);
    status = status == TESS_OK ? tsi_disk_temporary(directory, storing->root, error) : status;
    if (status != TESS_OK) {
        return status;
    }
    memcpy(storing->zip, storing->root, sizeof storing->zip);
    memcpy(storing->root, directory, sizeof storing->root);
    storing->zip_mark = mark_of(storing->zip);
    storing->made_count = count_missing(storing);
    status = tsi_disk_make(directory, false, error);
    status = status == TESS_OK ? tsi_permissions_conceal(directory, storing->zip, error) : status;
    struct stat info;
    const bool is_empty =
        stat(storing->zip, &info) == 0 && S_ISREG(info.st_mode) && info.st_size == 0;
    return status == TESS_OK && storing->zip_mark != 0 && !is_empty
               ? tsi_zip_unpack(storing->zip, directory, error)
               : status;
}

static bool
is_group(const struct tsi_location *location)
{
    struct tsi_objects objects = {.location = location, .prefix = ""};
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
        if (slash == storing->root || slash[-1] == '/' || tsi_bucket_is_configured(storing->root)) {
            break;
        }
        *slash = '\0';
        if (!is_group(&storing->location)) {
            *slash = '/';
            break;
        }
        if (strncmp(storing->root, "http", strlen("http")) == 0) {
            status = tsi_url_unescape(slash + 1, error);
        }
        status = status == TESS_OK ? tsi_disk_join(name, slash + 1, storing->name, error) : status;
        memcpy(storing->name, name, sizeof name);
    }
    return status;
}

static tess_status
open_on_disk(struct tess_storing *storing, bool makes, struct tsi_error *error)
{
    const char *dot = strrchr(storing->root, '.');
    struct stat info;
    const bool is_there = tsi_shared_fs_stat(AT_FDCWD, storing->root, &info, 0) == 0;
    if (dot != NULL && strcmp(dot, ".zip") == 0 && !(is_there && S_ISDIR(info.st_mode))) {
        return stand_in_for_zip(storing, error);
    }
    if (is_there && !S_ISDIR(info.st_mode)) {
        return tsi_error_set(error, TESS_EIO, "%s is not a directory", storing->root);
    }
    const tess_status status = climb_to_root(storing, error);
    storing->made_count = makes ? count_missing(storing) : 0;
    return status == TESS_OK && makes
               ? tsi_disk_make(storing->root, storing->location.is_durable, error)
               : status;
}

// A member cannot have the name of a document of its group.
static tess_status
check_name(const char *name, struct tsi_error *error)
{
    static const char *const documents[] = {"zarr.json", ".zarray", ".zattrs", ".zgroup",
                                            ".zmetadata"};
    for (const char *part = name; *part != '\0'; part += *part == '/') {
        const size_t length = strcspn(part, "/");
        for (size_t i = 0; i < sizeof documents / sizeof *documents; i++) {
            if (strlen(documents[i]) == length && memcmp(part, documents[i], length) == 0) {
                return tsi_error_set(error, TESS_EINVAL, "Zarr reserves the name '%s'",
                                     documents[i]);
            }
        }
        part += length;
    }
    return TESS_OK;
}

tess_status
tsi_storing_open(struct tess_storing *storing, const char *location, const char *name,
                 const tess_store_options *options, bool makes, struct tsi_error *error)
{
    if ((unsigned)options->mode > TESS_STORE_APPEND) {
        return tsi_error_set(error, TESS_EINVAL, "%d is not a valid mode", (int)options->mode);
    }
    if (options->format != 0 && options->format != 2 && options->format != 3) {
        return tsi_error_set(error, TESS_EINVAL, "%d is not a Zarr format", options->format);
    }
    storing->mode = options->mode;
    storing->pid = getpid();
    storing->objects = (struct tsi_objects){.location = &storing->location, .prefix = ""};
    tess_status status = tsi_dataset_name(storing->name, name, error);
    status = status == TESS_OK ? check_name(storing->name, error) : status;
    status = status == TESS_OK ? tsi_dataset_locate(&storing->location, storing->root, location,
                                                    TSI_DATASET_SERVER(options), error)
                               : status;
    storing->location.is_durable = options->durable;
    if (status == TESS_OK) {
        status = tsi_backend_of(&storing->location)->is_remote
                     ? climb_to_root(storing, error)
                     : open_on_disk(storing, makes, error);
    }
    status = status == TESS_OK ? tsi_objects_open(&storing->objects, error) : status;
    status = status == TESS_OK
                 ? tsi_zarr_fetch(&storing->objects, storing->name, &storing->old, error)
                 : status;
    // Other writes fail if there is an array, and find an interrupted commit by its claim.
    const bool may_use_old = storing->mode != TESS_STORE_CREATE || storing->resume.expression != 0;
    return status == TESS_OK && storing->old.format == 0 && may_use_old &&
                   tsi_backend_of(&storing->location)->is_remote
               ? tsi_storing_recover(storing, error)
               : status;
}

static tess_status
parse_node(struct tess_storing *storing, struct tsi_error *error)
{
    tsi_zarr_parse(&storing->node, storing->entry);
    const struct tsi_error *refusal = &storing->entry->refusal;
    return refusal->status == TESS_OK ? TESS_OK : tsi_error_copy(error, refusal);
}

tess_status
tsi_storing_hold(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_zarr_node *node = storing->old.format != 0 ? &storing->old : &storing->node;
    const struct tsi_objects array = tsi_storing_array(storing);
    return tsi_hold_take(&storing->hold, &array, tsi_zarr_document_key(node), false, error);
}

// Finds the directory of a new array, and checks that what is in it may stay or be deleted.
static tess_status
check_directory(struct tess_storing *storing, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    struct stat info;
    tess_status status = tsi_disk_join(path, storing->root, storing->name, error);
    if (status == TESS_OK && tsi_shared_fs_stat(AT_FDCWD, path, &info, AT_SYMLINK_NOFOLLOW) != 0) {
        status = tsi_disk_make(path, storing->location.is_durable, error);
    }
    if (status != TESS_OK) {
        return status;
    }
    if (!tsi_origin_resolve_member(path, storing->path) || access(path, W_OK) != 0) {
        return tsi_npy_file_failed(error, "write", path);
    }
    if (storing->resume.stage >= TSI_RESUME_WRITTEN) {
        return TESS_OK; // some of the files may be the write's own
    }
    return storing->old.format != 0
               ? tsi_zarr_check_files(storing->path, &storing->old, error)
               : tsi_zarr_make_room(storing->path, &storing->node, false, error);
}

// Names the place where the chunks of a new array wait.
static tess_status
name_staging(struct tess_storing *storing, const char *folder, struct tsi_error *error)
{
    char relative[TSI_PATH_MAX];
    if (storing->resume.expression != 0) {
        return tsi_resume_staging(storing, storing->fresh, error);
    }
    const tess_status status = tsi_disk_temporary(relative, folder, error);
    return status == TESS_OK ? tsi_disk_join(storing->fresh, storing->name, relative, error)
                             : status;
}

// An earlier run has staged all chunks, and may have moved them aside for the exchange.
static tess_status
find_staged(const struct tess_storing *storing, const char *path, struct tsi_error *error)
{
    char sibling[TSI_PATH_MAX];
    const tess_status status = tsi_resume_sibling(storing, sibling, error);
    return status == TESS_OK && !tsi_shared_fs_exists(AT_FDCWD, path) && rename(sibling, path) != 0
               ? tsi_npy_file_failed(error, "find", path)
               : status;
}

// The directory of an array and its document stand for all of its files.
static tess_status
protect_old(const struct tess_storing *storing, struct tsi_error *error)
{
    char document[TSI_PATH_MAX];
    struct stat info;
    tess_status status =
        tsi_disk_join(document, storing->path, tsi_zarr_document_key(&storing->old), error);
    if (status == TESS_OK && stat(document, &info) == 0) {
        status = tsi_permissions_check_member(AT_FDCWD, document, &info, error);
    }
    status = status == TESS_OK ? tsi_permissions_conceal(storing->scratch, storing->path, error)
                               : status;
    return status == TESS_OK ? tsi_permissions_conceal(storing->scratch, document, error) : status;
}

// The chunks of a new array wait inside of its directory, or beside the array that they replace.
static tess_status
stage_on_disk(struct tess_storing *storing, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    tess_status status = check_directory(storing, error);
    status = status == TESS_OK ? tsi_resume_start(storing, error) : status;
    if (status == TESS_OK && storing->resume.stage > TSI_RESUME_WRITTEN) {
        return tsi_zarr_place(&storing->objects, storing->name, storing->entry, error);
    }
    status = status == TESS_OK ? name_staging(storing, storing->old.format != 0 ? "../" : "", error)
                               : status;
    status = status == TESS_OK ? tsi_disk_join(path, storing->root, storing->fresh, error) : status;
    if (status == TESS_OK) {
        status = storing->resume.stage == TSI_RESUME_WRITTEN
                     ? find_staged(storing, path, error)
                     : tsi_disk_make(path, storing->location.is_durable, error);
    }
    if (status == TESS_OK && !tsi_origin_resolve_member(path, storing->scratch)) {
        storing->scratch[0] = '\0';
        return tsi_npy_file_failed(error, "write", path);
    }
    status = status == TESS_OK && storing->old.format != 0 ? protect_old(storing, error) : status;
    return status == TESS_OK
               ? tsi_zarr_place(&storing->objects, storing->fresh, storing->entry, error)
               : status;
}

// An array that replaces another on a server is first written as a whole array below it.
static tess_status
stage_on_server(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_resume *resume = &storing->resume;
    const bool replaces = resume->expression != 0 ? resume->record.mode == TESS_STORE_REPLACE
                                                  : storing->old.format != 0;
    tess_status status = tsi_storing_hold(storing, error);
    status = status == TESS_OK ? tsi_resume_start(storing, error) : status;
    if (status != TESS_OK || !replaces) {
        return status == TESS_OK
                   ? tsi_zarr_place(&storing->objects, storing->name, storing->entry, error)
                   : status;
    }
    status = name_staging(storing, "", error);
    status = status == TESS_OK
                 ? tsi_zarr_put(&storing->objects, storing->fresh, &storing->node, NULL, error)
                 : status;
    return status == TESS_OK
               ? tsi_zarr_place(&storing->objects, storing->fresh, storing->entry, error)
               : status;
}

static tess_status
refuse_existing(const struct tess_storing *storing, struct tsi_error *error)
{
    const bool is_array = storing->old.is_array;
    return tsi_error_set(error, TESS_EINVAL, "%s '/%s' already exists%s",
                         is_array ? "an array" : "a group", storing->name,
                         is_array ? "; to replace it, set the mode TESS_STORE_REPLACE" : "");
}

static tess_status
prepare_new(struct tess_storing *storing, const struct tsi_zarr_draft *draft,
            const tess_store_options *options, struct tsi_error *error)
{
    const struct tsi_zarr_node *old = &storing->old;
    const bool resumes = storing->resume.expression != 0;
    const bool is_in_the_way = old->is_array && storing->mode == TESS_STORE_CREATE;
    if ((old->format != 0 && !old->is_array) || (is_in_the_way && !resumes)) {
        return refuse_existing(storing, error);
    }
    int format = options->format;
    tess_status status =
        tsi_zarr_find_groups(&storing->objects, storing->name, false, false, &format, error);
    storing->node.format = format != 0 ? format : old->format != 0 ? old->format : 3;
    tess_store_options own = *options;
    struct tsi_cf_copy copy = {.format = storing->node.format, .has_labels = true};
    status = status == TESS_OK && own.like != NULL ? tsi_cf_apply_like(draft, &own, &copy, error)
                                                   : status;
    status = status == TESS_OK ? tsi_zarr_new(&storing->node, draft, &own, error) : status;
    tsi_arena_fini(&copy.arena);
    status = status == TESS_OK ? parse_node(storing, error) : status;
    status = status == TESS_OK && resumes ? tsi_resume_find(storing, &draft->shape, options, error)
                                          : status;
    if (status != TESS_OK) {
        return status;
    }
    if (is_in_the_way && storing->resume.stage <= TSI_RESUME_WRITTEN) {
        return refuse_existing(storing, error);
    }
    storing->entry->layout.witness = "";
    return (tsi_backend_of(&storing->location)->is_remote ? stage_on_server
                                                          : stage_on_disk)(storing, error);
}

// Whether a cut before index `at` divides an object.
static bool
splits_object(const struct tsi_layout *layout, int axis, int64_t at)
{
    if (at == 0) {
        return false;
    }
    const struct tsi_cell before = tsi_layout_object_at(layout, axis, at - 1);
    return before.start + before.size > at;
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
        layout->may_merge |= fits && (splits_object(layout, a, first) ||
                                      (axis < 0 && splits_object(layout, a, end)));
    }
    if (!fits) {
        char texts[3][TSI_SHAPE_TEXT_MAX];
        return tsi_error_set(error, TESS_ESHAPE, "%s does not fit the stored %s at %s",
                             tsi_text_shape(texts[0], shape->ndim, shape->size),
                             tsi_text_shape(texts[1], had.ndim, had.size),
                             axis < 0 ? tsi_text_shape(texts[2], had.ndim, start) : "its end");
    }
    const tess_status status = tsi_zarr_edges_cover(storing->entry, &layout->shape, error);
    if (status == TESS_ELIMIT) {
        tsi_error_prefix(error, "an append adds a single chunk or shard to a rectilinear axis");
    }
    return status;
}

// Makes `node` the array that is written into. If its documents change, they are held and read
// anew.
static tess_status
take_array(struct tess_storing *storing, const char *attributes, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    if (attributes != NULL) {
        storing->attributes = tsi_arena_strdup(&storing->entry->arena, attributes);
        status = storing->attributes != NULL
                     ? tsi_zarr_add_attributes(&storing->old, attributes,
                                               &storing->changes_documents, error)
                     : tsi_entry_no_memory(error);
    }
    storing->changes_documents |= storing->mode == TESS_STORE_APPEND;
    if (status == TESS_OK && storing->changes_documents) {
        status = tsi_storing_hold(storing, error);
        tsi_zarr_node_fini(&storing->old);
        status = status == TESS_OK
                     ? tsi_zarr_fetch(&storing->objects, storing->name, &storing->old, error)
                     : status;
    }
    storing->node = storing->old;
    storing->old = (struct tsi_zarr_node){0};
    return status == TESS_OK ? parse_node(storing, error) : status;
}

// An append that earlier runs have committed lies inside of the array by now.
static tess_status
resume_change(struct tess_storing *storing, const tess_shape *shape,
              const tess_store_options *options, struct tsi_error *error)
{
    tess_status status = tsi_resume_find(storing, shape, options, error);
    if (status == TESS_OK && storing->resume.stage > TSI_RESUME_WRITTEN) {
        storing->entry->layout.shape = storing->entry->told.shape;
        status = find_start(storing, shape, storing->resume.record.start, -1, error);
    }
    return status == TESS_OK ? tsi_resume_start(storing, error) : status;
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
    if (options->like != NULL) {
        return tsi_error_set(error, TESS_EINVAL, "`like` describes a new array");
    }
    tess_status status = take_array(storing, options->attributes, error);
    if (status != TESS_OK) {
        return status;
    }
    if (tess_dtype_promote(draft->dtype, layout->dtype) != layout->dtype) {
        return tsi_error_set(error, TESS_EDTYPE,
                             "the stored %s does not hold every %s; cast it first",
                             tess_dtype_name(layout->dtype), tess_dtype_name(draft->dtype));
    }
    if (options->time_type != NULL &&
        !tsi_zarr_is_time_type(storing->entry->told.time_type, options->time_type)) {
        return tsi_error_set(error, TESS_EDTYPE, "the stored array is not of %s; cast it first",
                             options->time_type);
    }
    const bool appends = storing->mode == TESS_STORE_APPEND;
    const int axis = options->axis < 0 ? options->axis + layout->shape.ndim : options->axis;
    if (appends && (axis < 0 || axis >= layout->shape.ndim)) {
        return tsi_error_set(error, TESS_EAXIS, "the stored array has no axis %d", options->axis);
    }
    status = find_start(storing, &draft->shape, options->start, appends ? axis : -1, error);
    if (status == TESS_OK) {
        status = storing->resume.expression != 0
                     ? resume_change(storing, &draft->shape, options, error)
                     : tsi_resume_mark(storing, &draft->shape, error);
    }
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
    storing->written = draft->shape;
    const tess_status status = (storing->mode <= TESS_STORE_REPLACE ? prepare_new : prepare_change)(
        storing, draft, options, error);
    return status == TESS_OK ? tsi_storing_open_fence(storing, error) : status;
}

tess_status
tsi_storing_start(struct tess_storing *storing, struct tsi_error *error)
{
    return storing->mode <= TESS_STORE_REPLACE
               ? tsi_zarr_find_groups(&storing->objects, storing->name, false, true,
                                      &storing->node.format, error)
               : TESS_OK;
}

tess_status
tsi_storing_group(struct tess_storing *storing, const tess_store_options *options,
                  struct tsi_error *error)
{
    if (options->like != NULL) {
        return tsi_error_set(error, TESS_EINVAL, "`like` describes a new array");
    }
    const struct tsi_objects *objects = &storing->objects;
    int *format = &storing->node.format;
    *format = options->format;
    tess_status status = tsi_zarr_find_groups(objects, storing->name, true, false, format, error);
    *format = *format != 0 ? *format : 3;
    // This validates the attributes.
    status = status == TESS_OK ? tsi_zarr_new(&storing->node, NULL, options, error) : status;
    status = status == TESS_OK
                 ? tsi_zarr_find_groups(objects, storing->name, true, true, format, error)
                 : status;
    return status == TESS_OK && options->attributes != NULL
               ? tsi_zarr_label_group(objects, storing->name, *format, options->attributes, error)
               : status;
}
