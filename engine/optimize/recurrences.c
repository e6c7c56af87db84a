// SPDX-License-Identifier: Apache-2.0
//
// Rewrites loops that assign a few rows of an array in each step, and read a few rows between the
// assignments, such as `a[i] = f(a[i - 1])`. Each step would copy every chunk that it touches.
//
// A *run* is a chain of assignments that are all thin along one axis, and whose intermediate arrays
// are read only by views that are thin along it too. The borders of the assignments divide that
// axis into *strips*. Each strip becomes an array of its own, which an assignment replaces and a
// view reads. The strips are joined once, if anything needs the whole array after the run.

#include <stdlib.h>

#include "engine/base/compare.h"
#include "engine/base/number.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/loops/iteration.h"
#include "engine/optimize/join_calls.h"
#include "engine/optimize/pastes.h"

enum {
    THIN_SHARE = 8,         // a thin slice spans at most one in so many indices of the axis
    READ_STEPS_MIN = 8,     // intermediate arrays of a run that are read
    STRIPS_PER_USE_MAX = 4, // that an assignment or a view of a run touches, on average
    CHUNKS_MAX = 1 << 16,   // along an axis, since their borders are listed
    // Steps on strips are hardly fused, so more of them might exceed the operations of a program.
    STEPS_MAX = 1 << 13,
};

struct span {
    int64_t start;
    int64_t end;
};

// The elements of a strip from one step of the run on.
struct version {
    const struct version *earlier;
    int64_t step;
    struct tess_array *array;
};

struct run {
    struct tess_array *base;
    int axis;
    int64_t step_count;
    int64_t *borders; // rising, from 0 to the size of the axis
    int64_t strip_count;
    const struct version **latest; // for each strip; NULL while it is that of the base
    int64_t credit;                // strips that may still be touched; negative if it does not pay
};

// An assignment.
struct link {
    struct tsi_paste paste;
    const struct tess_array *node;
    struct link *next;   // an assignment to its result
    uint32_t axes;       // along which it is thin
    uint32_t view_axes;  // along which all views of its result are thin
    uint32_t other_uses; // of its result, by anything but views
    bool is_read;        // by a view
    bool is_visited;
    struct run *run;
    int64_t step;
};

static struct link *
link_of(const struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    struct link *const *links = rewrite->context;
    return links[tsi_order_index(rewrite->order, x)];
}

static struct span
span_of_paste(const struct tsi_paste *paste, int axis)
{
    const int64_t start = paste->slice[2 * axis];
    return (struct span){start, start + paste->values->grid.axis[axis].size};
}

static struct span
span_of_view(const struct tess_array *x, int axis)
{
    const int own = x->view.axis[axis];
    const int64_t first = x->view.offset[axis];
    const int64_t last = first + (own >= 0 ? x->grid.axis[own].size - 1 : 0) * x->view.stride[axis];
    return (struct span){tsi_number_smaller(first, last), tsi_number_larger(first, last) + 1};
}

static bool
is_thin(struct span span, const struct tsi_axis *line)
{
    return span.end - span.start <= line->size / THIN_SHARE;
}

static uint32_t
find_paste_axes(const struct link *link)
{
    uint32_t axes = 0;
    for (int a = 0; a < link->paste.ndim; a++) {
        const struct tsi_axis *line = &link->node->grid.axis[a];
        const int64_t start = link->paste.slice[2 * a];
        const int64_t count = link->paste.values->grid.axis[a].size;
        const bool is_span = (count == 1 || link->paste.slice[2 * a + 1] == 1) && start >= 0 &&
                             start <= line->size - count;
        axes |= (uint32_t)(is_span && is_thin(span_of_paste(&link->paste, a), line)) << a;
    }
    return axes;
}

static uint32_t
find_view_axes(const struct tess_array *x)
{
    const struct tsi_grid *grid = &x->operand[0]->grid;
    uint32_t axes = 0;
    for (int a = 0; a < grid->ndim && tsi_node_count(x) > 0; a++) {
        axes |= (uint32_t)is_thin(span_of_view(x, a), &grid->axis[a]) << a;
    }
    return axes;
}

static struct link *
make_link(struct tsi_rewrite *rewrite, const struct tsi_order_entry *entry)
{
    struct link draft = {.node = entry->array, .view_axes = UINT32_MAX, .other_uses = entry->uses};
    draft.axes = tsi_paste_read(rewrite, draft.node, &draft.paste) ? find_paste_axes(&draft) : 0;
    struct link *link = draft.axes != 0 ? tsi_rewrite_alloc(rewrite, 1, sizeof *link) : NULL;
    if (link != NULL) {
        *link = draft;
        struct link *before = link_of(rewrite, draft.node->operand[0]);
        if (before != NULL) {
            before->next = link;
        }
    }
    return link;
}

// Lists the thin assignments, and returns the number of views of their results.
static int64_t
find_links(struct tsi_rewrite *rewrite, struct link **links)
{
    int64_t view_count = 0;
    for (size_t i = 0; i < rewrite->order->entries.count; i++) {
        const struct tsi_order_entry *entry = &rewrite->order->entries.items[i];
        links[i] = entry->kind == TSI_HAS(CALL) ? make_link(rewrite, entry) : NULL;
        struct link *read =
            entry->kind == TSI_HAS(VIEW) ? link_of(rewrite, entry->array->operand[0]) : NULL;
        if (read != NULL) {
            read->view_axes &= find_view_axes(entry->array);
            read->other_uses--;
            read->is_read = true;
            view_count++;
        }
    }
    return view_count;
}

// Of `axes`, the one along which the assignment `link` is thinnest; −1 if none can be divided.
static int
choose_axis(const struct link *link, uint32_t axes)
{
    int best = -1;
    int64_t most = 0;
    for (int a = 0; a < link->node->grid.ndim; a++) {
        const struct tsi_axis *line = &link->node->grid.axis[a];
        const int64_t strips = line->size / link->paste.values->grid.axis[a].size;
        if (line->count > CHUNKS_MAX || tsi_axis_chunk_size_min(line) == 0) {
            return -1;
        }
        if ((axes >> a & 1) != 0 && strips > most) {
            best = a;
            most = strips;
        }
    }
    return best;
}

// The strip that has `index`.
static int64_t
find_strip(const struct run *run, int64_t index)
{
    int64_t low = 0;
    for (int64_t high = run->strip_count; high - low > 1;) {
        const int64_t middle = low + (high - low) / 2;
        *(run->borders[middle] <= index ? &low : &high) = middle;
    }
    return low;
}

static int64_t
count_strips(const struct run *run, struct span span)
{
    return find_strip(run, span.end - 1) - find_strip(run, span.start) + 1;
}

static void
find_strips(struct run *run, const struct link *first)
{
    size_t count = 2;
    run->borders[1] = run->base->grid.axis[run->axis].size;
    for (const struct link *link = first; link != NULL && link->run == run; link = link->next) {
        const struct span span = span_of_paste(&link->paste, run->axis);
        run->borders[count++] = span.start;
        run->borders[count++] = span.end;
    }
    qsort(run->borders, count, sizeof *run->borders, tsi_compare_i64);
    for (size_t i = 1; i < count; i++) {
        run->strip_count += run->borders[i] != run->borders[run->strip_count];
        run->borders[run->strip_count] = run->borders[i];
    }
    for (const struct link *link = first; link != NULL && link->run == run; link = link->next) {
        run->credit +=
            STRIPS_PER_USE_MAX - count_strips(run, span_of_paste(&link->paste, run->axis));
    }
}

// Makes a run of the longest chain from `first` on, if it is worth it. Returns its steps, or 0.
static int64_t
find_run(struct tsi_rewrite *rewrite, struct link *first)
{
    uint32_t axes = first->axes;
    int64_t count = 1;
    int64_t read_count = 0;
    for (struct link *link = first; link->next != NULL && link->other_uses == 1 &&
                                    (axes & link->view_axes & link->next->axes) != 0;
         link = link->next, count++) {
        axes &= link->view_axes & link->next->axes;
        read_count += link->is_read;
        link->next->is_visited = true;
    }
    const int axis = read_count >= READ_STEPS_MIN ? choose_axis(first, axes) : -1;
    if (axis < 0) {
        return 0;
    }
    struct run *run = tsi_rewrite_alloc(rewrite, 1, sizeof *run);
    int64_t *borders = tsi_rewrite_alloc(rewrite, 2 * (size_t)count + 2, sizeof *borders);
    const struct version **latest =
        tsi_rewrite_alloc(rewrite, 2 * (size_t)count + 1, sizeof(struct version *));
    if (rewrite->failed) {
        return 0;
    }
    *run = (struct run){first->node->operand[0], axis, count, borders, .latest = latest};
    struct link *link = first;
    for (int64_t step = 0; step < count; step++, link = link->next) {
        link->run = run;
        link->step = step;
    }
    find_strips(run, first);
    return count;
}

// The assignment of a run whose result `x` reads by strips; NULL if `x` is no such view.
static const struct link *
find_read(const struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    const struct link *link = x->kind == TSI_NODE_VIEW ? link_of(rewrite, x->operand[0]) : NULL;
    return link != NULL && link->run != NULL && (find_view_axes(x) >> link->run->axis & 1) != 0
               ? link
               : NULL;
}

// Returns whether there are runs.
static bool
find_runs(struct tsi_rewrite *rewrite, struct link *const *links)
{
    const struct tsi_order *order = rewrite->order;
    int64_t steps = 0;
    for (size_t i = 0; i < order->entries.count; i++) {
        steps += links[i] != NULL && !links[i]->is_visited ? find_run(rewrite, links[i]) : 0;
    }
    for (size_t i = 0; i < order->entries.count && steps > 0; i++) {
        const struct tsi_order_entry *entry = &order->entries.items[i];
        const struct link *link = entry->kind != 0 ? find_read(rewrite, entry->array) : NULL;
        if (link != NULL) {
            link->run->credit +=
                STRIPS_PER_USE_MAX -
                count_strips(link->run, span_of_view(entry->array, link->run->axis));
        }
    }
    return steps > 0 && steps <= STEPS_MAX;
}

// The part `span` of the run's array, chunked as there. It is taken of `x`, which begins at
// `first`.
static struct tess_array *
take_span(struct tsi_rewrite *rewrite, const struct link *link, struct tess_array *x, int64_t first,
          struct span span)
{
    const int axis = link->run->axis;
    const struct tsi_axis cut = tsi_rewrite_slice_axis(rewrite, &link->node->grid.axis[axis],
                                                       span.start, span.end - span.start, 1);
    return tsi_rewrite_run(rewrite, link->node, x, axis, span.start - first, &cut);
}

// The part of `strip` within `span` after the step of `link`.
static struct tess_array *
read_strip(struct tsi_rewrite *rewrite, const struct link *link, int64_t strip, struct span span)
{
    const struct run *run = link->run;
    const struct version *version = run->latest[strip];
    while (version != NULL && version->step > link->step) {
        version = version->earlier;
    }
    span.start = tsi_number_larger(span.start, run->borders[strip]);
    span.end = tsi_number_smaller(span.end, run->borders[strip + 1]);
    return version != NULL
               ? take_span(rewrite, link, version->array, run->borders[strip], span)
               : take_span(rewrite, link, tsi_rewrite_result(rewrite, run->base), 0, span);
}

// The part `span` of the array after the step of `link`, in any chunks along the axis.
static struct tess_array *
read_span(struct tsi_rewrite *rewrite, const struct link *link, struct span span)
{
    const int64_t first = find_strip(link->run, span.start);
    const int64_t count = count_strips(link->run, span);
    if (count == 1) {
        return read_strip(rewrite, link, first, span);
    }
    struct tess_array **parts =
        tsi_rewrite_alloc(rewrite, (size_t)count, sizeof(struct tess_array *));
    for (int64_t i = 0; i < count && !rewrite->failed; i++) {
        parts[i] = read_strip(rewrite, link, first + i, span);
    }
    return tsi_join_calls_slices(rewrite, link->node, parts, count, link->run->axis, span.start);
}

// What `strip` is after the assignment `link`, which covers it along the axis.
static struct tess_array *
assign_strip(struct tsi_rewrite *rewrite, const struct link *link, int64_t strip)
{
    const struct run *run = link->run;
    const struct span span = {run->borders[strip], run->borders[strip + 1]};
    const struct tsi_grid *grid = &link->node->grid;
    struct tess_array *values =
        take_span(rewrite, link, tsi_rewrite_result(rewrite, link->paste.values),
                  link->paste.slice[2 * run->axis], span);
    bool covers = true;
    for (int a = 0; a < grid->ndim && values != NULL; a++) {
        covers =
            covers && (a == run->axis || tsi_axis_equal(&values->grid.axis[a], &grid->axis[a]));
    }
    if (covers) {
        return tsi_rewrite_stored(rewrite, link->node, values);
    }
    struct tess_array *old = read_strip(rewrite, link, strip, span);
    if (old == NULL) {
        return NULL;
    }
    int64_t slice[2 * TESS_NDIM_MAX];
    tsi_paste_slice(&link->paste, grid->ndim, slice);
    slice[2 * run->axis] = 0;
    slice[2 * run->axis + 1] = 1;
    const struct tsi_call_input inputs[] = {tsi_call_chunks(old), tsi_call_chunks(values)};
    return tsi_paste_make(rewrite, link->node, &old->grid, inputs, 2, slice);
}

// Applies the assignment `x` to its strips. An intermediate array stays as it is, and unused.
static struct tess_array *
rewrite_assignment(struct tsi_rewrite *rewrite, const struct link *link, struct tess_array *x)
{
    struct run *run = link->run;
    const struct span span = span_of_paste(&link->paste, run->axis);
    for (int64_t strip = find_strip(run, span.start); run->borders[strip] < span.end; strip++) {
        struct tess_array *array = assign_strip(rewrite, link, strip);
        struct version *version = tsi_rewrite_alloc(rewrite, 1, sizeof *version);
        if (version == NULL) {
            return NULL;
        }
        *version = (struct version){run->latest[strip], link->step, array};
        run->latest[strip] = version;
    }
    if (link->step < run->step_count - 1) {
        return x;
    }
    const struct tsi_node_view view = tsi_view_identity(x->grid.ndim);
    const struct span all = {0, x->grid.axis[run->axis].size};
    return tsi_rewrite_view(rewrite, x, read_span(rewrite, link, all), &view, &x->grid);
}

// If the pass `views` merged a row that the first step reads, it would have to copy all later
// steps. Slices of calls are left, because the sources among them are narrowed before that pass.
static struct tess_array *
merge_thin_view(struct tsi_rewrite *rewrite, const struct tess_array *x)
{
    struct tess_array *operand = tsi_rewrite_result(rewrite, x->operand[0]);
    return operand->kind == TSI_NODE_VIEW && tsi_iteration_base(operand)->kind != TSI_NODE_CALL &&
                   find_view_axes(x) != 0
               ? tsi_rewrite_view(rewrite, x, operand, &x->view, &x->grid)
               : NULL;
}

static struct tess_array *
rewrite_node(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    const struct link *link =
        x->kind == TSI_NODE_CALL ? link_of(rewrite, x) : find_read(rewrite, x);
    if (link == NULL || link->run == NULL || link->run->credit < 0) {
        return x->kind == TSI_NODE_VIEW ? merge_thin_view(rewrite, x) : NULL;
    }
    if (x->kind == TSI_NODE_CALL) {
        return rewrite_assignment(rewrite, link, x);
    }
    const struct span span = span_of_view(x, link->run->axis);
    if (count_strips(link->run, span) == 1 &&
        link->run->latest[find_strip(link->run, span.start)] == NULL) {
        return tsi_rewrite_view(rewrite, x, tsi_rewrite_result(rewrite, link->run->base), &x->view,
                                &x->grid);
    }
    struct tsi_node_view view = x->view;
    view.offset[link->run->axis] -= span.start;
    return tsi_rewrite_view(rewrite, x, read_span(rewrite, link, span), &view, &x->grid);
}

void
tsi_pass_recurrences(struct tsi_rewrite *rewrite)
{
    const size_t count = rewrite->order->entries.count;
    struct link **links = count > 2 * (size_t)READ_STEPS_MIN
                              ? tsi_rewrite_alloc(rewrite, count, sizeof(struct link *))
                              : NULL;
    rewrite->context = links;
    if (links != NULL && find_links(rewrite, links) >= READ_STEPS_MIN &&
        find_runs(rewrite, links)) {
        tsi_rewrite_apply_to(rewrite, TSI_HAS(CALL) | TSI_HAS(VIEW), rewrite_node);
    }
}
