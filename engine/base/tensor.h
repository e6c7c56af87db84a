// SPDX-License-Identifier: Apache-2.0
//
// Reads and creates the tensors of DLPack, for the library and for the Python extension. A tensor
// is a DLManagedTensorVersioned if `is_versioned` is set, and otherwise a DLManagedTensor.

#ifndef TSI_BASE_TENSOR_H
#define TSI_BASE_TENSOR_H

#include "engine/base/error.h"
#include "tessera/dtype.h"
#include "tessera/geometry.h"

// The flags of a versioned tensor.
enum { TSI_TENSOR_READ_ONLY = 1, TSI_TENSOR_IS_COPIED = 2 };

struct tsi_tensor_view {
    void *data; // the first element; NULL if there is none
    tess_dtype dtype;
    tess_shape shape;
    int64_t stride[TESS_NDIM_MAX]; // in bytes
};

// Checks `tensor` and describes its elements.
tess_status tsi_tensor_read(const void *tensor, bool is_versioned, struct tsi_tensor_view *view,
                            struct tsi_error *error);

// Returns a tensor for elements in C order; the strides of `view` are not read. Its deleter calls
// `release(owner)`. If there is no memory, calls that at once and returns NULL.
void *tsi_tensor_new(const struct tsi_tensor_view *view, bool is_versioned, uint64_t flags,
                     void (*release)(void *owner), void *owner);

// These call the deleter, and accept NULL.
void tsi_tensor_free_versioned(void *tensor);
void tsi_tensor_free_legacy(void *tensor);

#endif
