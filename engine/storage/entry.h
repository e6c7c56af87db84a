// SPDX-License-Identifier: Apache-2.0
//
// What the metadata of any format comes to: a group, or an array that is flat or has a layout.

#ifndef TSI_STORAGE_ENTRY_H
#define TSI_STORAGE_ENTRY_H

#include "engine/base/text.h"
#include "engine/storage/flat.h"
#include "engine/storage/json.h"
#include "engine/storage/layout.h"
#include "engine/storage/string_array.h"
#include "engine/storage/table/chunk_table.h"
#include "tessera/store.h"

// A format for printf, which takes what is in doubt, and must be followed by where its record is.
#define TSI_ENTRY_DOUBT                                                                            \
    "%s has an unfinished write, which was interrupted or is still running. Write it again, or "   \
    "read what is there with the option `salvage`; see "

// The bits of a stored integer that lie below and above its value.
struct tsi_padding {
    int low_bits;
    int high_bits;
};

struct tsi_entry_dimension {
    const char *name;
    int64_t size;
    bool is_unlimited;
    int64_t id; // gives the order of definition
};

// What only copies and comparisons need, and takes further reads.
struct tsi_entry_details {
    TSI_VEC(struct tsi_entry_dimension) dimensions; // that a NetCDF group defines
    // The named types of a group, or NULL. An enumeration has "dtype" and "labels"; others are
    // null.
    json_t *types;
    tess_strings *strings; // NULL if it is not text, or if the refusal says why it was not read
    // For a Zarr array that cannot be decoded, bytes that are equal only if the elements are.
    struct tsi_text text;
    bool has_text;
};

struct tsi_entry {
    tess_entry told; // the first member
    struct tsi_arena arena;
    struct tsi_names members;
    json_t *attributes; // as they are stored
    json_t *attribute_dtypes;
    // The exact bytes of the text attributes of NetCDF and HDF5, which need not be UTF-8: a string
    // for the type `char`, and a list of strings and nulls for the type `string`.
    json_t *stored_texts;
    // The next four are NULL where they do not apply.
    json_t *decoded_attributes; // if the CF conventions are applied
    json_t *encoding;           // the stored attributes that this removes or changes
    json_t *labels;             // of an enumeration, each with its value
    json_t *enum_attributes;    // the names of attributes whose values have labels
    bool has_order;             // the members were added as they were made
    bool fill_is_mask;          // xarray takes the fill value for _FillValue
    int single_count;           // of scale_factor and add_offset, those that are float32
    // An array that is not understood still has an entry, so that its group can be looked at.
    struct tsi_error refusal;
    const char *unfinished; // describes an unfinished write, or NULL
    struct tsi_padding padding;
    uint64_t fill[2];       // that of the layout without padding
    bool has_netcdf_fill;   // its unwritten records get netCDF's default, which HDF5 does not know
    bool is_decoded;        // its dataset applies the CF conventions
    bool is_bare_dimension; // it stands for a dimension of NetCDF-4, and is not a variable
    struct tsi_strings_type string_type;
    bool wants_details;
    bool is_only_located; // no task reads its elements
    struct tsi_entry_details details;
    bool is_flat;
    struct tsi_flat_file file;
    struct tsi_layout layout;
    bool has_table; // the chunks of the layout are where the table says
    struct tsi_chunk_table table;
};

// NULL when memory is out. It is freed by tess_entry_free().
struct tsi_entry *tsi_entry_new(void);

// Takes `value` over, which had `dtype` in its file. If it is NULL memory was out, and if it
// is null the attribute cannot be read.
tess_status tsi_entry_set_attribute(struct tsi_entry *entry, const char *name, json_t *value,
                                    tess_dtype dtype, struct tsi_error *error);

// Takes `stored` over, which is NULL if memory was out, and adds it to `stored_texts`.
tess_status tsi_entry_set_stored_text(struct tsi_entry *entry, const char *name, json_t *stored,
                                      struct tsi_error *error);

// Adds a copy of `dimension` to the details, in the order of the ids.
tess_status tsi_entry_add_dimension(struct tsi_entry *entry, struct tsi_entry_dimension dimension,
                                    struct tsi_error *error);

// Returns the state by which the tasks that read the entry recognize its file.
struct tsi_file_state tsi_entry_file_state(const struct tsi_entry *entry,
                                           const struct tsi_disk_file *file);

// Makes the array, whose dtype and shape are told, one that lies in `file` from `offset` on.
void tsi_entry_set_flat(struct tsi_entry *entry, const struct tsi_disk_file *file, int64_t offset,
                        bool is_fortran, bool is_big_endian);

// Replaces `count` integers of `dtype` by their values.
void tsi_entry_unpad(struct tsi_padding padding, tess_dtype dtype, void *elements, size_t count);

// Refuses a flat array that does not end before `end`.
void tsi_entry_check_flat(struct tsi_entry *entry, uint64_t end);

// The attributes that describe the array as its dataset returns it.
json_t *tsi_entry_shown(const struct tsi_entry *entry);

// Completes what is told. Fails with TESS_ENOMEM.
tess_status tsi_entry_finish(struct tsi_entry *entry, struct tsi_error *error);

// Failures with their messages: TESS_ENOMEM; TESS_EINVAL for a name that is not there.
tess_status tsi_entry_no_memory(struct tsi_error *error);
tess_status tsi_entry_not_found(const char *name, struct tsi_error *error);

// Each fills a new entry with what is called `name` in what `objects` has open; both outlive it.
typedef tess_status tsi_entry_describe(const struct tsi_objects *objects, const char *name,
                                       struct tsi_entry *entry, struct tsi_error *error);
tsi_entry_describe tsi_entry_of_npy, tsi_entry_of_npz;

#endif
