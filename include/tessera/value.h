// SPDX-License-Identifier: Apache-2.0
//
// Values for task arguments, task results and messages.
//
// A value contains data, never code. It does not own the memory that it points to, and every
// function that takes a value copies that memory.

#ifndef TESSERA_VALUE_H
#define TESSERA_VALUE_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "tessera/buffer.h"

// The maximum serialized size of a result, or of all arguments of a task.
#define TESS_VALUE_BYTES_MAX (32 << 20)

// The maximum nesting depth of lists.
#define TESS_VALUE_DEPTH_MAX 64

// The kind of a value, and the fields that each kind uses. The numbers are stored on disk, so new
// ones are only appended.
typedef enum tess_value_kind {
    TESS_VALUE_NONE,
    TESS_VALUE_BOOL,     // `integer`, 0 or 1
    TESS_VALUE_INT,      // `integer`
    TESS_VALUE_REAL,     // `real`
    TESS_VALUE_TEXT,     // `count` bytes of UTF-8 at `text`; null-terminated if from the library
    TESS_VALUE_BYTES,    // like text, but arbitrary bytes
    TESS_VALUE_BIG_INT,  // a Python integer beyond 64 bits, as text such as "-0x1f…"
    TESS_VALUE_LIST,     // `count` values at `items`
    TESS_VALUE_TUPLE,    // like a list
    TESS_VALUE_MAP,      // like a list, with alternating keys and values
    TESS_VALUE_KEYWORDS, // a map of Python keyword arguments; the last argument of a task
    TESS_VALUE_ARRAY,    // `count` elements of `dtype` at `data`, in C order; `ndim` and `shape`
    TESS_VALUE_KEPT,     // an array of `dtype` persisted on the workers; see tess_value_keep()
    TESS_VALUE_TICKET,   // a placeholder for a task's result; see tess_ticket_value()
    // Two `items`: a text that names a type, such as "datetime" or "set", and a value that
    // represents it. docs/guide/tasks.md lists the types.
    TESS_VALUE_TAGGED,
    TESS_VALUE_KIND_COUNT
} tess_value_kind;

// A value. `kind` determines which of the other fields are used.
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

// Returns a value of the given kind with all other fields zero.
static inline tess_value
tess_value_of(tess_value_kind kind)
{
    tess_value value;
    memset(&value, 0, sizeof value);
    value.kind = kind;
    return value;
}

// Returns an integer value.
static inline tess_value
tess_value_int(int64_t integer)
{
    tess_value value = tess_value_of(TESS_VALUE_INT);
    value.integer = integer;
    return value;
}

// Returns a floating-point value.
static inline tess_value
tess_value_real(double real)
{
    tess_value value = tess_value_of(TESS_VALUE_REAL);
    value.real = real;
    return value;
}

// Returns a value that refers to `count` bytes.
static inline tess_value
tess_value_bytes(const char *bytes, size_t count)
{
    tess_value value = tess_value_of(TESS_VALUE_BYTES);
    value.text = bytes;
    value.count = count;
    return value;
}

// Returns a value that refers to a null-terminated UTF-8 string.
static inline tess_value
tess_value_text(const char *text)
{
    tess_value value = tess_value_bytes(text, strlen(text));
    value.kind = TESS_VALUE_TEXT;
    return value;
}

// Returns a list that refers to `count` items.
static inline tess_value
tess_value_list(const tess_value *items, size_t count)
{
    tess_value value = tess_value_of(TESS_VALUE_LIST);
    value.items = items;
    value.count = count;
    return value;
}

// Returns an array value whose elements are sent with the task. Their number is derived from the
// shape.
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
