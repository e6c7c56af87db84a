// SPDX-License-Identifier: Apache-2.0
//
// Arrays of strings in memory, and their conversion to and from *cells*: elements of one size, in C
// order. A cell is a padded string, or a tsi_span if the strings may have any length.

#ifndef TSI_STORAGE_STRING_ARRAY_H
#define TSI_STORAGE_STRING_ARRAY_H

#include "engine/storage/json.h"
#include "engine/storage/part.h"
#include "tessera/text.h"

#define TSI_STRINGS_BYTES_MAX ((size_t)256 << 20)

// What the metadata of a variable says about its text. All zero: it is not text.
struct tsi_strings_type {
    bool is_text;
    tess_strings form;    // without items
    struct tsi_span fill; // of Zarr; it has no data if there is none
    struct tsi_span mask; // the same, for what stands for `_FillValue` there
};

// The type of a variable of `shape` whose elements have this kind and width.
struct tsi_strings_type tsi_strings_type_of(tess_shape shape, tess_strings_kind kind,
                                            int64_t width);

// The shape of the variable, which includes the axis of characters.
tess_shape tsi_strings_stored_shape(const tess_strings *form);

bool tsi_strings_are_padded(const tess_strings *form);

// Whether the variable has any element.
bool tsi_strings_are_stored(const tess_strings *form);

// The size of the cell of one string. It saturates.
size_t tsi_strings_cell_bytes(const tess_strings *form);

// Fails with TESS_ELIMIT beyond TSI_STRINGS_BYTES_MAX.
tess_status tsi_strings_check_bytes(uint64_t bytes, struct tsi_error *error);

struct tsi_span tsi_strings_item(const tess_strings *strings, int64_t index);

// A C string, which may be NULL, as a span.
struct tsi_span tsi_strings_span(const char *text);

// The same for a JSON string or a list of one. It has no data for any other value.
struct tsi_span tsi_strings_of_json(const json_t *value);

// Removes the zeros at the end, and the blanks too if it `has_blanks`.
struct tsi_span tsi_strings_trim(struct tsi_span text, bool has_blanks);

bool tsi_strings_match(struct tsi_span a, struct tsi_span b);

bool tsi_strings_are_utf8(const tess_strings *strings);

// Puts a string into a zeroed cell. Returns false if it would not be read back the same.
bool tsi_strings_set_cell(const tess_strings *form, void *cell, struct tsi_span text);

// Returns zeroed cells for the caller to free, or NULL after a failure. `error` must not be NULL in
// this and the following functions.
void *tsi_strings_new_cells(const tess_strings *form, struct tsi_error *error);

// The same, with the strings in them. Fails with TESS_EDTYPE if one does not fit.
void *tsi_strings_pack(const tess_strings *strings, struct tsi_error *error);

// Makes an array with a copy of the strings in `cells`. Fails with TESS_EFORMAT for invalid UTF-32.
tess_status tsi_strings_unpack(const tess_strings *form, const void *cells, tess_strings **strings,
                               struct tsi_error *error);

// The `_FillValue` of a text variable, wherever its format keeps it. It has no data if there is
// none or `entry` is NULL.
struct tsi_span tsi_strings_mask(const tess_entry *entry);

// Checks a user's strings, and that `like`, which may be NULL, can describe them.
tess_status tsi_strings_check(const tess_strings *strings, const tess_entry *like,
                              bool has_dimensions, struct tsi_error *error);

// Copies a part, whose elements may have any size, from a chunk with these strides, or to it if it
// `saves`.
void tsi_strings_move(const struct tsi_part *part, unsigned char *chunk, const int64_t *stride,
                      bool saves);

#endif
