// SPDX-License-Identifier: Apache-2.0
//
// Reads the object headers of an HDF5 file without the library, which admits one thread at a time.
//
// It knows only the structures that NetCDF-4 uses, and verifies their checksums. It has no errors:
// whatever is unknown, damaged or too large sets `has_failed`, and the caller then asks the
// library.

#ifndef TSI_STORAGE_HDF5_HDF5_PARSER_H
#define TSI_STORAGE_HDF5_HDF5_PARSER_H

#include "engine/storage/hdf5/hdf5_messages.h"
#include "engine/storage/ranges.h"

// Addresses and lengths have this many bytes.
#define TSI_HDF5_WORD 8
#define TSI_HDF5_NO_ADDRESS UINT64_MAX

// Set `ranges`, which is a local file, and zero the rest. Cursors are valid until the parser ends.
struct tsi_hdf5_parser {
    struct tsi_ranges *ranges;
    struct tsi_arena arena;
    bool has_failed;
    uint64_t collection_address; // of the global heap collection that was read last
    struct tsi_hdf5_cursor collection;
};

// A link or an attribute.
struct tsi_hdf5_item {
    uint64_t order; // of creation; only for an attribute
    struct tsi_hdf5_cursor message;
};

typedef TSI_VEC(struct tsi_hdf5_item) tsi_hdf5_items;

// The messages of one object. `at` is NULL in those that it lacks.
struct tsi_hdf5_header {
    struct tsi_hdf5_cursor space;
    struct tsi_hdf5_cursor type;
    struct tsi_hdf5_cursor fill;
    struct tsi_hdf5_cursor layout;
    struct tsi_hdf5_cursor filters;
    struct tsi_hdf5_cursor link_info;
    struct tsi_hdf5_cursor attribute_info;
    // These lack what is in dense storage until hdf5_dense.h adds it.
    tsi_hdf5_items links;
    tsi_hdf5_items attributes;
};

void tsi_hdf5_parser_fini(struct tsi_hdf5_parser *parser);

// Fails unless the condition `holds`. Returns whether nothing has failed so far.
bool tsi_hdf5_parser_require(struct tsi_hdf5_parser *parser, bool holds);

// Returns bytes of the file, or a bad cursor.
struct tsi_hdf5_cursor tsi_hdf5_parser_read(struct tsi_hdf5_parser *parser, uint64_t address,
                                            uint64_t bytes);

// Reads a structure that begins with `signature` and ends with a checksum, and returns what lies
// between them.
struct tsi_hdf5_cursor tsi_hdf5_parser_block(struct tsi_hdf5_parser *parser, const char *signature,
                                             uint64_t address, uint64_t bytes);

// Returns the address of the root group, if the file is complete and no writer has it open.
uint64_t tsi_hdf5_parser_root(struct tsi_hdf5_parser *parser);

// The result needs tsi_hdf5_header_fini() after a failure too.
struct tsi_hdf5_header tsi_hdf5_parser_header(struct tsi_hdf5_parser *parser, uint64_t address);
void tsi_hdf5_header_fini(struct tsi_hdf5_header *header);

// Takes one value of variable length from `values`, and returns its items, which have `item_bytes`
// each. `at` is NULL for a null value.
struct tsi_hdf5_cursor tsi_hdf5_parser_sequence(struct tsi_hdf5_parser *parser,
                                                struct tsi_hdf5_cursor *values, size_t item_bytes);

#endif
