// SPDX-License-Identifier: Apache-2.0
//
// A whole chunk is fetched once for all tasks of a worker, but an excerpt once for each task. So a
// task gets an excerpt only if that is smaller even when multiplied by the number of tasks that
// read the same elements.
//
// Matrix products always get whole chunks, because the layout of a factor can change their bits.

#include "engine/program/excerpt.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/limits.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/program/builtin.h"
#include "engine/program/fused.h"

enum {
    // What a request costs besides its data. Chunks that travel inline are therefore whole.
    REQUEST_BYTES = TSI_INLINE_BYTES_MAX,
    // The largest excerpt, in eighths of its chunk. On one host, a whole chunk needs no copy.
    FAR_EIGHTHS = 6,
    NEAR_EIGHTHS = 1,
};

static bool
has_product(const struct tsi_fused *fused)
{
    for (int i = fused->source_count; i < fused->inner.op_count; i++) {
        if (fused->inner.ops[i].work == TSI_WORK_MATMUL) {
            return true;
        }
    }
    return false;
}

static bool
reads_boxes(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_TILE || (op->work == TSI_WORK_FUSED && !has_product(op->fused)) ||
           (op->work == TSI_WORK_CALL && tsi_builtin_takes_boxes(op->call.builtin));
}

static bool
reads_whole_chunks(const struct tsi_chunk_op *op, const struct tsi_index_map *map,
                   const struct tsi_grid *source)
{
    for (int a = 0; a < map->ndim; a++) {
        const struct tsi_map_axis *rule = &map->axis[a];
        const bool is_identity =
            rule->axis >= 0 && rule->offset == 0 && rule->stride == 1 && rule->extent == 1;
        if (!rule->by_chunks && rule->list == NULL && source->axis[a].size > 1 &&
            !(is_identity && tsi_axis_equal(&op->loop.axis[rule->axis], &source->axis[a]))) {
            return false;
        }
    }
    return true;
}

bool
tsi_excerpt_is_possible(const struct tsi_program *program, uint32_t op, int input)
{
    const struct tsi_chunk_op *reader = &program->ops[op];
    const struct tsi_chunk_op *source = &program->ops[reader->inputs[input].op];
    if (source->work == TSI_WORK_FILE ||
        (source->work == TSI_WORK_FOREIGN && program->is_embedded)) {
        return false;
    }
    const bool has_elements = source->result_count == 0
                                  ? !source->is_planes && tsi_chunk_op_has_output(source)
                                  : source->work == TSI_WORK_FUSED && reader->work == source->work;
    return has_elements &&
           !reads_whole_chunks(reader, &reader->inputs[input].map, &source->array) &&
           reads_boxes(reader);
}

// One result of a chunk.
struct result {
    int ndim;
    int64_t element_bytes;
    int64_t start[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
};

static void
describe_result(const struct tsi_chunk_op *source, int64_t chunk, int index, struct result *result)
{
    const bool is_one = source->result_count == 0;
    const struct tsi_grid *grid = is_one ? &source->array : &source->results[index].grid;
    const uint8_t dtype = is_one ? source->dtype : source->results[index].dtype;
    result->ndim = grid->ndim;
    result->element_bytes = (int64_t)tess_dtype_bytes((tess_dtype)dtype);
    (void)tsi_grid_box(grid, chunk, result->start, result->size);
}

// Cuts the excerpt's box to a result, and returns its bytes.
static uint64_t
clip(const struct tsi_excerpt *excerpt, const struct result *result, int64_t *first, int64_t *size)
{
    int64_t bytes = result->element_bytes;
    for (int a = 0; a < result->ndim; a++) {
        const int64_t end = tsi_number_smaller(excerpt->end[a], result->start[a] + result->size[a]);
        first[a] = tsi_number_larger(excerpt->first[a], result->start[a]);
        size[a] = tsi_number_larger(end - first[a], 0);
        bytes *= size[a];
    }
    return (uint64_t)bytes;
}

// The runs of a result that is not empty. Returns the axis that has no room in the pattern, or −1.
static int
find_runs(const struct tsi_excerpt *excerpt, const struct result *result,
          struct tsi_pattern_box *box)
{
    int64_t first[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    (void)clip(excerpt, result, first, size);
    uint64_t stride = (uint64_t)result->element_bytes;
    int used = TSI_PATTERN_AXES;
    *box = (struct tsi_pattern_box){.run_bytes = stride, .counts = {1, 1, 1}};
    for (int a = result->ndim - 1; a >= 0; stride *= (uint64_t)result->size[a--]) {
        const uint64_t count = (uint64_t)size[a];
        box->offset += (uint64_t)(first[a] - result->start[a]) * stride;
        if (count == 1) {
            continue;
        }
        if (used == TSI_PATTERN_AXES && box->run_bytes == stride) {
            box->run_bytes *= count;
        } else if (used < TSI_PATTERN_AXES && box->counts[used] * box->strides[used] == stride) {
            box->counts[used] *= count;
        } else if (used > 0) {
            box->counts[--used] = count;
            box->strides[used] = stride;
        } else {
            return a;
        }
    }
    return -1;
}

static void
take_whole_axis(struct tsi_excerpt *excerpt, int axis)
{
    excerpt->first[axis] = 0;
    excerpt->end[axis] = INT64_MAX;
}

static void
count_bytes(struct tsi_excerpt *excerpt, const struct tsi_chunk_op *source, int64_t chunk)
{
    excerpt->bytes = 0;
    for (uint32_t rest = excerpt->results; rest != 0; rest &= rest - 1) {
        struct result result;
        int64_t first[TESS_NDIM_MAX];
        int64_t size[TESS_NDIM_MAX];
        describe_result(source, chunk, __builtin_ctz(rest), &result);
        excerpt->bytes += clip(excerpt, &result, first, size);
    }
}

// Takes the last axes whole, until a pattern can describe each result.
static void
simplify(struct tsi_excerpt *excerpt, const struct tsi_chunk_op *source, int64_t chunk)
{
    for (int axis = TESS_NDIM_MAX - 1; axis > TSI_PATTERN_AXES; axis--) {
        bool fits = true;
        for (uint32_t rest = excerpt->results; rest != 0 && fits; rest &= rest - 1) {
            struct result result;
            struct tsi_pattern_box box;
            describe_result(source, chunk, __builtin_ctz(rest), &result);
            fits = find_runs(excerpt, &result, &box) < 0;
        }
        if (fits) {
            return;
        }
        take_whole_axis(excerpt, axis);
    }
    take_whole_axis(excerpt, TSI_PATTERN_AXES);
}

// A use, with what all inputs of its task need to know of it.
struct search {
    const struct tsi_chunk_op *reader;
    const struct tsi_chunk_op *source;
    int64_t place[TESS_NDIM_MAX]; // of the task in its loop
    int64_t start[TESS_NDIM_MAX]; // of the chunk that it reads
    int64_t size[TESS_NDIM_MAX];
};

// What the task reads of the chunk through `map`. Returns false if that is nothing.
static bool
find_box(const struct search *search, const struct tsi_index_map *map, struct tsi_excerpt *box)
{
    for (int a = 0; a < map->ndim; a++) {
        const struct tsi_axis *axis = &search->source->array.axis[a];
        const int64_t end = search->start[a] + search->size[a];
        int64_t first = 0;
        int64_t count =
            tsi_map_axis_box(&map->axis[a], &search->reader->loop, search->place, axis, &first);
        // The map of a fused operation need not say what it reads of the only chunk of an axis.
        if (search->reader->work == TSI_WORK_FUSED && axis->count == 1 &&
            (map->axis[a].axis < 0 || search->source->result_count > 0)) {
            first = 0;
            count = axis->size;
        }
        if (count == 0 || first >= end || first + count <= search->start[a]) {
            return false;
        }
        box->first[a] = first > search->start[a] ? first : 0;
        box->end[a] = first + count < end ? first + count : INT64_MAX;
    }
    return true;
}

static uint32_t
find_results(const struct tsi_program *program, const struct search *search)
{
    const struct tsi_chunk_op *reader = search->reader;
    if (search->source->result_count == 0) {
        return 1;
    }
    uint32_t results = 0;
    for (int i = 0; i < reader->fused->source_count; i++) {
        const struct tsi_fused_source *from = &reader->fused->sources[i];
        if (tsi_chunk_op_has_same_chunks(&program->ops[reader->inputs[from->input].op],
                                         search->source)) {
            results |= UINT32_C(1) << from->result;
        }
    }
    return results;
}

// Python gets a box that lies in one chunk as a view of it, and NumPy's sums depend on the layout.
static bool
is_python_view(const struct tsi_chunk_use *use, const struct tsi_chunk_op *reader)
{
    if (reader->work != TSI_WORK_CALL || reader->call.builtin != TSI_BUILTIN_NONE ||
        !tsi_function_is_python(reader->call.function)) {
        return false;
    }
    const struct tsi_chunk_set deps =
        tsi_program_deps(use->program, use->op, use->input, use->chunk);
    return tsi_chunk_set_count(&deps) == 1;
}

// Begins with the box of the use's own input.
static bool
begin(const struct tsi_chunk_use *use, struct search *search, struct tsi_excerpt *excerpt)
{
    if (!tsi_excerpt_is_possible(use->program, use->op, use->input) ||
        is_python_view(use, &use->program->ops[use->op])) {
        return false;
    }
    search->reader = &use->program->ops[use->op];
    search->source = &use->program->ops[search->reader->inputs[use->input].op];
    tsi_grid_coords(&search->reader->loop, use->chunk, search->place);
    (void)tsi_grid_box(&search->source->array, use->source, search->start, search->size);
    for (int a = search->source->array.ndim; a < TESS_NDIM_MAX; a++) {
        take_whole_axis(excerpt, a);
    }
    excerpt->results = find_results(use->program, search);
    return __builtin_popcount(excerpt->results) <= TSI_PATTERN_BOXES_MAX &&
           find_box(search, &search->reader->inputs[use->input].map, excerpt);
}

// Widens `excerpt` to include `other`, if the two overlap. Returns whether it has changed.
static bool
include(struct tsi_excerpt *excerpt, const struct tsi_excerpt *other, int ndim)
{
    bool is_inside = true;
    for (int a = 0; a < ndim; a++) {
        if (other->first[a] >= excerpt->end[a] || other->end[a] <= excerpt->first[a]) {
            return false;
        }
        is_inside =
            is_inside && other->first[a] >= excerpt->first[a] && other->end[a] <= excerpt->end[a];
    }
    for (int a = 0; a < ndim; a++) {
        excerpt->first[a] = tsi_number_smaller(excerpt->first[a], other->first[a]);
        excerpt->end[a] = tsi_number_larger(excerpt->end[a], other->end[a]);
    }
    return !is_inside;
}

static void
include_other_inputs(const struct search *search, int input, struct tsi_excerpt *excerpt)
{
    const struct tsi_input *inputs = search->reader->inputs;
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (int k = 0; k < search->reader->input_count; k++) {
            struct tsi_excerpt other;
            if (k != input && inputs[k].op == inputs[input].op &&
                find_box(search, &inputs[k].map, &other) &&
                include(excerpt, &other, inputs[k].map.ndim)) {
                has_grown = true;
            }
        }
    }
}

// About how many tasks read each element through `map`. A halo does not count.
static uint64_t
count_repeats(const struct search *search, const struct tsi_index_map *map)
{
    const struct tsi_grid *loop = &search->reader->loop;
    int64_t repeats[TESS_NDIM_MAX];
    for (int a = 0; a < loop->ndim; a++) {
        repeats[a] = loop->axis[a].count;
    }
    for (int a = 0; a < map->ndim; a++) {
        const struct tsi_map_axis *rule = &map->axis[a];
        if (rule->axis < 0 || (rule->stride == 0 && rule->list == NULL)) {
            continue;
        }
        const struct tsi_axis *named = &loop->axis[rule->axis];
        const int64_t indices = rule->by_chunks ? 1 : tsi_axis_chunk_size_max(named);
        const int64_t overlaps = rule->list != NULL
                                     ? (named->count - 1) / search->source->array.axis[a].count
                                     : (rule->extent - 1) / llabs(rule->stride) / indices;
        repeats[rule->axis] = tsi_number_smaller(1 + overlaps, named->count);
    }
    uint64_t product = 1;
    for (int a = 0; a < loop->ndim; a++) {
        product = tsi_saturate_multiply(product, (uint64_t)repeats[a]);
    }
    return product;
}

static bool
pays(const struct tsi_chunk_use *use, const struct search *search, struct tsi_excerpt *excerpt)
{
    const uint64_t eighths = search->reader->is_near ? NEAR_EIGHTHS : FAR_EIGHTHS;
    const uint64_t most = tsi_chunk_op_bytes(search->source, use->source) / 8 * eighths;
    count_bytes(excerpt, search->source, use->source);
    return excerpt->bytes > 0 && excerpt->bytes + REQUEST_BYTES <= most &&
           count_repeats(search, &search->reader->inputs[use->input].map) <=
               most / (excerpt->bytes + REQUEST_BYTES);
}

bool
tsi_excerpt_find(const struct tsi_chunk_use *use, struct tsi_excerpt *excerpt)
{
    struct search search;
    if (!begin(use, &search, excerpt) || !pays(use, &search, excerpt)) {
        return false;
    }
    include_other_inputs(&search, use->input, excerpt);
    simplify(excerpt, search.source, use->source);
    return pays(use, &search, excerpt);
}

uint64_t
tsi_excerpt_estimate(const struct tsi_chunk_use *use)
{
    const struct tsi_chunk_op *ops = use->program->ops;
    struct search search;
    struct tsi_excerpt excerpt;
    return begin(use, &search, &excerpt) && pays(use, &search, &excerpt)
               ? excerpt.bytes
               : tsi_chunk_op_bytes(&ops[ops[use->op].inputs[use->input].op], use->source);
}

bool
tsi_excerpt_make_contiguous(struct tsi_excerpt *excerpt, const struct tsi_chunk_op *source,
                            int64_t chunk)
{
    struct result result;
    int64_t first[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    if (__builtin_popcount(excerpt->results) != 1) {
        return false;
    }
    describe_result(source, chunk, __builtin_ctz(excerpt->results), &result);
    (void)clip(excerpt, &result, first, size);
    bool is_inner = false;
    for (int a = 0; a < result.ndim; a++) {
        if (is_inner) {
            take_whole_axis(excerpt, a);
        }
        is_inner = is_inner || size[a] > 1;
    }
    count_bytes(excerpt, source, chunk);
    return true;
}

bool
tsi_excerpt_equal(const struct tsi_excerpt *a, const struct tsi_excerpt *b)
{
    return a->results == b->results && memcmp(a->first, b->first, sizeof a->first) == 0 &&
           memcmp(a->end, b->end, sizeof a->end) == 0;
}

// Lists the results of an excerpt in their order, and returns their number.
static int
list_results(const struct tsi_excerpt *excerpt, const struct tsi_chunk_op *source, int *indices)
{
    int count = 0;
    if (source->result_count == 0) {
        indices[0] = 0;
        return 1;
    }
    for (size_t bytes = sizeof(uint64_t); bytes > 0; bytes /= 2) {
        for (int i = 0; i < source->result_count; i++) {
            if ((excerpt->results >> i & 1) != 0 &&
                tess_dtype_bytes((tess_dtype)source->results[i].dtype) == bytes) {
                indices[count++] = i;
            }
        }
    }
    return count;
}

void
tsi_excerpt_pattern(const struct tsi_excerpt *excerpt, const struct tsi_chunk_op *source,
                    int64_t chunk, struct tsi_pattern *pattern)
{
    int indices[TESS_RESULTS_MAX];
    const int count = list_results(excerpt, source, indices);
    pattern->count = 0;
    for (int i = 0; i < count; i++) {
        struct result result;
        int64_t first[TESS_NDIM_MAX];
        int64_t size[TESS_NDIM_MAX];
        describe_result(source, chunk, indices[i], &result);
        if (clip(excerpt, &result, first, size) > 0) {
            struct tsi_pattern_box *box = &pattern->boxes[pattern->count++];
            (void)find_runs(excerpt, &result, box);
            box->offset += source->result_count > 0
                               ? tsi_chunk_op_result_offset(source, indices[i], chunk)
                               : 0;
        }
    }
}

bool
tsi_excerpt_layout(const struct tsi_excerpt *excerpt, const struct tsi_chunk_op *source,
                   int64_t chunk, int result, struct tsi_excerpt_layout *layout)
{
    int indices[TESS_RESULTS_MAX];
    const int count = list_results(excerpt, source, indices);
    layout->offset = 0;
    for (int i = 0; i < count; i++) {
        struct result own;
        describe_result(source, chunk, indices[i], &own);
        const uint64_t bytes = clip(excerpt, &own, layout->first, layout->size);
        if (indices[i] != result) {
            layout->offset += bytes;
            continue;
        }
        int64_t stride = own.element_bytes;
        layout->shift = 0;
        for (int a = own.ndim - 1; a >= 0; stride *= layout->size[a--]) {
            layout->strides[a] = stride;
            layout->shift += (layout->first[a] - own.start[a]) * stride;
        }
        return bytes > 0;
    }
    return false;
}
