// SPDX-License-Identifier: Apache-2.0
//
// Removing trees of files. Both functions remove as much as they can, and report no errors. They
// follow no link in the tree, nor `path` itself unless it ends with a slash.

#ifndef TSI_STORAGE_BACKEND_TREE_H
#define TSI_STORAGE_BACKEND_TREE_H

// Whether NFS has given `name` to a file that was deleted while it was open.
bool tsi_tree_is_deleted(const char *name);

// Removes the contents of `path`, if it is a directory.
void tsi_tree_empty(const char *path);

// Removes the file or directory `path`.
void tsi_tree_remove(const char *path);

// The same for a path that starts at the open `directory`.
void tsi_tree_remove_at(int directory, const char *path);

#endif
