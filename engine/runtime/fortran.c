// SPDX-License-Identifier: Apache-2.0
//
// Fortran cannot ask for the strides of an array, and gfortran takes the components of an array of
// structures for contiguous. Its descriptor for C has the right strides. The standard fixes only
// the first three members of a descriptor, so the rest is compared with what the caller knows.

#include <string.h>

#include "tessera/buffer.h"

// The layout of CFI_cdesc_t in gfortran and flang. The axes follow it.
struct descriptor {
    void *first;
    size_t item_bytes;
    int version;
    signed char ndim;
};

struct descriptor_axis {
    ptrdiff_t lower_bound;
    ptrdiff_t size;
    ptrdiff_t stride;
};

void *
tess_buffer_of_descriptor(const void *descriptor, tess_shape shape, int64_t *strides)
{
    struct descriptor head;
    struct descriptor_axis axes[TESS_NDIM_MAX];
    memcpy(&head, descriptor, sizeof head);
    if (head.ndim != shape.ndim || (unsigned)shape.ndim > TESS_NDIM_MAX) {
        return NULL;
    }
    memcpy(axes, (const char *)descriptor + sizeof head, (size_t)shape.ndim * sizeof *axes);
    for (int a = 0; a < shape.ndim; a++) {
        if (axes[a].size != shape.size[a]) {
            return NULL;
        }
    }
    for (int a = 0; a < shape.ndim; a++) {
        strides[a] = axes[a].stride;
    }
    return head.first;
}
