// SPDX-License-Identifier: Apache-2.0
//
// Since the keys are sorted, those of one array or group lie together.

#include "engine/storage/table/references.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/storage/table/fetch.h"

// A byte order mark and white space may come before the first brace.
enum { HEAD_BYTES = 64 };

void
tsi_references_free(struct tsi_references *references)
{
    if (references != NULL) {
        tsi_chunk_table_fini(&references->table);
        tsi_text_fini(&references->keys);
        tsi_free(references);
    }
}

bool
tsi_references_may_be(struct tsi_ranges *ranges)
{
    char head[HEAD_BYTES + 1] = "";
    const size_t size = (size_t)ranges->file.info.st_size;
    return tsi_ranges_read(ranges, 0, size < HEAD_BYTES ? size : HEAD_BYTES, head, NULL) ==
               TESS_OK &&
           head[strspn(head, "\xef\xbb\xbf \t\r\n")] == '{';
}

static const char *
key_at(const struct tsi_references *references, size_t index)
{
    return tsi_text_chars(&references->keys) + references->table.rows.items[index].chunk;
}

// Of equal keys, the last in the file comes first, since that is the one that counts.
static int
compare_keys(const void *first, const void *second, void *keys)
{
    const int64_t a = ((const struct tsi_chunk_table_row *)first)->chunk;
    const int64_t b = ((const struct tsi_chunk_table_row *)second)->chunk;
    const int order = strcmp((const char *)keys + a, (const char *)keys + b);
    return order != 0 ? order : (a < b) - (a > b);
}

static bool
is_document(const char *key)
{
    const char *name = strrchr(key, '/') != NULL ? strrchr(key, '/') + 1 : key;
    return strcmp(name, ".zarray") == 0 || strcmp(name, ".zgroup") == 0 ||
           strcmp(name, "zarr.json") == 0;
}

static bool
has_document(const struct tsi_references *references)
{
    for (size_t i = 0; i < references->table.rows.count; i++) {
        if (is_document(key_at(references, i))) {
            return true;
        }
    }
    return false;
}

static tess_status
check_locations(const struct tsi_chunk_table *table, bool is_remote, struct tsi_error *error)
{
    for (size_t i = 0; i < table->files.count; i++) {
        const char *name = tsi_chunk_table_name(table, i);
        if (name[0] != '/') {
            tsi_url_trust();
        } else if (is_remote) {
            return tsi_error_set(error, TESS_EACCESS,
                                 "references on a server must not name the local file %s", name);
        }
    }
    return TESS_OK;
}

static tess_status
read_all(struct tsi_ranges *ranges, struct tsi_references *references, struct tsi_error *error)
{
    const int64_t size = ranges->file.info.st_size;
    if (size > TSI_REFERENCES_BYTES_MAX) {
        return tsi_error_set(error, TESS_ELIMIT, "references in JSON have at most 4 GiB");
    }
    struct tsi_get get = {.bytes = (size_t)size, .into = tsi_calloc(1, (size_t)size + 1)};
    tess_status status =
        get.into != NULL ? tsi_ranges_get(ranges, &get, 1, error) : tsi_entry_no_memory(error);
    if (status == TESS_OK) {
        status = tsi_references_parse((struct tsi_span){get.into, get.bytes}, references, error);
        if ((status == TESS_OK || status == TESS_EFORMAT) && !has_document(references)) {
            status =
                status == TESS_OK ? tsi_error_set(error, TESS_EFORMAT, "it has no array") : status;
            tsi_error_prefix(error, "it looks like JSON, but not like kerchunk's references; Zarr "
                                    "is opened by its directory");
        }
    }
    tsi_free(get.into);
    return status;
}

tess_status
tsi_references_new(struct tsi_ranges *ranges, struct tsi_references **references,
                   struct tsi_error *error)
{
    struct tsi_references *made = *references = tsi_calloc(1, sizeof *made);
    if (made == NULL) {
        return tsi_entry_no_memory(error);
    }
    const tess_status status = read_all(ranges, made, error);
    if (status != TESS_OK) {
        return status;
    }
    qsort_r(made->table.rows.items, made->table.rows.count, sizeof(struct tsi_chunk_table_row),
            compare_keys, (void *)tsi_text_chars(&made->keys));
    return check_locations(&made->table, ranges->is_remote, error);
}

// The first row whose key does not come before `key`.
static size_t
seek(const struct tsi_references *references, const char *key)
{
    size_t low = 0;
    for (size_t high = references->table.rows.count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (strcmp(key_at(references, middle), key) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

// The rows of the keys below a folder, whose own part begins after `length` characters.
struct folder {
    size_t first;
    size_t end;
    size_t length;
};

static struct folder
find_folder(const struct tsi_references *references, const char *name)
{
    char bound[TSI_PATH_MAX + 1];
    if (name[0] == '\0') {
        return (struct folder){.end = references->table.rows.count};
    }
    snprintf(bound, sizeof bound, "%s/", name);
    const size_t first = seek(references, bound);
    bound[strlen(bound) - 1]++;
    return (struct folder){first, seek(references, bound), strlen(bound)};
}

tess_status
tsi_references_fill(const struct tsi_references *references, struct tsi_entry *entry,
                    struct tsi_error *error)
{
    const struct folder folder = find_folder(references, entry->layout.name);
    tess_status status = TESS_OK;
    int64_t last = -1;
    entry->has_table = true;
    for (size_t i = folder.first; i < folder.end && status == TESS_OK; i++) {
        struct tsi_chunk_table_row row = references->table.rows.items[i];
        row.chunk =
            tsi_chunk_table_number_of(&entry->layout, key_at(references, i) + folder.length);
        if (row.chunk >= 0 && row.chunk != last) {
            status = tsi_chunk_table_add_copy(&entry->table, &references->table, row, error);
        }
        last = row.chunk;
    }
    return status;
}

static tess_status
get_objects(const struct tsi_objects *objects, struct tsi_get *gets, int count,
            struct tsi_error *error)
{
    const struct tsi_references *references = objects->location->contents;
    const struct tsi_chunk_table *table = &references->table;
    const struct tsi_chunk_table_row *rows[TSI_OBJECTS_GETS_MAX];
    for (int i = 0; i < count; i++) {
        char key[TSI_PATH_MAX];
        const tess_status status = tsi_disk_join(key, objects->prefix, gets[i].key, error);
        if (status != TESS_OK) {
            return status;
        }
        const size_t at = seek(references, key);
        const bool is_found = at < table->rows.count && strcmp(key_at(references, at), key) == 0;
        rows[i] = is_found ? &table->rows.items[at] : NULL;
    }
    const struct tsi_fetch fetch = {objects, table, INT64_MAX, error};
    return tsi_fetch_rows(&fetch, rows, gets, count);
}

static tess_status
list_keys(const struct tsi_objects *objects, const char *name, struct tsi_names *names,
          struct tsi_error *error)
{
    const struct tsi_references *references = objects->location->contents;
    const struct folder folder = find_folder(references, name);
    tess_status status = TESS_OK;
    const char *last = "";
    for (size_t i = folder.first; i < folder.end && status == TESS_OK; i++) {
        const char *key = key_at(references, i) + folder.length;
        const size_t length = strcspn(key, "/");
        if (length > 0 && strncmp(key, last, length + 1) != 0) {
            status = tsi_names_add(names, key, length, error);
            last = key;
        }
    }
    return status;
}

const struct tsi_backend tsi_backend_references = {
    .open = tsi_fetch_open, .get = get_objects, .list = list_keys};
