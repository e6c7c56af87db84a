// SPDX-License-Identifier: Apache-2.0
//
// The classic formats of NetCDF: CDF-1, CDF-2 (offsets of 64 bits) and CDF-5 (counts too). A header
// lists dimensions, attributes and variables; all numbers are big-endian. Variables along the
// unlimited dimension take turns, one record of each, so they are flat with a longer first stride.

#include "engine/storage/netcdf/netcdf3.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/saturate.h"

enum { TAG_DIMENSIONS = 10, TAG_VARIABLES = 11, TAG_ATTRIBUTES = 12 };

#define READ_AHEAD_BYTES ((size_t)16 << 10)
#define HEADER_BYTES_MAX ((size_t)64 << 20)

// By their numbers, from 1. Characters have no dtype.
static const tess_dtype types[] = {TESS_I8, TESS_NONE, TESS_I16, TESS_I32, TESS_F32, TESS_F64,
                                   TESS_U8, TESS_U16,  TESS_U32, TESS_I64, TESS_U64};

struct dimension {
    const char *name;
    int64_t size; // 0: unlimited
};

struct variable {
    const char *name;
    size_t at; // in the header
};

// A description parses its part of the header again, with a shallow copy of this.
struct tsi_netcdf3 {
    struct tsi_arena arena;
    struct tsi_ranges *ranges;
    TSI_VEC(unsigned char) bytes; // of the file, as far as it was read
    size_t at;
    size_t count_width;
    size_t offset_width;
    TSI_VEC(struct dimension) dimensions;
    TSI_VEC(struct variable) variables; // sorted by name
    size_t attributes_at;               // those of the file, which the variables follow
    uint64_t record_count;
    uint64_t record_bytes;  // of all variables that have records
    uint64_t padding_bytes; // of these, if there is only one such variable: it has none
    int64_t first_record;
    struct tsi_entry *entry; // NULL while the header is indexed
    tess_status status;      // after a failure all numbers are 0
    struct tsi_error *error;
};

static void
require(struct tsi_netcdf3 *header, bool holds)
{
    if (!holds && header->status == TESS_OK) {
        header->status = tsi_error_set(header->error, TESS_EFORMAT,
                                       "the header of NetCDF is damaged near byte %zu", header->at);
    }
}

static void
require_memory(struct tsi_netcdf3 *header, bool is_there)
{
    if (!is_there && header->status == TESS_OK) {
        header->status = tsi_entry_no_memory(header->error);
    }
}

// The next `bytes`, which are padded to four, until the next call; NULL after a failure.
static const unsigned char *
take(struct tsi_netcdf3 *header, uint64_t bytes)
{
    const size_t size = (size_t)header->ranges->file.info.st_size;
    const size_t end = tsi_saturate_add(bytes, header->at + 3) / 4 * 4;
    const size_t had = header->bytes.count;
    require(header, end <= size && end <= HEADER_BYTES_MAX);
    if (header->status == TESS_OK && end > had) {
        const size_t wished = end + had + READ_AHEAD_BYTES;
        const size_t more = (wished < size ? wished : size) - had;
        header->status = tsi_vec_reserve(&header->bytes, more)
                             ? tsi_ranges_read(header->ranges, had, more, header->bytes.items + had,
                                               header->error)
                             : tsi_entry_no_memory(header->error);
        header->bytes.count += more;
    }
    if (header->status != TESS_OK) {
        return NULL;
    }
    const unsigned char *data = header->bytes.items + header->at;
    header->at = end;
    return data;
}

static uint64_t
take_number(struct tsi_netcdf3 *header, size_t width)
{
    const unsigned char *data = take(header, width);
    uint64_t number = 0;
    for (size_t i = 0; i < width && data != NULL; i++) {
        number = number << 8 | data[i];
    }
    return number;
}

static int64_t
take_size(struct tsi_netcdf3 *header, size_t width)
{
    const uint64_t size = take_number(header, width);
    require(header, size <= TSI_RECIPE_SIZE_MAX);
    return header->status == TESS_OK ? (int64_t)size : 0;
}

static const char *
take_name(struct tsi_netcdf3 *header)
{
    const size_t count = take_number(header, header->count_width);
    const unsigned char *data = take(header, count);
    struct tsi_arena *arena = header->entry != NULL ? &header->entry->arena : &header->arena;
    char *name = data != NULL ? tsi_arena_alloc(arena, count + 1) : NULL;
    require_memory(header, name != NULL);
    return name != NULL ? memcpy(name, data, count) : "";
}

// The length of the list that has `tag`.
static int64_t
take_list(struct tsi_netcdf3 *header, uint64_t tag)
{
    const uint64_t found = take_number(header, 4);
    const int64_t count = take_size(header, header->count_width);
    require(header, found == tag || (found == 0 && count == 0));
    return count;
}

static tess_dtype
take_type(struct tsi_netcdf3 *header, size_t *item_bytes)
{
    const uint64_t index = take_number(header, 4) - 1;
    const bool is_known = index < sizeof types / sizeof types[0];
    const tess_dtype dtype = is_known ? types[index] : TESS_NONE;
    require(header, is_known);
    *item_bytes = dtype != TESS_NONE ? tess_dtype_bytes(dtype) : 1;
    return dtype;
}

static void
take_attributes(struct tsi_netcdf3 *header, bool are_wanted)
{
    for (int64_t left = take_list(header, TAG_ATTRIBUTES); left > 0 && header->status == TESS_OK;
         left--) {
        size_t item_bytes = 0;
        const char *name = are_wanted ? take_name(header) : "";
        if (!are_wanted) {
            take(header, take_number(header, header->count_width));
        }
        const tess_dtype dtype = take_type(header, &item_bytes);
        const size_t count = (size_t)take_size(header, header->count_width);
        const unsigned char *data = take(header, count * item_bytes);
        if (data != NULL && are_wanted) {
            json_t *value = dtype == TESS_NONE ? tsi_json_of_text((const char *)data, count)
                                               : tsi_json_of_elements(data, count, dtype, true);
            header->status =
                tsi_entry_set_attribute(header->entry, name, value, dtype, header->error);
        }
    }
}

// Returns the elements of the variable, or of one of its records. Of too many axes `ndim` is one
// more than there may be.
static uint64_t
take_axes(struct tsi_netcdf3 *header, tess_entry *variable)
{
    const int64_t ndim = take_size(header, header->count_width);
    uint64_t count = 1;
    variable->shape.ndim = ndim <= TESS_NDIM_MAX ? (int)ndim : TESS_NDIM_MAX + 1;
    for (int64_t a = 0; a < ndim && header->status == TESS_OK; a++) {
        const uint64_t index = take_number(header, header->count_width);
        if (index >= header->dimensions.count) {
            require(header, false);
            break;
        }
        const struct dimension *dimension = &header->dimensions.items[index];
        require(header, dimension->size > 0 || a == 0);
        variable->unlimited |= dimension->size == 0;
        count = tsi_saturate_multiply(count, dimension->size > 0 ? (uint64_t)dimension->size : 1);
        variable->shape.size[a % TESS_NDIM_MAX] = dimension->size;
        variable->dimensions[a % TESS_NDIM_MAX] = dimension->name;
    }
    return count;
}

// What the header says of a variable, apart from its attributes.
struct facts {
    const char *name;
    tess_entry told;
    uint64_t bytes; // of all elements, or of one record
    int64_t offset;
};

static struct facts
take_variable(struct tsi_netcdf3 *header, bool wants_attributes)
{
    struct facts facts = {.name = take_name(header), .told = {.format = "netcdf3"}};
    size_t item_bytes = 0;
    const uint64_t count = take_axes(header, &facts.told);
    take_attributes(header, wants_attributes);
    facts.told.dtype = take_type(header, &item_bytes);
    facts.bytes = tsi_saturate_multiply(count, item_bytes);
    take_number(header, header->count_width); // its size, which is wrong beyond 4 GiB
    facts.offset = take_size(header, header->offset_width);
    return facts;
}

static void
index_variable(struct tsi_netcdf3 *header)
{
    const size_t at = header->at;
    const struct facts facts = take_variable(header, false);
    const struct variable variable = {facts.name, at};
    require_memory(header, tsi_vec_push(&header->variables, variable));
    if (facts.told.unlimited != 0) {
        const uint64_t bytes = facts.bytes;
        header->padding_bytes = header->record_bytes == 0 ? -bytes % 4 : 0;
        header->first_record = header->record_bytes == 0 ? facts.offset : header->first_record;
        header->record_bytes = tsi_saturate_add(header->record_bytes + -bytes % 4, bytes);
        require(header, header->record_bytes <= TSI_RECIPE_SIZE_MAX);
    }
}

static void
finish_variable(struct tsi_netcdf3 *header, uint64_t record_count)
{
    struct tsi_entry *entry = header->entry;
    const int64_t size = header->ranges->file.info.st_size;
    const int64_t stride = (int64_t)(header->record_bytes - header->padding_bytes);
    if (entry->told.unlimited != 0 && stride > 0) {
        // A file that was written as a stream has all ones for the number of its records.
        if (record_count == UINT64_MAX >> (64 - 8 * header->count_width)) {
            record_count = size > header->first_record
                               ? (uint64_t)((size - header->first_record) / stride)
                               : 0;
        }
        require(header, record_count <= TSI_RECIPE_SIZE_MAX);
        entry->told.shape.size[0] = (int64_t)record_count;
        entry->file.stride[0] = stride;
    }
    tsi_entry_check_flat(entry, (uint64_t)size);
    if (entry->told.dtype == TESS_NONE) {
        tsi_error_unsupported(&entry->refusal, TESS_EDTYPE,
                              "elements of the type 'char' have no dtype");
    }
}

static int
compare_names(const void *a, const void *b)
{
    return strcmp(((const struct variable *)a)->name, ((const struct variable *)b)->name);
}

static void
index_header(struct tsi_netcdf3 *header)
{
    const uint64_t version = take_number(header, 4) & 0xFF;
    require(header, version == 1 || version == 2 || version == 5);
    header->count_width = version == 5 ? 8 : 4;
    header->offset_width = version == 1 ? 4 : 8;
    header->record_count = take_number(header, header->count_width);
    for (int64_t left = take_list(header, TAG_DIMENSIONS); left > 0 && header->status == TESS_OK;
         left--) {
        struct dimension dimension = {.name = take_name(header)};
        dimension.size = take_size(header, header->count_width);
        require_memory(header, tsi_vec_push(&header->dimensions, dimension));
    }
    header->attributes_at = header->at;
    take_attributes(header, false);
    for (int64_t left = take_list(header, TAG_VARIABLES); left > 0 && header->status == TESS_OK;
         left--) {
        index_variable(header);
    }
    if (header->variables.count > 0) {
        qsort(header->variables.items, header->variables.count, sizeof(struct variable),
              compare_names);
    }
}

tess_status
tsi_netcdf3_new(struct tsi_ranges *ranges, struct tsi_netcdf3 **header, struct tsi_error *error)
{
    *header = tsi_calloc(1, sizeof **header);
    if (*header == NULL) {
        return tsi_entry_no_memory(error);
    }
    (*header)->ranges = ranges;
    (*header)->error = error;
    index_header(*header);
    return (*header)->status;
}

void
tsi_netcdf3_free(struct tsi_netcdf3 *header)
{
    if (header != NULL) {
        tsi_arena_fini(&header->arena);
        tsi_vec_fini(&header->bytes);
        tsi_vec_fini(&header->dimensions);
        tsi_vec_fini(&header->variables);
        tsi_free(header);
    }
}

static void
describe_root(struct tsi_netcdf3 *header)
{
    struct tsi_entry *entry = header->entry;
    entry->has_order = true;
    entry->told.is_group = true;
    header->at = header->attributes_at;
    take_attributes(header, true);
    for (int64_t left = take_list(header, TAG_VARIABLES); left > 0 && header->status == TESS_OK;
         left--) {
        const char *name = take_variable(header, false).name;
        require_memory(header, tsi_vec_push(&entry->members.list, name));
    }
}

static void
describe_variable(struct tsi_netcdf3 *header)
{
    struct tsi_entry *entry = header->entry;
    const struct facts facts = take_variable(header, true);
    if (facts.told.shape.ndim > TESS_NDIM_MAX) {
        tsi_error_unsupported(&entry->refusal, TESS_ESHAPE, "it has more than %d axes",
                              TESS_NDIM_MAX);
    } else if (header->status == TESS_OK) {
        entry->told = facts.told;
        for (int a = 0; a < facts.told.shape.ndim; a++) {
            entry->told.dimensions[a] = tsi_arena_strdup(&entry->arena, facts.told.dimensions[a]);
            require_memory(header, entry->told.dimensions[a] != NULL);
        }
        tsi_entry_set_flat(entry, &header->ranges->file, facts.offset, false, true);
        finish_variable(header, header->record_count);
    }
}

tess_status
tsi_netcdf3_describe(const struct tsi_netcdf3 *header, struct tsi_ranges *ranges, const char *name,
                     struct tsi_entry *entry, struct tsi_error *error)
{
    struct tsi_netcdf3 cursor = *header;
    cursor.ranges = ranges;
    cursor.entry = entry;
    cursor.error = error;
    entry->told.format = "netcdf3";
    if (name[0] == '\0') {
        describe_root(&cursor);
        return cursor.status;
    }
    const struct variable key = {.name = name};
    const struct variable *variable =
        header->variables.count > 0 ? bsearch(&key, header->variables.items,
                                              header->variables.count, sizeof key, compare_names)
                                    : NULL;
    if (variable == NULL) {
        return tsi_entry_not_found(name, error);
    }
    cursor.at = variable->at;
    describe_variable(&cursor);
    return cursor.status;
}
