// SPDX-License-Identifier: Apache-2.0
//
// The documents of a new node, with the defaults of zarr-python and xarray. Their codecs are
// checked against the specifications (zarr_strict.h), and they are parsed like any others
// afterwards.

#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/storage/netcdf/cf.h"
#include "engine/storage/zarr/zarr_edges.h"
#include "engine/storage/zarr/zarr_strict.h"
#include "engine/storage/zarr/zarr_time.h"

#define KIB 1024.0
#define MIB (KIB * KIB)

static tess_status
parse_option(const char *text, const char *name, json_type type, json_t **value,
             struct tsi_error *error)
{
    const tess_status status = tsi_json_parse(
        (struct tsi_span){(const unsigned char *)text, strlen(text)}, name, value, error);
    if (status == TESS_OK && json_typeof(*value) != type) {
        return tsi_error_set(error, TESS_EINVAL, "%s is not a valid %s", name,
                             type == JSON_ARRAY ? "list" : "object");
    }
    return status == TESS_EFORMAT ? TESS_EINVAL : status;
}

tess_status
tsi_zarr_set_attributes(struct tsi_zarr_node *node, const char *text, struct tsi_error *error)
{
    json_t *attributes = NULL;
    tess_status status = parse_option(text != NULL ? text : "{}", "the option 'attributes'",
                                      JSON_OBJECT, &attributes, error);
    if (status == TESS_OK && node->format == 2) {
        json_decref(node->attributes);
        node->attributes = json_incref(attributes);
    } else if (status == TESS_OK &&
               json_object_set(node->document, "attributes", attributes) != 0) {
        status = tsi_entry_no_memory(error);
    }
    json_decref(attributes);
    return status;
}

tess_status
tsi_zarr_add_attributes(struct tsi_zarr_node *node, const char *text, bool *is_changed,
                        struct tsi_error *error)
{
    json_t *old = json_incref(node->format == 3 ? json_object_get(node->document, "attributes")
                                                : node->attributes);
    tess_status status = tsi_zarr_set_attributes(node, text, error);
    json_t *now =
        node->format == 3 ? json_object_get(node->document, "attributes") : node->attributes;
    if (status == TESS_OK && json_is_object(old) && json_object_update_missing(now, old) != 0) {
        status = tsi_entry_no_memory(error);
    }
    status = status == TESS_OK ? tsi_cf_encode_mask(node, false, error) : status;
    if (is_changed != NULL) {
        *is_changed = json_equal(old, now) == 0;
    }
    json_decref(old);
    return status;
}

static double
bytes_of(const tess_shape *shape, tess_dtype dtype)
{
    double bytes = (double)tess_dtype_bytes(dtype);
    for (int a = 0; a < shape->ndim; a++) {
        bytes *= (double)(shape->size[a] > 0 ? shape->size[a] : 1);
    }
    return bytes;
}

// zarr-python aims at 256 KiB for an array of 1 MiB, and twice that for each tenfold; axes are
// halved in turn until a chunk is less than half as large again.
static void
halve_axes(const struct tsi_zarr_draft *draft, uint32_t axes, tess_shape *chunks)
{
    const double aim =
        fmax(128 * KIB, 256 * KIB * exp2(log10(bytes_of(&draft->shape, draft->dtype) / MIB)));
    for (int a = 0; axes != 0 && bytes_of(chunks, draft->dtype) >= fmin(1.5 * aim, 64 * MIB);
         a = a + 1 < chunks->ndim ? a + 1 : 0) {
        if ((axes >> a & 1) != 0) {
            chunks->size[a] -= chunks->size[a] / 2;
            axes ^= chunks->size[a] == 1 ? UINT32_C(1) << a : 0;
        }
    }
}

static bool
has_lists(const tess_chunks *wish, int ndim)
{
    bool has = false;
    for (int a = 0; a < ndim; a++) {
        has |= wish->list[a] != NULL;
    }
    return has;
}

// Returns the largest size in the list of `axis`, or 0 unless all are positive multiples of `unit`
// and together cover `size`.
static int64_t
measure_list(const tess_chunks *wish, int axis, int64_t unit, int64_t size)
{
    uint64_t total = 0;
    int64_t largest = 0;
    for (int64_t i = 0; i < wish->list_count[axis]; i++) {
        const int64_t edge = wish->list[axis][i];
        if (edge < 1 || edge % unit != 0) {
            return 0;
        }
        total = tsi_saturate_add(total, (uint64_t)edge);
        largest = tsi_number_larger(largest, edge);
    }
    return total >= (uint64_t)size && total <= TSI_RECIPE_SIZE_MAX ? largest : 0;
}

// The sizes that `wish` asks for. Those of shards are multiples of `unit`; that is NULL for chunks.
static tess_status
choose_sizes(const struct tsi_zarr_draft *draft, const tess_chunks *wish, const tess_shape *unit,
             tess_shape *sizes, struct tsi_error *error)
{
    bool fits = wish->ndim == 0 || wish->ndim == TESS_EVERY_AXIS || wish->ndim == draft->shape.ndim;
    uint32_t open_axes = 0;
    sizes->ndim = draft->shape.ndim;
    for (int a = 0; a < sizes->ndim && fits; a++) {
        const int64_t step = wish->ndim == 0 ? TESS_AUTO_CHUNK : wish->step[wish->ndim > 0 ? a : 0];
        const int64_t multiple = unit != NULL && unit->size[a] > 1 ? unit->size[a] : 1;
        if (wish->list[a] != NULL) {
            sizes->size[a] = measure_list(wish, a, multiple, draft->shape.size[a]);
            if (sizes->size[a] == 0) {
                return tsi_error_set(
                    error, TESS_ECHUNKS,
                    "the stored sizes on axis %d must be positive%s and cover its %" PRId64
                    " elements",
                    a, unit != NULL ? " multiples of the chunks'" : "", draft->shape.size[a]);
            }
            continue;
        }
        const bool follows = step == TESS_AUTO_CHUNK && (wish->ndim == 0 || unit != NULL);
        const int64_t size = step > 0  ? step
                             : follows ? draft->chunks.size[a]
                                       : draft->shape.size[a];
        fits = step >= TESS_WHOLE_AXIS && size <= TSI_RECIPE_SIZE_MAX &&
               (step <= 0 || step % multiple == 0);
        sizes->size[a] = fits && size > 0 ? (size + multiple - 1) / multiple * multiple : multiple;
        open_axes |= step == TESS_AUTO_CHUNK && !follows ? UINT32_C(1) << a : 0;
    }
    if (!fits) {
        return tsi_error_set(error, TESS_ECHUNKS, "%s have one size for each of the %d axes%s",
                             unit != NULL ? "shards" : "stored chunks", sizes->ndim,
                             unit != NULL ? ", a multiple of the chunks'" : "");
    }
    halve_axes(draft, open_axes, sizes);
    return TESS_OK;
}

static json_t *
list_of(const tess_shape *shape)
{
    json_t *list = json_array();
    for (int a = 0; a < shape->ndim; a++) {
        json_array_append_new(list, json_integer(shape->size[a]));
    }
    return list;
}

// The settings of a compressor; NULL if there is none of that name.
static json_t *
settings_of(const char *name, int level, int format, int item_bytes)
{
    if (strcmp(name, "zstd") == 0) {
        return json_pack("{si so*}", "level", level, "checksum", format == 3 ? json_false() : NULL);
    }
    if (strcmp(name, "blosc") == 0) {
        return json_pack("{ss si so so* si}", "cname", "lz4", "clevel", level != 0 ? level : 5,
                         "shuffle", format == 3 ? json_string("shuffle") : json_integer(1),
                         "typesize", format == 3 ? json_integer(item_bytes) : NULL, "blocksize", 0);
    }
    if (strcmp(name, "lz4") == 0) {
        return json_pack("{si}", "acceleration", level != 0 ? level : 1);
    }
    if (strcmp(name, "lzma") == 0) {
        return json_pack("{si}", "preset", level != 0 ? level : 6);
    }
    const bool has_level =
        strcmp(name, "gzip") == 0 || strcmp(name, "zlib") == 0 || strcmp(name, "bz2") == 0;
    return has_level ? json_pack("{si}", "level", level != 0 ? level : 5) : NULL;
}

static json_t *
bytes_codec(void)
{
    return json_pack("{ss s{ss}}", "name", "bytes", "configuration", "endian", "little");
}

// Takes the reference to `settings`.
static json_t *
make_codec(const char *prefix, const char *name, int format, json_t *settings)
{
    if (format == 3) {
        return json_pack("{ss+ so}", "name", prefix, name, "configuration", settings);
    }
    json_object_set_new(settings, "id", json_string(name));
    return settings;
}

// NULL if there is no compressor of that name.
static json_t *
make_compressor(const char *name, int level, int format, tess_dtype dtype)
{
    json_t *settings = settings_of(name, level, format, (int)tess_dtype_bytes(dtype));
    const bool is_standard =
        strcmp(name, "zstd") == 0 || strcmp(name, "blosc") == 0 || strcmp(name, "gzip") == 0;
    return settings != NULL ? make_codec(is_standard ? "" : "numcodecs.", name, format, settings)
                            : NULL;
}

// zarr-python cannot open an array whose codecs are bare names, so they are written in full.
static tess_status
expand_names(json_t *list, int level, int format, tess_dtype dtype, struct tsi_error *error)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = json_string_value(json_array_get(list, i));
        if (name == NULL) {
            continue;
        }
        json_t *codec = format == 3 && strcmp(name, "bytes") == 0
                            ? bytes_codec()
                            : make_compressor(name, level, format, dtype);
        codec = codec != NULL ? codec : make_codec("", name, format, json_object());
        if (json_array_set_new(list, i, codec) != 0) {
            return tsi_entry_no_memory(error);
        }
    }
    return TESS_OK;
}

// The list that the option `codecs` is or stands for.
static tess_status
choose_codecs(const tess_store_options *options, int format, tess_dtype dtype, json_t **list,
              struct tsi_error *error)
{
    const char *name = options->codecs != NULL ? options->codecs : "zstd";
    if (strchr(name, '[') != NULL) {
        const tess_status status =
            parse_option(name, "the option 'codecs'", JSON_ARRAY, list, error);
        return status == TESS_OK ? expand_names(*list, options->level, format, dtype, error)
                                 : status;
    }
    json_t *codec = make_compressor(name, options->level, format, dtype);
    if (codec == NULL && strcmp(name, "none") != 0) {
        return tsi_error_set(error, TESS_EINVAL, "there is no compressor '%s'", name);
    }
    *list = format == 3 ? json_pack("[oo*]", bytes_codec(), codec) : json_pack("[o?]", codec);
    return TESS_OK;
}

// xarray takes the fill value of format 2 for a mask, so there it must not be an ordinary number.
static json_t *
choose_fill(const tess_store_options *options, int format, tess_dtype dtype)
{
    uint64_t fill[2] = {0};
    if (options->fill_value == NULL && options->dimensions != NULL) {
        if (tsi_dtype_part(dtype) == dtype && tsi_dtype_kind(dtype) == TSI_KIND_FLOAT) {
            fill[0] = tsi_scalar_from_f64(dtype, NAN).bits;
        } else if (format == 2) {
            return json_null();
        }
    }
    return tsi_json_of_element(options->fill_value != NULL ? options->fill_value : fill, dtype,
                               true);
}

static json_t *
array_of_format_2(const struct tsi_zarr_draft *draft, const tess_shape *chunks, json_t *codecs,
                  json_t *fill, const char *separator)
{
    const size_t last = json_array_size(codecs) - 1;
    json_t *compressor = json_incref(json_array_get(codecs, last));
    json_array_remove(codecs, last);
    return json_pack("{si so so ss so ss sO? so? ss}", "zarr_format", 2, "shape",
                     list_of(&draft->shape), "chunks", list_of(chunks), "dtype",
                     tsi_npy_type_string(draft->dtype), "fill_value", fill, "order", "C", "filters",
                     json_array_size(codecs) > 0 ? codecs : NULL, "compressor", compressor,
                     "dimension_separator", separator);
}

static json_t *
make_grid(const tess_chunks *wish, const tess_shape *sizes)
{
    return has_lists(wish, sizes->ndim) ? tsi_zarr_edges_new(wish, sizes)
                                        : json_pack("{ss s{so}}", "name", "regular",
                                                    "configuration", "chunk_shape", list_of(sizes));
}

// `shards` may be NULL.
static json_t *
array_of_format_3(const struct tsi_zarr_draft *draft, const tess_store_options *options,
                  const tess_shape *chunks, const tess_shape *shards, json_t *codecs, json_t *fill)
{
    json_t *outer =
        shards == NULL
            ? json_incref(codecs)
            : json_pack("[{ss s{so sO s[o{ss}] ss}}]", "name", "sharding_indexed", "configuration",
                        "chunk_shape", list_of(chunks), "codecs", codecs, "index_codecs",
                        bytes_codec(), "name", "crc32c", "index_location", "end");
    json_t *grid =
        shards != NULL ? make_grid(&options->shards, shards) : make_grid(&options->chunks, chunks);
    json_t *keys = json_pack("{ss s{ss}}", "name", "default", "configuration", "separator", "/");
    return json_pack("{si ss so ss so so so so}", "zarr_format", 3, "node_type", "array", "shape",
                     list_of(&draft->shape), "data_type", tess_dtype_name(draft->dtype),
                     "chunk_grid", grid, "chunk_key_encoding", keys, "fill_value", fill, "codecs",
                     outer);
}

static tess_status
make_array(struct tsi_zarr_node *node, const struct tsi_zarr_draft *draft,
           const tess_store_options *options, struct tsi_error *error)
{
    const bool is_sharded = options->shards.ndim != 0;
    tess_shape chunks = {0};
    tess_shape shards = {0};
    json_t *codecs = NULL;
    if (is_sharded && node->format == 2) {
        return tsi_error_set(error, TESS_EINVAL, "format 2 has no shards; choose Zarr format 3");
    }
    if (has_lists(&options->chunks, draft->shape.ndim) && (is_sharded || node->format == 2)) {
        return tsi_error_set(error, TESS_ECHUNKS, "stored chunks have one size for each axis in %s",
                             is_sharded ? "shards; list the sizes of the shards instead"
                                        : "format 2; a rectilinear grid needs Zarr format 3");
    }
    tess_status status = choose_sizes(draft, &options->chunks, NULL, &chunks, error);
    status =
        status == TESS_OK ? choose_sizes(draft, &options->shards, &chunks, &shards, error) : status;
    status = status == TESS_OK ? choose_codecs(options, node->format, draft->dtype, &codecs, error)
                               : status;
    status = status == TESS_OK ? tsi_zarr_strict_codecs(codecs, node->format, draft->dtype, error)
                               : status;
    if (status == TESS_OK && codecs != NULL) {
        json_t *fill = choose_fill(options, node->format, draft->dtype);
        node->document =
            node->format == 2
                ? array_of_format_2(draft, &chunks, codecs, fill, options->nested_keys ? "/" : ".")
                : array_of_format_3(draft, options, &chunks, is_sharded ? &shards : NULL, codecs,
                                    fill);
    }
    json_decref(codecs);
    return status;
}

static tess_status
name_dimensions(struct tsi_zarr_node *node, int ndim, const char *const *dimensions,
                struct tsi_error *error)
{
    json_t *names = json_array();
    int failures = 0;
    for (int a = 0; a < ndim; a++) {
        failures |= json_array_append_new(
            names, dimensions[a] != NULL ? tsi_json_of_text(dimensions[a], strlen(dimensions[a]))
                                         : json_null());
    }
    failures |= node->format == 3
                    ? json_object_set_new(node->document, "dimension_names", names)
                    : json_object_set_new(node->attributes, "_ARRAY_DIMENSIONS", names);
    return failures == 0 ? TESS_OK : tsi_entry_no_memory(error);
}

tess_status
tsi_zarr_new(struct tsi_zarr_node *node, const struct tsi_zarr_draft *draft,
             const tess_store_options *options, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    node->is_array = draft != NULL;
    if (draft != NULL) {
        status = make_array(node, draft, options, error);
        if (status == TESS_OK && node->document != NULL && options->time_type != NULL) {
            status = tsi_zarr_set_time_type(node, draft->dtype, options->time_type, error);
        }
    } else {
        node->document = json_pack("{si ss*}", "zarr_format", node->format, "node_type",
                                   node->format == 3 ? "group" : NULL);
    }
    if (status == TESS_OK) {
        status = node->document != NULL ? tsi_zarr_set_attributes(node, options->attributes, error)
                                        : tsi_entry_no_memory(error);
    }
    if (status != TESS_OK || draft == NULL || options->dimensions == NULL) {
        return status;
    }
    status = name_dimensions(node, draft->shape.ndim, options->dimensions, error);
    return status == TESS_OK ? tsi_cf_encode_mask(node, options->fill_value == NULL, error)
                             : status;
}
