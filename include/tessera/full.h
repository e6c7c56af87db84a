// SPDX-License-Identifier: Apache-2.0
//
// Constant arrays whose value may have any C numeric type.

#ifndef TESSERA_FULL_H
#define TESSERA_FULL_H

#include "tessera/create.h"
#include "tessera/number.h"

TESS_BEGIN

// Implements the tess_full() macro. A value of an integer type is exact if `dtype` can represent
// it. Otherwise it behaves like the plain function, which is exact for integers up to 2^53.
TESS_API tess_array *tess_full_of(tess_session *session, tess_shape shape, tess_chunks chunks,
                                  tess_dtype dtype, tess_number value);

TESS_END

#undef tess_full
#define tess_full(...) TESS_SITED_ARRAY(TESS_FULL(__VA_ARGS__))
#define TESS_FULL(session, shape, chunks, dtype, value)                                            \
    (tess_full_of)(session, shape, chunks, dtype, TESS_NUMBER(value))

#endif
