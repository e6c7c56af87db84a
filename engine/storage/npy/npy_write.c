// SPDX-License-Identifier: Apache-2.0
//
// Writing an NPY file by many hands. The temporary file has the size and layout of the final one
// from the first chunk on, and behind it one byte for each chunk, which is set once the chunk's
// elements are written. The commit looks for all of them before it cuts them off, so a file with a
// hole never gets the name, whatever became of the writers: a chunk that was written twice is
// harmless. On a cluster the file is a draft (npy_draft.h), which keeps late writers away from it.
//
// Files are opened for writing only. A reader's page would be written back whole by network file
// systems, over what another machine wrote to the same page.

#include "engine/storage/npy/npy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/file_limit.h"
#include "engine/base/file_name.h"
#include "engine/base/memory.h"
#include "engine/storage/backend/publish.h"
#include "engine/storage/npy/npy_draft.h"
#include "engine/storage/npy/npy_file.h"
#include "engine/storage/spill/uncached.h"

enum { WRITTEN = 1, MARK_STEP = 4096 };

#define CACHED_BYTES_MAX ((int64_t)1 << 20)
// A file whose pages are freed sooner than a thread is started has less.
#define OLD_BYTES_MIN ((off_t)16 << 20)

struct layout {
    int64_t header_bytes;
    int64_t data_bytes;
    int64_t file_bytes;
    int64_t marked_bytes; // with the marks behind the file
};

static tess_status
find_layout(const struct tsi_npy_target *target, struct layout *layout, struct tsi_error *error)
{
    const size_t header_bytes = tsi_npy_format_header(target->dtype, &target->shape, NULL, 0);
    if (header_bytes == 0 || target->chunk_count < 0) {
        return tsi_error_set(error, TESS_EINVAL, "%s: no shape of an array", target->path);
    }
    int64_t bytes = (int64_t)tess_dtype_bytes(target->dtype);
    bool fits = true;
    for (int i = 0; i < target->shape.ndim; i++) {
        fits = fits && tsi_mul_i64(bytes, target->shape.size[i], &bytes);
    }
    layout->header_bytes = (int64_t)header_bytes;
    layout->data_bytes = bytes;
    fits = fits && tsi_add_i64(layout->header_bytes, bytes, &layout->file_bytes) &&
           tsi_add_i64(layout->file_bytes, target->chunk_count, &layout->marked_bytes);
    return fits ? TESS_OK : tsi_error_set(error, TESS_EOVERFLOW, "%s: too large", target->path);
}

// Fails, with errno set, if the file cannot have its full size. Its place on the disk is taken at
// once, if the file system can do that: to find one for each block as it is written, and to write
// those blocks when the file gets its name, takes half as long again.
static bool
extend(int file, int64_t bytes)
{
    struct stat info;
    if (fstat(file, &info) != 0) {
        return false;
    }
    if (info.st_size >= (off_t)bytes || fallocate(file, 0, 0, (off_t)bytes) == 0) {
        return true;
    }
    return errno != ENOSPC && errno != EDQUOT && ftruncate(file, (off_t)bytes) == 0;
}

static int
directory_of(const struct tsi_npy_target *target)
{
    return target->directory != NULL ? *target->directory : AT_FDCWD;
}

const char *
tsi_npy_name_in(int directory, const char *path)
{
    const char *const slash = directory == AT_FDCWD ? NULL : strrchr(path, '/');
    return slash == NULL ? path : slash + 1;
}

static const char *
name_of(const struct tsi_npy_target *target, const char *path)
{
    return tsi_npy_name_in(directory_of(target), path);
}

// The first axis from which on the box is contiguous in the file: behind it, it has all of every
// axis.
static int
first_contiguous_axis(const tess_shape *shape, const int64_t *size)
{
    int axis = shape->ndim;
    while (axis > 0 && size[axis - 1] == shape->size[axis - 1]) {
        axis--;
    }
    return axis > 0 ? axis - 1 : 0;
}

// Steps `coords` through the first `axes` axes of a box in C order; false after the last.
static bool
next_span(int64_t *coords, const int64_t *size, int axes)
{
    for (int i = axes - 1; i >= 0; i--) {
        if (++coords[i] < size[i]) {
            return true;
        }
        coords[i] = 0;
    }
    return false;
}

// Writes one span of a chunk. With `writes` its pages are let go, some at a time: a control group
// that has not much room beside what the process takes would be killed for them.
static tess_status
write_span(int file, const char *path, int64_t offset, const char *from, int64_t bytes,
           struct tsi_uncached_writes *writes, struct tsi_error *error)
{
    const int64_t most = writes != NULL ? CACHED_BYTES_MAX : bytes;
    tess_status status = TESS_OK;
    for (int64_t done = 0; done < bytes && status == TESS_OK; done += most) {
        const int64_t count = bytes - done < most ? bytes - done : most;
        const int64_t at = offset + done;
        status = tsi_npy_file_write(file, path, at, from + done, (size_t)count, error);
        if (writes != NULL) {
            tsi_uncached_note(writes, file, (uint64_t)at, (uint64_t)count);
        }
    }
    return status;
}

static tess_status
write_box(int file, const struct tsi_npy_target *target, const struct layout *layout,
          const int64_t *start, const int64_t *size, const void *data, struct tsi_error *error)
{
    const tess_shape *shape = &target->shape;
    const int axes = first_contiguous_axis(shape, size);
    int64_t span_bytes = (int64_t)tess_dtype_bytes(target->dtype);
    for (int i = axes; i < shape->ndim; i++) {
        span_bytes *= size[i];
    }
    int64_t coords[TESS_NDIM_MAX] = {0};
    const char *from = data;
    struct tsi_uncached_writes noted = {.count = 0};
    struct tsi_uncached_writes *writes = tsi_uncached_is_wanted() ? &noted : NULL;
    do {
        int64_t element = 0;
        for (int i = 0; i < shape->ndim; i++) {
            element = element * shape->size[i] + start[i] + coords[i];
        }
        const int64_t offset =
            layout->header_bytes + element * (int64_t)tess_dtype_bytes(target->dtype);
        const tess_status status =
            write_span(file, target->temporary, offset, from, span_bytes, writes, error);
        if (status != TESS_OK) {
            return status;
        }
        from += span_bytes;
    } while (next_span(coords, size, axes));
    tsi_uncached_flush(&noted, file);
    return TESS_OK;
}

static bool
box_fits(const struct tsi_npy_target *target, const int64_t *start, const int64_t *size)
{
    for (int i = 0; i < target->shape.ndim; i++) {
        if (start[i] < 0 || size[i] < 0 || start[i] > target->shape.size[i] ||
            size[i] > target->shape.size[i] - start[i]) {
            return false;
        }
    }
    return true;
}

static bool
box_is_empty(const struct tsi_npy_target *target, const int64_t *size)
{
    for (int i = 0; i < target->shape.ndim; i++) {
        if (size[i] == 0) {
            return true;
        }
    }
    return false;
}

static tess_status
fill_chunk(int file, const struct tsi_npy_target *target, const struct layout *layout,
           int64_t chunk, const int64_t *start, const int64_t *size, const void *data,
           struct tsi_error *error)
{
    static const unsigned char mark = WRITTEN;
    if (!extend(file, layout->marked_bytes)) {
        return tsi_npy_file_failed(error, "extend", target->temporary);
    }
    if (!box_is_empty(target, size)) {
        const tess_status status = write_box(file, target, layout, start, size, data, error);
        if (status != TESS_OK) {
            return status;
        }
    }
    return tsi_npy_file_write(file, target->temporary, layout->file_bytes + chunk, &mark,
                              sizeof mark, error);
}

// The successor of a file is private until it is published.
static mode_t
mode_of_temporary(const struct tsi_npy_target *target)
{
    const bool replaces =
        target->path[0] != '\0' &&
        faccessat(directory_of(target), name_of(target, target->path), F_OK, 0) == 0;
    return replaces ? S_IRUSR | S_IWUSR : DEFFILEMODE;
}

static tess_status
open_and_fill(const struct tsi_npy_target *target, const struct layout *layout, int64_t chunk,
              const int64_t *start, const int64_t *size, const void *data, struct tsi_error *error)
{
    const int file =
        openat(directory_of(target), name_of(target, target->temporary),
               O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, mode_of_temporary(target));
    if (file < 0) {
        return tsi_npy_file_failed(error, "create", target->temporary);
    }
    struct tsi_file_limit limit;
    tsi_file_limit_begin(&limit);
    tess_status status = fill_chunk(file, target, layout, chunk, start, size, data, error);
    tsi_file_limit_end(&limit);
    // Some file systems report only here that the disk is full.
    if (close(file) != 0 && errno != EINTR && status == TESS_OK) {
        status = tsi_npy_file_failed(error, "write", target->temporary);
    }
    return status;
}

tess_status
tsi_npy_write_chunk(const struct tsi_npy_target *target, int64_t chunk, const int64_t *start,
                    const int64_t *size, const void *data, struct tsi_error *error)
{
    struct layout layout = {0};
    tess_status status = find_layout(target, &layout, error);
    if (status != TESS_OK) {
        return status;
    }
    if (chunk < 0 || chunk >= target->chunk_count || !box_fits(target, start, size)) {
        return tsi_error_set(error, TESS_EINVAL, "%s: chunk %" PRId64 " is not of the array",
                             target->path, chunk);
    }
    struct tsi_npy_ticket ticket;
    status = tsi_npy_ticket_take(&ticket, directory_of(target), name_of(target, target->temporary),
                                 error);
    status = status == TESS_OK ? open_and_fill(target, &layout, chunk, start, size, data, error)
                               : status;
    tsi_npy_ticket_give(&ticket);
    return status;
}

static tess_status
check_marks(int file, const struct tsi_npy_target *target, const struct layout *layout,
            struct tsi_error *error)
{
    unsigned char marks[MARK_STEP];
    for (int64_t chunk = 0; chunk < target->chunk_count; chunk += MARK_STEP) {
        const int64_t left = target->chunk_count - chunk;
        const size_t count = left < MARK_STEP ? (size_t)left : MARK_STEP;
        const tess_status status = tsi_npy_file_read(
            file, target->temporary, layout->file_bytes + chunk, marks, count, error);
        if (status != TESS_OK) {
            return status;
        }
        for (size_t i = 0; i < count; i++) {
            if (marks[i] != WRITTEN) {
                return tsi_error_set(error, TESS_EIO, "%s: chunk %" PRId64 " was not written",
                                     target->temporary, chunk + (int64_t)i);
            }
        }
    }
    return TESS_OK;
}

// Whether an earlier commit has written the header and cut off the marks, but failed to publish.
static bool
is_finished(int file, const struct layout *layout)
{
    unsigned char first = 0;
    return lseek(file, 0, SEEK_END) == layout->file_bytes && pread(file, &first, 1, 0) == 1 &&
           first != 0;
}

static bool
is_quick(const struct tsi_npy_target *target)
{
    const size_t count = strlen(target->temporary);
    const size_t end = sizeof TSI_NPY_QUICK_END - 1;
    return count > end && strcmp(target->temporary + count - end, TSI_NPY_QUICK_END) == 0;
}

// Makes of the temporary file, all of whose chunks are there, an NPY file, and unless it is a quick
// one a durable one. Nearly all of the time goes to the first fsync(), and until it is over the
// marks stay, so that a commit that was cut short can be made again.
static tess_status
finish_file(int file, const struct tsi_npy_target *target, const struct layout *layout,
            struct tsi_error *error)
{
    unsigned char header[TSI_NPY_FORMAT_BYTES_MAX];
    tess_status status =
        is_finished(file, layout) ? TESS_OK : check_marks(file, target, layout, error);
    if (status != TESS_OK) {
        return status;
    }
    const size_t bytes =
        tsi_npy_format_header(target->dtype, &target->shape, header, sizeof header);
    status = tsi_npy_file_write(file, target->temporary, 0, header, bytes, error);
    if (status != TESS_OK) {
        return status;
    }
    const bool syncs = !is_quick(target);
    if ((syncs && fsync(file) != 0) || ftruncate(file, (off_t)layout->file_bytes) != 0 ||
        (syncs && fsync(file) != 0)) {
        return tsi_npy_file_failed(error, "write", target->temporary);
    }
    return TESS_OK;
}

// A new name is durable when its directory is. Not every file system can do that; then there is
// nothing more that could be done.
static tess_status
sync_directory(const struct tsi_npy_target *target, struct tsi_error *error)
{
    const char *const path = target->path;
    char directory[PATH_MAX];
    const char *slash = strrchr(path, '/');
    const size_t count = slash == NULL ? 0 : slash == path ? 1 : (size_t)(slash - path);
    if (count >= sizeof directory) {
        return tsi_error_set(error, TESS_EIO, "%s: name too long", path);
    }
    memcpy(directory, path, count);
    directory[count] = '\0';
    const bool is_here = count == 0 || directory_of(target) != AT_FDCWD;
    const int file =
        openat(directory_of(target), is_here ? "." : directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (file < 0) {
        return tsi_npy_file_failed(error, "open the directory of", path);
    }
    tess_status status = TESS_OK;
    if (fsync(file) != 0 && errno != EINVAL && errno != ENOTSUP) {
        status = tsi_npy_file_failed(error, "write the directory of", path);
    }
    close(file);
    return status;
}

static void *
close_old(void *file)
{
    close((int)(intptr_t)file);
    return NULL;
}

// Gives the finished file its name. What had it goes, and to free the pages of a large file takes a
// fifth as long as to write them: a quick commit leaves that to a thread of its own.
static tess_status
take_name(const struct tsi_npy_target *target, struct tsi_error *error)
{
    const int directory = directory_of(target);
    const char *const name = name_of(target, target->path);
    const int old = is_quick(target)
                        ? openat(directory, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
                        : -1;
    const struct tsi_publication publication = {directory, name_of(target, target->temporary), name,
                                                .is_durable = !is_quick(target)};
    const tess_status status = tsi_publish(&publication, error);
    struct stat info;
    pthread_t thread;
    if (old >= 0 && status == TESS_OK && fstat(old, &info) == 0 && info.st_size >= OLD_BYTES_MIN &&
        pthread_create(&thread, NULL, close_old, (void *)(intptr_t)old) == 0) {
        (void)pthread_detach(thread);
    } else if (old >= 0) {
        close(old);
    }
    return status;
}

static tess_status
check_name(const struct tsi_npy_target *target, struct tsi_error *error)
{
    return tsi_file_name_is_free(directory_of(target), name_of(target, target->path))
               ? TESS_OK
               : tsi_error_set(error, TESS_EIO, "cannot replace %s: it is not a regular file",
                               target->path);
}

tess_status
tsi_npy_rename(const struct tsi_npy_target *target, struct tsi_error *error)
{
    tess_status status = check_name(target, error);
    status = status == TESS_OK ? take_name(target, error) : status;
    return status == TESS_OK && !is_quick(target) ? sync_directory(target, error) : status;
}

tess_status
tsi_npy_commit(const struct tsi_npy_target *target, struct tsi_error *error)
{
    struct layout layout = {0};
    tess_status status = find_layout(target, &layout, error);
    status = status == TESS_OK ? check_name(target, error) : status;
    if (status != TESS_OK) {
        return status;
    }
    const int file = openat(directory_of(target), name_of(target, target->temporary),
                            O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (file < 0) {
        return tsi_npy_file_failed(error, "open", target->temporary);
    }
    struct tsi_file_limit limit;
    tsi_file_limit_begin(&limit);
    status = finish_file(file, target, &layout, error);
    tsi_file_limit_end(&limit);
    if (close(file) != 0 && errno != EINTR && status == TESS_OK) {
        status = tsi_npy_file_failed(error, "write", target->temporary);
    }
    return status == TESS_OK ? tsi_npy_rename(target, error) : status;
}
