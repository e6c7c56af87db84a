// SPDX-License-Identifier: Apache-2.0
//
// The records of writes, which are stored in the folder of their array. docs/guide/resume.md
// specifies them. In all functions, the prefix of `array` is the name of that array.
//
//     .tessera-unfinished/ID.json   a write that has begun
//     .tessera-unfinished/ID/       its receipts (receipts.h) and its other state
//     .tessera-finished/ID.json     a resumable write that has ended
//     .tessera-reads/               the files that Python tasks have read; only Python uses it

#ifndef TSI_STORAGE_ZARR_ZARR_RECORD_H
#define TSI_STORAGE_ZARR_ZARR_RECORD_H

#include "engine/storage/backend/hold.h"
#include "engine/storage/entry.h"

#define TSI_ZARR_RECORD_VERSION 1
#define TSI_ZARR_RECORD_PREFIX ".tessera-"
#define TSI_ZARR_RECORD_UNFINISHED TSI_ZARR_RECORD_PREFIX "unfinished"
#define TSI_ZARR_RECORD_FINISHED TSI_ZARR_RECORD_PREFIX "finished"
#define TSI_ZARR_RECORD_READS TSI_ZARR_RECORD_PREFIX "reads"
#define TSI_ZARR_RECORD_KEY_MAX 64

struct tsi_zarr_record {
    uint64_t id; // the fingerprint of a resumable write, or else a random number; never 0
    bool is_resumable;
    bool has_owner; // it is not resumable, and has not failed, although it may have been killed
    tess_store_mode mode; // TESS_STORE_REPLACE only if there was an array to replace
    int64_t start[TESS_NDIM_MAX];
    tess_shape shape;
    int64_t stored_bytes; // of its objects, once they are all written; otherwise −1
};

typedef TSI_VEC(struct tsi_zarr_record) tsi_zarr_record_list;

// The key that consists of `folder`, a slash, `id` and `end`.
const char *tsi_zarr_record_key(char key[TSI_ZARR_RECORD_KEY_MAX], const char *folder, uint64_t id,
                                const char *end);

// Sets `record->id` to 0 if there is none. Fails with TESS_EFORMAT if it is damaged, and with
// TESS_EVERSION if it has another version.
tess_status tsi_zarr_record_get(const struct tsi_objects *array, const char *key,
                                struct tsi_zarr_record *record, struct tsi_error *error);

// Unless it `replaces`, it leaves an existing record as it is.
tess_status tsi_zarr_record_put(const struct tsi_objects *array, const char *key,
                                const struct tsi_zarr_record *record, bool replaces,
                                struct tsi_error *error);

// Adds the names of the records in `folder`.
tess_status tsi_zarr_record_names(const struct tsi_objects *array, const char *folder,
                                  struct tsi_names *names, struct tsi_error *error);

// Adds the records of all unfinished writes. Fails as tsi_zarr_record_get() does.
tess_status tsi_zarr_record_list_unfinished(const struct tsi_objects *array,
                                            tsi_zarr_record_list *records, struct tsi_error *error);

// The same for the finished writes of the array, without those of whole datasets.
tess_status tsi_zarr_record_list_finished(const struct tsi_objects *array,
                                          tsi_zarr_record_list *records, struct tsi_error *error);

// Removes the record and the state of an unfinished write.
tess_status tsi_zarr_record_remove(const struct tsi_objects *array,
                                   const struct tsi_zarr_record *record, struct tsi_error *error);

// Whether the two writes have an element in common, and whether `outer` has all of `inner`.
bool tsi_zarr_record_overlaps(const struct tsi_zarr_record *a, const struct tsi_zarr_record *b);
bool tsi_zarr_record_covers(const struct tsi_zarr_record *outer,
                            const struct tsi_zarr_record *inner);

// Returns a sentence for the user if the array or group `name` has an unfinished write, and
// otherwise NULL. A store that cannot be listed has none. On a disk, the write of a dataset
// counts for its variables too.
const char *tsi_zarr_record_describe(const struct tsi_objects *objects, const char *name,
                                     struct tsi_arena *arena);

#endif
