// SPDX-License-Identifier: Apache-2.0
//
// libhdf5, which is loaded when it is first needed, and which one thread uses at a time.

#ifndef TSI_STORAGE_HDF5_HDF5_LIBRARY_H
#define TSI_STORAGE_HDF5_HDF5_LIBRARY_H

#include <hdf5.h>
#if __has_include(<H5FDdevelop.h>)
#include <H5FDdevelop.h>
#include <H5Tdevelop.h>
#endif

#include "engine/storage/entry.h"
#include "engine/storage/hdf5/hdf5_enter.h"
#include "engine/storage/library.h"
#include "engine/storage/ranges.h"

// The version that the headers belong to is tried first. The others work too.
#if H5_VERS_MAJOR >= 2
#define TSI_HDF5_OWN_FILES "libhdf5.so.320\0"
#elif H5_VERS_MINOR >= 14
#define TSI_HDF5_OWN_FILES "libhdf5.so.310\0libhdf5_serial.so.310\0"
#elif H5_VERS_MINOR >= 12
#define TSI_HDF5_OWN_FILES "libhdf5.so.200\0"
#else
#define TSI_HDF5_OWN_FILES ""
#endif
#define TSI_HDF5_FILES                                                                             \
    TSI_HDF5_OWN_FILES                                                                             \
    "libhdf5_serial.so.103\0libhdf5_serial.so.310\0libhdf5_serial.so.320\0"                        \
    "libhdf5.so.103\0libhdf5.so.200\0libhdf5.so.310\0libhdf5.so.320"

// H5F_ACC_RDONLY, whose macro calls the library.
#define TSI_HDF5_READ_ONLY 0U

// Only what has had one signature since version 1.10.5.
// clang-format off
#define TSI_HDF5_SYMBOLS(ROW) \
    ROW(H5open) ROW(H5free_memory) ROW(H5Eget_auto2) ROW(H5Eset_auto2) ROW(H5Ewalk2) \
    ROW(H5Idec_ref) ROW(H5Iget_type) ROW(H5Iget_name) ROW(H5Fopen) ROW(H5Fget_name) ROW(H5Oopen) \
    ROW(H5get_libversion) ROW(H5Rdereference2) ROW(H5Zfilter_avail) \
    ROW(H5Dopen2) ROW(H5Dget_space) ROW(H5Dget_type) ROW(H5Dget_create_plist) ROW(H5Dget_offset) \
    ROW(H5Dget_storage_size) ROW(H5Dget_chunk_storage_size) ROW(H5Dread) \
    ROW(H5Dvlen_reclaim) ROW(H5Pcreate) ROW(H5Pset_driver) ROW(H5Pset_elink_cb) \
    ROW(H5Pset_chunk_cache) ROW(H5Pget_layout) ROW(H5Pget_chunk) ROW(H5Pget_chunk_opts) \
    ROW(H5Pget_external_count) ROW(H5Pget_nfilters) ROW(H5Pget_filter2) ROW(H5Pget_fill_value) \
    ROW(H5Screate_simple) ROW(H5Sselect_hyperslab) ROW(H5Sget_simple_extent_dims) \
    ROW(H5Sget_simple_extent_npoints) ROW(H5Tcreate) ROW(H5Tinsert) ROW(H5Tvlen_create) \
    ROW(H5Tequal) ROW(H5Tget_class) ROW(H5Tget_size) ROW(H5Tget_order) ROW(H5Tget_sign) \
    ROW(H5Tget_precision) ROW(H5Tget_ebias) ROW(H5Tget_super) ROW(H5Tget_nmembers) \
    ROW(H5Tget_member_type) ROW(H5Tget_member_name) ROW(H5Tget_member_offset) \
    ROW(H5Tget_strpad) ROW(H5Pset_vlen_mem_manager) ROW(H5P_CLS_DATASET_XFER_ID_g) \
    ROW(H5Tis_variable_str) ROW(H5Aiterate2) ROW(H5Aexists) ROW(H5Aopen) ROW(H5Aget_type) \
    ROW(H5Aget_space) ROW(H5Aread) ROW(H5P_CLS_FILE_ACCESS_ID_g) ROW(H5P_CLS_DATASET_ACCESS_ID_g) \
    ROW(H5T_STD_REF_OBJ_g) ROW(H5T_NATIVE_INT_g) ROW(H5Rcreate) ROW(H5Rget_name) \
    ROW(H5PLprepend) ROW(H5Lexists) ROW(H5Dget_num_chunks) ROW(H5Pget_virtual_count) \
    ROW(H5Pget_virtual_filename) ROW(H5Pget_virtual_dsetname) ROW(H5Pfill_value_defined) \
    ROW(H5Pget_virtual_vspace) ROW(H5Sget_select_bounds) ROW(H5FDregister) ROW(H5Tregister) \
    ROW(H5Tget_tag) ROW(H5Tset_tag) ROW(H5Iget_file_id) ROW(H5Fget_vfd_handle) ROW(H5Tget_offset) \
    ROW(H5Tget_member_value) ROW(H5Fcreate) ROW(H5Gcreate2) ROW(H5Dcreate2) ROW(H5Dset_extent) \
    ROW(H5Dwrite) ROW(H5Dwrite_chunk) ROW(H5Acreate2) ROW(H5Awrite) ROW(H5Screate) ROW(H5Tcopy) \
    ROW(H5Tset_size) ROW(H5Tset_cset) ROW(H5Pset_libver_bounds) ROW(H5Pset_link_creation_order) \
    ROW(H5Pset_attr_creation_order) ROW(H5Pset_obj_track_times) ROW(H5Pset_chunk) \
    ROW(H5Pset_deflate) ROW(H5Pset_shuffle) ROW(H5Pset_fletcher32) ROW(H5Pset_fill_value) \
    ROW(H5Pset_fill_time) ROW(H5P_CLS_FILE_CREATE_ID_g) ROW(H5P_CLS_GROUP_CREATE_ID_g) \
    ROW(H5P_CLS_DATASET_CREATE_ID_g) ROW(H5T_C_S1_g) ROW(H5T_IEEE_F32LE_g) ROW(H5T_IEEE_F64LE_g) \
    ROW(H5T_STD_I8LE_g) ROW(H5T_STD_I16LE_g) ROW(H5T_STD_I32LE_g) ROW(H5T_STD_I64LE_g) \
    ROW(H5T_STD_U8LE_g) ROW(H5T_STD_U16LE_g) ROW(H5T_STD_U32LE_g) ROW(H5T_STD_U64LE_g) \
    ROW(H5Tenum_create) ROW(H5Tenum_insert) ROW(H5Tcommit2) ROW(H5P_CLS_DATATYPE_CREATE_ID_g)
// clang-format on

extern struct tsi_hdf5 {
    TSI_HDF5_SYMBOLS(TSI_LIBRARY_FIELD)
} tsi_hdf5;

// Of the library that was loaded, such as 110 for 1.10.
extern unsigned tsi_hdf5_version;

// The file that one thread reads through the library. Set the first field and zero the rest.
struct tsi_hdf5_input {
    struct tsi_ranges *ranges;
    bool is_locked;
    // If this is set, a read of elements only tells where they are.
    struct tsi_layout_extent *located;
    // Why a read failed since the library was entered; the library hides some such failures.
    // TESS_RUNNING: blocks have to be fetched from a server, and the call repeated.
    struct tsi_error failure;
};

// The input of the thread that is inside of the library.
extern struct tsi_hdf5_input *tsi_hdf5_input;

// Takes the shared lock of a local file, which ends when its descriptor is closed. Fails with
// TESS_EIO if a writer has the file locked.
tess_status tsi_hdf5_lock_input(struct tsi_hdf5_input *input, struct tsi_error *error);

// All else is called between tsi_hdf5_enter() and tsi_hdf5_leave().

// Gives the input a failure. Missing blocks come before any other, and else the first one stays.
void tsi_hdf5_note_failure(const struct tsi_error *failure);

// Closes a handle of any kind, if it is one.
void tsi_hdf5_drop(hid_t handle);

// Fails as the input has, or else with TESS_EFORMAT and what the library says of its last call.
tess_status tsi_hdf5_fail(struct tsi_error *error);

// The start of H5L_info_t, which all versions of the library share.
struct tsi_hdf5_link {
    H5L_type_t type;
    bool has_order;
    int64_t order;
    H5T_cset_t encoding;
    uint64_t address; // of a hard link
};

// Visits the links of a group in their stored order until `visit` returns other than 0, which is
// then the result.
typedef herr_t tsi_hdf5_visit(hid_t group, const char *name, const struct tsi_hdf5_link *link,
                              void *user);
herr_t tsi_hdf5_each_link(hid_t group, tsi_hdf5_visit *visit, void *user);

// H5Dread_chunk() as it was before HDF5 2.
herr_t tsi_hdf5_read_chunk(hid_t dataset, const hsize_t *start, uint32_t *skipped, void *out);

// The sizes of a dataset, and its unlimited axes. Returns their number, or −1.
int tsi_hdf5_sizes(hid_t dataset, int64_t size[H5S_MAX_RANK], uint32_t *unlimited);

// TESS_NONE if elements of `type` have no dtype.
tess_dtype tsi_hdf5_dtype(hid_t type, bool *is_big_endian);

// The bits of an integer type that are no part of its value.
struct tsi_padding tsi_hdf5_padding(hid_t type);

#endif
