// SPDX-License-Identifier: Apache-2.0
//
// Element types and type promotion.
//
// Operands of different types are promoted to a common type by NumPy's rules:
//
// - Of two types of the same kind, the larger one is used.
// - A signed and an unsigned integer give the smallest signed integer that holds both. With uint64
//   there is none, and the result is float64.
// - bool and any other type give the other type.
// - An integer of at most 16 bits and a float give the float. A larger integer and a float give
//   float64.
// - A complex type is promoted like the floating-point type of its parts.
// - float16 and bfloat16 keep their type with bool and 8-bit integers. With any other type, and
//   with each other, they are promoted like float32.
//
// A scalar from tess_scalar() or tess_scalar_int() is weak, like a Python number. It adopts the
// type of the other operand, unless its own kind is higher (bool < integer < float). In that case
// the result is float64, or int64 for an integer scalar and a bool array.

#ifndef TESSERA_DTYPE_H
#define TESSERA_DTYPE_H

#include <stddef.h>

#include "tessera/export.h"

// An element type. The values are part of the wire protocol, so new ones are only appended.
typedef enum tess_dtype {
    TESS_NONE, // the dtype of a failed array
    TESS_BOOL, // one byte, 0 or 1
    TESS_I8,
    TESS_I16,
    TESS_I32,
    TESS_I64,
    TESS_U8,
    TESS_U16,
    TESS_U32,
    TESS_U64,
    TESS_F32,
    TESS_F64,
    TESS_DTYPE_COUNT, // the number of enumerators above
    // complex64: a real and an imaginary float32. As in NumPy, the name gives the total size.
    TESS_C64 = 32,
    TESS_C128, // complex128: a real and an imaginary float64
    // float16: IEEE binary16. Operations compute in float32 and round the result.
    TESS_F16,
    TESS_BF16 // bfloat16: the upper half of a float32; computed like float16
} tess_dtype;

TESS_BEGIN

// Returns the size of one element in bytes, or 0 for TESS_NONE or an invalid dtype.
TESS_API size_t tess_dtype_bytes(tess_dtype dtype);

// Returns NumPy's name for `dtype`, such as "float64", or "none" for TESS_NONE.
TESS_API const char *tess_dtype_name(tess_dtype dtype);

// Returns the common type to which `a` and `b` are promoted, or TESS_NONE if either is TESS_NONE.
TESS_API tess_dtype tess_dtype_promote(tess_dtype a, tess_dtype b);

TESS_END

#endif
