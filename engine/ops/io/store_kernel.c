// SPDX-License-Identifier: Apache-2.0
//
// The tasks of stores. Their arguments are an excerpt (engine/base/excerpt.h), which says where the
// call's array lies in the stored one, and the recipe of that.

#include "engine/base/checksum.h"
#include "engine/base/excerpt.h"
#include "engine/base/saturate.h"
#include "engine/function/function.h"
#include "engine/storage/flat.h"
#include "engine/storage/layout.h"
#include "engine/storage/netcdf/joined_read.h"
#include "engine/storage/table/section.h"
#include "engine/storage/zarr/zarr.h"
#include "engine/storage/zarr/zarr_doubt.h"

#define DISK_WAIT_NS 20000
#define SERVER_WAIT_NS 20000000
// The stack of the extra thread on which a task waits for a server.
#define WAITING_THREAD_BYTES ((size_t)256 << 10)

// A reader must see what was written before its job began. A writer must also see what the other
// writers of the job have done.
static struct tsi_access
access_of(const tess_task *task, bool writes)
{
    const struct tsi_function_task *own = (const struct tsi_function_task *)task;
    return (struct tsi_access){.allowed = own->allowed,
                               .count = own->allowed_count,
                               .origin = own->origin,
                               .since = own->origin != NULL && !writes ? own->origin->arrived : 0};
}

static struct tsi_error *
error_of(tess_task *task)
{
    return ((struct tsi_function_task *)task)->error;
}

// Where `box` is in the stored array, by the excerpt that the recipe begins with.
static struct tsi_part
take_part(struct tsi_recipe *recipe, const tess_box *box)
{
    if (box->count == 0) {
        recipe->has_failed = true;
        return (struct tsi_part){0};
    }
    struct tsi_part part =
        tsi_part_whole(box->ndim, box->size, tess_dtype_bytes(box->dtype), box->data);
    tsi_recipe_int(recipe, 0, box->ndim, box->ndim);
    for (int a = 0; a < box->ndim; a++) {
        const int64_t start = tsi_recipe_number(recipe, 0, 0, TSI_RECIPE_SIZE_MAX);
        part.step[a] = tsi_recipe_number(recipe, 0, 1, TSI_RECIPE_SIZE_MAX);
        tsi_recipe_number(recipe, 0, 1, INT64_MAX); // the grain
        const int64_t before = tsi_saturate_multiply_i64(box->start[a], part.step[a]);
        part.start[a] = start + (before < TSI_RECIPE_SIZE_MAX ? before : TSI_RECIPE_SIZE_MAX);
    }
    return part;
}

static bool
is_inside(const struct tsi_part *part, const tess_shape *shape)
{
    bool fits = part->ndim == shape->ndim;
    for (int a = 0; a < part->ndim && fits; a++) {
        fits = tsi_saturate_multiply_i64(part->size[a] - 1, part->step[a]) <
               shape->size[a] - part->start[a];
    }
    return fits;
}

// In a store any byte but 0 is true.
static tess_status
finish_reading(const tess_box *box, tess_status status)
{
    unsigned char *bytes = box->data;
    const int64_t count = status == TESS_OK && box->dtype == TESS_BOOL ? box->count : 0;
    for (int64_t i = 0; i < count; i++) {
        bytes[i] = bytes[i] != 0;
    }
    return status;
}

static uint64_t
bytes_of(const tess_box *box)
{
    return (uint64_t)tsi_saturate_multiply_i64(box->count, (int64_t)tess_dtype_bytes(box->dtype));
}

// The recipe behind the excerpt of `box`.
static struct tsi_recipe
recipe_of(const tess_task *task, const tess_box *box)
{
    struct tsi_recipe recipe = {.source = &task->arguments};
    for (int i = 0; i <= 3 * box->ndim; i++) {
        tsi_recipe_number(&recipe, 0, 0, INT64_MAX);
    }
    return recipe;
}

struct tsi_resources
tsi_resources_read_flat(const tess_task *task)
{
    struct tsi_recipe recipe = recipe_of(task, task->results);
    struct tsi_flat flat = {0};
    tsi_flat_pass(&recipe, &flat);
    if (flat.is_remote && !recipe.has_failed) {
        return (struct tsi_resources){.workspace_bytes = TSI_FLAT_REMOTE_WORKSPACE_BYTES +
                                                         tsi_flat_request_bytes(&flat) +
                                                         WAITING_THREAD_BYTES,
                                      .cost_ns = SERVER_WAIT_NS + bytes_of(task->results),
                                      .waits = true};
    }
    return (struct tsi_resources){.workspace_bytes = TSI_FLAT_WORKSPACE_BYTES,
                                  .cost_ns = DISK_WAIT_NS + bytes_of(task->results) / 4};
}

static struct tsi_resources
resources_of(const tess_task *task, const struct tsi_layout *layout, bool writes)
{
    const struct tsi_layout_memory memory =
        (writes ? tsi_layout_write_memory : tsi_layout_read_memory)(layout);
    const uint64_t coded = layout->codecs.bytes[0];
    const uint64_t bytes = writes ? (uint64_t)layout->inner_count * coded : bytes_of(task->results);
    const bool waits = tsi_backend_of(&layout->location)->is_remote;
    const bool is_copy = !writes && !waits && layout->codecs.count == 0; // as from a flat file
    const uint64_t cost_ns = (bytes > coded ? bytes : coded) / (is_copy ? 4 : 1) +
                             (waits ? SERVER_WAIT_NS : DISK_WAIT_NS);
    return (struct tsi_resources){.workspace_bytes = memory.own_bytes + memory.library_bytes +
                                                     (waits ? WAITING_THREAD_BYTES : 0),
                                  .cost_ns = (writes ? 3 : 1) * cost_ns,
                                  .waits = waits};
}

// Of reading the result, or of writing the input if there is one.
struct tsi_resources
tsi_resources_read_chunks(const tess_task *task)
{
    const bool writes = task->input_count > 0;
    struct tsi_recipe recipe = {.source = &task->arguments};
    const struct tsi_part part = take_part(&recipe, writes ? task->inputs : task->results);
    struct tsi_layout layout = {0};
    tsi_layout_pass(&recipe, &layout);
    if (recipe.has_failed) {
        return (struct tsi_resources){0};
    }
    tsi_layout_limit_batch(&layout, &part);
    return resources_of(task, &layout, writes);
}

struct tsi_resources
tsi_resources_read_table(const tess_task *task)
{
    struct tsi_recipe recipe = recipe_of(task, task->results);
    struct tsi_layout layout = {0};
    tsi_section_pass(&recipe, "", &layout);
    if (recipe.has_failed) {
        return (struct tsi_resources){0};
    }
    struct tsi_resources resources = resources_of(task, &layout, false);
    // Ranges that are requested together arrive in memory of their own.
    const size_t count = resources.waits ? tsi_layout_batch_count(&layout) : 0;
    resources.workspace_bytes += count > 1 ? count * layout.codecs.room_bytes : 0;
    return resources;
}

tess_status
tsi_function_read_flat(tess_task *task)
{
    const tess_box *box = &task->results[0];
    struct tsi_recipe recipe = {.source = &task->arguments};
    const struct tsi_part part = take_part(&recipe, box);
    struct tsi_flat flat = {0};
    tsi_flat_pass(&recipe, &flat);
    if (recipe.has_failed || flat.dtype != box->dtype || !is_inside(&part, &flat.shape)) {
        return tsi_function_refuse(task);
    }
    unsigned char *workspace = task->take(task, flat.is_remote ? TSI_FLAT_REMOTE_WORKSPACE_BYTES
                                                               : TSI_FLAT_WORKSPACE_BYTES);
    if (workspace != NULL && flat.is_remote) {
        return finish_reading(
            box, tsi_flat_fetch(&flat, &recipe, task, &part, workspace, error_of(task)));
    }
    return workspace == NULL
               ? TESS_ENOMEM
               : finish_reading(box, tsi_flat_read(&flat, &recipe, access_of(task, false), &part,
                                                   workspace, error_of(task)));
}

struct tsi_resources
tsi_resources_read_joined(const tess_task *task)
{
    struct tsi_recipe recipe = recipe_of(task, task->results);
    struct tsi_joined joined = {0};
    tsi_joined_pass(&recipe, &joined);
    const uint64_t bytes = bytes_of(task->results);
    const uint64_t decoded = bytes > joined.chunk_bytes ? bytes : joined.chunk_bytes;
    return (struct tsi_resources){
        .workspace_bytes = joined.memory.own_bytes + joined.memory.library_bytes,
        .cost_ns = DISK_WAIT_NS + (joined.chunk_bytes > 0 ? decoded : bytes / 4)};
}

tess_status
tsi_function_read_joined(tess_task *task)
{
    const tess_box *box = &task->results[0];
    struct tsi_recipe recipe = {.source = &task->arguments};
    const struct tsi_part part = take_part(&recipe, box);
    struct tsi_joined joined = {0};
    tsi_joined_pass(&recipe, &joined);
    if (recipe.has_failed || joined.dtype != box->dtype || !is_inside(&part, &joined.shape)) {
        return tsi_function_refuse(task);
    }
    const size_t bytes = joined.memory.own_bytes;
    const struct tsi_joined_reader reader = {
        joined.name, access_of(task, false), task, task->take(task, bytes), bytes, error_of(task)};
    return reader.workspace != NULL
               ? finish_reading(box, tsi_joined_read(&reader, &joined, &recipe, &part))
               : TESS_ENOMEM;
}

// Chunks of another array with the same name may decode without an error, so the document has the
// last word.
static tess_status
read_local(const struct tsi_layout *layout, const struct tsi_objects *objects,
           const struct tsi_part *part, unsigned char *workspace, struct tsi_error *error)
{
    bool has_records = false;
    tess_status status = tsi_zarr_doubt_check(objects, layout, part, &has_records, error);
    status = status == TESS_OK ? tsi_layout_read(layout, objects, part, workspace, error) : status;
    return status == TESS_OK ? tsi_zarr_check_document(objects, layout, true, error) : status;
}

// The same on a server, where tasks share their checks, and look for records once in a job. Records
// concern only some parts, so a check that finds any serves no other task.
static tess_status
read_remote(const struct tsi_layout *layout, const struct tsi_objects *objects,
            const struct tsi_part *part, unsigned char *workspace, struct tsi_error *error)
{
    const tess_arguments *recipe = &objects->task->arguments;
    const uint64_t mark = tsi_checksum(recipe->integers, recipe->integer_count * sizeof(int64_t)) ^
                          tsi_checksum(recipe->bytes, recipe->byte_count);
    struct tsi_witness_dates dates = {0};
    struct tsi_objects dated = *objects;
    dated.dates = &dates;
    struct tsi_witness witness = tsi_witness_enter(mark);
    tess_status status = tsi_layout_read(layout, &dated, part, workspace, error);
    const bool can_check =
        layout->witness[0] != '\0' || tsi_zarr_doubt_is_possible(objects, layout);
    const bool must_check =
        status == TESS_OK && can_check && tsi_witness_must_check(&witness, &dates, objects->task);
    bool has_records = false;
    if (must_check && tsi_witness_must_list(&witness, objects->access.since)) {
        status = tsi_zarr_doubt_check(objects, layout, part, &has_records, error);
    }
    if (must_check && status == TESS_OK) {
        status = tsi_zarr_check_document(&dated, layout, true, error);
    }
    tsi_witness_leave(&witness, must_check && status == TESS_OK && !has_records ? &dates : NULL);
    return status;
}

static tess_status
read_sound(const struct tsi_layout *layout, const struct tsi_objects *objects,
           const struct tsi_part *part, unsigned char *workspace, struct tsi_error *error)
{
    return (tsi_backend_of(&layout->location)->is_remote ? read_remote : read_local)(
        layout, objects, part, workspace, error);
}

static tess_status
write_checked(const struct tsi_layout *layout, const struct tsi_objects *objects,
              const struct tsi_part *part, unsigned char *workspace, uint64_t *stored_bytes,
              struct tsi_error *error)
{
    const tess_status status = tsi_zarr_check_document(objects, layout, false, error);
    return status == TESS_OK
               ? tsi_layout_write(layout, objects, part, workspace, stored_bytes, error)
               : status;
}

static tess_status
in_array(const struct tsi_layout *layout, tess_status status, struct tsi_error *error)
{
    if (status != TESS_OK) {
        tsi_error_prefix(error, "%s%s%s", layout->location.path,
                         layout->name[0] != '\0' ? ", " : "", layout->name);
    }
    return status;
}

tess_status
tsi_function_read_table(tess_task *task)
{
    const tess_box *box = &task->results[0];
    struct tsi_recipe recipe = {.source = &task->arguments};
    const struct tsi_part part = take_part(&recipe, box);
    struct tsi_layout layout = {0};
    struct tsi_section section = {.layout = &layout};
    const struct tsi_span block = {task->inputs->data, bytes_of(task->inputs)};
    tsi_section_pass(&recipe, "", &layout);
    if (recipe.has_failed || layout.dtype != box->dtype || !is_inside(&part, &layout.shape) ||
        task->inputs->dtype != TESS_U64 || !tsi_section_view(block, &section)) {
        return tsi_function_refuse(task);
    }
    unsigned char *workspace = task->take(task, tsi_layout_read_memory(&layout).own_bytes);
    if (workspace == NULL) {
        return TESS_ENOMEM;
    }
    layout.location.contents = &section;
    const struct tsi_objects objects = {
        .location = &layout.location, .prefix = "", .access = access_of(task, false), .task = task};
    const tess_status status = tsi_layout_read(&layout, &objects, &part, workspace, error_of(task));
    return finish_reading(box, in_array(&layout, status, error_of(task)));
}

// Reads `box`, or writes it if there is `stored_bytes`.
static tess_status
move_chunks(tess_task *task, const tess_box *box, uint64_t *stored_bytes)
{
    struct tsi_recipe recipe = {.source = &task->arguments};
    const struct tsi_part part = take_part(&recipe, box);
    struct tsi_layout layout = {0};
    struct tsi_error *error = error_of(task);
    tsi_layout_pass(&recipe, &layout);
    recipe.has_failed |= stored_bytes != NULL && layout.keys == TSI_KEYS_HDF5;
    if (recipe.has_failed || layout.dtype != box->dtype || !is_inside(&part, &layout.shape)) {
        return tsi_function_refuse(task);
    }
    tsi_layout_limit_batch(&layout, &part);
    unsigned char *workspace =
        task->take(task, (stored_bytes != NULL ? tsi_layout_write_memory(&layout)
                                               : tsi_layout_read_memory(&layout))
                             .own_bytes);
    if (workspace == NULL) {
        return TESS_ENOMEM;
    }
    char path[TSI_PATH_MAX];
    struct tsi_objects objects = {.location = &layout.location,
                                  .prefix = layout.keys == TSI_KEYS_HDF5 ? "" : layout.name,
                                  .access = access_of(task, stored_bytes != NULL),
                                  .task = task};
    layout.location.path = tsi_origin_find(objects.access.origin, layout.location.path, path);
    tess_status status = tsi_objects_open(&objects, error);
    if (status == TESS_OK) {
        status = stored_bytes != NULL
                     ? write_checked(&layout, &objects, &part, workspace, stored_bytes, error)
                     : read_sound(&layout, &objects, &part, workspace, error);
        in_array(&layout, status, error);
    }
    status = status == TESS_OK ? tsi_objects_check(&objects, error) : status;
    tsi_objects_close(&objects);
    return status;
}

tess_status
tsi_function_read_chunks(tess_task *task)
{
    return finish_reading(&task->results[0], move_chunks(task, &task->results[0], NULL));
}

// The result is the number of bytes that were stored.
tess_status
tsi_function_write_chunks(tess_task *task)
{
    if (task->results[0].dtype != TESS_U64 || task->results[0].count != 1) {
        return tsi_function_refuse(task);
    }
    uint64_t *stored_bytes = task->results[0].data;
    *stored_bytes = 0;
    return task->inputs[0].count > 0 ? move_chunks(task, &task->inputs[0], stored_bytes) : TESS_OK;
}
