// SPDX-License-Identifier: Apache-2.0
//
// Writing and registering user-defined functions on chunks.
//
// See apply.h for how to apply them to arrays. Functions are called by name, so no code is sent
// over the network. A program that computes on its own threads registers the function, and workers
// load it from a module (`tessera-worker --module libmine.so`). In an embedded session,
// tess_session_function() applies a function without registering it.
//
// Several threads may run a function concurrently, and a task may run twice. If the results depend
// only on the inputs and arguments, they are bitwise identical for any number of workers. With
// TESSERA_CHECK_CALLS=1 in the environment, every task runs twice and fails if the results differ.

#ifndef TESSERA_FUNCTION_H
#define TESSERA_FUNCTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/dtype.h"
#include "tessera/geometry.h"
#include "tessera/status.h"

TESS_BEGIN

#define TESS_INPUTS_MAX 64         // maximum number of input arrays
#define TESS_RESULTS_MAX 16        // maximum number of result arrays
#define TESS_FUNCTION_NAME_MAX 128 // maximum size of a name, including the null byte

// A block of an array: `count` contiguous elements in C order. The data of an input block must not
// be modified.
typedef struct tess_box {
    void *data;
    tess_dtype dtype;
    int ndim;
    int64_t count;
    int64_t start[TESS_NDIM_MAX]; // position of the block in the array
    int64_t size[TESS_NDIM_MAX];  // shape of the block
    int64_t shape[TESS_NDIM_MAX]; // shape of the whole array
} tess_box;

// The non-array arguments of a function, which are the same for every chunk. The library makes a
// copy, in which `bytes` is null-terminated.
typedef struct tess_arguments {
    const int64_t *integers;
    size_t integer_count;
    const double *reals;
    size_t real_count;
    const char *bytes;
    size_t byte_count;
} tess_arguments;

// The task that is passed to a function. Later releases may append fields.
typedef struct tess_task {
    const tess_box *inputs;
    int input_count;
    const tess_box *results; // the function must write every element
    int result_count;
    tess_arguments arguments;
    int ndim;                     // number of axes of the task grid
    int64_t place[TESS_NDIM_MAX]; // index of this task in the grid, like Dask's block_id
    int64_t chunk;                // the same index, flattened in C order
    void *user;                   // the `user` pointer of the tess_function
    // Allocates `bytes` from the declared workspace, valid until the task ends. Allocations are
    // aligned to 64 bytes, and the declared size need not include the padding of up to 64 of them.
    // If the workspace is too small, returns NULL, and the task fails regardless of what the
    // function returns.
    void *(*take)(struct tess_task *task, size_t bytes);
    // Sets the error message of the computation, formatted as by printf(), and returns `status`.
    tess_status (*fail)(struct tess_task *task, tess_status status, const char *format, ...);
    // Returns true if the results are no longer needed. A long-running function should then return
    // TESS_ECANCELLED.
    bool (*is_cancelled)(const struct tess_task *task);
} tess_task;

// A named function. `run` is not called if all result blocks are empty, and returns TESS_OK
// or an error. It is retried after TESS_EIO, and after other errors as the session option `retries`
// allows. It should check the number, dtypes and sizes of its blocks, because they are whatever the
// caller declared.
//
// In C++, an exception that leaves `run` fails the task with the text of its what(). The status is
// TESS_ENOMEM for std::bad_alloc, and otherwise TESS_EINVAL.
typedef struct tess_function {
    const char *name;
    tess_status (*run)(tess_task *task);
    void *user;
} tess_function;

// Registers a function permanently for all sessions of this process. The struct and the name are
// copied. Fails with TESS_EINVAL if the name is empty, is too long, belongs to another function, or
// begins with `tessera.`.
TESS_API tess_status tess_function_register(const tess_function *function);

// Calls `run` on behalf of the library, and returns its status.
typedef tess_status tess_function_guard(tess_status (*run)(tess_task *task), tess_task *task);

// Implements the tess_function_register() macro of C++, whose `guard` catches exceptions.
TESS_API tess_status tess_function_register_guarded(const tess_function *function,
                                                    tess_function_guard *guard);

// Loads a module and registers its functions, as `tessera-worker --module` does. Fails with
// TESS_EIO if the file cannot be loaded, with TESS_EFORMAT if it is not a module, and as
// tess_function_register() does. On failure, writes the reason to `message` unless that is NULL.
TESS_API tess_status tess_module_load(const char *path, char *message, size_t message_bytes);

TESS_END

#if defined(__cplusplus) && defined(__cpp_exceptions)
extern "C++" {
#include <exception>
#include <new>

inline tess_status
tess_function_catch(tess_status (*run)(tess_task *task), tess_task *task) noexcept
{
    try {
        return run(task);
    } catch (const std::bad_alloc &error) {
        return task->fail(task, TESS_ENOMEM, "it threw an exception: %s", error.what());
    } catch (const std::exception &error) {
        return task->fail(task, TESS_EINVAL, "it threw an exception: %s", error.what());
    } catch (...) {
        return task->fail(task, TESS_EINVAL, "it threw an exception that is no std::exception");
    }
}
}
#define TESS_FUNCTION_GUARD tess_function_catch
#define tess_function_register(...) tess_function_register_guarded(__VA_ARGS__, TESS_FUNCTION_GUARD)
#else
#define TESS_FUNCTION_GUARD NULL
#endif

// Exports the given functions from a shared library, which makes it a module. The library does not
// need to link against Tessera:
//
//     TESS_MODULE({.name = "halve", .run = halve}, {.name = "smooth", .run = smooth})
#define TESS_MODULE(...)                                                                           \
    TESS_BEGIN                                                                                     \
    extern __attribute__((visibility("default"))) const tess_function tessera_module[];            \
    const tess_function tessera_module[] = {__VA_ARGS__, {NULL, NULL, NULL}};                      \
    extern __attribute__((visibility("default"))) tess_function_guard *const tessera_module_guard; \
    tess_function_guard *const tessera_module_guard = TESS_FUNCTION_GUARD;                         \
    TESS_END

#endif
