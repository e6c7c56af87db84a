// SPDX-License-Identifier: Apache-2.0
//
// Exchanging arrays with other libraries through DLPack.
//
//     tess_array *x = tess_from_dlpack(session, input, TESS_CHUNKS_AUTO);
//     struct DLManagedTensorVersioned *output = NULL;
//     if (tess_to_dlpack(tess_mean(x, TESS_AXIS(0)), &output) == TESS_OK) {
//         consume(output);
//     }
//
// This header declares only the names of DLPack's structures, which is enough to pass tensors on.
// To access their fields, include DLPack's own dlpack.h, before or after this header.
//
// All dtypes can be exchanged. The functions whose names end in `_legacy` use the structure without
// a version, which was the only one before DLPack 1.0.

#ifndef TESSERA_DLPACK_H
#define TESSERA_DLPACK_H

#include "tessera/array.h"

struct DLManagedTensor;
struct DLManagedTensorVersioned;

TESS_BEGIN

// Returns an array that reads the memory of `tensor` without copying it. The tensor may have any
// strides and offset, and may be read-only. Its elements must not change while they are in use, as
// for tess_from_memory().
//
// The call takes ownership of `tensor`, even if it fails. The deleter is called exactly once, when
// and where tess_from_memory_with() would call `release`. Copies from tess_array_copy_to() share
// the tensor, and need no `keep` callback.
//
// Fails with TESS_EVERSION unless the major version is 1, and with TESS_EDTYPE if the elements have
// several lanes or an unsupported type. Fails with TESS_EINVAL if the tensor is NULL or malformed,
// has more than TESS_NDIM_MAX axes, or is on another device than the CPU. The pinned host memory of
// CUDA and ROCm and the managed memory of CUDA count as memory of the CPU.
TESS_API tess_array *tess_from_dlpack(tess_session *session,
                                      struct DLManagedTensorVersioned *tensor, tess_chunks chunks);

// Like tess_from_dlpack(), for a tensor without a version.
TESS_API tess_array *tess_from_dlpack_legacy(tess_session *session, struct DLManagedTensor *tensor,
                                             tess_chunks chunks);

// Computes `x` into a new tensor, and stores that in `*tensor`. The elements are writable, in C
// order, and aligned to 256 bytes. They do not count towards the memory limit of the session.
//
// The caller owns the tensor, which stays valid after the session is closed. Pass it to a consumer
// or free it, on any thread. Fails like tess_compute(), and then sets `*tensor` to NULL.
TESS_NODISCARD TESS_API tess_status tess_to_dlpack(tess_array *x,
                                                   struct DLManagedTensorVersioned **tensor);

// Like tess_to_dlpack(), for a tensor without a version.
TESS_NODISCARD TESS_API tess_status tess_to_dlpack_legacy(tess_array *x,
                                                          struct DLManagedTensor **tensor);

// Calls the deleter of a tensor from any library, if it has one. `tensor` may be NULL.
TESS_API void tess_dlpack_free(struct DLManagedTensorVersioned *tensor);

// Like tess_dlpack_free(), for a tensor without a version.
TESS_API void tess_dlpack_free_legacy(struct DLManagedTensor *tensor);

TESS_END

#define tess_from_dlpack(...) TESS_SITED_ARRAY((tess_from_dlpack)(__VA_ARGS__))
#define tess_from_dlpack_legacy(...) TESS_SITED_ARRAY((tess_from_dlpack_legacy)(__VA_ARGS__))
#define tess_to_dlpack(...) TESS_SITED_STATUS((tess_to_dlpack)(__VA_ARGS__))
#define tess_to_dlpack_legacy(...) TESS_SITED_STATUS((tess_to_dlpack_legacy)(__VA_ARGS__))

#endif
