// SPDX-License-Identifier: Apache-2.0
//
// No descriptor stays open between tasks. A file is read under a shared lock, as the library's own
// driver would take it. Locks fail on many network file systems, so each task also sees, before and
// after it reads, that the file is as it was.

#include "engine/storage/hdf5/hdf5_library.h"

#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "engine/base/dtype.h"
#include "engine/storage/lock.h"
#include "engine/storage/recipe.h"

struct tsi_hdf5 tsi_hdf5;
unsigned tsi_hdf5_version;
struct tsi_hdf5_input *tsi_hdf5_input;

static void start_library(void);
static struct tsi_library library = {
    TSI_HDF5_FILES "\0", TSI_HDF5_SYMBOLS(TSI_LIBRARY_NAME), &tsi_hdf5, start_library, false, NULL};

// The functions that versions 1.12 and 2 have renamed.
static herr_t (*iterate)(hid_t, H5_index_t, H5_iter_order_t, hsize_t *, tsi_hdf5_visit *, void *);
static herr_t (*read_chunk)(hid_t, hid_t, const hsize_t *, uint32_t *, void *);

static void
find(const char *name, void *function)
{
    void *const found = dlsym(library.handle, name);
    memcpy(function, &found, sizeof found);
}

// If the program is linked with an HDF5, for example through libnetcdf, that one is used. The
// dynamic linker would bind the internal calls of any other copy to it, which crashes.
static void
find_linked_library(void)
{
    void *program = dlopen(NULL, RTLD_NOW);
    library.handle = dlsym(program, "H5open") != NULL ? program : NULL;
}

// Packages of Python point HDF5_PLUGIN_PATH at plug-ins for an HDF5 of their own, which hides the
// system's.
static void
start_library(void)
{
    unsigned major = 0;
    unsigned minor = 0;
    unsigned release = 0;
    tsi_hdf5.H5get_libversion(&major, &minor, &release);
    tsi_hdf5_version = 100 * major + minor;
    find(tsi_hdf5_version >= 112 ? "H5Literate2" : "H5Literate", &iterate);
    find(tsi_hdf5_version >= 200 ? "H5Dread_chunk1" : "H5Dread_chunk", &read_chunk);
    if (access(H5_DEFAULT_PLUGINDIR, R_OK) == 0) {
        tsi_hdf5.H5PLprepend(H5_DEFAULT_PLUGINDIR);
    }
}

// How a program that uses the library itself wants errors printed; under TSI_LOCK_HDF5.
static H5E_auto2_t printer;
static void *printer_data;

tess_status
tsi_hdf5_lock_input(struct tsi_hdf5_input *input, struct tsi_error *error)
{
    if (input == NULL || input->is_locked || input->ranges->is_remote) {
        return TESS_OK;
    }
    const char *wish = getenv("HDF5_USE_FILE_LOCKING");
    const bool uses_locks = wish == NULL || (strcmp(wish, "FALSE") != 0 && strcmp(wish, "0") != 0);
    if (uses_locks && flock(input->ranges->file.descriptor, LOCK_SH | LOCK_NB) != 0 &&
        errno == EWOULDBLOCK) {
        return tsi_error_set(error, TESS_EIO,
                             "it is open for writing, so some data may not be in it yet; close it "
                             "first, or flush it and start with HDF5_USE_FILE_LOCKING=FALSE");
    }
    input->is_locked = true;
    return TESS_OK;
}

tess_status
tsi_hdf5_enter(struct tsi_hdf5_input *input, struct tsi_error *error)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, find_linked_library);
    tess_status status = tsi_library_load(&library, error);
    if (status == TESS_OK && (iterate == NULL || read_chunk == NULL)) {
        status =
            tsi_error_unsupported(error, TESS_EINVAL, "the library %s has no %s", library.files,
                                  iterate == NULL ? "H5Literate" : "H5Dread_chunk");
    }
    status = status == TESS_OK ? tsi_hdf5_lock_input(input, error) : status;
    if (status != TESS_OK) {
        return status;
    }
    tsi_lock_take(TSI_LOCK_HDF5);
    tsi_hdf5_input = input;
    if (input != NULL) {
        input->failure.status = TESS_OK;
    }
    tsi_hdf5.H5open();
    tsi_hdf5.H5Eget_auto2(H5E_DEFAULT, &printer, &printer_data);
    tsi_hdf5.H5Eset_auto2(H5E_DEFAULT, NULL, NULL);
    return TESS_OK;
}

static bool
has_failed(void)
{
    return tsi_hdf5_input != NULL && tsi_hdf5_input->failure.status != TESS_OK;
}

tess_status
tsi_hdf5_leave(tess_status status, struct tsi_error *error)
{
    status = has_failed() ? tsi_hdf5_fail(error) : status;
    tsi_hdf5.H5Eset_auto2(H5E_DEFAULT, printer, printer_data);
    tsi_hdf5_input = NULL;
    tsi_lock_give(TSI_LOCK_HDF5);
    return status;
}

void
tsi_hdf5_note_failure(const struct tsi_error *failure)
{
    if (!has_failed() || failure->status == TESS_RUNNING) {
        tsi_hdf5_input->failure = *failure;
    }
}

void
tsi_hdf5_drop(hid_t handle)
{
    if (handle > 0) {
        tsi_hdf5.H5Idec_ref(handle);
    }
}

static herr_t
tell_cause(unsigned depth, const H5E_error2_t *cause, void *error)
{
    if (depth > 0 || cause->desc == NULL) {
        return 0;
    }
    if (strstr(cause->desc, "version number") != NULL) {
        tsi_error_unsupported(
            error, TESS_EFORMAT,
            "its format is not supported: the installed HDF5 %u.%u is too old for it (%s)",
            tsi_hdf5_version / 100, tsi_hdf5_version % 100, cause->desc);
    } else {
        tsi_error_set(error, TESS_EFORMAT, "HDF5: %s", cause->desc);
    }
    return 0;
}

tess_status
tsi_hdf5_fail(struct tsi_error *error)
{
    if (has_failed()) {
        return tsi_error_copy(error, &tsi_hdf5_input->failure);
    }
    tsi_error_set(error, TESS_EFORMAT, "HDF5 cannot read it");
    tsi_hdf5.H5Ewalk2(H5E_DEFAULT, H5E_WALK_UPWARD, tell_cause, error);
    return TESS_EFORMAT;
}

herr_t
tsi_hdf5_each_link(hid_t group, tsi_hdf5_visit *visit, void *user)
{
    return iterate(group, H5_INDEX_NAME, H5_ITER_NATIVE, NULL, visit, user);
}

herr_t
tsi_hdf5_read_chunk(hid_t dataset, const hsize_t *start, uint32_t *skipped, void *out)
{
    return read_chunk(dataset, H5P_DEFAULT, start, skipped, out);
}

int
tsi_hdf5_sizes(hid_t dataset, int64_t size[H5S_MAX_RANK], uint32_t *unlimited)
{
    hsize_t now[H5S_MAX_RANK];
    hsize_t most[H5S_MAX_RANK];
    const hid_t space = tsi_hdf5.H5Dget_space(dataset);
    const int ndim = tsi_hdf5.H5Sget_simple_extent_dims(space, now, most);
    // A null dataspace has neither axes nor an element.
    bool is_array = ndim != 0 || tsi_hdf5.H5Sget_simple_extent_npoints(space) == 1;
    tsi_hdf5_drop(space);
    *unlimited = 0;
    for (int a = 0; a < ndim; a++) {
        is_array &= now[a] <= TSI_RECIPE_SIZE_MAX;
        size[a] = (int64_t)now[a];
        *unlimited |= most[a] == H5S_UNLIMITED ? UINT32_C(1) << a : 0;
    }
    return is_array ? ndim : -1;
}

static bool
has_members(hid_t type, const char *first, const char *second)
{
    bool has = tsi_hdf5.H5Tget_nmembers(type) == 2;
    for (unsigned i = 0; i < 2 && has; i++) {
        char *name = tsi_hdf5.H5Tget_member_name(type, i);
        has = name != NULL && strcmp(name, i == 0 ? first : second) == 0;
        tsi_hdf5.H5free_memory(name);
    }
    return has;
}

static tess_dtype
number_dtype(hid_t type, bool *is_big_endian)
{
    const size_t bytes = tsi_hdf5.H5Tget_size(type);
    const H5T_order_t order = tsi_hdf5.H5Tget_order(type);
    const H5T_class_t kind = tsi_hdf5.H5Tget_class(type);
    *is_big_endian = order == H5T_ORDER_BE;
    if (order == H5T_ORDER_VAX || bytes > 8 || __builtin_popcountl(bytes) != 1) {
        return TESS_NONE;
    }
    if (kind == H5T_INTEGER || kind == H5T_BITFIELD) {
        const bool is_signed = kind == H5T_INTEGER && tsi_hdf5.H5Tget_sign(type) == H5T_SGN_2;
        return (tess_dtype)((is_signed ? TESS_I8 : TESS_U8) + __builtin_ctzl(bytes));
    }
    const bool is_full = kind == H5T_FLOAT && tsi_hdf5.H5Tget_precision(type) == 8 * bytes;
    switch (is_full ? tsi_hdf5.H5Tget_ebias(type) : 0) {
    case 15:
        return bytes == 2 ? TESS_F16 : TESS_NONE;
    case 127:
        return bytes == 2 ? TESS_BF16 : bytes == 4 ? TESS_F32 : TESS_NONE;
    case 1023:
        return bytes == 8 ? TESS_F64 : TESS_NONE;
    default:
        return TESS_NONE;
    }
}

// h5py and netCDF4 store a complex number as a struct of "r" and "i", MATLAB as one of "real" and
// "imag".
static tess_dtype
complex_dtype(hid_t type, bool *is_big_endian)
{
    if (!has_members(type, "r", "i") && !has_members(type, "real", "imag")) {
        return TESS_NONE;
    }
    const hid_t real = tsi_hdf5.H5Tget_member_type(type, 0);
    const hid_t imaginary = tsi_hdf5.H5Tget_member_type(type, 1);
    const tess_dtype part = number_dtype(real, is_big_endian);
    const bool is_pair = tsi_hdf5.H5Tequal(real, imaginary) > 0 &&
                         tsi_hdf5.H5Tget_size(type) == 2 * tess_dtype_bytes(part) &&
                         tsi_hdf5.H5Tget_member_offset(type, 0) == 0;
    tsi_hdf5_drop(real);
    tsi_hdf5_drop(imaginary);
    return is_pair && part == TESS_F32   ? TESS_C64
           : is_pair && part == TESS_F64 ? TESS_C128
                                         : TESS_NONE;
}

tess_dtype
tsi_hdf5_dtype(hid_t type, bool *is_big_endian)
{
    const H5T_class_t kind = tsi_hdf5.H5Tget_class(type);
    if (kind != H5T_ENUM) {
        return kind == H5T_COMPOUND ? complex_dtype(type, is_big_endian)
                                    : number_dtype(type, is_big_endian);
    }
    const hid_t base = tsi_hdf5.H5Tget_super(type);
    const tess_dtype dtype = number_dtype(base, is_big_endian);
    tsi_hdf5_drop(base);
    if (tsi_hdf5.H5Tget_size(type) != tess_dtype_bytes(dtype)) {
        return TESS_NONE;
    }
    return tess_dtype_bytes(dtype) == 1 && tsi_hdf5.H5Tget_precision(type) == 8 &&
                   has_members(type, "FALSE", "TRUE")
               ? TESS_BOOL
               : dtype;
}

struct tsi_padding
tsi_hdf5_padding(hid_t type)
{
    const H5T_class_t kind = tsi_hdf5.H5Tget_class(type);
    if (kind != H5T_INTEGER && kind != H5T_BITFIELD && kind != H5T_ENUM) {
        return (struct tsi_padding){0};
    }
    const int bits = 8 * (int)tsi_hdf5.H5Tget_size(type);
    const int low = tsi_hdf5.H5Tget_offset(type);
    const int high = bits - low - (int)tsi_hdf5.H5Tget_precision(type);
    return low >= 0 && high >= 0 && low + high < bits ? (struct tsi_padding){low, high}
                                                      : (struct tsi_padding){0};
}
