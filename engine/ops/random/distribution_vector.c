// SPDX-License-Identifier: Apache-2.0
//
// Random vectors: one for each element of a shape, whole in its chunk along a further axis.

#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/arguments/chunks.h"
#include "engine/ops/elementwise/require.h"
#include "engine/ops/random/drawing.h"

// The grid of vectors as long as `like`; a failed array if there is none, else NULL.
static tess_array *
find_grid(const struct tsi_drawing *drawing, const tess_chunks *chunks, tess_array *like,
          struct tsi_grid *grid)
{
    *grid = drawing->uniform->grid;
    if (like->status != TESS_OK) {
        return like;
    }
    if (like->grid.ndim != 1 || tsi_node_count(like) == 0 || grid->ndim == TESS_NDIM_MAX) {
        char text[TSI_OPERANDS_TEXT_MAX];
        return tsi_node_fail(
            drawing->session, TESS_ESHAPE, drawing->name,
            "%s: the shape must have fewer than %d axes, and the vector must not be empty",
            tsi_broadcast_text(text, (tess_array *[]){drawing->uniform, like}, 2), TESS_NDIM_MAX);
    }
    uint32_t automatic = 0;
    for (int a = 0; a < grid->ndim; a++) {
        const int64_t step = chunks->step[chunks->ndim == TESS_EVERY_AXIS ? 0 : a];
        automatic |= (uint32_t)(step == TESS_AUTO_CHUNK && chunks->list[a] == NULL) << a;
    }
    grid->axis[grid->ndim++] = tsi_axis_regular(tsi_node_count(like), TESS_WHOLE_AXIS);
    tess_array *large = tsi_node_too_large(drawing->session, grid, TESS_F64, drawing->name);
    if (large == NULL && automatic != 0) {
        tsi_chunks_choose(grid, automatic, TESS_F64, TSI_CHUNKS_EVEN);
    }
    return large;
}

static tess_array *
draw_vectors(struct tsi_builder *builder, const tess_shape *shape, const tess_chunks *chunks,
             enum tsi_distribution_vector distribution, int64_t total, tess_array *parameters)
{
    struct tsi_drawing drawing;
    struct tsi_grid grid;
    if (!tsi_drawing_init(&drawing, builder, shape, chunks)) {
        return builder->failed;
    }
    const struct tsi_call_input input = tsi_call_whole(tess_cast(parameters, TESS_F64));
    tess_array *bad = find_grid(&drawing, chunks, input.array, &grid);
    drawing.parameters.distribution = (int)distribution;
    drawing.parameters.total = total;
    const struct tsi_step step = {&tsi_draw_vectors_descriptor, .grid = &grid,
                                  .dtype = distribution == TSI_DISTRIBUTION_DIRICHLET ? TESS_F64
                                                                                      : TESS_I64};
    return bad != NULL ? bad : tsi_drawing_call(&drawing, step, &input, 1);
}

TSI_BUILD(random_multinomial, tess_shape shape, tess_chunks chunks, int64_t trials,
          tess_array *chances)
{
    return draw_vectors(builder, &shape, &chunks, TSI_DISTRIBUTION_MULTINOMIAL, trials, chances);
}

TSI_BUILD(random_multivariate_hypergeometric, tess_shape shape, tess_chunks chunks, int64_t sample,
          tess_array *colours)
{
    return draw_vectors(builder, &shape, &chunks, TSI_DISTRIBUTION_COLOURS, sample, colours);
}

TSI_BUILD(random_dirichlet, tess_shape shape, tess_chunks chunks, tess_array *alpha)
{
    return draw_vectors(builder, &shape, &chunks, TSI_DISTRIBUTION_DIRICHLET, 0, alpha);
}

// Unlike Cholesky's factor, the symmetric root is there for a singular matrix; and unlike the
// eigenvectors that it is made of, there is only one.
static tess_array *
symmetric_root(const struct tsi_drawing *drawing, tess_array *covariance, int64_t length)
{
    const struct tsi_grid *grid = &covariance->grid;
    if (covariance->status != TESS_OK) {
        return covariance;
    }
    if (grid->ndim != 2 || grid->axis[0].size != length || grid->axis[1].size != length) {
        char text[TSI_OPERANDS_TEXT_MAX];
        return tsi_node_fail(drawing->session, TESS_ESHAPE, drawing->name,
                             "a covariance of %s for %lld variables",
                             tsi_broadcast_text(text, &covariance, 1), (long long)length);
    }
    tess_array *values = NULL;
    tess_array *vectors = NULL;
    if (tess_eigh(covariance, false, &values, &vectors) != TESS_OK) {
        return values;
    }
    tess_array *least =
        tess_multiply(tess_max(values, TESS_AXES_ALL), tess_scalar(drawing->session, -1e-6));
    values = tsi_require(values, tess_greater_equal(values, least),
                         "the covariance is not positive semidefinite");
    tess_array *roots = tess_sqrt(tess_maximum(values, tess_scalar(drawing->session, 0)));
    return tess_matmul(tess_multiply(vectors, roots), tess_transpose(vectors, TESS_REVERSED));
}

TSI_BUILD(random_multivariate_normal, tess_shape shape, tess_chunks chunks, tess_array *mean,
          tess_array *covariance)
{
    struct tsi_drawing drawing;
    struct tsi_grid grid;
    mean = tess_cast(mean, TESS_F64);
    tess_array *bad = tsi_drawing_init(&drawing, builder, &shape, &chunks)
                          ? find_grid(&drawing, &chunks, mean, &grid)
                          : builder->failed;
    if (bad != NULL) {
        return bad;
    }
    tess_array *root =
        symmetric_root(&drawing, tess_cast(covariance, TESS_F64), tsi_node_count(mean));
    if (root->status != TESS_OK) {
        return root;
    }
    tess_array *centred = tess_matmul(tsi_drawing_normal(&drawing, &grid), root);
    return tsi_array_rechunk(tess_add(centred, mean), &grid);
}
