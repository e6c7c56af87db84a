// SPDX-License-Identifier: Apache-2.0
//
// The headers of many local NetCDF files. Equal descriptions are kept once, so a file that is like
// an earlier one costs a few words for each variable.

#ifndef TSI_STORAGE_NETCDF_HEADERS_H
#define TSI_STORAGE_NETCDF_HEADERS_H

#include <pthread.h>

#include "engine/storage/netcdf/joined.h"

struct tsi_headers_member {
    const struct tsi_entry *entry; // it has a refusal unless it can be a piece of a joined array
    int64_t offset;
    uint64_t meaning;
};

struct tsi_headers_file {
    char *path; // resolved
    struct tsi_file_state state;
    uint64_t identity;
    const struct tsi_entry *group;      // NULL if the file could not be read
    struct tsi_headers_member *members; // in the order of the group's sorted names
};

struct tess_files {
    char group[TSI_PATH_MAX];
    int64_t count;
    struct tsi_headers_file *files;
    pthread_mutex_t lock;   // of `entries`
    struct tsi_map entries; // by a checksum of what they tell
};

// Makes room for `count` files. Returns NULL when memory is out.
struct tess_files *tsi_headers_new(int64_t count);
void tsi_headers_free(struct tess_files *headers);

// Describes file `index`. Several threads may do so for different files. Fails only with
// TESS_ENOMEM; a file that cannot be read has no group.
tess_status tsi_headers_add(struct tess_files *headers, int64_t index, const char *path);

// Returns a member of the group of a file, or NULL if there is none of that name.
const struct tsi_headers_member *tsi_headers_find(const struct tsi_headers_file *file,
                                                  const char *name);

// Returns the piece of a member without a refusal. It accepts appends to its file.
struct tsi_joined_piece tsi_headers_piece(const struct tsi_headers_file *file,
                                          const struct tsi_headers_member *member);

#endif
