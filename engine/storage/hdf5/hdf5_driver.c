// SPDX-License-Identifier: Apache-2.0
//
// The driver checks metadata before the library sees it, and never waits for a server: a read of
// blocks that are missing fails, and the caller fetches them outside of the lock and tries again.

#include "engine/storage/hdf5/hdf5_driver.h"

#include <errno.h>
#include <string.h>
#include <sys/file.h>

#include "engine/base/checksum.h"
#include "engine/storage/hdf5/hdf5_check.h"
#include "engine/storage/hdf5/hdf5_class.h"

#define NAME "tessera"

struct file {
    H5FD_t base;  // the first member
    uint64_t key; // equal for openings that may share their metadata
    bool is_of_input;
    bool is_remote;
    int descriptor; // what the library gets as the handle
    uint64_t bytes;
    haddr_t end;
    struct tsi_objects objects; // of a file that the library opens by itself
    struct tsi_ranges ranges;
    struct tsi_hdf5_check check;
    char name[];
};

// Under TSI_LOCK_HDF5.
static hid_t settings; // of file access; 0 until the driver is registered
static unsigned generation;
static bool is_opening_input;

static struct tsi_ranges *
ranges_of(struct file *file)
{
    return file->is_of_input ? tsi_hdf5_input->ranges : &file->ranges;
}

static herr_t
close_file(H5FD_t *base)
{
    struct file *file = (struct file *)base;
    tsi_disk_close(&file->objects.root);
    tsi_hdf5_check_fini(&file->check);
    tsi_free(file);
    return 0;
}

// That it is not there is no failure of the input: the library tries several places.
static bool
open_other(struct file *file)
{
    const struct tsi_ranges *first = tsi_hdf5_input->ranges;
    if (first->is_remote) {
        struct tsi_error error;
        tsi_error_unsupported(&error, TESS_EFORMAT,
                              "links to other files are not supported on a server");
        tsi_hdf5_note_failure(&error);
        return false;
    }
    tsi_disk_open(first->objects->access, file->name, &file->objects.root, NULL);
    file->ranges = tsi_ranges_of(&file->objects);
    return file->objects.root.is_open && S_ISREG(file->objects.root.info.st_mode);
}

static H5FD_t *
open_file(const char *name, unsigned flags, hid_t access, haddr_t address_max)
{
    (void)flags, (void)access, (void)address_max;
    struct file *file = tsi_calloc(1, sizeof *file + strlen(name) + 1);
    if (file == NULL) {
        struct tsi_error error;
        tsi_error_set(&error, TESS_ENOMEM, "no memory to open a file");
        tsi_hdf5_note_failure(&error);
        return NULL;
    }
    memcpy(file->name, name, strlen(name) + 1);
    file->is_of_input = is_opening_input;
    if (!file->is_of_input && !open_other(file)) {
        close_file(&file->base);
        return NULL;
    }
    const struct tsi_ranges *ranges = ranges_of(file);
    const struct tsi_file_state state =
        ranges->is_remote ? ranges->objects->location->state : tsi_disk_state(&ranges->file);
    const uint64_t words[] = {file->is_of_input ? tsi_checksum(name, strlen(name)) : 0, state.mark,
                              ranges->is_remote ? (uint64_t)state.seen_ns
                                                : ranges->file.info.st_dev};
    file->key = tsi_checksum(words, sizeof words);
    file->is_remote = ranges->is_remote;
    file->bytes = (uint64_t)ranges->file.info.st_size;
    return &file->base;
}

static int
compare_files(const H5FD_t *first, const H5FD_t *second)
{
    const uint64_t a = ((const struct file *)first)->key;
    const uint64_t b = ((const struct file *)second)->key;
    return (a > b) - (a < b);
}

// With a descriptor the library also looks for other files beside what a symbolic link leads to. It
// then needs the path to exist, which that of a removed file does not.
static herr_t
query(const H5FD_t *base, unsigned long *flags)
{
    const struct file *file = (const struct file *)base;
    struct stat info;
    *flags = 0;
    if (file != NULL && !file->is_remote) {
        const bool is_link = lstat(file->name, &info) == 0 && S_ISLNK(info.st_mode);
        *flags = H5FD_FEAT_DATA_SIEVE | (is_link ? H5FD_FEAT_POSIX_COMPAT_HANDLE : 0);
    }
    return 0;
}

static haddr_t
get_end(const H5FD_t *base, H5FD_mem_t)
{
    return ((const struct file *)base)->end;
}

static herr_t
set_end(H5FD_t *base, H5FD_mem_t, haddr_t end)
{
    ((struct file *)base)->end = end;
    return 0;
}

static haddr_t
get_size(const H5FD_t *base, H5FD_mem_t)
{
    return ((const struct file *)base)->bytes;
}

static herr_t
get_handle(H5FD_t *base, hid_t, void **handle)
{
    struct file *file = (struct file *)base;
    file->descriptor = ranges_of(file)->file.descriptor;
    *handle = &file->descriptor;
    return 0;
}

static tess_status
begin_check(struct file *file, struct tsi_error *error)
{
    file->check.ranges = ranges_of(file);
    file->check.error = error;
    return tsi_hdf5_check_begin(&file->check);
}

static herr_t
read_file(H5FD_t *base, H5FD_mem_t kind, hid_t, haddr_t offset, size_t bytes, void *out)
{
    struct file *file = (struct file *)base;
    struct tsi_error error;
    if (kind == H5FD_MEM_DRAW && tsi_hdf5_input->located != NULL) {
        *tsi_hdf5_input->located = (struct tsi_layout_extent){offset, bytes};
        return 0;
    }
    const struct tsi_span read = {out, bytes};
    tess_status status = begin_check(file, &error);
    status =
        status == TESS_OK ? tsi_ranges_peek(ranges_of(file), offset, bytes, out, &error) : status;
    if (status == TESS_OK && kind == H5FD_MEM_OHDR) {
        status = tsi_hdf5_check_header(&file->check, offset, read);
    } else if (status == TESS_OK && kind == H5FD_MEM_BTREE) {
        status = tsi_hdf5_check_node(&file->check, offset, read);
    }
    if (status != TESS_OK) {
        tsi_hdf5_note_failure(&error);
    }
    return status == TESS_OK ? 0 : -1;
}

static herr_t
write_file(H5FD_t *base, H5FD_mem_t kind, hid_t transfer, haddr_t offset, size_t bytes,
           const void *data)
{
    (void)base, (void)kind, (void)transfer, (void)offset, (void)bytes, (void)data;
    return -1;
}

// The file of an input is locked by tsi_hdf5_enter(). A lock ends with its descriptor.
static herr_t
lock_file(H5FD_t *base, bool)
{
    const struct file *file = (const struct file *)base;
    return !file->is_of_input && flock(file->objects.root.descriptor, LOCK_SH | LOCK_NB) != 0 &&
                   errno == EWOULDBLOCK
               ? -1
               : 0;
}

static herr_t
terminate(void)
{
    settings = 0;
    generation++;
    return 0;
}

// Lets values of variable length be read as they are stored, into an opaque type with our tag.
static herr_t
keep_stored(hid_t from, hid_t to, H5T_cdata_t *state, size_t count, size_t stride,
            size_t other_stride, void *data, void *other, hid_t transfer)
{
    (void)count, (void)stride, (void)other_stride, (void)data, (void)other, (void)transfer;
    if (state->command != H5T_CONV_INIT) {
        return 0;
    }
    char *tag = tsi_hdf5.H5Tget_tag(to);
    const bool is_ours = tag != NULL && strcmp(tag, NAME) == 0 &&
                         tsi_hdf5.H5Tget_size(from) == tsi_hdf5.H5Tget_size(to);
    tsi_hdf5.H5free_memory(tag);
    return is_ours ? 0 : -1;
}

static hid_t
register_class(void)
{
    const struct tsi_hdf5_class_start start = {.name = NAME,
                                               .address_max = INT64_MAX,
                                               .degree = H5F_CLOSE_WEAK,
                                               .terminate = terminate,
                                               .open = open_file,
                                               .close = close_file,
                                               .compare = compare_files,
                                               .query = query,
                                               .get_end = get_end,
                                               .set_end = set_end,
                                               .get_size = get_size,
                                               .get_handle = get_handle,
                                               .read = read_file,
                                               .write = write_file};
    return tsi_hdf5_class_register(TSI_HDF5_CLASS_INPUT, &start,
                                   &(struct tsi_hdf5_class_end){.lock = lock_file});
}

static hid_t
get_settings(void)
{
    if (settings > 0) {
        return settings;
    }
    const hid_t sequence = tsi_hdf5.H5Tvlen_create(*tsi_hdf5.H5T_NATIVE_INT_g);
    const hid_t opaque = tsi_hdf5.H5Tcreate(H5T_OPAQUE, 1);
    const hid_t made = tsi_hdf5.H5Pcreate(*tsi_hdf5.H5P_CLS_FILE_ACCESS_ID_g);
    const bool is_made =
        tsi_hdf5.H5Tregister(H5T_PERS_SOFT, NAME, sequence, opaque, keep_stored) >= 0 &&
        tsi_hdf5.H5Pset_driver(made, register_class(), NULL) >= 0;
    tsi_hdf5_drop(sequence);
    tsi_hdf5_drop(opaque);
    tsi_hdf5_drop(is_made ? 0 : made);
    settings = is_made ? made : 0;
    return is_made ? made : -1;
}

hid_t
tsi_hdf5_driver_open_other(const char *path)
{
    return tsi_hdf5.H5Fopen(path, TSI_HDF5_READ_ONLY, get_settings());
}

tess_status
tsi_hdf5_driver_open(const char *name, hid_t *file, struct tsi_error *error)
{
    is_opening_input = true;
    *file = tsi_hdf5_driver_open_other(name);
    is_opening_input = false;
    return *file >= 0 ? TESS_OK : tsi_hdf5_fail(error);
}

unsigned
tsi_hdf5_driver_generation(void)
{
    return generation;
}

// NULL after a failure.
static struct file *
file_of(hid_t object)
{
    const hid_t id = tsi_hdf5.H5Iget_file_id(object);
    void *handle = NULL;
    const bool is_found = tsi_hdf5.H5Fget_vfd_handle(id, H5P_DEFAULT, &handle) >= 0;
    tsi_hdf5_drop(id);
    return is_found ? (void *)((char *)handle - offsetof(struct file, descriptor)) : NULL;
}

static bool
check_selection(hid_t object, hid_t memory, hid_t space, size_t count, size_t item_bytes)
{
    struct tsi_error error;
    struct file *file = file_of(object);
    const bool is_dataset = tsi_hdf5.H5Iget_type(object) == H5I_DATASET;
    const size_t stored_bytes = file != NULL ? 8 + file->check.address_bytes : 1;
    const hid_t type = tsi_hdf5.H5Tcreate(H5T_OPAQUE, stored_bytes);
    unsigned char *stored = tsi_calloc(count + 1, stored_bytes);
    tess_status status = TESS_OK;
    if (stored == NULL) {
        status = tsi_error_set(&error, TESS_ENOMEM, "no memory for values of variable length");
    } else if (file == NULL || tsi_hdf5.H5Tset_tag(type, NAME) < 0 ||
               (is_dataset ? tsi_hdf5.H5Dread(object, type, memory, space, H5P_DEFAULT, stored)
                           : tsi_hdf5.H5Aread(object, type, stored)) < 0) {
        // A whole dataset is checked for another reader, which may know further filters.
        status = is_dataset && space == H5S_ALL ? TESS_OK : tsi_hdf5_fail(&error);
    } else if ((status = begin_check(file, &error)) == TESS_OK) {
        status = tsi_hdf5_check_values(&file->check,
                                       (struct tsi_span){stored, count * stored_bytes}, item_bytes);
    }
    if (status != TESS_OK) {
        tsi_hdf5_note_failure(&error);
    }
    tsi_free(stored);
    tsi_hdf5_drop(type);
    return status == TESS_OK;
}

bool
tsi_hdf5_driver_check_values(hid_t object, size_t count, size_t item_bytes)
{
    return check_selection(object, H5S_ALL, H5S_ALL, count, item_bytes);
}

bool
tsi_hdf5_driver_check_strings(hid_t dataset, hid_t space, size_t count)
{
    const hid_t memory = tsi_hdf5.H5Screate_simple(1, &(hsize_t){count}, NULL);
    const bool is_safe = check_selection(dataset, memory, space, count, 1);
    tsi_hdf5_drop(memory);
    return is_safe;
}
