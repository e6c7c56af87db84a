// SPDX-License-Identifier: Apache-2.0
//
// The entries of a NetCDF-3 file, from its parsed header. Variables are found by binary search.

#include "engine/storage/netcdf/netcdf3.h"

#include <stdlib.h>
#include <string.h>

#include "engine/storage/netcdf/netcdf3_header.h"

struct tsi_netcdf3 {
    struct tsi_netcdf3_header parsed;
    struct tsi_netcdf3_variable *by_name; // in the arena of `parsed`; NULL if there are none
};

static tess_status
read_range(void *ranges, size_t offset, size_t *bytes, void *out, struct tsi_error *error)
{
    return tsi_ranges_read(ranges, offset, *bytes, out, error);
}

static int
compare_names(const void *a, const void *b)
{
    return strcmp(((const struct tsi_netcdf3_variable *)a)->name.chars,
                  ((const struct tsi_netcdf3_variable *)b)->name.chars);
}

tess_status
tsi_netcdf3_new(struct tsi_ranges *ranges, struct tsi_netcdf3 **header, struct tsi_error *error)
{
    *header = tsi_calloc(1, sizeof **header);
    if (*header == NULL) {
        return tsi_entry_no_memory(error);
    }
    struct tsi_netcdf3_header *parsed = &(*header)->parsed;
    const struct tsi_netcdf3_source source = {read_range, ranges,
                                              (size_t)ranges->file.info.st_size};
    const tess_status status = tsi_netcdf3_header_parse(parsed, &source, error);
    const size_t count = parsed->variables.count;
    if (status != TESS_OK || count == 0) {
        return status;
    }
    struct tsi_netcdf3_variable *sorted =
        tsi_arena_copy(&parsed->arena, parsed->variables.items, count * sizeof *sorted);
    if (sorted == NULL) {
        return tsi_entry_no_memory(error);
    }
    qsort(sorted, count, sizeof *sorted, compare_names);
    (*header)->by_name = sorted;
    return TESS_OK;
}

void
tsi_netcdf3_free(struct tsi_netcdf3 *header)
{
    if (header != NULL) {
        tsi_netcdf3_header_fini(&header->parsed);
        tsi_free(header);
    }
}

static tess_status
describe_attributes(const struct tsi_netcdf3_header *parsed, struct tsi_netcdf3_items items,
                    struct tsi_entry *entry, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    for (size_t i = 0; i < items.count && status == TESS_OK; i++) {
        const struct tsi_netcdf3_attribute *one = &parsed->attributes.items[items.first + i];
        const unsigned char *data = parsed->bytes.items + one->at;
        json_t *value = one->dtype == TESS_NONE
                            ? tsi_json_of_padded_text((const char *)data, one->count)
                            : tsi_json_of_elements(data, one->count, one->dtype, true);
        status = tsi_entry_set_attribute(entry, one->name.chars, value, one->dtype, error);
        if (status == TESS_OK && one->dtype == TESS_NONE) {
            status = tsi_entry_set_stored_text(entry, one->name.chars,
                                               json_stringn_nocheck((const char *)data, one->count),
                                               error);
        }
    }
    return status;
}

static tess_status
describe_root(const struct tsi_netcdf3_header *parsed, int64_t file_bytes, struct tsi_entry *entry,
              struct tsi_error *error)
{
    entry->has_order = true;
    entry->told.is_group = true;
    for (size_t i = 0; i < parsed->variables.count; i++) {
        const char *name = tsi_arena_strdup(&entry->arena, parsed->variables.items[i].name.chars);
        if (name == NULL || !tsi_vec_push(&entry->members.list, name)) {
            return tsi_entry_no_memory(error);
        }
    }
    for (size_t i = 0; i < parsed->dimensions.count && entry->wants_details; i++) {
        const struct tsi_netcdf3_dimension *one = &parsed->dimensions.items[i];
        const int64_t size =
            one->size != 0 ? one->size : (int64_t)tsi_netcdf3_header_records(parsed, file_bytes);
        const struct tsi_entry_dimension dimension = {one->name.chars, size, one->size == 0,
                                                      (int64_t)i};
        if (tsi_entry_add_dimension(entry, dimension, error) != TESS_OK) {
            return TESS_ENOMEM;
        }
    }
    return describe_attributes(parsed, parsed->own_attributes, entry, error);
}

static tess_status
describe_array(const struct tsi_netcdf3_header *parsed, const struct tsi_netcdf3_variable *variable,
               const struct tsi_disk_file *file, struct tsi_entry *entry, struct tsi_error *error)
{
    tess_entry *told = &entry->told;
    told->dtype = variable->dtype;
    told->unlimited = variable->has_records;
    told->shape.ndim = (int)variable->axes.count;
    for (int a = 0; a < told->shape.ndim; a++) {
        const size_t index = parsed->axes.items[variable->axes.first + (size_t)a];
        const struct tsi_netcdf3_dimension *dimension = &parsed->dimensions.items[index];
        told->shape.size[a] = dimension->size;
        told->dimensions[a] = tsi_arena_strdup(&entry->arena, dimension->name.chars);
        if (told->dimensions[a] == NULL) {
            return tsi_entry_no_memory(error);
        }
    }
    tsi_entry_set_flat(entry, file, variable->offset, false, true);
    if (variable->has_records) {
        const uint64_t count = tsi_netcdf3_header_records(parsed, file->info.st_size);
        if (count > TSI_RECIPE_SIZE_MAX) {
            return tsi_netcdf3_header_damaged(parsed, error);
        }
        told->shape.size[0] = (int64_t)count;
        entry->file.stride[0] = parsed->record_stride;
    }
    tsi_entry_check_flat(entry, (uint64_t)file->info.st_size);
    if (told->dtype == TESS_NONE) {
        entry->string_type = tsi_strings_type_of(told->shape, TESS_STRINGS_BYTES, 1);
        tsi_error_unsupported(&entry->refusal, TESS_EDTYPE,
                              "elements of the type 'char' have no dtype");
    }
    return TESS_OK;
}

static tess_status
read_text(const struct tsi_netcdf3_variable *variable, struct tsi_ranges *ranges,
          struct tsi_entry *entry, struct tsi_error *error)
{
    const tess_strings *form = &entry->string_type.form;
    char *chars = tsi_strings_new_cells(form, &entry->refusal);
    if (chars == NULL) {
        return TESS_OK;
    }
    const size_t bytes = (size_t)(tess_strings_count(form) * form->width);
    const size_t records = variable->has_records ? (size_t)entry->told.shape.size[0] : 1;
    tess_status status = TESS_OK;
    for (size_t i = 0; i < records && bytes > 0 && status == TESS_OK; i++) {
        const uint64_t offset = (uint64_t)variable->offset + i * (uint64_t)entry->file.stride[0];
        status =
            tsi_ranges_read(ranges, offset, bytes / records, chars + i * (bytes / records), error);
    }
    if (status == TESS_OK) {
        tsi_strings_unpack(form, chars, &entry->details.strings, &entry->refusal);
    }
    tsi_free(chars);
    return status;
}

tess_status
tsi_netcdf3_describe(const struct tsi_netcdf3 *header, struct tsi_ranges *ranges, const char *name,
                     struct tsi_entry *entry, struct tsi_error *error)
{
    const struct tsi_netcdf3_header *parsed = &header->parsed;
    entry->told.format = "netcdf3";
    if (name[0] == '\0') {
        return describe_root(parsed, ranges->file.info.st_size, entry, error);
    }
    const struct tsi_netcdf3_variable key = {.name.chars = name};
    const struct tsi_netcdf3_variable *variable =
        header->by_name != NULL
            ? bsearch(&key, header->by_name, parsed->variables.count, sizeof key, compare_names)
            : NULL;
    if (variable == NULL) {
        return tsi_entry_not_found(name, error);
    }
    tess_status status = describe_attributes(parsed, variable->attributes, entry, error);
    if (variable->axes.count > TESS_NDIM_MAX) {
        tsi_error_unsupported(&entry->refusal, TESS_ESHAPE, "it has more than %d axes",
                              TESS_NDIM_MAX);
        return status;
    }
    status =
        status == TESS_OK ? describe_array(parsed, variable, &ranges->file, entry, error) : status;
    return status == TESS_OK && entry->wants_details && variable->dtype == TESS_NONE
               ? read_text(variable, ranges, entry, error)
               : status;
}
