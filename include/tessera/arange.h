// SPDX-License-Identifier: Apache-2.0
//
// Ranges whose bounds may have any C numeric type.

#ifndef TESSERA_ARANGE_H
#define TESSERA_ARANGE_H

#include "tessera/create.h"
#include "tessera/number.h"

TESS_BEGIN

// Implements the tess_arange() macro. If `start`, `stop` and `step` all have integer types, the
// length and the values are exact over the whole range of int64 and uint64, provided that `dtype`
// can represent them. Otherwise it behaves like the plain function, which is exact for integers up
// to 2^53.
TESS_API tess_array *tess_arange_of(tess_session *session, tess_number start, tess_number stop,
                                    tess_number step, tess_chunks chunks, tess_dtype dtype);

TESS_END

#undef tess_arange
#define tess_arange(...) TESS_SITED_ARRAY(TESS_ARANGE(__VA_ARGS__))
#define TESS_ARANGE(session, start, stop, step, ...)                                               \
    (tess_arange_of)(session, TESS_NUMBER(start), TESS_NUMBER(stop), TESS_NUMBER(step), __VA_ARGS__)

#endif
