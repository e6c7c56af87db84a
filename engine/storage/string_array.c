// SPDX-License-Identifier: Apache-2.0
//
// An array that the library makes is one allocation: the struct, the pointers, the lengths and then
// the characters.

#include "engine/storage/string_array.h"

#include <inttypes.h>
#include <string.h>

#include "engine/base/saturate.h"
#include "engine/storage/entry.h"

// The pointer and the length of a string.
#define OVERHEAD_BYTES (sizeof(char *) + sizeof(size_t))
#define INVALID_POINT UINT32_MAX

bool
tess_entry_has_strings(const tess_entry *entry)
{
    return entry != NULL && ((const struct tsi_entry *)entry)->string_type.is_text;
}

void
tess_strings_free(tess_strings *strings)
{
    tsi_free(strings);
}

int64_t
tess_strings_count(const tess_strings *strings)
{
    if (strings == NULL || (unsigned)strings->shape.ndim > TESS_NDIM_MAX) {
        return 0;
    }
    int64_t count = 1;
    for (int a = 0; a < strings->shape.ndim; a++) {
        count = tsi_saturate_multiply_i64(count, strings->shape.size[a]);
    }
    return count;
}

struct tsi_span
tsi_strings_span(const char *text)
{
    return (struct tsi_span){(const unsigned char *)text, text != NULL ? strlen(text) : 0};
}

struct tsi_span
tsi_strings_item(const tess_strings *strings, int64_t index)
{
    const char *text = strings->items[index];
    return strings->lengths != NULL
               ? (struct tsi_span){(const unsigned char *)text, strings->lengths[index]}
               : tsi_strings_span(text);
}

struct tsi_span
tsi_strings_trim(struct tsi_span text, bool has_blanks)
{
    while (text.bytes > 0 && (text.data[text.bytes - 1] == '\0' ||
                              (has_blanks && text.data[text.bytes - 1] == ' '))) {
        text.bytes--;
    }
    return text;
}

bool
tsi_strings_match(struct tsi_span a, struct tsi_span b)
{
    return a.bytes == b.bytes && (a.bytes == 0 || memcmp(a.data, b.data, a.bytes) == 0);
}

bool
tess_strings_equal(const tess_strings *a, const tess_strings *b)
{
    bool is_equal =
        a != NULL && b != NULL && a->shape.ndim == b->shape.ndim &&
        (unsigned)a->shape.ndim <= TESS_NDIM_MAX &&
        memcmp(a->shape.size, b->shape.size, (size_t)a->shape.ndim * sizeof(int64_t)) == 0;
    for (int64_t i = 0; is_equal && i < tess_strings_count(a); i++) {
        is_equal = tsi_strings_match(tsi_strings_item(a, i), tsi_strings_item(b, i));
    }
    return is_equal;
}

struct tsi_strings_type
tsi_strings_type_of(tess_shape shape, tess_strings_kind kind, int64_t width)
{
    if (kind == TESS_STRINGS_BYTES && width == 1 && shape.ndim > 0) {
        kind = TESS_STRINGS_CHARACTERS;
        width = shape.size[--shape.ndim];
    }
    return (struct tsi_strings_type){
        .is_text = true, .form = *TESS_STRINGS(.shape = shape, .kind = kind, .width = width)};
}

tess_shape
tsi_strings_stored_shape(const tess_strings *form)
{
    tess_shape shape = form->shape;
    if (form->kind == TESS_STRINGS_CHARACTERS) {
        shape.size[shape.ndim++] = form->width;
    }
    return shape;
}

bool
tsi_strings_are_padded(const tess_strings *form)
{
    return form->width > 0 || form->kind == TESS_STRINGS_CHARACTERS;
}

bool
tsi_strings_are_stored(const tess_strings *form)
{
    return tess_strings_count(form) > 0 && tsi_strings_cell_bytes(form) > 0;
}

static bool
is_utf32(const tess_strings *form)
{
    return form->width > 0 && form->kind == TESS_STRINGS_UNICODE;
}

size_t
tsi_strings_cell_bytes(const tess_strings *form)
{
    return tsi_strings_are_padded(form)
               ? tsi_saturate_multiply((uint64_t)form->width, is_utf32(form) ? sizeof(uint32_t) : 1)
               : sizeof(struct tsi_span);
}

tess_status
tsi_strings_check_bytes(uint64_t bytes, struct tsi_error *error)
{
    return bytes <= TSI_STRINGS_BYTES_MAX
               ? TESS_OK
               : tsi_error_set(error, TESS_ELIMIT, "the text needs more than %zu MiB",
                               TSI_STRINGS_BYTES_MAX >> 20);
}

static tess_status
check_size(const tess_strings *form, struct tsi_error *error)
{
    const size_t each = tsi_saturate_add(
        OVERHEAD_BYTES, tsi_strings_are_padded(form) ? tsi_strings_cell_bytes(form) : 0);
    const int64_t count = tess_strings_count(form);
    return tsi_strings_check_bytes(tsi_saturate_multiply(count > 0 ? (uint64_t)count : 1, each),
                                   error);
}

void *
tsi_strings_new_cells(const tess_strings *form, struct tsi_error *error)
{
    if (check_size(form, error) != TESS_OK) {
        return NULL;
    }
    void *cells = tsi_calloc((size_t)tess_strings_count(form), tsi_strings_cell_bytes(form));
    if (cells == NULL) {
        tsi_entry_no_memory(error);
    }
    return cells;
}

// Returns the size of a code point in UTF-8, or 0 if it is invalid.
static size_t
measure_point(uint32_t point)
{
    if (point > 0x10FFFF || (point >= 0xD800 && point <= 0xDFFF)) {
        return 0;
    }
    return point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x10000 ? 3 : 4;
}

// Removes the first code point from UTF-8 text that is not empty.
static uint32_t
take_point(struct tsi_span *text)
{
    const uint32_t first = text->data[0];
    const size_t bytes = first < 0xC0 ? 1 : first < 0xE0 ? 2 : first < 0xF0 ? 3 : 4;
    uint32_t point = bytes == 1 ? first : first & (0xFFU >> bytes);
    for (size_t i = 1; i < bytes; i++) {
        if (i == text->bytes || (text->data[i] & 0xC0) != 0x80) {
            return INVALID_POINT;
        }
        point = point << 6 | (text->data[i] & 0x3FU);
    }
    *text = (struct tsi_span){text->data + bytes, text->bytes - bytes};
    return measure_point(point) == bytes ? point : INVALID_POINT;
}

bool
tsi_strings_are_utf8(const tess_strings *strings)
{
    for (int64_t i = 0; i < tess_strings_count(strings); i++) {
        for (struct tsi_span text = tsi_strings_item(strings, i); text.bytes > 0;) {
            if (take_point(&text) == INVALID_POINT) {
                return false;
            }
        }
    }
    return true;
}

bool
tsi_strings_set_cell(const tess_strings *form, void *cell, struct tsi_span text)
{
    if (!tsi_strings_are_padded(form)) {
        *(struct tsi_span *)cell = text;
        return true;
    }
    if (tsi_strings_trim(text, false).bytes < text.bytes) {
        return false;
    }
    if (is_utf32(form)) {
        uint32_t point = 0;
        for (int64_t i = 0; i < form->width && text.bytes > 0 && point != INVALID_POINT; i++) {
            point = take_point(&text);
            ((uint32_t *)cell)[i] = point;
        }
        return text.bytes == 0 && point != INVALID_POINT;
    }
    const bool fits = text.bytes <= (size_t)form->width;
    if (fits && text.bytes > 0) {
        memcpy(cell, text.data, text.bytes);
    }
    return fits;
}

void *
tsi_strings_pack(const tess_strings *strings, struct tsi_error *error)
{
    unsigned char *cells = tsi_strings_new_cells(strings, error);
    const size_t cell_bytes = tsi_strings_cell_bytes(strings);
    for (int64_t i = 0; cells != NULL && i < tess_strings_count(strings); i++) {
        if (!tsi_strings_set_cell(strings, cells + (size_t)i * cell_bytes,
                                  tsi_strings_item(strings, i))) {
            tsi_error_set(error, TESS_EDTYPE,
                          "string %" PRId64 " is longer than the width %" PRId64
                          ", or ends with a zero byte",
                          i, strings->width);
            tsi_free(cells);
            return NULL;
        }
    }
    return cells;
}

// Returns a cell without its padding.
static struct tsi_span
get_cell(const tess_strings *form, const void *cells, size_t index)
{
    if (!tsi_strings_are_padded(form)) {
        return ((const struct tsi_span *)cells)[index];
    }
    const size_t bytes = tsi_strings_cell_bytes(form);
    struct tsi_span text = tsi_strings_trim(
        (struct tsi_span){(const unsigned char *)cells + index * bytes, bytes}, false);
    text.bytes += is_utf32(form) ? -text.bytes % sizeof(uint32_t) : 0;
    return text;
}

// Converts UTF-32 to UTF-8, which is never longer. Returns its end, or NULL if the text is invalid.
static char *
put_utf8(char *out, struct tsi_span text)
{
    for (size_t at = 0; at < text.bytes; at += sizeof(uint32_t)) {
        uint32_t point = 0;
        memcpy(&point, text.data + at, sizeof point);
        const size_t bytes = measure_point(point);
        if (bytes == 0) {
            return NULL;
        }
        for (size_t i = bytes - 1; i > 0; i--, point >>= 6) {
            out[i] = (char)(0x80 | (point & 0x3F));
        }
        out[0] = (char)(bytes > 1 ? 0xFF00U >> bytes | point : point);
        out += bytes;
    }
    return out;
}

tess_status
tsi_strings_unpack(const tess_strings *form, const void *cells, tess_strings **strings,
                   struct tsi_error *error)
{
    const size_t count = (size_t)tess_strings_count(form);
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        bytes += OVERHEAD_BYTES + get_cell(form, cells, i).bytes;
    }
    if (tsi_strings_check_bytes(bytes, error) != TESS_OK) {
        return TESS_ELIMIT;
    }
    tess_strings *made = tsi_calloc(1, sizeof *made + bytes + count);
    if (made == NULL) {
        return tsi_entry_no_memory(error);
    }
    const char **items = (const char **)(made + 1);
    size_t *lengths = (size_t *)(items + count);
    char *end = (char *)(lengths + count);
    for (size_t i = 0; i < count; i++, end++) {
        const struct tsi_span text = get_cell(form, cells, i);
        items[i] = end;
        if (text.bytes > 0) {
            end = is_utf32(form) ? put_utf8(end, text) : mempcpy(end, text.data, text.bytes);
        }
        if (end == NULL) {
            tsi_free(made);
            return tsi_error_set(error, TESS_EFORMAT, "string %zu is not valid UTF-32", i);
        }
        lengths[i] = (size_t)(end - items[i]);
    }
    *made = (tess_strings){sizeof *made, form->shape, items, lengths, form->kind, form->width};
    *strings = made;
    return TESS_OK;
}

static tess_status
check_fields(const tess_strings *strings, struct tsi_error *error)
{
    if (strings == NULL || strings->struct_bytes < sizeof *strings) {
        return tsi_error_set(error, TESS_EINVAL,
                             "the strings are NULL, or lack their `struct_bytes`");
    }
    bool is_valid =
        (unsigned)strings->kind <= TESS_STRINGS_CHARACTERS && strings->width >= 0 &&
        strings->shape.ndim >= 0 &&
        strings->shape.ndim <= TESS_NDIM_MAX - (strings->kind == TESS_STRINGS_CHARACTERS);
    for (int a = 0; is_valid && a < strings->shape.ndim; a++) {
        is_valid = strings->shape.size[a] >= 0;
    }
    if (!is_valid) {
        return tsi_error_set(error, TESS_EINVAL,
                             "the strings have an invalid shape, kind or width");
    }
    tess_status status = check_size(strings, error);
    size_t bytes = 0;
    for (int64_t i = 0; status == TESS_OK && i < tess_strings_count(strings); i++) {
        if (strings->items == NULL || strings->items[i] == NULL) {
            return tsi_error_set(error, TESS_EINVAL, "string %" PRId64 " is NULL", i);
        }
        bytes = tsi_saturate_add(bytes + OVERHEAD_BYTES, tsi_strings_item(strings, i).bytes);
        status = tsi_strings_check_bytes(bytes, error);
    }
    return status;
}

tess_status
tsi_strings_check(const tess_strings *strings, const tess_entry *like, bool has_dimensions,
                  struct tsi_error *error)
{
    const tess_status status = check_fields(strings, error);
    if (status != TESS_OK || like == NULL) {
        return status;
    }
    const int ndim = tsi_strings_stored_shape(strings).ndim;
    if (!tess_entry_has_strings(like)) {
        return tsi_error_set(error, TESS_EINVAL, "`like` is not a variable of text");
    }
    if (!has_dimensions && like->shape.ndim != ndim) {
        return tsi_error_set(
            error, TESS_ESHAPE,
            "the variable has %d axes and `like` has %d, so `dimensions` are needed", ndim,
            like->shape.ndim);
    }
    return TESS_OK;
}

struct tsi_span
tsi_strings_of_json(const json_t *value)
{
    value = json_array_size(value) == 1 ? json_array_get(value, 0) : value;
    return (struct tsi_span){(const unsigned char *)json_string_value(value),
                             json_string_length(value)};
}

struct tsi_span
tsi_strings_mask(const tess_entry *entry)
{
    if (entry == NULL) {
        return (struct tsi_span){0};
    }
    const struct tsi_entry *whole = (const struct tsi_entry *)entry;
    const json_t *stored = json_object_get(whole->stored_texts, "_FillValue");
    return stored != NULL ? tsi_strings_trim(tsi_strings_of_json(stored), false)
                          : whole->string_type.mask;
}

static void
move_axis(const struct tsi_part *part, int axis, unsigned char *own, unsigned char *other,
          const int64_t *stride, bool saves)
{
    if (axis == part->ndim) {
        memcpy(saves ? other : own, saves ? own : other, part->item_bytes);
        return;
    }
    for (int64_t i = 0; i < part->size[axis]; i++) {
        move_axis(part, axis + 1, own + i * part->stride[axis], other + i * stride[axis], stride,
                  saves);
    }
}

void
tsi_strings_move(const struct tsi_part *part, unsigned char *chunk, const int64_t *stride,
                 bool saves)
{
    move_axis(part, 0, part->data, chunk + tsi_part_offset(part, stride), stride, saves);
}
