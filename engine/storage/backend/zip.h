// SPDX-License-Identifier: Apache-2.0
//
// Zip files, also beyond 4 GiB and 65,535 members. Threads read members, and ranges of those that
// are not compressed, side by side from one table. Damage is TESS_EFORMAT.

#ifndef TSI_STORAGE_BACKEND_ZIP_H
#define TSI_STORAGE_BACKEND_ZIP_H

#include "engine/storage/backend/objects.h"

enum {
    TSI_ZIP_STORED = 0, // methods
    TSI_ZIP_DEFLATED = 8,
};

struct tsi_zip_member {
    const char *name;
    uint64_t header_offset;
    uint64_t stored_bytes;
    uint64_t bytes;
    uint32_t crc;
    uint16_t method;
    bool is_encrypted;
    _Atomic bool is_sound; // its checksum has been found right
};

struct tsi_zip {
    struct tsi_arena arena;
    TSI_VEC(struct tsi_zip_member) members; // by name; of equal ones the last counts
    uint64_t mark;                          // of the file's state
    int users;
    _Atomic bool has_sound_names;
};

// Reads the table of `file`, which may hold anything, into one that is all zero.
tess_status tsi_zip_init(struct tsi_zip *zip, const struct tsi_disk_file *file,
                         struct tsi_error *error);
void tsi_zip_fini(struct tsi_zip *zip);

// The same of a table that is kept for the next task. Release accepts NULL.
tess_status tsi_zip_acquire(const struct tsi_disk_file *file, struct tsi_zip **zip,
                            struct tsi_error *error);
void tsi_zip_release(struct tsi_zip *zip);

// NULL if there is none.
const struct tsi_zip_member *tsi_zip_find(const struct tsi_zip *zip, const char *name);

// The one folder that all members are in, as after `zip -r`; else "".
void tsi_zip_folder(const struct tsi_zip *zip, char folder[TSI_PATH_MAX]);

// Where the member's bytes begin. Refuses other methods than the two.
tess_status tsi_zip_locate(const struct tsi_disk_file *file, const struct tsi_zip_member *member,
                           int64_t *offset, struct tsi_error *error);

// Reads the first `bytes` of a member, without checking them.
tess_status tsi_zip_peek(const struct tsi_disk_file *file, const struct tsi_zip_member *member,
                         size_t bytes, unsigned char *out, struct tsi_error *error);

// Reads all of the member `name` to check it, unless this process has done so. Any range of a
// member needs that, since there is only one checksum.
tess_status tsi_zip_check_member(const struct tsi_location *location, const char *name,
                                 struct tsi_error *error);

// A member whose name is damaged in the table seems to be missing. This holds the table against
// the members' own headers, once, unless they are so many that it would take long.
tess_status tsi_zip_check_names(const struct tsi_objects *objects, struct tsi_error *error);

// Writes the members of the zip file `path` into `directory`. Fails with TESS_EINVAL if all are in
// one folder.
tess_status tsi_zip_unpack(const char *path, const char *directory, struct tsi_error *error);

// Loads libzip, which tsi_zip_pack() needs. Fails as tsi_library_load().
tess_status tsi_zip_load_writer(struct tsi_error *error);

// Packs the files below `directory`, uncompressed, into the new file `path`, which messages call
// `name`. `path` may be in `directory`.
tess_status tsi_zip_pack(const char *directory, const char *path, const char *name, bool is_durable,
                         struct tsi_error *error);

#endif
