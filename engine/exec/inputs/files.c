// SPDX-License-Identifier: Apache-2.0
//
// A file is known by its path and by the header that the program promises, and by the state in
// which it was opened: one that was written to, or replaced by another of the same name, is opened
// anew. That may only be the file of which the program was made: it is looked at before a task
// reads it and again afterwards, so that no result is made of two versions. What is mapped stays
// mapped while tasks read it; beyond FILES_KEPT the least recently used of the others are closed.
//
// Pages that were touched stay too, for they cost nearly as much to map as to read, and neighbours
// of a chunk, or the next compute, often want the same. How many there are is known by their first
// and last byte in each file. Beyond a part of the memory files are closed, and then the pages of
// the one that was read are let go. The system may take any of them at any time.
//
// On a shared file system only opening a file makes its contents current, so a mapping serves only
// the jobs that had arrived when it was made.
//
// Files are opened outside the lock, so that a slow disk holds up only those who read from it; if
// two threads open the same file at once, the second takes the first one's mapping.

#include "engine/exec/inputs/files.h"
#include "engine/base/file_name.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/memory.h"
#include "engine/base/pages.h"
#include "engine/base/vec.h"
#include "engine/storage/backend/access.h"
#include "engine/storage/npy/guard.h"
#include "engine/storage/npy/npy.h"
#include "engine/storage/npy/npy_draft.h"
#include "engine/storage/spill/uncached.h"

// Each takes a file descriptor.
#define FILES_KEPT 64
// Of what the process expects to take, the part that pages of files may take beside it: of a
// program's own process, and of one that keeps to a limit with all that it has. It is so much where
// nothing is expected.
#define OWN_ROOM_PART 16
#define ROOM_PART 64
#define ROOM_BYTES ((uint64_t)8 << 20)
// A process that expects to take less maps only files of which it could keep all that are open.
#define MAPPING_BYTES_MIN ((uint64_t)1 << 30)

struct tsi_mapped_file {
    struct tsi_npy_map map;
    char *name; // the path in the program
    int refs;
    uint64_t opened; // tsi_shared_fs_now(); UINT64_MAX for a local file
    uint64_t used;   // tsi_files.clock of the last use
    int64_t low;     // bytes whose pages may be mapped, but for those of running tasks
    int64_t high;
};

struct tsi_files {
    pthread_mutex_t mutex;
    TSI_VEC(struct tsi_mapped_file *) open;
    uint64_t clock;
    uint64_t kept_bytes;        // from `low` to `high` of all that are open
    atomic_uint_fast64_t taken; // by tsi_files_take_room()
    bool are_own;               // tsi_files_are_own()
    char **allowed;             // NULL: any; else directories without links in their names
    int allowed_count;
};

// What is compared with resolved paths has to be resolved itself. A directory that is not there
// admits nothing until it is one of exactly that name.
static bool
resolve_allowed(struct tsi_files *files, const char *const *allowed, int count)
{
    files->allowed = tsi_calloc((size_t)count + 1, sizeof *files->allowed);
    for (int i = 0; i < count && files->allowed != NULL; i++) {
        char expanded[TSI_PATH_MAX];
        const char *path = tsi_file_name_expand(allowed[i], expanded);
        char resolved[PATH_MAX];
        files->allowed[i] = tsi_strdup(realpath(path, resolved) != NULL ? resolved : path);
        if (files->allowed[i] == NULL) {
            return false;
        }
        files->allowed_count++;
    }
    return files->allowed != NULL;
}

struct tsi_files *
tsi_files_new(const char *const *allowed, int allowed_count)
{
    struct tsi_files *const files = tsi_calloc(1, sizeof *files);
    if (files == NULL) {
        return NULL;
    }
    if (pthread_mutex_init(&files->mutex, NULL) != 0) {
        tsi_free(files);
        return NULL;
    }
    if (allowed != NULL && !resolve_allowed(files, allowed, allowed_count)) {
        tsi_files_free(files);
        return NULL;
    }
    return files;
}

void
tsi_files_are_own(struct tsi_files *files)
{
    files->are_own = true;
}

static void
close_file(struct tsi_mapped_file *file)
{
    tsi_npy_map_close(&file->map);
    tsi_free(file->name);
    tsi_free(file);
}

void
tsi_files_free(struct tsi_files *files)
{
    if (files == NULL) {
        return;
    }
    for (size_t i = 0; i < files->open.count; i++) {
        close_file(files->open.items[i]);
    }
    tsi_vec_fini(&files->open);
    for (int i = 0; i < files->allowed_count; i++) {
        tsi_free(files->allowed[i]);
    }
    tsi_free(files->allowed);
    (void)pthread_mutex_destroy(&files->mutex);
    tsi_free(files);
}

static struct tsi_npy_header
header_of(const struct tsi_chunk_op *op)
{
    return (struct tsi_npy_header){
        .dtype = (tess_dtype)op->dtype,
        .swapped = op->file.swapped,
        .fortran_order = op->file.fortran_order,
        .shape = tsi_grid_shape(&op->array),
        .data_offset = op->file.data_offset,
        .data_bytes =
            tsi_grid_element_count(&op->array) * (int64_t)tess_dtype_bytes((tess_dtype)op->dtype),
    };
}

static bool
is_header_equal(const struct tsi_npy_header *a, const struct tsi_npy_header *b)
{
    return a->dtype == b->dtype && a->swapped == b->swapped &&
           a->fortran_order == b->fortran_order && a->data_offset == b->data_offset &&
           a->data_bytes == b->data_bytes && a->shape.ndim == b->shape.ndim &&
           memcmp(a->shape.size, b->shape.size, (size_t)a->shape.ndim * sizeof a->shape.size[0]) ==
               0;
}

static tess_status
fail_changed(const char *name, struct tsi_error *error)
{
    return tsi_error_set(error, TESS_EFORMAT,
                         "%s has changed since its array was loaded; load it again", name);
}

// The file that a task needs.
struct wanted {
    const char *name;
    struct tsi_npy_header header;
    struct stat now;
    bool is_shared;
    uint64_t since;
};

// What is open as `name` with this header and state, with one more reference; NULL if nothing is.
// The mutex is held.
static struct tsi_mapped_file *
find_file(struct tsi_files *files, const struct wanted *wanted)
{
    for (size_t i = 0; i < files->open.count; i++) {
        struct tsi_mapped_file *const file = files->open.items[i];
        if (file->opened >= wanted->since &&
            tsi_file_state_is_same(&file->map.header.state, &wanted->now) &&
            strcmp(file->name, wanted->name) == 0 &&
            is_header_equal(&file->map.header, &wanted->header) &&
            tsi_guard_is_whole(file->map.guarded)) {
            file->refs++;
            file->used = ++files->clock;
            return file;
        }
    }
    return NULL;
}

static struct tsi_access
access_of(const struct tsi_files *files)
{
    return (struct tsi_access){.allowed = (const char *const *)files->allowed,
                               .count = files->allowed_count};
}

// A file without a mapping yet; NULL when memory is out.
static struct tsi_mapped_file *
new_file(const char *name)
{
    struct tsi_mapped_file *const file = tsi_calloc(1, sizeof *file);
    char *const copy = tsi_strdup(name);
    if (file == NULL || copy == NULL) {
        tsi_free(file);
        tsi_free(copy);
        return NULL;
    }
    file->name = copy;
    file->refs = 1;
    return file;
}

static tess_status
map_file(const struct tsi_files *files, struct tsi_mapped_file *file, const char *resolved,
         const struct tsi_npy_header *header, struct tsi_error *error)
{
    tess_status status = tsi_npy_map_open(resolved, header, &file->map, error);
    if (status != TESS_OK) {
        return status;
    }
    status = tsi_access_check_opened(access_of(files), file->map.file, file->name, "", error);
    if (status != TESS_OK) {
        tsi_npy_map_close(&file->map);
    }
    return status;
}

// Opens the file by its resolved path, the one that was checked. NULL with the reason in `*status`.
static struct tsi_mapped_file *
open_file(const struct tsi_files *files, const char *name, const struct tsi_npy_header *header,
          tess_status *status, struct tsi_error *error)
{
    char resolved[PATH_MAX];
    if (realpath(name, resolved) == NULL) {
        *status = tsi_error_set(error, TESS_EIO, "cannot open %s: %s", name, strerror(errno));
        return NULL;
    }
    *status = tsi_access_check(access_of(files), name, resolved, error);
    if (*status != TESS_OK) {
        return NULL;
    }
    struct tsi_mapped_file *const file = new_file(name);
    if (file == NULL) {
        *status = tsi_error_set(error, TESS_ENOMEM, "no memory to open %s", name);
        return NULL;
    }
    *status = map_file(files, file, resolved, header, error);
    if (*status != TESS_OK) {
        tsi_free(file->name);
        tsi_free(file);
        return NULL;
    }
    return file;
}

// Pages of files are memory of a control group, which may have no room for them.
static uint64_t
room_bytes(const struct tsi_files *files)
{
    const uint64_t expected = tsi_pages_expected();
    if (tsi_uncached_is_wanted()) {
        return 0;
    }
    return expected > 0 ? expected / (files->are_own ? OWN_ROOM_PART : ROOM_PART) : ROOM_BYTES;
}

// Whether more pages may be mapped than there is room for. The mutex is held.
static bool
is_over(const struct tsi_files *files)
{
    return files->kept_bytes > 0 &&
           files->kept_bytes + atomic_load(&files->taken) > room_bytes(files);
}

// The mutex is held.
static struct tsi_mapped_file *
remove_file(struct tsi_files *files, size_t index)
{
    struct tsi_mapped_file *const file = files->open.items[index];
    files->open.items[index] = tsi_vec_last(&files->open);
    files->open.count--;
    files->kept_bytes -= (uint64_t)(file->high - file->low);
    return file;
}

// Takes the least recently used file that nobody reads out of the list, if there are too many or
// too many of their pages. The mutex is held.
static struct tsi_mapped_file *
evict_file(struct tsi_files *files)
{
    if (files->open.count <= FILES_KEPT && !is_over(files)) {
        return NULL;
    }
    size_t oldest = files->open.count;
    for (size_t i = 0; i < files->open.count; i++) {
        const struct tsi_mapped_file *const file = files->open.items[i];
        if (file->refs == 0 &&
            (oldest == files->open.count || file->used < files->open.items[oldest]->used)) {
            oldest = i;
        }
    }
    return oldest < files->open.count ? remove_file(files, oldest) : NULL;
}

// The same for an older mapping of the shared file `fresh`, which no later job can use.
static struct tsi_mapped_file *
evict_older(struct tsi_files *files, const struct tsi_mapped_file *fresh)
{
    for (size_t i = 0; i < files->open.count; i++) {
        const struct tsi_mapped_file *const file = files->open.items[i];
        if (file->refs == 0 && file->opened < fresh->opened &&
            strcmp(file->name, fresh->name) == 0) {
            return remove_file(files, i);
        }
    }
    return evict_file(files);
}

// Opens the file and puts it into the list, unless another thread did so
// meanwhile. NULL with the reason in `*status`.
static struct tsi_mapped_file *
add_file(struct tsi_files *files, const struct wanted *wanted, tess_status *status,
         struct tsi_error *error)
{
    const char *const name = wanted->name;
    const uint64_t opened = wanted->is_shared ? tsi_shared_fs_now() : UINT64_MAX;
    struct tsi_mapped_file *const file = open_file(files, name, &wanted->header, status, error);
    if (file == NULL) {
        return NULL;
    }
    file->opened = opened;
    if (!tsi_file_state_is_same(&file->map.header.state, &wanted->now)) {
        close_file(file);
        *status = fail_changed(name, error);
        return NULL;
    }
    struct tsi_mapped_file *unused = file;
    (void)pthread_mutex_lock(&files->mutex);
    struct tsi_mapped_file *added = find_file(files, wanted);
    if (added == NULL && tsi_vec_push(&files->open, file)) {
        file->used = ++files->clock;
        added = file;
        unused = evict_older(files, file);
    }
    (void)pthread_mutex_unlock(&files->mutex);
    if (unused != NULL) {
        close_file(unused);
    }
    if (added == NULL) {
        *status = tsi_error_set(error, TESS_ENOMEM, "no memory to open %s", name);
    }
    return added;
}

tess_status
tsi_files_acquire(struct tsi_files *files, const struct tsi_origin *origin,
                  const struct tsi_chunk_op *op, struct tsi_mapped_file **file,
                  struct tsi_error *error)
{
    char own[TSI_PATH_MAX];
    const char *const name = tsi_origin_find(origin, op->file.path, own);
    struct wanted wanted = {.name = name, .header = header_of(op), .since = origin->arrived};
    tess_status status = TESS_OK;
    if (!tsi_shared_fs_stat_since(wanted.since, AT_FDCWD, name, &wanted.now)) {
        return tsi_error_set(error, TESS_EIO, "cannot open %s: %s", name, strerror(errno));
    }
    const struct tsi_file_place place = {
        name, tsi_shared_fs_kind_of_path(AT_FDCWD, name, &wanted.now), origin->lead_ns};
    wanted.is_shared = place.kind != TSI_FS_LOCAL;
    if (files->are_own && place.kind != TSI_FS_RENUMBERING
            ? !tsi_file_state_is_same(&op->file.state, &wanted.now)
            : !tsi_file_state_is_copy(&op->file.state, &wanted.now, place)) {
        return fail_changed(name, error);
    }
    (void)pthread_mutex_lock(&files->mutex);
    struct tsi_mapped_file *found = find_file(files, &wanted);
    (void)pthread_mutex_unlock(&files->mutex);
    if (found == NULL) {
        found = add_file(files, &wanted, &status, error);
    }
    *file = found;
    return status;
}

bool
tsi_files_may_map(const struct tsi_files *files, const struct tsi_mapped_file *file)
{
    const uint64_t expected = tsi_pages_expected();
    const uint64_t bytes = (uint64_t)file->map.header.data_bytes;
    return file->map.data != NULL &&
           (expected == 0 || expected >= MAPPING_BYTES_MIN ||
            bytes <= room_bytes(files) / FILES_KEPT) &&
           tsi_guard_is_on();
}

bool
tsi_files_take_room(struct tsi_files *files, uint64_t bytes)
{
    const uint64_t most = room_bytes(files);
    if (bytes > most || atomic_fetch_add(&files->taken, bytes) > most - bytes) {
        atomic_fetch_sub(&files->taken, bytes > most ? 0 : bytes);
        return false;
    }
    return true;
}

void
tsi_files_give_room(struct tsi_files *files, uint64_t bytes)
{
    atomic_fetch_sub(&files->taken, bytes);
}

tess_status
tsi_files_check(const struct tsi_mapped_file *file, struct tsi_error *error)
{
    return tsi_npy_map_check(&file->map, error);
}

tess_status
tsi_files_read(const struct tsi_mapped_file *file, int64_t offset, size_t bytes, void *out,
               struct tsi_error *error)
{
    return tsi_npy_map_read(&file->map, offset, bytes, out, error);
}

const unsigned char *
tsi_files_data(const struct tsi_mapped_file *file)
{
    return file->map.data;
}

// With the pages at both ends, which may have been touched for the sake of their other parts.
// Advice that is not taken does no harm.
static void
release_pages(const struct tsi_mapped_file *file, int64_t low, int64_t high)
{
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    const uintptr_t first = (uintptr_t)(file->map.data + low) / page * page;
    const size_t skipped = first - (uintptr_t)file->map.pages;
    const size_t bytes = (uintptr_t)(file->map.data + high) - first;
    (void)madvise((unsigned char *)file->map.pages + skipped, bytes, MADV_DONTNEED);
}

// Notes which bytes have been read. The mutex is held.
static void
keep_pages(struct tsi_files *files, struct tsi_mapped_file *file, int64_t low, int64_t high)
{
    const int64_t before = file->high - file->low;
    file->low = before == 0 || low < file->low ? low : file->low;
    file->high = high > file->high ? high : file->high;
    files->kept_bytes += (uint64_t)(file->high - file->low - before);
}

void
tsi_files_release(struct tsi_files *files, struct tsi_mapped_file *file, int64_t low, int64_t high)
{
    (void)pthread_mutex_lock(&files->mutex);
    if (low < high) {
        keep_pages(files, file, low, high);
    }
    struct tsi_mapped_file *const unused = evict_file(files);
    const bool lets_go = is_over(files) && file->low < file->high;
    const struct tsi_mapped_file then = *file;
    if (lets_go) {
        files->kept_bytes -= (uint64_t)(then.high - then.low);
        file->low = file->high = 0;
    }
    file->refs -= lets_go ? 0 : 1;
    (void)pthread_mutex_unlock(&files->mutex);
    if (lets_go) {
        release_pages(&then, then.low, then.high);
        (void)pthread_mutex_lock(&files->mutex);
        file->refs--;
        (void)pthread_mutex_unlock(&files->mutex);
    }
    if (unused != NULL) {
        close_file(unused);
    }
}

// A target need not be there yet, so it is its directory that is looked at, and the name in it must
// be a plain one. The directory is looked at when it is open, and the file is opened in it: no link
// that is swapped meanwhile leads elsewhere.
tess_status
tsi_files_open_target(const struct tsi_files *files, const struct tsi_origin *origin,
                      const char *path, int *directory, struct tsi_error *error)
{
    *directory = AT_FDCWD;
    if (files == NULL || (files->allowed == NULL && origin->link_count == 0)) {
        return TESS_OK;
    }
    const char *const slash = strrchr(path, '/');
    const char *const name = slash == NULL ? path : slash + 1;
    const size_t count = slash == NULL ? 1 : (size_t)(slash - path) + 1;
    char place[PATH_MAX];
    if (count >= sizeof place || strcmp(name, "") == 0 || strcmp(name, ".") == 0 ||
        strcmp(name, "..") == 0) {
        return tsi_error_set(error, TESS_EIO, "cannot write %s: the path has no file name", path);
    }
    memcpy(place, slash == NULL ? "." : path, count);
    place[count] = '\0';
    char own[TSI_PATH_MAX];
    const char *const found = tsi_origin_find(origin, place, own);
    const int file = tsi_shared_fs_open(AT_FDCWD, found, O_PATH | O_DIRECTORY, 0, NULL);
    if (file < 0) {
        return tsi_error_set(error, TESS_EIO, "cannot write %s: %s", path, strerror(errno));
    }
    const tess_status status = tsi_access_check_opened(access_of(files), file, path, "/", error);
    if (status != TESS_OK) {
        close(file);
        return status;
    }
    *directory = file;
    return TESS_OK;
}

void
tsi_files_close_target(int directory)
{
    if (directory != AT_FDCWD) {
        close(directory);
    }
}

void
tsi_files_remove_temporaries(const struct tsi_files *files, const struct tsi_program *program)
{
    for (int i = 0; program != NULL && i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        const char *temporary = op->temporary;
        int directory = AT_FDCWD;
        if (op->work != TSI_WORK_TILE || op->tile.sink != TSI_SINK_WRITE || temporary == NULL ||
            tsi_npy_is_draft(temporary) ||
            tsi_files_open_target(files, &program->origin, temporary, &directory, NULL) !=
                TESS_OK) {
            continue;
        }
        unlinkat(directory, tsi_npy_name_in(directory, temporary), 0);
        tsi_files_close_target(directory);
    }
}

const char *const *
tsi_files_allowed(const struct tsi_files *files, int *count)
{
    *count = files->allowed_count;
    return (const char *const *)files->allowed;
}
