// SPDX-License-Identifier: Apache-2.0
//
// For the rows ADAPTED of routines.def: public functions that take structs, with plain arguments.
// These run without the GIL. Names stand in parentheses, so that messages tell the line of Python.

#ifndef TSI_PY_ADAPTERS_H
#define TSI_PY_ADAPTERS_H

#include "python/core/py.h"

// Python's key has a placeholder where `arrays` has an array, and at `ellipsis` unless that is −1.
static inline tess_indices
adapt_key(tess_indices key, tess_array *const *arrays, int count, int ellipsis)
{
    for (int i = 0; i < key.count && i < count; i++) {
        key.index[i] = arrays[i] != NULL ? TESS_BY(i)
                       : i == ellipsis   ? TESS_ELLIPSIS
                                         : key.index[i];
    }
    return key;
}

static inline tess_array *
adapt_getitem(tess_array *x, tess_indices key, tess_array *const *arrays, int count, int ellipsis,
              tess_points_order order)
{
    return (tess_getitem)(x, adapt_key(key, arrays, count, ellipsis), arrays, count, order);
}

static inline tess_array *
adapt_setitem(tess_array *x, tess_indices key, tess_array *const *arrays, int count, int ellipsis,
              tess_points_order order, tess_array *values)
{
    return (tess_setitem)(x, adapt_key(key, arrays, count, ellipsis), arrays, count, values, order);
}

static inline tess_array *
adapt_seeded_shuffle(tess_session *, tess_array *x, int axis)
{
    return (tess_random_shuffle)(x, axis);
}

static inline tess_status
adapt_save_npy(tess_array *x, const char *path, bool is_quick)
{
    tess_save_options options = TESS_SAVE_OPTIONS_INIT;
    options.quick = is_quick;
    return (tess_save_npy_with)(x, path, &options);
}

#endif
