// SPDX-License-Identifier: Apache-2.0
//
// The version of a local file: what the file system reports about it that a write changes. All code
// that decides whether a file has changed starts from this type, in C and in Python.
//
// The *local* form identifies the file on this host. The *portable* form leaves out the device and
// the inode, which differ between the hosts that mount a file. Programs and journals store a
// digest of a version (file_state.h).

#ifndef TSI_BASE_FILE_VERSION_H
#define TSI_BASE_FILE_VERSION_H

#include <stdint.h>
#include <sys/stat.h>

// Times are in nanoseconds since 1970.
struct tsi_file_version {
    uint64_t device;
    uint64_t inode;
    int64_t bytes;
    int64_t modified_ns; // of the last write; a program can set it
    int64_t changed_ns;  // of the last change to contents or metadata; only the system sets it
};

struct tsi_file_version tsi_file_version_of(const struct stat *info);

// A digest of all fields, which is never 0.
uint64_t tsi_file_version_local(struct tsi_file_version version);

// A digest of the two times. Records of writes store it, so it must not change.
uint64_t tsi_file_version_portable(struct tsi_file_version version);

// The present time, by the clock that the system uses for files. It ticks a few hundred times a
// second.
int64_t tsi_file_version_now_ns(void);

// Whether the file was changed so long ago that any further change gets a later time. On a shared
// file system, that is known only once this thread has seen a later time there, or has waited.
bool tsi_file_version_is_settled(struct tsi_file_version version, bool is_shared);

enum tsi_file_writers { TSI_WRITERS_NONE, TSI_WRITERS_SOME, TSI_WRITERS_UNKNOWN };

// Whether a process has the file open or mapped for writing. A write through a mapping need not
// change the version. `descriptor` is open only for reading.
enum tsi_file_writers tsi_file_version_find_writers(int descriptor);

// Returns the local digest of an open file if an equal digest will prove that the contents are
// unchanged, and otherwise 0. Call it before you read the contents.
uint64_t tsi_file_version_stamp(int descriptor, const struct stat *info);

#endif
