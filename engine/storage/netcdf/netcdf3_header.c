// SPDX-License-Identifier: Apache-2.0
//
// The classic formats of NetCDF: CDF-1, CDF-2 (offsets of 64 bits) and CDF-5 (counts too). A header
// lists dimensions, attributes and variables; all numbers are big-endian. Variables along the
// unlimited dimension take turns, one record of each, so they are flat with a longer first stride.

#include "engine/storage/netcdf/netcdf3_header.h"

#include <string.h>

#include "engine/base/saturate.h"
#include "engine/storage/recipe.h"

enum { TAG_DIMENSIONS = 10, TAG_VARIABLES = 11, TAG_ATTRIBUTES = 12 };

#define READ_AHEAD_BYTES ((size_t)16 << 10)
#define HEADER_BYTES_MAX ((size_t)64 << 20)

// By their numbers, from 1. Characters have no dtype.
static const tess_dtype types[] = {TESS_I8, TESS_NONE, TESS_I16, TESS_I32, TESS_F32, TESS_F64,
                                   TESS_U8, TESS_U16,  TESS_U32, TESS_I64, TESS_U64};

struct parser {
    struct tsi_netcdf3_header *header;
    const struct tsi_netcdf3_source *source;
    size_t count_width;
    size_t offset_width;
    uint64_t record_bytes;  // of all variables that have records
    uint64_t padding_bytes; // of these, if there is only one such variable: it has none
    tess_status status;     // after a failure all numbers are 0
    struct tsi_error *error;
};

tess_status
tsi_netcdf3_header_damaged(const struct tsi_netcdf3_header *header, struct tsi_error *error)
{
    return tsi_error_set(error, TESS_EFORMAT, "the header of NetCDF is damaged near byte %zu",
                         header->at);
}

static void
require(struct parser *parser, bool holds)
{
    if (!holds && parser->status == TESS_OK) {
        parser->status = tsi_netcdf3_header_damaged(parser->header, parser->error);
    }
}

static void
require_memory(struct parser *parser, bool is_there)
{
    if (!is_there && parser->status == TESS_OK) {
        parser->status = tsi_error_set(parser->error, TESS_ENOMEM, "no memory for metadata");
    }
}

static void
read_past(struct parser *parser, size_t end)
{
    struct tsi_netcdf3_header *header = parser->header;
    const struct tsi_netcdf3_source *source = parser->source;
    const size_t had = header->bytes.count;
    const size_t wished = end + had + READ_AHEAD_BYTES;
    size_t more = (wished < source->bytes_max ? wished : source->bytes_max) - had;
    require_memory(parser, tsi_vec_reserve(&header->bytes, more));
    if (parser->status == TESS_OK) {
        parser->status =
            source->read(source->file, had, &more, header->bytes.items + had, parser->error);
        header->bytes.count += more;
    }
}

// The next `bytes`, which are padded to four, until the next call; NULL after a failure.
static const unsigned char *
take(struct parser *parser, uint64_t bytes)
{
    struct tsi_netcdf3_header *header = parser->header;
    const size_t end = tsi_saturate_add(bytes, header->at + 3) / 4 * 4;
    require(parser, end <= parser->source->bytes_max && end <= HEADER_BYTES_MAX);
    if (parser->status == TESS_OK && end > header->bytes.count) {
        read_past(parser, end);
    }
    require(parser, end <= header->bytes.count);
    if (parser->status != TESS_OK) {
        return NULL;
    }
    const unsigned char *data = header->bytes.items + header->at;
    header->at = end;
    return data;
}

static uint64_t
take_number(struct parser *parser, size_t width)
{
    const unsigned char *data = take(parser, width);
    uint64_t number = 0;
    for (size_t i = 0; i < width && data != NULL; i++) {
        number = number << 8 | data[i];
    }
    return number;
}

static int64_t
take_size(struct parser *parser, size_t width)
{
    const uint64_t size = take_number(parser, width);
    require(parser, size <= TSI_RECIPE_SIZE_MAX);
    return parser->status == TESS_OK ? (int64_t)size : 0;
}

static struct tsi_netcdf3_name
take_name(struct parser *parser)
{
    const size_t count = take_number(parser, parser->count_width);
    const unsigned char *data = take(parser, count);
    char *name = data != NULL ? tsi_arena_alloc(&parser->header->arena, count + 1) : NULL;
    require_memory(parser, name != NULL);
    return name != NULL ? (struct tsi_netcdf3_name){memcpy(name, data, count), count}
                        : (struct tsi_netcdf3_name){"", 0};
}

// The length of the list that has `tag`.
static int64_t
take_list(struct parser *parser, uint64_t tag)
{
    const uint64_t found = take_number(parser, 4);
    const int64_t count = take_size(parser, parser->count_width);
    require(parser, found == tag || (found == 0 && count == 0));
    return count;
}

static tess_dtype
take_type(struct parser *parser, size_t *item_bytes)
{
    const uint64_t index = take_number(parser, 4) - 1;
    const bool is_known = index < sizeof types / sizeof types[0];
    const tess_dtype dtype = is_known ? types[index] : TESS_NONE;
    require(parser, is_known);
    *item_bytes = dtype != TESS_NONE ? tess_dtype_bytes(dtype) : 1;
    return dtype;
}

static struct tsi_netcdf3_items
take_attributes(struct parser *parser)
{
    struct tsi_netcdf3_header *header = parser->header;
    const size_t first = header->attributes.count;
    for (int64_t left = take_list(parser, TAG_ATTRIBUTES); left > 0 && parser->status == TESS_OK;
         left--) {
        size_t item_bytes = 0;
        struct tsi_netcdf3_attribute attribute = {.name = take_name(parser)};
        attribute.dtype = take_type(parser, &item_bytes);
        attribute.count = (size_t)take_size(parser, parser->count_width);
        attribute.at = header->at;
        take(parser, attribute.count * item_bytes);
        require_memory(parser, tsi_vec_push(&header->attributes, attribute));
    }
    return (struct tsi_netcdf3_items){first, header->attributes.count - first};
}

// Returns the elements of the variable, or of one of its records.
static uint64_t
take_axes(struct parser *parser, struct tsi_netcdf3_variable *variable)
{
    struct tsi_netcdf3_header *header = parser->header;
    const int64_t ndim = take_size(parser, parser->count_width);
    uint64_t count = 1;
    variable->axes = (struct tsi_netcdf3_items){header->axes.count, (size_t)ndim};
    for (int64_t a = 0; a < ndim && parser->status == TESS_OK; a++) {
        const size_t index = take_number(parser, parser->count_width);
        if (index >= header->dimensions.count) {
            require(parser, false);
            break;
        }
        const int64_t size = header->dimensions.items[index].size;
        require(parser, size > 0 || a == 0);
        variable->has_records |= size == 0;
        count = tsi_saturate_multiply(count, size > 0 ? (uint64_t)size : 1);
        require_memory(parser, tsi_vec_push(&header->axes, index));
    }
    return count;
}

static void
take_variable(struct parser *parser)
{
    struct tsi_netcdf3_header *header = parser->header;
    struct tsi_netcdf3_variable variable = {.name = take_name(parser)};
    size_t item_bytes = 0;
    const uint64_t count = take_axes(parser, &variable);
    variable.attributes = take_attributes(parser);
    variable.dtype = take_type(parser, &item_bytes);
    take_number(parser, parser->count_width); // its size, which is wrong beyond 4 GiB
    variable.offset = take_size(parser, parser->offset_width);
    require_memory(parser, tsi_vec_push(&header->variables, variable));
    if (variable.has_records) {
        const uint64_t bytes = tsi_saturate_multiply(count, item_bytes);
        parser->padding_bytes = parser->record_bytes == 0 ? -bytes % 4 : 0;
        header->first_record = parser->record_bytes == 0 ? variable.offset : header->first_record;
        parser->record_bytes = tsi_saturate_add(parser->record_bytes + -bytes % 4, bytes);
        require(parser, parser->record_bytes <= TSI_RECIPE_SIZE_MAX);
    }
}

tess_status
tsi_netcdf3_header_parse(struct tsi_netcdf3_header *header, const struct tsi_netcdf3_source *source,
                         struct tsi_error *error)
{
    struct parser parser = {.header = header, .source = source, .error = error};
    const uint64_t version = take_number(&parser, 4) & 0xFF;
    require(&parser, version == 1 || version == 2 || version == 5);
    parser.count_width = version == 5 ? 8 : 4;
    parser.offset_width = version == 1 ? 4 : 8;
    header->record_count = take_number(&parser, parser.count_width);
    // A file that was written as a stream has all ones for the number of its records.
    header->is_streamed = header->record_count == UINT64_MAX >> (64 - 8 * parser.count_width);
    for (int64_t left = take_list(&parser, TAG_DIMENSIONS); left > 0 && parser.status == TESS_OK;
         left--) {
        struct tsi_netcdf3_dimension dimension = {.name = take_name(&parser)};
        dimension.size = take_size(&parser, parser.count_width);
        require_memory(&parser, tsi_vec_push(&header->dimensions, dimension));
    }
    header->own_attributes = take_attributes(&parser);
    for (int64_t left = take_list(&parser, TAG_VARIABLES); left > 0 && parser.status == TESS_OK;
         left--) {
        take_variable(&parser);
    }
    header->record_stride = (int64_t)(parser.record_bytes - parser.padding_bytes);
    return parser.status;
}

void
tsi_netcdf3_header_fini(struct tsi_netcdf3_header *header)
{
    tsi_arena_fini(&header->arena);
    tsi_vec_fini(&header->bytes);
    tsi_vec_fini(&header->dimensions);
    tsi_vec_fini(&header->axes);
    tsi_vec_fini(&header->attributes);
    tsi_vec_fini(&header->variables);
}

uint64_t
tsi_netcdf3_header_records(const struct tsi_netcdf3_header *header, int64_t file_bytes)
{
    if (!header->is_streamed) {
        return header->record_count;
    }
    return header->record_stride > 0 && file_bytes > header->first_record
               ? (uint64_t)((file_bytes - header->first_record) / header->record_stride)
               : 0;
}
