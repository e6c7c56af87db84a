// SPDX-License-Identifier: Apache-2.0
//
// Creating arrays from constants, ranges, memory and NPY files.
//
// These functions take the shape and the chunks of the new array. If the session could not be
// opened, they fail with its status. The other errors are:
//
// - TESS_EINVAL: the session is NULL.
// - TESS_ESHAPE: a size is negative, or there are more than 16 axes.
// - TESS_EOVERFLOW: the number of elements or bytes does not fit in int64.
// - TESS_ECHUNKS: the chunks do not match the shape.
// - TESS_EDTYPE: the dtype is invalid.

#ifndef TESSERA_CREATE_H
#define TESSERA_CREATE_H

#include "tessera/array.h"
#include "tessera/buffer.h"
#include "tessera/operand.h"

TESS_BEGIN

// Returns an array of zeros.
TESS_API tess_array *tess_zeros(tess_session *session, tess_shape shape, tess_chunks chunks,
                                tess_dtype dtype);

// Returns an array of ones.
TESS_API tess_array *tess_ones(tess_session *session, tess_shape shape, tess_chunks chunks,
                               tess_dtype dtype);

// Returns an array filled with `value`, converted to `dtype` as by tess_cast().
TESS_API tess_array *tess_full(tess_session *session, tess_shape shape, tess_chunks chunks,
                               tess_dtype dtype, double value);

// Returns an array filled with the integer `value`, converted to `dtype` as by tess_cast().
TESS_API tess_array *tess_full_int(tess_session *session, tess_shape shape, tess_chunks chunks,
                                   tess_dtype dtype, int64_t value);

// Returns an array of zeros with the shape, chunks and dtype of `x`, whose elements are not read.
TESS_API tess_array *tess_zeros_like(tess_array *x);

// Returns an array of ones, like tess_zeros_like().
TESS_API tess_array *tess_ones_like(tess_array *x);

// Returns an array like tess_zeros_like(), filled with `value`. That is a number, or an array that
// can be broadcast to the shape of `x`, and is converted to its dtype. Fails with TESS_EOVERFLOW
// for an integer number that an integer dtype cannot hold.
TESS_API tess_array *tess_full_like(tess_array *x, tess_array *value);

// Returns a weak floating-point scalar: a value without axes that adopts the dtype of the array
// that it is combined with. See dtype.h for the rules.
TESS_API tess_array *tess_scalar(tess_session *session, double value);

// Returns a weak integer scalar. See tess_scalar().
TESS_API tess_array *tess_scalar_int(tess_session *session, int64_t value);

// Returns the vector of the values start + i·step, for all integers i with 0 ≤ i < (stop − start) /
// step. Each element is computed from i in float64, not by repeated addition. Integer dtypes are
// computed in int64, with `start` and `step` truncated to integers. Fails with TESS_EINVAL if
// `step` is zero or not finite, or if `start` or `stop` is NaN.
TESS_API tess_array *tess_arange(tess_session *session, double start, double stop, double step,
                                 tess_chunks chunks, tess_dtype dtype);

// Returns `count` evenly spaced values from `start` to `stop`, inclusive. Element i is start +
// i·((stop − start) / (count − 1)), and the last element is exactly `stop`. If `count` is 1, the
// only element is `start`.
TESS_API tess_array *tess_linspace(tess_session *session, double start, double stop, int64_t count,
                                   tess_chunks chunks, tess_dtype dtype);

// Returns a `rows` × `columns` matrix with ones on the given diagonal and zeros elsewhere. Diagonal
// 0 is the main diagonal, and positive ones are above it.
TESS_API tess_array *tess_eye(tess_session *session, int64_t rows, int64_t columns,
                              int64_t diagonal, tess_chunks chunks, tess_dtype dtype);

// Returns an array that reads the caller's memory without copying it. Element (i, j, …) is at
// `data + i·strides[0] + j·strides[1] + …`. Strides are in bytes and may have any sign; NULL means
// C order. Elements need not be aligned. Fails with TESS_EINVAL if `data` is NULL and the array is
// not empty.
//
// The memory must stay valid and unchanged until the last computation that reads it has ended. You
// may reuse it once no such computation is running, and the array and all arrays derived from it
// have been freed or will not be computed again. If you change the contents, call this function
// again to create a new array. The operations of a long loop may read the memory while they are
// built (docs/guide/loops.md). A persisted array no longer needs the memory, unless it is released
// and recomputed.
//
// If you pass the same memory again with other contents, a computation that still reads the earlier
// array prints a warning. The check samples large arrays, so it can miss a change. Use
// tess_from_memory_copy() for a buffer that you overwrite.
TESS_API tess_array *tess_from_memory(tess_session *session, const void *data, tess_dtype dtype,
                                      tess_shape shape, const int64_t *strides, tess_chunks chunks);

// Returns an array like tess_from_memory(), but with its own copy of the elements. You may change
// or free the memory as soon as the function returns. Also fails with TESS_ENOMEM.
TESS_API tess_array *tess_from_memory_copy(tess_session *session, const void *data,
                                           tess_dtype dtype, tess_shape shape,
                                           const int64_t *strides, tess_chunks chunks);

// Returns an array like tess_from_memory(), and calls `release(user)` exactly once when the memory
// is no longer needed. That is when the array and all arrays derived from it have been freed, and
// the session has observed the end of every computation that reads it, or at the latest in
// tess_session_close(). If this function fails, it calls `release` before it returns. `release` may
// be NULL.
//
// `release` always runs on the thread that uses the session, with no lock held. It is called from
// this function, tess_array_free(), tess_future_poll(), tess_future_free(), tess_persist(),
// tess_session_close(), or any function that computes or waits. It may free arrays of the session,
// but must not use the session in any other way.
TESS_API tess_array *tess_from_memory_with(tess_session *session, const void *data,
                                           tess_dtype dtype, tess_shape shape,
                                           const int64_t *strides, tess_chunks chunks,
                                           void (*release)(void *user), void *user);

// Calls `visit` with the `user` pointer of each tess_from_memory_with() buffer that computing
// `arrays` would read. Use it to find out whether a buffer may be written during that computation.
// Buffers that are reached only through a persisted array are skipped. `visit` must not use the
// session.
//
// Fails with TESS_EINVAL for a NULL argument, with TESS_ENOMEM, or with the status of a failed
// array.
TESS_NODISCARD TESS_API tess_status tess_visit_lenders(tess_array *const *arrays, int count,
                                                       void (*visit)(void *context, void *user),
                                                       void *context);

// Returns the array in the NPY file at `path`. Format versions 1 to 3, both byte orders, and both C
// and Fortran order are supported. The header is read immediately. The data is mapped and read by
// the worker that needs it, so `path` must refer to the same file on every worker.
//
// Fails with TESS_EIO if the file cannot be read, TESS_EFORMAT if it is not an NPY file or is
// truncated, and TESS_EDTYPE if its element type is not supported.
TESS_API tess_array *tess_load_npy(tess_session *session, const char *path, tess_chunks chunks);

TESS_END

#define tess_zeros(...) TESS_SITED_ARRAY((tess_zeros)(__VA_ARGS__))
#define tess_ones(...) TESS_SITED_ARRAY((tess_ones)(__VA_ARGS__))
#define tess_full(...) TESS_SITED_ARRAY((tess_full)(__VA_ARGS__))
#define tess_full_int(...) TESS_SITED_ARRAY((tess_full_int)(__VA_ARGS__))
#define tess_zeros_like(...) TESS_SITED_ARRAY((tess_zeros_like)(__VA_ARGS__))
#define tess_ones_like(...) TESS_SITED_ARRAY((tess_ones_like)(__VA_ARGS__))
#define tess_full_like(...) TESS_SITED_ARRAY((tess_full_like)(TESS_ARGS_2(_, OPERAND, __VA_ARGS__)))
#define tess_scalar(...) TESS_SITED_ARRAY((tess_scalar)(TESS_ARGS_2(_, EXACT, __VA_ARGS__)))
#define tess_scalar_int(...) TESS_SITED_ARRAY((tess_scalar_int)(__VA_ARGS__))
#define tess_arange(...) TESS_SITED_ARRAY((tess_arange)(__VA_ARGS__))
#define tess_linspace(...)                                                                         \
    TESS_SITED_ARRAY((tess_linspace)(TESS_ARGS_6(_, EXACT, EXACT, _, _, _, __VA_ARGS__)))
#define tess_eye(...) TESS_SITED_ARRAY((tess_eye)(__VA_ARGS__))
#define tess_from_memory(...)                                                                      \
    TESS_SITED_ARRAY((tess_from_memory)(TESS_ARGS_BUFFER(6, SOURCE, __VA_ARGS__)))
#define tess_from_memory_copy(...)                                                                 \
    TESS_SITED_ARRAY((tess_from_memory_copy)(TESS_ARGS_BUFFER(6, SOURCE, __VA_ARGS__)))
#define tess_from_memory_with(...)                                                                 \
    TESS_SITED_ARRAY((tess_from_memory_with)(TESS_ARGS_BUFFER(8, SOURCE, __VA_ARGS__)))
#define tess_load_npy(...) TESS_SITED_ARRAY((tess_load_npy)(__VA_ARGS__))

#endif
