// SPDX-License-Identifier: Apache-2.0
//
// The parser of NetCDF-3 headers. It needs only the base layer, so that the Python extension can
// link it too, and parse the headers of file objects.

#ifndef TSI_STORAGE_NETCDF_NETCDF3_HEADER_H
#define TSI_STORAGE_NETCDF_NETCDF3_HEADER_H

#include "engine/base/arena.h"
#include "engine/base/error.h"
#include "engine/base/vec.h"
#include "tessera/dtype.h"

// Where the bytes of a file come from.
struct tsi_netcdf3_source {
    // Reads `*bytes` bytes at `offset`, and lowers that number if the file ends before.
    tess_status (*read)(void *file, size_t offset, size_t *bytes, void *out,
                        struct tsi_error *error);
    void *file;
    size_t bytes_max; // nothing beyond this is requested
};

// Null-terminated, although a damaged name may also contain zeros.
struct tsi_netcdf3_name {
    const char *chars;
    size_t bytes;
};

// Consecutive items in one of the header's lists.
struct tsi_netcdf3_items {
    size_t first;
    size_t count;
};

struct tsi_netcdf3_dimension {
    struct tsi_netcdf3_name name;
    int64_t size; // 0: unlimited
};

struct tsi_netcdf3_attribute {
    struct tsi_netcdf3_name name;
    tess_dtype dtype; // TESS_NONE for characters
    size_t at;        // of its big-endian values in the header's bytes
    size_t count;
};

struct tsi_netcdf3_variable {
    struct tsi_netcdf3_name name;
    tess_dtype dtype; // TESS_NONE for characters
    struct tsi_netcdf3_items axes;
    struct tsi_netcdf3_items attributes;
    bool has_records; // its first axis is unlimited
    int64_t offset;   // of its first element in the file
};

// All lists are in the order of the file.
struct tsi_netcdf3_header {
    struct tsi_arena arena;
    TSI_VEC(unsigned char) bytes; // of the file, as far as it was read
    size_t at;                    // where parsing has ended
    TSI_VEC(struct tsi_netcdf3_dimension) dimensions;
    TSI_VEC(size_t) axes; // indices into `dimensions`
    TSI_VEC(struct tsi_netcdf3_attribute) attributes;
    TSI_VEC(struct tsi_netcdf3_variable) variables;
    struct tsi_netcdf3_items own_attributes;
    bool is_streamed;      // the number of records follows from the size of the file
    uint64_t record_count; // otherwise; it is not checked
    int64_t record_stride; // in bytes; 0 if no variable has records
    int64_t first_record;
};

// Fills a zeroed header, which needs tsi_netcdf3_header_fini() after a failure too. Fails with
// TESS_EFORMAT, with TESS_ENOMEM, and as the source does.
tess_status tsi_netcdf3_header_parse(struct tsi_netcdf3_header *header,
                                     const struct tsi_netcdf3_source *source,
                                     struct tsi_error *error);
void tsi_netcdf3_header_fini(struct tsi_netcdf3_header *header);

// The length of the unlimited dimension. `file_bytes` matters only if the header `is_streamed`.
uint64_t tsi_netcdf3_header_records(const struct tsi_netcdf3_header *header, int64_t file_bytes);

// Fails with TESS_EFORMAT and the place where parsing has ended.
tess_status tsi_netcdf3_header_damaged(const struct tsi_netcdf3_header *header,
                                       struct tsi_error *error);

#endif
