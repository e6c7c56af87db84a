// SPDX-License-Identifier: Apache-2.0
//
// Consecutive files with the same chunks and codecs form a *run*, which has one table. The runs are
// concatenated. While a run grows, its chunks are numbered as if the axis of the stack came first.

#include "engine/ops/io/table_stack.h"

#include <string.h>

#include "engine/base/number.h"
#include "engine/ops/io/each_file.h"
#include "engine/ops/io/store.h"
#include "engine/storage/dataset.h"

// The metadata of so many files is held at a time.
enum { BATCH_COUNT = 256 };

struct file {
    const char *location;
    tess_dataset *dataset;
    struct tsi_entry *entry;
};

struct stack {
    tess_session *session;
    int axis;
    bool has_new_axis;
    struct file run; // the first file of the run, whose layout grows
    struct tsi_chunk_table table;
    TSI_VEC(tess_array *) parts;
    struct tsi_error error;
};

static void
close_file(struct file *file)
{
    tess_entry_free((tess_entry *)file->entry);
    tess_dataset_close(file->dataset);
    *file = (struct file){0};
}

static tess_status
open_file(void *files, int64_t index, struct tsi_error *error)
{
    struct file *file = (struct file *)files + index;
    file->dataset = tsi_calloc(1, sizeof *file->dataset);
    if (file->dataset == NULL) {
        return tsi_entry_no_memory(error);
    }
    tess_status status =
        tsi_dataset_open(file->dataset, file->location, &(tess_open_options){0}, error);
    status =
        status == TESS_OK ? tsi_dataset_describe(file->dataset, "", &file->entry, error) : status;
    if (status != TESS_OK) {
        return status;
    }
    if (file->entry->refusal.status != TESS_OK) {
        tsi_error_prefix(&file->entry->refusal, "%s", file->dataset->path);
        return tsi_error_copy(error, &file->entry->refusal);
    }
    return file->entry->has_table && file->dataset->references == NULL
               ? TESS_OK
               : tsi_error_set(error, TESS_EFORMAT, "%s is not a TIFF file whose pages are alike",
                               file->dataset->path);
}

// Gives a layout in C order the axis of the stack.
static tess_status
place_axis(struct stack *stack, struct tsi_layout *layout)
{
    const int ndim = layout->shape.ndim + stack->has_new_axis;
    if (stack->axis < -ndim || stack->axis >= ndim) {
        return tsi_error_set(&stack->error, TESS_EAXIS, "a stack of %d axes has no axis %d", ndim,
                             stack->axis);
    }
    stack->axis += stack->axis < 0 ? ndim : 0;
    for (int a = ndim - 1; a >= stack->axis && stack->has_new_axis; a--) {
        layout->shape.size[a] = a > stack->axis ? layout->shape.size[a - 1] : 1;
        layout->chunk[a] = a > stack->axis ? layout->chunk[a - 1] : 1;
        layout->order[a] = a;
    }
    layout->shape.ndim = ndim;
    return tsi_layout_measure(layout, &stack->error);
}

static tess_status
check_fit(struct stack *stack, const struct tsi_entry *entry)
{
    const struct tsi_layout *run = &stack->run.entry->layout;
    const struct tsi_layout *layout = &entry->layout;
    if (layout->dtype != run->dtype) {
        return tsi_error_set(&stack->error, TESS_EDTYPE, "%s has %s, the files before it %s",
                             layout->location.path, tess_dtype_name(layout->dtype),
                             tess_dtype_name(run->dtype));
    }
    bool fits = layout->shape.ndim == run->shape.ndim;
    for (int a = 0; a < run->shape.ndim; a++) {
        fits &= a == stack->axis || layout->shape.size[a] == run->shape.size[a];
    }
    char shape[TSI_SHAPE_TEXT_MAX];
    return fits ? TESS_OK
                : tsi_error_set(
                      &stack->error, TESS_ESHAPE,
                      "%s has the shape %s, which does not fit the files before it",
                      layout->location.path,
                      tsi_text_shape(shape, entry->told.shape.ndim, entry->told.shape.size));
}

static bool
can_continue(const struct tsi_layout *run, const struct tsi_layout *layout, int axis)
{
    return run->shape.size[axis] % run->chunk[axis] == 0 &&
           run->location.backend == layout->location.backend &&
           memcmp(run->chunk, layout->chunk, sizeof run->chunk) == 0 &&
           memcmp(run->fill, layout->fill, sizeof run->fill) == 0 &&
           tsi_codecs_are_equal(&run->codecs, &layout->codecs);
}

// Renumbers the rows from C order to the order in which `axis` comes first, or back.
static void
renumber(struct tsi_chunk_table *table, const struct tsi_layout *layout, int axis, bool is_back)
{
    const int64_t along = tsi_layout_object_count(layout, axis);
    int64_t before = 1;
    for (int a = 0; a < axis; a++) {
        before *= tsi_layout_object_count(layout, a);
    }
    const int64_t after = tsi_chunk_table_count(layout) / along / before;
    const int64_t slow = is_back ? along : before;
    const int64_t fast = is_back ? before : along;
    for (size_t i = 0; i < table->rows.count && before > 1; i++) {
        int64_t *chunk = &table->rows.items[i].chunk;
        const int64_t outer = *chunk / after;
        *chunk = (outer % fast * slow + outer / fast) * after + *chunk % after;
    }
}

static tess_status
end_run(struct stack *stack, tess_chunks chunks)
{
    const struct tsi_layout *layout = &stack->run.entry->layout;
    renumber(&stack->table, layout, stack->axis, true);
    tess_array *part = tsi_store_read_table(stack->session, layout, &stack->table, chunks);
    tsi_chunk_table_fini(&stack->table);
    stack->table = (struct tsi_chunk_table){0};
    close_file(&stack->run);
    return tsi_vec_push(&stack->parts, part) ? TESS_OK : tsi_entry_no_memory(&stack->error);
}

// Takes the file over if it begins a run.
static tess_status
extend_run(struct stack *stack, struct file *file)
{
    struct tsi_entry *entry = file->entry;
    int64_t first = 0;
    if (stack->run.entry == NULL) {
        stack->run = *file;
        *file = (struct file){0};
    } else {
        first = tsi_chunk_table_count(&stack->run.entry->layout);
        stack->run.entry->layout.shape.size[stack->axis] += entry->layout.shape.size[stack->axis];
    }
    renumber(&entry->table, &entry->layout, stack->axis, false);
    tess_status status = TESS_OK;
    for (size_t i = 0; i < entry->table.rows.count && status == TESS_OK; i++) {
        struct tsi_chunk_table_row row = entry->table.rows.items[i];
        row.chunk += first;
        status = tsi_chunk_table_add_copy(&stack->table, &entry->table, row, &stack->error);
    }
    return status;
}

static tess_status
add_file(struct stack *stack, struct file *file)
{
    tess_status status = place_axis(stack, &file->entry->layout);
    if (status == TESS_OK && stack->run.entry != NULL) {
        status = check_fit(stack, file->entry);
        if (status == TESS_OK &&
            !can_continue(&stack->run.entry->layout, &file->entry->layout, stack->axis)) {
            status = end_run(stack, (tess_chunks){0});
        }
    }
    return status == TESS_OK ? extend_run(stack, file) : status;
}

static tess_status
add_batch(struct stack *stack, const char *const *locations, int64_t count)
{
    struct file files[BATCH_COUNT] = {0};
    for (int64_t i = 0; i < count; i++) {
        files[i].location = locations[i];
    }
    const bool is_remote = locations[0] != NULL && strstr(locations[0], "://") != NULL;
    tsi_store_watch(stack->session);
    tess_status status = (is_remote ? tsi_each_file_on_server : tsi_each_file)(
        stack->session, count, open_file, files, &stack->error);
    tsi_store_watch(NULL);
    for (int64_t i = 0; i < count; i++) {
        status = status == TESS_OK ? add_file(stack, &files[i]) : status;
        close_file(&files[i]);
    }
    return status;
}

static tess_array *
join_runs(const struct stack *stack, tess_chunks chunks)
{
    if (stack->parts.count == 1) {
        return stack->parts.items[0];
    }
    tess_array *joined = tess_concatenate(stack->parts.items, (int)stack->parts.count, stack->axis);
    return chunks.ndim == 0 ? joined : tess_rechunk(joined, chunks);
}

tess_array *
tsi_table_stack_open(tess_session *session, const char *const *locations, int64_t count, int axis,
                     bool has_new_axis, tess_chunks chunks)
{
    struct stack stack = {session, axis, .has_new_axis = has_new_axis};
    tess_status status = TESS_OK;
    for (int64_t i = 0; i < count && status == TESS_OK; i += BATCH_COUNT) {
        status = add_batch(&stack, locations + i, tsi_number_smaller(count - i, BATCH_COUNT));
    }
    if (status == TESS_OK) {
        status = end_run(&stack, stack.parts.count == 0 ? chunks : (tess_chunks){0});
    }
    tess_array *x = status == TESS_OK ? join_runs(&stack, chunks)
                                      : tsi_store_fail(session, status, &stack.error);
    close_file(&stack.run);
    tsi_chunk_table_fini(&stack.table);
    tsi_vec_fini(&stack.parts);
    return x;
}
