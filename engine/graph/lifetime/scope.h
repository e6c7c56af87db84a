// SPDX-License-Identifier: Apache-2.0
//
// What calls return between tess_scope_begin() and tess_scope_end() is noted, so that arrays which
// a program never named, the inner ones of an expression, can be freed as well.

#ifndef TSI_GRAPH_SCOPE_H
#define TSI_GRAPH_SCOPE_H

#include <stddef.h>

#include "engine/base/vec.h"

struct tess_array;

// One call that returned an array; NULL once the program has freed that.
struct tsi_scope_entry {
    struct tess_array *x;
    size_t before; // where the entry before of the same array is, counted from 1; 0: there is none
};

// Where a scope begins in the two lists.
struct tsi_scope_start {
    size_t entry;
    size_t kept;
};

struct tsi_scopes {
    TSI_VEC(struct tsi_scope_entry) entries;
    TSI_VEC(struct tess_array *) kept;      // that the scope around takes over
    TSI_VEC(struct tsi_scope_start) starts; // of the open scopes, the innermost last
    size_t unnoted; // open scopes for which there was no memory, inside of all others
};

// A call returns `x`. Without memory for the note it stays as long as the session.
void tsi_scope_note(struct tess_array *x);

// The program frees `x` itself.
void tsi_scope_forget(struct tess_array *x);

void tsi_scope_fini(struct tsi_scopes *scopes);

#endif
