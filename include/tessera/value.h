// SPDX-License-Identifier: Apache-2.0
//
// What tasks take and give, and what programs send each other: data, never code. A value owns
// nothing; a call that takes one copies all that it points to.

#ifndef TESSERA_VALUE_H
#define TESSERA_VALUE_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "tessera/buffer.h"

#define TESS_VALUE_BYTES_MAX                                                                       \
    (32 << 20)                  // of a result, or of all arguments of a task, as they travel
#define TESS_VALUE_DEPTH_MAX 64 // of lists in lists

// With the fields that each kind uses. The numbers are stored: rows are appended, never moved.
typedef enum tess_value_kind {
    TESS_VALUE_NONE,
    TESS_VALUE_BOOL,  // `integer`, 0 or 1
    TESS_VALUE_INT,   // `integer`
    TESS_VALUE_REAL,  // `real`
    TESS_VALUE_TEXT,  // `count` bytes of UTF-8 at `text`; in what the library gives a zero follows
    TESS_VALUE_BYTES, // likewise, any bytes
    TESS_VALUE_BIG_INT,  // likewise, an integer of Python beyond 64 bits, as "-0x1f…"
    TESS_VALUE_LIST,     // `count` `items`
    TESS_VALUE_TUPLE,    // likewise
    TESS_VALUE_MAP,      // likewise: key, value, key, value
    TESS_VALUE_KEYWORDS, // a map that is the last argument of a task: Python's named ones
    TESS_VALUE_ARRAY,  // `count` elements of `dtype` at `data`, in C order of `ndim` sizes `shape`
    TESS_VALUE_KEPT,   // an array of `dtype` that stays with the workers: tess_value_keep()
    TESS_VALUE_TICKET, // stands for the result of a task: tess_ticket_value()
    // Two `items`: a text that names a type, such as "datetime" or "set", and a value that
    // represents it. docs/tasks.md lists the types.
    TESS_VALUE_TAGGED,
    TESS_VALUE_KIND_COUNT
} tess_value_kind;

typedef struct tess_value {
    tess_value_kind kind;
    tess_dtype dtype;
    int ndim;
    size_t count;
    int64_t integer;
    double real;
    const char *text;
    const struct tess_value *items;
    const void *data;
    const int64_t *shape;
} tess_value;

// A value of which all other fields are zero.
static inline tess_value
tess_value_of(tess_value_kind kind)
{
    tess_value value;
    memset(&value, 0, sizeof value);
    value.kind = kind;
    return value;
}

static inline tess_value
tess_value_int(int64_t integer)
{
    tess_value value = tess_value_of(TESS_VALUE_INT);
    value.integer = integer;
    return value;
}

static inline tess_value
tess_value_real(double real)
{
    tess_value value = tess_value_of(TESS_VALUE_REAL);
    value.real = real;
    return value;
}

static inline tess_value
tess_value_bytes(const char *bytes, size_t count)
{
    tess_value value = tess_value_of(TESS_VALUE_BYTES);
    value.text = bytes;
    value.count = count;
    return value;
}

static inline tess_value
tess_value_text(const char *text)
{
    tess_value value = tess_value_bytes(text, strlen(text));
    value.kind = TESS_VALUE_TEXT;
    return value;
}

static inline tess_value
tess_value_list(const tess_value *items, size_t count)
{
    tess_value value = tess_value_of(TESS_VALUE_LIST);
    value.items = items;
    value.count = count;
    return value;
}

// Elements that travel with the task. Their count follows from the shape.
static inline tess_value
tess_value_array(const void *data, tess_dtype dtype, int ndim, const int64_t *shape)
{
    tess_value value = tess_value_of(TESS_VALUE_ARRAY);
    value.data = data;
    value.dtype = dtype;
    value.ndim = ndim;
    value.shape = shape;
    return value;
}

#define tess_value_real(...) tess_value_real(TESS_ARGS_1(EXACT, __VA_ARGS__))
#define tess_value_array(...) tess_value_array(TESS_ARGS_BUFFER(4, VALUE, __VA_ARGS__))

#endif
