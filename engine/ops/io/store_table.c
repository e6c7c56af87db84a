// SPDX-License-Identifier: Apache-2.0
//
// The array of a table of chunks. A large table is divided along one axis into a bounded number of
// sections. Each is the input of one call, and the calls are concatenated. The plan therefore does
// not grow with the table, and a slice needs only its own sections.

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/base/shared_fs.h"
#include "engine/graph/lifetime/lent.h"
#include "engine/ops/io/store.h"
#include "engine/storage/table/section.h"

enum { SECTIONS_MAX = 64, SECTION_ROWS_MIN = 1 << 15 };

struct division {
    struct tsi_layout layout;
    struct tsi_grid grid; // of the tasks
    const char *source;
    int axis;
    int count;
    int64_t first_task[SECTIONS_MAX + 1]; // along the axis
    struct tsi_chunk_table tables[SECTIONS_MAX];
};

static struct tsi_file_state
look_at_file(const char *path, uint64_t since)
{
    struct stat info;
    if (!tsi_shared_fs_stat_since(since, AT_FDCWD, path, &info)) {
        return (struct tsi_file_state){0};
    }
    return tsi_file_state_on(&info, tsi_shared_fs_kind_of_path(AT_FDCWD, path, &info));
}

// Notes the states of the local files. One that is missing fails only the tasks that need it.
static tess_status
look_at_files(struct tsi_chunk_table *table, struct division *division, struct tsi_error *error)
{
    const uint64_t begun = tsi_shared_fs_now();
    division->source = "/";
    division->layout.location.backend = TSI_BACKEND_TABLE;
    for (size_t i = 0; i < table->files.count; i++) {
        const char *name = tsi_chunk_table_name(table, i);
        struct tsi_file_state *state = &table->files.items[i].state;
        const struct tsi_location server = {.backend = tsi_backend_for_url(name)};
        if (name[0] == '/') {
            *state = state->mark == 0 ? look_at_file(name, begun) : *state;
        } else if (tsi_backend_of(&server)->accept(name, error) == TESS_OK) {
            division->source = name;
            division->layout.location.backend = TSI_BACKEND_REMOTE_TABLE;
        } else {
            error->is_unsupported = true; // the message leaves out the URL, which may have a secret
            tsi_error_prefix(error, "location %zu of its chunks", i);
            return error->status;
        }
    }
    return TESS_OK;
}

// An estimate is enough, since a task with more chunks fetches them in several batches.
static int
count_chunks_of_task(const struct tsi_layout *layout, const struct tsi_grid *grid)
{
    int64_t count = 1;
    for (int a = 0; a < grid->ndim; a++) {
        const int64_t along = (tsi_axis_chunk_size_max(&grid->axis[a]) - 1) / layout->chunk[a] + 1;
        count = tsi_number_smaller(tsi_saturate_multiply_i64(count, along), TSI_OBJECTS_GETS_MAX);
    }
    return (int)count;
}

// The first axis that has enough tasks is preferred, since files mostly follow each other along it.
static void
choose_sections(struct division *division, size_t row_count)
{
    const struct tsi_grid *grid = &division->grid;
    const int64_t wanted = tsi_number_smaller((int64_t)row_count / SECTION_ROWS_MIN, SECTIONS_MAX);
    division->count = 1;
    for (int a = 0; a < grid->ndim; a++) {
        const int64_t count = tsi_number_smaller(grid->axis[a].count, wanted);
        if (count > division->count && tsi_axis_chunk_size_min(&grid->axis[a]) > 0) {
            division->axis = a;
            division->count = (int)count;
        }
    }
    const int64_t tasks = grid->axis[division->axis].count;
    for (int i = 0; i <= division->count; i++) {
        division->first_task[i] =
            tasks / division->count * i + tasks % division->count * i / division->count;
    }
}

// A stored chunk that lies across a border belongs to both sections.
static tess_status
distribute(const struct tsi_chunk_table *table, struct division *division, struct tsi_error *error)
{
    const struct tsi_layout *layout = &division->layout;
    const int axis = division->axis;
    const int64_t along = tsi_layout_object_count(layout, axis);
    int64_t first[SECTIONS_MAX] = {0}; // the objects of each section along the axis
    int64_t last[SECTIONS_MAX] = {0};
    int64_t stride = 1;
    for (int i = 0; i < division->count; i++) {
        const struct tsi_axis *tasks = &division->grid.axis[axis];
        const int64_t start = tsi_axis_start(tasks, division->first_task[i]);
        const int64_t end = tsi_axis_start(tasks, division->first_task[i + 1]);
        first[i] = tsi_layout_object_at(layout, axis, start).place;
        last[i] = tsi_layout_object_at(layout, axis, end - 1).place;
    }
    for (int a = axis + 1; a < layout->shape.ndim; a++) {
        stride *= tsi_layout_object_count(layout, a);
    }
    tess_status status = TESS_OK;
    for (size_t r = 0; r < table->rows.count && status == TESS_OK; r++) {
        const struct tsi_chunk_table_row row = table->rows.items[r];
        const int64_t place = row.chunk / stride % along;
        for (int i = 0; i < division->count && first[i] <= place && status == TESS_OK; i++) {
            if (place <= last[i]) {
                status = tsi_chunk_table_add_copy(&division->tables[i], table, row, error);
            }
        }
    }
    return status;
}

// The chunks of the tasks of one section, and the index at which it begins.
static struct tsi_grid
grid_of_section(struct tsi_builder *builder, const struct division *division, int section,
                int64_t *start)
{
    struct tsi_grid grid = division->grid;
    if (division->count == 1) {
        return grid;
    }
    const struct tsi_axis *whole = &division->grid.axis[division->axis];
    const int64_t first = division->first_task[section];
    const int64_t count = division->first_task[section + 1] - first;
    int64_t *sizes = tsi_builder_alloc(builder, count, sizeof *sizes);
    for (int64_t i = 0; i < count && sizes != NULL; i++) {
        sizes[i] = tsi_axis_chunk_size(whole, first + i);
    }
    start[division->axis] = tsi_axis_start(whole, first);
    grid.axis[division->axis] = tsi_builder_chunks(builder, sizes, count);
    return grid;
}

static tess_array *
read_section(tess_session *session, struct division *division, int section,
             struct tsi_chunk_table *table)
{
    struct tsi_layout *layout = &division->layout;
    struct tsi_error error;
    uint64_t *words = NULL;
    size_t word_count = 0;
    if (tsi_section_pack(table, &words, &word_count, &error) != TESS_OK) {
        return tsi_store_fail(session, error.status, &error);
    }
    const struct tsi_call_input input = tsi_call_whole(tsi_lent_adopt(
        session, words, TESS_U64, TESS_SHAPE((int64_t)word_count), TESS_CHUNKS_NONE));
    int64_t start[TESS_NDIM_MAX] = {0};
    const struct tsi_grid grid = grid_of_section(session->builder, division, section, start);
    struct tsi_recipe recipe = {0};
    tsi_store_put_excerpt(&recipe, grid.ndim, start, layout->chunk);
    tsi_section_pass(&recipe, division->source, layout);
    const tsi_read_flat_parameters parameters = {tsi_recipe_arguments(&recipe)};
    const struct tsi_step step = {&tsi_read_table_descriptor, &parameters, .dtype = layout->dtype,
                                  .grid = &grid};
    tess_array *x = recipe.has_failed
                        ? tsi_builder_fail(session->builder, NULL, TESS_ENOMEM, "out of memory")
                        : tsi_step_make(step, &input, 1);
    tsi_recipe_fini(&recipe);
    return x;
}

static tess_array *
read_sections(tess_session *session, struct division *division, const struct tsi_chunk_table *table)
{
    tess_array *parts[SECTIONS_MAX];
    struct tsi_error error;
    const tess_status status = distribute(table, division, &error);
    for (int i = 0; i < division->count; i++) {
        if (status == TESS_OK) {
            parts[i] = read_section(session, division, i, &division->tables[i]);
        }
        tsi_chunk_table_fini(&division->tables[i]);
    }
    return status == TESS_OK ? tess_concatenate(parts, division->count, division->axis)
                             : tsi_store_fail(session, status, &error);
}

tess_array *
tsi_store_read_table(tess_session *session, const struct tsi_layout *layout,
                     struct tsi_chunk_table *table, tess_chunks chunks)
{
    struct division division = {.layout = *layout};
    struct tsi_error error;
    division.layout.witness = "";
    division.layout.keys = layout->keys == TSI_KEYS_C ? TSI_KEYS_C : TSI_KEYS_PLAIN;
    const tess_status status =
        tsi_chunk_table_count(layout) <= TSI_RECIPE_SIZE_MAX
            ? look_at_files(table, &division, &error)
            : tsi_error_unsupported(&error, TESS_ELIMIT, "it has more than 2^60 chunks");
    if (status != TESS_OK) {
        tsi_error_prefix(&error, "%s", layout->location.path);
        return tsi_store_fail(session, status, &error);
    }
    // Tasks and result have the chunks of any other store with this layout.
    tess_array *like = tsi_store_read_chunks(session, &division.layout, chunks);
    if (like->status != TESS_OK || tsi_grid_element_count(&like->grid) == 0) {
        return like;
    }
    const tess_array *call = like;
    while (call->operand_count > 0) {
        call = call->operand[0];
    }
    division.grid = call->grid;
    division.grid.ndim = layout->shape.ndim; // without the axis of the parts of complex numbers
    division.layout.batch_max = count_chunks_of_task(layout, &division.grid);
    choose_sections(&division, table->rows.count);
    tess_array *x = division.count == 1 ? read_section(session, &division, 0, table)
                                        : read_sections(session, &division, table);
    return tsi_array_rechunk(x, &like->grid);
}
