// SPDX-License-Identifier: Apache-2.0
//
// If a write fails while the library closes a file, it keeps a handle to freed memory, and crashes
// when the program ends. This driver therefore reports a full disk to our own code only. After a
// failure, it leaves the file alone.

#include "engine/storage/hdf5/hdf5_output.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "engine/storage/hdf5/hdf5_class.h"

struct file {
    H5FD_t base; // the first member
    int descriptor;
    int failure;
    pid_t owner;
    haddr_t end;
};

// Under TSI_LOCK_HDF5.
static hid_t driver;
static int last_failure;
static bool skips_elements;

static H5FD_t *
open_file(const char *name, unsigned flags, hid_t access, haddr_t address_max)
{
    (void)flags, (void)access, (void)address_max;
    struct file *file = tsi_calloc(1, sizeof *file);
    if (file == NULL || (file->descriptor = open(name, O_RDWR | O_CLOEXEC)) < 0) {
        last_failure = file != NULL ? errno : ENOMEM;
        tsi_free(file);
        return NULL;
    }
    file->owner = getpid();
    return &file->base;
}

// The library also flushes its files when a forked child ends.
static bool
may_write(const struct file *file)
{
    return file->failure == 0 && file->owner == getpid();
}

static herr_t
report(const struct file *file)
{
    last_failure = file->failure != 0 ? file->failure : last_failure;
    return 0;
}

static herr_t
close_file(H5FD_t *base)
{
    struct file *file = (struct file *)base;
    if (file->owner == getpid()) {
        flock(file->descriptor, LOCK_UN); // which a forked child would keep
    }
    if (close(file->descriptor) != 0 && file->failure == 0) {
        file->failure = errno;
    }
    report(file);
    tsi_free(file);
    return 0;
}

// With a sieve, the library would read and write a whole buffer for each short run of elements.
static herr_t
query(const H5FD_t *, unsigned long *flags)
{
    *flags = H5FD_FEAT_AGGREGATE_METADATA;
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
    return (haddr_t)lseek(((const struct file *)base)->descriptor, 0, SEEK_END);
}

// Beyond the end of the file there are zeros.
static herr_t
read_file(H5FD_t *base, H5FD_mem_t kind, hid_t transfer, haddr_t offset, size_t bytes, void *out)
{
    (void)kind, (void)transfer;
    size_t done = 0;
    for (ssize_t count = 1; done < bytes && count != 0; done += count > 0 ? (size_t)count : 0) {
        count = pread(((struct file *)base)->descriptor, (char *)out + done, bytes - done,
                      (off_t)(offset + done));
        if (count < 0 && errno != EINTR) {
            last_failure = errno;
            return -1;
        }
    }
    memset((char *)out + done, 0, bytes - done);
    return 0;
}

static herr_t
write_file(H5FD_t *base, H5FD_mem_t kind, hid_t, haddr_t offset, size_t bytes, const void *data)
{
    struct file *file = (struct file *)base;
    if (skips_elements && kind == H5FD_MEM_DRAW) {
        return 0;
    }
    for (size_t done = 0; done < bytes && may_write(file);) {
        const ssize_t count = pwrite(file->descriptor, (const char *)data + done, bytes - done,
                                     (off_t)(offset + done));
        file->failure = count == 0 ? EIO : count < 0 && errno != EINTR ? errno : 0;
        done += count > 0 ? (size_t)count : 0;
    }
    return report(file);
}

static herr_t
truncate_file(H5FD_t *base, hid_t transfer, bool is_closing)
{
    struct file *file = (struct file *)base;
    (void)transfer, (void)is_closing;
    if (may_write(file) && get_size(base, H5FD_MEM_DEFAULT) != file->end &&
        ftruncate(file->descriptor, (off_t)file->end) != 0) {
        file->failure = errno;
    }
    return report(file);
}

static herr_t
lock_file(H5FD_t *base, bool)
{
    return flock(((struct file *)base)->descriptor, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK
               ? -1
               : 0;
}

static herr_t
terminate(void)
{
    driver = 0;
    return 0;
}

hid_t
tsi_hdf5_output_access(void)
{
    if (driver <= 0) {
        const struct tsi_hdf5_class_start start = {.name = "tessera_output",
                                                   .address_max = INT64_MAX,
                                                   .degree = H5F_CLOSE_STRONG,
                                                   .terminate = terminate,
                                                   .open = open_file,
                                                   .close = close_file,
                                                   .query = query,
                                                   .get_end = get_end,
                                                   .set_end = set_end,
                                                   .get_size = get_size,
                                                   .read = read_file,
                                                   .write = write_file};
        const struct tsi_hdf5_class_end end = {.truncate = truncate_file, .lock = lock_file};
        driver = tsi_hdf5_class_register(TSI_HDF5_CLASS_OUTPUT, &start, &end);
    }
    const hid_t access = tsi_hdf5.H5Pcreate(*tsi_hdf5.H5P_CLS_FILE_ACCESS_ID_g);
    if (tsi_hdf5.H5Pset_driver(access, driver, NULL) < 0) {
        tsi_hdf5_drop(access);
        return -1;
    }
    return access;
}

void
tsi_hdf5_output_skip_elements(bool skips)
{
    skips_elements = skips;
}

int
tsi_hdf5_output_take_failure(void)
{
    const int failure = last_failure;
    last_failure = 0;
    return failure;
}
