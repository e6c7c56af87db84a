// SPDX-License-Identifier: Apache-2.0
//
// Names of files are made absolute when they are added, because workers run in other directories.

#include "engine/storage/table/chunk_table.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/file_name.h"
#include "engine/base/saturate.h"

#define FILE_SCHEME "file://"

void
tsi_chunk_table_fini(struct tsi_chunk_table *table)
{
    tsi_vec_fini(&table->rows);
    tsi_vec_fini(&table->files);
    tsi_vec_fini(&table->bytes);
    tsi_map_fini(&table->numbers);
    *table = (struct tsi_chunk_table){0};
}

static tess_status
no_memory(struct tsi_error *error)
{
    return tsi_error_set(error, TESS_ENOMEM, "no memory for a table of chunks");
}

static bool
append(struct tsi_chunk_table *table, const void *data, size_t bytes)
{
    if (!tsi_vec_reserve(&table->bytes, bytes + 1)) {
        return false;
    }
    if (bytes > 0) {
        memcpy(table->bytes.items + table->bytes.count, data, bytes);
    }
    table->bytes.count += bytes;
    return true;
}

const char *
tsi_chunk_table_name(const struct tsi_chunk_table *table, size_t file)
{
    return table->bytes.items + table->files.items[file].name;
}

// If two names have one checksum, a file may be listed twice, which does no harm.
static tess_status
add_absolute(struct tsi_chunk_table *table, const char *name, struct tsi_chunk_table_file facts,
             uint32_t *file, struct tsi_error *error)
{
    const size_t length = strlen(name);
    const uint64_t key = tsi_checksum(name, length) >> 1;
    const uint64_t *known = tsi_map_get(&table->numbers, key);
    if (known != NULL && strcmp(tsi_chunk_table_name(table, *known), name) == 0) {
        *file = (uint32_t)*known;
        return TESS_OK;
    }
    if (length >= TSI_PATH_MAX || table->files.count >= TSI_CHUNK_TABLE_ROWS_MAX) {
        return tsi_error_unsupported(error, TESS_ELIMIT,
                                     "a table has at most %d locations of %d bytes each",
                                     TSI_CHUNK_TABLE_ROWS_MAX, TSI_PATH_MAX - 1);
    }
    *file = (uint32_t)table->files.count;
    facts.name = table->bytes.count;
    return append(table, name, length + 1) && tsi_vec_push(&table->files, facts) &&
                   tsi_map_put(&table->numbers, key, *file)
               ? TESS_OK
               : no_memory(error);
}

tess_status
tsi_chunk_table_add_name(struct tsi_chunk_table *table, const char *name, uint32_t *file,
                         struct tsi_error *error)
{
    char expanded[TSI_PATH_MAX];
    char here[TSI_PATH_MAX];
    char whole[TSI_PATH_MAX];
    name += strncmp(name, FILE_SCHEME, strlen(FILE_SCHEME)) == 0 ? strlen(FILE_SCHEME) : 0;
    name = tsi_file_name_expand(name, expanded);
    if (name[0] == '/' || strstr(name, "://") != NULL) {
        return add_absolute(table, name, (struct tsi_chunk_table_file){0}, file, error);
    }
    const tess_status status =
        tsi_file_name_absolute(".", here)
            ? tsi_disk_join(whole, here, name, error)
            : tsi_error_set(error, TESS_EIO, "%s is relative, and there is no directory", name);
    return status == TESS_OK
               ? add_absolute(table, whole, (struct tsi_chunk_table_file){0}, file, error)
               : status;
}

tess_status
tsi_chunk_table_add_file(struct tsi_chunk_table *table, const struct tsi_location *location,
                         uint32_t *file, struct tsi_error *error)
{
    const struct tsi_chunk_table_file facts = {.state = location->state,
                                               .bytes = location->file_bytes};
    return add_absolute(table, location->path, facts, file, error);
}

tess_status
tsi_chunk_table_add_range(struct tsi_chunk_table *table, int64_t chunk, uint32_t file,
                          int64_t offset, int64_t bytes, struct tsi_error *error)
{
    if (offset < 0 || offset > TSI_RECIPE_SIZE_MAX || bytes < -1 || (bytes < 0 && offset > 0)) {
        return tsi_error_set(error, TESS_EFORMAT,
                             "%" PRId64 " bytes at %" PRId64 " are not a range of %s", bytes,
                             offset, tsi_chunk_table_name(table, file));
    }
    if (table->rows.count >= TSI_CHUNK_TABLE_ROWS_MAX || bytes >= TSI_CHUNK_TABLE_WHOLE_FILE) {
        return tsi_error_unsupported(error, TESS_ELIMIT,
                                     "a table has at most %d chunks, each of less than 4 GiB",
                                     TSI_CHUNK_TABLE_ROWS_MAX);
    }
    const struct tsi_chunk_table_row row = {chunk, offset, (uint32_t)bytes, file};
    return tsi_vec_push(&table->rows, row) ? TESS_OK : no_memory(error);
}

tess_status
tsi_chunk_table_add_inline(struct tsi_chunk_table *table, int64_t chunk, struct tsi_span content,
                           struct tsi_error *error)
{
    const int64_t offset = (int64_t)table->bytes.count;
    return append(table, content.data, content.bytes)
               ? tsi_chunk_table_add_range(table, chunk, TSI_CHUNK_TABLE_INLINE, offset,
                                           (int64_t)content.bytes, error)
               : no_memory(error);
}

tess_status
tsi_chunk_table_add_copy(struct tsi_chunk_table *table, const struct tsi_chunk_table *source,
                         struct tsi_chunk_table_row row, struct tsi_error *error)
{
    if (row.file == TSI_CHUNK_TABLE_INLINE) {
        const unsigned char *data = (const unsigned char *)source->bytes.items + row.offset;
        return tsi_chunk_table_add_inline(table, row.chunk, (struct tsi_span){data, row.bytes},
                                          error);
    }
    const tess_status status = add_absolute(table, tsi_chunk_table_name(source, row.file),
                                            source->files.items[row.file], &row.file, error);
    return status != TESS_OK || tsi_vec_push(&table->rows, row) ? status : no_memory(error);
}

int64_t
tsi_chunk_table_count(const struct tsi_layout *layout)
{
    int64_t count = 1;
    for (int a = 0; a < layout->shape.ndim; a++) {
        count = tsi_saturate_multiply_i64(count, tsi_layout_object_count(layout, a));
    }
    return count;
}

int64_t
tsi_chunk_table_number_of(const struct tsi_layout *layout, const char *key)
{
    const bool has_letter = layout->keys == TSI_KEYS_C;
    if (layout->shape.ndim == 0) {
        return strcmp(key, has_letter ? "c" : "0") == 0 ? 0 : -1;
    }
    if (has_letter && *key++ != 'c') {
        return -1;
    }
    int64_t chunk = 0;
    for (int a = 0; a < layout->shape.ndim; a++) {
        if ((a > 0 || has_letter) && *key++ != (layout->has_slashes ? '/' : '.')) {
            return -1;
        }
        char *end = NULL;
        const int64_t place = strtoll(key, &end, 10);
        const int64_t count = tsi_layout_object_count(layout, a);
        const bool is_number = key[0] == '0' ? end == key + 1 : key[0] >= '1' && key[0] <= '9';
        if (!is_number || place >= count || chunk > (INT64_MAX - place) / count) {
            return -1;
        }
        chunk = chunk * count + place;
        key = end;
    }
    return *key == '\0' ? chunk : -1;
}
