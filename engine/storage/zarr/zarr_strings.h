// SPDX-License-Identifier: Apache-2.0
//
// Zarr arrays of text. They share the parser and the writer of documents with arrays of numbers, by
// means of a *stand-in*: the same document with integer elements.

#ifndef TSI_STORAGE_ZARR_ZARR_STRINGS_H
#define TSI_STORAGE_ZARR_ZARR_STRINGS_H

#include "engine/storage/zarr/storing.h"

// The dtype of the stand-in, whose byte order is that of the text.
tess_dtype tsi_zarr_strings_dtype(const tess_strings *form);

// Sets the string type of a parsed entry if its elements are text. Fails only with TESS_ENOMEM.
tess_status tsi_zarr_strings_describe(const struct tsi_zarr_node *node, struct tsi_entry *entry,
                                      struct tsi_error *error);

// Fills a new entry with the stand-in of `node`.
void tsi_zarr_strings_parse(const struct tsi_zarr_node *node, const tess_strings *form,
                            struct tsi_entry *stand_in);

// Parses any array like tsi_zarr_parse(), but text as its stand-in, which has the same keys.
void tsi_zarr_strings_parse_keys(const struct tsi_zarr_node *node, struct tsi_entry *entry);

// Turns the document of a stand-in into that of the text.
tess_status tsi_zarr_strings_set_type(const struct tsi_zarr_node *node, const tess_strings *form,
                                      struct tsi_span fill, struct tsi_error *error);

// Adapts the layout of a stand-in to cells, and checks the limits. `*chunk` becomes the form of one
// chunk, in which each character has a cell of its own.
tess_status tsi_zarr_strings_measure(const tess_strings *form, struct tsi_layout *layout,
                                     tess_strings *chunk, struct tsi_error *error);

// Reads the strings of a described entry into its details. Of zarr_strings_read.c, as the next one.
tess_status tsi_zarr_strings_read(const struct tsi_objects *array, const struct tsi_zarr_node *node,
                                  struct tsi_entry *entry, struct tsi_error *error);

// Finds the `count` strings in a decoded chunk of "vlen-utf8". Returns false if it is damaged.
bool tsi_zarr_strings_split(struct tsi_span chunk, size_t count, struct tsi_span *cells);

// Writes and commits a new array in an open store. Of zarr_strings_write.c.
tess_status tsi_zarr_strings_write(struct tess_storing *storing, const tess_strings *strings,
                                   const tess_store_options *options, struct tsi_error *error);

#endif
