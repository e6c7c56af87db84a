// SPDX-License-Identifier: Apache-2.0
//
// A run is no longer than the longest chunk, however often it repeats its rows.

#include "engine/ops/indexing/runs.h"

#include "engine/base/threshold.h"
#include "engine/ops/indexing/points.h"

enum {
    RUN_BYTES_MIN = 64 << 10, // on average, unless there are no more runs than chunks
    RUNS_MAX = 1 << 21,       // the program lists them
};

// Returns the number of runs, but stops beyond `most`. The two lists have room for `most`.
static int64_t
find_runs(const struct tsi_axis *line, const int64_t *list, int64_t count, int64_t most,
          int64_t *chunks, int64_t *sizes)
{
    const int64_t longest = tsi_axis_chunk_size_max(line);
    int64_t runs = 0;
    for (int64_t k = 0; k < count; k++) {
        const int64_t chunk = tsi_axis_find(line, list[k]);
        if (runs == 0 || chunk != chunks[runs - 1] || sizes[runs - 1] == longest) {
            if (runs == most) {
                return most + 1;
            }
            chunks[runs++] = chunk;
        }
        sizes[runs - 1]++;
    }
    return runs;
}

tess_array *
tsi_runs_take(struct tsi_builder *builder, tess_array *x, const int64_t *list, int64_t count,
              int axis)
{
    const struct tsi_axis *line = &x->grid.axis[axis];
    const int64_t row = tsi_grid_chunk_elements_max(&x->grid) / tsi_axis_chunk_size_max(line);
    const int64_t rows_min =
        (tsi_threshold(RUN_BYTES_MIN) / (int64_t)tess_dtype_bytes(x->dtype) - 1) / row + 1;
    const int64_t most =
        tsi_number_smaller(tsi_number_larger(count / rows_min, line->count), RUNS_MAX);
    int64_t *chunks = tsi_builder_alloc(builder, most, sizeof *chunks);
    int64_t *sizes = tsi_builder_alloc(builder, most, sizeof *sizes);
    if (sizes == NULL) {
        return builder->failed;
    }
    const int64_t runs = find_runs(line, list, count, most, chunks, sizes);
    if (runs == 0 || runs > most) {
        return NULL;
    }
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = tsi_builder_chunks(builder, sizes, runs);
    struct tsi_call_input inputs[] = {
        tsi_call_chunks(x),
        tsi_step_beside(tsi_points_array(builder, list, grid.axis[axis]), axis)};
    inputs[0].axis[axis] = tsi_call_whole(x).axis[axis];
    const struct tsi_step step = {TSI_RUN(gather_chunks, axis, chunks, runs), .grid = &grid};
    return tsi_step_make(step, inputs, 2);
}
