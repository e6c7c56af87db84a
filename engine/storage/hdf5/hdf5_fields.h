// SPDX-License-Identifier: Apache-2.0
//
// The fields of the messages that hdf5_parser.h finds. Each function fails the parser for a message
// that is malformed, or that has a form which is left to the library.

#ifndef TSI_STORAGE_HDF5_HDF5_FIELDS_H
#define TSI_STORAGE_HDF5_HDF5_FIELDS_H

#include "engine/storage/hdf5/hdf5_parser.h"

struct tsi_hdf5_space {
    tess_shape shape;
    uint32_t unlimited; // a bit for each axis
    uint64_t count;     // of elements; it is 0 without axes for a null space
};

enum tsi_hdf5_type_kind {
    TSI_HDF5_TYPE_OTHER,
    TSI_HDF5_TYPE_NUMBER, // an integer without padding, float32 or float64
    TSI_HDF5_TYPE_CHARS,  // text of a fixed length
    TSI_HDF5_TYPE_STRING, // text of a variable length
    TSI_HDF5_TYPE_REFERENCES,
    TSI_HDF5_TYPE_PAIR, // a compound with two members
};

struct tsi_hdf5_type {
    enum tsi_hdf5_type_kind kind;
    size_t bytes;     // of an element in the file
    tess_dtype dtype; // of a number
    bool is_big_endian;
    bool is_padded; // characters, whose zeros do not end the text
};

struct tsi_hdf5_attribute {
    const char *name;
    struct tsi_hdf5_type type;
    struct tsi_hdf5_space space;
    struct tsi_hdf5_cursor values; // all elements
};

struct tsi_hdf5_hard_link {
    struct tsi_hdf5_cursor name; // without a final zero
    uint64_t order;
    uint64_t address;
};

struct tsi_hdf5_space tsi_hdf5_fields_space(struct tsi_hdf5_parser *parser,
                                            struct tsi_hdf5_cursor message);

// This one does not fail, but returns TSI_HDF5_TYPE_OTHER.
struct tsi_hdf5_type tsi_hdf5_fields_type(struct tsi_hdf5_cursor message);

struct tsi_hdf5_attribute tsi_hdf5_fields_attribute(struct tsi_hdf5_parser *parser,
                                                    struct tsi_hdf5_cursor message);

struct tsi_hdf5_hard_link tsi_hdf5_fields_link(struct tsi_hdf5_parser *parser,
                                               struct tsi_hdf5_cursor message);

// Returns the bytes of the fill value. There are none for the default, and `at` is NULL if the fill
// value is undefined.
struct tsi_hdf5_cursor tsi_hdf5_fields_fill(struct tsi_hdf5_parser *parser,
                                            struct tsi_hdf5_cursor message);

#endif
