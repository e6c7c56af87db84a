// SPDX-License-Identifier: Apache-2.0
//
// The codecs of both formats as one chain of steps on bytes. Format 2 has byte orders in the dtypes
// of the array and of its filters, format 3 in the codec "bytes"; each becomes a step that swaps.

#include <limits.h>
#include <math.h>
#include <string.h>

#include "engine/storage/zarr/zarr.h"

// Format 3 calls the codecs of format 2 so.
#define BORROWED "numcodecs."

static const struct known {
    const char *name;
    enum tsi_codec_kind kind;
    const char *fields;
    const char *level_field;
    int usual_level;
} known_codecs[] = {
    {"zstd", TSI_CODEC_ZSTD, "id level checksum", "level", 0},
    {"blosc", TSI_CODEC_BLOSC, "id cname clevel shuffle blocksize typesize", "clevel", 5},
    {"gzip", TSI_CODEC_GZIP, "id level", "level", 1},
    {"zlib", TSI_CODEC_ZLIB, "id level", "level", 1},
    {"lz4", TSI_CODEC_LZ4, "id acceleration", "acceleration", 1},
    {"bz2", TSI_CODEC_BZ2, "id level", "level", 1},
    {"lzma", TSI_CODEC_LZMA, "id format check preset filters", "preset", 6},
    {"crc32c", TSI_CODEC_CRC32C, "id location", "", 0},
    {"crc32", TSI_CODEC_CRC32, "id location", "", 0},
    {"adler32", TSI_CODEC_ADLER32, "id location", "", 0},
    {"fletcher32", TSI_CODEC_FLETCHER32, "id", "", 0},
    {"shuffle", TSI_CODEC_SHUFFLE, "id elementsize", "", 0},
    {"packbits", TSI_CODEC_PACKBITS, "id", "", 0},
    {"astype", TSI_CODEC_CAST, "id encode_dtype decode_dtype", "", 0},
    {"delta", TSI_CODEC_DELTA, "id dtype astype", "", 0},
    {"fixedscaleoffset", TSI_CODEC_SCALE, "id dtype astype scale offset", "", 0},
    {"quantize", TSI_CODEC_QUANTIZE, "id dtype astype digits", "digits", 0},
    {"bitround", TSI_CODEC_BITROUND, "id keepbits", "keepbits", -1},
};

// A chain while it is read.
struct chain {
    int format;
    struct tsi_codecs *codecs;
    struct tsi_layout *layout; // NULL in the chain of an index
    tess_dtype dtype;          // of what the last step makes
    bool may_be_of_netcdf;
    bool is_transposed;
    bool has_bytes;   // format 3: the elements have become bytes
    const char *name; // of the codec that is read
    json_t *settings;
    tess_status status;
    struct tsi_error *error;
};

tess_status
tsi_zarr_sizes(const json_t *object, const char *key, int ndim, int64_t *size,
               struct tsi_error *error)
{
    const json_t *list = json_object_get(object, key);
    bool is_good = json_is_array(list) && json_array_size(list) == (size_t)ndim;
    for (int a = 0; a < ndim && is_good; a++) {
        const json_t *value = json_array_get(list, (size_t)a);
        size[a] = json_integer_value(value);
        is_good = json_is_integer(value) && size[a] >= 0 && size[a] <= TSI_RECIPE_SIZE_MAX;
    }
    // zarr-python takes a bare number for the size of a single axis.
    return is_good
               ? TESS_OK
               : (json_is_integer(list) ? tsi_error_unsupported : tsi_error_set)(
                     error, TESS_EFORMAT, "'%s' is not a list with one size for each axis", key);
}

const char *
tsi_zarr_named(json_t *value, json_t **configuration)
{
    *configuration = json_object_get(value, "configuration");
    return json_is_string(value) ? json_string_value(value) : tsi_json_text(value, "name");
}

static void
refuse(struct chain *chain, const char *why)
{
    if (chain->status == TESS_OK) {
        chain->status = tsi_error_unsupported(
            chain->error, TESS_EFORMAT, "the codec '%.100s' is not supported%s", chain->name, why);
    }
}

// Accepts NULL, which refuses nothing.
static void
refuse_field(struct chain *chain, const char *field)
{
    if (chain->status == TESS_OK && field != NULL) {
        chain->status = tsi_error_unsupported(chain->error, TESS_EFORMAT,
                                              "the codec '%s' is not supported with this '%.100s'",
                                              chain->name, field);
    }
}

static const json_t *
setting(const struct chain *chain, const char *field)
{
    const json_t *value = json_object_get(chain->settings, field);
    return json_is_null(value) ? NULL : value;
}

// These return `usual` for a field that is not there, or is refused.
static int
take_int(struct chain *chain, const char *field, int usual, int low, int high)
{
    const json_t *value = setting(chain, field);
    // NetCDF writes these numbers as strings.
    json_t *quoted =
        json_is_string(value) ? json_loads(json_string_value(value), JSON_DECODE_ANY, NULL) : NULL;
    const json_int_t number = json_integer_value(quoted != NULL ? quoted : value);
    const bool is_good =
        (json_is_integer(value) || json_is_integer(quoted)) && number >= low && number <= high;
    json_decref(quoted);
    refuse_field(chain, value != NULL && !is_good ? field : NULL);
    return is_good ? (int)number : usual;
}

static int
take_choice(struct chain *chain, const char *field, int usual, const char *const *choices,
            int count)
{
    for (int i = 0; i < count; i++) {
        if (strcmp(tsi_json_text(chain->settings, field), choices[i]) == 0) {
            return i;
        }
    }
    refuse_field(chain, setting(chain, field) != NULL ? field : NULL);
    return usual;
}

static bool
take_is_first(struct chain *chain, const char *field, bool usual)
{
    return take_choice(chain, field, usual, (const char *const[]){"end", "start"}, 2) == 1;
}

static tess_dtype
take_dtype(struct chain *chain, const char *field, tess_dtype usual, bool *is_big_endian)
{
    const tess_dtype dtype =
        setting(chain, field) != NULL
            ? tsi_npy_dtype(tsi_json_text(chain->settings, field), is_big_endian)
            : usual;
    refuse_field(chain,
                 dtype == TESS_NONE || (*is_big_endian && chain->format == 3) ? field : NULL);
    return dtype != TESS_NONE ? dtype : usual;
}

static void
add(struct chain *chain, struct tsi_codec codec)
{
    chain->status = chain->status == TESS_OK ? tsi_codecs_add(chain->codecs, codec, chain->error)
                                             : chain->status;
}

static void
add_swap(struct chain *chain, bool is_big_endian)
{
    if (is_big_endian && chain->status == TESS_OK) {
        chain->status = tsi_codecs_add_swap(chain->codecs, chain->dtype, chain->error);
    }
}

static void
add_filter(struct chain *chain, struct tsi_codec codec)
{
    const bool casts = codec.kind == TSI_CODEC_CAST;
    bool is_big_endian = false;
    if (codec.kind == TSI_CODEC_SCALE) {
        refuse_field(chain, tsi_json_real(setting(chain, "scale"), &codec.scale) ? NULL : "scale");
        refuse_field(chain,
                     tsi_json_real(setting(chain, "offset"), &codec.offset) ? NULL : "offset");
    } else if (codec.kind == TSI_CODEC_QUANTIZE) {
        // The least power of two that keeps so many decimal digits.
        codec.scale = exp2(ceil(codec.level * log2(10)));
    }
    chain->dtype = codec.plain =
        take_dtype(chain, casts ? "decode_dtype" : "dtype", chain->dtype, &is_big_endian);
    add_swap(chain, is_big_endian);
    chain->dtype = codec.coded =
        take_dtype(chain, casts ? "encode_dtype" : "astype", codec.plain, &is_big_endian);
    add(chain, codec);
    add_swap(chain, is_big_endian);
}

static void
take_blosc(struct chain *chain, struct tsi_codec *codec)
{
    static const char *const shuffles[] = {"noshuffle", "shuffle", "bitshuffle"};
    const bool is_named = strstr(tsi_json_text(chain->settings, "shuffle"), "shuffle") != NULL;
    codec->level = take_int(chain, "clevel", codec->level, 0, 9);
    codec->variant = take_choice(chain, "cname", 1, tsi_codec_blosc_names, TSI_CODEC_BLOSC_COUNT);
    codec->width = take_int(chain, "typesize", (int)tess_dtype_bytes(chain->dtype), 0, INT_MAX);
    codec->block_bytes = take_int(chain, "blocksize", 0, 0, INT_MAX);
    codec->shuffle = is_named ? take_choice(chain, "shuffle", 1, shuffles, 3)
                              : take_int(chain, "shuffle", 1, -1, 2);
    if (codec->shuffle == -1) {
        codec->shuffle = codec->width == 1 ? 2 : 1;
    }
}

static void
add_known(struct chain *chain, const struct known *known)
{
    struct tsi_codec codec = {
        .kind = known->kind,
        .level = take_int(chain, known->level_field, known->usual_level, INT_MIN, INT_MAX)};
    const bool is_filter = codec.kind >= TSI_CODEC_PACKBITS && codec.kind <= TSI_CODEC_BITROUND;
    // Writers disagree on the order in which these two see a transposed chunk.
    const bool needs_order = codec.kind == TSI_CODEC_PACKBITS || codec.kind == TSI_CODEC_DELTA;
    refuse_field(chain, tsi_json_unknown(chain->settings, known->fields));
    if (chain->format == 3 &&
        (is_filter == chain->has_bytes || (needs_order && chain->is_transposed))) {
        refuse(chain, " at this position");
    }
    if (is_filter && codec.kind != TSI_CODEC_PACKBITS) {
        add_filter(chain, codec);
        return;
    }
    if (codec.kind == TSI_CODEC_BLOSC) {
        take_blosc(chain, &codec);
    } else if (codec.kind == TSI_CODEC_ZSTD) {
        codec.variant = json_is_true(setting(chain, "checksum"));
    } else if (codec.kind == TSI_CODEC_SHUFFLE) {
        const bool was_good = chain->status == TESS_OK;
        codec.width = take_int(chain, "elementsize", 4, 0, INT_MAX);
        if (was_good && chain->status != TESS_OK && chain->error != NULL) {
            // numcodecs accepts a size that is invalid, and returns wrong numbers.
            chain->error->is_unsupported = false;
        }
        // With a size of 0, numcodecs does not shuffle, whereas NetCDF takes that of the elements.
        if (codec.width == 0) {
            const bool is_of_netcdf =
                chain->may_be_of_netcdf || json_is_string(setting(chain, "elementsize"));
            codec.width = is_of_netcdf ? (int)tess_dtype_bytes(chain->dtype) : 1;
        }
    } else if (codec.kind == TSI_CODEC_LZMA) {
        take_int(chain, "format", 1, 1, 1); // xz, which describes itself
    } else {
        codec.variant = take_is_first(
            chain, "location", codec.kind == TSI_CODEC_CRC32 || codec.kind == TSI_CODEC_ADLER32);
    }
    add(chain, codec);
}

static void
add_named(struct chain *chain, const char *name)
{
    for (size_t i = 0; i < sizeof known_codecs / sizeof known_codecs[0]; i++) {
        if (strcmp(name, known_codecs[i].name) == 0) {
            add_known(chain, &known_codecs[i]);
            return;
        }
    }
    refuse(chain, "");
}

static void
add_of_format_2(struct chain *chain, json_t *codec)
{
    chain->name = tsi_json_text(codec, "id");
    chain->settings = codec;
    if (codec != NULL && !json_is_null(codec)) {
        add_named(chain, chain->name);
    }
}

static void
add_transpose(struct chain *chain)
{
    struct tsi_layout *layout = chain->layout;
    if (layout == NULL || chain->has_bytes || chain->codecs->count > 0) {
        refuse(chain, " at this position");
        return;
    }
    int64_t axes[TESS_NDIM_MAX] = {0};
    int before[TESS_NDIM_MAX];
    memcpy(before, layout->order, sizeof before);
    chain->status =
        tsi_zarr_sizes(chain->settings, "order", layout->shape.ndim, axes, chain->error);
    refuse_field(chain, tsi_json_unknown(chain->settings, "order"));
    for (int a = 0; a < layout->shape.ndim && chain->status == TESS_OK; a++) {
        layout->order[a] = axes[a] < layout->shape.ndim ? before[axes[a]] : -1;
        chain->is_transposed |= layout->order[a] != a;
    }
}

static void
add_bytes(struct chain *chain)
{
    if (chain->has_bytes) {
        refuse(chain, " at this position");
    }
    refuse_field(chain, tsi_json_unknown(chain->settings, "endian"));
    add_swap(chain,
             take_choice(chain, "endian", 0, (const char *const[]){"little", "big"}, 2) == 1);
    chain->has_bytes = true;
}

static tess_status
read_format_3(struct chain *chain, const json_t *list)
{
    for (size_t i = 0; i < json_array_size(list) && chain->status == TESS_OK; i++) {
        const char *name = chain->name = tsi_zarr_named(json_array_get(list, i), &chain->settings);
        refuse_field(
            chain, tsi_json_unknown(json_array_get(list, i), "name configuration must_understand"));
        if (chain->status != TESS_OK || strcmp(name, "sharding_indexed") == 0) {
            refuse(chain, " inside of a shard or beside other codecs");
        } else if (strcmp(name, "transpose") == 0) {
            add_transpose(chain);
        } else if (strcmp(name, "bytes") == 0) {
            add_bytes(chain);
        } else if (strcmp(name, "packbits") == 0) {
            refuse(chain, ""); // it is not that of numcodecs
        } else {
            add_named(chain, strstr(name, BORROWED) == name ? name + strlen(BORROWED) : name);
        }
    }
    return chain->status == TESS_OK && !chain->has_bytes
               ? tsi_error_set(chain->error, TESS_EFORMAT, "the codec 'bytes' is missing")
               : chain->status;
}

static tess_status
read_shards(struct chain *chain)
{
    struct tsi_layout *layout = chain->layout;
    const json_t *settings = chain->settings;
    struct chain index = {
        .format = 3, .codecs = &layout->index_codecs, .dtype = TESS_U64, .error = chain->error};
    memcpy(layout->object, layout->chunk, sizeof layout->object);
    chain->status =
        tsi_zarr_sizes(settings, "chunk_shape", layout->shape.ndim, layout->chunk, chain->error);
    refuse_field(
        chain, tsi_json_unknown(chain->settings, "chunk_shape codecs index_codecs index_location"));
    layout->is_sharded = true;
    layout->index_is_first = take_is_first(chain, "index_location", false);
    const tess_status status = read_format_3(chain, json_object_get(settings, "codecs"));
    return status == TESS_OK ? read_format_3(&index, json_object_get(settings, "index_codecs"))
                             : status;
}

// NetCDF may omit its own fields. Unlike zarr-python 3, it never names the default separator.
static bool
may_be_of_netcdf(const struct tsi_zarr_node *node)
{
    const char *separator = tsi_json_text(node->document, "dimension_separator");
    return tsi_zarr_netcdf_fields(node) != NULL ||
           (node->format == 2 && strcmp(separator, ".") != 0);
}

tess_status
tsi_zarr_codecs(const struct tsi_zarr_node *node, bool is_big_endian, struct tsi_layout *layout,
                struct tsi_error *error)
{
    struct chain chain = {.format = node->format,
                          .codecs = &layout->codecs,
                          .layout = layout,
                          .dtype = layout->dtype,
                          .may_be_of_netcdf = may_be_of_netcdf(node),
                          .error = error};
    const json_t *list = json_object_get(node->document, node->format == 3 ? "codecs" : "filters");
    if (node->format == 3) {
        chain.name = tsi_zarr_named(json_array_get(list, 0), &chain.settings);
        return json_array_size(list) == 1 && strcmp(chain.name, "sharding_indexed") == 0
                   ? read_shards(&chain)
                   : read_format_3(&chain, list);
    }
    if (list != NULL && !json_is_null(list) && !json_is_array(list)) {
        return tsi_error_unsupported(error, TESS_EFORMAT, "'filters' is not a list");
    }
    add_swap(&chain, is_big_endian);
    for (size_t i = 0; i < json_array_size(list); i++) {
        add_of_format_2(&chain, json_array_get(list, i));
    }
    add_of_format_2(&chain, json_object_get(node->document, "compressor"));
    return chain.status;
}
