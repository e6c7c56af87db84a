// SPDX-License-Identifier: Apache-2.0
//
// The chunks that the result of a shortcut has. python/tessera/array/_chunking defines
// the rules; these are the few that the steps of a loop need. They list the sizes of the chunks, so
// each returns false if there are many, and the Python code then handles the call.

#ifndef TSI_PY_CHUNKING_H
#define TSI_PY_CHUNKING_H

#include "python/core/py.h"

enum { TSI_PY_CHUNKING_SIZES_MAX = 8192 };

struct tsi_py_chunking {
    tess_chunks chunks; // its lists point into `sizes`
    int64_t sizes[TSI_PY_CHUNKING_SIZES_MAX];
    int used;
};

// The chunks that have the borders of all `arrays`, which must broadcast together.
bool tsi_py_chunking_common(struct tsi_py_chunking *chunking, tess_array *const *arrays, int count);

// The chunks of `x` after the two ends of `axis` have changed places.
bool tsi_py_chunking_rolled(struct tsi_py_chunking *chunking, tess_array *x, int64_t shift,
                            int axis);

#endif
