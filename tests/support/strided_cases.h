// SPDX-License-Identifier: Apache-2.0
//
// Results that go to buffers with strides, for any session. The expected bytes are those of a
// contiguous compute, placed by plain loops.

#ifndef TESS_TEST_STRIDED_CASES_H
#define TESS_TEST_STRIDED_CASES_H

#include <stdio.h>
#include <string.h>

#include "tessera.h"

enum { STRIDED_ROWS = 11, STRIDED_COLUMNS = 7, STRIDED_BYTES = 16 * 512, STRIDED_FILL = 0xA5 };

// In elements.
struct strided_layout {
    int64_t first;
    int64_t row;
    int64_t column;
};

static const struct strided_layout strided_layouts[] = {
    {10, 9, 1},   // between ghost cells
    {1, 21, 3},   // a member of structs
    {0, 1, 11},   // in Fortran's order
    {90, -8, -1}, // backwards
    {0, 7, 1},    // contiguous
};

static inline bool
strided_matches(tess_array *x, struct strided_layout layout)
{
    static unsigned char dense[STRIDED_BYTES];
    static unsigned char expected[STRIDED_BYTES];
    static unsigned char found[STRIDED_BYTES];
    const tess_dtype dtype = tess_array_dtype(x);
    const int64_t item = (int64_t)tess_dtype_bytes(dtype);
    const int64_t strides[] = {layout.row * item, layout.column * item};
    memset(expected, STRIDED_FILL, sizeof expected);
    memset(found, STRIDED_FILL, sizeof found);
    if (tess_compute(x, dense, sizeof dense) != TESS_OK ||
        tess_compute_strided(x, found + layout.first * item, dtype, tess_array_shape(x), strides) !=
            TESS_OK) {
        printf("%s\n", tess_session_error(tess_array_session(x)));
        return false;
    }
    for (int64_t i = 0; i < STRIDED_ROWS; i++) {
        for (int64_t k = 0; k < STRIDED_COLUMNS; k++) {
            memcpy(expected + layout.first * item + i * strides[0] + k * strides[1],
                   dense + (i * STRIDED_COLUMNS + k) * item, (size_t)item);
        }
    }
    return memcmp(found, expected, sizeof found) == 0;
}

// Tries every dtype in every layout, with uneven chunks.
static inline bool
strided_all_match(tess_session *session)
{
    static const tess_dtype dtypes[] = {TESS_BOOL, TESS_I8,  TESS_I16, TESS_I32, TESS_I64,
                                        TESS_U8,   TESS_U16, TESS_U32, TESS_U64, TESS_F16,
                                        TESS_BF16, TESS_F32, TESS_F64, TESS_C64, TESS_C128};
    tess_array *numbers = tess_random_uniform(session, TESS_SHAPE(STRIDED_ROWS, STRIDED_COLUMNS),
                                              TESS_CHUNKS(4, 3), 0, 100);
    for (size_t d = 0; d < sizeof dtypes / sizeof *dtypes; d++) {
        const bool is_complex = dtypes[d] == TESS_C64 || dtypes[d] == TESS_C128;
        tess_array *x =
            tess_cast(is_complex ? tess_complex(numbers, tess_sqrt(numbers)) : numbers, dtypes[d]);
        for (size_t i = 0; i < sizeof strided_layouts / sizeof *strided_layouts; i++) {
            if (!strided_matches(x, strided_layouts[i])) {
                printf("%s differs in layout %zu\n", tess_dtype_name(dtypes[d]), i);
                return false;
            }
        }
    }
    return true;
}

#endif
