// SPDX-License-Identifier: Apache-2.0
//
// The versions of the Zarr objects and NetCDF files that a compute would read. They are found from
// the tasks of its plan, so the work depends on what is read and not on the size of the source.

#include <fcntl.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/excerpt.h"
#include "engine/base/file_version.h"
#include "engine/base/hash.h"
#include "engine/base/map.h"
#include "engine/base/shared_fs.h"
#include "engine/ops/io/store.h"
#include "engine/runtime/visit_tasks.h"
#include "engine/storage/backend/survey.h"
#include "engine/storage/entry.h"
#include "engine/storage/layout.h"
#include "engine/storage/netcdf/joined.h"

struct search {
    const char *const *locations;
    int location_count;
    void (*visit)(void *context, const tess_chunk_version *chunk);
    void *context;
    struct tsi_map seen; // the ids of objects, which several tasks may read
    struct tsi_error error;
};

// Objects of one array whose versions are requested together.
struct batch {
    struct search *search;
    struct tsi_objects objects;
    int count;
    tess_chunk_version chunks[TSI_OBJECTS_GETS_MAX];
    char keys[TSI_OBJECTS_GETS_MAX][TSI_LAYOUT_KEY_MAX];
};

// New permissions or another hard link do not count as a change.
static uint64_t
version_of(const struct stat *info)
{
    struct tsi_file_version version = tsi_file_version_of(info);
    version.changed_ns = 0;
    return tsi_file_version_local(version);
}

static tess_status
examine_files(struct batch *batch, struct tsi_error *error)
{
    for (int i = 0; i < batch->count; i++) {
        char path[TSI_PATH_MAX];
        struct stat info;
        const tess_status status = tsi_survey_path(&batch->objects, batch->keys[i], path, error);
        if (status != TESS_OK) {
            return status;
        }
        if (tsi_shared_fs_stat(AT_FDCWD, path, &info, 0) == 0) {
            batch->chunks[i].version = version_of(&info);
        }
    }
    return TESS_OK;
}

// A request for one byte works on every server from which tasks can read, unlike a listing.
static tess_status
examine_remote(struct batch *batch, struct tsi_error *error)
{
    struct tsi_get gets[TSI_OBJECTS_GETS_MAX];
    unsigned char bytes[TSI_OBJECTS_GETS_MAX];
    for (int i = 0; i < batch->count; i++) {
        gets[i] = (struct tsi_get){batch->keys[i], .is_range = true, .bytes = 1, .into = &bytes[i],
                                   .may_be_short = true};
    }
    const tess_status status = tsi_objects_get(&batch->objects, gets, batch->count, error);
    for (int i = 0; i < batch->count && status == TESS_OK; i++) {
        const uint64_t mark = gets[i].version != 0 ? gets[i].version : gets[i].date;
        batch->chunks[i].version =
            gets[i].is_missing ? 0 : tsi_hash_add(mark, gets[i].object_bytes) | 1;
    }
    return status;
}

static tess_status
flush(struct batch *batch)
{
    struct search *search = batch->search;
    const bool is_remote = tsi_backend_of(batch->objects.location)->is_remote;
    const tess_status status =
        batch->count == 0 ? TESS_OK
                          : (is_remote ? examine_remote : examine_files)(batch, &search->error);
    for (int i = 0; i < batch->count && status == TESS_OK; i++) {
        search->visit(search->context, &batch->chunks[i]);
    }
    batch->count = 0;
    return status;
}

static tess_status
add_object(struct batch *batch, const struct tsi_layout *layout, int source, const int64_t *place)
{
    struct search *search = batch->search;
    char *key = batch->keys[batch->count];
    tsi_layout_key(layout, place, key);
    const uint64_t words[] = {tsi_checksum(layout->location.path, strlen(layout->location.path)),
                              tsi_checksum(layout->name, strlen(layout->name)),
                              tsi_checksum(key, strlen(key))};
    const uint64_t id = tsi_checksum(words, sizeof words) >> 1;
    if (tsi_map_get(&search->seen, id) != NULL) {
        return TESS_OK;
    }
    if (!tsi_map_put(&search->seen, id, 0)) {
        return tsi_entry_no_memory(&search->error);
    }
    batch->chunks[batch->count++] = (tess_chunk_version){.source = source, .id = id};
    return batch->count == TSI_OBJECTS_GETS_MAX ? flush(batch) : TESS_OK;
}

// Finds the elements of the stored array that a task reads. Returns false if there are none.
static bool
find_part(const struct tsi_chunk_op *op, const tess_shape *shape, int64_t task,
          struct tsi_part *part)
{
    const struct tsi_excerpt_axis *excerpt =
        (const struct tsi_excerpt_axis *)(op->call.arguments.integers + 1);
    static unsigned char nowhere; // no element is copied, so all strides are 0
    *part = (struct tsi_part){op->loop.ndim, 1, .data = &nowhere};
    bool is_inside = tsi_grid_box(&op->loop, task, part->start, part->size) > 0;
    for (int a = 0; a < part->ndim && is_inside; a++) {
        is_inside = excerpt[a].step > 0 && tsi_excerpt_is_valid(&excerpt[a], op->loop.axis[a].size);
        part->step[a] = is_inside ? excerpt[a].step : 1;
        part->start[a] = is_inside ? excerpt[a].start + part->start[a] * part->step[a] : 0;
        is_inside &= part->start[a] + (part->size[a] - 1) * part->step[a] < shape->size[a];
    }
    return is_inside;
}

static tess_status
examine_tasks(struct batch *batch, const struct tsi_chunk_op *op, const struct tsi_layout *layout,
              int source, const uint32_t *is_needed)
{
    tess_status status = TESS_OK;
    for (int64_t task = 0; task < op->task_count && status == TESS_OK; task++) {
        struct tsi_part part;
        if (is_needed[task] == 0 || !find_part(op, &layout->shape, task, &part)) {
            continue;
        }
        struct tsi_part_walk walk = tsi_layout_walk(layout, &part);
        while (status == TESS_OK && tsi_part_next(&walk)) {
            status = add_object(batch, layout, source, walk.place);
        }
    }
    return status == TESS_OK ? flush(batch) : status;
}

// Finds the recipe behind the excerpt. Returns false unless `op` calls the reader `function`.
static bool
find_recipe(const struct tsi_chunk_op *op, const char *function, struct tsi_recipe *recipe)
{
    if (!tsi_chunk_op_calls(op, function)) {
        return false;
    }
    *recipe = (struct tsi_recipe){.source = &op->call.arguments};
    tsi_recipe_int(recipe, 0, op->loop.ndim, op->loop.ndim);
    recipe->at = TSI_EXCERPT_INTEGERS(op->loop.ndim);
    return !recipe->has_failed && recipe->at <= op->call.arguments.integer_count;
}

// Returns false unless `op` reads an array whose chunks are files or objects of their own. Tasks
// compare other layouts with the version that was opened.
static bool
find_layout(const struct tsi_chunk_op *op, struct tsi_layout *layout)
{
    struct tsi_recipe recipe;
    if (!find_recipe(op, TSI_EXCERPT_PREFIX "chunks", &recipe)) {
        return false;
    }
    tsi_layout_pass(&recipe, layout);
    if (recipe.has_failed || layout->shape.ndim != op->loop.ndim || layout->keys == TSI_KEYS_HDF5) {
        return false;
    }
    const struct tsi_backend *backend = tsi_backend_of(&layout->location);
    return backend->has_files || backend->is_remote;
}

static int
find_source(const struct search *search, const char *location)
{
    for (int i = 0; i < search->location_count; i++) {
        if (strcmp(search->locations[i], location) == 0) {
            return i;
        }
    }
    return -1;
}

// Tasks accept an append, so a file of another size gets another id, and is not compared. Nor is
// one that was removed or replaced, which tasks refuse unless a library has the old one open.
static bool
add_file(struct search *search, int source, const char *path)
{
    const uint64_t name = tsi_checksum(path, strlen(path)) >> 1;
    struct stat info;
    if (tsi_map_get(&search->seen, name) != NULL) {
        return true;
    }
    if (tsi_shared_fs_stat(AT_FDCWD, path, &info, 0) == 0) {
        const uint64_t words[] = {name, (uint64_t)info.st_size, info.st_ino};
        search->visit(
            search->context,
            &(tess_chunk_version){source, tsi_checksum(words, sizeof words), version_of(&info)});
    }
    return tsi_map_put(&search->seen, name, 0);
}

static tess_status
examine_joined(struct search *search, const struct tsi_chunk_op *op, struct tsi_recipe recipe,
               const uint32_t *is_needed)
{
    struct tsi_joined joined = {0};
    struct tsi_joined_piece piece;
    struct tsi_entry form;
    tsi_joined_pass(&recipe, &joined);
    const bool is_valid = !recipe.has_failed && joined.shape.ndim == op->loop.ndim &&
                          tsi_joined_find(&joined, recipe, 0, &piece, &form);
    const int source = is_valid ? find_source(search, piece.path) : -1;
    for (int64_t task = 0; source >= 0 && task < op->task_count; task++) {
        struct tsi_part part;
        if (is_needed[task] == 0 || !find_part(op, &joined.shape, task, &part)) {
            continue;
        }
        const int64_t start = part.start[joined.axis];
        const int64_t step = part.step[joined.axis];
        for (int64_t i = 0; i < part.size[joined.axis] &&
                            tsi_joined_find(&joined, recipe, start + i * step, &piece, &form);
             i = (piece.first + piece.count - 1 - start) / step + 1) {
            if (!add_file(search, source, piece.path)) {
                return TESS_ENOMEM;
            }
        }
    }
    return TESS_OK;
}

static tess_status
examine_op(void *context, const struct tsi_chunk_op *op, const uint32_t *is_needed)
{
    struct search *search = context;
    struct tsi_recipe recipe;
    if (find_recipe(op, TSI_EXCERPT_PREFIX "joined", &recipe)) {
        return examine_joined(search, op, recipe, is_needed);
    }
    struct tsi_layout layout = {0};
    const int source = find_layout(op, &layout) ? find_source(search, layout.location.path) : -1;
    if (source < 0) {
        return TESS_OK;
    }
    struct batch batch = {search, .objects = {.location = &layout.location, .prefix = layout.name}};
    tess_status status = tsi_objects_open(&batch.objects, &search->error);
    status = status == TESS_OK ? examine_tasks(&batch, op, &layout, source, is_needed) : status;
    tsi_objects_close(&batch.objects);
    // The compute reports a source that cannot be read, or leaves it to another library.
    return status == TESS_ENOMEM || status == TESS_ECANCELLED ? status : TESS_OK;
}

tess_status
tess_store_visit_versions(tess_array *const *arrays, int count, const char *const *locations,
                          int location_count,
                          void (*visit)(void *context, const tess_chunk_version *chunk),
                          void *context)
{
    bool is_valid = arrays != NULL && count > 0 && visit != NULL && locations != NULL;
    for (int i = 0; i < location_count && is_valid; i++) {
        is_valid = locations[i] != NULL;
    }
    tess_status status = is_valid ? tess_array_status(arrays[0]) : TESS_EINVAL;
    if (status != TESS_OK) {
        return status;
    }
    struct search search = {locations, location_count, visit, .context = context};
    tsi_store_watch(arrays[0]->session);
    status = tsi_visit_tasks_by_op("store_visit_versions", arrays, count, examine_op, &search);
    tsi_store_watch(NULL);
    tsi_map_fini(&search.seen);
    return status;
}
