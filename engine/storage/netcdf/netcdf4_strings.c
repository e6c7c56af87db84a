// SPDX-License-Identifier: Apache-2.0
//
// A variable of text keeps its elements in the schema, in the form that HDF5 writes them from.

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/log.h"
#include "engine/storage/netcdf/netcdf4_merge.h"

static tess_status
keep_strings(struct tsi_arena *arena, const tess_strings *strings,
             struct tsi_netcdf4_variable *variable, struct tsi_error *error)
{
    const int64_t count = tess_strings_count(strings);
    const char **items = tsi_arena_alloc(arena, (size_t)(count + 1) * sizeof *items);
    for (int64_t i = 0; items != NULL && i < count; i++) {
        const struct tsi_span text = tsi_strings_item(strings, i);
        if (memchr(text.data, '\0', text.bytes) != NULL) {
            return tsi_error_set(
                error, TESS_EDTYPE,
                "string %" PRId64 " contains a zero byte, which NetCDF does not allow", i);
        }
        char *copy = tsi_arena_alloc(arena, text.bytes + 1);
        if (copy == NULL) {
            return tsi_entry_no_memory(error);
        }
        items[i] = memcpy(copy, text.data, text.bytes);
    }
    variable->text = items;
    return items != NULL ? TESS_OK : tsi_entry_no_memory(error);
}

static tess_status
keep_characters(struct tsi_arena *arena, const tess_strings *strings,
                struct tsi_netcdf4_variable *variable, struct tsi_error *error)
{
    void *cells = tsi_strings_pack(strings, error);
    if (cells == NULL) {
        return error->status;
    }
    const size_t bytes = (size_t)(tess_strings_count(strings) * strings->width);
    variable->text = bytes > 0 ? tsi_arena_copy(arena, cells, bytes) : "";
    tsi_free(cells);
    return variable->text != NULL ? TESS_OK : tsi_entry_no_memory(error);
}

// Gives bytes of any length the width of the longest, and adds the axis of their characters.
static tess_status
add_character_axis(struct tsi_netcdf4 *schema, tess_strings *strings, struct tsi_error *error)
{
    struct tsi_netcdf4_variable *variable = &tsi_vec_last(&schema->variables);
    const int axis = strings->shape.ndim;
    if (axis == TESS_NDIM_MAX) {
        return tsi_error_set(error, TESS_ESHAPE, "with its characters it has more than %d axes",
                             axis);
    }
    if (strings->width == 0) {
        strings->width = 1;
        for (int64_t i = 0; i < tess_strings_count(strings); i++) {
            const int64_t length = (int64_t)tsi_strings_item(strings, i).bytes;
            strings->width = length > strings->width ? length : strings->width;
        }
    }
    char name[TSI_NETCDF4_NAME_MAX];
    snprintf(name, sizeof name, "string%" PRId64, strings->width);
    variable->chunk.size[variable->chunk.ndim++] = strings->width;
    return tsi_netcdf4_set_axis(
        schema, axis, (struct tsi_netcdf4_dimension){.name = name, .size = strings->width}, error);
}

// `_FillValue` must be one element of the variable's type.
static tess_status
set_mask(struct tsi_netcdf4_variable *variable, struct tsi_span mask, struct tsi_error *error)
{
    const struct tsi_netcdf4_object *object = &variable->object;
    const char *text = mask.bytes > 0 ? (const char *)mask.data : "";
    json_t *exact = json_stringn_nocheck(text, variable->has_strings ? mask.bytes : 1);
    json_t *shown = tsi_json_of_text(text, mask.bytes);
    int failures =
        json_object_set_new(object->attribute_dtypes, "_FillValue",
                            json_pack(variable->has_strings ? "{s[o]}" : "{so}", "text", exact));
    failures |= json_object_set_new(object->attributes, "_FillValue", shown);
    return failures == 0 ? TESS_OK : tsi_entry_no_memory(error);
}

static tess_status
inherit(struct tsi_netcdf4_variable *variable, const tess_entry *like, struct tsi_error *error)
{
    const struct tsi_span mask = tsi_strings_mask(like);
    const tess_status status =
        tsi_netcdf4_inherit(&variable->object, like->attributes, like, error);
    if (status != TESS_OK || mask.data == NULL) {
        return status;
    }
    if (variable->has_strings || mask.bytes <= 1) {
        return set_mask(variable, mask, error);
    }
    tsi_log(TSI_LOG_WARNING, "the mask changes",
            "'/%s' loses its _FillValue, because NetCDF allows only one character",
            variable->object.path);
    json_object_del(variable->object.attributes, "_FillValue");
    json_object_del(variable->object.attribute_dtypes, "_FillValue");
    return TESS_OK;
}

static tess_status
set_attributes(struct tsi_netcdf4_variable *variable, const tess_netcdf_options *options,
               struct tsi_error *error)
{
    const struct tsi_netcdf4_object *object = &variable->object;
    tess_status status = options->like != NULL ? inherit(variable, options->like, error) : TESS_OK;
    status = status == TESS_OK ? tsi_netcdf4_merge_options(object, options, error) : status;
    // An inherited mask has its type already.
    const json_t *given = json_object_get(object->attribute_dtypes, "_FillValue") == NULL
                              ? tsi_netcdf4_attribute(object, "_FillValue")
                              : NULL;
    if (status == TESS_OK && (options->fill_value != NULL || given != NULL)) {
        const struct tsi_span mask = options->fill_value != NULL
                                         ? tsi_strings_span(options->fill_value)
                                         : tsi_strings_of_json(given);
        status = mask.data != NULL && (variable->has_strings || mask.bytes <= 1)
                     ? set_mask(variable, mask, error)
                     : tsi_error_set(error, TESS_EDTYPE, "the fill value is not one %s",
                                     variable->has_strings ? "string" : "character");
    }
    return status == TESS_OK ? tsi_netcdf4_check_attribute_dtypes(object, options, error) : status;
}

tess_status
tsi_netcdf4_define_strings(struct tsi_netcdf4 *schema, const char *path, tess_strings strings,
                           const tess_netcdf_options *options, struct tsi_error *error)
{
    const bool has_strings = strings.kind == TESS_STRINGS_UNICODE;
    if (options->dtype != TESS_NONE || options->scale_factor != 0 || options->add_offset != 0) {
        return tsi_error_set(error, TESS_EINVAL, "text cannot have a dtype or be packed");
    }
    if (has_strings && (options->deflate_level != 0 || options->fletcher32)) {
        return tsi_error_set(error, TESS_EINVAL, "NetCDF has no filters for the type `string`");
    }
    tess_status status = tsi_netcdf4_add_variable(schema, path, error);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_netcdf4_variable *variable = &tsi_vec_last(&schema->variables);
    variable->has_strings = has_strings;
    variable->dtype = has_strings ? TESS_U64 : TESS_U8; // for the size of automatic chunks
    status = tsi_netcdf4_define_axes(schema, tsi_strings_stored_shape(&strings), options, error);
    if (status == TESS_OK && strings.kind == TESS_STRINGS_BYTES && strings.width != 1) {
        status = add_character_axis(schema, &strings, error);
    }
    status = status == TESS_OK ? set_attributes(variable, options, error) : status;
    return status == TESS_OK ? (has_strings ? keep_strings : keep_characters)(
                                   &schema->arena, &strings, variable, error)
                             : status;
}
