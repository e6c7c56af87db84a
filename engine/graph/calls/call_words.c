// SPDX-License-Identifier: Apache-2.0
//
// Both directions go through a call in the same order. A list is its bytes, with at least one zero
// behind them.

#include "engine/graph/calls/call_words.h"

#include <string.h>

#include "engine/base/reads.h"

struct writer {
    int64_t *words;
    size_t count;
};

static void
put(struct writer *out, int64_t word)
{
    if (out->words != NULL) {
        out->words[out->count] = word;
    }
    out->count++;
}

static int64_t
take(const int64_t **in)
{
    return *(*in)++;
}

static void
put_list(struct writer *out, const void *items, size_t count, size_t item_bytes)
{
    put(out, (int64_t)count);
    if (out->words != NULL && count > 0) {
        memcpy(out->words + out->count, items, count * item_bytes);
    }
    out->count += count * item_bytes / sizeof(int64_t) + 1;
}

static const void *
take_list(const int64_t **in, size_t *count, size_t item_bytes)
{
    *count = (size_t)take(in);
    const void *items = *in;
    *in += *count * item_bytes / sizeof(int64_t) + 1;
    return items;
}

// One list: the function's name and, if there is a label, a zero and that.
static void
put_names(struct writer *out, const char *function, const char *label)
{
    const size_t first = strlen(function);
    const size_t count = first + (label != NULL ? 1 + strlen(label) : 0);
    put(out, (int64_t)count);
    if (out->words != NULL) {
        char *chars = (char *)(out->words + out->count);
        memcpy(chars, function, first + 1);
        if (label != NULL) {
            memcpy(chars + first + 1, label, count - first);
        }
    }
    out->count += count / sizeof(int64_t) + 1;
}

static const char *
label_of(const struct tess_array *node)
{
    const char *function = tsi_call_words_function(node);
    const size_t first = strlen(function);
    return (size_t)node->call.words[0] > first ? function + first + 1 : NULL;
}

static void
put_grid(struct writer *out, const struct tsi_grid *grid)
{
    put(out, grid->ndim);
    for (int a = 0; a < grid->ndim; a++) {
        const struct tsi_axis *axis = &grid->axis[a];
        put(out, axis->size);
        put(out, axis->count);
        put(out, axis->first);
        put(out, axis->step);
        put_list(out, axis->bounds, axis->bounds != NULL ? (size_t)axis->count + 1 : 0,
                 sizeof(int64_t));
    }
}

static void
take_grid(const int64_t **in, struct tsi_grid *grid)
{
    *grid = (struct tsi_grid){.ndim = (int)take(in)};
    for (int a = 0; a < grid->ndim; a++) {
        struct tsi_axis *axis = &grid->axis[a];
        size_t listed = 0;
        axis->size = take(in);
        axis->count = take(in);
        axis->first = take(in);
        axis->step = take(in);
        const int64_t *bounds = take_list(in, &listed, sizeof(int64_t));
        axis->bounds = listed > 0 ? bounds : NULL;
    }
}

static void
put_input(struct writer *out, const struct tsi_call_input *input, tess_dtype dtype)
{
    const bool is_pairs = dtype != input->array->dtype && tsi_dtype_part(dtype) != dtype;
    put(out, dtype);
    for (int a = 0; a < input->array->grid.ndim - is_pairs; a++) {
        put(out, input->axis[a].axis);
        put(out, input->axis[a].by_chunks);
        put(out, input->axis[a].offset);
        put(out, input->axis[a].stride);
        put(out, input->axis[a].extent);
        put(out, input->origin[a]);
    }
}

// Returns the dtype of its boxes.
static tess_dtype
take_input(const int64_t **in, struct tess_array *operand, struct tsi_call_input *input)
{
    const tess_dtype dtype = (tess_dtype)take(in);
    const bool is_complex = tsi_dtype_part(dtype) != dtype;
    *input = tsi_call_whole(operand);
    for (int a = 0; a < operand->grid.ndim - is_complex; a++) {
        input->axis[a].axis = (int)take(in);
        input->axis[a].by_chunks = take(in) != 0;
        input->axis[a].list = NULL;
        input->axis[a].offset = take(in);
        input->axis[a].stride = take(in);
        input->axis[a].extent = take(in);
        input->origin[a] = take(in);
    }
    return dtype;
}

size_t
tsi_call_words_put(const struct tsi_call *call, const tess_dtype *dtypes, int64_t *words)
{
    struct writer out = {0};
    const tess_arguments *arguments = &call->arguments;
    out.words = words;
    put_names(&out, call->function, call->label);
    put_list(&out, arguments->integers, arguments->integer_count, sizeof(int64_t));
    put_list(&out, arguments->reals, arguments->real_count, sizeof(double));
    put_list(&out, arguments->bytes, arguments->byte_count, 1);
    put(&out, (int64_t)call->workspace_bytes);
    put(&out, (int64_t)call->cost_ns);
    put(&out, call->uses_blas);
    put(&out, call->waits);
    put(&out, call->is_sliceable);
    put_grid(&out, &call->loop);
    for (int i = 0; i < call->input_count; i++) {
        put_input(&out, &call->inputs[i],
                  dtypes != NULL ? dtypes[i] : call->inputs[i].array->dtype);
    }
    put(&out, call->result_count);
    for (int i = 0; i < call->result_count; i++) {
        put(&out, call->results[i].dtype);
        put_grid(&out, &call->results[i].grid);
    }
    return out.count;
}

// Takes all that lies between the arguments and the inputs.
static void
take_loop(const int64_t **in, struct tsi_call *call)
{
    call->workspace_bytes = (uint64_t)take(in);
    call->cost_ns = (uint64_t)take(in);
    call->uses_blas = take(in) != 0;
    call->waits = take(in) != 0;
    call->is_sliceable = take(in) != 0;
    take_grid(in, &call->loop);
}

void
tsi_call_words_take(const struct tess_array *node, struct tsi_call_words *out)
{
    const int64_t *in = node->call.words;
    struct tsi_call *call = &out->call;
    tess_arguments *arguments = &call->arguments;
    *call = (struct tsi_call){.name = node->name,
                              .label = label_of(node),
                              .inputs = out->inputs,
                              .input_count = node->call.input_count,
                              .results = out->results};
    call->function = take_list(&in, &(size_t){0}, 1);
    arguments->integers = take_list(&in, &arguments->integer_count, sizeof(int64_t));
    arguments->reals = take_list(&in, &arguments->real_count, sizeof(double));
    arguments->bytes = take_list(&in, &arguments->byte_count, 1);
    take_loop(&in, call);
    for (int i = 0; i < call->input_count; i++) {
        out->dtypes[i] = take_input(&in, node->operand[i], &out->inputs[i]);
    }
    call->result_count = (int)take(&in);
    for (int i = 0; i < call->result_count; i++) {
        out->results[i].dtype = (tess_dtype)take(&in);
        take_grid(&in, &out->results[i].grid);
    }
}

void
tsi_call_words_tag(int64_t *words, int64_t tag)
{
    const int64_t *in = words;
    take_list(&in, &(size_t){0}, 1);
    if (take(&in) > 0) {
        words[in - words] = tag;
    }
}

static void
put_all(struct writer *out, const int64_t *first, const int64_t *end)
{
    while (first < end) {
        put(out, take(&first));
    }
}

size_t
tsi_call_words_put_shipped(const struct tess_array *node, const tess_shipment *shipment,
                           int64_t *words)
{
    const int64_t *in = node->call.words;
    size_t integer_count = 0;
    take_list(&in, &(size_t){0}, 1);
    const int64_t *integers = take_list(&in, &integer_count, sizeof(int64_t));
    take_list(&in, &(size_t){0}, sizeof(double));
    take_list(&in, &(size_t){0}, 1);
    // A Python function keeps its token, by which the client finds its retries.
    const bool has_token = integer_count > 0 && tsi_function_is_python(shipment->function);
    const int64_t *after_arguments = in;
    take_loop(&in, &(struct tsi_call){0});
    for (int i = 0; i < node->call.input_count; i++) {
        take_input(&in, node->operand[i], &(struct tsi_call_input){0});
    }

    struct writer out = {0};
    out.words = words;
    put_names(&out, shipment->function, label_of(node));
    put_list(&out, integers, has_token ? 1 : 0, sizeof(int64_t));
    put_list(&out, NULL, 0, sizeof(double));
    put_list(&out, shipment->bytes, shipment->byte_count, 1);
    put_all(&out, after_arguments, in);
    for (int i = 0; i < shipment->part_count; i++) {
        const struct tsi_call_input whole = tsi_call_whole(shipment->parts[i]);
        put_input(&out, &whole, whole.array->dtype);
    }
    put_all(&out, in, node->call.words + node->call.word_count);
    return out.count;
}
