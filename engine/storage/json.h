// SPDX-License-Identifier: Apache-2.0
//
// JSON as Python writes it: with NaN, Infinity and integers of any size, which survive being read
// and written again. And elements of any dtype as JSON.

#ifndef TSI_STORAGE_JSON_H
#define TSI_STORAGE_JSON_H

#include <jansson.h>

#include "engine/base/arena.h"
#include "engine/storage/codec/codec.h"

// Bytes of a document.
#define TSI_JSON_BYTES_MAX ((size_t)128 << 20)

// Parses `text`, which may be anything and is called `name`. Fails with TESS_EFORMAT, TESS_ENOMEM.
tess_status tsi_json_parse(struct tsi_span text, const char *name, json_t **value,
                           struct tsi_error *error);

// NULL when memory is out.
const char *tsi_json_print(struct tsi_arena *arena, const json_t *value);

// The string `key` of an object; "" if there is none.
const char *tsi_json_text(const json_t *object, const char *key);

// The first key of `object` that is none of the words in `known`; NULL if there is none. NetCDF's
// own keys, and objects that say that they need not be understood, do not count.
const char *tsi_json_unknown(json_t *object, const char *known);

// Whether it is a string that does not stand for a number that jansson cannot hold.
bool tsi_json_is_text(const json_t *value);

// A number, or the name of one that is not finite.
bool tsi_json_real(const json_t *value, double *real);

// One element of `dtype` as Zarr spells fill values; false if it is none.
bool tsi_json_element(const json_t *value, tess_dtype dtype, uint64_t element[2]);

// The other way. What is not finite is a string if `is_strict`. NULL when memory is out.
json_t *tsi_json_of_element(const void *element, tess_dtype dtype, bool is_strict);

// An attribute: the one element, or a list of them.
json_t *tsi_json_of_elements(const unsigned char *elements, size_t count, tess_dtype dtype,
                             bool is_big_endian);

// A string of at most `count` bytes, up to a zero. What is not UTF-8 is taken as Latin-1.
json_t *tsi_json_of_text(const char *text, size_t count);

// The same for text whose zeros do not end it. They are left out, as netCDF4-python does.
json_t *tsi_json_of_padded_text(const char *text, size_t count);

#endif
