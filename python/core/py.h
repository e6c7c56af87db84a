// SPDX-License-Identifier: Apache-2.0
//
// tessera._core: what the Python package has in C. The package is names, defaults and conversions
// in Python; this extension holds sessions and arrays, and calls the C library.
//
// It sees tessera.h and the tables of operations, and is built on the stable ABI of Python 3.11, so
// that one file serves every later version. A free-threaded interpreter needs a build of its own
// (py_section.h). The extension knows nothing of NumPy: memory comes and goes by the buffer
// protocol, and dtypes go by their names.

#ifndef TSI_PY_H
#define TSI_PY_H

#include "python/core/py_section.h"

#include <stdio.h>
#include <string.h>

#include "tessera.h"

// A session of the C library. One thread at a time may use it, so `lock` is held around every call
// into it. Whoever waits for the lock gives the GIL away first.
struct tsi_py_session {
    PyObject_HEAD tess_session *session; // NULL once it is closed
    PyThread_type_lock lock;
    PyThread_type_lock pause; // free while the thread that has `lock` only waits (py_nested.c)
    PyThreadState *waiter;    // that thread, and whether it had the GIL
    PyGILState_STATE waiter_gil;
    int generation;              // of processes: each fork() begins one
    uint64_t serial;             // 0, or a number that no other session of this process has had
    int persists;                // that wait without the lock, and so keep it from being closed
    bool is_inner;               // it was opened for a function on chunks
    bool is_foreign;             // it was opened by a parent process
    bool has_disabled_passes;    // of the optimizer
    struct tsi_py_array *arrays; // that are in it
    tess_array **left;           // that went while another thread had the lock, to be freed
    size_t left_count;
    struct tsi_py_packing *packing; // while a compute's functions are pickled
};

// Switches off those optimizer passes of a locked session that this thread has disabled.
tess_status tsi_py_apply_passes(struct tsi_py_session *home);

// A handle of an expression, which may change its session.
struct tsi_py_array {
    PyObject_HEAD struct tsi_py_session *home;
    tess_array *array;
    int64_t key;               // for `_node`: tess_array_id(), or negative for a placeholder
    struct tsi_py_array *next; // in the same session
    struct tsi_py_array *previous;
    struct tsi_py_array *twin; // the first in a chain of its copies in inner sessions, or NULL
    bool is_fortran;           // it was made with order="F"

    // What the package adds to the expression (tessera/array/_encodings/dispatch.py).
    PyObject *encoded; // the dtype that its integers stand for, such as datetime64; or NULL
    int hidden_axes;   // 1 if its last axis holds the parts of one element, as for strings
    PyObject *origin;  // how it was made, if the package may have to make it again; or NULL
    bool is_pending;   // it is only a placeholder for what `origin` makes

    // A handle without an expression has no home either. This object, such as a grid of Python
    // tasks, then answers all questions about its shape, chunks and dtype. Otherwise it is NULL.
    PyObject *backing;
    PyObject *alternative; // another way to get the same chunks, without the engine; or NULL
    // A handle with the same elements in the parts that the engine has chosen, if those differ from
    // the chunks (python/tessera/_graph/layout/parts.py). Otherwise it is NULL.
    PyObject *in_parts;
};

extern PyTypeObject *tsi_py_session_type;
extern PyTypeObject *tsi_py_array_type;

// Adds the type to the module; −1 with an exception set if that fails.
int tsi_py_session_init(PyObject *module);
int tsi_py_array_init(PyObject *module);
int tsi_py_operator_init(PyObject *module);

// Functions of the module, each file's own.
extern PyMethodDef tsi_py_session_methods[];
extern PyMethodDef tsi_py_lend_methods[];
extern PyMethodDef tsi_py_dlpack_methods[];
extern PyMethodDef tsi_py_array_methods[];
extern PyMethodDef tsi_py_create_methods[];
extern PyMethodDef tsi_py_operation_methods[];
extern PyMethodDef tsi_py_shortcut_methods[];
extern PyMethodDef tsi_py_value_methods[];
extern PyMethodDef tsi_py_call_methods[];
extern PyMethodDef tsi_py_serve_methods[];
extern PyMethodDef tsi_py_worker_methods[];
extern PyMethodDef tsi_py_profile_methods[];
extern PyMethodDef tsi_py_compute_methods[];
extern PyMethodDef tsi_py_optimize_methods[];
extern PyMethodDef tsi_py_retries_methods[];
extern PyMethodDef tsi_py_store_methods[];
extern PyMethodDef tsi_py_accesses_methods[];
extern PyMethodDef tsi_py_files_methods[];
extern PyMethodDef tsi_py_draft_methods[];
extern PyMethodDef tsi_py_fence_methods[];
extern PyMethodDef tsi_py_shared_fs_methods[];
extern PyMethodDef tsi_py_filling_methods[];
extern PyMethodDef tsi_py_netcdf3_methods[];
extern PyMethodDef tsi_py_apply_methods[];
extern PyMethodDef tsi_py_transport_methods[];
extern PyMethodDef tsi_py_stage_methods[];
extern PyMethodDef tsi_py_nested_methods[];
int tsi_py_result_init(PyObject *module);
int tsi_py_function_init(PyObject *module);
int tsi_py_operation_init(PyObject *module);
int tsi_py_routine_init(PyObject *module);
int tsi_py_argument_init(PyObject *module);

// The class that new arrays are of: set by setup().
extern PyTypeObject *tsi_py_result_type;

// Locks the session for one call into it, made at the user's line of Python, and holds it; false
// with an exception set if it is closed. tsi_py_leave() ends the call. Between the two no object of
// Python may be made or given back: Python may then collect garbage, and whatever goes might want
// the lock.
bool tsi_py_enter(struct tsi_py_session *home);
void tsi_py_leave(struct tsi_py_session *home);
void tsi_py_lock(struct tsi_py_session *home);

// Whether arrays can be made in the session: it is open, and of this process.
bool tsi_py_is_usable(const struct tsi_py_session *home);

// Gives an array back, at once or when its session is free.
void tsi_py_free_array(struct tsi_py_session *home, tess_array *array);

// Brings arrays into one session, theirs or the current one, and enters it; NULL with an exception
// set if that fails. The second form names the session.
struct tsi_py_session *tsi_py_join(struct tsi_py_array *const *arrays, int count);

// That counts selections first, by tsi_py_settle(). This does not: a call that may count them has
// to run without the GIL then, which functions in the mask need.
struct tsi_py_session *tsi_py_join_unsettled(struct tsi_py_array *const *arrays, int count);
bool tsi_py_settle(PyObject *self);
bool tsi_py_join_in(struct tsi_py_session *home, struct tsi_py_array *const *arrays, int count);

// The array of a handle in the session that this thread has just joined it in.
tess_array *tsi_py_joined(const struct tsi_py_array *handle);

// The handle itself if it is in `home`, or else its copy there; NULL if it has none.
const struct tsi_py_array *tsi_py_find_in(const struct tsi_py_array *handle,
                                          const struct tsi_py_session *home);

// Gives a handle a copy in the inner session `home`, unless another thread changes the handle
// meanwhile. Returns false with an exception set if that fails.
bool tsi_py_make_twin(struct tsi_py_array *handle, struct tsi_py_session *home);

// Begins or ends a pause, in which other threads may visit the session. The GIL must be free when
// the pause ends.
void tsi_py_pause(const struct tsi_py_session *home, bool is_paused);

// For tess_session_on_wait(), whose `user` is the session of the extension. The wait is a pause
// without the GIL.
void tsi_py_on_wait(void *user, int is_waiting);

// Gets access to a session whose thread may be waiting for this one, for the calls that
// tess_session_on_wait() lists. Returns the lock to give to tsi_py_end_visit(), or NULL with an
// exception set if the session is closed.
PyThread_type_lock tsi_py_visit(struct tsi_py_session *home);
void tsi_py_end_visit(PyThread_type_lock lock);

// tsi_py_join_in() for a tuple of handles. Returns their arrays, which the caller frees by
// PyMem_Free(), or NULL with an exception set.
tess_array **tsi_py_join_tuple(struct tsi_py_session *home, PyObject *tuple);

// The same for all arrays of a session that is about to be closed. Those that cannot be elsewhere
// stay.
void tsi_py_evacuate(struct tsi_py_session *home);

// What calls back for the current session, and a new reference to that.
extern PyObject *tsi_py_current;
struct tsi_py_session *tsi_py_current_session(void);

// Puts a handle into a session, and takes it out: then its reference to the session is the
// caller's.
void tsi_py_attach(struct tsi_py_array *handle, struct tsi_py_session *home, tess_array *array);
struct tsi_py_session *tsi_py_detach(struct tsi_py_array *handle);

// tess_array_copy_to() and tess_array_copy_with() for arrays that read memory of Python objects,
// and the end of what nobody reads any more. The last needs the GIL and no session.
tess_array *tsi_py_copy_to(tess_session *session, tess_array *array);
tess_array *tsi_py_copy_with(tess_session *session, tess_array *array, tess_array *const *pairs,
                             int pair_count);
void tsi_py_give_back(void);

// An array of the bytes of `object`, made in a session that is entered; NULL with an exception set.
tess_array *tsi_py_lend_bytes(tess_session *session, PyObject *object);

// The object behind the `user` of lent memory; a borrowed reference.
PyObject *tsi_py_lender(void *user);

// For tess_session_ship(), whose `user` is the session of the extension.
tess_pack tsi_py_pack;
tess_choose_attempts tsi_py_choose_attempts;
void tsi_py_retries_init(void);

// The same for tess_session_expand().
tess_expand tsi_py_expand;

// Ends a call that made `array`: a new reference to its handle, or NULL and the exception that its
// failure is.
PyObject *tsi_py_made(struct tsi_py_session *home, tess_array *array);

// Makes the handle `x` stand for the expression or backing of `y`, which is given up for it.
// Returns false, and changes nothing, unless both are handles.
bool tsi_py_replace(PyObject *x, PyObject *y);

// A new handle that takes a sound array over, outside of a call.
PyObject *tsi_py_wrap(struct tsi_py_session *home, tess_array *array);

// Sets the exception that stands for `status`, unless one is set; returns NULL.
PyObject *tsi_py_raise(tess_status status, const char *text);

// The name of an attribute that is read often. Its string is made at the first use, and kept.
struct tsi_py_name {
    const char *text;
    PyObject *string;
};

// A new reference to the attribute, or NULL with an exception set.
PyObject *tsi_py_attribute(PyObject *object, struct tsi_py_name *name);

// Calls a function of the package; takes the reference to `args`, which is NULL after a failure.
PyObject *tsi_py_call_back(const char *module_name, const char *name, PyObject *args);

// Whether this thread works for a task, so that it computes in an inner session. It does if it runs
// Python for the library, or if it is a helper of a function on chunks while any such function
// runs. The depth counts only calls of the first kind. Within those, the thread may wait only for
// inner sessions, and the last function sets an exception for others.
bool tsi_py_is_called_back(void);
int tsi_py_call_back_depth(void);
void tsi_py_count_call_back(int change);
bool tsi_py_may_wait_for(const struct tsi_py_session *home);

// For tess_session_watch(): leaves the exception of a signal set, and cancels. Progress is shown
// only if `user` is NULL.
int tsi_py_watch(void *user, const tess_progress *progress);

// The line of Python that called into the package, as "file:line"; it stays valid for ever. The
// package is what lies below `folder`.
const char *tsi_py_site(void);
int tsi_py_site_init(PyObject *folder);
PyObject *tsi_py_site_call(PyObject *module, PyObject *args);

// Room for a message of the library.
enum { TSI_PY_TEXT_MAX = 2048 };

// Converters for PyArg_ParseTuple's "O&". A shape is a tuple of ints. Chunks are a tuple with an
// entry an axis: a step, or the sizes of the chunks as bytes of int64, which the caller keeps. A
// dtype is its name.
int tsi_py_shape(PyObject *object, void *shape);
int tsi_py_chunks(PyObject *object, void *chunks);
int tsi_py_dtype(PyObject *object, void *dtype);
int tsi_py_number(PyObject *value, void *out);
int tsi_py_home(PyObject *object, void *home);

// A handle of numbers. An encoded one is a TypeError, so that no function computes on its integers
// by mistake. The second form takes it, for functions that do not interpret elements. Both replace
// a placeholder by its array, which may compute. The third takes any handle as it is.
int tsi_py_handle(PyObject *object, void *array);
int tsi_py_any_handle(PyObject *object, void *array);
int tsi_py_bare_handle(PyObject *object, void *array);

// Whether the package has to handle a call, because an argument or an item of one is encoded or
// has an origin.
bool tsi_py_needs_dispatch(PyObject *const *args, Py_ssize_t count);

// Calls tessera.array._encodings.dispatch.`function`(name, *args).
PyObject *tsi_py_dispatch(const char *function, const char *name, PyObject *const *args,
                          Py_ssize_t count);

// Gives `handle`, which may be NULL after a failure, the encoding of `model`, and returns it.
PyObject *tsi_py_encode_like(PyObject *handle, const struct tsi_py_array *model);

// The name of a capsule with a tess_sink, which compute() takes in place of a buffer.
#define TSI_PY_SINK "tessera.sink"

// A converter for "O&" from a capsule to a tess_dataset.
int tsi_py_dataset(PyObject *object, void *out);

// Ends a call on a store; false with an exception set if it failed. Of py_store.c.
bool tsi_py_store_leave(struct tsi_py_session *home, tess_status status);

// These enclose a call that waits for metadata. A signal ends it, and it is no compute whose
// progress is shown.
PyThreadState *tsi_py_store_begin_waiting(struct tsi_py_session *home);
void tsi_py_store_end_waiting(struct tsi_py_session *home, PyThreadState *state);

// The fields of an entry as a dict.
PyObject *tsi_py_store_entry(const tess_entry *entry);

// The characters of a tuple of bytes and None, with room for TESS_NDIM_MAX more that are NULL. The
// caller frees the list by PyMem_Free().
const char **tsi_py_store_texts(PyObject *tuple);

#endif
