// SPDX-License-Identifier: Apache-2.0
//
// The layout of a function over core dimensions: those of each operand are moved last and
// made whole. The axes before them are broadcast to the loop, which has the chunk boundaries
// of all inputs, so that no chunk grows.

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/limits.h"
#include "engine/graph/arguments/axes.h"
#include "engine/graph/arguments/chunks.h"
#include "engine/ops/builder.h"

#define NAME "apply_gufunc"

enum { NAMES_MAX = 64, OPERANDS_MAX = TESS_INPUTS_MAX + TESS_RESULTS_MAX };

// The core dimensions of one input or result, as numbers of the signature's.
struct core {
    int ndim;
    uint8_t dimension[TESS_NDIM_MAX];
};

// A signature while it is read, and the sizes that its names have.
struct signature {
    const char *at;
    int count;
    struct {
        const char *name;
        size_t length;
        int64_t size; // −1 until it is known
    } dimension[NAMES_MAX];
    int input_count;
    int operand_count;
    struct core core[OPERANDS_MAX]; // of the inputs, then of the results
};

struct layout {
    struct tsi_builder builder;
    struct signature signature;
    tess_gufunc_options options;
    struct tsi_grid loop;
    tess_gufunc_operand *operands;
};

#define FAIL(layout, status, ...)                                                                  \
    tsi_builder_ok(&(layout)->builder,                                                             \
                   tsi_node_fail((layout)->builder.session, status, NAME, __VA_ARGS__))

static bool
skip(struct signature *signature, const char *word)
{
    signature->at += strspn(signature->at, " ");
    const bool is_there = strncmp(signature->at, word, strlen(word)) == 0;
    signature->at += is_there ? strlen(word) : 0;
    return is_there;
}

// The number of the next name; −1 if there is none.
static int
read_name(struct signature *signature)
{
    const char *name = signature->at + strspn(signature->at, " ");
    size_t length = 0;
    while (isalnum((unsigned char)name[length]) || name[length] == '_' ||
           (unsigned char)name[length] > 127) {
        length++;
    }
    signature->at = name + length;
    for (int i = 0; i < signature->count; i++) {
        if (signature->dimension[i].length == length &&
            memcmp(signature->dimension[i].name, name, length) == 0) {
            return i;
        }
    }
    if (length == 0 || signature->count == NAMES_MAX) {
        return -1;
    }
    signature->dimension[signature->count].name = name;
    signature->dimension[signature->count].length = length;
    signature->dimension[signature->count].size =
        strspn(name, "0123456789") == length ? strtoll(name, NULL, 10) : -1;
    return signature->count++;
}

// Reads at most `most` lists such as "(i,j),(j)". A comma may follow the last item of any list.
static bool
read_cores(struct signature *signature, int most)
{
    for (bool more = true; more && skip(signature, "("); more = skip(signature, ",")) {
        if (most-- == 0) {
            return false;
        }
        struct core *core = &signature->core[signature->operand_count++];
        for (bool has_comma = true; !skip(signature, ")"); has_comma = skip(signature, ",")) {
            const int name = has_comma ? read_name(signature) : -1;
            if (name < 0 || core->ndim == TESS_NDIM_MAX) {
                return false;
            }
            core->dimension[core->ndim++] = (uint8_t)name;
        }
    }
    return true;
}

static bool
is_at_end(const struct signature *signature)
{
    return signature->at[strspn(signature->at, " ")] == '\0';
}

static bool
read_signature(struct layout *layout, const char *text, int count)
{
    struct signature *signature = &layout->signature;
    signature->at = text;
    signature->input_count = count;
    const bool is_good = read_cores(signature, TESS_INPUTS_MAX) &&
                         signature->operand_count == count && skip(signature, "->") &&
                         read_cores(signature, TESS_RESULTS_MAX) &&
                         signature->operand_count > count && is_at_end(signature);
    return is_good ||
           FAIL(layout, TESS_EINVAL,
                "\"%s\" is not a signature such as \"(i,j),(j)->(i)\" for %d inputs", text, count);
}

static bool
read_sizes(struct layout *layout, const char *text)
{
    struct signature *signature = &layout->signature;
    for (signature->at = text != NULL ? text : ""; !is_at_end(signature); skip(signature, ",")) {
        const int name = read_name(signature);
        if (name < 0 || !skip(signature, "=") || !isdigit((unsigned char)*signature->at)) {
            return FAIL(layout, TESS_EINVAL, "output_sizes \"%s\" are not like \"k=3,m=2\"", text);
        }
        char *end = NULL;
        signature->dimension[name].size = strtoll(signature->at, &end, 10);
        signature->at = end;
    }
    return true;
}

// With keepdims, the results take their core dimensions and axes from the input that is returned.
static int
find_kept(struct layout *layout)
{
    const struct signature *signature = &layout->signature;
    int kept = 0;
    for (int i = 0; i < signature->operand_count; i++) {
        const struct core *core = &signature->core[i];
        kept = signature->core[kept].ndim == 0 && core->ndim > 0 ? i : kept;
        if (core->ndim > 0 && (i >= signature->input_count ||
                               memcmp(core, &signature->core[kept], sizeof *core) != 0)) {
            FAIL(layout, TESS_EINVAL,
                 "keepdims requires inputs with equal core dimensions and results with none");
        }
    }
    return kept;
}

// Puts the axes at which each operand has its core dimensions into its `order`, for now.
static bool
find_core_axes(struct layout *layout)
{
    const struct signature *signature = &layout->signature;
    const tess_gufunc_options *options = &layout->options;
    if (options->axis != NULL && (options->axes != NULL || signature->count > 1)) {
        return FAIL(layout, TESS_EINVAL,
                    "axis requires a single core dimension and cannot be combined with axes");
    }
    bool fits = options->axes == NULL || options->axes_count == signature->input_count ||
                options->axes_count == signature->operand_count;
    for (int i = 0; i < signature->operand_count && fits; i++) {
        tess_order *axes = &layout->operands[i].order;
        axes->ndim = signature->core[i].ndim;
        for (int a = 0; a < axes->ndim; a++) {
            axes->axis[a] = options->axis != NULL ? *options->axis : a - axes->ndim;
        }
        if (options->axes != NULL) {
            *axes = i < options->axes_count ? options->axes[i] : (tess_order){0};
        }
        fits = axes->ndim == signature->core[i].ndim;
    }
    const int kept = options->keepdims ? find_kept(layout) : -1;
    for (int i = signature->input_count; i < signature->operand_count && kept >= 0; i++) {
        layout->operands[i].order = layout->operands[kept].order;
    }
    return fits ? layout->builder.failed == NULL
                : FAIL(layout, TESS_EINVAL, "the axes do not fit the core dimensions");
}

// Replaces the core axes in operand->order by the order that moves them last, or back from there.
static bool
find_order(struct layout *layout, tess_array *x, tess_gufunc_operand *operand, bool is_back)
{
    int axes[TESS_NDIM_MAX];
    operand->core_ndim = operand->order.ndim;
    tess_array *bad = tsi_axes_find(x, NAME, operand->order.axis, operand->core_ndim, axes);
    if (bad != NULL) {
        return tsi_builder_ok(&layout->builder, bad);
    }
    operand->order.ndim = x->grid.ndim;
    for (int a = 0, others = 0; a < x->grid.ndim; a++) {
        int k = 0;
        while (k < operand->core_ndim && axes[k] != a) {
            k++;
        }
        const int to = k < operand->core_ndim ? x->grid.ndim - operand->core_ndim + k : others++;
        operand->order.axis[is_back ? a : to] = is_back ? to : a;
    }
    return true;
}

// `x` with one chunk on the axes from `first` on. The others are divided if chunks grow too large.
static tess_array *
make_whole(tess_array *x, int first, int64_t limit_bytes)
{
    struct tsi_grid grid = x->grid;
    int64_t previous[TESS_NDIM_MAX];
    for (int a = 0; a < grid.ndim; a++) {
        previous[a] = tsi_axis_chunk_size_max(&grid.axis[a]);
    }
    const int64_t bytes = (int64_t)tess_dtype_bytes(x->dtype);
    limit_bytes = tsi_number_larger(limit_bytes > 0 ? limit_bytes : TSI_CHUNKS_BYTES,
                                    bytes * tsi_grid_chunk_elements_max(&grid));
    tsi_chunking_cut(&grid, tsi_chunking_axes(first, grid.ndim - first), TESS_WHOLE_AXIS);
    if (bytes * tsi_grid_chunk_elements_max(&grid) > limit_bytes) {
        tsi_chunks_fit(&grid, tsi_chunking_axes(0, first), (size_t)bytes, limit_bytes, previous);
    }
    return tsi_array_rechunk(x, &grid);
}

// The axis with the boundaries of both; the finer one if these are too many to list.
static struct tsi_axis
common_axis(struct tsi_builder *builder, const struct tsi_axis *a, const struct tsi_axis *b)
{
    if (tsi_axis_equal(a, b) || a->count > TSI_AXIS_BOUNDS_MAX - b->count) {
        return a->count >= b->count ? *a : *b;
    }
    int64_t *sizes = tsi_builder_alloc(builder, a->count + b->count, sizeof *sizes);
    int64_t count = 0;
    for (int64_t at = 0; at < a->size && sizes != NULL; at += sizes[count++]) {
        sizes[count] = tsi_number_smaller(tsi_axis_start(a, tsi_axis_find(a, at) + 1),
                                          tsi_axis_start(b, tsi_axis_find(b, at) + 1)) -
                       at;
    }
    return tsi_builder_chunks(builder, sizes, count);
}

// Broadcasts the loop with the first `ndim` axes of `x`.
static bool
widen_loop(struct layout *layout, const tess_array *x, int ndim)
{
    struct tsi_grid *loop = &layout->loop;
    for (; loop->ndim < ndim; loop->ndim++) {
        memmove(loop->axis + 1, loop->axis, (size_t)loop->ndim * sizeof *loop->axis);
        loop->axis[0] = tsi_axis_regular(1, 1);
    }
    for (int a = 0; a < ndim && layout->builder.failed == NULL; a++) {
        const struct tsi_axis *own = &x->grid.axis[a];
        struct tsi_axis *axis = &loop->axis[loop->ndim - ndim + a];
        if (own->size != axis->size && own->size != 1 && axis->size != 1) {
            return FAIL(layout, TESS_ESHAPE,
                        "sizes %" PRId64 " and %" PRId64
                        " before the core dimensions do not broadcast",
                        axis->size, own->size);
        }
        if (own->size != 1) {
            *axis = axis->size == 1 ? *own : common_axis(&layout->builder, axis, own);
        }
    }
    return layout->builder.failed == NULL;
}

// Moves the core dimensions of an input last, notes their sizes, and makes them whole.
static bool
take_input(struct layout *layout, int input, tess_array *x)
{
    const struct core *core = &layout->signature.core[input];
    tess_gufunc_operand *operand = &layout->operands[input];
    const int first = x->grid.ndim - core->ndim;
    if (first < 0) {
        return FAIL(layout, TESS_ESHAPE, "input %d has %d axes and %d core dimensions", input,
                    x->grid.ndim, core->ndim);
    }
    x = find_order(layout, x, operand, false) ? tess_transpose(x, operand->order) : x;
    for (int a = first; tsi_builder_ok(&layout->builder, x) && a < x->grid.ndim; a++) {
        int64_t *size = &layout->signature.dimension[core->dimension[a - first]].size;
        if (*size >= 0 && *size != x->grid.axis[a].size) {
            FAIL(layout, TESS_ESHAPE,
                 "axis %d of input %d has size %" PRId64 ", its core dimension %" PRId64,
                 operand->order.axis[a], input, x->grid.axis[a].size, *size);
        } else if (x->grid.axis[a].count > 1 && !layout->options.allow_rechunk) {
            FAIL(layout, TESS_ECHUNKS,
                 "the core dimension on axis %d of input %d consists of multiple chunks; "
                 "rechunk it to one, or set allow_rechunk",
                 operand->order.axis[a], input);
        }
        *size = x->grid.axis[a].size;
    }
    if (layout->builder.failed != NULL) {
        return false;
    }
    operand->array = make_whole(x, first, layout->options.limit_bytes);
    return tsi_builder_ok(&layout->builder, operand->array) &&
           widen_loop(layout, operand->array, first);
}

// Gives an input the chunks of the loop, except on the axes that it is broadcast along.
static tess_array *
align_input(const struct layout *layout, const tess_gufunc_operand *input)
{
    struct tsi_grid grid = input->array->grid;
    const int ndim = grid.ndim - input->core_ndim;
    for (int a = 0; a < ndim; a++) {
        const struct tsi_axis *axis = &layout->loop.axis[layout->loop.ndim - ndim + a];
        grid.axis[a] = axis->size == grid.axis[a].size ? *axis : tsi_axis_regular(1, 1);
    }
    return tsi_array_rechunk(input->array, &grid);
}

// Fills in a result, as zeros with the loop's axes and its core behind them.
static bool
take_result(struct layout *layout, int number)
{
    const struct signature *signature = &layout->signature;
    tess_gufunc_operand *result = &layout->operands[number];
    struct tsi_grid grid = layout->loop;
    if (grid.ndim + result->order.ndim > TESS_NDIM_MAX) {
        return FAIL(layout, TESS_ESHAPE, "more than %d axes", TESS_NDIM_MAX);
    }
    for (int a = 0; a < result->order.ndim; a++) {
        const int name = signature->core[number].dimension[a];
        const int64_t size = layout->options.keepdims ? 1 : signature->dimension[name].size;
        if (size < 0) {
            return FAIL(layout, TESS_EINVAL,
                        "no input has the core dimension %.*s, so output_sizes must give its size",
                        (int)signature->dimension[name].length, signature->dimension[name].name);
        }
        grid.axis[grid.ndim++] = tsi_axis_regular(size, TESS_WHOLE_AXIS);
    }
    result->array = tsi_array_rechunk(
        tess_zeros(layout->builder.session, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, TESS_BOOL), &grid);
    return tsi_builder_ok(&layout->builder, result->array) &&
           find_order(layout, result->array, result, true);
}

static bool
lay_out(struct layout *layout, const char *text, tess_array *const *inputs, int count,
        const tess_gufunc_options *options)
{
    if (options != NULL && options->struct_bytes < sizeof *options) {
        return FAIL(layout, TESS_EINVAL, "`struct_bytes` must be the size of the options");
    }
    layout->options = options != NULL ? *options : layout->options;
    count = inputs != NULL ? count : 0;
    bool ok = read_signature(layout, text != NULL ? text : "", count) && find_core_axes(layout) &&
              (count == 0 || tsi_builder_operands(&layout->builder, inputs, count));
    for (int i = 0; i < count && ok; i++) {
        ok = take_input(layout, i, inputs[i]);
    }
    for (int i = 0; i < count && ok; i++) {
        layout->operands[i].array = align_input(layout, &layout->operands[i]);
    }
    ok = ok && read_sizes(layout, layout->options.output_sizes);
    for (int i = count; i < layout->signature.operand_count && ok; i++) {
        ok = take_result(layout, i);
    }
    return ok;
}

tess_array *(tess_gufunc_layout)(tess_session *session, const char *signature,
                                 tess_array *const *inputs, int count,
                                 const tess_gufunc_options *options, tess_gufunc_operands *operands)
{
    struct layout layout = {.operands = operands != NULL ? operands->operand : NULL};
    if (tsi_builder_begin_in(&layout.builder, session, NAME) && operands == NULL) {
        tsi_builder_fail(&layout.builder, NULL, TESS_EINVAL, "no operands");
    }
    if (layout.builder.failed != NULL || operands == NULL ||
        !lay_out(&layout, signature, inputs, count, options)) {
        return tsi_builder_end(&layout.builder, NULL);
    }
    tess_array *arrays[OPERANDS_MAX] = {NULL};
    const int all = layout.signature.operand_count;
    for (int i = 0; i < all; i++) {
        arrays[i] = operands->operand[i].array;
        if (!tsi_builder_ok(&layout.builder, arrays[i])) {
            return tsi_builder_end(&layout.builder, NULL);
        }
    }
    operands->count = all;
    tsi_builder_end_all(&layout.builder, arrays, all);
    return arrays[0];
}
