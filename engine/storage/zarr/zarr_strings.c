// SPDX-License-Identifier: Apache-2.0
//
// The documents and the layout of text, with the types and fill values of zarr-python.

#include "engine/storage/zarr/zarr_strings.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/saturate.h"
#include "engine/storage/base64.h"

#define CHUNKS_MAX (1 << 20)
// Chunks may reach far beyond the array, and all of their cells are decoded.
#define DECODED_BYTES_MAX ((uint64_t)4 << 30)

static const struct spelling {
    const char *name;        // in format 3
    const char *padded_name; // the same with a width
    const char *code;        // in format 2, before the width
    const char *codec;       // without a width
    int unit_bytes;
} spellings[] = {
    [TESS_STRINGS_UNICODE] = {"string", "fixed_length_utf32", "<U", "vlen-utf8", 4},
    [TESS_STRINGS_BYTES] = {"variable_length_bytes", "null_terminated_bytes", "|S", "vlen-bytes",
                            1},
};

static const struct spelling *
spelling_of(const tess_strings *form)
{
    return &spellings[form->kind == TESS_STRINGS_UNICODE ? TESS_STRINGS_UNICODE
                                                         : TESS_STRINGS_BYTES];
}

tess_dtype
tsi_zarr_strings_dtype(const tess_strings *form)
{
    return form->kind == TESS_STRINGS_UNICODE && form->width > 0 ? TESS_U32 : TESS_U8;
}

// These two return the width, or −1 if the array has another type.
static int64_t
read_width_2(const json_t *document, const struct spelling *spelling)
{
    const char *code = tsi_json_text(document, "dtype");
    if (strcmp(code, "|O") == 0) {
        const json_t *filter = json_array_get(json_object_get(document, "filters"), 0);
        return strcmp(tsi_json_text(filter, "id"), spelling->codec) == 0 ? 0 : -1;
    }
    if (strspn(code, "<>|") != 1 || code[1] != spelling->code[1]) {
        return -1;
    }
    char *end = NULL;
    const int64_t width = strtoll(code + 2, &end, 10);
    return width > 0 && *end == '\0' ? width : -1;
}

static int64_t
read_width_3(const json_t *document, const struct spelling *spelling)
{
    json_t *settings = NULL;
    const char *name = tsi_zarr_named(json_object_get(document, "data_type"), &settings);
    const int64_t bytes = json_integer_value(json_object_get(settings, "length_bytes"));
    if (strcmp(name, spelling->padded_name) == 0) {
        return bytes > 0 && bytes % spelling->unit_bytes == 0 ? bytes / spelling->unit_bytes : -1;
    }
    name = strcmp(name, "bytes") == 0 ? spellings[TESS_STRINGS_BYTES].name : name;
    return strcmp(name, spelling->name) == 0 ? 0 : -1;
}

// Leaves `*fill` without data unless the value is valid. Returns false if memory is out.
static bool
read_fill(const json_t *value, struct tsi_entry *entry, struct tsi_span *fill)
{
    const tess_strings *form = &entry->string_type.form;
    const char *text = json_string_value(value);
    size_t bytes = json_string_length(value);
    if (json_is_integer(value) && json_integer_value(value) == 0) {
        // This was the default of zarr-python 2.
        *fill = tsi_strings_span(form->kind == TESS_STRINGS_UNICODE ? "0" : "");
    }
    if (text == NULL) {
        return true;
    }
    unsigned char *copy = tsi_arena_copy(&entry->arena, text, bytes + 1);
    if (copy != NULL &&
        (form->kind == TESS_STRINGS_UNICODE || tsi_base64_decode(text, bytes, copy, &bytes))) {
        *fill = (struct tsi_span){copy, bytes};
        *fill = tsi_strings_are_padded(form) ? tsi_strings_trim(*fill, false) : *fill;
    }
    return copy != NULL;
}

tess_status
tsi_zarr_strings_describe(const struct tsi_zarr_node *node, struct tsi_entry *entry,
                          struct tsi_error *error)
{
    struct tsi_strings_type *type = &entry->string_type;
    for (tess_strings_kind kind = TESS_STRINGS_UNICODE; kind <= TESS_STRINGS_BYTES; kind++) {
        const int64_t width =
            (node->format == 3 ? read_width_3 : read_width_2)(node->document, &spellings[kind]);
        if (width >= 0) {
            *type = tsi_strings_type_of(entry->told.shape, kind, width);
        }
    }
    if (type->is_text &&
        (!read_fill(json_object_get(node->document, "fill_value"), entry, &type->fill) ||
         !read_fill(json_object_get(entry->attributes, "_FillValue"), entry, &type->mask))) {
        return tsi_entry_no_memory(error);
    }
    if (type->fill.data != NULL && json_object_get(node->attributes, "_ARRAY_DIMENSIONS") != NULL) {
        type->mask = type->fill; // as xarray reads format 2
    }
    return TESS_OK;
}

// Replaces a codec of format 3, also inside a shard. Returns false if there is none of that name.
static bool
replace_codec(const json_t *owner, const char *old, const char *name)
{
    json_t *list = json_object_get(owner, "codecs");
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *settings = NULL;
        const char *found = tsi_zarr_named(json_array_get(list, i), &settings);
        if (strcmp(found, "sharding_indexed") == 0) {
            return replace_codec(settings, old, name);
        }
        if (strcmp(found, old) == 0) {
            return json_array_set_new(list, i,
                                      json_pack("{ss s{}}", "name", name, "configuration")) == 0;
        }
    }
    return false;
}

void
tsi_zarr_strings_parse(const struct tsi_zarr_node *node, const tess_strings *form,
                       struct tsi_entry *stand_in)
{
    const tess_dtype dtype = tsi_zarr_strings_dtype(form);
    const bool is_swapped = dtype == TESS_U32 && tsi_json_text(node->document, "dtype")[0] == '>';
    const char *codec = spelling_of(form)->codec;
    const char *grid = tsi_json_text(json_object_get(node->document, "chunk_grid"), "name");
    struct tsi_zarr_node copy = {node->format, true, .document = json_deep_copy(node->document)};
    int failures = json_object_set_new(copy.document, "fill_value", json_integer(0));
    failures |= json_object_set_new(copy.document, node->format == 3 ? "data_type" : "dtype",
                                    json_string(is_swapped ? ">u4" : tsi_npy_type_string(dtype)));
    if (node->format == 2 && !tsi_strings_are_padded(form)) {
        json_array_remove(json_object_get(copy.document, "filters"), 0);
    }
    if (failures != 0) {
        tsi_entry_no_memory(&stand_in->refusal);
    } else if (node->format == 3 && strcmp(grid, "regular") != 0) {
        tsi_error_unsupported(&stand_in->refusal, TESS_EFORMAT,
                              "the chunk_grid '%.100s' is not supported for text", grid);
    } else if (node->format == 3 && !tsi_strings_are_padded(form) &&
               !replace_codec(copy.document, codec, "bytes")) {
        tsi_error_unsupported(&stand_in->refusal, TESS_EFORMAT, "the codec '%s' is missing", codec);
    } else {
        tsi_zarr_parse(&copy, stand_in);
    }
    tsi_zarr_node_fini(&copy);
}

void
tsi_zarr_strings_parse_keys(const struct tsi_zarr_node *node, struct tsi_entry *entry)
{
    tsi_zarr_parse(node, entry);
    if (entry->refusal.status == TESS_EDTYPE &&
        tsi_zarr_strings_describe(node, entry, NULL) == TESS_OK && entry->string_type.is_text) {
        entry->refusal.status = TESS_OK;
        tsi_zarr_strings_parse(node, &entry->string_type.form, entry);
    }
}

static json_t *
make_fill(const tess_strings *form, struct tsi_span fill, int format)
{
    if (fill.data == NULL) {
        return format == 2 ? json_null() : json_string("");
    }
    if (form->kind == TESS_STRINGS_UNICODE) {
        return json_stringn((const char *)fill.data, fill.bytes);
    }
    char *text = tsi_alloc(TSI_BASE64_BYTES(fill.bytes));
    json_t *value =
        text != NULL ? json_string(tsi_base64_encode(fill.data, fill.bytes, text)) : NULL;
    tsi_free(text);
    return value;
}

tess_status
tsi_zarr_strings_set_type(const struct tsi_zarr_node *node, const tess_strings *form,
                          struct tsi_span fill, struct tsi_error *error)
{
    const struct spelling *spelling = spelling_of(form);
    const json_int_t width = form->kind == TESS_STRINGS_CHARACTERS ? 1 : form->width;
    json_t *document = node->document;
    json_t *type = NULL;
    int failures = json_object_set_new(document, "fill_value", make_fill(form, fill, node->format));
    if (width > 0) {
        type = node->format == 2
                   ? json_sprintf("%s%lld", spelling->code, width)
                   : json_pack("{ss s{sI}}", "name", spelling->padded_name, "configuration",
                               "length_bytes", width * spelling->unit_bytes);
    } else if (node->format == 3) {
        type = json_string(spelling->name);
        failures |= !replace_codec(document, "bytes", spelling->codec);
    } else {
        json_t *others = json_object_get(document, "filters");
        json_t *filters = json_pack("[{ss}]", "id", spelling->codec);
        type = json_string("|O");
        failures |= json_is_array(others) ? json_array_extend(filters, others) : 0;
        failures |= json_object_set_new(document, "filters", filters);
    }
    failures |= json_object_set_new(document, node->format == 3 ? "data_type" : "dtype", type);
    return failures == 0 ? TESS_OK : tsi_entry_no_memory(error);
}

tess_status
tsi_zarr_strings_measure(const tess_strings *form, struct tsi_layout *layout, tess_strings *chunk,
                         struct tsi_error *error)
{
    for (int i = 0; i < layout->codecs.count; i++) {
        const enum tsi_codec_kind kind = layout->codecs.codec[i].kind;
        if (kind >= TSI_CODEC_PACKBITS && kind <= TSI_CODEC_BITROUND) {
            return tsi_error_unsupported(error, TESS_EFORMAT,
                                         "a filter of numbers does not apply to text");
        }
    }
    *chunk = form->kind == TESS_STRINGS_CHARACTERS
                 ? *TESS_STRINGS(.kind = TESS_STRINGS_BYTES, .width = 1)
                 : *form;
    chunk->shape.ndim = layout->shape.ndim;
    uint64_t count = (uint64_t)layout->inner_count;
    for (int a = 0; a < layout->shape.ndim; a++) {
        const int64_t size = layout->shape.size[a];
        count = tsi_saturate_multiply(
            count, size > 0 ? (uint64_t)((size - 1) / layout->object[a] + 1) : 0);
        chunk->shape.size[a] = layout->chunk[a];
    }
    layout->item_bytes = tsi_strings_cell_bytes(chunk);
    const uint64_t bytes =
        tsi_saturate_multiply((uint64_t)tess_strings_count(chunk), layout->item_bytes);
    if (tsi_strings_check_bytes(bytes, error) != TESS_OK) {
        return TESS_ELIMIT;
    }
    if (count > CHUNKS_MAX || count * bytes > DECODED_BYTES_MAX) {
        return tsi_error_set(error, TESS_ELIMIT,
                             "text may have %d chunks, with %" PRIu64 " GiB in all", CHUNKS_MAX,
                             DECODED_BYTES_MAX >> 30);
    }
    tsi_flat_strides(layout->shape.ndim, layout->chunk, layout->order, layout->item_bytes,
                     layout->stride);
    return tsi_codecs_measure(&layout->codecs,
                              tsi_strings_are_padded(form) ? bytes : TSI_STRINGS_BYTES_MAX, error);
}
