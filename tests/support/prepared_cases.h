// SPDX-License-Identifier: Apache-2.0
//
// Prepared computes against ordinary ones, for the tests of an embedded session and of a cluster.
// The ordinary computes are submitted, so that they take the way through the scheduler.

#ifndef TESS_TEST_PREPARED_CASES_H
#define TESS_TEST_PREPARED_CASES_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera.h"

enum { PREPARED_CASES = 9 };

static inline tess_array *
prepared_expression(int number, tess_array *x)
{
    const tess_shape shape = tess_array_shape(x);
    const tess_index rest = TESS_RANGE(1, TESS_OPEN, 1);
    tess_session *session = tess_array_session(x);
    switch (number) {
    case 0:
        return x;
    case 1:
        return tess_sum(x, TESS_AXES_ALL);
    case 2:
        return tess_add(tess_slice(x, TESS_INDEX(rest)),
                        tess_slice(x, TESS_INDEX(TESS_RANGE(0, -1, 1))));
    case 3: // the optimizer makes other memory of this
        return tess_reshape(tess_slice(x, TESS_INDEX(rest)),
                            TESS_SHAPE((shape.size[0] - 1) * shape.size[1]));
    case 4:
        return tess_multiply(x, tess_mean(x, TESS_AXIS(0)));
    case 5:
        return tess_cumsum(tess_transpose(x, TESS_REVERSED), 0);
    case 6:
        return tess_matmul(x, tess_slice(x, TESS_INDEX(TESS_AT(1))));
    case 7:
        return tess_take(x, tess_arange(session, 1, -1, -1, TESS_CHUNKS_AUTO, TESS_I64), 1);
    default:
        return tess_concatenate((tess_array *[]){x, tess_flip(x, TESS_AXIS(0))}, 2, 1);
    }
}

static inline bool
prepared_submit(tess_array *x, void *out)
{
    const size_t bytes = tess_array_bytes(x);
    tess_future *future = tess_submit(&x, &out, &bytes, 1);
    const tess_status status = tess_future_wait(future, -1);
    tess_future_free(future);
    return status == TESS_OK;
}

// Runs a case on three buffers with other contents. The second one is not aligned.
static inline bool
prepared_case_agrees(tess_session *session, int number, tess_dtype dtype, tess_shape shape,
                     tess_chunks chunks)
{
    tess_scope_begin(session);
    tess_array *x = tess_placeholder(session, dtype, shape, NULL, chunks);
    tess_array *result = prepared_expression(number, x);
    const size_t in_bytes = tess_array_bytes(x);
    const size_t bytes = tess_array_bytes(result);
    unsigned char *in = malloc(3 * (in_bytes + 1));
    unsigned char *out = malloc(2 * bytes + 1);
    tess_prepared *prepared = NULL;
    bool ok = in != NULL && out != NULL && tess_prepare(&result, 1, &prepared) == TESS_OK &&
              tess_prepared_bind_output(prepared, 0, out, bytes) == TESS_OK;
    for (size_t step = 0; step < 3 && ok; step++) {
        unsigned char *data = in + step * in_bytes + (step == 1) + (step == 2 ? 2 : 0);
        tess_array *noise = tess_floor(tess_random_uniform(session, shape, chunks, 0, 50));
        noise = tess_cast(tess_divide(noise, tess_scalar(session, 7)), dtype);
        ok = prepared_submit(noise, data) &&
             tess_prepared_bind_input(prepared, x, data, in_bytes) == TESS_OK &&
             tess_prepared_run(prepared) == TESS_OK &&
             prepared_submit(prepared_expression(number, tess_from_memory(session, data, dtype,
                                                                          shape, NULL, chunks)),
                             out + bytes) &&
             memcmp(out, out + bytes, bytes) == 0;
    }
    if (!ok) {
        fprintf(stderr, "case %d of %s differs: %s\n", number, tess_dtype_name(dtype),
                tess_session_error(session));
    }
    tess_prepared_free(prepared);
    tess_scope_end(session);
    free(out);
    free(in);
    return ok;
}

#endif
