// SPDX-License-Identifier: Apache-2.0
//
// A table that the caller gives becomes the entry of a dataset that has no store of its own.

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "engine/ops/io/store.h"
#include "engine/storage/dataset.h"

static bool
is_list(const void *items, int64_t count)
{
    return count == 0 || (count > 0 && items != NULL);
}

static tess_status
check_table(const tess_table *table, struct tsi_error *error)
{
    if (table->metadata == NULL || !is_list(table->locations, table->location_count) ||
        !is_list(table->rows, table->row_count) ||
        !is_list(table->data, (int64_t)table->data_bytes)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "the table or one of its parts is NULL, or a count is negative");
    }
    return table->row_count <= TSI_CHUNK_TABLE_ROWS_MAX &&
                   table->location_count <= TSI_CHUNK_TABLE_ROWS_MAX
               ? TESS_OK
               : tsi_error_unsupported(error, TESS_ELIMIT,
                                       "a table has at most %d rows and locations",
                                       TSI_CHUNK_TABLE_ROWS_MAX);
}

static tess_status
read_metadata(const char *text, struct tsi_entry *entry, struct tsi_error *error)
{
    struct tsi_zarr_node node = {0};
    const tess_status status = tsi_zarr_node_of_text(text, &node, error);
    if (status == TESS_OK) {
        tsi_zarr_parse(&node, entry);
    }
    tsi_zarr_node_fini(&node);
    return entry->refusal.status != TESS_OK ? tsi_error_copy(error, &entry->refusal) : status;
}

static tess_status
add_row(const tess_table *given, const uint32_t *files, tess_table_row row,
        struct tsi_chunk_table *table, struct tsi_error *error)
{
    if (row.location >= 0 && row.location < given->location_count) {
        return tsi_chunk_table_add_range(table, row.chunk, files[row.location], row.offset,
                                         row.bytes, error);
    }
    if (row.location != -1 || row.offset < 0 || row.bytes < 0 || given->data == NULL ||
        (uint64_t)row.offset + (uint64_t)row.bytes > given->data_bytes) {
        return tsi_error_set(error, TESS_EFORMAT,
                             "it is neither at one of the locations nor in the data");
    }
    const struct tsi_span content = {(const unsigned char *)given->data + row.offset,
                                     (size_t)row.bytes};
    return tsi_chunk_table_add_inline(table, row.chunk, content, error);
}

static tess_status
copy_rows(const tess_table *given, struct tsi_entry *entry, struct tsi_error *error)
{
    uint32_t *files =
        tsi_arena_alloc(&entry->arena, ((size_t)given->location_count + 1) * sizeof *files);
    if (files == NULL || !tsi_vec_reserve(&entry->table.rows, given->row_count)) {
        return tsi_entry_no_memory(error);
    }
    tess_status status = TESS_OK;
    for (int64_t i = 0; i < given->location_count && status == TESS_OK; i++) {
        status =
            given->locations[i] != NULL
                ? tsi_chunk_table_add_name(&entry->table, given->locations[i], &files[i], error)
                : tsi_error_set(error, TESS_EINVAL, "location %" PRId64 " is NULL", i);
    }
    const int64_t count = tsi_chunk_table_count(&entry->layout);
    for (int64_t i = 0; i < given->row_count && status == TESS_OK; i++) {
        const tess_table_row row = given->rows[i];
        status =
            row.chunk >= 0 && row.chunk < count
                ? add_row(given, files, row, &entry->table, error)
                : tsi_error_set(error, TESS_EFORMAT, "the array has %" PRId64 " chunks", count);
        if (status != TESS_OK) {
            tsi_error_prefix(error, "chunk %" PRId64, row.chunk);
        }
    }
    return status;
}

static tess_status
describe(const tess_table *given, const tess_open_options *options, tess_dataset *dataset,
         struct tsi_entry *entry, struct tsi_error *error)
{
    struct tsi_location *location = &entry->layout.location;
    snprintf(dataset->path, sizeof dataset->path, "the table of '%s'",
             given->name != NULL ? given->name : "/");
    tess_status status = check_table(given, error);
    status = status == TESS_OK ? read_metadata(given->metadata, entry, error) : status;
    status = status == TESS_OK
                 ? tsi_dataset_set_server(location, "s3://", TSI_DATASET_SERVER(options), error)
                 : status;
    status = status == TESS_OK ? copy_rows(given, entry, error) : status;
    if (status != TESS_OK) {
        tsi_error_prefix(error, "%s", dataset->path);
    }
    dataset->decodes_cf = options->decode_cf;
    location->path = dataset->path;
    entry->layout.missing_is_error = options->missing_is_error;
    entry->has_table = true;
    return status;
}

static tess_array *
open_table(tess_session *session, const tess_table *table, const tess_open_options *options)
{
    tess_table given = {0};
    tess_open_options own = {0};
    tess_dataset dataset = {0};
    struct tsi_error error;
    struct tsi_entry *entry = tsi_entry_new();
    if (entry == NULL) {
        return tsi_store_fail(session, tsi_entry_no_memory(&error), &error);
    }
    tess_status status = tsi_store_options(&given, sizeof given, table, &error);
    status = status == TESS_OK ? tsi_store_options(&own, sizeof own, options, &error) : status;
    status = status == TESS_OK ? describe(&given, &own, &dataset, entry, &error) : status;
    tess_array *x = status == TESS_OK
                        ? tsi_store_read_entry(session, &dataset, "", entry, own.chunks)
                        : tsi_store_fail(session, status, &error);
    tess_entry_free(&entry->told);
    return x;
}

tess_array *(tess_open_table)(tess_session *session, const tess_table *table,
                              const tess_open_options *options)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin_in(&builder, session, "open");
    return tsi_builder_end(&builder, ok ? open_table(session, table, options) : NULL);
}
