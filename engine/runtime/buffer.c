// SPDX-License-Identifier: Apache-2.0
//
// Buffers of the wrong type. Elements go to a buffer as they are, so a double that gets a float32
// holds no number that anybody computed. The compiler tells the type of most buffers. The size
// is only a hint: memory with room for eight bytes an element may be one of doubles, or one piece
// for results of all dtypes, which programs rely on. So it gets a warning and no error.

#include <stdio.h>

#include "engine/base/log.h"
#include "engine/base/text.h"
#include "engine/runtime/compute.h"
#include "tessera/compute.h"

// An integer without a sign does for one with, as long as it is not below 0, and programs count on
// that; a bool holds 0 and 1. C has no floats of two bytes, so programs keep them in uint16_t.
bool
tsi_compute_buffer_takes(tess_dtype buffer, tess_dtype dtype)
{
    const bool are_whole =
        tsi_dtype_kind(buffer) != TSI_KIND_FLOAT && tsi_dtype_kind(dtype) != TSI_KIND_FLOAT;
    return buffer == dtype || (buffer == TESS_U16 && tsi_dtype_is_half(dtype)) ||
           (are_whole && buffer != TESS_BOOL &&
            tess_dtype_bytes(buffer) == tess_dtype_bytes(dtype));
}

tess_status(tess_compute_typed)(tess_array *x, void *out, size_t out_bytes, tess_dtype dtype)
{
    if (tess_array_count(x) == 0 || !tsi_dtype_is_valid((int)dtype) ||
        tsi_compute_buffer_takes(dtype, x->dtype)) {
        return (tess_compute)(x, out, out_bytes);
    }
    char text[256];
    char shape[TSI_SHAPE_TEXT_MAX];
    const tess_shape size = tess_array_shape(x);
    const tess_status status = tsi_compute_check("compute", x);
    if (status != TESS_OK) {
        return status;
    }
    snprintf(text, sizeof text, "%s of shape %.100s and dtype %s into a buffer of %s", x->name,
             tsi_text_shape(shape, size.ndim, size.size), tess_dtype_name(x->dtype),
             tess_dtype_name(dtype));
    return tsi_compute_fail(x->session, TESS_EDTYPE, "compute", text);
}

void
tsi_compute_doubt_buffers(struct tess_array *const *arrays, const size_t *bytes, int count)
{
    struct tess_session *session = arrays[0]->session;
    for (int i = 0; i < count && !session->doubted_buffer; i++) {
        const size_t elements = (size_t)tess_array_count(arrays[i]);
        const size_t each = elements > 0 && bytes[i] % elements == 0 ? bytes[i] / elements : 0;
        if (each > tess_dtype_bytes(arrays[i]->dtype) && (each == 2 || each == 4 || each == 8)) {
            session->doubted_buffer = true;
            tsi_log(TSI_LOG_WARNING, "buffer of another type?",
                    "buffer %d has %zu bytes an element, and %s writes %s, unconverted; give "
                    "tess_array_bytes() as its size if that is meant",
                    i, each, arrays[i]->name, tess_dtype_name(arrays[i]->dtype));
        }
    }
}
