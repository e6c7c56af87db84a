// SPDX-License-Identifier: Apache-2.0
//
// The documents of Zarr, formats 2 and 3.

#ifndef TSI_STORAGE_ZARR_ZARR_H
#define TSI_STORAGE_ZARR_ZARR_H

#include "engine/storage/backend/hold.h"
#include "engine/storage/entry.h"
#include "engine/storage/npy/npy.h"

// An array or a group. All zero: there is none.
struct tsi_zarr_node {
    int format;
    bool is_array;
    json_t *document;   // zarr.json, .zarray or .zgroup
    json_t *attributes; // .zattrs, or NULL
    json_t *summary;    // .zmetadata, or NULL
    // Its consolidated metadata counts as none. For a root, so does that of the groups below it.
    bool ignores_consolidated;
};

void tsi_zarr_node_fini(struct tsi_zarr_node *node);

// The key of its document.
const char *tsi_zarr_document_key(const struct tsi_zarr_node *node);

// The documents of what is below a group, which it keeps; NULL if it is not consolidated.
json_t *tsi_zarr_consolidated(const struct tsi_zarr_node *node);

// Reads the documents of `name`, all at once, into a node that is all zero.
tess_status tsi_zarr_fetch(const struct tsi_objects *objects, const char *name,
                           struct tsi_zarr_node *node, struct tsi_error *error);

// Adds to the array at the location of `objects` the attributes that only the consolidated metadata
// of the groups around it has. What cannot be read adds nothing.
void tsi_zarr_complete(const struct tsi_objects *objects, struct tsi_zarr_node *node);

// As a tsi_entry_describe, in the store whose root is `root`.
tess_status tsi_zarr_describe(const struct tsi_objects *objects, const struct tsi_zarr_node *root,
                              const char *name, struct tsi_entry *entry, struct tsi_error *error);

// Makes the node of an array from its document, as `metadata` of tess_open_options has it.
tess_status tsi_zarr_node_of_text(const char *text, struct tsi_zarr_node *node,
                                  struct tsi_error *error);

// Describes the array `name` by such a node. A server is asked for nothing, except for unfinished
// writes if the node `ignores_consolidated`.
tess_status tsi_zarr_describe_given(const struct tsi_objects *objects,
                                    const struct tsi_zarr_node *node, const char *name,
                                    struct tsi_entry *entry, struct tsi_error *error);

// Tells the entry's layout that it is that of `name` in `objects`.
tess_status tsi_zarr_place(const struct tsi_objects *objects, const char *name,
                           struct tsi_entry *entry, struct tsi_error *error);

// Refuses a placed array whose chunks are in directories although its keys have dots.
void tsi_zarr_check_separator(struct tsi_entry *entry);

// Fills a new entry from documents, which may be any JSON; what is wrong with them is its refusal.
// Of zarr_array.c, as the next two.
void tsi_zarr_parse(const struct tsi_zarr_node *node, struct tsi_entry *entry);

// Returns what the netCDF library has added to the documents of an array, or NULL.
const json_t *tsi_zarr_netcdf_fields(const struct tsi_zarr_node *node);

// Reads the chunks and the keys into a layout that has its shape. The grid must be regular. A
// failure is the entry's refusal.
tess_status tsi_zarr_grid(const struct tsi_zarr_node *node, struct tsi_entry *entry);

// Sets the string type and any details of the array `name`, whose elements have no dtype. Of
// zarr_text.c.
tess_status tsi_zarr_text(const struct tsi_objects *objects, const char *name,
                          const struct tsi_zarr_node *node, struct tsi_entry *entry,
                          struct tsi_error *error);

// Reads the list `key` of `object`, of `ndim` sizes. Of zarr_codecs.c, as the next two.
tess_status tsi_zarr_sizes(const json_t *object, const char *key, int ndim, int64_t *size,
                           struct tsi_error *error);

// The name of one of format 3's extension points, and its configuration or NULL.
const char *tsi_zarr_named(json_t *value, json_t **configuration);

// Reads the codecs of an array's document into a layout that has its dtype, shape and chunks.
tess_status tsi_zarr_codecs(const struct tsi_zarr_node *node, bool is_big_endian,
                            struct tsi_layout *layout, struct tsi_error *error);

// A new array, as far as options do not say it.
struct tsi_zarr_draft {
    tess_dtype dtype;
    tess_shape shape;
    tess_shape chunks; // unless the options have some
};

// Makes the documents of a node that has its format: of an array, or without a draft of a group. Of
// zarr_new.c, as the next two.
tess_status tsi_zarr_new(struct tsi_zarr_node *node, const struct tsi_zarr_draft *draft,
                         const tess_store_options *options, struct tsi_error *error);

// Replaces the attributes by those in `text`; NULL: none.
tess_status tsi_zarr_set_attributes(struct tsi_zarr_node *node, const char *text,
                                    struct tsi_error *error);

// Adds those in `text` to the attributes. `is_changed` may be NULL.
tess_status tsi_zarr_add_attributes(struct tsi_zarr_node *node, const char *text, bool *is_changed,
                                    struct tsi_error *error);

// Fails with TESS_EINVAL if the directory `path` has anything but the documents and chunks of the
// array `node`. Of zarr_chunks.c, as the next two.
tess_status tsi_zarr_check_files(const char *path, const struct tsi_zarr_node *node,
                                 struct tsi_error *error);

// Fails with TESS_EINVAL if the directory `path`, which has no array, has files that would be taken
// for chunks of `node`. Those that a killed writer left are accepted, and deleted if it `removes`.
tess_status tsi_zarr_make_room(const char *path, const struct tsi_zarr_node *node, bool removes,
                               struct tsi_error *error);

// Calls `visit` with the keys of `layout` that `kept`, which may be NULL, does not have; at most
// TSI_OBJECTS_GETS_MAX at a time.
typedef tess_status tsi_zarr_key_visitor(void *context, const char *const *keys, int count,
                                         struct tsi_error *error);
tess_status tsi_zarr_visit_keys(const struct tsi_layout *layout, const struct tsi_layout *kept,
                                tsi_zarr_key_visitor *visit, void *context,
                                struct tsi_error *error);

// Deletes the array `name` from a server, beginning with its document.
tess_status tsi_zarr_remove(const struct tsi_objects *objects, const char *name,
                            struct tsi_error *error);

// Deletes the rest of an array whose document was `node`, but for the keys of `kept` and the record
// of the write that `kept` belongs to. `kept` and `claim`, which is renewed, may be NULL.
struct tsi_claim;
tess_status tsi_zarr_remove_contents(const struct tsi_objects *array,
                                     const struct tsi_zarr_node *node,
                                     const struct tsi_layout *kept, struct tsi_claim *claim,
                                     struct tsi_error *error);

// Fails with TESS_EFORMAT unless `node` is encoded as `layout` says, and is as large as `least`.
// Of zarr_check.c, as the next one.
tess_status tsi_zarr_compare(const struct tsi_zarr_node *node, const struct tsi_layout *layout,
                             const tess_shape *least, struct tsi_error *error);

// The same for a task, with the document that `objects` has by now.
tess_status tsi_zarr_check_document(const struct tsi_objects *objects,
                                    const struct tsi_layout *layout, bool is_read,
                                    struct tsi_error *error);

// Writes the documents of `name`; that which makes it a node comes last, and is written by `hold`
// unless that is NULL. Of zarr_publish.c, as the rest.
tess_status tsi_zarr_put(const struct tsi_objects *objects, const char *name,
                         const struct tsi_zarr_node *node, struct tsi_hold *hold,
                         struct tsi_error *error);

// Makes the consolidated metadata of all groups of `format` above `name` tell of what has that name
// now, or of nothing if it `forgets`.
tess_status tsi_zarr_announce(const struct tsi_objects *objects, const char *name, int format,
                              bool forgets, struct tsi_error *error);

// Checks the groups above `name`, and `name` itself if `with_last`, and if it `makes` makes those
// that are missing. `*format` may be 0, and becomes that of the groups that are there. Fails with
// TESS_EINVAL if an array or a group of another format is in the way.
tess_status tsi_zarr_find_groups(const struct tsi_objects *objects, const char *name,
                                 bool with_last, bool makes, int *format, struct tsi_error *error);

// Replaces the attributes of the group `name`.
tess_status tsi_zarr_label_group(const struct tsi_objects *objects, const char *name, int format,
                                 const char *attributes, struct tsi_error *error);

// Consolidates the group `name` anew.
tess_status tsi_zarr_consolidate(const struct tsi_objects *objects, const char *name,
                                 struct tsi_error *error);

#endif
