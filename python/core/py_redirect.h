// SPDX-License-Identifier: Apache-2.0
//
// Redirects the calls that the loaded libraries make to some functions of the C library.

#ifndef TSI_PY_REDIRECT_H
#define TSI_PY_REDIRECT_H

struct tsi_py_redirection {
    const char *name; // NULL ends a table
    void *function;
};

// Applies a table to the libraries that were loaded since the last call, apart from this extension,
// whose own calls still reach the C library. Returns the number of entries that it has changed, or
// −1 if some library could not be changed. The GIL must be held.
int tsi_py_redirect(const struct tsi_py_redirection *table);

// Whether an address lies in the code of the engine. Any thread may call this.
bool tsi_py_redirect_is_engine(const void *address);

#endif
