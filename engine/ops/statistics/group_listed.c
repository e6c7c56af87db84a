// SPDX-License-Identifier: Apache-2.0
//
// A group-by whose labels are known when it is planned. A task takes a batch of chunks and makes
// states only for the groups that occur in it. Those states are the rows of the next level, which
// does the same, until one batch is left or the rows can be cut between groups. Labels that rise,
// as those of a resampling do, therefore need no more memory than a few chunks.

#include "engine/ops/indexing/points.h"
#include "engine/ops/indexing/runs.h"
#include "engine/ops/statistics/group.h"
#include "engine/ops/statistics/group_kernel.h"

// A level makes at most one state for so many rows.
#define ELEMENTS_A_STATE 8
#define STATES_A_STATE 2

// A large operand has the bytes of so many chunks of the usual size.
#define LARGE_CHUNKS 32

// Where levels are chains: the thin rows of a batch, and the states of a group that are merged at
// once.
#define THIN_ROWS 16
#define LAST_STATES_MAX 3

struct level {
    struct tsi_builder *builder;
    tess_array *rows;
    int axis; // of the rows; states have their planes before it
    bool has_states;
    const int64_t *list; // the group of each row
    int64_t groups;
    const tsi_group_sweep_parameters *parameters;
    bool is_tiled; // the operand is large, and has several chunks along its other axes
    bool is_chained;
};

// How the rows of a level go into its states.
struct batches {
    int64_t chunks; // of rows, in each batch
    int64_t count;
    int64_t *sizes;  // states of each batch
    int64_t *slots;  // the state of each row
    int64_t *groups; // the group of each state
    int64_t total;
};

// Whether a box of `grid` spans two chunks. One of them would then wait until the other's whole
// column is reduced.
static bool
straddles(const struct tsi_grid *grid, const struct tsi_grid *chunks)
{
    for (int a = 0; a < grid->ndim; a++) {
        const struct tsi_axis *axis = &chunks->axis[a];
        if (axis->count > 1 && !tsi_axis_equal(axis, &grid->axis[a]) &&
            (axis->bounds != NULL || axis->first != axis->step ||
             axis->step % grid->axis[a].step != 0)) {
            return true;
        }
    }
    return false;
}

// How many of the `chunks` of a batch one task takes. Each step of a chain copies the states of the
// batch, so it takes about as many rows. The last level has the largest states and the least work,
// so it takes half as many, and fewer rows wait for it.
static int64_t
choose_width(const struct level *level, int64_t chunks, const struct tsi_axis *states)
{
    if (!level->is_chained || !level->has_states) {
        return chunks;
    }
    // A program may list only so many uneven chunks, and those of the rows count for each step.
    enum { LISTED_MAX = 1 << 15 };
    const struct tsi_axis *cut = &level->rows->grid.axis[level->axis];
    const int64_t steps = cut->bounds != NULL
                              ? tsi_number_smaller(LISTED_MAX / cut->count + 1, TSI_STEP_CHAIN)
                              : TSI_STEP_CHAIN;
    const int64_t taken = tsi_number_smaller(chunks, cut->count);
    const int64_t width = states->size * taken / cut->size / (states->count == 1 ? 2 : 1);
    return tsi_number_smaller(tsi_number_larger(width, (taken - 1) / steps + 1), chunks);
}

// Row i goes into state slots[i]. A batch of `chunks` chunks of rows makes one of `states`.
static tess_array *
gather(const struct level *level, int64_t chunks, const int64_t *slots, struct tsi_axis states)
{
    tess_array *rows = level->rows;
    const int axis = level->axis;
    const int planes = tsi_group_planes(level->parameters->statistic, level->parameters->dtype);
    const int first = level->has_states ? axis - 1 : axis;
    const int64_t width = choose_width(level, chunks, &states);
    const int64_t read = tsi_number_smaller(width * tsi_axis_chunk_size_max(&rows->grid.axis[axis]),
                                            rows->grid.axis[axis].size);
    const int64_t made = tsi_axis_chunk_size_max(&states) * (level->has_states ? 1 : planes);
    const uint32_t others = ~tsi_chunking_axes(first, axis + 1 - first);
    struct tsi_grid grid = rows->grid;
    grid.axis[axis] = tsi_axis_regular(tsi_number_larger(read, made), TESS_WHOLE_AXIS);
    const int64_t most =
        tsi_number_smaller(tsi_grid_chunk_elements_max(&grid), tsi_chunking_room(rows));
    struct tsi_grid nested = grid;
    tsi_chunking_fit(&grid, others, most);
    grid.axis[axis] = rows->grid.axis[axis];
    if (level->is_tiled && straddles(&grid, &rows->grid)) {
        tsi_chunking_split(level->builder, &nested, ~others, most);
        nested.axis[axis] = grid.axis[axis];
        grid = nested;
        rows = tsi_array_rechunk(rows, &grid);
    }
    tess_array *labels = tsi_points_array(level->builder, slots, grid.axis[axis]);
    struct tsi_call_input inputs[] = {tsi_group_boxes(rows, &grid), tsi_step_beside(labels, axis),
                                      tsi_call_chunks(rows)};
    inputs[0].axis[axis].stride = inputs[0].axis[axis].extent = chunks;
    inputs[1].axis[0].stride = inputs[1].axis[0].extent = chunks;
    grid.axis[axis] = states;
    const struct tsi_grid result = tsi_chunking_replace(&grid, first, level->has_states,
                                                        tsi_axis_regular(planes, TESS_WHOLE_AXIS));
    const struct tsi_step step = {level->has_states ? &tsi_group_regroup_descriptor
                                                    : &tsi_group_sweep_descriptor,
                                  level->parameters, .grid = &result, .loop = &grid};
    return tsi_step_chain(step, inputs, 2, axis, width);
}

// Gives each batch a state for each of its groups, or an unused one. `newest` has a word a group.
static void
number_states(const struct level *level, struct batches *batches, int64_t *newest)
{
    const struct tsi_axis *cut = &level->rows->grid.axis[level->axis];
    for (int64_t group = 0; group < level->groups; group++) {
        newest[group] = -1;
    }
    batches->count = batches->total = 0;
    for (int64_t chunk = 0, row = 0; chunk < cut->count; chunk += batches->chunks) {
        const int64_t next = chunk + batches->chunks;
        const int64_t end = next < cut->count ? tsi_axis_start(cut, next) : cut->size;
        const int64_t before = batches->total;
        for (; row < end; row++) {
            const int64_t group = level->list[row];
            if (group >= 0 && newest[group] < before) {
                batches->groups[batches->total] = group;
                newest[group] = batches->total++;
            }
            batches->slots[row] = group >= 0 ? newest[group] : -1;
        }
        if (batches->total == before) {
            batches->groups[batches->total++] = -1;
        }
        batches->sizes[batches->count++] = batches->total - before;
    }
}

// The chunks of a batch, if labels rise in runs of at most `longest` rows. A chain is about as long
// as a run, so it carries few groups.
static int64_t
count_rising_chunks(const struct level *level, int64_t longest)
{
    const struct tsi_axis *cut = &level->rows->grid.axis[level->axis];
    const int64_t rows = tsi_axis_chunk_size_max(cut);
    if (!level->has_states) {
        return rows < ELEMENTS_A_STATE ? THIN_ROWS / rows : 1;
    }
    const int64_t chunks = (longest * cut->count - 1) / cut->size + 1;
    return tsi_number_larger(tsi_number_smaller(chunks, TSI_STEP_CHAIN), 2);
}

// Makes the batches of a chain longer, as long as that adds few groups to each.
static void
lengthen_batches(const struct level *level, struct batches *batches, int64_t *newest)
{
    const int64_t states_max = batches->total * 3 / 2 / batches->count;
    const int64_t shortest = batches->chunks;
    batches->chunks = shortest * TSI_STEP_CHAIN / STATES_A_STATE;
    number_states(level, batches, newest);
    while (batches->chunks > shortest && batches->total / batches->count > states_max) {
        batches->chunks /= 2;
        number_states(level, batches, newest);
    }
}

// The smallest batches whose states are few enough, or one batch. False after a failure.
static bool
find_batches(const struct level *level, int64_t longest, struct batches *batches)
{
    const struct tsi_axis *cut = &level->rows->grid.axis[level->axis];
    const int64_t most = cut->size / (level->has_states ? STATES_A_STATE : ELEMENTS_A_STATE);
    *batches = (struct batches){
        .chunks = 1,
        .sizes = tsi_builder_alloc(level->builder, cut->count, sizeof(int64_t)),
        .slots = tsi_builder_alloc(level->builder, cut->size, sizeof(int64_t)),
        .groups = tsi_builder_alloc(level->builder, cut->size, sizeof(int64_t)),
    };
    int64_t *newest = tsi_builder_alloc(level->builder, level->groups, sizeof *newest);
    if (newest == NULL) {
        return false;
    }
    if (level->is_chained && longest > 0) {
        batches->chunks = count_rising_chunks(level, longest);
        number_states(level, batches, newest);
        return true;
    }
    number_states(level, batches, newest);
    while (batches->total > most && batches->count > 1) {
        batches->chunks *= 2;
        number_states(level, batches, newest);
    }
    if (level->is_chained && level->has_states && batches->count > 1) {
        lengthen_batches(level, batches, newest);
    }
    return true;
}

// The most rows from the first of one group to the first of the next; 0 if the labels do not rise.
static int64_t
longest_run(const struct level *level)
{
    const int64_t count = level->rows->grid.axis[level->axis].size;
    int64_t longest = 0;
    for (int64_t row = 0, start = 0, last = -1; row < count; row++) {
        const int64_t group = level->list[row];
        if (group >= 0 && group < last) {
            return 0;
        }
        start = group > last ? row : start;
        last = tsi_number_larger(group, last);
        longest = tsi_number_larger(longest, row + 1 - start);
    }
    return longest;
}

// Moves each border between chunks on to where the next group begins.
static tess_array *
by_runs(struct level level)
{
    const struct tsi_axis *cut = &level.rows->grid.axis[level.axis];
    int64_t *rows = tsi_builder_alloc(level.builder, cut->count, sizeof *rows);
    int64_t *groups = tsi_builder_alloc(level.builder, cut->count, sizeof *groups);
    if (groups == NULL) {
        return level.builder->failed;
    }
    int64_t at = 0;
    int64_t first_group = 0;
    for (int64_t row = 0, first_row = 0, last = -1; row < cut->size; row++) {
        const int64_t group = level.list[row];
        if (group > last && last >= 0 && tsi_axis_find(cut, row) > tsi_axis_find(cut, first_row)) {
            groups[at++] = group - first_group;
            first_group = group;
            first_row = row;
        }
        last = tsi_number_larger(group, last);
        rows[at]++;
    }
    groups[at++] = level.groups - first_group;
    const struct tsi_axis states = tsi_builder_chunks(level.builder, groups, at);
    level.rows = tsi_array_rechunk_axis(level.builder, level.rows, level.axis,
                                        tsi_builder_chunks(level.builder, rows, at));
    return tsi_builder_ok(level.builder, level.rows) ? gather(&level, 1, level.list, states)
                                                     : level.builder->failed;
}

static tess_array *
reduce_levels(struct level level)
{
    struct tsi_builder *builder = level.builder;
    tess_array *x = level.rows;
    const int axis = level.axis;
    struct batches batches;
    level.rows = tsi_array_rechunk_axis(
        builder, x, axis, tsi_chunking_split_axis(builder, &x->grid.axis[axis], INT64_MAX));
    while (tsi_builder_ok(builder, level.rows)) {
        const struct tsi_axis *cut = &level.rows->grid.axis[level.axis];
        const int64_t longest = longest_run(&level);
        if (!find_batches(&level, longest, &batches)) {
            break;
        }
        const int64_t at_once =
            level.is_chained && level.has_states ? LAST_STATES_MAX : TSI_STEP_FANIN;
        const bool is_short = longest <= tsi_number_larger(tsi_axis_chunk_size_max(cut), at_once);
        // Elements are not copied into another cut if their chunks can be reduced as they are.
        const bool shrinks = !level.has_states && batches.chunks == 1 && batches.count > 1 &&
                             batches.total <= cut->size / ELEMENTS_A_STATE;
        const bool is_last_chain = level.is_chained && level.has_states && batches.count == 1;
        if (longest > 0 && is_short && !shrinks && !is_last_chain) {
            return by_runs(level);
        }
        if (batches.count == 1) {
            const struct tsi_axis all = tsi_axis_regular(level.groups, TESS_WHOLE_AXIS);
            return level.has_states ? gather(&level, batches.chunks, level.list, all) : NULL;
        }
        level.rows = gather(&level, batches.chunks, batches.slots,
                            tsi_builder_chunks(builder, batches.sizes, batches.count));
        level.axis = axis + 1;
        level.has_states = true;
        level.list = batches.groups;
    }
    return builder->failed;
}

tess_array *
tsi_group_listed(struct tsi_builder *builder, tess_array *x, int axis, const int64_t *list,
                 int64_t groups, const tsi_group_sweep_parameters *parameters)
{
    return reduce_levels(
        (struct level){builder, x, axis, .list = list, .groups = groups, .parameters = parameters});
}

bool
tsi_group_is_large(const tess_array *x, int axis, int axes, int64_t groups)
{
    enum { CHUNKS_MIN = 8, STATES_PART = 32 };
    const struct tsi_grid others = tsi_chunking_part(&x->grid, ~tsi_chunking_axes(axis, axes));
    const int64_t states = (int64_t)(x->session->chunk_bytes / sizeof(uint64_t)) / STATES_PART;
    return !tsi_array_is_in_memory(x) && tsi_grid_chunk_elements_max(&others) > states / groups &&
           tsi_node_count(x) / CHUNKS_MIN > tsi_chunking_room(x);
}

// Sorting does not help if a chunk has most of the groups, and it would change the indices of
// extremes.
static bool
is_worth_sorting(const struct level *level)
{
    const tess_array *x = level->rows;
    const int statistic = level->parameters->statistic;
    const struct tsi_axis *cut = &x->grid.axis[level->axis];
    const int64_t row = tsi_grid_chunk_elements_max(&x->grid) / tsi_axis_chunk_size_max(cut);
    const int64_t words = level->groups * tsi_group_planes(statistic, level->parameters->dtype);
    if (row <= 2 * (int64_t)(x->session->chunk_bytes / sizeof(uint64_t)) / words ||
        statistic == TESS_STATISTIC_ARGMIN || statistic == TESS_STATISTIC_ARGMAX ||
        longest_run(level) > 0) {
        return false;
    }
    int64_t changes = 0;
    for (int64_t i = 1; i < cut->size; i++) {
        changes += level->list[i] != level->list[i - 1];
    }
    // After sorting, the rows that are tied to each run of a group wait for the next group. Without
    // it, long runs need a few states of all groups.
    enum { STATE_SETS = 4 };
    const int64_t runs = changes / level->groups;
    const double waiting_bytes = (double)runs * (double)tess_dtype_bytes(x->dtype) *
                                 (double)tsi_group_tied_rows(level->builder, x, level->axis);
    const bool holds_more = cut->size / THIN_ROWS > changes &&
                            waiting_bytes > (double)(STATE_SETS * words) * sizeof(uint64_t);
    return changes / cut->count <= level->groups / 2 && !holds_more;
}

// Sorts the rows by their groups, unless that needs a shuffle. Returns whether it did.
static bool
sort_rows(struct level *level)
{
    const int64_t size = level->rows->grid.axis[level->axis].size;
    const int64_t *list = level->list;
    int64_t *labels = tsi_builder_alloc(level->builder, size, sizeof *labels);
    int64_t count = 0;
    for (int64_t i = 0; i < size && labels != NULL; i++) {
        labels[i] = list[i] >= 0 ? list[i] : level->groups;
        count += list[i] >= 0;
    }
    const int64_t *order = labels != NULL ? tsi_points_order(level->builder, labels, size) : NULL;
    tess_array *rows = order != NULL
                           ? tsi_runs_take(level->builder, level->rows, order, count, level->axis)
                           : NULL;
    if (rows == NULL || !tsi_builder_ok(level->builder, rows)) {
        return false;
    }
    for (int64_t i = 0; i < count; i++) {
        labels[i] = list[order[i]];
    }
    level->rows = rows;
    level->list = labels;
    return true;
}

tess_array *
tsi_group_streamed(struct tsi_builder *builder, tess_array *x, int axis, const int64_t *list,
                   int64_t groups, const tsi_group_sweep_parameters *parameters)
{
    struct level level = {
        builder, x, axis, .list = list, .groups = groups, .parameters = parameters};
    const bool is_sorted = is_worth_sorting(&level) && sort_rows(&level);
    level.is_chained = tsi_group_is_large(x, axis, 1, longest_run(&level) > 0 ? 1 : groups);
    level.is_tiled = tsi_grid_chunk_count(&x->grid) > x->grid.axis[axis].count &&
                     tsi_node_count(x) / LARGE_CHUNKS > tsi_chunking_room(x);
    return is_sorted || level.is_chained || level.is_tiled ? reduce_levels(level) : builder->failed;
}
