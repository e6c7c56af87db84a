// SPDX-License-Identifier: Apache-2.0
//
// The table of a zip file is its central directory, which the record at its end points to. Numbers
// that do not fit 32 bits are all ones there, and stand in a record or an extra field of zip64.

#include "engine/storage/backend/zip.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/storage/lock.h"

// What macOS adds to a folder that it compresses.
#define MAC_FOLDER "__MACOSX/"

enum {
    END_SIGNATURE = 0x06054B50,
    END64_SIGNATURE = 0x06064B50,
    LOCATOR_SIGNATURE = 0x07064B50,
    CENTRAL_SIGNATURE = 0x02014B50,
    LOCAL_SIGNATURE = 0x04034B50,
    END_BYTES = 22,
    END64_BYTES = 56,
    LOCATOR_BYTES = 20,
    CENTRAL_BYTES = 46,
    LOCAL_BYTES = 30,
    TAIL_BYTES = LOCATOR_BYTES + END_BYTES + UINT16_MAX, // with the longest comment
    TABLE_BYTES_MAX = 1 << 30,
    TABLES_KEPT = 8,
    NAMES_CHECKED_MAX = 10000,
};

// Under TSI_LOCK_ZIPS. Being here counts as a user.
static struct tsi_zip *kept[TABLES_KEPT];
static unsigned kept_count;

static uint64_t
number_at(const unsigned char *bytes, size_t width)
{
    uint64_t number = 0;
    memcpy(&number, bytes, width);
    return number;
}

static tess_status
fail_damaged(const struct tsi_disk_file *file, struct tsi_error *error)
{
    return tsi_error_set(error, TESS_EFORMAT, "%s is a damaged zip file, or is truncated",
                         file->name);
}

// The caller frees `*out`.
static tess_status
read_range(const struct tsi_disk_file *file, uint64_t offset, uint64_t bytes, unsigned char **out,
           struct tsi_error *error)
{
    if (bytes > (uint64_t)file->info.st_size || bytes > TABLE_BYTES_MAX) {
        fail_damaged(file, error);
        return TESS_EFORMAT;
    }
    *out = tsi_alloc(bytes + 1);
    if (*out == NULL) {
        tsi_error_set(error, TESS_ENOMEM, "no memory to open %s", file->name);
        return TESS_ENOMEM;
    }
    return tsi_disk_read(file, (int64_t)offset, bytes, *out, error);
}

static tess_status
find_table(const struct tsi_disk_file *file, struct tsi_span tail, uint64_t *offset,
           uint64_t *bytes, struct tsi_error *error)
{
    int64_t at = (int64_t)tail.bytes - END_BYTES;
    while (at >= 0 && number_at(tail.data + at, 4) != END_SIGNATURE) {
        at--;
    }
    if (at < 0) {
        return fail_damaged(file, error);
    }
    const unsigned char *end = tail.data + at;
    *bytes = number_at(end + 12, 4);
    *offset = number_at(end + 16, 4);
    if (at < LOCATOR_BYTES || number_at(end - LOCATOR_BYTES, 4) != LOCATOR_SIGNATURE) {
        return TESS_OK;
    }
    unsigned char end64[END64_BYTES] = {0};
    const tess_status status = tsi_disk_read(file, (int64_t)number_at(end - LOCATOR_BYTES + 8, 8),
                                             sizeof end64, end64, error);
    *bytes = number_at(end64 + 40, 8);
    *offset = number_at(end64 + 48, 8);
    return status == TESS_OK && number_at(end64, 4) != END64_SIGNATURE ? fail_damaged(file, error)
                                                                       : status;
}

// Takes the numbers of zip64 from the extra fields, each of which has a tag and a length.
static void
widen(struct tsi_zip_member *member, const unsigned char *extra, size_t bytes)
{
    size_t at = 0;
    while (at + 4 <= bytes && number_at(extra + at, 2) != 1) {
        at += 4 + number_at(extra + at + 2, 2);
    }
    at += 4;
    uint64_t *const numbers[] = {&member->bytes, &member->stored_bytes, &member->header_offset};
    for (int i = 0; i < 3 && at + 8 <= bytes; i++) {
        if (*numbers[i] == UINT32_MAX) {
            *numbers[i] = number_at(extra + at, 8);
            at += 8;
        }
    }
}

// Some programs of Windows write backslashes, and some of Unix "./" before every name.
static void
copy_name(char *name, const unsigned char *stored, size_t bytes)
{
    const size_t skipped = bytes >= 2 && memcmp(stored, "./", 2) == 0 ? 2 : 0;
    for (size_t i = skipped; i < bytes; i++) {
        name[i - skipped] = (char)(stored[i] == '\\' ? '/' : stored[i]);
    }
}

static tess_status
read_members(struct tsi_zip *zip, const struct tsi_disk_file *file, struct tsi_span table,
             struct tsi_error *error)
{
    for (size_t at = 0; at < table.bytes;) {
        const unsigned char *record = table.data + at;
        if (table.bytes - at < CENTRAL_BYTES || number_at(record, 4) != CENTRAL_SIGNATURE) {
            return fail_damaged(file, error);
        }
        const size_t name_bytes = number_at(record + 28, 2);
        const size_t extra_bytes = number_at(record + 30, 2);
        at += CENTRAL_BYTES + name_bytes + extra_bytes + number_at(record + 32, 2);
        if (at > table.bytes) {
            return fail_damaged(file, error);
        }
        char *name = tsi_arena_alloc(&zip->arena, name_bytes + 1);
        struct tsi_zip_member member = {
            .name = name,
            .is_encrypted = (record[8] & 1) != 0,
            .method = (uint16_t)number_at(record + 10, 2),
            .crc = (uint32_t)number_at(record + 16, 4),
            .stored_bytes = number_at(record + 20, 4),
            .bytes = number_at(record + 24, 4),
            .header_offset = number_at(record + 42, 4),
        };
        widen(&member, record + CENTRAL_BYTES + name_bytes, extra_bytes);
        if (name == NULL || !tsi_vec_push(&zip->members, member)) {
            return tsi_error_set(error, TESS_ENOMEM, "no memory to open %s", file->name);
        }
        copy_name(name, record + CENTRAL_BYTES, name_bytes);
    }
    return TESS_OK;
}

static int
compare_members(const void *first, const void *second)
{
    const struct tsi_zip_member *a = first;
    const struct tsi_zip_member *b = second;
    const int order = strcmp(a->name, b->name);
    return order != 0
               ? order
               : (a->header_offset > b->header_offset) - (a->header_offset < b->header_offset);
}

tess_status
tsi_zip_init(struct tsi_zip *zip, const struct tsi_disk_file *file, struct tsi_error *error)
{
    const uint64_t size = (uint64_t)file->info.st_size;
    const size_t tail_bytes = size < TAIL_BYTES ? size : TAIL_BYTES;
    unsigned char *tail = NULL;
    unsigned char *table = NULL;
    uint64_t offset = 0;
    uint64_t bytes = 0;
    tess_status status = read_range(file, size - tail_bytes, tail_bytes, &tail, error);
    status = status == TESS_OK
                 ? find_table(file, (struct tsi_span){tail, tail_bytes}, &offset, &bytes, error)
                 : status;
    status = status == TESS_OK ? read_range(file, offset, bytes, &table, error) : status;
    status = status == TESS_OK ? read_members(zip, file, (struct tsi_span){table, bytes}, error)
                               : status;
    if (status == TESS_OK && zip->members.count > 0) {
        qsort(zip->members.items, zip->members.count, sizeof *zip->members.items, compare_members);
    }
    tsi_free(tail);
    tsi_free(table);
    return status;
}

void
tsi_zip_fini(struct tsi_zip *zip)
{
    tsi_vec_fini(&zip->members);
    tsi_arena_fini(&zip->arena);
}

static void
drop_user(struct tsi_zip *zip)
{
    if (zip != NULL && --zip->users == 0) {
        tsi_zip_fini(zip);
        tsi_free(zip);
    }
}

static tess_status
find_or_read(const struct tsi_disk_file *file, struct tsi_zip **found, struct tsi_error *error)
{
    const uint64_t mark = tsi_disk_state(file).mark;
    for (int i = 0; i < TABLES_KEPT; i++) {
        if (kept[i] != NULL && kept[i]->mark == mark) {
            kept[i]->users++;
            *found = kept[i];
            return TESS_OK;
        }
    }
    struct tsi_zip *zip = tsi_calloc(1, sizeof *zip);
    if (zip == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "no memory to open %s", file->name);
    }
    *zip = (struct tsi_zip){.mark = mark, .users = 1};
    const tess_status status = tsi_zip_init(zip, file, error);
    if (status != TESS_OK) {
        drop_user(zip);
        return status;
    }
    drop_user(kept[kept_count % TABLES_KEPT]);
    zip->users++;
    *found = kept[kept_count++ % TABLES_KEPT] = zip;
    return TESS_OK;
}

tess_status
tsi_zip_acquire(const struct tsi_disk_file *file, struct tsi_zip **zip, struct tsi_error *error)
{
    tsi_lock_take(TSI_LOCK_ZIPS);
    const tess_status status = find_or_read(file, zip, error);
    tsi_lock_give(TSI_LOCK_ZIPS);
    return status;
}

void
tsi_zip_release(struct tsi_zip *zip)
{
    if (zip != NULL) {
        tsi_lock_take(TSI_LOCK_ZIPS);
        drop_user(zip);
        tsi_lock_give(TSI_LOCK_ZIPS);
    }
}

const struct tsi_zip_member *
tsi_zip_find(const struct tsi_zip *zip, const char *name)
{
    const struct tsi_zip_member *members = zip->members.items;
    size_t low = 0;
    for (size_t high = zip->members.count; low < high;) {
        const size_t middle = (low + high) / 2;
        if (strcmp(members[middle].name, name) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 && strcmp(members[low - 1].name, name) == 0 ? &members[low - 1] : NULL;
}

void
tsi_zip_folder(const struct tsi_zip *zip, char folder[TSI_PATH_MAX])
{
    const char *first = "";
    size_t length = 0;
    for (size_t i = 0; i < zip->members.count; i++) {
        const char *name = zip->members.items[i].name;
        if (name[0] == '\0' || strstr(name, MAC_FOLDER) == name) {
            continue;
        }
        if (first[0] == '\0') {
            first = name;
            length = strcspn(name, "/");
        }
        if (first[length] != '/' || strncmp(name, first, length + 1) != 0) {
            length = 0;
            break;
        }
    }
    snprintf(folder, TSI_PATH_MAX, "%.*s", (int)length, first);
}

tess_status
tsi_zip_locate(const struct tsi_disk_file *file, const struct tsi_zip_member *member,
               int64_t *offset, struct tsi_error *error)
{
    unsigned char header[LOCAL_BYTES];
    if (member->is_encrypted) {
        return tsi_error_set(error, TESS_EFORMAT, "%s is encrypted", member->name);
    }
    if (member->method != TSI_ZIP_STORED && member->method != TSI_ZIP_DEFLATED) {
        return tsi_error_unsupported(error, TESS_EFORMAT,
                                     "%s has the zip method %d, which is not supported",
                                     member->name, member->method);
    }
    const tess_status status =
        tsi_disk_read(file, (int64_t)member->header_offset, sizeof header, header, error);
    if (status != TESS_OK) {
        return status;
    }
    *offset = (int64_t)(member->header_offset + LOCAL_BYTES + number_at(header + 26, 2) +
                        number_at(header + 28, 2));
    // Two bits of deflate stand for 258 bytes at most.
    const bool is_sound =
        number_at(header, 4) == LOCAL_SIGNATURE && *offset <= file->info.st_size &&
        member->stored_bytes <= (uint64_t)(file->info.st_size - *offset) &&
        (member->method == TSI_ZIP_STORED ? member->bytes == member->stored_bytes
                                          : member->bytes / (4 * 258) <= member->stored_bytes);
    return is_sound ? TESS_OK : fail_damaged(file, error);
}

static bool
has_its_name(const struct tsi_disk_file *file, const struct tsi_zip_member *member)
{
    unsigned char header[LOCAL_BYTES + TSI_PATH_MAX];
    char name[TSI_PATH_MAX] = "";
    const int64_t offset = (int64_t)member->header_offset;
    if (tsi_disk_read(file, offset, LOCAL_BYTES, header, NULL) != TESS_OK) {
        return false;
    }
    const size_t bytes = number_at(header + 26, 2);
    if (bytes >= sizeof name ||
        tsi_disk_read(file, offset, LOCAL_BYTES + bytes, header, NULL) != TESS_OK) {
        return false;
    }
    copy_name(name, header + LOCAL_BYTES, bytes);
    return strcmp(name, member->name) == 0;
}

tess_status
tsi_zip_check_names(const struct tsi_objects *objects, struct tsi_error *error)
{
    struct tsi_zip *zip = objects->zip;
    const struct tsi_disk_file *file = &objects->root;
    const size_t count = zip->members.count <= NAMES_CHECKED_MAX ? zip->members.count : 0;
    for (size_t i = 0; i < count && !zip->has_sound_names; i++) {
        if (!has_its_name(file, &zip->members.items[i])) {
            return fail_damaged(file, error);
        }
    }
    zip->has_sound_names = true;
    return TESS_OK;
}
