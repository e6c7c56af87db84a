// SPDX-License-Identifier: Apache-2.0
//
// A shared entry belongs to no file, so its paths, states and offset are never used.

#include "engine/storage/netcdf/headers.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/storage/dataset.h"

struct tess_files *
tsi_headers_new(int64_t count)
{
    struct tess_files *headers = tsi_calloc(1, sizeof *headers);
    struct tsi_headers_file *files = tsi_calloc((size_t)count, sizeof *files);
    if (headers == NULL || files == NULL) {
        tsi_free(headers);
        tsi_free(files);
        return NULL;
    }
    headers->count = count;
    headers->files = files;
    pthread_mutex_init(&headers->lock, NULL);
    return headers;
}

void
tsi_headers_free(struct tess_files *headers)
{
    if (headers == NULL) {
        return;
    }
    for (int64_t i = 0; i < headers->count; i++) {
        tsi_free(headers->files[i].path);
        tsi_free(headers->files[i].members);
    }
    size_t cursor = 0;
    for (uint64_t key = 0, entry = 0; tsi_map_next(&headers->entries, &cursor, &key, &entry);) {
        tess_entry_free((tess_entry *)(uintptr_t)entry);
    }
    tsi_map_fini(&headers->entries);
    pthread_mutex_destroy(&headers->lock);
    tsi_free(headers->files);
    tsi_free(headers);
}

static uint64_t
add_bytes(uint64_t sum, const void *data, size_t bytes)
{
    const uint64_t words[] = {sum, tsi_checksum(data, bytes)};
    return tsi_checksum(words, sizeof words);
}

static uint64_t
add_text(uint64_t sum, const char *text)
{
    return add_bytes(sum, text, text != NULL ? strlen(text) + 1 : 0);
}

static uint64_t
checksum_of(const struct tsi_entry *entry, uint64_t form)
{
    const tess_entry *told = &entry->told;
    const uint64_t words[] = {form, told->is_group, told->unlimited, (uint64_t)told->deflate_level,
                              entry->has_netcdf_fill};
    uint64_t sum = add_bytes(0, words, sizeof words);
    sum = add_bytes(sum, told->shape.size, (size_t)told->shape.ndim * sizeof(int64_t));
    sum = add_text(add_text(sum, told->format), told->refusal);
    sum = add_text(add_text(sum, told->attributes), told->attribute_dtypes);
    for (int a = 0; a < told->shape.ndim; a++) {
        sum = add_text(sum, told->dimensions[a]);
    }
    for (int64_t i = 0; i < told->member_count; i++) {
        sum = add_text(sum, told->ordered_members[i]);
    }
    return sum;
}

// Takes `entry` over, and returns the shared entry that equals it; NULL when memory is out.
static const struct tsi_entry *
share(struct tess_files *headers, struct tsi_entry *entry)
{
    const bool is_piece = !entry->told.is_group && entry->told.refusal == NULL;
    const uint64_t form = is_piece ? tsi_joined_form_checksum(entry) : 1;
    const uint64_t key = checksum_of(entry, form);
    entry->file.path = entry->layout.location.path = "";
    pthread_mutex_lock(&headers->lock);
    const uint64_t *known = tsi_map_get(&headers->entries, key);
    const struct tsi_entry *kept = known != NULL ? (struct tsi_entry *)(uintptr_t)*known : NULL;
    if (kept == NULL && form != 0 && tsi_map_put(&headers->entries, key, (uintptr_t)entry)) {
        kept = entry;
    }
    pthread_mutex_unlock(&headers->lock);
    if (kept != entry) {
        tess_entry_free((tess_entry *)entry);
    }
    return kept;
}

static tess_status
add_member(struct tess_files *headers, const tess_dataset *dataset, const char *name,
           struct tsi_headers_file *file, struct tsi_headers_member *member)
{
    char path[TSI_PATH_MAX];
    struct tsi_entry *entry = NULL;
    struct tsi_error error;
    tess_status status = tsi_disk_join(path, headers->group, name, &error);
    status = status == TESS_OK ? tsi_dataset_describe(dataset, path, &entry, &error) : status;
    if (status != TESS_OK) {
        tess_entry_free((tess_entry *)entry);
        return status;
    }
    if (tsi_joined_accepts(entry, dataset->path)) {
        const struct tsi_joined_piece piece = tsi_joined_piece_of(entry);
        file->state = piece.state;
        member->offset = piece.offset;
        member->meaning = piece.meaning;
    } else if (!entry->told.is_group && entry->told.refusal == NULL) {
        entry->told.refusal = "it is a link to another file, or its elements are not plain numbers";
        entry->told.is_unsupported = true;
    }
    member->entry = share(headers, entry);
    return member->entry != NULL ? TESS_OK : TESS_ENOMEM;
}

static tess_status
add_group(struct tess_files *headers, const tess_dataset *dataset, struct tsi_headers_file *file)
{
    struct tsi_entry *group = NULL;
    struct tsi_error error;
    tess_status status = tsi_dataset_describe(dataset, headers->group, &group, &error);
    if (status != TESS_OK || !group->told.is_group || group->told.refusal != NULL) {
        tess_entry_free((tess_entry *)group);
        return status;
    }
    const struct tsi_entry *shared = share(headers, group);
    const int64_t count = shared != NULL ? shared->told.member_count : 0;
    file->members = tsi_calloc((size_t)count + 1, sizeof *file->members);
    file->path = tsi_alloc(strlen(dataset->path) + 1);
    if (shared == NULL || file->members == NULL || file->path == NULL) {
        return TESS_ENOMEM;
    }
    memcpy(file->path, dataset->path, strlen(dataset->path) + 1);
    for (int64_t i = 0; i < count && status == TESS_OK; i++) {
        status = add_member(headers, dataset, shared->told.members[i], file, &file->members[i]);
    }
    file->group = status == TESS_OK ? shared : NULL;
    return status;
}

tess_status
tsi_headers_add(struct tess_files *headers, int64_t index, const char *path)
{
    struct tsi_headers_file *file = &headers->files[index];
    struct tsi_disk_file opened = {0};
    struct tsi_error error;
    // This also keeps an address from being taken for that of a server.
    tess_status status = tsi_disk_open((struct tsi_access){0}, path, &opened, &error);
    if (status != TESS_OK || !S_ISREG(opened.info.st_mode) || strstr(path, "://") != NULL) {
        tsi_disk_close(&opened);
        return TESS_OK;
    }
    file->identity = tsi_disk_identity(&opened);
    tsi_disk_close(&opened);
    tess_dataset *dataset = tsi_calloc(1, sizeof *dataset);
    status = dataset != NULL ? tsi_dataset_open(dataset, path, &(tess_open_options){0}, &error)
                             : TESS_ENOMEM;
    if (status == TESS_OK && tsi_dataset_is_netcdf(dataset)) {
        status = add_group(headers, dataset, file);
    }
    tess_dataset_close(dataset);
    return status == TESS_ENOMEM ? status : TESS_OK;
}

static int
compare_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

const struct tsi_headers_member *
tsi_headers_find(const struct tsi_headers_file *file, const char *name)
{
    if (file->group == NULL || file->group->told.member_count == 0) {
        return NULL;
    }
    const tess_entry *told = &file->group->told;
    const char *const *found =
        bsearch(&name, told->members, (size_t)told->member_count, sizeof name, compare_names);
    return found != NULL ? &file->members[found - told->members] : NULL;
}

struct tsi_joined_piece
tsi_headers_piece(const struct tsi_headers_file *file, const struct tsi_headers_member *member)
{
    return (struct tsi_joined_piece){.path = file->path,
                                     .state = file->state,
                                     .offset = member->offset,
                                     .identity = file->identity,
                                     .meaning = member->meaning,
                                     .member_count = file->group->told.member_count};
}
