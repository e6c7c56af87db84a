// SPDX-License-Identifier: Apache-2.0
//
// A part that is one run of the file and of memory is read to its place. Any other is halved along
// the file's slowest axis until what it spans fits the workspace and has no long gaps; that is read
// at once and sorted out in the cache. The files of a stack are found by bisection in the recipe.
// For a server the pieces are gathered, and requested together.

#include "engine/storage/flat.h"

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/kernel/kernel.h"
#include "engine/storage/parallel_io.h"
#include "engine/storage/ranges.h"

// To read so many bytes in vain costs about as much as another call of the system.
#define GAP_BYTES 4096
// The speed of reading from the page cache.
#define BYTES_PER_NS 8

// Integers of a file in a recipe.
#define FILE_INTEGERS(recipe, ndim) (5 + tsi_recipe_state_integers(recipe) + (size_t)(ndim))

struct piece {
    struct tsi_part part;
    bool is_run; // it is read to its place
};

// The requests that are being gathered for a server.
struct requests {
    struct tsi_ranges ranges;
    int count;
    size_t used_bytes; // of the workspace
    struct tsi_get gets[TSI_OBJECTS_GETS_MAX];
    struct piece pieces[TSI_OBJECTS_GETS_MAX];
};

// They lie at the start of the workspace.
#define REQUESTS_BYTES ((sizeof(struct requests) + 63) / 64 * 64)

struct reading {
    struct requests *requests; // NULL on a disk
    int64_t gap_bytes;
    struct tsi_flat_file flat;
    struct tsi_disk_file file;
    size_t number_bytes; // of an element, or of half a complex one
    unsigned char *workspace;
    struct tsi_error *error;
};

// How a part lies in its file.
struct spread {
    int64_t bytes;      // from its first to its last
    int64_t used_bytes; // of these
    int slowest;        // axis with several elements
    bool has_long_gaps;
};

void
tsi_flat_pass(struct tsi_recipe *recipe, struct tsi_flat *flat)
{
    tsi_recipe_array(recipe, &flat->dtype, &flat->shape);
    flat->axis = tsi_recipe_int(recipe, flat->axis, -1, flat->shape.ndim - 1);
    // A count of 0 stands for one file on a server.
    flat->file_count =
        tsi_recipe_number(recipe, flat->is_remote ? 0 : flat->file_count, 0, INT32_MAX);
    flat->is_remote = flat->file_count == 0;
    if (flat->is_remote) {
        flat->file_count = 1;
        recipe->has_failed |= flat->axis >= 0;
        tsi_objects_pass_location(recipe, &flat->server);
        tsi_ranges_pass(recipe, &flat->server);
    }
}

void
tsi_flat_pass_file(struct tsi_recipe *recipe, int ndim, struct tsi_flat_file *file)
{
    file->path = tsi_recipe_text(recipe, file->path);
    tsi_recipe_state(recipe, &file->state);
    file->first = tsi_recipe_number(recipe, file->first, 0, TSI_RECIPE_SIZE_MAX);
    file->count = tsi_recipe_number(recipe, file->count, 0, TSI_RECIPE_SIZE_MAX);
    file->offset = tsi_recipe_number(recipe, file->offset, 0, INT64_MAX);
    file->is_big_endian = tsi_recipe_flag(recipe, file->is_big_endian);
    for (int a = 0; a < ndim; a++) {
        file->stride[a] = tsi_recipe_number(recipe, file->stride[a], 0, INT64_MAX);
    }
}

void
tsi_flat_pass_end(struct tsi_recipe *recipe, const struct tsi_flat *flat,
                  struct tsi_flat_file *file)
{
    uint64_t *const tail[] = {&file->state.fingerprint};
    if (flat->file_count == 1) {
        tsi_recipe_tail(recipe, tail, 1);
    }
}

void
tsi_flat_order(int ndim, bool is_fortran, int order[TESS_NDIM_MAX])
{
    for (int i = 0; i < ndim; i++) {
        order[i] = is_fortran ? ndim - 1 - i : i;
    }
}

bool
tsi_flat_is_order(int ndim, const int *order)
{
    uint32_t seen = 0;
    for (int i = 0; i < ndim; i++) {
        seen |= order[i] >= 0 && order[i] < ndim ? UINT32_C(1) << order[i] : 0;
    }
    return __builtin_popcount(seen) == ndim;
}

int64_t
tsi_flat_strides(int ndim, const int64_t *size, const int *order, size_t item_bytes,
                 int64_t *stride)
{
    int64_t bytes = (int64_t)item_bytes;
    for (int i = ndim - 1; i >= 0; i--) {
        stride[order[i]] = bytes;
        bytes = tsi_saturate_multiply_i64(bytes, size[order[i]]);
    }
    return bytes;
}

void
tsi_flat_grain(const struct tsi_flat_file *file, const tess_shape *shape,
               const struct tsi_location *server, int64_t *grain)
{
    const int64_t gap_bytes =
        server != NULL ? (int64_t)tsi_backend_of(server)->gap_bytes : GAP_BYTES;
    for (int a = 0; a < shape->ndim; a++) {
        const int64_t count = file->stride[a] > 0 ? gap_bytes / file->stride[a] : 1;
        grain[a] = tsi_number_larger(tsi_number_smaller(count, shape->size[a]), 1);
    }
}

uint64_t
tsi_flat_end(const struct tsi_flat_file *file, int ndim, const int64_t *size, size_t item_bytes)
{
    uint64_t end = (uint64_t)file->offset + item_bytes;
    for (int a = 0; a < ndim; a++) {
        if (size[a] == 0) {
            return 0;
        }
        end = tsi_saturate_add(
            end, tsi_saturate_multiply((uint64_t)size[a] - 1, (uint64_t)file->stride[a]));
    }
    return end;
}

static struct spread
spread_of(const struct reading *reading, const struct tsi_part *part)
{
    const int64_t *stride = reading->flat.stride;
    struct spread spread = {(int64_t)part->item_bytes, (int64_t)part->item_bytes, 0, false};
    for (uint32_t done = 0;; done |= UINT32_C(1) << spread.slowest) {
        int next = -1;
        for (int a = 0; a < part->ndim; a++) {
            if (part->size[a] > 1 && (done >> a & 1) == 0 &&
                (next < 0 || stride[a] < stride[next])) {
                next = a;
            }
        }
        if (next < 0) {
            return spread;
        }
        const int64_t step = stride[next] * part->step[next];
        // Records of NetCDF-3 may lie apart by half a number, which bytes cannot be swapped across.
        spread.has_long_gaps |=
            step - spread.bytes > reading->gap_bytes || (size_t)step % reading->number_bytes != 0;
        spread.bytes += step * (part->size[next] - 1);
        spread.used_bytes *= part->size[next];
        spread.slowest = next;
    }
}

// Takes a piece whose `bytes` have been read to `data`.
static void
finish_piece(const struct reading *reading, const struct piece *piece, unsigned char *data,
             size_t bytes)
{
    if (reading->flat.is_big_endian) {
        tsi_kernel_swap((int64_t)(bytes / reading->number_bytes), data, reading->number_bytes);
    }
    if (!piece->is_run) {
        tsi_part_load(&piece->part, data, reading->flat.stride);
    }
}

static tess_status
send_requests(const struct reading *reading)
{
    struct requests *requests = reading->requests;
    const tess_status status =
        tsi_ranges_get(&requests->ranges, requests->gets, requests->count, reading->error);
    for (int i = 0; i < requests->count && status == TESS_OK; i++) {
        finish_piece(reading, &requests->pieces[i], requests->gets[i].into,
                     requests->gets[i].bytes);
    }
    requests->count = 0;
    requests->used_bytes = REQUESTS_BYTES;
    return status;
}

static tess_status
add_request(const struct reading *reading, const struct piece *piece, int64_t offset, size_t bytes)
{
    struct requests *requests = reading->requests;
    const size_t room_bytes = piece->is_run ? 0 : (bytes + 63) / 64 * 64;
    const bool is_full = requests->count == TSI_OBJECTS_GETS_MAX ||
                         requests->used_bytes + room_bytes > TSI_FLAT_REMOTE_WORKSPACE_BYTES;
    const tess_status status = is_full ? send_requests(reading) : TESS_OK;
    requests->pieces[requests->count] = *piece;
    requests->gets[requests->count++] = (struct tsi_get){
        .offset = offset,
        .bytes = bytes,
        .into = piece->is_run ? piece->part.data : reading->workspace + requests->used_bytes};
    requests->used_bytes += room_bytes;
    return status;
}

static tess_status
read_part(const struct reading *reading, const struct tsi_part *part)
{
    const int64_t *stride = reading->flat.stride;
    const struct spread spread = spread_of(reading, part);
    const size_t bytes = (size_t)spread.bytes;
    const bool is_run = spread.bytes == spread.used_bytes && tsi_part_lies_as(part, stride);
    const size_t bytes_max = reading->requests != NULL ? TSI_RANGES_RUN_BYTES / (is_run ? 1 : 4)
                             : is_run                  ? SIZE_MAX
                                                       : TSI_FLAT_WORKSPACE_BYTES;
    if (bytes > bytes_max || (!is_run && spread.has_long_gaps)) {
        const int64_t size = part->size[spread.slowest];
        struct tsi_part half = *part;
        tsi_part_cut(&half, spread.slowest, 0, size / 2);
        const tess_status status = read_part(reading, &half);
        tsi_part_cut(&half, spread.slowest, size / 2, size - size / 2);
        return status == TESS_OK ? read_part(reading, &half) : status;
    }
    const struct piece piece = {*part, is_run};
    const int64_t offset = reading->flat.offset + tsi_part_offset(part, stride);
    if (reading->requests != NULL) {
        return add_request(reading, &piece, offset, bytes);
    }
    unsigned char *into = is_run ? part->data : reading->workspace;
    const tess_status status = tsi_disk_read(&reading->file, offset, bytes, into, reading->error);
    if (status == TESS_OK) {
        finish_piece(reading, &piece, into, bytes);
    }
    return status;
}

// A part whose slices along `axis` are divided among threads.
struct slices {
    const struct reading *reading;
    const struct tsi_part *part;
    int axis;
};

static tess_status
read_slices(void *context, int64_t first, int64_t end, unsigned char *workspace,
            struct tsi_error *error)
{
    const struct slices *slices = context;
    struct reading reading = *slices->reading;
    struct tsi_part part = *slices->part;
    reading.workspace = workspace;
    reading.error = error;
    tsi_part_cut(&part, slices->axis, first, end - first);
    return read_part(&reading, &part);
}

static tess_status
share_part(const struct reading *reading, const struct tsi_part *part)
{
    if (part->ndim == 0) {
        return read_part(reading, part);
    }
    const struct spread spread = spread_of(reading, part);
    struct slices slices = {reading, part, spread.slowest};
    const struct tsi_parallel_io io = {.count = part->size[spread.slowest],
                                       .cost_ns = (uint64_t)spread.used_bytes / BYTES_PER_NS,
                                       .workspace = reading->workspace,
                                       .workspace_bytes = TSI_FLAT_WORKSPACE_BYTES};
    return tsi_parallel_io_run(&io, read_slices, &slices, reading->error);
}

tess_status
tsi_flat_read_open(const struct tsi_flat_file *flat, tess_dtype dtype,
                   const struct tsi_disk_file *file, const struct tsi_part *part,
                   unsigned char *workspace, struct tsi_error *error)
{
    const struct reading reading = {.gap_bytes = GAP_BYTES,
                                    .flat = *flat,
                                    .file = *file,
                                    .number_bytes = tess_dtype_bytes(tsi_dtype_part(dtype)),
                                    .workspace = workspace,
                                    .error = error};
    return share_part(&reading, part);
}

static tess_status
read_file(const struct tsi_flat_file *flat, tess_dtype dtype, struct tsi_access access,
          const struct tsi_part *part, unsigned char *workspace, struct tsi_error *error)
{
    struct tsi_disk_file file;
    char own[TSI_PATH_MAX];
    const char *path = tsi_origin_find(access.origin, flat->path, own);
    tess_status status = tsi_disk_reopen(access, path, &flat->state, &file, error);
    status =
        status == TESS_OK ? tsi_flat_read_open(flat, dtype, &file, part, workspace, error) : status;
    status = status == TESS_OK ? tsi_disk_check(&file, &flat->state, error) : status;
    tsi_disk_close(&file);
    return status;
}

// The file that has `index` of the stack's axis; false if there is none, or it is none that can be.
static bool
find_file(const struct tsi_flat *flat, struct tsi_recipe recipe, int64_t index,
          struct tsi_flat_file *file)
{
    const size_t table = recipe.at;
    tess_shape shape = flat->shape;
    for (int64_t low = 0, high = flat->file_count; low < high;) {
        const int64_t middle = (low + high) / 2;
        recipe.at = table + (size_t)middle * FILE_INTEGERS(&recipe, shape.ndim);
        tsi_flat_pass_file(&recipe, shape.ndim, file);
        if (flat->axis >= 0) {
            shape.size[flat->axis] = file->count;
        }
        if (flat->axis < 0 || (index >= file->first && index < file->first + file->count)) {
            tsi_flat_pass_end(&recipe, flat, file);
            return !recipe.has_failed &&
                   tsi_flat_end(file, shape.ndim, shape.size, 0) <= TSI_RECIPE_SIZE_MAX;
        }
        high = index < file->first ? middle : high;
        low = index < file->first ? low : middle + 1;
    }
    return false;
}

tess_status
tsi_flat_read(const struct tsi_flat *flat, struct tsi_recipe *recipe, struct tsi_access access,
              const struct tsi_part *part, unsigned char *workspace, struct tsi_error *error)
{
    struct tsi_flat_file file = {0};
    const int axis = flat->axis;
    tess_status status = TESS_OK;
    for (int64_t done = 0; status == TESS_OK && (axis < 0 || done < part->size[axis]);) {
        const int64_t index = axis < 0 ? 0 : part->start[axis] + done * part->step[axis];
        if (!find_file(flat, *recipe, index, &file)) {
            return tsi_error_set(error, TESS_EPROTOCOL, "the files are not those of the array");
        }
        if (axis < 0) {
            return read_file(&file, flat->dtype, access, part, workspace, error);
        }
        const int64_t fitting = (file.first + file.count - 1 - index) / part->step[axis] + 1;
        struct tsi_part piece = *part;
        tsi_part_cut(&piece, axis, done,
                     fitting < part->size[axis] - done ? fitting : part->size[axis] - done);
        piece.start[axis] -= file.first;
        done += piece.size[axis];
        status = read_file(&file, flat->dtype, access, &piece, workspace, error);
    }
    return status;
}

uint64_t
tsi_flat_request_bytes(const struct tsi_flat *flat)
{
    return TSI_OBJECTS_GETS_MAX * tsi_backend_of(&flat->server)->request_bytes;
}

tess_status
tsi_flat_fetch(const struct tsi_flat *flat, struct tsi_recipe *recipe, const tess_task *task,
               const struct tsi_part *part, unsigned char *workspace, struct tsi_error *error)
{
    struct tsi_objects objects = {.location = &flat->server, .prefix = "", .task = task};
    struct reading reading = {.requests = (void *)workspace,
                              .gap_bytes = (int64_t)tsi_backend_of(&flat->server)->gap_bytes,
                              .number_bytes = tess_dtype_bytes(tsi_dtype_part(flat->dtype)),
                              .workspace = workspace,
                              .error = error};
    if (!find_file(flat, *recipe, 0, &reading.flat)) {
        return tsi_error_set(error, TESS_EPROTOCOL, "the file is not that of the array");
    }
    tess_status status = tsi_objects_open(&objects, error);
    if (status == TESS_OK) {
        reading.requests->ranges = tsi_ranges_of(&objects);
        reading.requests->count = 0;
        reading.requests->used_bytes = REQUESTS_BYTES;
        status = read_part(&reading, part);
        status = status == TESS_OK ? send_requests(&reading) : status;
        if (status != TESS_OK) {
            tsi_error_prefix(error, "%s", flat->server.path);
        }
    }
    tsi_objects_close(&objects);
    return status;
}
