// SPDX-License-Identifier: Apache-2.0
//
// Random arrays that are sources of fused programs. The builder takes the next stream of the
// session only if the call succeeds, so a wrong call does not change the arrays made after it.

#include <inttypes.h>
#include <math.h>

#include "engine/base/text.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/builder.h"

// `placeholder` may be NULL.
static void
set_seed_input(tess_session *session, tess_array *placeholder)
{
    if (placeholder != NULL) {
        tsi_owner_hold(placeholder);
    }
    if (session->seed_input != NULL) {
        tsi_owner_unhold(session->seed_input);
    }
    session->seed_input = placeholder;
}

tess_array *(tess_random_seed_placeholder)(tess_session *session)
{
    tess_array *seed =
        tess_placeholder(session, TESS_U64, TESS_SCALAR_SHAPE, NULL, TESS_CHUNKS_NONE);
    if (seed->status == TESS_OK) {
        seed->memory.lease->is_seed = true;
        set_seed_input(session, seed);
    }
    return seed;
}

void
tess_random_seed(tess_session *session, uint64_t seed, uint32_t stream)
{
    // Nothing is made in a session that failed, and one of them stands for many.
    if (session != NULL && session->status == TESS_OK) {
        session->options.seed = seed;
        session->next_stream = stream;
        set_seed_input(session, NULL);
    }
}

static tess_array *
draw(struct tsi_builder *builder, tess_shape shape, tess_chunks chunks, tess_dtype dtype,
     enum tsi_source source, struct tsi_source_params params)
{
    if (builder->stream == UINT32_MAX) {
        return tsi_builder_fail(builder, NULL, TESS_ELIMIT,
                                "the session has made %" PRIu32 " random arrays", UINT32_MAX);
    }
    params.seed = builder->session->options.seed;
    params.stream = builder->stream;
    const tess_array *seed = builder->session->seed_input;
    return tsi_array_create(
        builder, shape, chunks,
        (struct tess_array){.kind = TSI_NODE_SOURCE,
                            .dtype = dtype,
                            .source = {.source = source,
                                       .params = params,
                                       .seed_input = seed != NULL ? seed->serial : 0}});
}

// Fails with a message that begins with the shape, which may be invalid.
#define REFUSE(status, format, ...)                                                                \
    tsi_builder_fail(builder, NULL, status, "%s: " format,                                         \
                     tsi_text_shape((char[TSI_SHAPE_TEXT_MAX]){0},                                 \
                                    shape.ndim<0 || shape.ndim> TESS_NDIM_MAX ? 0 : shape.ndim,    \
                                    shape.size),                                                   \
                     __VA_ARGS__)

TSI_BUILD(random_normal, tess_shape shape, tess_chunks chunks, double mean, double deviation)
{
    if (!isfinite(mean) || !isfinite(deviation) || deviation < 0) {
        return REFUSE(TESS_EINVAL, "mean %g and deviation %g", mean, deviation);
    }
    return draw(builder, shape, chunks, TESS_F64, TSI_SOURCE_NORMAL,
                (struct tsi_source_params){.a = mean, .b = deviation});
}

TSI_BUILD(random_standard_normal, tess_shape shape, tess_chunks chunks, tess_dtype dtype)
{
    if (tsi_builder_dtype(builder, dtype) && tsi_dtype_wide(dtype) != TESS_F32 &&
        dtype != TESS_F64) {
        return REFUSE(TESS_EDTYPE, "not defined for %s", tess_dtype_name(dtype));
    }
    return draw(builder, shape, chunks, dtype, TSI_SOURCE_NORMAL,
                (struct tsi_source_params){.b = 1.0});
}

TSI_BUILD(random_uniform, tess_shape shape, tess_chunks chunks, double low, double high)
{
    if (!isfinite(low) || !isfinite(high) || high < low) {
        return REFUSE(TESS_EINVAL, "from %g to %g", low, high);
    }
    return draw(builder, shape, chunks, TESS_F64, TSI_SOURCE_UNIFORM,
                (struct tsi_source_params){.a = low, .b = high});
}

// Whether every integer in [low, high) is one of `dtype`.
static bool
holds_range(tess_dtype dtype, int64_t low, int64_t high)
{
    const int bits = (int)(8 * tess_dtype_bytes(dtype));
    if (tsi_dtype_kind(dtype) == TSI_KIND_UNSIGNED) {
        return low >= 0 && (bits == 64 || high <= INT64_C(1) << bits);
    }
    const int64_t top = bits == 64 ? INT64_MAX : INT64_C(1) << (bits - 1);
    return bits == 64 || (low >= -top && high <= top);
}

TSI_BUILD(random_integers, tess_shape shape, tess_chunks chunks, tess_dtype dtype, int64_t low,
          int64_t high)
{
    if (!tsi_builder_dtype(builder, dtype)) {
        return builder->failed;
    }
    if (tsi_dtype_kind(dtype) != TSI_KIND_SIGNED && tsi_dtype_kind(dtype) != TSI_KIND_UNSIGNED) {
        return REFUSE(TESS_EDTYPE, "%s is not an integer type", tess_dtype_name(dtype));
    }
    if (high <= low) {
        return REFUSE(TESS_EINVAL, "no integers from %" PRId64 " to below %" PRId64, low, high);
    }
    if (!holds_range(dtype, low, high)) {
        return REFUSE(TESS_EDTYPE, "%s does not hold %" PRId64 " to below %" PRId64,
                      tess_dtype_name(dtype), low, high);
    }
    const int64_t length = (int64_t)((uint64_t)high - (uint64_t)low);
    return draw(builder, shape, chunks, dtype, TSI_SOURCE_INTEGERS,
                (struct tsi_source_params){.ia = low, .ib = length});
}
