// SPDX-License-Identifier: Apache-2.0
//
// The interface of a storage backend: a key-value store of objects, such as the files of a
// directory. To add one, define `tsi_backend_NAME` in a new file and append a row to TSI_BACKENDS.
// Other code calls a backend through objects.h and hold.h.

#ifndef TSI_STORAGE_BACKEND_BACKEND_H
#define TSI_STORAGE_BACKEND_BACKEND_H

#include "engine/storage/backend/bucket.h"
#include "engine/storage/backend/disk.h"
#include "engine/storage/backend/witness.h"
#include "engine/storage/codec/blocks.h"
#include "engine/storage/recipe.h"

// Recipes contain the row numbers, so rows are appended and never moved. FILE is a single file
// without keys, which its format reads directly. The objects of the last three are ranges of other
// files (engine/storage/table).
// clang-format off
#define TSI_BACKENDS(ROW) \
    ROW(DIRECTORY, directory) \
    ROW(ZIP, zip) \
    ROW(HTTP, http) \
    ROW(FILE, file) \
    ROW(TABLE, table) \
    ROW(REMOTE_TABLE, remote_table) \
    ROW(REFERENCES, references)
// clang-format on

#define TSI_BACKEND_ID(ID, name) TSI_BACKEND_##ID,
enum tsi_backend_id { TSI_BACKENDS(TSI_BACKEND_ID) TSI_BACKEND_COUNT };

#define TSI_OBJECTS_ATTEMPTS_MAX 20
#define TSI_OBJECTS_GETS_MAX 64
#define TSI_OBJECTS_REMOVALS_MAX 1000 // in one request
#define TSI_OBJECTS_TAG_MAX 128
// An object above this size may be written in parts, of which so many are under way at once.
#define TSI_OBJECTS_PART_BYTES_MIN ((uint64_t)5 << 20)
#define TSI_OBJECTS_PARTS_MAX 8

#define TSI_BACKEND_REMOTE_BATCH_BYTES ((size_t)19 << 20) // a task of 16 MiB that does not compress
#define TSI_BACKEND_REMOTE_GAP_BYTES ((size_t)16 << 10)
#define TSI_BACKEND_REMOTE_REQUEST_BYTES ((size_t)128 << 10) // with the buffers of TLS

// Where objects are, and how they are requested. It holds no secret.
struct tsi_location {
    enum tsi_backend_id backend;
    const char *path;                // absolute, or a URL without a trailing slash
    struct tsi_file_state state;     // of a local backend
    struct tsi_bucket_choice choice; // of a remote one
    uint64_t fence; // through which tasks must write (fence.h, server_fence.h), or 0
    bool is_durable;
    bool is_anonymous;
    bool forbidden_is_missing;
    bool bypasses_proxy;
    bool has_given_metadata; // its array is described by the caller, and not by the store
    int attempts;
    int timeout_ms;
    int requests_max;     // that one process may have open to the server at once; 0: no limit
    int64_t file_bytes;   // if it is a single file on a server; `state` has its version then
    const void *contents; // of a backend that has its table in memory; recipes do not have it
};

// A request for an object, or for a range of one.
struct tsi_get {
    const char *key; // after the prefix
    bool is_range;
    int64_t offset; // of a range; −1: the range is the end of the object
    size_t bytes;   // of a range; for a whole object its limit, and afterwards its size
    // If it is NULL, memory is allocated, which the caller frees, after a failure too.
    unsigned char *into;
    struct tsi_blocks_request blocks; // of a whole object; other blocks may be left unread
    bool is_missing;
    const char *origin; // the file that has the object, if the key does not name it
    uint64_t version;   // changes with the object; 0: unknown
    char *tag;          // NULL, or a buffer for the strong ETag, if the server gives one
    // A backend with `has_stamps` may identify the bytes by a stamp (engine/storage/decoded.h). If
    // that is not 0 and equals `known_stamp`, it does not read them.
    uint64_t known_stamp;
    uint64_t stamp;
    // The rest is of servers. A range from 0 that may be short gets the `bytes` that there are.
    bool may_be_short;
    bool is_whole;         // the server did not heed the range
    bool was_encoded;      // it has a Content-Encoding, which has been decoded
    uint64_t object_bytes; // 0: unknown
    uint64_t date;         // a checksum of Last-Modified; 0: unknown
};

// An open location. Set the first four fields and zero the rest.
struct tsi_objects {
    const struct tsi_location *location;
    const char *prefix; // of all keys, without a trailing slash; may be empty
    struct tsi_access access;
    const tess_task *task;     // that may be cancelled, or NULL
    struct tsi_disk_file root; // of a local backend
    struct tsi_zip *zip;
    struct tsi_witness_dates *dates; // NULL, or updated by each get of a remote backend
    bool may_ignore_condition;       // so a conditional write may be a multipart upload
};

typedef tess_status tsi_backend_visit(void *context, const struct tsi_names *keys,
                                      struct tsi_error *error);

// What a listing says of an object.
struct tsi_object_facts {
    const char *key;
    uint64_t bytes;
    int64_t modified_ns; // since 1970, by the clock of the store
    uint64_t version;    // changes whenever the object is written
};

struct tsi_surveyor {
    void (*visit)(void *context, const struct tsi_object_facts *facts);
    void *context;
};

// The functions behave as their namesakes in objects.h. Only `open` is required.
struct tsi_backend {
    // Requests are slow, and objects cannot be renamed, so a new array is not staged in a
    // directory.
    bool is_remote;
    bool has_files;       // each object is a file, so single blocks of it are cheap to read
    bool has_stamps;      // see struct tsi_get
    size_t batch_bytes;   // stored bytes to request at once; 0: one object at a time
    size_t gap_bytes;     // ranges that are at most so far apart become one request
    size_t request_bytes; // memory that libraries use for one request

    // The URL schemes of a remote backend, each followed by a zero; and the validation of a URL
    // that the user gave.
    const char *schemes;
    tess_status (*accept)(const char *url, struct tsi_error *error);

    tess_status (*open)(struct tsi_objects *objects, struct tsi_error *error);
    void (*close)(struct tsi_objects *objects);

    // Moves `location`, a copy of that of `objects`, to the folder `name`. Its new path is in
    // `arena`, or NULL when memory is out. Without this function `name` becomes the prefix of keys.
    tess_status (*descend)(const struct tsi_objects *objects, const char *name,
                           struct tsi_location *location, struct tsi_arena *arena,
                           struct tsi_error *error);

    tess_status (*get)(const struct tsi_objects *objects, struct tsi_get *gets, int count,
                       struct tsi_error *error);

    // Starts to fetch an object in the background, unless it is too large. Failures are ignored.
    void (*prefetch)(const struct tsi_objects *objects, const char *key, size_t bytes_max);

    // Called after keys were found missing. Fails if damage may be the reason.
    tess_status (*check_missing)(const struct tsi_objects *objects, struct tsi_error *error);

    // Whether an object is the same as when the location was opened, if that is known without
    // reading it.
    bool (*is_unchanged)(const struct tsi_objects *objects, const char *key);

    tess_status (*list)(const struct tsi_objects *objects, const char *folder,
                        struct tsi_names *names, struct tsi_error *error);

    // Whether `list` and `walk` may work at this location. Without this function they do, if the
    // backend has them.
    bool (*can_list)(const struct tsi_location *location);

    // Calls `visit` with all keys below `folder`, relative to it, some at a time. `visit` may
    // remove them.
    tess_status (*walk)(const struct tsi_objects *objects, const char *folder,
                        tsi_backend_visit *visit, void *context, struct tsi_error *error);

    // As tsi_survey_folder(), for a remote backend.
    tess_status (*survey)(const struct tsi_objects *objects, const char *folder,
                          struct tsi_surveyor surveyor, struct tsi_error *error);

    // Unless `tag` is "", the object must have that ETag, or with "*" be missing; otherwise the
    // result is TESS_RUNNING.
    tess_status (*put)(const struct tsi_objects *objects, const char *key, struct tsi_span content,
                       const char *tag, struct tsi_error *error);

    // Removes the objects, if they exist. A remote backend that has `put`
    // needs this too.
    tess_status (*remove)(const struct tsi_objects *objects, const char *const *keys, int count,
                          struct tsi_error *error);
};

#define TSI_BACKEND_DECLARE(ID, name) extern const struct tsi_backend tsi_backend_##name;
TSI_BACKENDS(TSI_BACKEND_DECLARE)

const struct tsi_backend *tsi_backend_of(const struct tsi_location *location);

// The backend for the scheme of `url`. An unknown scheme gives HTTP, whose `accept` refuses it.
enum tsi_backend_id tsi_backend_for_url(const char *url);

// Prepares `get` for an object of `size` bytes, and finds the offset at which to read.
tess_status tsi_backend_fit(struct tsi_get *get, uint64_t size, int64_t *offset,
                            struct tsi_error *error);

#endif
