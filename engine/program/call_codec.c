// SPDX-License-Identifier: Apache-2.0
//
// A call as bytes: what is declared of it, what its boxes are, and its three lists of arguments.

#include <string.h>

#include "engine/program/call.h"

enum { SOURCE_COMPLEX = 1, SOURCE_ORIGIN = 2, SOURCE_HALF = 4, SOURCE_FLAGS_MAX = 11 };
enum { CALL_BLAS = 1, CALL_WAITS = 2 };

static void
put_source(struct tsi_packer *out, const struct tsi_call_source *source, int ndim)
{
    int flags = (source->is_complex ? SOURCE_COMPLEX : 0) | source->half * SOURCE_HALF;
    for (int a = 0; a < ndim; a++) {
        flags |= source->origin[a] != 0 ? SOURCE_ORIGIN : 0;
    }
    tsi_packer_put_byte(out, (uint8_t)flags);
    for (int a = 0; a < ndim && (flags & SOURCE_ORIGIN) != 0; a++) {
        tsi_packer_put_int(out, source->origin[a]);
    }
}

void
tsi_call_put(struct tsi_packer *out, const struct tsi_chunk_op *op)
{
    const struct tsi_work_call *call = &op->call;
    tsi_packer_put_uint(out, call->complex_results | (uint64_t)call->half_results << 32);
    tsi_packer_put_uint(out, call->workspace_bytes);
    tsi_packer_put_uint(out, call->cost_ns);
    tsi_packer_put_byte(out, (call->uses_blas ? CALL_BLAS : 0) | (call->waits ? CALL_WAITS : 0));
    for (int i = 0; i < op->input_count; i++) {
        put_source(out, &call->sources[i], op->inputs[i].map.ndim);
    }
}

void
tsi_call_put_arguments(struct tsi_packer *out, const tess_arguments *arguments)
{
    tsi_packer_put_uint(out, arguments->integer_count);
    tsi_packer_put_uint(out, arguments->real_count);
    tsi_packer_put_uint(out, arguments->byte_count);
    for (size_t i = 0; i < arguments->integer_count; i++) {
        tsi_packer_put_int(out, arguments->integers[i]);
    }
    for (size_t i = 0; i < arguments->real_count; i++) {
        tsi_packer_put_double(out, arguments->reals[i]);
    }
    if (arguments->byte_count > 0) {
        tsi_packer_put_bytes(out, arguments->bytes, arguments->byte_count);
    }
}

void
tsi_call_take_arguments(struct tsi_unpacker *in, struct tsi_budget *budget,
                        tess_arguments *arguments)
{
    const size_t integer_count = tsi_unpacker_take_count(in);
    const size_t real_count = tsi_unpacker_take_count(in);
    const size_t byte_count = tsi_unpacker_take_count(in);
    int64_t *integers = tsi_budget_take(budget, integer_count, sizeof *integers);
    double *reals = tsi_budget_take(budget, real_count, sizeof *reals);
    char *bytes = tsi_budget_take(budget, byte_count + 1, 1);
    if (integers == NULL || reals == NULL || bytes == NULL) {
        tsi_unpacker_fail(in);
        return;
    }
    for (size_t i = 0; i < integer_count; i++) {
        integers[i] = tsi_unpacker_take_int(in);
    }
    for (size_t i = 0; i < real_count; i++) {
        reals[i] = tsi_unpacker_take_double(in);
    }
    const unsigned char *given = tsi_unpacker_take_bytes(in, byte_count);
    if (given != NULL) {
        memcpy(bytes, given, byte_count);
    }
    *arguments = (tess_arguments){integers, integer_count, reals, real_count, bytes, byte_count};
}

void
tsi_call_take(struct tsi_unpacker *in, struct tsi_budget *budget, struct tsi_chunk_op *op)
{
    struct tsi_work_call *call = &op->call;
    const uint64_t kinds = tsi_unpacker_take_uint(in);
    call->complex_results = (uint32_t)kinds;
    call->half_results = (uint32_t)(kinds >> 32);
    call->workspace_bytes = tsi_unpacker_take_uint(in);
    call->cost_ns = tsi_unpacker_take_uint(in);
    const uint64_t traits = tsi_unpacker_take_up_to(in, CALL_BLAS | CALL_WAITS);
    call->uses_blas = (traits & CALL_BLAS) != 0;
    call->waits = (traits & CALL_WAITS) != 0;
    call->sources = tsi_budget_take(budget, (size_t)op->input_count, sizeof *call->sources);
    if (call->sources == NULL || in->failed) {
        tsi_unpacker_fail(in);
        return;
    }
    for (int i = 0; i < op->input_count; i++) {
        const uint64_t flags = tsi_unpacker_take_up_to(in, SOURCE_FLAGS_MAX);
        call->sources[i].half = (uint8_t)(flags / SOURCE_HALF);
        call->sources[i].is_complex = (flags & SOURCE_COMPLEX) != 0;
        for (int a = 0; a < op->inputs[i].map.ndim && (flags & SOURCE_ORIGIN) != 0; a++) {
            call->sources[i].origin[a] = tsi_unpacker_take_int(in);
        }
    }
}
