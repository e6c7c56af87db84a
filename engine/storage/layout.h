// SPDX-License-Identifier: Apache-2.0
//
// Arrays that are stored in encoded chunks: all that a task has to know to read or write any of
// them, in a few dozen numbers. An *object* is a chunk, or a shard of chunks with their index.
//
// In a rectilinear grid, the objects differ in size. The layout then describes the largest, by
// which memory is planned, and tsi_layout_fit() gives the layout by which one object is coded.

#ifndef TSI_STORAGE_LAYOUT_H
#define TSI_STORAGE_LAYOUT_H

#include "engine/storage/backend/objects.h"
#include "engine/storage/part.h"

#define TSI_LAYOUT_KEY_MAX (2 + 20 * TESS_NDIM_MAX)

// The numbers travel in programs: rows are appended, never moved.
enum tsi_layout_keys {
    TSI_KEYS_NAME,  // the array is one object, of its name
    TSI_KEYS_PLAIN, // "0.1"
    TSI_KEYS_C,     // "c.0.1"
    TSI_KEYS_HDF5,  // the location is a file of HDF5 on a server
    TSI_KEYS_COUNT,
};

struct tsi_layout {
    struct tsi_location location; // a TSI_BACKEND_FILE is one of HDF5
    const char *name;             // of the array there
    const char *witness;          // the key of the document that tasks compare this with, or ""
    tess_dtype dtype;
    tess_shape shape;
    int64_t chunk[TESS_NDIM_MAX];
    int64_t object[TESS_NDIM_MAX];
    struct tsi_edges edges[TESS_NDIM_MAX]; // of the objects
    int order[TESS_NDIM_MAX];              // of axes in a chunk, the slowest first
    uint64_t fill[2];
    enum tsi_layout_keys keys;
    bool has_slashes; // in keys, instead of dots
    bool is_sharded;
    bool index_is_first;
    bool is_for_library; // HDF5 decodes the chunks itself
    bool missing_is_error;
    bool keeps_fill;   // chunks that have nothing else are written too
    bool may_merge;    // an object may be written in part, and keeps the rest
    uint64_t packing;  // a checksum of a Zarr array's scale and offset, or 0 if it has neither
    uint64_t meaning;  // one of all that xarray decodes it by, or 0 if its dimensions have no names
    uint64_t write_id; // of a resumable write, whose tasks leave receipts; otherwise 0
    int batch_max;     // chunks that a task needs at most, or 0; tsi_layout_pass() leaves it out
    bool salvages;     // elements that an unfinished write covers are read too
    struct {
        uint64_t count;
        const int64_t *marks;
    } records; // of the writes that were unfinished when the array was opened (zarr/zarr_doubt.h)
    struct tsi_codecs codecs;
    struct tsi_codecs index_codecs;

    // Set by tsi_layout_measure().
    bool is_rectilinear;
    size_t item_bytes;
    int64_t stride[TESS_NDIM_MAX]; // in a decoded chunk
    int64_t inner_count;           // chunks of an object
    size_t index_bytes;            // as it is stored
};

// Where a chunk is in its shard. All ones: it is not there.
struct tsi_layout_extent {
    uint64_t offset;
    uint64_t bytes;
};

// Checks sizes and codecs. Fails with TESS_EFORMAT and TESS_ELIMIT.
tess_status tsi_layout_measure(struct tsi_layout *layout, struct tsi_error *error);

// One that is read is measured too.
void tsi_layout_pass(struct tsi_recipe *recipe, struct tsi_layout *layout);

bool tsi_layout_is_hdf5(const struct tsi_layout *layout);

// Makes `*fitted` the regular layout whose objects have `size`. Fails as tsi_layout_measure() does.
tess_status tsi_layout_fit(const struct tsi_layout *layout, const int64_t *size,
                           struct tsi_layout *fitted, struct tsi_error *error);

// Removes what an append may change of a rectilinear grid, so that the rest can be compared.
void tsi_layout_forget_edges(struct tsi_layout *layout);

// The object that has index `at` of `axis`.
struct tsi_cell tsi_layout_object_at(const struct tsi_layout *layout, int axis, int64_t at);

// The number of objects along `axis` that have elements of the array.
int64_t tsi_layout_object_count(const struct tsi_layout *layout, int axis);

// A new walk through the objects that have some of `part`.
struct tsi_part_walk tsi_layout_walk(const struct tsi_layout *layout, const struct tsi_part *part);

// The key of the object at `place`.
void tsi_layout_key(const struct tsi_layout *layout, const int64_t *place,
                    char key[TSI_LAYOUT_KEY_MAX]);

// The number, in C order, of the chunk at `place` in its object.
int64_t tsi_layout_inner(const struct tsi_layout *layout, const int64_t *place);

// Whether `part` is all of a chunk, and lies in memory as that does.
bool tsi_layout_is_chunk(const struct tsi_layout *layout, const struct tsi_part *part);

// Copies `part` out of a decoded chunk.
void tsi_layout_load(const struct tsi_layout *layout, const struct tsi_part *part,
                     const unsigned char *chunk);

// The end of the last element that is inside of the array, in the decoded chunk whose first element
// has the index `start`.
size_t tsi_layout_used_bytes(const struct tsi_layout *layout, const int64_t *start);

// Which of a chunk's bytes are to be decoded for `part` of it.
struct tsi_blocks_request tsi_layout_request(const struct tsi_layout *layout,
                                             const struct tsi_part *part);

// The sizes of the least part that costs less than its chunk; else the chunk's. Returns whether
// such parts make up chunks with no byte decoded twice.
bool tsi_layout_grain(const struct tsi_layout *layout, int64_t *grain);

// Looks chunk `inner` up in a decoded index; `*extent` has no bytes if it is not there. Fails with
// TESS_EFORMAT if it cannot be one, or ends beyond `end`. It may be irregular (codec/irregular.h).
tess_status tsi_layout_look_up(const struct tsi_layout *layout, const unsigned char *index,
                               int64_t inner, uint64_t end, struct tsi_layout_extent *extent,
                               struct tsi_error *error);

// The memory of a task: what it is given as its workspace, and what libraries take beside that.
struct tsi_layout_memory {
    uint64_t own_bytes;
    uint64_t library_bytes;
};

struct tsi_layout_memory tsi_layout_read_memory(const struct tsi_layout *layout);
struct tsi_layout_memory tsi_layout_write_memory(const struct tsi_layout *layout);

// How many chunks a task fetches at once.
size_t tsi_layout_batch_count(const struct tsi_layout *layout);

// Sets `batch_max` to the most chunks that a part of this size and step can touch, wherever it
// starts. A smaller part therefore never needs more memory.
void tsi_layout_limit_batch(struct tsi_layout *layout, const struct tsi_part *part);

// Decodes `chunk` by `codecs`, and copies `part` out of it.
tess_status tsi_layout_decode(const struct tsi_layout *layout, const struct tsi_codecs *codecs,
                              struct tsi_span chunk, unsigned char *spare,
                              const struct tsi_part *part, struct tsi_error *error);

// Reads `part`, which is inside of the array, from those chunks alone that have some of it. Fails
// as tsi_objects_get() and tsi_codecs_decode() do, with the key in the message.
tess_status tsi_layout_read(const struct tsi_layout *layout, const struct tsi_objects *objects,
                            const struct tsi_part *part, unsigned char *workspace,
                            struct tsi_error *error);

// Writes the objects that have some of `part`, whose steps are 1, and adds their bytes to `*bytes`.
// To do it again changes nothing.
tess_status tsi_layout_write(const struct tsi_layout *layout, const struct tsi_objects *objects,
                             const struct tsi_part *part, unsigned char *workspace, uint64_t *bytes,
                             struct tsi_error *error);

#endif
