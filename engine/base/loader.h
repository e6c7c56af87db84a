// SPDX-License-Identifier: Apache-2.0
//
// Opens the shared libraries that are loaded on first use.

#ifndef TSI_BASE_LOADER_H
#define TSI_BASE_LOADER_H

// `files` holds alternative file names, each followed by a zero, and ends with an empty name. Both
// functions return the first that loads, or NULL with the reason in dlerror().

// Looks only among the libraries that the self-contained Python package bundles.
void *tsi_loader_open_bundled(const char *files);

// Prefers a bundled library, and otherwise leaves the search to the dynamic linker.
void *tsi_loader_open(const char *files);

// Stores the address of the function `name` in the pointer at `call`. Returns false if it is
// absent.
bool tsi_loader_find(void *library, const char *name, void *call);

#endif
