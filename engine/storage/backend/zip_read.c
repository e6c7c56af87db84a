// SPDX-License-Identifier: Apache-2.0
//
// The read-only backend whose objects are the members of a zip file. A compressed member is
// inflated as a stream up to the end of the requested range, so any range takes a fixed amount of
// memory. A member is checked as a whole before the first range of it is used.

#include <string.h>
#include <zlib.h>

#include "engine/storage/backend/zip.h"
#include "engine/storage/library.h"

#define ZLIB_SYMBOLS(ROW) ROW(inflateInit2_) ROW(inflate) ROW(inflateEnd)
TSI_LIBRARY(zlib, "libz.so.1", ZLIB_SYMBOLS);

#define BUFFER_BYTES 16384

struct inflating {
    z_stream stream;
    const struct tsi_disk_file *file;
    const struct tsi_zip_member *member;
    int64_t start; // of the member's bytes
    unsigned char in[BUFFER_BYTES];
};

// Inflates the next `bytes`; to nowhere if `out` is NULL.
static tess_status
inflate_next(struct inflating *inflating, uint64_t bytes, unsigned char *out,
             struct tsi_error *error)
{
    z_stream *stream = &inflating->stream;
    unsigned char nowhere[BUFFER_BYTES];
    const uint64_t most = out != NULL ? INT32_MAX : sizeof nowhere;
    const uint64_t first = stream->total_out;
    for (uint64_t done = 0; done < bytes; done = stream->total_out - first) {
        if (stream->avail_in == 0) {
            const uint64_t left = inflating->member->stored_bytes - stream->total_in;
            stream->next_in = inflating->in;
            stream->avail_in = (uInt)(left < BUFFER_BYTES ? left : BUFFER_BYTES);
            const tess_status status =
                tsi_disk_read(inflating->file, inflating->start + (int64_t)stream->total_in,
                              stream->avail_in, inflating->in, error);
            if (status != TESS_OK) {
                return status;
            }
        }
        stream->next_out = out != NULL ? out + done : nowhere;
        stream->avail_out = (uInt)(bytes - done < most ? bytes - done : most);
        const int result = zlib.inflate(stream, Z_NO_FLUSH);
        stream->next_out = NULL;
        if (result != Z_OK && (result != Z_STREAM_END || stream->total_out - first < bytes)) {
            return tsi_error_set(error, TESS_EFORMAT, "%s: damaged: it cannot be inflated",
                                 inflating->member->name);
        }
    }
    return TESS_OK;
}

static tess_status
begin_inflating(struct inflating *inflating, struct tsi_error *error)
{
    const tess_status status = tsi_library_load(&zlib_library, error);
    if (status == TESS_OK && zlib.inflateInit2_(&inflating->stream, -MAX_WBITS, ZLIB_VERSION,
                                                sizeof(z_stream)) != Z_OK) {
        return tsi_error_set(error, TESS_ENOMEM, "no memory to inflate %s",
                             inflating->member->name);
    }
    return status;
}

static tess_status
read_range(const struct tsi_disk_file *file, const struct tsi_zip_member *member, int64_t start,
           int64_t offset, size_t bytes, unsigned char *out, struct tsi_error *error)
{
    if (member->method == TSI_ZIP_STORED) {
        return tsi_disk_read(file, start + offset, bytes, out, error);
    }
    struct inflating inflating = {.file = file, .member = member, .start = start};
    tess_status status = begin_inflating(&inflating, error);
    if (status == TESS_OK) {
        status = inflate_next(&inflating, (uint64_t)offset, NULL, error);
        status = status == TESS_OK ? inflate_next(&inflating, bytes, out, error) : status;
        zlib.inflateEnd(&inflating.stream);
    }
    return status;
}

static tess_status
sum_member(const struct tsi_disk_file *file, const struct tsi_zip_member *member, int64_t start,
           uint32_t *crc, struct tsi_error *error)
{
    const bool inflates = member->method != TSI_ZIP_STORED;
    struct inflating inflating = {.file = file, .member = member, .start = start};
    unsigned char piece[BUFFER_BYTES];
    tess_status status = inflates ? begin_inflating(&inflating, error) : TESS_OK;
    if (status != TESS_OK) {
        return status;
    }
    for (uint64_t at = 0; at < member->bytes && status == TESS_OK; at += sizeof piece) {
        const size_t bytes = member->bytes - at < sizeof piece ? member->bytes - at : sizeof piece;
        status = inflates ? inflate_next(&inflating, bytes, piece, error)
                          : tsi_disk_read(file, start + (int64_t)at, bytes, piece, error);
        status = status == TESS_OK ? tsi_codec_crc32((struct tsi_span){piece, bytes}, crc, error)
                                   : status;
    }
    if (inflates) {
        zlib.inflateEnd(&inflating.stream);
    }
    return status;
}

static tess_status
compare_sum(const struct tsi_zip_member *member, uint32_t crc, struct tsi_error *error)
{
    return crc == member->crc ? TESS_OK
                              : tsi_error_set(error, TESS_EFORMAT,
                                              "%s: damaged: its checksum is wrong", member->name);
}

static tess_status
check_once(struct tsi_zip *zip, const struct tsi_disk_file *file,
           const struct tsi_zip_member *member, struct tsi_error *error)
{
    int64_t start = 0;
    uint32_t crc = 0;
    if (member->is_sound) {
        return TESS_OK;
    }
    tess_status status = tsi_zip_locate(file, member, &start, error);
    status = status == TESS_OK ? sum_member(file, member, start, &crc, error) : status;
    status = status == TESS_OK ? compare_sum(member, crc, error) : status;
    if (status == TESS_OK) {
        zip->members.items[member - zip->members.items].is_sound = true;
    }
    return status;
}

tess_status
tsi_zip_check_member(const struct tsi_location *location, const char *name, struct tsi_error *error)
{
    struct tsi_objects objects = {.location = location, .prefix = ""};
    tess_status status = tsi_objects_open(&objects, error);
    const struct tsi_zip_member *member =
        status == TESS_OK ? tsi_zip_find(objects.zip, name) : NULL;
    status = member != NULL ? check_once(objects.zip, &objects.root, member, error) : status;
    tsi_objects_close(&objects);
    return status;
}

tess_status
tsi_zip_peek(const struct tsi_disk_file *file, const struct tsi_zip_member *member, size_t bytes,
             unsigned char *out, struct tsi_error *error)
{
    int64_t start = 0;
    const tess_status status = tsi_zip_locate(file, member, &start, error);
    return status == TESS_OK ? read_range(file, member, start, 0, bytes, out, error) : status;
}

static tess_status
get_member(struct tsi_zip *zip, const struct tsi_disk_file *file, const char *name,
           struct tsi_get *get, struct tsi_error *error)
{
    const struct tsi_zip_member *member = tsi_zip_find(zip, name);
    get->is_missing = member == NULL;
    if (member == NULL) {
        return TESS_OK;
    }
    int64_t start = 0;
    int64_t offset = 0;
    uint32_t crc = 0;
    tess_status status = tsi_zip_locate(file, member, &start, error);
    status = status == TESS_OK ? tsi_backend_fit(get, member->bytes, &offset, error) : status;
    status = status == TESS_OK
                 ? read_range(file, member, start, offset, get->bytes, get->into, error)
                 : status;
    if (status != TESS_OK || get->is_range) {
        return status == TESS_OK ? check_once(zip, file, member, error) : status;
    }
    status = tsi_codec_crc32((struct tsi_span){get->into, get->bytes}, &crc, error);
    return status == TESS_OK ? compare_sum(member, crc, error) : status;
}

static tess_status
get_members(const struct tsi_objects *objects, struct tsi_get *gets, int count,
            struct tsi_error *error)
{
    tess_status status = TESS_OK;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        char name[TSI_PATH_MAX];
        status = tsi_disk_join(name, objects->prefix, gets[i].key, error);
        status = status == TESS_OK ? get_member(objects->zip, &objects->root, name, &gets[i], error)
                                   : status;
    }
    return status;
}

static tess_status
list_members(const struct tsi_objects *objects, const char *folder, struct tsi_names *names,
             struct tsi_error *error)
{
    const struct tsi_zip *zip = objects->zip;
    const size_t length = strlen(folder);
    const char *previous = "";
    tess_status status = TESS_OK;
    for (size_t i = 0; i < zip->members.count && status == TESS_OK; i++) {
        const char *name = zip->members.items[i].name;
        if (length > 0 && (strncmp(name, folder, length) != 0 || name[length] != '/')) {
            continue;
        }
        name += length > 0 ? length + 1 : 0;
        const size_t count = strcspn(name, "/");
        if (count > 0 && strncmp(name, previous, count + 1) != 0) {
            status = tsi_names_add(names, name, count, error);
        }
        previous = name;
    }
    return status;
}

static tess_status
open_zip(struct tsi_objects *objects, struct tsi_error *error)
{
    const tess_status status = tsi_backend_file.open(objects, error);
    return status == TESS_OK ? tsi_zip_acquire(&objects->root, &objects->zip, error) : status;
}

static void
close_zip(struct tsi_objects *objects)
{
    tsi_zip_release(objects->zip);
    objects->zip = NULL;
    tsi_backend_file.close(objects);
}

// A member cannot change without the file, which tsi_objects_check() looks at.
static bool
is_unchanged(const struct tsi_objects *, const char *)
{
    return true;
}

const struct tsi_backend tsi_backend_zip = {
    .open = open_zip,
    .close = close_zip,
    .get = get_members,
    .check_missing = tsi_zip_check_names,
    .is_unchanged = is_unchanged,
    .list = list_members,
};
