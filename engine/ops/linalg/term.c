// SPDX-License-Identifier: Apache-2.0
//
// The labels of a product of two terms are of four kinds: in both and kept (the stack), in one
// alone (rows, columns), in both and summed. Where that is no real product of matrices it is
// element-wise, and fused with its sum. Where each kind is one axis it is tess_matmul(). Otherwise
// every pair of chunks is multiplied as it is, and the products are summed: no array is reshaped,
// which would exchange its chunks.

#include "engine/ops/linalg/term.h"

#include <string.h>

#include "engine/base/saturate.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/kernel/matmul.h"

enum kind { STACK, ROWS, SUMMED, COLUMNS, KIND_COUNT };

struct product {
    char labels[KIND_COUNT][TESS_NDIM_MAX + 1];
    int count[KIND_COUNT];
    struct tsi_axis cut[TSI_TERM_LABELS];
    struct tsi_term left;   // stack, rows, summed
    struct tsi_term right;  // stack, summed, columns
    struct tsi_term result; // stack, rows, columns
};

bool
tsi_term_has(const char *labels, char label)
{
    return strchr(labels, label) != NULL;
}

void
tsi_term_add(char *labels, char label)
{
    if (!tsi_term_has(labels, label)) {
        const size_t count = strlen(labels);
        labels[count] = label;
        labels[count + 1] = '\0';
    }
}

static void
add_all(char *labels, const char *more)
{
    for (; *more != '\0'; more++) {
        tsi_term_add(labels, *more);
    }
}

static int
place_of(const char *labels, char label)
{
    return (int)strcspn(labels, (char[]){label, '\0'});
}

tess_array *
tsi_term_cast(tess_array *x, tess_dtype dtype)
{
    return tess_cast(x, tsi_dtype_wide(tsi_complex_is(x) ? dtype : tsi_dtype_part(dtype)));
}

static void
drop_label(char *at)
{
    memmove(at, at + 1, strlen(at));
}

struct tsi_term
tsi_term_reduce(struct tsi_term term, const char *kept)
{
    for (int a = 0; term.labels[a] != '\0'; a++) {
        const char label = term.labels[a];
        const int first = place_of(term.labels, label);
        if (first < a) {
            term.x = tess_moveaxis(tess_diagonal(term.x, 0, first, a), TESS_ORDER(-1),
                                   TESS_ORDER(first));
            drop_label(&term.labels[a--]);
        }
    }
    tess_axes summed = TESS_AXES_NONE;
    for (int a = (int)strlen(term.labels) - 1; a >= 0; a--) {
        if (!tsi_term_has(kept, term.labels[a])) {
            summed |= TESS_AXIS(a);
            drop_label(&term.labels[a]);
        }
    }
    term.x = summed != TESS_AXES_NONE ? tess_cast(tess_sum(term.x, summed), term.x->dtype) : term.x;
    return term;
}

tess_array *
tsi_term_arrange(struct tsi_term term, const char *labels)
{
    tess_order order = {0};
    tess_indices indices = {0};
    for (; *labels != '\0' && term.x->status == TESS_OK; labels++) {
        const bool has = tsi_term_has(term.labels, *labels);
        indices.index[indices.count++] = has ? TESS_WHOLE : TESS_NEWAXIS;
        if (has) {
            order.axis[order.ndim++] = place_of(term.labels, *labels);
        }
    }
    return tess_slice(tess_transpose(term.x, order), indices);
}

static struct tsi_grid
grid_of(const struct product *product, const char *labels)
{
    struct tsi_grid grid = {0};
    for (; *labels != '\0'; labels++) {
        grid.axis[grid.ndim++] = product->cut[(int)*labels];
    }
    return grid;
}

static void
set_cuts(struct product *product, const char *labels, const struct tsi_grid *grid)
{
    for (int a = 0; a < grid->ndim; a++) {
        product->cut[(int)labels[a]] = grid->axis[a];
    }
}

static void
sort_labels(struct product *product, const struct tsi_term *x, const struct tsi_term *y,
            const char *kept)
{
    char all[TSI_TERM_LABELS] = "";
    add_all(all, x->labels);
    add_all(all, y->labels);
    for (const char *label = all; *label != '\0'; label++) {
        const enum kind kind = !tsi_term_has(y->labels, *label)   ? ROWS
                               : !tsi_term_has(x->labels, *label) ? COLUMNS
                               : tsi_term_has(kept, *label)       ? STACK
                                                                  : SUMMED;
        product->labels[kind][product->count[kind]++] = *label;
    }
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        add_all(product->left.labels, kind != COLUMNS ? product->labels[kind] : "");
        add_all(product->right.labels, kind != ROWS ? product->labels[kind] : "");
        add_all(product->result.labels, kind != SUMMED ? product->labels[kind] : "");
    }
}

// Labels are cut as in the larger term, and finer where a chunk of any of the three would grow.
static void
cut_terms(struct product *product, const struct tsi_term *x, const struct tsi_term *y)
{
    const struct tsi_term *larger = tess_array_count(x->x) >= tess_array_count(y->x) ? x : y;
    const struct tsi_term *smaller = larger == x ? y : x;
    const int64_t most = tsi_number_larger(tsi_chunking_room(x->x), tsi_chunking_room(y->x));
    set_cuts(product, smaller->labels, &smaller->x->grid);
    set_cuts(product, larger->labels, &larger->x->grid);
    for (const char *label = product->labels[SUMMED]; *label != '\0'; label++) {
        // A list may have empty chunks, of which there is no product.
        struct tsi_axis *cut = &product->cut[(int)*label];
        *cut =
            cut->bounds != NULL ? tsi_axis_regular(cut->size, tsi_axis_chunk_size_max(cut)) : *cut;
    }
    const char *const growing[] = {smaller->labels, product->result.labels};
    for (int i = 0; i < 2; i++) {
        struct tsi_grid grid = grid_of(product, growing[i]);
        tsi_chunking_halve(&grid, grid.ndim, most);
        set_cuts(product, growing[i], &grid);
    }
    const struct tsi_grid left = grid_of(product, product->left.labels);
    const struct tsi_grid right = grid_of(product, product->right.labels);
    product->left.x = tsi_array_rechunk(tsi_term_arrange(*x, product->left.labels), &left);
    product->right.x = tsi_array_rechunk(tsi_term_arrange(*y, product->right.labels), &right);
}

static struct tsi_call_input
read_chunks(tess_array *x, const char *labels, const char *loop)
{
    struct tsi_call_input input = tsi_call_chunks(x);
    for (int a = 0; a < x->grid.ndim; a++) {
        input.axis[a].axis = place_of(loop, labels[a]);
    }
    return input;
}

static tess_array *
multiply_chunks(tess_array *left, tess_array *right, const void *context)
{
    const struct product *product = context;
    struct tsi_term partial = product->result;
    struct tsi_grid grid = grid_of(product, partial.labels);
    const struct tsi_grid summed = grid_of(product, product->labels[SUMMED]);
    tess_axes added = TESS_AXES_NONE;
    add_all(partial.labels, product->labels[SUMMED]);
    for (int a = 0; a < summed.ndim; a++) {
        added |= TESS_AXIS(grid.ndim);
        grid.axis[grid.ndim++] = tsi_axis_regular(summed.axis[a].count, 1);
    }
    const struct tsi_call_input inputs[] = {
        read_chunks(left, product->left.labels, partial.labels),
        read_chunks(right, product->right.labels, partial.labels)};
    const struct tsi_step step = {TSI_RUN(contract, product->count[STACK], product->count[ROWS]),
                                  .grid = &grid};
    partial.x = tsi_step_make(step, inputs, 2);
    return tsi_grid_chunk_count(&summed) == 1 ? tess_squeeze(partial.x, added)
                                              : tsi_term_reduce(partial, product->result.labels).x;
}

// In the order of the axes of the larger term, which is then read as it lies.
static struct tsi_term
multiply_elements(const struct product *product, const struct tsi_term *x, const struct tsi_term *y)
{
    struct tsi_term all = {NULL, ""};
    add_all(all.labels,
            product->count[ROWS] == 0 && product->count[COLUMNS] > 0 ? y->labels : x->labels);
    add_all(all.labels, y->labels);
    all.x = tess_multiply(tsi_term_arrange(product->left, all.labels),
                          tsi_term_arrange(product->right, all.labels));
    return tsi_term_reduce(all, product->result.labels);
}

// Whether the product is one of matrices and vectors so short that tess_matmul() is faster than an
// element-wise product and its sum.
static bool
has_short_vectors(const struct product *product)
{
    const int *count = product->count;
    const tess_array *x = product->left.x;
    return count[SUMMED] == 1 && count[ROWS] + count[COLUMNS] == 1 &&
           (x->dtype == TESS_F32 || x->dtype == TESS_F64) && product->right.x->dtype == x->dtype &&
           count[STACK] <= TESS_NDIM_MAX - 3 && tsi_array_size(x, -1) <= TSI_MATMUL_SMALL_MAX;
}

static tess_array *
multiply_vectors(const struct product *product)
{
    const bool is_left = product->count[ROWS] == 0;
    tess_array *matrices = is_left ? tess_swapaxes(product->right.x, -1, -2) : product->left.x;
    tess_array *vectors = is_left ? product->left.x : product->right.x;
    return tess_squeeze(tess_matmul(matrices, tess_expand_dims(vectors, TESS_AXIS(-1))),
                        TESS_AXIS(-1));
}

static struct tsi_term
reduce_beside(struct tsi_term term, const char *kept, const struct tsi_term *other)
{
    char needed[TSI_TERM_LABELS] = "";
    add_all(needed, kept);
    add_all(needed, other->labels);
    return tsi_term_reduce(term, needed);
}

struct tsi_term
tsi_term_multiply(struct tsi_term x, struct tsi_term y, const char *kept)
{
    struct product product = {0};
    const int *count = product.count;
    x = reduce_beside(x, kept, &y);
    y = reduce_beside(y, kept, &x);
    sort_labels(&product, &x, &y, kept);
    if (x.x->status != TESS_OK || y.x->status != TESS_OK ||
        x.x->grid.ndim + count[COLUMNS] > TESS_NDIM_MAX) {
        return (struct tsi_term){
            tsi_array_fail_shapes(x.x, y.x, "a product over more than 16 axes"), ""};
    }
    cut_terms(&product, &x, &y);
    if (has_short_vectors(&product)) {
        product.result.x = multiply_vectors(&product);
        return product.result;
    }
    if (count[ROWS] == 0 || count[SUMMED] == 0 || count[COLUMNS] == 0 ||
        tess_array_count(x.x) == 0) {
        return multiply_elements(&product, &x, &y);
    }
    const bool has_matrices = count[ROWS] == 1 && count[SUMMED] == 1 && count[COLUMNS] == 1;
    product.result.x = has_matrices ? tess_matmul(product.left.x, product.right.x)
                                    : tsi_array_by_parts(multiply_chunks, product.left.x,
                                                         product.right.x, &product);
    return product.result;
}
