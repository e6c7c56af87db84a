// SPDX-License-Identifier: Apache-2.0
//
// The messages of an object header of HDF5, as far as hdf5_check.c has to understand them.

#ifndef TSI_STORAGE_HDF5_HDF5_MESSAGES_H
#define TSI_STORAGE_HDF5_HDF5_MESSAGES_H

#include "engine/storage/codec/codec.h"

// Bytes that are being parsed. After a failure all numbers are 0.
struct tsi_hdf5_cursor {
    const unsigned char *at;
    size_t left;
    bool is_bad;
};

// A little-endian number; of a wider one the low 64 bits.
uint64_t tsi_hdf5_take(struct tsi_hdf5_cursor *cursor, size_t width);

// The next `bytes`, as a cursor of their own.
struct tsi_hdf5_cursor tsi_hdf5_take_part(struct tsi_hdf5_cursor *cursor, uint64_t bytes);

// What the messages of one header say, where they must agree. Set the first two fields.
struct tsi_hdf5_object {
    size_t address_bytes;
    size_t length_bytes;
    bool has_space;
    uint64_t ndim;
    uint64_t count;      // of elements
    uint64_t item_bytes; // 0: not known
    uint64_t fill_bytes;
    bool is_compact;
    uint64_t compact_bytes;
    uint64_t chunk_ndim;  // one more than the axes; 0: it has no chunks
    uint64_t chunk_count; // of elements
    uint64_t chunk_item_bytes;
    uint64_t filter_count; // of the elements that a filter expects in a chunk, or 0
    uint64_t filter_item_bytes;
};

// Whether the library stays inside of a message that refers to nothing else in the file. Kinds and
// versions that are not known here pass.
bool tsi_hdf5_message_is_sound(struct tsi_hdf5_object *object, uint64_t kind,
                               struct tsi_hdf5_cursor message);

// Whether all messages fit each other.
bool tsi_hdf5_messages_agree(const struct tsi_hdf5_object *object);

// The checksum that HDF5 gives its metadata: Bob Jenkins's lookup3.
uint32_t tsi_hdf5_checksum(struct tsi_span span);

#endif
