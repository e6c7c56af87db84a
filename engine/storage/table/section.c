// SPDX-License-Identifier: Apache-2.0
//
// A section has a header, its rows in the order of their chunks, its files, and its bytes with a
// final zero. To the reader of a layout it is a backend whose keys are those of the chunks.

#include "engine/storage/table/section.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/clock.h"
#include "engine/storage/table/fetch.h"

enum { VERSION = 1 };

struct header {
    uint64_t version;
    int64_t opened_s;
    uint32_t row_count;
    uint32_t file_count;
};

static int
compare_rows(const void *first, const void *second)
{
    const struct tsi_chunk_table_row *a = first;
    const struct tsi_chunk_table_row *b = second;
    return (a->chunk > b->chunk) - (a->chunk < b->chunk);
}

// The first row whose chunk does not come after that of the row before it, or NULL.
static const struct tsi_chunk_table_row *
find_disorder(const struct tsi_chunk_table *table)
{
    for (size_t i = 1; i < table->rows.count; i++) {
        if (table->rows.items[i].chunk <= table->rows.items[i - 1].chunk) {
            return &table->rows.items[i];
        }
    }
    return NULL;
}

static void *
put(void *end, const void *data, size_t bytes)
{
    return bytes > 0 ? mempcpy(end, data, bytes) : end;
}

tess_status
tsi_section_pack(struct tsi_chunk_table *table, uint64_t **words, size_t *word_count,
                 struct tsi_error *error)
{
    if (find_disorder(table) != NULL) {
        qsort(table->rows.items, table->rows.count, sizeof *table->rows.items, compare_rows);
    }
    const struct tsi_chunk_table_row *second = find_disorder(table);
    if (second != NULL) {
        return tsi_error_set(error, TESS_EFORMAT, "chunk %" PRId64 " is listed twice",
                             second->chunk);
    }
    const struct header header = {VERSION, (int64_t)(tsi_clock_wall_ns() / TSI_SECOND),
                                  (uint32_t)table->rows.count, (uint32_t)table->files.count};
    const size_t row_bytes = table->rows.count * sizeof *table->rows.items;
    const size_t file_bytes = table->files.count * sizeof *table->files.items;
    *word_count =
        (sizeof header + row_bytes + file_bytes + table->bytes.count) / sizeof **words + 1;
    *words = tsi_calloc(*word_count, sizeof **words);
    if (*words == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "no memory for a table of chunks");
    }
    void *end = put(*words, &header, sizeof header);
    end = put(end, table->rows.items, row_bytes);
    end = put(end, table->files.items, file_bytes);
    put(end, table->bytes.items, table->bytes.count);
    return TESS_OK;
}

bool
tsi_section_view(struct tsi_span block, struct tsi_section *section)
{
    struct header header;
    if (block.bytes <= sizeof header || block.data[block.bytes - 1] != 0) {
        return false;
    }
    memcpy(&header, block.data, sizeof header);
    const size_t files_at = sizeof header + header.row_count * sizeof(struct tsi_chunk_table_row);
    const size_t bytes_at = files_at + header.file_count * sizeof(struct tsi_chunk_table_file);
    if (header.version != VERSION || header.opened_s < 0 || bytes_at >= block.bytes) {
        return false;
    }
    section->opened_s = header.opened_s;
    section->table = (struct tsi_chunk_table){
        .rows = {(void *)(block.data + sizeof header), header.row_count, 0},
        .files = {(void *)(block.data + files_at), header.file_count, 0},
        .bytes = {(void *)(block.data + bytes_at), block.bytes - bytes_at, 0}};
    return true;
}

const char *
tsi_section_name(const struct tsi_section *section, size_t file)
{
    const struct tsi_chunk_table *table = &section->table;
    const bool is_there = file < table->files.count &&
                          table->files.items[file].name < table->bytes.count &&
                          strnlen(tsi_chunk_table_name(table, file), TSI_PATH_MAX) < TSI_PATH_MAX;
    return is_there ? tsi_chunk_table_name(table, file) : "";
}

void
tsi_section_pass(struct tsi_recipe *recipe, const char *source, struct tsi_layout *layout)
{
    tsi_recipe_text(recipe, source);
    layout->batch_max = tsi_recipe_int(recipe, layout->batch_max, 1, TSI_OBJECTS_GETS_MAX);
    tsi_layout_pass(recipe, layout);
    const enum tsi_backend_id backend = layout->location.backend;
    recipe->has_failed |= (backend != TSI_BACKEND_TABLE && backend != TSI_BACKEND_REMOTE_TABLE) ||
                          (layout->keys != TSI_KEYS_PLAIN && layout->keys != TSI_KEYS_C);
}

static bool
is_valid(const struct tsi_section *section, const struct tsi_chunk_table_row *row)
{
    if (row->offset < 0 || row->offset > TSI_RECIPE_SIZE_MAX) {
        return false;
    }
    return row->file == TSI_CHUNK_TABLE_INLINE
               ? (uint64_t)row->offset + row->bytes <= section->table.bytes.count
               : tsi_section_name(section, row->file)[0] != '\0';
}

static tess_status
get_chunks(const struct tsi_objects *objects, struct tsi_get *gets, int count,
           struct tsi_error *error)
{
    const struct tsi_section *section = objects->location->contents;
    const struct tsi_chunk_table *table = &section->table;
    const struct tsi_chunk_table_row *rows[TSI_OBJECTS_GETS_MAX];
    for (int i = 0; i < count; i++) {
        const struct tsi_chunk_table_row key = {
            .chunk = tsi_chunk_table_number_of(section->layout, gets[i].key)};
        rows[i] = bsearch(&key, table->rows.items, table->rows.count, sizeof key, compare_rows);
        if (rows[i] != NULL && !is_valid(section, rows[i])) {
            return tsi_error_set(error, TESS_EPROTOCOL, "%s: its row is not valid", gets[i].key);
        }
    }
    const struct tsi_fetch fetch = {objects, table, section->opened_s, error};
    return tsi_fetch_rows(&fetch, rows, gets, count);
}

const struct tsi_backend tsi_backend_table = {
    .has_stamps = true,
    .batch_bytes = (size_t)512 << 10, // small chunks share the opening of their file
    .open = tsi_fetch_open,
    .get = get_chunks,
};

const struct tsi_backend tsi_backend_remote_table = {
    .is_remote = true,
    .batch_bytes = TSI_BACKEND_REMOTE_BATCH_BYTES,
    .gap_bytes = TSI_BACKEND_REMOTE_GAP_BYTES,
    .request_bytes = TSI_BACKEND_REMOTE_REQUEST_BYTES + TSI_BACKEND_REMOTE_GAP_BYTES,
    .open = tsi_fetch_open,
    .get = get_chunks,
};
