// SPDX-License-Identifier: Apache-2.0
//
// The read-only backend whose objects are the members of a zip file. A compressed member is
// inflated as a stream up to the end of the requested range, so any range takes a fixed amount of
// memory.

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
inflate_range(struct inflating *inflating, int64_t offset, struct tsi_get *get,
              struct tsi_error *error)
{
    tess_status status = tsi_library_load(&zlib_library, error);
    if (status != TESS_OK) {
        return status;
    }
    if (zlib.inflateInit2_(&inflating->stream, -MAX_WBITS, ZLIB_VERSION, sizeof(z_stream)) !=
        Z_OK) {
        return tsi_error_set(error, TESS_ENOMEM, "no memory to inflate %s", get->key);
    }
    status = inflate_next(inflating, (uint64_t)offset, NULL, error);
    status = status == TESS_OK ? inflate_next(inflating, get->bytes, get->into, error) : status;
    zlib.inflateEnd(&inflating->stream);
    return status;
}

static tess_status
check_sum(const struct tsi_zip_member *member, const struct tsi_get *get, struct tsi_error *error)
{
    uint32_t crc = 0;
    const tess_status status =
        tsi_codec_crc32((struct tsi_span){get->into, get->bytes}, &crc, error);
    if (status == TESS_OK && crc != member->crc) {
        return tsi_error_set(error, TESS_EFORMAT, "%s: damaged: its checksum is wrong",
                             member->name);
    }
    return status;
}

static tess_status
get_member(const struct tsi_zip *zip, const struct tsi_disk_file *file, const char *name,
           struct tsi_get *get, struct tsi_error *error)
{
    const struct tsi_zip_member *member = tsi_zip_find(zip, name);
    get->is_missing = member == NULL;
    if (member == NULL) {
        return TESS_OK;
    }
    int64_t start = 0;
    int64_t offset = 0;
    tess_status status = tsi_zip_locate(file, member, &start, error);
    status = status == TESS_OK ? tsi_backend_fit(get, member->bytes, &offset, error) : status;
    if (status == TESS_OK && member->method == TSI_ZIP_STORED) {
        status = tsi_disk_read(file, start + offset, get->bytes, get->into, error);
    } else if (status == TESS_OK) {
        struct inflating inflating = {.file = file, .member = member, .start = start};
        status = inflate_range(&inflating, offset, get, error);
    }
    return status == TESS_OK && !get->is_range ? check_sum(member, get, error) : status;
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
