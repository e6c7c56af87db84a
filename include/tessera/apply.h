// SPDX-License-Identifier: Apache-2.0
//
// Applying user-defined functions to arrays.
//
// See function.h for how to write such a function. The caller declares its results and its memory
// use, so both are known before anything runs:
//
//     tess_array *y = tess_map_blocks(&(tess_apply){.function = "halve"}, &x, 1);
//
// The functions in this header return the first result. They fail with TESS_EINVAL for an invalid
// declaration, and with TESS_ESHAPE or TESS_ECHUNKS if the inputs do not match the declaration or
// each other. An unknown function name is reported by the computation, before any task runs.

#ifndef TESSERA_APPLY_H
#define TESSERA_APPLY_H

#include "tessera/array.h"
#include "tessera/function.h"
#include "tessera/shape.h"

TESS_BEGIN

// Declares one result of a function. If `chunks` has no axes, the result has the shape and chunks
// of the inputs.
typedef struct tess_result {
    tess_dtype dtype;
    tess_shape shape;
    tess_chunks chunks;
    tess_array *array; // receives the result; the caller owns one reference
} tess_result;

// Declares a call of a user-defined function. Only the name, `function`, is required.
typedef struct tess_apply {
    const char *function;
    tess_arguments arguments;
    tess_result *results; // NULL: one result, with the dtype of the first input
    int result_count;
    size_t workspace_bytes; // temporary memory that one task needs
    tess_array *tied;       // an array that is not read, but lives as long as the results
} tess_apply;

// Returns a name for `function` of tess_apply, under which `run` is called with a context as the
// `user` of its task. Nothing is registered globally, and the name is valid until the session is
// closed.
//
//     tess_apply apply = {.function = tess_session_function(session, scale, &dt, sizeof dt)};
//
// The session keeps a copy of the `bytes` bytes at `context`, so you may change them afterwards. If
// `bytes` is 0, tasks get the pointer itself. Any memory that is not copied must stay valid and
// unchanged for as long as the results, or arrays built from them, may still be computed.
//
// Only an embedded session can run such a function. On a cluster, applying it fails with
// TESS_EINVAL; use a module there (see function.h). Returns NULL, which fails likewise, if `run` or
// a context to be copied is NULL, the session has failed, or memory runs out.
TESS_API const char *tess_session_function(tess_session *session,
                                           tess_status (*run)(tess_task *task), void *context,
                                           size_t bytes);

// Implements the tess_session_function() macro of C++, whose `guard` catches exceptions.
TESS_API const char *tess_session_function_guarded(tess_session *session,
                                                   tess_status (*run)(tess_task *task),
                                                   void *context, size_t bytes,
                                                   tess_function_guard *guard);

// Applies an element-wise function. The inputs are broadcast and chunked identically, so all blocks
// of a task have the same sizes.
TESS_API tess_array *tess_map_elements(const tess_apply *apply, tess_array *const *inputs,
                                       int count);

// Applies a function that maps one chunk of each input to one chunk of each result, like Dask's
// map_blocks.
//
// Axes are aligned from the last. Along each axis, every input must have either the same number of
// chunks or a single chunk, which all tasks receive. A result that declares its own shape and
// chunks must have one chunk per task, in C order.
TESS_API tess_array *tess_map_blocks(const tess_apply *apply, tess_array *const *inputs, int count);

// Creates an array from a function that has no inputs and fills each chunk based on its position,
// for example by reading a store. Each result must declare its shape and chunks.
TESS_API tess_array *tess_from_function(tess_session *session, const tess_apply *apply);

// Creates an array like tess_from_function(), from a function that can fill any region of its
// result, such as a file reader. If a computation needs only part of a chunk, the function may be
// asked for just that part. It must therefore use the `start` and `size` of the block, not the task
// number.
TESS_API tess_array *tess_from_slices(tess_session *session, const tess_apply *apply);

// How an axis with the elements a b c d is extended beyond its ends. The names follow Dask.
typedef enum tess_boundary {
    TESS_BOUNDARY_NONE,     // no extension: blocks at the ends are smaller
    TESS_BOUNDARY_REFLECT,  // b a | a b c d | d c
    TESS_BOUNDARY_PERIODIC, // c d | a b c d | a b
    TESS_BOUNDARY_NEAREST,  // a a | a b c d | d d
    TESS_BOUNDARY_CONSTANT, // filled with the `value` of the halo
} tess_boundary;

// The number of neighbouring elements added before and after each chunk along one axis. A halo may
// be larger than a chunk.
typedef struct tess_halo {
    int64_t before;
    int64_t after;
    tess_boundary boundary;
    double value;
} tess_halo;

// Applies a function like tess_map_elements(), but extends each input block with its neighbouring
// elements, like Dask's map_overlap. `halos` has one entry per axis.
//
// Within the block of input i, the chunk itself begins at `results[0].start − inputs[i].start`.
// `start` is negative if the block begins before the array does. Results may declare their own
// shape and chunks, as in tess_map_blocks().
TESS_API tess_array *tess_map_overlap(const tess_apply *apply, tess_array *const *inputs, int count,
                                      const tess_halo *halos);

// Applies a function like tess_map_overlap(), with other halos for each input. `halos[i]` has one
// entry per axis of the broadcast inputs, or is NULL if input i needs no halo.
TESS_API tess_array *tess_map_overlap_each(const tess_apply *apply, tess_array *const *inputs,
                                           int count, const tess_halo *const *halos);

// Applies a function over core dimensions, given a NumPy generalized ufunc signature such as
// `(i,j),(j)->(i),()`.
//
// The core dimensions are the last axes of the inputs, and every block contains them in full. The
// leading axes are broadcast and chunked identically. Write a core dimension that no input has as
// its size, as in `(i)->(3)`. Declare only the dtype of each result.
TESS_API tess_array *tess_apply_gufunc(const tess_apply *apply, const char *signature,
                                       tess_array *const *inputs, int count);

// Options for tess_apply_gufunc_with(), which match those of Dask's apply_gufunc. Set
// `struct_bytes` to the size of the struct. Any other field may be zero.
typedef struct tess_gufunc_options {
    size_t struct_bytes;
    const tess_order *axes; // core axes of each operand; NULL: the last axes
    int axes_count;         // number of inputs, or of inputs plus results
    const int *axis;        // replaces `axes` if the signature has one core dimension
    bool keepdims;          // results keep the inputs' core dimensions, with size 1
    bool allow_rechunk;     // merge the chunks of a core dimension that has several
    // The size that merged chunks may reach before other axes are split. 0 means 16 MiB.
    int64_t limit_bytes;
    const char *output_sizes; // sizes of the results' core dimensions, such as "k=3,m=2"
} tess_gufunc_options;

// Applies a function like tess_apply_gufunc(), with options. NULL is equivalent to all-zero
// options, which, unlike tess_apply_gufunc(), do not allow rechunking. Blocks always have their
// core dimensions last, wherever the arrays have them.
//
// Fails with TESS_ECHUNKS if a core dimension has several chunks and `allow_rechunk` is false, and
// with TESS_EAXIS for an invalid axis.
TESS_API tess_array *tess_apply_gufunc_with(const tess_apply *apply, const char *signature,
                                            tess_array *const *inputs, int count,
                                            const tess_gufunc_options *options);

// An input or a result as the function sees it, with its core dimensions last.
typedef struct tess_gufunc_operand {
    tess_array *array; // the transposed and rechunked input; for a result, bool zeros
    tess_order order;  // the transpose applied to an input, or still needed by a result
    int core_ndim;
} tess_gufunc_operand;

typedef struct tess_gufunc_operands {
    int count;
    tess_gufunc_operand operand[TESS_INPUTS_MAX + TESS_RESULTS_MAX]; // the inputs, then the results
} tess_gufunc_operands;

// Prepares the operands as tess_apply_gufunc_with() does, without calling a function. This is for
// language bindings that need to know the chunks before they declare their results. `count` may be
// 0, and the inputs are not broadcast to the loop shape.
//
// Returns the array of the first operand. The caller owns one reference to the array of each
// operand. If the result is a failed array, `operands` is undefined.
TESS_API tess_array *tess_gufunc_layout(tess_session *session, const char *signature,
                                        tess_array *const *inputs, int count,
                                        const tess_gufunc_options *options,
                                        tess_gufunc_operands *operands);

// The call that cluster workers make in place of a function that exists only in this process.
typedef struct tess_shipment {
    const char *function; // NULL: leave the call unchanged
    const char *bytes;    // the only argument
    size_t byte_count;
    tess_array *const *parts; // additional inputs, which each task receives in full
    int part_count;
} tess_shipment;

// A callback that fills the zero-initialized `shipment`, using at most `parts_max` parts of a real
// dtype. `lender` is the `user` pointer of the tess_from_memory_with() array that is tied to the
// call. Everything that `shipment` points to must stay valid until the next callback. In the last
// callback for a computation, `lender` and `shipment` are NULL.
typedef tess_status tess_pack(void *user, void *lender, int parts_max, tess_shipment *shipment);

// Sets the callback that serializes functions for a cluster. This is for bindings of languages
// whose functions can be serialized.
//
// Before a cluster computes arrays, `pack` is called for each function call in them that is tied to
// an array from tess_from_memory_with(). It runs on the thread that starts the computation. It may
// create arrays and query the cluster's status, but must not compute. If it fails, the computation
// fails. The arrays themselves do not change. If `pack` is NULL, no call is replaced.
TESS_API void tess_session_ship(tess_session *session, tess_pack *pack, void *user);

// What happens when a task of an operation fails.
typedef struct tess_attempts {
    int retries; // as in tess_session_options; other values are clamped to that range
    // If nonzero, a task whose function crashes its worker runs again, as after any other loss of
    // a worker. Otherwise that requires a scheduler with the flag `--allowed-failures`.
    int retries_crashes;
} tess_attempts;

// A callback that may change `attempts`, which starts with the options of the session. `function`
// and `arguments` are those of the call that the operation makes, or NULL for a built-in operation.
typedef void tess_choose_attempts(void *user, const char *function, const tess_arguments *arguments,
                                  tess_attempts *attempts);

// Sets a callback that gives operations their own numbers of retries. It is called for each
// operation of a computation, on the thread that starts it, and must not use the session. If
// `choose` is NULL, the options of the session apply to all operations.
TESS_API void tess_session_attempts(tess_session *session, tess_choose_attempts *choose,
                                    void *user);

TESS_END

#ifdef __cplusplus
#define tess_session_function(...) tess_session_function_guarded(__VA_ARGS__, TESS_FUNCTION_GUARD)
#endif
#define tess_map_elements(...) TESS_SITED_ARRAY((tess_map_elements)(__VA_ARGS__))
#define tess_map_blocks(...) TESS_SITED_ARRAY((tess_map_blocks)(__VA_ARGS__))
#define tess_from_function(...) TESS_SITED_ARRAY((tess_from_function)(__VA_ARGS__))
#define tess_from_slices(...) TESS_SITED_ARRAY((tess_from_slices)(__VA_ARGS__))
#define tess_map_overlap(...) TESS_SITED_ARRAY((tess_map_overlap)(__VA_ARGS__))
#define tess_map_overlap_each(...) TESS_SITED_ARRAY((tess_map_overlap_each)(__VA_ARGS__))
#define tess_apply_gufunc(...) TESS_SITED_ARRAY((tess_apply_gufunc)(__VA_ARGS__))
#define tess_apply_gufunc_with(...) TESS_SITED_ARRAY((tess_apply_gufunc_with)(__VA_ARGS__))
#define tess_gufunc_layout(...) TESS_SITED_ARRAY((tess_gufunc_layout)(__VA_ARGS__))

#endif
