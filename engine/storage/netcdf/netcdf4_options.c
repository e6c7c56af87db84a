// SPDX-License-Identifier: Apache-2.0
//
// The attributes of a variable come from `like`, then from `attributes`, and then from its packing
// and its fill value. The defaults are those of xarray. A removed attribute stays as null, which
// keeps its default away and is not written.

#include "engine/storage/netcdf/netcdf4_options.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/storage/netcdf/cf.h"
#include "engine/storage/netcdf/netcdf4_mask.h"
#include "engine/storage/netcdf/netcdf4_merge.h"

#define CHUNK_BYTES_MIN (64 << 10)
#define CHUNK_BYTES_MAX (4 << 20)

static const char *const limits[] = {"valid_range", "valid_min", "valid_max"};

tess_status
tsi_netcdf4_define_group(struct tsi_netcdf4 *schema, const char *path,
                         const tess_netcdf_options *options, struct tsi_error *error)
{
    int index = 0;
    tess_status status = tsi_netcdf4_add_group(schema, path, &index, error);
    if (status != TESS_OK) {
        return status;
    }
    const struct tsi_netcdf4_object *group = &schema->groups.items[index];
    if (options->like != NULL) {
        status = tsi_netcdf4_inherit(group, options->like->attributes, options->like, error);
    }
    status = status == TESS_OK ? tsi_netcdf4_merge_options(group, options, error) : status;
    return status == TESS_OK ? tsi_netcdf4_check_attribute_dtypes(group, options, error) : status;
}

static tess_status
inherit_from_array(const struct tsi_netcdf4_variable *variable, const struct tsi_zarr_draft *draft,
                   const tess_netcdf_options *options, bool is_packed, struct tsi_error *error)
{
    const struct tsi_netcdf4_object *object = &variable->object;
    struct tsi_cf_copy copy = {.format = 3, .has_labels = variable->enumeration < 0};
    tess_store_options own = {.like = options->like,
                              .dimensions =
                                  options->dimensions != NULL ? &options->dimensions : NULL};
    tess_status status = tsi_cf_apply_like(draft, &own, &copy, error);
    if (status == TESS_OK && own.time_type != NULL) {
        status = tsi_error_set(error, TESS_EDTYPE, "NetCDF has no %s", own.time_type);
    }
    status = status == TESS_OK ? tsi_netcdf4_inherit(object, own.attributes, options->like, error)
                               : status;
    for (size_t i = 0; i < sizeof limits / sizeof *limits && is_packed; i++) {
        json_object_del(object->attributes, limits[i]);
    }
    tsi_arena_fini(&copy.arena);
    return status == TESS_OK ? tsi_netcdf4_infer_attribute_dtypes(object, variable->dtype, error)
                             : status;
}

static bool
has_inherited_range(const struct tsi_netcdf4_object *object, const struct tsi_entry *like)
{
    bool has = false;
    for (size_t i = 0; i < sizeof limits / sizeof *limits && like != NULL; i++) {
        has |= json_equal(tsi_netcdf4_attribute(object, limits[i]),
                          json_object_get(tsi_entry_shown(like), limits[i])) != 0;
    }
    return has;
}

static tess_status
set_packing(const struct tsi_netcdf4_object *object, tess_dtype given,
            const tess_netcdf_options *options, struct tsi_error *error)
{
    static const char *const names[] = {"add_offset", "scale_factor"};
    const double values[] = {options->add_offset, options->scale_factor};
    int failures = 0;
    for (int i = 0; i < 2 && (values[0] != 0 || values[1] != 0); i++) {
        if (!isfinite(values[i]) || tsi_netcdf4_attribute(object, names[i]) != NULL) {
            return tsi_error_set(error, TESS_EINVAL,
                                 isfinite(values[i]) ? "it is already packed, by its attribute %s"
                                                     : "%s is not finite",
                                 names[i]);
        }
        failures |= values[i] != 0
                        ? json_object_set_new(object->attributes, names[i], json_real(values[i]))
                        : 0;
    }
    if (given == TESS_BOOL && options->dtype <= TESS_BOOL) {
        json_object_del(object->attribute_dtypes, "dtype");
        failures |= json_object_set_new(object->attributes, "dtype", json_string("bool"));
    }
    return failures == 0 ? TESS_OK : tsi_entry_no_memory(error);
}

struct names {
    int count; // may be one more than an array can have axes
    char name[TESS_NDIM_MAX + 1][TSI_NETCDF4_NAME_MAX + 2];
};

// An invalid name stays invalid, and is refused when it is used.
static void
copy_name(char out[TSI_NETCDF4_NAME_MAX + 2], const char *text, size_t length)
{
    char normal[TSI_PATH_MAX];
    snprintf(out, TSI_NETCDF4_NAME_MAX + 2, "%.*s", (int)length, text);
    if (length <= TSI_NETCDF4_NAME_MAX && tsi_netcdf4_normalize(normal, out, NULL) == TESS_OK) {
        snprintf(out, TSI_NETCDF4_NAME_MAX + 2, "%.*s", TSI_NETCDF4_NAME_MAX + 1, normal);
    }
}

static void
split_names(const char *text, struct names *names)
{
    for (names->count = 0; text != NULL && *text != '\0' && names->count <= TESS_NDIM_MAX;) {
        text += strspn(text, " ");
        const size_t length = strcspn(text, ",");
        copy_name(names->name[names->count++], text, length);
        text += length + (text[length] == ',');
    }
}

// Returns a bit for each place at which `name` is listed.
static uint32_t
places_of(const char *name, const struct names *names)
{
    char normal[TSI_NETCDF4_NAME_MAX + 2];
    copy_name(normal, name, strlen(name));
    uint32_t places = 0;
    for (int i = 0; i < names->count; i++) {
        places |= (uint32_t)(strcmp(normal, names->name[i]) == 0) << i;
    }
    return places;
}

static void
choose_names(const tess_shape *shape, const tess_entry *like, struct names *names)
{
    names->count = shape->ndim;
    for (int a = 0; a < shape->ndim; a++) {
        if (like != NULL && like->dimensions[a] != NULL) {
            copy_name(names->name[a], like->dimensions[a], strlen(like->dimensions[a]));
        } else {
            snprintf(names->name[a], sizeof *names->name, "dim_%d_%" PRId64, a, shape->size[a]);
        }
    }
}

static tess_status
set_dimensions(struct tsi_netcdf4 *schema, const tess_shape *shape,
               const tess_netcdf_options *options, struct tsi_error *error)
{
    const tess_entry *like = options->like;
    struct names names;
    struct names unlimited;
    split_names(options->dimensions, &names);
    split_names(options->unlimited, &unlimited);
    if (options->dimensions == NULL) {
        choose_names(shape, like, &names);
    } else if (names.count != shape->ndim) {
        return tsi_error_set(error, TESS_ESHAPE, "the dimensions '%s' do not fit %d axes",
                             options->dimensions, shape->ndim);
    }
    uint32_t axes = 0;
    for (int i = 0; i < unlimited.count; i++) {
        if (places_of(unlimited.name[i], &names) == 0) {
            return tsi_error_set(error, TESS_EINVAL, "it has no dimension '%s'", unlimited.name[i]);
        }
        axes |= places_of(unlimited.name[i], &names);
    }
    for (int a = 0; options->unlimited == NULL && like != NULL && a < like->shape.ndim; a++) {
        const bool is_unlimited = (like->unlimited >> a & 1) != 0 && like->dimensions[a] != NULL;
        axes |= is_unlimited ? places_of(like->dimensions[a], &names) : 0;
    }
    tess_status status = TESS_OK;
    for (int a = 0; a < names.count && status == TESS_OK; a++) {
        const struct tsi_netcdf4_dimension wanted = {
            .name = names.name[a], .size = shape->size[a], .is_unlimited = (axes >> a & 1) != 0};
        status = tsi_netcdf4_check_name(wanted.name, error);
        status = status == TESS_OK ? tsi_netcdf4_set_axis(schema, a, wanted, error) : status;
    }
    return status;
}

// Most programs read one map at a time, so the axes before the last two get chunks of 1 if that
// leaves enough to compress.
static void
divide_chunk(tess_shape *chunk, uint32_t axes, double bytes)
{
    for (int a = 0; a < chunk->ndim; a++) {
        const double layer_bytes = bytes / (double)chunk->size[a];
        const bool is_thin = a < chunk->ndim - 2 && layer_bytes >= CHUNK_BYTES_MIN;
        while ((axes >> a & 1) != 0 && chunk->size[a] > 1 && (is_thin || bytes > CHUNK_BYTES_MAX)) {
            chunk->size[a] = (chunk->size[a] + 1) / 2;
            bytes = layer_bytes * (double)chunk->size[a];
        }
    }
}

static tess_status
set_storage(struct tsi_netcdf4_variable *variable, const struct tsi_zarr_draft *draft,
            const tess_netcdf_options *options, struct tsi_error *error)
{
    const tess_chunks *chunks = &options->chunks;
    if (options->deflate_level < 0 || options->deflate_level > 9) {
        return tsi_error_set(error, TESS_EINVAL, "the deflate level %d is not from 0 to 9",
                             options->deflate_level);
    }
    bool is_valid =
        chunks->ndim == 0 || chunks->ndim == TESS_EVERY_AXIS || chunks->ndim == draft->shape.ndim;
    double bytes = (double)tess_dtype_bytes(variable->dtype);
    uint32_t open_axes = 0;
    variable->chunk.ndim = draft->shape.ndim;
    for (int a = 0; a < draft->shape.ndim; a++) {
        const int64_t step =
            chunks->ndim != 0 ? chunks->step[chunks->ndim > 0 ? a : 0] : TESS_AUTO_CHUNK;
        const int64_t size = step > 0   ? step
                             : step < 0 ? draft->shape.size[a]
                                        : draft->chunks.size[a];
        is_valid &= step >= TESS_WHOLE_AXIS && (chunks->ndim <= 0 || chunks->list[a] == NULL);
        open_axes |= (uint32_t)(step == TESS_AUTO_CHUNK) << a;
        variable->chunk.size[a] = size > 0 ? size : 1;
        bytes *= (double)variable->chunk.size[a];
    }
    divide_chunk(&variable->chunk, open_axes, bytes);
    variable->is_chunked = chunks->ndim != 0 || options->deflate_level > 0 || options->fletcher32;
    variable->deflate_level = options->deflate_level;
    variable->has_shuffle = options->deflate_level > 0 && !options->no_shuffle;
    variable->has_fletcher32 = options->fletcher32;
    return is_valid
               ? TESS_OK
               : tsi_error_set(error, TESS_ECHUNKS, "the chunks need one size for each of %d axes",
                               draft->shape.ndim);
}

tess_status
tsi_netcdf4_define_variable(struct tsi_netcdf4 *schema, const char *path,
                            const struct tsi_zarr_draft *draft, const tess_netcdf_options *options,
                            struct tsi_netcdf4_conversion *conversion, struct tsi_error *error)
{
    tess_dtype dtype = options->dtype != TESS_NONE ? options->dtype : draft->dtype;
    dtype = dtype == TESS_BOOL && draft->dtype == TESS_BOOL ? TESS_I8 : dtype;
    if (tsi_netcdf4_default_fill(dtype) == 0) {
        return tsi_error_set(error, TESS_EDTYPE, "NetCDF has no %s", tess_dtype_name(dtype));
    }
    tess_status status = tsi_netcdf4_add_variable(schema, path, error);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_netcdf4_variable *variable = &tsi_vec_last(&schema->variables);
    const struct tsi_netcdf4_object *object = &variable->object;
    const struct tsi_entry *like = (const struct tsi_entry *)options->like;
    conversion->dtype = dtype;
    conversion->is_packed = options->scale_factor != 0 || options->add_offset != 0;
    variable->dtype = dtype;
    status = set_storage(variable, draft, options, error);
    struct tsi_netcdf4_mask stored = {0};
    if (status == TESS_OK && options->like != NULL) {
        variable->enumeration = tsi_netcdf4_find_enumeration(schema, dtype, like->labels);
        status = inherit_from_array(variable, draft, options, conversion->is_packed, error);
        status = status == TESS_OK
                     ? tsi_netcdf4_check_conversion(options, draft->dtype, conversion, error)
                     : status;
        stored = tsi_netcdf4_inherit_mask(object, draft->dtype, dtype, options);
    }
    status = status == TESS_OK ? set_dimensions(schema, &draft->shape, options, error) : status;
    status = status == TESS_OK ? tsi_netcdf4_merge_options(object, options, error) : status;
    variable->has_inherited_range = !conversion->is_copy && has_inherited_range(object, like);
    status = status == TESS_OK ? set_packing(object, draft->dtype, options, error) : status;
    status = status == TESS_OK
                 ? tsi_netcdf4_set_fill(object, draft->dtype, options, &stored, conversion, error)
                 : status;
    return status == TESS_OK ? tsi_netcdf4_check_attribute_dtypes(object, options, error) : status;
}

tess_status
tsi_netcdf4_define_axes(struct tsi_netcdf4 *schema, tess_shape shape,
                        const tess_netcdf_options *options, struct tsi_error *error)
{
    const struct tsi_zarr_draft draft = {.shape = shape, .chunks = shape};
    const tess_status status =
        set_storage(&tsi_vec_last(&schema->variables), &draft, options, error);
    return status == TESS_OK ? set_dimensions(schema, &shape, options, error) : status;
}

bool
tsi_netcdf4_takes_filters(const tess_entry *entry)
{
    const struct tsi_strings_type *type = &((const struct tsi_entry *)entry)->string_type;
    return !type->is_text || type->form.kind != TESS_STRINGS_UNICODE;
}

tess_netcdf_options
tsi_netcdf4_options_like(const tess_entry *entry)
{
    tess_netcdf_options options = {
        .struct_bytes = sizeof options,
        .like = entry,
        .chunks = {.ndim = entry->chunks.ndim},
        .deflate_level = tsi_netcdf4_takes_filters(entry) ? entry->deflate_level : 0,
        .no_shuffle = entry->deflate_level > 0 && !entry->has_shuffle,
        .fletcher32 = tsi_netcdf4_takes_filters(entry) && entry->has_fletcher32};
    memcpy(options.chunks.step, entry->chunks.size, sizeof options.chunks.step);
    return options;
}
