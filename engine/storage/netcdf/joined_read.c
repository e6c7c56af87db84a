// SPDX-License-Identifier: Apache-2.0
//
// An append may move the variables of a file. So if a piece accepts the change of its file, the
// task reads the header again, and does not trust the recipe for the place of the elements.

#include "engine/storage/netcdf/joined_read.h"

#include <fcntl.h>
#include <string.h>

#include "engine/base/file_version.h"
#include "engine/storage/hdf5/hdf5_catalog.h"
#include "engine/storage/netcdf/netcdf3.h"
#include "engine/storage/netcdf/reference.h"
#include "engine/storage/zarr/zarr_meaning.h"

// Describes the variable and its group as they are now. The caller frees both entries.
static tess_status
describe_again(const struct tsi_objects *objects, const char *name, struct tsi_entry *entries[2],
               struct tsi_error *error)
{
    char group[TSI_PATH_MAX];
    tess_status status = tsi_disk_join(group, name, "", error);
    tsi_reference_ascend(group);
    const char *const names[] = {name, group};
    struct tsi_ranges ranges = tsi_ranges_of(objects);
    struct tsi_netcdf3 *header = NULL;
    struct tsi_hdf5_catalog *catalog = NULL;
    char magic[3];
    status = status == TESS_OK ? tsi_ranges_read(&ranges, 0, sizeof magic, magic, error) : status;
    if (status == TESS_OK && memcmp(magic, "CDF", sizeof magic) == 0) {
        status = tsi_netcdf3_new(&ranges, &header, error);
    } else if (status == TESS_OK) {
        catalog = tsi_hdf5_catalog_new(&ranges);
    }
    for (int i = 0; i < 2 && status == TESS_OK; i++) {
        entries[i] = tsi_entry_new();
        if (entries[i] == NULL || (header == NULL && catalog == NULL)) {
            status = tsi_entry_no_memory(error);
        } else if (header != NULL) {
            status = tsi_netcdf3_describe(header, &ranges, names[i], entries[i], error);
        } else {
            status = tsi_hdf5_catalog_describe(catalog, &ranges, names[i], &entries[i], error);
        }
    }
    tsi_netcdf3_free(header);
    tsi_hdf5_catalog_free(catalog);
    tsi_ranges_fini(&ranges);
    return status;
}

// Whether only the times of a file have been set since `then`, as far as that shows. It must have
// the same size and start, and its last change must not look like a write, which moves the times of
// modification and change together, and leaves that of access behind.
static bool
is_only_touched(const struct tsi_disk_file *file, const struct tsi_file_state *then)
{
    const struct tsi_file_version version = tsi_file_version_of(&file->info);
    const struct timespec access = file->info.st_atim;
    const bool was_written =
        version.modified_ns == version.changed_ns &&
        (access.tv_sec != file->info.st_mtim.tv_sec ? access.tv_sec < file->info.st_mtim.tv_sec
                                                    : access.tv_nsec < file->info.st_mtim.tv_nsec);
    return !was_written && then->fingerprint != 0 &&
           tsi_disk_state_with_fingerprint(file).fingerprint == then->fingerprint;
}

static bool
is_accepted(const struct tsi_joined_piece *piece, bool is_touched, const struct tsi_entry *then,
            const struct tsi_entry *now, const struct tsi_entry *group)
{
    const tess_shape *shape = &then->told.shape;
    bool is_kept = tsi_joined_accepts(now, piece->path) && now->told.dtype == then->told.dtype &&
                   now->told.shape.ndim == shape->ndim && piece->meaning != 0 &&
                   tsi_zarr_meaning_of(now) == piece->meaning;
    bool is_extended = (int64_t)group->members.list.count > piece->member_count;
    for (int a = 0; a < shape->ndim && is_kept; a++) {
        is_kept = now->told.shape.size[a] >= shape->size[a];
        is_extended = is_extended || now->told.shape.size[a] > shape->size[a];
    }
    return is_kept && (is_extended || is_touched);
}

// `objects` has the file open, in the version that `form` describes.
static tess_status
read_open(const struct tsi_joined_reader *reader, const struct tsi_objects *objects,
          const struct tsi_entry *form, int64_t offset, const struct tsi_part *part)
{
    unsigned char *workspace = reader->workspace;
    tess_status status = TESS_OK;
    if (tsi_joined_memory(form).own_bytes > reader->workspace_bytes) {
        status = tsi_error_set(reader->error, TESS_EFORMAT,
                               "its chunks have changed since it was opened");
    } else if (form->is_flat) {
        struct tsi_flat_file flat = form->file;
        flat.offset = offset;
        status = tsi_flat_read_open(&flat, form->told.dtype, &objects->root, part, workspace,
                                    reader->error);
    } else {
        struct tsi_layout layout = form->layout;
        layout.location = *objects->location;
        status = tsi_layout_read(&layout, objects, part, workspace, reader->error);
    }
    if (status != TESS_OK) {
        tsi_error_prefix(reader->error, "%s, %s", objects->location->path, reader->name);
        return status;
    }
    return tsi_objects_check(objects, reader->error);
}

// `changed` has the file open, and the reader's error says that it has changed.
static tess_status
read_changed(const struct tsi_joined_reader *reader, const struct tsi_objects *changed,
             const struct tsi_joined_piece *piece, const struct tsi_entry *form,
             const struct tsi_part *part)
{
    struct tsi_location location = *changed->location;
    struct tsi_objects objects = *changed;
    location.state = tsi_disk_state(&changed->root);
    objects.location = &location;
    // Other tasks must find the same time of access. Only the owner of the file can ask for that.
    const int descriptor = changed->root.descriptor;
    (void)fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NOATIME);
    const bool is_touched = is_only_touched(&changed->root, &piece->state);
    struct tsi_entry *now[2] = {0};
    struct tsi_error cause;
    tess_status status = describe_again(&objects, reader->name, now, &cause);
    if (status == TESS_OK && now[0] != NULL && now[1] != NULL &&
        is_accepted(piece, is_touched, form, now[0], now[1])) {
        status = read_open(reader, &objects, now[0], now[0]->file.offset, part);
    } else if (status == TESS_EIO || status == TESS_ENOMEM) {
        tsi_error_copy(reader->error, &cause);
        tsi_error_prefix(reader->error, "%s", piece->path);
    } else {
        status = TESS_EFORMAT;
    }
    tess_entry_free((tess_entry *)now[0]);
    tess_entry_free((tess_entry *)now[1]);
    return status;
}

tess_status
tsi_joined_read_piece(const struct tsi_joined_reader *reader, const struct tsi_joined_piece *piece,
                      const struct tsi_entry *form, const struct tsi_part *part)
{
    char own[TSI_PATH_MAX];
    const char *path = tsi_origin_find(reader->access.origin, piece->path, own);
    const struct tsi_location location = {
        .backend = TSI_BACKEND_FILE, .path = path, .state = piece->state};
    struct tsi_objects objects = {.location = &location,
                                  .prefix = form->is_flat ? "" : form->layout.name,
                                  .access = reader->access,
                                  .task = reader->task};
    tess_status status = tsi_objects_open(&objects, reader->error);
    if (status == TESS_OK) {
        status = read_open(reader, &objects, form, piece->offset, part);
    } else if (status == TESS_EFORMAT && objects.root.is_open &&
               tsi_disk_identity(&objects.root) == piece->identity) {
        status = read_changed(reader, &objects, piece, form, part);
    }
    tsi_objects_close(&objects);
    return status;
}

// Reads the first slice of `part` along the new axis, and copies it to the others.
static tess_status
read_repeated(const struct tsi_joined_reader *reader, const struct tsi_joined_piece *piece,
              const struct tsi_entry *form, const struct tsi_part *part, int axis)
{
    struct tsi_part slice = *part;
    slice.ndim--;
    for (int a = axis; a < slice.ndim; a++) {
        slice.start[a] = part->start[a + 1];
        slice.step[a] = part->step[a + 1];
        slice.size[a] = part->size[a + 1];
        slice.stride[a] = part->stride[a + 1];
    }
    const tess_status status = tsi_joined_read_piece(reader, piece, form, &slice);
    for (int a = 0; a < slice.ndim; a++) {
        slice.step[a] = 1;
    }
    for (int64_t i = 1; i < part->size[axis] && status == TESS_OK; i++) {
        slice.data += part->stride[axis];
        tsi_part_load(&slice, part->data, slice.stride);
    }
    return status;
}

tess_status
tsi_joined_read(const struct tsi_joined_reader *reader, const struct tsi_joined *joined,
                const struct tsi_recipe *rows, const struct tsi_part *part)
{
    const int axis = joined->axis;
    tess_status status = TESS_OK;
    for (int64_t done = 0; status == TESS_OK && done < part->size[axis];) {
        const int64_t index = part->start[axis] + done * part->step[axis];
        struct tsi_joined_piece piece = {0};
        struct tsi_entry form;
        if (!tsi_joined_find(joined, *rows, index, &piece, &form)) {
            return tsi_error_set(reader->error, TESS_EPROTOCOL,
                                 "the files are not those of the array");
        }
        const int64_t fitting = (piece.first + piece.count - 1 - index) / part->step[axis] + 1;
        const int64_t left = part->size[axis] - done;
        struct tsi_part own = *part;
        tsi_part_cut(&own, axis, done, fitting < left ? fitting : left);
        own.start[axis] -= piece.first;
        done += own.size[axis];
        status = joined->has_new_axis ? read_repeated(reader, &piece, &form, &own, axis)
                                      : tsi_joined_read_piece(reader, &piece, &form, &own);
    }
    return status;
}
