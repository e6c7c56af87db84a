// SPDX-License-Identifier: Apache-2.0
//
// Fuses consecutive Python functions on chunks into one call (engine/base/reads.h). Between two
// calls a chunk may be copied out of NumPy's memory and back; within one call it stays there.
// Functions in C work on the chunks themselves, so they gain nothing.

#include <stdio.h>
#include <string.h>

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/optimize/rewrite.h"

enum { STAGES_MAX = 32 };

static const struct tsi_call_words *
read_python(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    return tsi_rewrite_is_python(x) ? tsi_rewrite_read_call(rewrite, x, tsi_call_words_function(x))
                                    : NULL;
}

// Whether each task of the call makes a chunk of the same size from the chunk with its number.
static bool
maps_chunks(const struct tsi_call_words *words, const struct tess_array *x)
{
    const struct tsi_call *call = &words->call;
    const struct tsi_grid *grid = &words->results[0].grid;
    if (call->input_count != 1 || call->arguments.integer_count > 1 ||
        !tsi_grid_equal(&x->grid, &x->operand[0]->grid) || call->loop.ndim != grid->ndim ||
        (tsi_dtype_part(words->dtypes[0]) != words->dtypes[0]) != (grid->ndim < x->grid.ndim)) {
        return false;
    }
    for (int a = 0; a < grid->ndim; a++) {
        const struct tsi_map_axis *rule = &words->inputs[0].axis[a];
        if (!rule->by_chunks || rule->offset != 0 || rule->stride != 1 || rule->extent != 1 ||
            rule->axis != (grid->axis[a].count > 1 ? a : -1)) {
            return false;
        }
    }
    return true;
}

// Appends the stages of `call` to `*chain`, whose lists have room for them.
static void
add_stages(const struct tsi_call *call, tess_dtype dtype, int64_t *integers, char *bytes,
           tess_arguments *chain)
{
    const tess_arguments *own = &call->arguments;
    const int64_t single[TSI_STAGE_WORDS] = {own->integer_count > 0 ? own->integers[0] : 0,
                                             (int64_t)own->byte_count, dtype};
    const size_t count = own->integer_count > 1 ? own->integer_count : TSI_STAGE_WORDS;
    memcpy(integers + chain->integer_count, own->integer_count > 1 ? own->integers : single,
           count * sizeof *integers);
    memcpy(bytes + chain->byte_count, own->bytes, own->byte_count);
    chain->integer_count += count;
    chain->byte_count += own->byte_count;
}

// "first+last", or "first+..." if that would be too long. NULL if neither has a label.
static const char *
join_labels(const char *first, const char *last, char out[TESS_FUNCTION_NAME_MAX])
{
    static const char more[] = "+...";
    if (first == NULL || last == NULL) {
        return first != NULL ? first : last;
    }
    if (strstr(first, more) != NULL || strlen(first) + sizeof more > TESS_FUNCTION_NAME_MAX) {
        return first;
    }
    const bool fits = strlen(first) + 1 + strlen(last) + sizeof more <= TESS_FUNCTION_NAME_MAX;
    snprintf(out, TESS_FUNCTION_NAME_MAX, "%s+%s", first, fits ? last : more + 1);
    return out;
}

static struct tess_array *
fuse(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    const struct tsi_call_words *words = read_python(rewrite, x);
    if (words == NULL || !maps_chunks(words, x) ||
        tsi_order_sole_user(rewrite->order, x->operand[0]) != x) {
        return NULL;
    }
    const struct tsi_call last = words->call;
    const struct tsi_call_result result = words->results[0];
    const tess_dtype between = words->dtypes[0];
    words = read_python(rewrite, tsi_rewrite_result(rewrite, x->operand[0]));
    if (words == NULL || words->results[0].dtype != between ||
        words->call.arguments.integer_count >= (size_t)STAGES_MAX * TSI_STAGE_WORDS ||
        (strcmp(last.function, TSI_FUNCTION_PICKLED) == 0) !=
            (strcmp(words->call.function, TSI_FUNCTION_PICKLED) == 0)) {
        return NULL;
    }
    struct tsi_call call = words->call;
    const tess_arguments *first = &words->call.arguments;
    int64_t *integers = tsi_rewrite_alloc(
        rewrite, first->integer_count + 2 * (size_t)TSI_STAGE_WORDS, sizeof *integers);
    char *bytes = tsi_rewrite_alloc(rewrite, first->byte_count + last.arguments.byte_count, 1);
    if (bytes == NULL) {
        return NULL;
    }
    call.arguments = (tess_arguments){.integers = integers, .bytes = bytes};
    add_stages(&words->call, between, integers, bytes, &call.arguments);
    add_stages(&last, result.dtype, integers, bytes, &call.arguments);
    // Only this process can run the chain if one of its functions is local.
    call.function = strcmp(last.function, TSI_FUNCTION_PYTHON) == 0 ? call.function : last.function;
    char label[TESS_FUNCTION_NAME_MAX];
    call.label = join_labels(call.label, last.label, label);
    call.results = &result;
    call.workspace_bytes = tsi_number_larger_u64(call.workspace_bytes, last.workspace_bytes);
    call.cost_ns = tsi_saturate_add(call.cost_ns, last.cost_ns);
    call.is_sliceable = false;
    return tsi_rewrite_call(rewrite, x, &call, words->dtypes);
}

void
tsi_pass_calls(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(CALL), fuse);
}
