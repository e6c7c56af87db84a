// SPDX-License-Identifier: Apache-2.0
//
// Moves slices and rechunks into the calls that read stores (engine/base/excerpt.h).
//
// A task may read many of a store's chunks, to have their requests under way together. A slice is
// therefore moved into the call that reads, and past a few element-wise operations such as masks
// and scales. Where that saves little, a call with several slices stays, and they share it.
// Slices that need the same stored bytes move together (read_groups.h).
//
// A rechunk from maps to series is moved there too, as far as the grain allows. A series then needs
// one band of each map instead of the whole array, and what fits the memory is not spilled.

#include <math.h>
#include <string.h>

#include "engine/base/excerpt.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/graph/calls/describe.h"
#include "engine/graph/constructors/view.h"
#include "engine/optimize/read_groups.h"
#include "engine/optimize/rewrite.h"

// Nodes that are looked at for one slice.
#define VISITS_MAX 40
// A slice that needs more than this of what its tasks read shares them, as in x[1:] − x[:-1].
#define SHARE_MAX 0.9
// A call is cut anew if the view's chunks are so many times longer on an axis, and if a grain is
// worth a read of its own. Its chunks then grow up to the size of automatic ones.
#define LONGER_TIMES 4
#define GRAIN_BYTES_MIN tsi_threshold(64 << 10)
#define CHUNK_BYTES_MAX tsi_threshold(16 << 20)
// The chunks that a group of slices shares.
#define SHARED_BYTES tsi_threshold(4 << 20)
// A group that needs at most this of the elements in its grains is thin.
#define THIN_SHARE 0.25
#define FILE_BYTES_MIN tsi_threshold(4 << 20)
#define PAGE_BYTES 4096

struct reading {
    int ndim;
    struct tsi_read_box box; // what is read
    bool is_part;
    bool has_own_call; // even if that saves no reads, since it need not copy the rest
    int visits;
    bool saves;
    int64_t grain[TESS_NDIM_MAX]; // that all calls have; −1: none; 0: no call was seen
    int64_t grain_bytes;
    struct tsi_grid grid;
    struct tsi_rewrite *rewrite;
    struct tsi_call_words *words; // of the call that was looked at last
};

// The excerpt that the call `x` makes, or NULL.
static const struct tsi_excerpt_axis *
excerpt_of(struct reading *reading, const struct tess_array *x)
{
    const char *function = tsi_call_words_function(x);
    const bool reads = x->operand_count == x->call.input_count &&
                       strncmp(function, TSI_EXCERPT_PREFIX, strlen(TSI_EXCERPT_PREFIX)) == 0;
    reading->words = reads ? tsi_rewrite_read_call(reading->rewrite, x, function) : NULL;
    if (reading->words == NULL) {
        return NULL;
    }
    const struct tsi_call *call = &reading->words->call;
    bool is_excerpt = call->arguments.integer_count >= TSI_EXCERPT_INTEGERS(call->loop.ndim);
    const struct tsi_excerpt_axis *excerpt =
        is_excerpt ? (const struct tsi_excerpt_axis *)(call->arguments.integers + 1) : NULL;
    // A user may name the function too, with any arguments and inputs.
    for (int i = 0; i < call->input_count && is_excerpt; i++) {
        is_excerpt = call->inputs[i].array->grid.ndim == 1 && call->inputs[i].axis[0].axis < 0;
    }
    for (int a = 0; a < call->loop.ndim && is_excerpt; a++) {
        is_excerpt = a < x->grid.ndim && tsi_excerpt_is_valid(&excerpt[a], x->grid.axis[a].size);
    }
    return is_excerpt ? excerpt : NULL;
}

// What is read for the slice, as a share of what is read for the chunks of `x` that it touches.
static double
share_read(const struct reading *reading, const struct tess_array *x,
           const struct tsi_excerpt_axis *excerpt)
{
    double share = 1;
    for (int a = 0; a < reading->words->call.loop.ndim; a++) {
        const struct tsi_axis *axis = &x->grid.axis[a];
        const int64_t count = reading->box.count[a];
        const int64_t last = reading->box.start[a] + (count - 1) * reading->box.step[a];
        const int64_t from = tsi_axis_find(axis, reading->box.start[a]);
        const int64_t to = tsi_axis_find(axis, last) + 1;
        const int64_t low = tsi_axis_start(axis, from);
        const int64_t high = tsi_axis_start(axis, to);
        const double touched = count < to - from ? (double)count / (double)(to - from) : 1;
        share *= tsi_excerpt_count_grains(&excerpt[a], reading->box.start[a], last, count) /
                 (touched * tsi_excerpt_count_grains(&excerpt[a], low, high - 1, high - low));
    }
    return share;
}

static void
note_grain(struct reading *reading, const struct tess_array *x,
           const struct tsi_excerpt_axis *excerpt)
{
    reading->grain_bytes = (int64_t)tess_dtype_bytes(x->dtype);
    for (int a = 0; a < reading->words->call.loop.ndim; a++) {
        const int64_t grain = excerpt[a].grain;
        const bool is_common = excerpt[a].step == 1 && excerpt[a].start % grain == 0 &&
                               (reading->grain[a] == 0 || reading->grain[a] == grain);
        reading->grain[a] = is_common ? grain : -1;
        reading->grain_bytes = tsi_saturate_multiply_i64(reading->grain_bytes, grain);
    }
}

static bool
can_push(struct reading *reading, const struct tess_array *x)
{
    if (x->kept || ++reading->visits > VISITS_MAX) {
        return false;
    }
    if (x->kind == TSI_NODE_CALL) {
        const struct tsi_excerpt_axis *excerpt = excerpt_of(reading, x);
        if (excerpt == NULL) {
            return false;
        }
        reading->saves |= share_read(reading, x, excerpt) <= SHARE_MAX;
        note_grain(reading, x, excerpt);
        // The two parts of a complex number are read together.
        return reading->words->call.loop.ndim == reading->ndim ||
               reading->box.count[reading->ndim - 1] == 2;
    }
    bool can = x->kind == TSI_NODE_CONST || x->kind == TSI_NODE_MAP || x->kind == TSI_NODE_CAST;
    for (int i = 0; i < x->operand_count && can; i++) {
        can = can_push(reading, x->operand[i]);
    }
    return can;
}

static struct tess_array *
push_into_call(struct reading *reading, const struct tess_array *x)
{
    struct tsi_call *call = &reading->words->call;
    tsi_call_words_take(x, reading->words);
    const size_t count = call->arguments.integer_count;
    int64_t *integers = tsi_rewrite_alloc(reading->rewrite, count, sizeof *integers);
    if (integers == NULL) {
        return NULL;
    }
    call->arguments.integers = memcpy(integers, call->arguments.integers, count * sizeof *integers);
    struct tsi_excerpt_axis *excerpt = (struct tsi_excerpt_axis *)(integers + 1);
    for (int a = 0; a < call->loop.ndim; a++) {
        excerpt[a].start += excerpt[a].step * reading->box.start[a];
        excerpt[a].step *= reading->box.step[a];
        call->loop.axis[a] = reading->grid.axis[a];
    }
    reading->words->results[0].grid = call->loop;
    tsi_describe_widen_workspace(call); // a task may now read more stored chunks
    return tsi_rewrite_call(reading->rewrite, x, call, NULL);
}

static struct tess_array *
push_down(struct reading *reading, const struct tess_array *x)
{
    if (x->kind == TSI_NODE_CALL) {
        return push_into_call(reading, x);
    }
    struct tess_array *operands[TSI_NODE_OPERANDS_MAX];
    for (int i = 0; i < x->operand_count; i++) {
        operands[i] = push_down(reading, x->operand[i]);
    }
    return tsi_rewrite_copy(reading->rewrite, x, &reading->grid, operands);
}

// Whether the view shows some elements.
static bool
find_seen(struct reading *reading, const struct tess_array *x, const struct tsi_node_view *view,
          const struct tsi_grid *grid)
{
    for (int a = 0; a < x->grid.ndim; a++) {
        const int64_t count = view->axis[a] >= 0 ? grid->axis[view->axis[a]].size : 1;
        const int64_t stride = view->stride[a];
        if (count == 0 || stride == 0 || x->grid.axis[a].size == 0) {
            return false;
        }
        reading->box.count[a] = count;
        reading->box.step[a] = stride < 0 ? -stride : stride;
        reading->box.start[a] = view->offset[a] + (stride < 0 ? (count - 1) * stride : 0);
        reading->is_part |= count < x->grid.axis[a].size;
    }
    return true;
}

// The axis of `x` on which the view's chunks are much longer, or −1.
static int
longer_axis(const struct tess_array *x, const struct tsi_node_view *view,
            const struct tsi_grid *grid)
{
    for (int a = 0; a < x->grid.ndim; a++) {
        if (view->axis[a] >= 0 &&
            tsi_axis_chunk_size_max(&grid->axis[view->axis[a]]) / LONGER_TIMES >=
                tsi_axis_chunk_size_max(&x->grid.axis[a])) {
            return a;
        }
    }
    return -1;
}

// For a view of all of `x`: finds a cut of whole grains that is nearer to the view's, if there is
// one.
static bool
find_bands(struct reading *reading, const struct tess_array *x, const struct tsi_node_view *view,
           const struct tsi_grid *grid)
{
    const int longer = longer_axis(x, view, grid);
    if (longer < 0 || !can_push(reading, x) || reading->grain_bytes < GRAIN_BYTES_MIN) {
        return false;
    }
    bool is_finer = false;
    reading->grid = x->grid;
    for (int a = 0; a < x->grid.ndim; a++) {
        const int64_t grain = reading->grain[a];
        const int64_t half = tsi_axis_chunk_size_max(&x->grid.axis[a]) / 2;
        const int64_t wanted =
            view->axis[a] >= 0 ? tsi_axis_chunk_size_max(&grid->axis[view->axis[a]]) : 1;
        if (grain > 0 && (wanted - 1) / grain < half / grain) {
            reading->grid.axis[a] =
                tsi_axis_regular(reading->box.count[a], ((wanted - 1) / grain + 1) * grain);
            is_finer = true;
        }
    }
    const int64_t step = tsi_axis_chunk_size_max(&x->grid.axis[longer]);
    const int64_t times =
        tsi_number_smaller(CHUNK_BYTES_MAX / (int64_t)tess_dtype_bytes(x->dtype) /
                               tsi_grid_chunk_elements_max(&reading->grid),
                           tsi_axis_chunk_size_max(&grid->axis[view->axis[longer]]) / step);
    if (times > 1 && reading->grain[longer] > 0) {
        reading->grid.axis[longer] = tsi_axis_regular(reading->box.count[longer], times * step);
    }
    return is_finer;
}

// For a view of a part of `x`: finds the cut of that part, if it is worth a call of its own.
static bool
find_slice(struct reading *reading, const struct tess_array *x)
{
    const bool does = x->kind == TSI_NODE_FILE ||
                      (can_push(reading, x) && (reading->saves || reading->has_own_call));
    for (int a = 0; a < reading->ndim && does; a++) {
        reading->grid.axis[a] =
            tsi_rewrite_slice_axis(reading->rewrite, &x->grid.axis[a], reading->box.start[a],
                                   reading->box.count[a], reading->box.step[a]);
    }
    return does;
}

// Whether `x` is an NPY file whose pages do not stay mapped from one slice to the next.
static bool
is_large_file(const struct tess_array *x)
{
    return x->kind == TSI_NODE_FILE && !x->kept && x->file.header.data_bytes > FILE_BYTES_MIN;
}

// Sets what `x` is stored in, and returns the number of such axes, or −1. A page is the grain of an
// NPY file.
static int
find_grains(struct reading *reading, const struct tess_array *x, struct tsi_excerpt_axis *excerpt)
{
    if (x->kind != TSI_NODE_FILE) {
        const struct tsi_excerpt_axis *own = excerpt_of(reading, x);
        const int ndim = own != NULL ? reading->words->call.loop.ndim : -1;
        for (int a = 0; a < ndim; a++) {
            excerpt[a] = own[a];
        }
        return ndim;
    }
    int64_t count = PAGE_BYTES / (int64_t)tess_dtype_bytes(x->dtype);
    for (int i = 0; i < x->grid.ndim; i++) {
        const int a = x->file.header.fortran_order ? i : x->grid.ndim - 1 - i;
        const int64_t size = x->grid.axis[a].size;
        excerpt[a] = (struct tsi_excerpt_axis){0, 1, tsi_number_smaller(count, size)};
        count = tsi_number_larger(count / size, 1);
    }
    return x->grid.ndim;
}

// Puts the view at `index` into a group, if it is a slice of a source that has other readers too.
// `groups` has the group of each view, and the list of each source.
static void
group_slice(struct tsi_rewrite *rewrite, struct tsi_read_group ***groups, size_t index)
{
    const struct tess_array *seen = tsi_order_at(rewrite->order, index);
    const struct tess_array *x = seen->operand[0];
    const bool is_file = is_large_file(x);
    if ((x->kind != TSI_NODE_CALL && !is_file) || tsi_order_sole_user(rewrite->order, x) == seen) {
        return;
    }
    struct reading reading = {.ndim = x->grid.ndim, .rewrite = rewrite};
    if (tsi_grid_element_count(&seen->grid) == 0 ||
        !find_seen(&reading, x, &seen->view, &seen->grid) || !reading.is_part ||
        (!is_file && !can_push(&reading, x))) {
        return;
    }
    struct tsi_excerpt_axis excerpt[TESS_NDIM_MAX];
    const int ndim = find_grains(&reading, x, excerpt);
    if (is_file && tsi_read_groups_used_share(&reading.box, excerpt, ndim) > THIN_SHARE) {
        return;
    }
    if (*groups == NULL) {
        *groups = tsi_rewrite_alloc(rewrite, rewrite->order->entries.count, sizeof(void *));
    }
    if (*groups != NULL) {
        (*groups)[index] = tsi_read_groups_add(
            rewrite, &(*groups)[tsi_order_index(rewrite->order, x)], excerpt, ndim, &reading.box);
    }
}

// A group gets a call of its own if that reads less, or if there is little to share: nothing else
// is left, or only other groups, and it needs few of the elements that the call would make.
static void
choose_calls(struct tsi_rewrite *rewrite, const struct tsi_order_entry *call,
             struct tsi_read_group *list)
{
    uint32_t sharers = call->uses;
    uint32_t others = call->uses;
    for (struct tsi_read_group *group = list; group != NULL; group = group->next) {
        struct reading reading = {
            .ndim = call->array->grid.ndim, .box = group->box, .rewrite = rewrite};
        group->has_own_call = can_push(&reading, call->array) && reading.saves;
        sharers -= group->has_own_call ? group->slice_count : 0;
        others -= group->slice_count;
    }
    for (struct tsi_read_group *group = list; group != NULL; group = group->next) {
        const bool is_thin = group->used_share <= THIN_SHARE;
        group->has_own_call |= group->slice_count == sharers || (others == 0 && is_thin);
    }
}

// Returns the groups by index in the order, or NULL if there are none.
static struct tsi_read_group **
find_groups(struct tsi_rewrite *rewrite)
{
    const struct tsi_order_entry *entries = rewrite->order->entries.items;
    struct tsi_read_group **groups = NULL;
    for (size_t i = 0; i < rewrite->order->entries.count && !rewrite->failed; i++) {
        if (entries[i].kind == TSI_HAS(VIEW)) {
            group_slice(rewrite, &groups, i);
        }
    }
    for (size_t i = 0; groups != NULL && i < rewrite->order->entries.count; i++) {
        if (entries[i].kind == TSI_HAS(CALL) && groups[i] != NULL) {
            choose_calls(rewrite, &entries[i], groups[i]);
        }
    }
    return groups;
}

static double
chunk_bytes(const struct tess_array *x, const struct tsi_grid *grid)
{
    return (double)tsi_grid_chunk_elements_max(grid) * (double)tess_dtype_bytes(x->dtype);
}

// Cuts what a group reads into small chunks of whole grains, since its slices may need only a few
// of the elements. Returns whether the chunks have changed.
static bool
cut_finer(struct reading *reading, const struct tess_array *x)
{
    struct tsi_excerpt_axis excerpt[TESS_NDIM_MAX];
    const int ndim = find_grains(reading, x, excerpt);
    bool is_finer = false;
    for (int a = 0; a < ndim; a++) {
        const double share = (double)SHARED_BYTES / chunk_bytes(x, &reading->grid);
        const int64_t size = tsi_axis_chunk_size_max(&reading->grid.axis[a]);
        const int64_t grain = excerpt[a].grain;
        const int64_t wanted = (int64_t)((double)size * fmin(share, 1));
        const int64_t step = tsi_number_larger(wanted / grain, 1) * grain;
        // It costs little to read a small grain twice.
        const bool may_cut = reading->grain_bytes < GRAIN_BYTES_MIN || grain == 1 ||
                             (reading->grain[a] > 0 && reading->box.step[a] == 1 &&
                              reading->box.start[a] % grain == 0);
        if (may_cut && step <= size / 2) {
            reading->grid.axis[a] = tsi_axis_regular(reading->box.count[a], step);
            is_finer = true;
        }
    }
    return is_finer;
}

// Returns the elements of an NPY file that `reading` describes, as an array of their own.
static struct tess_array *
copy_from_file(struct reading *reading, struct tess_array *x)
{
    struct tsi_node_view view = tsi_view_identity(reading->ndim);
    memcpy(view.offset, reading->box.start, sizeof view.offset);
    memcpy(view.stride, reading->box.step, sizeof view.stride);
    return tsi_rewrite_stored(reading->rewrite, x,
                              tsi_rewrite_view(reading->rewrite, x, x, &view, &reading->grid));
}

// Returns the elements of one slice, from what is read for its whole group.
static struct tess_array *
read_with_group(struct reading *reading, const struct tess_array *seen, struct tess_array *x,
                const struct tsi_read_box *hull)
{
    const struct tsi_read_box own = reading->box;
    reading->box = *hull;
    if (!find_slice(reading, x)) {
        return NULL;
    }
    const bool is_finer = cut_finer(reading, x);
    struct tsi_node_view view = tsi_view_identity(reading->ndim);
    struct tsi_grid grid = reading->grid;
    for (int a = 0; a < reading->ndim; a++) {
        view.offset[a] = (own.start[a] - hull->start[a]) / hull->step[a];
        view.stride[a] = own.count[a] > 1 ? own.step[a] / hull->step[a] : 1;
        grid.axis[a] = tsi_rewrite_slice_axis(reading->rewrite, &reading->grid.axis[a],
                                              view.offset[a], own.count[a], view.stride[a]);
    }
    struct tess_array *shared =
        x->kind == TSI_NODE_FILE ? copy_from_file(reading, x) : push_down(reading, x);
    struct tess_array *part = tsi_rewrite_view(reading->rewrite, seen, shared, &view, &grid);
    // Otherwise a task of the view would need many of the small chunks at once.
    return is_finer ? tsi_rewrite_stored(reading->rewrite, seen, part) : part;
}

// Returns the elements of a slice from a call that reads less than that of `x`, or NULL.
static struct tess_array *
read_slice(struct reading *reading, const struct tess_array *seen, struct tess_array *x)
{
    const struct tsi_order *order = reading->rewrite->order;
    struct tsi_read_group *const *groups = reading->rewrite->context;
    const struct tsi_read_group *group =
        groups != NULL ? groups[tsi_order_index(order, seen)] : NULL;
    if (x->kind == TSI_NODE_FILE) {
        return group != NULL && group->slice_count > 1
                   ? read_with_group(reading, seen, x, &group->box)
                   : NULL;
    }
    if (group == NULL) {
        reading->has_own_call =
            x->kind == TSI_NODE_CALL && tsi_order_sole_user(order, seen->operand[0]) == seen;
    } else if (!group->has_own_call) {
        return NULL;
    } else {
        reading->has_own_call = true;
    }
    if (group != NULL && group->slice_count > 1) {
        return read_with_group(reading, seen, x, &group->box);
    }
    return find_slice(reading, x) ? push_down(reading, x) : NULL;
}

static struct tess_array *
read_less(struct tsi_rewrite *rewrite, struct tess_array *seen)
{
    struct tess_array *x =
        seen->kind == TSI_NODE_VIEW ? tsi_rewrite_result(rewrite, seen->operand[0]) : NULL;
    if (x == NULL || (x->kind != TSI_NODE_CALL && x->kind != TSI_NODE_MAP &&
                      x->kind != TSI_NODE_CAST && !is_large_file(x))) {
        return NULL;
    }
    const int ndim = x->grid.ndim;
    const struct tsi_grid *grid = &seen->grid;
    struct tsi_node_view view = seen->view;
    struct reading reading = {.ndim = ndim, .grid = {.ndim = ndim}, .rewrite = rewrite};
    if (tsi_grid_element_count(grid) == 0 || !find_seen(&reading, x, &view, grid)) {
        return NULL;
    }
    struct tess_array *read = reading.is_part                        ? read_slice(&reading, seen, x)
                              : find_bands(&reading, x, &view, grid) ? push_down(&reading, x)
                                                                     : NULL;
    if (read == NULL) {
        return NULL;
    }
    for (int a = 0; a < ndim; a++) {
        view.offset[a] = view.stride[a] < 0 ? read->grid.axis[a].size - 1 : 0;
        view.stride[a] = view.stride[a] < 0 ? -1 : 1;
    }
    return tsi_rewrite_view(rewrite, seen, read, &view, grid);
}

void
tsi_pass_reads(struct tsi_rewrite *rewrite)
{
    rewrite->context = find_groups(rewrite);
    tsi_rewrite_apply_to(rewrite, TSI_HAS(VIEW), read_less);
    rewrite->context = NULL;
}
