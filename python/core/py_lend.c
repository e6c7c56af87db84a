// SPDX-License-Identifier: Apache-2.0
//
// Memory of Python objects that arrays read. The C library says when nobody reads it any more, on
// whatever thread uses the session, with or without the GIL. So buffers that are free are put on a
// list without a lock, and go the next time that somebody has the GIL and no session.

#include <stdatomic.h>

#include "python/core/py.h"

struct buffer {
    atomic_int readers; // arrays made of it, one for each session that has one
    struct buffer *next;
    Py_buffer view;
};

static _Atomic(struct buffer *) released;

static void
keep(void *user)
{
    atomic_fetch_add_explicit(&((struct buffer *)user)->readers, 1, memory_order_relaxed);
}

static void
release(void *user)
{
    struct buffer *buffer = user;
    if (atomic_fetch_sub_explicit(&buffer->readers, 1, memory_order_acq_rel) != 1) {
        return;
    }
    buffer->next = atomic_load_explicit(&released, memory_order_relaxed);
    while (!atomic_compare_exchange_weak_explicit(&released, &buffer->next, buffer,
                                                  memory_order_release, memory_order_relaxed)) {
    }
}

void
tsi_py_give_back(void)
{
    struct buffer *buffer = atomic_exchange_explicit(&released, NULL, memory_order_acquire);
    while (buffer != NULL) {
        struct buffer *next = buffer->next;
        PyBuffer_Release(&buffer->view);
        PyMem_Free(buffer);
        buffer = next;
    }
}

tess_array *
tsi_py_copy_to(tess_session *session, tess_array *array)
{
    return (tess_array_copy_to)(session, array, keep);
}

tess_array *
tsi_py_copy_with(tess_session *session, tess_array *array, tess_array *const *pairs, int pair_count)
{
    return tess_array_copy_with(session, array, pairs, pair_count, keep);
}

PyObject *
tsi_py_lender(void *user)
{
    return ((struct buffer *)user)->view.obj;
}

// NULL with an exception set if `object` has no memory to lend.
static struct buffer *
borrow(PyObject *object)
{
    struct buffer *buffer = PyMem_Malloc(sizeof *buffer);
    if (buffer == NULL) {
        PyErr_NoMemory();
        return NULL;
    }
    if (PyObject_GetBuffer(object, &buffer->view, PyBUF_STRIDED_RO) < 0) {
        PyMem_Free(buffer);
        return NULL;
    }
    atomic_init(&buffer->readers, 1);
    return buffer;
}

tess_array *
tsi_py_lend_bytes(tess_session *session, PyObject *object)
{
    struct buffer *buffer = borrow(object);
    return buffer == NULL ? NULL
                          : (tess_from_memory_with)(session, buffer->view.buf, TESS_U8,
                                                    TESS_SHAPE(buffer->view.len), NULL,
                                                    TESS_CHUNKS(TESS_WHOLE_AXIS), release, buffer);
}

static PyObject *
from_buffer(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    PyObject *object = NULL;
    tess_dtype dtype = TESS_NONE;
    tess_chunks chunks;
    int is_constant = 0;
    if (!PyArg_ParseTuple(args, "O&OO&O&|p:from_buffer", tsi_py_home, &home, &object, tsi_py_dtype,
                          &dtype, tsi_py_chunks, &chunks, &is_constant)) {
        return NULL;
    }
    struct buffer *buffer = borrow(object);
    if (buffer == NULL) {
        return NULL;
    }
    tess_shape shape = {.ndim = buffer->view.ndim};
    int64_t strides[TESS_NDIM_MAX] = {0};
    for (int i = 0; i < shape.ndim && i < TESS_NDIM_MAX; i++) {
        shape.size[i] = buffer->view.shape[i];
        strides[i] = buffer->view.strides[i];
    }
    if (!tsi_py_enter(home)) {
        release(buffer);
        tsi_py_give_back();
        return NULL;
    }
    tess_array *made = (tess_from_memory_with)(home->session, buffer->view.buf, dtype, shape,
                                               strides, chunks, release, buffer);
    if (is_constant != 0) {
        tess_array_set_constant(made);
    }
    return tsi_py_made(home, made);
}

// The objects that were found. No object of Python may be made while the session is locked.
struct lenders {
    PyObject **objects;
    Py_ssize_t count;
    Py_ssize_t capacity;
    bool has_failed;
};

static void
add_lender(void *context, void *user)
{
    struct lenders *found = context;
    if (found->count == found->capacity) {
        const Py_ssize_t capacity = 2 * found->capacity + 16;
        PyObject **more = PyMem_Realloc(found->objects, (size_t)capacity * sizeof(PyObject *));
        if (more == NULL) {
            found->has_failed = true;
            return;
        }
        found->objects = more;
        found->capacity = capacity;
    }
    found->objects[found->count++] = Py_NewRef(user != NULL ? tsi_py_lender(user) : Py_None);
}

tess_array **
tsi_py_join_tuple(struct tsi_py_session *home, PyObject *tuple)
{
    const int count = (int)PyTuple_Size(tuple);
    struct tsi_py_array **handles = PyMem_Calloc((size_t)count, sizeof(struct tsi_py_array *));
    tess_array **arrays = PyMem_Calloc((size_t)count, sizeof(tess_array *));
    bool is_good = handles != NULL && arrays != NULL;
    if (!is_good) {
        PyErr_NoMemory();
    }
    for (int i = 0; is_good && i < count; i++) {
        is_good = tsi_py_any_handle(PyTuple_GetItem(tuple, i), &handles[i]) != 0;
    }
    is_good = is_good && tsi_py_join_in(home, handles, count);
    for (int i = 0; is_good && i < count; i++) {
        arrays[i] = tsi_py_joined(handles[i]);
    }
    PyMem_Free(handles);
    if (!is_good) {
        PyMem_Free(arrays);
    }
    return is_good ? arrays : NULL;
}

static bool
find_lenders(struct tsi_py_session *home, PyObject *tuple, struct lenders *found)
{
    tess_array **arrays = tsi_py_join_tuple(home, tuple);
    if (arrays == NULL) {
        return false;
    }
    const tess_status status =
        tess_visit_lenders(arrays, (int)PyTuple_Size(tuple), add_lender, found);
    tsi_py_leave(home);
    PyMem_Free(arrays);
    return (status == TESS_OK && !found->has_failed) || PyErr_NoMemory() != NULL;
}

// Takes over the references in `found`. Without `is_good` it returns NULL.
static PyObject *
list_of(struct lenders *found, bool is_good)
{
    PyObject *list = is_good ? PyList_New(0) : NULL;
    for (Py_ssize_t i = 0; i < found->count; i++) {
        if (list != NULL && PyList_Append(list, found->objects[i]) < 0) {
            Py_CLEAR(list);
        }
        Py_DECREF(found->objects[i]);
    }
    PyMem_Free(found->objects);
    return list;
}

static PyObject *
lenders(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    struct lenders found = {0};
    PyObject *arrays = NULL;
    if (!PyArg_ParseTuple(args, "O&O!:lenders", tsi_py_home, &home, &PyTuple_Type, &arrays)) {
        return NULL;
    }
    return list_of(&found, find_lenders(home, arrays, &found));
}

// The words of all steps. Before those of each stand their count and whether it has a lender.
struct steps {
    struct lenders lenders;
    uint64_t *words;
    size_t count;
    size_t capacity;
    PyObject *known;  // maps the serial of a session, its epoch and the id of a step to a value
    PyObject *pruned; // maps the ids of the steps that were found there to their values
    uint64_t serial;
    uint64_t epoch;
};

static bool
reserve_words(struct steps *found, size_t count)
{
    if (found->count + count > found->capacity) {
        const size_t capacity = 2 * (found->count + count);
        uint64_t *more = PyMem_Realloc(found->words, capacity * sizeof *more);
        if (more == NULL) {
            found->lenders.has_failed = true;
            return false;
        }
        found->words = more;
        found->capacity = capacity;
    }
    return true;
}

// Returns the words and the lenders as a pair, and frees `found`.
static PyObject *
pair_of(struct steps *found)
{
    const bool is_good = !found->lenders.has_failed;
    PyObject *list = list_of(&found->lenders, is_good || PyErr_NoMemory() != NULL);
    const char *words = found->words != NULL ? (const char *)found->words : "";
    const Py_ssize_t bytes = (Py_ssize_t)(found->count * sizeof *found->words);
    PyObject *both = list != NULL ? Py_BuildValue("y#N", words, bytes, list) : NULL;
    PyMem_Free(found->words);
    return both;
}

static void
add_step(void *context, const uint64_t *words, size_t count, void *user)
{
    struct steps *found = context;
    if (!reserve_words(found, count + 2)) {
        return;
    }
    found->words[found->count++] = count;
    found->words[found->count++] = user != NULL;
    memcpy(found->words + found->count, words, count * sizeof *words);
    found->count += count;
    if (user != NULL) {
        add_lender(&found->lenders, user);
    }
}

static bool
is_known_step(void *context, uint64_t id, uint64_t epoch)
{
    struct steps *found = context;
    found->epoch = epoch;
    PyObject *key = Py_BuildValue("KKK", found->serial, epoch, id);
    PyObject *value = key != NULL ? PyDict_GetItem(found->known, key) : NULL;
    const bool is_known =
        value != NULL && PyDict_SetItem(found->pruned, PyTuple_GetItem(key, 2), value) == 0;
    Py_XDECREF(key);
    PyErr_Clear(); // without memory, the step is simply visited
    return is_known;
}

static void
visit_steps(struct tsi_py_session *home, tess_array *array, struct steps *found)
{
    static uint64_t serials;
    home->serial = home->serial != 0 ? home->serial : ++serials;
    found->serial = home->serial;
    if (tess_visit_new_steps(array, "python", is_known_step, add_step, found) != TESS_OK) {
        found->lenders.has_failed = true;
    }
}

// A function on chunks gets the steps of an outer array itself, so the array keeps its name there.
// Returns false with an exception set if the session is closed.
static bool
find_steps(struct tsi_py_array *x, struct steps *found)
{
    while (tsi_py_is_called_back() && tsi_py_is_usable(x->home)) {
        struct tsi_py_session *outer = (struct tsi_py_session *)Py_NewRef((PyObject *)x->home);
        PyThread_type_lock visit = tsi_py_visit(outer);
        const bool is_there = visit != NULL && x->home == outer;
        if (is_there) {
            visit_steps(outer, x->array, found);
        }
        if (visit != NULL) {
            tsi_py_end_visit(visit);
        }
        Py_DECREF((PyObject *)outer);
        if (is_there || visit == NULL) {
            return is_there;
        }
    }
    struct tsi_py_session *home = tsi_py_join_unsettled(&x, 1);
    if (home == NULL) {
        return false;
    }
    visit_steps(home, tsi_py_joined(x), found);
    tsi_py_leave(home);
    return true;
}

static PyObject *
steps(PyObject *, PyObject *args)
{
    struct tsi_py_array *x = NULL;
    struct steps found = {0};
    if (!PyArg_ParseTuple(args, "O&O!O!:steps", tsi_py_bare_handle, &x, &PyDict_Type, &found.known,
                          &PyDict_Type, &found.pruned) ||
        !find_steps(x, &found)) {
        return NULL;
    }
    PyObject *pair = pair_of(&found);
    return pair != NULL ? Py_BuildValue("N(KK)", pair, found.serial, found.epoch) : NULL;
}

static void
add_version(void *context, void *user, uint64_t version)
{
    struct steps *found = context;
    if (reserve_words(found, 1)) {
        found->words[found->count++] = version;
        add_lender(&found->lenders, user);
    }
}

static PyObject *
cut_functions(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    struct steps found = {0};
    PyObject *tuple = NULL;
    if (!PyArg_ParseTuple(args, "O&O!:cut_functions", tsi_py_home, &home, &PyTuple_Type, &tuple)) {
        return NULL;
    }
    tess_array **arrays = tsi_py_join_tuple(home, tuple);
    if (arrays == NULL) {
        return NULL;
    }
    bool has_loop = false;
    for (Py_ssize_t i = 0; i < PyTuple_Size(tuple); i++) {
        if (tess_array_is_in_loop(arrays[i])) {
            has_loop = true;
            const tess_status status = tess_visit_cut_functions(arrays[i], add_version, &found);
            found.lenders.has_failed = found.lenders.has_failed || status != TESS_OK;
        }
    }
    tsi_py_leave(home);
    PyMem_Free(arrays);
    return has_loop ? pair_of(&found) : Py_NewRef(Py_None);
}

static PyObject *
is_cached(PyObject *, PyObject *handle)
{
    struct tsi_py_array *x = NULL;
    if (!tsi_py_bare_handle(handle, &x)) {
        return NULL;
    }
    const bool is_open = x->home != NULL && x->home->session != NULL;
    return PyBool_FromLong(is_open && !x->is_pending && tess_array_is_cached(x->array));
}

static PyObject *
ask(bool (*question)(tess_array *x), PyObject *handle)
{
    struct tsi_py_array *x = NULL;
    struct tsi_py_session *home =
        tsi_py_bare_handle(handle, &x) ? tsi_py_join_unsettled(&x, 1) : NULL;
    if (home == NULL) {
        return NULL;
    }
    const bool is = question(tsi_py_joined(x));
    tsi_py_leave(home);
    return PyBool_FromLong(is);
}

static PyObject *
is_in_loop(PyObject *, PyObject *handle)
{
    return ask(tess_array_is_in_loop, handle);
}

static PyObject *
reads_memory(PyObject *, PyObject *handle)
{
    return ask(tess_array_reads_memory, handle);
}

static PyObject *
is_current(PyObject *, PyObject *handle)
{
    return ask(tess_array_is_current, handle);
}

static PyObject *
watch_sources(PyObject *, PyObject *args)
{
    struct tsi_py_array *both[2] = {NULL};
    if (!PyArg_ParseTuple(args, "O&O&:watch_sources", tsi_py_bare_handle, &both[0],
                          tsi_py_bare_handle, &both[1])) {
        return NULL;
    }
    struct tsi_py_session *home = tsi_py_join_unsettled(both, 2);
    if (home == NULL) {
        return NULL;
    }
    const tess_status status =
        tess_array_watch_sources(tsi_py_joined(both[0]), tsi_py_joined(both[1]));
    tsi_py_leave(home);
    return status == TESS_ENOMEM ? PyErr_NoMemory() : Py_NewRef(Py_None);
}

static PyObject *
watched(PyObject *, PyObject *handle)
{
    struct tsi_py_array *x = nullptr;
    struct lenders found = {0};
    struct tsi_py_session *home =
        tsi_py_bare_handle(handle, &x) ? tsi_py_join_unsettled(&x, 1) : nullptr;
    if (home == nullptr) {
        return nullptr;
    }
    tess_visit_watched(tsi_py_joined(x), add_lender, &found);
    tsi_py_leave(home);
    return list_of(&found, !found.has_failed || PyErr_NoMemory() != nullptr);
}

PyMethodDef tsi_py_lend_methods[] = {
    {"watched", watched, METH_O,
     "watched(x, /)\n--\n\nThe lender of each source that `x` watches, or None if it has none."},
    {"is_cached", is_cached, METH_O,
     "is_cached(x, /)\n--\n\nWhether a loop has kept the chunks of an expression."},
    {"cut_functions", cut_functions, METH_VARARGS,
     "cut_functions(session, arrays, /)\n--\n\n"
     "The versions and the handles of the functions behind cuts, or None outside a loop."},
    {"is_in_loop", is_in_loop, METH_O,
     "is_in_loop(x, /)\n--\n\nWhether an expression is built from the state of a loop."},
    {"reads_memory", reads_memory, METH_O,
     "reads_memory(x, /)\n--\n\nWhether an expression reads memory that the program may change."},
    {"is_current", is_current, METH_O,
     "is_current(x, /)\n--\n\nWhether `x` watches sources, and these have not changed."},
    {"watch_sources", watch_sources, METH_VARARGS,
     "watch_sources(x, read, /)\n--\n\nLet computes of `x` fail if a source of `read` changes."},
    {"lenders", lenders, METH_VARARGS,
     "lenders(session, arrays, /)\n--\n\nThe objects whose memory a compute of the arrays reads."},
    {"steps", steps, METH_VARARGS,
     "steps(x, known, pruned, /)\n--\n\nThe new steps of an expression as words and the objects "
     "that they read, and the start of their keys in `known`."},
    {"from_buffer", from_buffer, METH_VARARGS,
     "from_buffer(session, data, dtype, chunks, is_constant=False, /)\n--\n\n"
     "The memory of `data`, not copied."},
    {NULL, NULL, 0, NULL},
};
