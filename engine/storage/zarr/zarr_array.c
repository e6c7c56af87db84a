// SPDX-License-Identifier: Apache-2.0
//
// From the documents of an array to its layout. Whatever is not known is refused by its name: a
// field that is passed over may change what the bytes mean. Only format 2 says that other fields of
// its documents are to be ignored.

#include <stdio.h>
#include <string.h>

#include "engine/storage/zarr/zarr.h"
#include "engine/storage/zarr/zarr_edges.h"
#include "engine/storage/zarr/zarr_meaning.h"

#define FIELDS_3                                                                                   \
    "zarr_format node_type shape data_type chunk_grid chunk_key_encoding fill_value codecs "       \
    "attributes storage_transformers dimension_names"
#define GROUP_FIELDS "zarr_format node_type attributes consolidated_metadata"

static tess_status
refuse(struct tsi_entry *entry, const char *what, const char *name)
{
    return tsi_error_unsupported(&entry->refusal, TESS_EFORMAT, "the %s '%.100s' is not supported",
                                 what, name);
}

static tess_status
check_fields(struct tsi_entry *entry, json_t *object, const char *known)
{
    const char *unknown = tsi_json_unknown(object, known);
    return unknown != NULL ? refuse(entry, "field", unknown) : TESS_OK;
}

const json_t *
tsi_zarr_netcdf_fields(const struct tsi_zarr_node *node)
{
    const json_t *own = json_object_get(node->attributes, "_nczarr_array");
    own = own != NULL ? own : json_object_get(node->document, "_nczarr_array");
    return own != NULL ? own : json_object_get(node->document, "_NCZARR_ARRAY");
}

// NetCDF lists the paths of an array's dimensions; its versions differ in where and by what name.
static const json_t *
dimensions_of_netcdf(const struct tsi_zarr_node *node)
{
    const json_t *own = tsi_zarr_netcdf_fields(node);
    const json_t *paths = json_object_get(own, "dimension_references");
    return paths != NULL ? paths : json_object_get(own, "dimrefs");
}

static tess_status
read_shape(struct tsi_entry *entry, const struct tsi_zarr_node *node)
{
    const size_t ndim = json_array_size(json_object_get(node->document, "shape"));
    if (ndim > TESS_NDIM_MAX) {
        return tsi_error_unsupported(&entry->refusal, TESS_ESHAPE, "it has more than %d axes",
                                     TESS_NDIM_MAX);
    }
    const json_t *names = node->format == 3
                              ? json_object_get(node->document, "dimension_names")
                              : json_object_get(node->attributes, "_ARRAY_DIMENSIONS");
    const bool are_paths = node->format == 2 && json_array_size(names) == 0;
    names = are_paths ? dimensions_of_netcdf(node) : names;
    for (size_t a = 0; a < ndim && json_array_size(names) == ndim; a++) {
        const char *name = json_string_value(json_array_get(names, a));
        const char *slash = are_paths && name != NULL ? strrchr(name, '/') : NULL;
        name = slash != NULL ? slash + 1 : name;
        entry->told.dimensions[a] = name != NULL ? tsi_arena_strdup(&entry->arena, name) : NULL;
        if (name != NULL && entry->told.dimensions[a] == NULL) {
            return tsi_entry_no_memory(&entry->refusal);
        }
    }
    entry->told.shape.ndim = (int)ndim;
    return tsi_zarr_sizes(node->document, "shape", (int)ndim, entry->told.shape.size,
                          &entry->refusal);
}

static tess_status
read_dtype(struct tsi_entry *entry, const struct tsi_zarr_node *node, bool *is_big_endian)
{
    tess_entry *told = &entry->told;
    json_t *configuration = NULL;
    const char *name = tsi_zarr_named(
        json_object_get(node->document, node->format == 3 ? "data_type" : "dtype"), &configuration);
    told->dtype = tsi_npy_dtype(name, is_big_endian);
    if (told->dtype != TESS_NONE) {
        return TESS_OK;
    }
    if (strcmp(name, "numpy.datetime64") == 0 || strcmp(name, "numpy.timedelta64") == 0) {
        told->time_type =
            tsi_arena_printf(&entry->arena, "%s[%lld%s]", name + strlen("numpy."),
                             json_integer_value(json_object_get(configuration, "scale_factor")),
                             tsi_json_text(configuration, "unit"));
    } else if (strspn(name, "<>") == 1 && strspn(name + 1, "Mm") == 1 && name[2] == '8') {
        told->time_type = tsi_arena_printf(&entry->arena, "%s%s",
                                           name[1] == 'M' ? "datetime64" : "timedelta64", name + 3);
    } else {
        return tsi_error_unsupported(&entry->refusal, TESS_EDTYPE,
                                     "elements of the type '%.100s' have no dtype",
                                     name[0] != '\0' ? name : "structured");
    }
    told->dtype = TESS_I64;
    return told->time_type != NULL ? TESS_OK : tsi_entry_no_memory(&entry->refusal);
}

// Some writers put a number in quotes.
static bool
read_quoted(const json_t *value, tess_dtype dtype, uint64_t element[2])
{
    char list[128];
    json_t *parsed = NULL;
    const int length = tsi_json_is_text(value) && dtype != TESS_BOOL
                           ? snprintf(list, sizeof list, "[%s]", json_string_value(value))
                           : 0;
    const struct tsi_span text = {(const unsigned char *)list, (size_t)length};
    const bool is_read = length > 0 && text.bytes < sizeof list &&
                         tsi_json_parse(text, "", &parsed, NULL) == TESS_OK &&
                         json_array_size(parsed) == 1 &&
                         tsi_json_element(json_array_get(parsed, 0), dtype, element);
    json_decref(parsed);
    return is_read;
}

static tess_status
read_fill(struct tsi_entry *entry, const struct tsi_zarr_node *node)
{
    struct tsi_layout *layout = &entry->layout;
    const json_t *value = json_object_get(node->document, "fill_value");
    if (node->format == 2 && (value == NULL || json_is_null(value))) {
        // Other readers may take anything for a chunk that is left out.
        layout->keeps_fill = true;
        layout->fill[0] = entry->told.time_type != NULL ? (uint64_t)INT64_MIN : 0;
        return TESS_OK;
    }
    if (entry->told.time_type != NULL &&
        strcmp(tsi_json_text(node->document, "fill_value"), "NaT") == 0) {
        layout->fill[0] = (uint64_t)INT64_MIN;
    } else if (!tsi_json_element(value, layout->dtype, layout->fill) &&
               !read_quoted(value, layout->dtype, layout->fill)) {
        // zarr-python accepts further spellings.
        return tsi_error_unsupported(&entry->refusal, TESS_EFORMAT,
                                     "'fill_value' is not a valid %s",
                                     tess_dtype_name(layout->dtype));
    }
    entry->told.fill_value = layout->fill;
    // In an array that is not made for xarray, 0 is only the default.
    entry->fill_is_mask =
        node->format == 2 && ((layout->fill[0] | layout->fill[1]) != 0 ||
                              json_object_get(node->attributes, "_ARRAY_DIMENSIONS") != NULL ||
                              dimensions_of_netcdf(node) != NULL);
    return TESS_OK;
}

static tess_status
read_separator(struct tsi_entry *entry, const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);
    const char *usual = entry->layout.keys == TSI_KEYS_C ? "/" : ".";
    const char *separator =
        value == NULL || json_is_null(value) ? usual : tsi_json_text(object, key);
    entry->layout.has_slashes = strcmp(separator, "/") == 0;
    return entry->layout.has_slashes || strcmp(separator, ".") == 0
               ? TESS_OK
               : refuse(entry, "separator", separator);
}

static tess_status
read_grid_2(struct tsi_entry *entry, const json_t *document)
{
    struct tsi_layout *layout = &entry->layout;
    const char *order = tsi_json_text(document, "order");
    if (strcmp(order, "C") != 0 && strcmp(order, "F") != 0) {
        return refuse(entry, "order", order);
    }
    tsi_flat_order(layout->shape.ndim, order[0] == 'F', layout->order);
    layout->keys = TSI_KEYS_PLAIN;
    const tess_status status = read_separator(entry, document, "dimension_separator");
    return status == TESS_OK ? tsi_zarr_sizes(document, "chunks", layout->shape.ndim, layout->chunk,
                                              &entry->refusal)
                             : status;
}

static tess_status
read_grid_3(struct tsi_entry *entry, const json_t *document, bool accepts_edges)
{
    struct tsi_layout *layout = &entry->layout;
    json_t *grid = NULL;
    json_t *keys = NULL;
    json_t *transformer = json_array_get(json_object_get(document, "storage_transformers"), 0);
    const char *grid_name = tsi_zarr_named(json_object_get(document, "chunk_grid"), &grid);
    const char *keys_name = tsi_zarr_named(json_object_get(document, "chunk_key_encoding"), &keys);
    if (strcmp(tsi_json_text(document, "node_type"), "array") != 0) {
        return refuse(entry, "node_type", tsi_json_text(document, "node_type"));
    }
    if (transformer != NULL) {
        return refuse(entry, "storage transformer", tsi_zarr_named(transformer, &grid));
    }
    const bool has_edges = accepts_edges && strcmp(grid_name, "rectilinear") == 0;
    if (!has_edges && strcmp(grid_name, "regular") != 0) {
        return refuse(entry, "chunk_grid", grid_name);
    }
    layout->keys = strcmp(keys_name, "default") == 0 ? TSI_KEYS_C : TSI_KEYS_PLAIN;
    if (layout->keys == TSI_KEYS_PLAIN && strcmp(keys_name, "v2") != 0) {
        return refuse(entry, "chunk_key_encoding", keys_name);
    }
    tsi_flat_order(layout->shape.ndim, false, layout->order);
    tess_status status = check_fields(entry, grid, has_edges ? "kind chunk_shapes" : "chunk_shape");
    status = status == TESS_OK ? check_fields(entry, keys, "separator") : status;
    status = status == TESS_OK ? read_separator(entry, keys, "separator") : status;
    if (status != TESS_OK) {
        return status;
    }
    return has_edges ? tsi_zarr_edges_read(grid, entry)
                     : tsi_zarr_sizes(grid, "chunk_shape", layout->shape.ndim, layout->chunk,
                                      &entry->refusal);
}

static tess_status
read_grid(struct tsi_entry *entry, const struct tsi_zarr_node *node, bool accepts_edges)
{
    return node->format == 3 ? read_grid_3(entry, node->document, accepts_edges)
                             : read_grid_2(entry, node->document);
}

tess_status
tsi_zarr_grid(const struct tsi_zarr_node *node, struct tsi_entry *entry)
{
    return read_grid(entry, node, false);
}

static void
read_array(struct tsi_entry *entry, const struct tsi_zarr_node *node)
{
    struct tsi_layout *layout = &entry->layout;
    bool is_big_endian = false;
    if (read_shape(entry, node) != TESS_OK || read_dtype(entry, node, &is_big_endian) != TESS_OK) {
        return;
    }
    layout->dtype = entry->told.dtype;
    layout->shape = entry->told.shape;
    layout->witness = tsi_zarr_document_key(node);
    layout->packing = tsi_zarr_meaning_of_packing(entry);
    layout->meaning = tsi_zarr_meaning_of(entry);
    if (read_fill(entry, node) != TESS_OK || read_grid(entry, node, true) != TESS_OK) {
        return;
    }
    for (int a = 0; a < layout->shape.ndim; a++) {
        // Some writers give an empty axis empty chunks.
        layout->chunk[a] += layout->chunk[a] == 0 && layout->shape.size[a] == 0;
    }
    if (tsi_zarr_codecs(node, is_big_endian, layout, &entry->refusal) == TESS_OK &&
        tsi_layout_measure(layout, &entry->refusal) == TESS_OK &&
        tsi_zarr_edges_check(layout, &entry->refusal) == TESS_OK) {
        entry->told.chunks.ndim = layout->shape.ndim;
        entry->told.shards.ndim = layout->is_sharded ? layout->shape.ndim : 0;
        memcpy(entry->told.chunks.size, layout->chunk, sizeof layout->chunk);
        memcpy(entry->told.shards.size, layout->object, sizeof layout->object);
    }
}

void
tsi_zarr_parse(const struct tsi_zarr_node *node, struct tsi_entry *entry)
{
    json_t *attributes =
        node->format == 3 ? json_object_get(node->document, "attributes") : node->attributes;
    const char *fields = node->is_array ? FIELDS_3 : GROUP_FIELDS;
    entry->told.format = node->format == 3 ? "zarr3" : "zarr2";
    entry->told.is_group = !node->is_array;
    if (json_is_object(attributes) && json_object_update(entry->attributes, attributes) != 0) {
        tsi_entry_no_memory(&entry->refusal);
    } else if (json_number_value(json_object_get(node->document, "zarr_format")) != node->format) {
        tsi_error_set(&entry->refusal, TESS_EFORMAT, "'zarr_format' in %s is not %d",
                      tsi_zarr_document_key(node), node->format);
    } else if ((node->format == 2 || check_fields(entry, node->document, fields) == TESS_OK) &&
               node->is_array) {
        read_array(entry, node);
    }
    json_object_del(entry->attributes, "_ARRAY_DIMENSIONS");
}
