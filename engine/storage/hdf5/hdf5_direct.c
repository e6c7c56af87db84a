// SPDX-License-Identifier: Apache-2.0
//
// Dimensions follow the rules of hdf5_scales.c, but only scales in the root group are known here.

#include "engine/storage/hdf5/hdf5_direct.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/storage/hdf5/hdf5_attributes.h"
#include "engine/storage/hdf5/hdf5_dense.h"
#include "engine/storage/hdf5/hdf5_fields.h"
#include "engine/storage/hdf5/hdf5_layout.h"
#include "engine/storage/hdf5/hdf5_strings.h"

struct member {
    char *name;
    uint64_t order;
    uint64_t address;
};

struct tsi_hdf5_direct {
    uint64_t root;
    size_t count;
    struct member *members;        // in the order of their creation
    const struct member **by_name; // sorted
    struct tsi_map by_address;     // to the index of a member
    _Atomic int64_t *lengths;      // of each member that is an unlimited scale; 0 until it is known
};

// A group or a dataset with all its attributes, in the order of their creation.
struct object {
    struct tsi_hdf5_header header;
    TSI_VEC(struct tsi_hdf5_attribute) attributes;
};

struct reader {
    struct tsi_hdf5_direct *direct;
    struct tsi_hdf5_parser parser;
    struct tsi_entry *entry;
};

static bool
require(struct reader *reader, bool holds)
{
    return tsi_hdf5_parser_require(&reader->parser, holds);
}

static int
compare_members(const void *left, const void *right)
{
    const struct member *a = left;
    const struct member *b = right;
    return (a->order > b->order) - (a->order < b->order);
}

static int
compare_names(const void *left, const void *right)
{
    return strcmp((*(const struct member *const *)left)->name,
                  (*(const struct member *const *)right)->name);
}

static int
compare_items(const void *left, const void *right)
{
    const struct tsi_hdf5_item *a = left;
    const struct tsi_hdf5_item *b = right;
    return (a->order > b->order) - (a->order < b->order);
}

// An object with two names fails, since either could be that of a dimension.
static bool
add_members(struct tsi_hdf5_direct *direct, struct tsi_hdf5_parser *parser,
            const tsi_hdf5_items *links)
{
    direct->members = tsi_calloc(links->count + 1, sizeof *direct->members);
    direct->by_name = tsi_calloc(links->count + 1, sizeof(struct member *));
    direct->lengths = tsi_calloc(links->count + 1, sizeof *direct->lengths);
    if (direct->members == NULL || direct->by_name == NULL || direct->lengths == NULL) {
        return false;
    }
    for (size_t i = 0; i < links->count; i++) {
        const struct tsi_hdf5_hard_link link =
            tsi_hdf5_fields_link(parser, links->items[i].message);
        char *name = !parser->has_failed ? tsi_calloc(link.name.left + 1, 1) : NULL;
        if (name == NULL) {
            return false;
        }
        memcpy(name, link.name.at, link.name.left);
        direct->members[direct->count++] = (struct member){name, link.order, link.address};
    }
    qsort(direct->members, direct->count, sizeof *direct->members, compare_members);
    bool is_indexed = true;
    for (size_t i = 0; i < direct->count && is_indexed; i++) {
        direct->by_name[i] = &direct->members[i];
        is_indexed = tsi_map_put(&direct->by_address, direct->members[i].address, i) &&
                     direct->by_address.count == i + 1;
    }
    if (is_indexed) {
        qsort(direct->by_name, direct->count, sizeof(struct member *), compare_names);
    }
    return is_indexed;
}

struct tsi_hdf5_direct *
tsi_hdf5_direct_new(struct tsi_ranges *ranges)
{
    struct tsi_hdf5_direct *direct = ranges->is_remote ? NULL : tsi_calloc(1, sizeof *direct);
    if (direct == NULL) {
        return NULL;
    }
    struct tsi_hdf5_parser parser = {.ranges = ranges};
    direct->root = tsi_hdf5_parser_root(&parser);
    struct tsi_hdf5_header header = tsi_hdf5_parser_header(&parser, direct->root);
    tsi_hdf5_dense_add_links(&parser, &header);
    if (parser.has_failed || header.link_info.at == NULL ||
        !add_members(direct, &parser, &header.links)) {
        tsi_hdf5_direct_free(direct);
        direct = NULL;
    }
    tsi_hdf5_header_fini(&header);
    tsi_hdf5_parser_fini(&parser);
    return direct;
}

void
tsi_hdf5_direct_free(struct tsi_hdf5_direct *direct)
{
    if (direct == NULL) {
        return;
    }
    for (size_t i = 0; i < direct->count; i++) {
        tsi_free(direct->members[i].name);
    }
    tsi_free(direct->members);
    tsi_free(direct->by_name);
    tsi_free((void *)direct->lengths);
    tsi_map_fini(&direct->by_address);
    tsi_free(direct);
}

static const struct member *
find_member(const struct tsi_hdf5_direct *direct, const char *prefix, const char *name)
{
    char whole[TSI_PATH_MAX + sizeof TSI_HDF5_NO_SCALE];
    snprintf(whole, sizeof whole, "%s%s", prefix, name);
    const struct member *key = &(struct member){.name = whole};
    const struct member *const *found =
        bsearch(&key, direct->by_name, direct->count, sizeof(struct member *), compare_names);
    return found != NULL ? *found : NULL;
}

static struct object
read_object(struct reader *reader, uint64_t address)
{
    struct object object = {.header = tsi_hdf5_parser_header(&reader->parser, address)};
    tsi_hdf5_dense_add_attributes(&reader->parser, &object.header);
    const tsi_hdf5_items *items = &object.header.attributes;
    if (items->count > 0) {
        qsort(items->items, items->count, sizeof *items->items, compare_items);
    }
    for (size_t i = 0; i < items->count && !reader->parser.has_failed; i++) {
        const struct tsi_hdf5_attribute attribute =
            tsi_hdf5_fields_attribute(&reader->parser, items->items[i].message);
        require(reader, (i == 0 || items->items[i - 1].order < items->items[i].order) &&
                            tsi_vec_push(&object.attributes, attribute));
    }
    return object;
}

static void
free_object(struct object *object)
{
    tsi_hdf5_header_fini(&object->header);
    tsi_vec_fini(&object->attributes);
}

static const struct tsi_hdf5_attribute *
find_attribute(const struct object *object, const char *name)
{
    for (size_t i = 0; i < object->attributes.count; i++) {
        if (strcmp(object->attributes.items[i].name, name) == 0) {
            return &object->attributes.items[i];
        }
    }
    return NULL;
}

static bool
has_text(struct reader *reader, const struct object *object, const char *name, const char *start)
{
    const struct tsi_hdf5_attribute *found = find_attribute(object, name);
    return found != NULL &&
           require(reader, found->type.kind == TSI_HDF5_TYPE_CHARS && found->space.count <= 1) &&
           found->values.left >= strlen(start) &&
           memcmp(found->values.at, start, strlen(start)) == 0;
}

static bool
is_scale(struct reader *reader, const struct object *object)
{
    return has_text(reader, object, "CLASS", "DIMENSION_SCALE");
}

static bool
is_bare_dimension(struct reader *reader, const struct object *object)
{
    return has_text(reader, object, "NAME", TSI_HDF5_BARE_DIMENSION);
}

// Adds each string of an attribute to `shown` as text, and to `stored` as its bytes.
static void
list_texts(struct reader *reader, const struct tsi_hdf5_attribute *attribute, json_t *shown,
           json_t *stored)
{
    const bool is_fixed = attribute->type.kind == TSI_HDF5_TYPE_CHARS;
    struct tsi_hdf5_cursor values = attribute->values;
    for (uint64_t i = 0; i < attribute->space.count && !reader->parser.has_failed; i++) {
        const struct tsi_hdf5_cursor part =
            is_fixed ? tsi_hdf5_take_part(&values, attribute->type.bytes)
                     : tsi_hdf5_parser_sequence(&reader->parser, &values, 1);
        const char *text = part.at != NULL ? (const char *)part.at : "";
        const size_t bytes = is_fixed ? part.left : strnlen(text, part.left);
        json_t *exact = part.at != NULL ? json_stringn_nocheck(text, bytes) : json_null();
        const int failure = json_array_append_new(stored, exact);
        json_t *value = attribute->type.is_padded ? tsi_json_of_padded_text(text, bytes)
                                                  : tsi_json_of_text(text, bytes);
        require(reader, json_array_append_new(shown, value) == 0 && failure == 0);
    }
}

// Takes over a list of at most one item, and returns that item or an empty string.
static json_t *
unwrap(json_t *list)
{
    json_t *item =
        json_array_size(list) > 0 ? json_incref(json_array_get(list, 0)) : json_string("");
    json_decref(list);
    return item;
}

static void
add_text(struct reader *reader, const struct tsi_hdf5_attribute *attribute)
{
    json_t *shown = json_array();
    json_t *stored = json_array();
    list_texts(reader, attribute, shown, stored);
    const bool is_char =
        attribute->type.kind == TSI_HDF5_TYPE_CHARS && attribute->space.shape.ndim == 0;
    shown = attribute->space.count <= 1 ? unwrap(shown) : shown;
    stored = is_char ? unwrap(stored) : stored;
    const char *name = attribute->name;
    require(reader,
            tsi_entry_set_attribute(reader->entry, name, shown, TESS_NONE, NULL) == TESS_OK);
    require(reader, tsi_entry_set_stored_text(reader->entry, name, stored, NULL) == TESS_OK);
}

static void
add_attributes(struct reader *reader, const struct object *object)
{
    const bool is_of_scale = is_scale(reader, object);
    reader->entry->is_bare_dimension = is_of_scale && is_bare_dimension(reader, object);
    for (size_t i = 0; i < object->attributes.count && !reader->parser.has_failed; i++) {
        const struct tsi_hdf5_attribute *one = &object->attributes.items[i];
        const struct tsi_hdf5_type *type = &one->type;
        if (tsi_hdf5_is_reserved(one->name, is_of_scale) ||
            !require(reader, one->space.shape.ndim <= 1)) {
            continue;
        }
        if (type->kind == TSI_HDF5_TYPE_CHARS || type->kind == TSI_HDF5_TYPE_STRING) {
            add_text(reader, one);
        } else if (require(reader, type->kind == TSI_HDF5_TYPE_NUMBER)) {
            json_t *value = tsi_json_of_elements(one->values.at, one->space.count, type->dtype,
                                                 type->is_big_endian);
            require(reader, tsi_entry_set_attribute(reader->entry, one->name, value, type->dtype,
                                                    NULL) == TESS_OK);
        }
    }
}

// Named types and dimensions without a variable are not listed.
static void
list_members(struct reader *reader)
{
    struct tsi_entry *entry = reader->entry;
    entry->told.is_group = true;
    entry->has_order = true;
    for (size_t i = 0; i < reader->direct->count && !reader->parser.has_failed; i++) {
        const char *name = reader->direct->members[i].name;
        struct reader own = {.parser = {.ranges = reader->parser.ranges}};
        struct object object = read_object(&own, reader->direct->members[i].address);
        const bool is_listed =
            object.header.link_info.at != NULL ||
            (object.header.layout.at != NULL && !is_bare_dimension(&own, &object));
        name += strstr(name, TSI_HDF5_NO_SCALE) == name ? strlen(TSI_HDF5_NO_SCALE) : 0;
        require(reader, !own.parser.has_failed &&
                            (!is_listed ||
                             tsi_names_add(&entry->members, name, strlen(name), NULL) == TESS_OK));
        free_object(&object);
        tsi_hdf5_parser_fini(&own.parser);
    }
}

static int64_t
size_of(struct reader *reader, uint64_t address, uint64_t axis)
{
    struct tsi_hdf5_parser own = {.ranges = reader->parser.ranges};
    struct tsi_hdf5_header header = tsi_hdf5_parser_header(&own, address);
    const tess_shape shape = tsi_hdf5_parser_require(&own, header.space.at != NULL)
                                 ? tsi_hdf5_fields_space(&own, header.space).shape
                                 : (tess_shape){0};
    tsi_hdf5_header_fini(&header);
    tsi_hdf5_parser_fini(&own);
    return require(reader, !own.has_failed && axis < (uint64_t)shape.ndim) ? shape.size[axis] : 0;
}

// The size of the longest variable along an unlimited dimension of NetCDF; 0 for another scale. An
// element of REFERENCE_LIST has the address of a variable and an axis, and may be padded.
static int64_t
longest_use(struct reader *reader, uint64_t address)
{
    enum { USE_BYTES = TSI_HDF5_WORD + 4, PADDED_USE_BYTES = 2 * TSI_HDF5_WORD };
    struct object scale = read_object(reader, address);
    const bool is_of_netcdf =
        find_attribute(&scale, "_Netcdf4Dimid") != NULL || is_bare_dimension(reader, &scale);
    const struct tsi_hdf5_attribute *uses = find_attribute(&scale, "REFERENCE_LIST");
    int64_t longest = is_of_netcdf ? size_of(reader, address, 0) : 0;
    if (is_of_netcdf && uses != NULL) {
        const size_t bytes = uses->type.bytes;
        struct tsi_hdf5_cursor values = uses->values;
        require(reader, uses->type.kind == TSI_HDF5_TYPE_PAIR &&
                            (bytes == USE_BYTES || bytes == PADDED_USE_BYTES));
        while (values.left > 0 && !reader->parser.has_failed) {
            struct tsi_hdf5_cursor use = tsi_hdf5_take_part(&values, bytes);
            const uint64_t user = tsi_hdf5_take(&use, TSI_HDF5_WORD);
            const int64_t size = size_of(reader, user, tsi_hdf5_take(&use, 4));
            longest = size > longest ? size : longest;
        }
    }
    free_object(&scale);
    return longest;
}

static void
set_scale(struct reader *reader, int axis, uint64_t address)
{
    struct tsi_hdf5_direct *direct = reader->direct;
    tess_entry *told = &reader->entry->told;
    const uint64_t *index = tsi_map_get(&direct->by_address, address);
    if (index == NULL) {
        require(reader, false);
        return;
    }
    told->dimensions[axis] = tsi_arena_strdup(&reader->entry->arena, direct->members[*index].name);
    if (!require(reader, told->dimensions[axis] != NULL) || (told->unlimited >> axis & 1) == 0) {
        return;
    }
    int64_t length = atomic_load(&direct->lengths[*index]);
    length = length > 0 ? length : longest_use(reader, address);
    if (!reader->parser.has_failed) {
        atomic_store(&direct->lengths[*index], length);
    }
    told->shape.size[axis] = length > told->shape.size[axis] ? length : told->shape.size[axis];
}

static void
set_dimensions(struct reader *reader, const struct object *object, uint64_t address)
{
    const int ndim = reader->entry->told.shape.ndim;
    const struct tsi_hdf5_attribute *list = find_attribute(object, "DIMENSION_LIST");
    require(reader, find_attribute(object, "DIMENSION_LABELS") == NULL);
    if (list != NULL && require(reader, list->type.kind == TSI_HDF5_TYPE_REFERENCES &&
                                            list->space.count == (uint64_t)ndim)) {
        struct tsi_hdf5_cursor values = list->values;
        for (int a = 0; a < ndim && !reader->parser.has_failed; a++) {
            struct tsi_hdf5_cursor scales =
                tsi_hdf5_parser_sequence(&reader->parser, &values, TSI_HDF5_WORD);
            if (scales.left > 0) {
                set_scale(reader, a, tsi_hdf5_take(&scales, TSI_HDF5_WORD));
            }
        }
    }
    if (ndim > 0 && is_scale(reader, object) && require(reader, ndim == 1)) {
        set_scale(reader, 0, address);
    }
}

static void
add_filters(struct reader *reader, struct tsi_hdf5_cursor message)
{
    enum { FIRST_FOREIGN = 256 };
    const uint64_t version = tsi_hdf5_take(&message, 1);
    const uint64_t count = tsi_hdf5_take(&message, 1);
    const bool is_old = version == 1;
    tsi_hdf5_take_part(&message, is_old ? 6 : 0);
    for (uint64_t i = 0; i < count && require(reader, is_old || version == 2); i++) {
        const uint64_t number = tsi_hdf5_take(&message, 2);
        const uint64_t name_bytes =
            tsi_hdf5_take(&message, is_old || number >= FIRST_FOREIGN ? 2 : 0);
        tsi_hdf5_take_part(&message, 2); // whether the filter is optional
        const uint64_t value_count = tsi_hdf5_take(&message, 2);
        tsi_hdf5_take_part(&message, name_bytes);
        struct tsi_hdf5_cursor values = tsi_hdf5_take_part(&message, 4 * value_count);
        tsi_hdf5_take_part(&message, is_old ? value_count % 2 * 4 : 0);
        const unsigned first = (unsigned)tsi_hdf5_take(&values, 4);
        require(reader,
                !message.is_bad && tsi_hdf5_layout_filter(reader->entry, (int)number, first));
    }
}

// `message` is the rest of a layout message. It has one more size, that of an element.
static void
set_chunks(struct reader *reader, uint64_t version, struct tsi_hdf5_cursor message,
           struct tsi_hdf5_type type)
{
    const int ndim = reader->entry->told.shape.ndim;
    tsi_hdf5_take_part(&message, version == 4 ? 1 : 0); // flags
    const uint64_t count = tsi_hdf5_take(&message, 1);
    const uint64_t width = version == 4 ? tsi_hdf5_take(&message, 1) : 4;
    tsi_hdf5_take_part(&message, version == 4 ? 0 : TSI_HDF5_WORD); // the address of the index
    int64_t size[TESS_NDIM_MAX] = {0};
    for (int a = 0; a < ndim && width <= 4; a++) {
        size[a] = (int64_t)tsi_hdf5_take(&message, width);
    }
    if (require(reader, width <= 4 && count == (uint64_t)ndim + 1 &&
                            tsi_hdf5_take(&message, width) == type.bytes)) {
        tsi_hdf5_layout_chunks(reader->entry, size, type.is_big_endian);
    }
}

static void
set_storage(struct reader *reader, const struct tsi_hdf5_header *header, struct tsi_hdf5_type type,
            const struct tsi_disk_file *file, uint64_t element_count)
{
    enum { COMPACT, CONTIGUOUS, CHUNKED };
    struct tsi_hdf5_cursor message = header->layout;
    const uint64_t version = tsi_hdf5_take(&message, 1);
    const uint64_t kind = tsi_hdf5_take(&message, 1);
    if (!require(reader, (version == 3 || version == 4) && kind <= CHUNKED &&
                             (kind == CHUNKED || header->filters.at == NULL))) {
        return;
    }
    if (kind == CHUNKED) {
        set_chunks(reader, version, message, type);
        if (header->filters.at != NULL) {
            add_filters(reader, header->filters);
        }
        return;
    }
    const uint64_t address = tsi_hdf5_take(&message, TSI_HDF5_WORD);
    const uint64_t bytes = tsi_hdf5_take(&message, TSI_HDF5_WORD);
    if (kind == COMPACT || address == TSI_HDF5_NO_ADDRESS || element_count == 0) {
        tsi_hdf5_layout_pieces(reader->entry);
    } else if (require(reader, address <= INT64_MAX && bytes / type.bytes == element_count)) {
        tsi_hdf5_layout_contiguous(reader->entry, file, (int64_t)address, type.is_big_endian);
    }
}

static void
describe_dataset(struct reader *reader, const struct object *object, const struct member *member)
{
    struct tsi_entry *entry = reader->entry;
    const struct tsi_hdf5_header *header = &object->header;
    if (!require(reader, header->space.at != NULL && header->type.at != NULL &&
                             header->fill.at != NULL && header->layout.at != NULL)) {
        return;
    }
    const struct tsi_hdf5_space space = tsi_hdf5_fields_space(&reader->parser, header->space);
    const struct tsi_hdf5_type type = tsi_hdf5_fields_type(header->type);
    entry->told.shape = space.shape;
    entry->told.unlimited = space.unlimited;
    entry->layout.name = tsi_arena_printf(&entry->arena, "/%s", member->name);
    require(reader, entry->layout.name != NULL && (space.shape.ndim > 0 || space.count == 1));
    set_dimensions(reader, object, member->address);
    if (type.kind == TSI_HDF5_TYPE_CHARS) {
        tsi_hdf5_strings_describe(entry, type.bytes);
        tsi_error_unsupported(&entry->refusal, TESS_EDTYPE,
                              "elements of a string type have no dtype");
        return;
    }
    const struct tsi_hdf5_cursor fill = tsi_hdf5_fields_fill(&reader->parser, header->fill);
    if (!require(reader, type.kind == TSI_HDF5_TYPE_NUMBER &&
                             (fill.left == 0 || fill.left == type.bytes))) {
        return;
    }
    struct tsi_disk_file file = reader->parser.ranges->file;
    file.name = entry->layout.location.path;
    entry->told.dtype = type.dtype;
    tsi_hdf5_layout_begin(entry, &file);
    if (fill.at != NULL) {
        const uint64_t zero = 0;
        tsi_hdf5_layout_fill(entry, fill.left > 0 ? (const void *)fill.at : &zero,
                             type.is_big_endian);
    }
    set_storage(reader, header, type, &file, space.count);
    const bool is_short =
        memcmp(space.shape.size, entry->told.shape.size, sizeof space.shape.size) != 0;
    if (!reader->parser.has_failed) {
        tsi_hdf5_layout_end(entry, is_short && fill.left == 0);
    }
    require(reader, entry->refusal.status == TESS_OK);
}

bool
tsi_hdf5_direct_describe(struct tsi_hdf5_direct *direct, struct tsi_ranges *ranges,
                         const char *name, struct tsi_entry *entry)
{
    const struct member *member = find_member(direct, TSI_HDF5_NO_SCALE, name);
    member = member != NULL ? member : find_member(direct, "", name);
    if (member == NULL && name[0] != '\0') {
        return false;
    }
    struct reader reader = {direct, {.ranges = ranges}, entry};
    struct object object = read_object(&reader, member != NULL ? member->address : direct->root);
    entry->told.format = "hdf5";
    entry->layout.location = *ranges->objects->location;
    add_attributes(&reader, &object);
    if (member != NULL) {
        describe_dataset(&reader, &object, member);
    } else {
        list_members(&reader);
    }
    free_object(&object);
    tsi_hdf5_parser_fini(&reader.parser);
    return !reader.parser.has_failed;
}
