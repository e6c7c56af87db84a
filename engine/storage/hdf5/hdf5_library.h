// SPDX-License-Identifier: Apache-2.0
//
// libhdf5, which is loaded when it is first needed, and which one thread uses at a time.

#ifndef TSI_STORAGE_HDF5_HDF5_LIBRARY_H
#define TSI_STORAGE_HDF5_HDF5_LIBRARY_H

#include <hdf5.h>

#include "engine/storage/backend/disk.h"
#include "engine/storage/library.h"

#define TSI_HDF5_FILES                                                                             \
    "libhdf5_serial.so.103\0libhdf5_serial.so.310\0libhdf5.so.103\0libhdf5.so.310"

// H5F_ACC_RDONLY, whose macro calls the library.
#define TSI_HDF5_READ_ONLY 0U

// Only what has had one signature since version 1.10.7.
// clang-format off
#define TSI_HDF5_SYMBOLS(ROW) \
    ROW(H5open) ROW(H5free_memory) ROW(H5Eget_auto2) ROW(H5Eset_auto2) ROW(H5Ewalk2) \
    ROW(H5Idec_ref) ROW(H5Iget_type) ROW(H5Iget_name) ROW(H5Fopen) ROW(H5Fget_name) ROW(H5Oopen) \
    ROW(H5get_libversion) ROW(H5Rdereference2) ROW(H5Zfilter_avail) \
    ROW(H5Dopen2) ROW(H5Dget_space) ROW(H5Dget_type) ROW(H5Dget_create_plist) ROW(H5Dget_offset) \
    ROW(H5Dget_storage_size) ROW(H5Dget_chunk_storage_size) ROW(H5Dread_chunk) ROW(H5Dread) \
    ROW(H5Dvlen_reclaim) ROW(H5Pcreate) ROW(H5Pset_file_locking) ROW(H5Pset_elink_cb) \
    ROW(H5Pset_chunk_cache) ROW(H5Pget_layout) ROW(H5Pget_chunk) ROW(H5Pget_chunk_opts) \
    ROW(H5Pget_external_count) ROW(H5Pget_nfilters) ROW(H5Pget_filter2) ROW(H5Pget_fill_value) \
    ROW(H5Screate_simple) ROW(H5Sselect_hyperslab) ROW(H5Sget_simple_extent_dims) \
    ROW(H5Sget_simple_extent_npoints) ROW(H5Tcreate) ROW(H5Tinsert) ROW(H5Tvlen_create) \
    ROW(H5Tequal) ROW(H5Tget_class) ROW(H5Tget_size) ROW(H5Tget_order) ROW(H5Tget_sign) \
    ROW(H5Tget_precision) ROW(H5Tget_ebias) ROW(H5Tget_super) ROW(H5Tget_nmembers) \
    ROW(H5Tget_member_type) ROW(H5Tget_member_name) ROW(H5Tget_member_offset) \
    ROW(H5Tis_variable_str) ROW(H5Aiterate2) ROW(H5Aexists) ROW(H5Aopen) ROW(H5Aget_type) \
    ROW(H5Aget_space) ROW(H5Aread) ROW(H5P_CLS_FILE_ACCESS_ID_g) ROW(H5P_CLS_DATASET_ACCESS_ID_g) \
    ROW(H5T_STD_REF_OBJ_g) ROW(H5T_NATIVE_INT_g) ROW(H5Rcreate) ROW(H5Rget_name) \
    ROW(H5PLprepend) ROW(H5Lexists) ROW(H5Dget_num_chunks) ROW(H5Pget_virtual_count) \
    ROW(H5Pget_virtual_filename) ROW(H5Pget_virtual_dsetname) ROW(H5Pfill_value_defined) \
    ROW(H5Pget_virtual_vspace) ROW(H5Sget_select_bounds)
// clang-format on

extern struct tsi_hdf5 {
    TSI_HDF5_SYMBOLS(TSI_LIBRARY_FIELD)
} tsi_hdf5;

// All else is called between these two. Fails as tsi_library_load(), and is not left then.
tess_status tsi_hdf5_enter(struct tsi_error *error);
void tsi_hdf5_leave(void);

// Closes a handle of any kind, if it is one.
void tsi_hdf5_drop(hid_t handle);

// Fails with TESS_EFORMAT, and with what the library says of its last call.
tess_status tsi_hdf5_fail(struct tsi_error *error);

// Opens a file to be read. Fails with TESS_EIO if a writer has it locked.
tess_status tsi_hdf5_open_file(const char *path, hid_t *file, struct tsi_error *error);

// The start of H5L_info_t, which all versions of the library share.
struct tsi_hdf5_link {
    H5L_type_t type;
    bool has_order;
    int64_t order;
    H5T_cset_t encoding;
    uint64_t address; // of a hard link
};

// Visits the links of a group until `visit` returns other than 0, which is then the result.
typedef herr_t tsi_hdf5_visit(hid_t group, const char *name, const struct tsi_hdf5_link *link,
                              void *user);
herr_t tsi_hdf5_each_link(hid_t group, H5_index_t index, tsi_hdf5_visit *visit, void *user);

// The sizes of a dataset, and its unlimited axes. Returns their number, or −1.
int tsi_hdf5_sizes(hid_t dataset, int64_t size[H5S_MAX_RANK], uint32_t *unlimited);

// TESS_NONE if elements of `type` have no dtype.
tess_dtype tsi_hdf5_dtype(hid_t type, bool *is_big_endian);

#endif
