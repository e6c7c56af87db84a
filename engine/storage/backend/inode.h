// SPDX-License-Identifier: Apache-2.0
//
// What belongs to a file rather than to its name, and is lost if another file takes that name.

#ifndef TSI_STORAGE_BACKEND_INODE_H
#define TSI_STORAGE_BACKEND_INODE_H

// Gives the open file `to` the owner, mode and extended attributes of `from`. Returns false if any
// of them cannot be copied.
bool tsi_inode_copy_metadata(int from, int to);

// Whether a visible process of this host has `file` open for writing. `file` itself is read-only.
bool tsi_inode_has_writer(int file);

#endif
