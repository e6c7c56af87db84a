// SPDX-License-Identifier: Apache-2.0
//
// The public functions of the rows of operations.def. Each one begins a builder, checks its
// arguments by their kinds, and calls its body.

#include "engine/graph/arguments/operand.h"
#include "engine/ops/builder.h"

struct argument {
    enum tsi_parameter kind;
    void *value;
    size_t bytes;
};

// The length of the list `at`, which is the next COUNT.
static int64_t
length_of(const struct argument *at)
{
    while (at->kind != TSI_PARAMETER_COUNT) {
        at++;
    }
    return at->bytes == sizeof(int) ? *(int *)at->value : *(int64_t *)at->value;
}

// Begins with the session, or else with the single arrays, or else with the first list.
static bool
begin(struct tsi_builder *builder, const char *name, const struct argument *arguments,
      tess_array **singles, int count)
{
    const struct argument *at = arguments;
    if (at->kind == TSI_PARAMETER_SESSION || at->kind == TSI_PARAMETER_STREAM) {
        tess_session *session = *(tess_session **)at->value;
        if (!tsi_builder_begin_in(builder, session, name)) {
            return false;
        }
        builder->takes_stream = at->kind == TSI_PARAMETER_STREAM;
        builder->stream = session->next_stream;
        return count == 0 || tsi_builder_operands(builder, singles, count);
    }
    if (count > 0) {
        return tsi_builder_begin(builder, singles, count, name);
    }
    while (at->kind != TSI_PARAMETER_ARRAYS) {
        at++;
    }
    return tsi_builder_begin(builder, *(tess_array *const **)at->value, length_of(at), name);
}

static bool
is_number(const struct argument *argument)
{
    return argument->kind == TSI_PARAMETER_ARRAY &&
           tsi_operand_is_number(*(tess_array **)argument->value);
}

static bool
enter(struct tsi_builder *builder, const char *name, const struct argument *arguments)
{
    tess_array *singles[TSI_PARAMETERS_MAX] = {NULL};
    int count = 0;
    bool has_numbers = false;
    for (const struct argument *at = arguments; at->kind != TSI_PARAMETER_END; at++) {
        if (is_number(at)) {
            has_numbers = true;
        } else if (at->kind == TSI_PARAMETER_ARRAY ||
                   (at->kind == TSI_PARAMETER_OPTIONAL && *(tess_array **)at->value != NULL)) {
            singles[count++] = *(tess_array **)at->value;
        }
    }
    if (count == 0 && has_numbers) {
        singles[count++] = tsi_node_of_numbers();
    }
    bool ok = begin(builder, name, arguments, singles, count);
    for (const struct argument *at = arguments; at->kind != TSI_PARAMETER_END; at++) {
        if (at->kind == TSI_PARAMETER_OUT) {
            builder->wanted[builder->result_count++] = *(tess_array ***)at->value;
        } else if (ok && at->kind == TSI_PARAMETER_ARRAYS) {
            tess_array *const *list = *(tess_array *const **)at->value;
            ok = tsi_builder_operands(builder, list, length_of(at));
            singles[0] = ok && count == 0 ? list[0] : singles[0];
        } else if (ok && is_number(at)) {
            ok = tsi_builder_number(builder, at->value, singles[0]);
        } else if (ok && at->kind == TSI_PARAMETER_AXIS) {
            ok = tsi_builder_axis(builder, singles[0], at->value);
        }
    }
    return ok;
}

// Only the results that the caller wants can fail the operation.
static tess_status
end_wanted(struct tsi_builder *builder, tess_array *first)
{
    tess_array *kept[TSI_BUILDER_RESULTS_MAX] = {NULL};
    int count = 0;
    for (int i = 0; i < builder->result_count; i++) {
        if (builder->wanted[i] != NULL) {
            kept[count++] = i > 0 && builder->results[i] != NULL ? builder->results[i] : first;
        }
    }
    const tess_status status = tsi_builder_end_all(builder, kept, count);
    for (int i = 0, k = 0; i < builder->result_count; i++) {
        if (builder->wanted[i] != NULL) {
            *builder->wanted[i] = kept[k++];
        }
    }
    return status;
}

#define END_ARRAY tsi_builder_end
#define END_STATUS end_wanted
#define DECLARE(context, index, kind, name, extra, ...) , TSI_TYPE_##kind(extra) name
#define RECORD(context, index, kind, name, ...) {TSI_PARAMETER_##kind, &(name), sizeof(name)},
#define PASS(context, index, kind, name, ...) TSI_IF_INPUT(kind, , name)

#define TSI_VARIANT(name, label, returns, ...)                                                     \
    TSI_TYPE_##returns(~)(tess_##name)(TSI_LIST(TSI_EACH(DECLARE, ~, __VA_ARGS__)))                \
    {                                                                                              \
        const struct argument arguments[] = {TSI_EACH(RECORD, ~, __VA_ARGS__){0}};                 \
        struct tsi_builder builder;                                                                \
        const bool ok = enter(&builder, #label, arguments);                                        \
        return END_##returns(                                                                      \
            &builder, ok ? tsi_build_##name(&builder TSI_EACH(PASS, ~, __VA_ARGS__)) : NULL);      \
    }
#include "engine/ops/operations.def"
