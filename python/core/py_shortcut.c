// SPDX-License-Identifier: Apache-2.0
//
// Shortcuts build the common operations on plain arrays without running the package's Python code.
//
// A shortcut takes the arguments of a public function, and returns its result or None. None means
// that nothing has changed, and that the Python code has to handle the call. That includes all
// invalid calls, so errors are raised in one place only.

#include "engine/base/op.h"
#include "python/core/py_chunking.h"
#include "python/core/py_plain.h"
#include "python/core/py_sizes.h"

struct call {
    PyObject *const *args;
    Py_ssize_t count;   // of positional arguments; the values of the keywords follow them
    PyObject *keywords; // a tuple of names, or NULL
    Py_ssize_t unread;  // arguments
    PyObject *scalars;
    int row; // of the operation or reduction

    int operand_count;
    struct tsi_py_operand operands[TSI_PY_OPERANDS_MAX];
    tess_axes axes;
    int axis;
    int64_t shift;
    tess_indices *key;
};

// Returns the argument that has this position or name, or else `otherwise`. Position −1 means that
// only the name is accepted.
static PyObject *
take_argument(struct call *call, Py_ssize_t position, const char *name, PyObject *otherwise)
{
    if (position >= 0 && position < call->count) {
        call->unread--;
        return call->args[position];
    }
    const bool has_names = name != NULL && call->keywords != NULL;
    for (Py_ssize_t i = 0; has_names && i < PyTuple_Size(call->keywords); i++) {
        if (PyUnicode_CompareWithASCIIString(PyTuple_GetItem(call->keywords, i), name) == 0) {
            call->unread--;
            return call->args[call->count + i];
        }
    }
    return otherwise;
}

static bool
take_operand(struct call *call, Py_ssize_t position)
{
    return tsi_py_plain_operand(take_argument(call, position, NULL, Py_None), call->scalars,
                                &call->operands[call->operand_count++]);
}

static bool
take_array(struct call *call, Py_ssize_t position)
{
    return tsi_py_plain_array(take_argument(call, position, NULL, Py_None),
                              &call->operands[call->operand_count++]);
}

static tess_array *
array_at(const struct call *call, int operand)
{
    return tsi_py_joined(call->operands[operand].array);
}

// NumPy has rules of its own for powers of bool, for the exponent 0.5, and for negative powers of
// integers.
static bool
is_special_power(const struct call *call)
{
    const struct tsi_py_operand *base = &call->operands[0];
    const struct tsi_py_operand *exponent = &call->operands[1];
    const tess_dtype dtype =
        base->kind == TSI_PY_ARRAY ? tess_array_dtype(base->array->array) : TESS_NONE;
    if (exponent->kind == TSI_PY_WHOLE) {
        return dtype == TESS_BOOL ||
               (exponent->whole < 0 && dtype != TESS_F32 && dtype != TESS_F64);
    }
    if (exponent->kind == TSI_PY_ARRAY) {
        const tess_dtype other = tess_array_dtype(exponent->array->array);
        return dtype != TESS_F32 && dtype != TESS_F64 && other != TESS_F32 && other != TESS_F64;
    }
    return exponent->kind == TSI_PY_REAL && exponent->real == 0.5;
}

static bool
read_map(struct call *call)
{
    const int arity = tsi_py_operation_arity(call->row);
    bool is_plain = arity == 2 ? take_operand(call, 0) : take_array(call, 0);
    for (int i = 1; i < arity && is_plain; i++) {
        is_plain = take_operand(call, i);
    }
    return is_plain && !(call->row == TSI_OP_POWER && is_special_power(call));
}

static tess_array *
build_map(const struct call *call, tess_session *session)
{
    return tsi_py_operation_apply(call->row, call->operands, session);
}

static bool
read_reduction(struct call *call)
{
    PyObject *axis = take_argument(call, 1, "axis", Py_None);
    const PyObject *keepdims = take_argument(call, -1, "keepdims", Py_False);
    if (!take_array(call, 0) ||
        !tsi_py_plain_axes(axis, tess_array_ndim(array_at(call, 0)), &call->axes)) {
        return false;
    }
    call->axes |= keepdims == Py_True ? TESS_KEEPDIMS : 0;
    return keepdims == Py_True || keepdims == Py_False;
}

static tess_array *
build_reduction(const struct call *call, tess_session *)
{
    return tsi_py_reduction_apply(call->row, array_at(call, 0), call->axes, 0);
}

static bool
read_slice(struct call *call)
{
    PyObject *key = take_argument(call, 1, NULL, NULL);
    return key != NULL && take_array(call, 0) &&
           tsi_py_plain_key(key, tess_array_ndim(array_at(call, 0)), call->key);
}

static tess_array *
build_slice(const struct call *call, tess_session *)
{
    return (tess_slice)(array_at(call, 0), *call->key);
}

// An array of another dtype is left to the package, which casts it as `astype` does.
static bool
read_assignment(struct call *call)
{
    if (!read_slice(call) || !take_operand(call, 2)) {
        return false;
    }
    const tess_dtype dtype = tess_array_dtype(array_at(call, 0));
    if (call->operands[1].kind == TSI_PY_ARRAY) {
        return tess_array_dtype(array_at(call, 1)) == dtype;
    }
    return tsi_py_plain_assigned(&call->operands[1], dtype);
}

static tess_array *
build_assignment(const struct call *call, tess_session *session)
{
    tess_array *values = tsi_py_operand_array(&call->operands[1], session);
    tess_array *made = (tess_assign)(array_at(call, 0), *call->key, values);
    if (call->operands[1].kind != TSI_PY_ARRAY) {
        tess_array_free(values);
    }
    return made;
}

static bool
read_product(struct call *call)
{
    return take_array(call, 0) && take_array(call, 1);
}

static tess_array *
build_matmul(const struct call *call, tess_session *)
{
    return (tess_matmul)(array_at(call, 0), array_at(call, 1));
}

static tess_array *
build_dot(const struct call *call, tess_session *)
{
    return (tess_dot)(array_at(call, 0), array_at(call, 1));
}

static bool
read_roll(struct call *call)
{
    PyObject *axis = take_argument(call, 2, "axis", Py_None);
    if (!take_array(call, 0) ||
        !tsi_py_plain_integer(take_argument(call, 1, "shift", Py_None), &call->shift)) {
        return false;
    }
    const int ndim = tess_array_ndim(array_at(call, 0));
    return axis == Py_None ? ndim == 1 : tsi_py_plain_axis(axis, ndim, &call->axis);
}

static tess_array *
build_roll(const struct call *call, tess_session *)
{
    return (tess_roll)(array_at(call, 0), call->shift, call->axis);
}

static bool
read_transpose(struct call *call)
{
    return take_array(call, 0);
}

static tess_array *
build_transpose(const struct call *call, tess_session *)
{
    tess_order order = {.ndim = tess_array_ndim(array_at(call, 0))};
    for (int a = 0; a < order.ndim; a++) {
        order.axis[a] = order.ndim - 1 - a;
    }
    return (tess_transpose)(array_at(call, 0), order);
}

static bool
has_aligned_operands(const struct call *call)
{
    for (int i = 1; i < call->operand_count; i++) {
        for (int k = 0; k < i && call->operands[i].kind == TSI_PY_ARRAY; k++) {
            if (call->operands[k].kind == TSI_PY_ARRAY &&
                !tsi_py_sizes_are_aligned(array_at(call, i), array_at(call, k))) {
                return false;
            }
        }
    }
    return true;
}

static bool
has_no_batch_axes(const struct call *call)
{
    return tess_array_ndim(array_at(call, 0)) <= 2 && tess_array_ndim(array_at(call, 1)) <= 2;
}

static bool
has_no_shift(const struct call *call)
{
    return call->shift == 0;
}

static bool
chunk_map(const struct call *call, struct tsi_py_chunking *chunking)
{
    tess_array *arrays[TSI_PY_OPERANDS_MAX];
    int count = 0;
    for (int i = 0; i < call->operand_count; i++) {
        if (call->operands[i].kind == TSI_PY_ARRAY) {
            arrays[count++] = array_at(call, i);
        }
    }
    return tsi_py_chunking_common(chunking, arrays, count);
}

static bool
chunk_slice(const struct call *call, struct tsi_py_chunking *chunking)
{
    tess_array *view = build_slice(call, NULL);
    const bool is_listed =
        tess_array_status(view) == TESS_OK && tsi_py_chunking_common(chunking, &view, 1);
    tess_array_free(view);
    return is_listed;
}

static bool
chunk_assignment(const struct call *call, struct tsi_py_chunking *chunking)
{
    tess_array *target = array_at(call, 0);
    return tsi_py_chunking_common(chunking, &target, 1);
}

static bool
chunk_roll(const struct call *call, struct tsi_py_chunking *chunking)
{
    return tsi_py_chunking_rolled(chunking, array_at(call, 0), call->shift, call->axis);
}

// A kind of shortcut is either one routine with a name, or a table in which names are found.
static const struct kind {
    const char *name;
    int (*find)(const char *name);
    bool (*read)(struct call *call);
    tess_array *(*build)(const struct call *call, tess_session *session);
    // Whether the engine gives the result the chunks that Dask does. NULL means always.
    bool (*has_dask_chunks)(const struct call *call);
    // Lists Dask's chunks. NULL leaves that to the Python code.
    bool (*chunk)(const struct call *call, struct tsi_py_chunking *chunking);
} kinds[] = {
    {NULL, tsi_py_operation_find, read_map, build_map, has_aligned_operands, chunk_map},
    {NULL, tsi_py_reduction_find, read_reduction, build_reduction, NULL, NULL},
    {"slice", NULL, read_slice, build_slice, NULL, chunk_slice},
    {"assign", NULL, read_assignment, build_assignment, NULL, chunk_assignment},
    {"matmul", NULL, read_product, build_matmul, has_no_batch_axes, NULL},
    {"dot", NULL, read_product, build_dot, has_no_batch_axes, NULL},
    {"roll", NULL, read_roll, build_roll, has_no_shift, chunk_roll},
    {"transpose", NULL, read_transpose, build_transpose, NULL, NULL},
};

enum { KIND_COUNT = sizeof kinds / sizeof kinds[0] };

// Routines run in the current session, as in py_routine.c, and the rows of tables in that of their
// operands. Returns NULL with an exception set if the session cannot be entered.
static struct tsi_py_session *
enter(const struct kind *kind, struct tsi_py_array *const *arrays, int count)
{
    if (kind->name == NULL) {
        return tsi_py_join_unsettled(arrays, count);
    }
    struct tsi_py_session *home = tsi_py_current_session();
    const bool has_entered = home != NULL && tsi_py_join_in(home, arrays, count);
    Py_XDECREF((PyObject *)home);
    return has_entered ? home : NULL;
}

// Ends a call that has failed, and leaves it to the Python code.
static PyObject *
decline(struct tsi_py_session *home, tess_array *made)
{
    tess_array_free(made);
    tsi_py_leave(home);
    return PyErr_Occurred() != NULL ? NULL : Py_NewRef(Py_None); // it may have been interrupted
}

static PyObject *
build(const struct kind *kind, const struct call *call)
{
    struct tsi_py_array *arrays[TSI_PY_OPERANDS_MAX];
    int count = 0;
    for (int i = 0; i < call->operand_count; i++) {
        if (call->operands[i].kind == TSI_PY_ARRAY) {
            arrays[count++] = call->operands[i].array;
        }
    }
    if (count == 0) {
        Py_RETURN_NONE;
    }
    struct tsi_py_session *home = enter(kind, arrays, count);
    if (home == NULL) {
        return NULL;
    }
    tess_array *made = kind->build(call, home->session);
    return tess_array_status(made) == TESS_OK ? tsi_py_made(home, made) : decline(home, made);
}

// Like tsi_py_made(), for an array that has `chunks` and is computed as `parts`.
static PyObject *
made_with_chunks(struct tsi_py_session *home, tess_array *parts, const tess_chunks *chunks)
{
    tess_array *chunked = (tess_rechunk)(parts, *chunks);
    if (chunked == parts || tess_array_status(chunked) != TESS_OK) {
        tess_array_free(parts);
        return tsi_py_made(home, chunked);
    }
    Py_INCREF((PyObject *)home);
    PyObject *handle = tsi_py_made(home, chunked);
    PyObject *in_parts = tsi_py_wrap(home, parts);
    Py_DECREF((PyObject *)home);
    if (handle == NULL || in_parts == NULL) {
        Py_XDECREF(handle);
        Py_XDECREF(in_parts);
        return NULL;
    }
    ((struct tsi_py_array *)handle)->in_parts = in_parts;
    return handle;
}

// `own` is `call` with the parts of its operands.
static PyObject *
build_with_chunks(const struct kind *kind, const struct call *call, const struct call *own)
{
    struct tsi_py_array *arrays[2 * TSI_PY_OPERANDS_MAX];
    int count = 0;
    for (int i = 0; i < call->operand_count; i++) {
        if (call->operands[i].kind == TSI_PY_ARRAY) {
            arrays[count++] = call->operands[i].array;
            arrays[count++] = own->operands[i].array;
        }
    }
    struct tsi_py_session *home = enter(kind, arrays, count);
    if (home == NULL) {
        return NULL;
    }
    struct tsi_py_chunking chunking;
    tess_array *made = kind->chunk(call, &chunking) ? kind->build(own, home->session) : NULL;
    return tess_array_status(made) == TESS_OK ? made_with_chunks(home, made, &chunking.chunks)
                                              : decline(home, made);
}

// Holds the parts, since another thread may assign to an operand while this waits for the session.
static PyObject *
build_in_parts(const struct kind *kind, const struct call *call)
{
    struct call own = *call;
    PyObject *held[TSI_PY_OPERANDS_MAX] = {NULL};
    bool is_plain = kind->chunk != NULL;
    for (int i = 0; i < call->operand_count && is_plain; i++) {
        if (call->operands[i].kind == TSI_PY_ARRAY) {
            held[i] = Py_XNewRef(call->operands[i].array->in_parts);
            is_plain = held[i] == NULL || tsi_py_plain_array(held[i], &own.operands[i]);
        }
    }
    PyObject *made = is_plain ? build_with_chunks(kind, call, &own) : Py_NewRef(Py_None);
    for (int i = 0; i < TSI_PY_OPERANDS_MAX; i++) {
        Py_XDECREF(held[i]);
    }
    return made;
}

// Whether Dask's chunks of the result may differ from its parts.
static bool
needs_chunk_rule(const struct kind *kind, const struct call *call)
{
    for (int i = 0; i < call->operand_count; i++) {
        if (call->operands[i].kind == TSI_PY_ARRAY && call->operands[i].array->in_parts != NULL) {
            return true;
        }
    }
    return kind->has_dask_chunks != NULL && !kind->has_dask_chunks(call);
}

static bool
is_set(PyObject *object, struct tsi_py_name *name)
{
    PyObject *value = tsi_py_attribute(object, name);
    const bool is_true = value == Py_True;
    Py_XDECREF(value);
    return is_true;
}

// The function of this name in _graph/layout/parts.py. It may set an exception.
static bool
follows_dask(PyObject *thread)
{
    static struct tsi_py_name builds_parts = {.text = "builds_parts"};
    return !is_set(thread, &builds_parts);
}

// Whether numpy.errstate asks for checks, which the Python code adds. It may set an exception. The
// two functions are those of array/_base/errstate.py.
static bool
is_strict(PyObject *changed, PyObject *strict_modes)
{
    PyObject *settings = PyObject_CallNoArgs(changed);
    if (settings == Py_None) {
        Py_DECREF(settings);
        return false;
    }
    PyObject *modes = settings != nullptr ? PyObject_CallNoArgs(strict_modes) : nullptr;
    const bool is = modes == nullptr || PyObject_IsTrue(modes) != 0;
    Py_XDECREF(settings);
    Py_XDECREF(modes);
    return is;
}

// `self` is the tuple (kind, row, scalars, thread, changed, strict_modes).
static PyObject *
attempt(PyObject *self, PyObject *const *args, Py_ssize_t count, PyObject *keywords)
{
    if (is_strict(PyTuple_GetItem(self, 4), PyTuple_GetItem(self, 5))) {
        return PyErr_Occurred() != nullptr ? nullptr : Py_NewRef(Py_None);
    }
    const struct kind *kind = &kinds[PyLong_AsLong(PyTuple_GetItem(self, 0))];
    tess_indices key;
    struct call call = {.args = args,
                        .count = count,
                        .keywords = keywords,
                        .unread = count + (keywords != NULL ? PyTuple_Size(keywords) : 0),
                        .row = (int)PyLong_AsLong(PyTuple_GetItem(self, 1)),
                        .scalars = PyTuple_GetItem(self, 2),
                        .key = &key};
    if (!kind->read(&call) || call.unread != 0) {
        Py_RETURN_NONE;
    }
    const bool has_rule = needs_chunk_rule(kind, &call) && follows_dask(PyTuple_GetItem(self, 3));
    if (PyErr_Occurred() != NULL) {
        return NULL;
    }
    return has_rule ? build_in_parts(kind, &call) : build(kind, &call);
}

static PyObject *
shortcut(PyObject *, PyObject *args)
{
    static PyMethodDef method = {"shortcut", (PyCFunction)(void (*)(void))attempt,
                                 METH_FASTCALL | METH_KEYWORDS,
                                 "The result of an operation on plain arguments, or None."};
    const char *name = NULL;
    PyObject *scalars = NULL;
    PyObject *thread = NULL;
    PyObject *changed = nullptr;
    PyObject *strict_modes = nullptr;
    if (!PyArg_ParseTuple(args, "sO!OOO:shortcut", &name, &PyDict_Type, &scalars, &thread, &changed,
                          &strict_modes)) {
        return NULL;
    }
    for (int i = 0; i < KIND_COUNT; i++) {
        const int row = kinds[i].name == NULL              ? kinds[i].find(name)
                        : strcmp(kinds[i].name, name) == 0 ? 0
                                                           : -1;
        if (row >= 0) {
            PyObject *self =
                Py_BuildValue("iiOOOO", i, row, scalars, thread, changed, strict_modes);
            PyObject *function = self != NULL ? tsi_py_section_function(&method, self) : NULL;
            Py_XDECREF(self);
            return function;
        }
    }
    return PyErr_Format(PyExc_ValueError, "shortcut: there is none for %s", name);
}

static PyObject *
is_plain(PyObject *, PyObject *object)
{
    struct tsi_py_operand operand;
    return PyBool_FromLong(tsi_py_plain_array(object, &operand));
}

// Whether the expression of a handle has the handle's shape and chunks.
static bool
has_own_chunks(const struct tsi_py_array *x)
{
    return x->home != NULL && tsi_py_is_usable(x->home) && !x->is_pending && x->hidden_axes == 0 &&
           tess_array_is_settled(x->array);
}

static PyObject *
are_aligned(PyObject *, PyObject *args)
{
    struct tsi_py_array *x = NULL;
    struct tsi_py_array *y = NULL;
    if (!PyArg_ParseTuple(args, "O!O!:are_aligned", tsi_py_array_type, &x, tsi_py_array_type, &y)) {
        return NULL;
    }
    return PyBool_FromLong(has_own_chunks(x) && has_own_chunks(y) &&
                           tsi_py_sizes_are_aligned(x->array, y->array));
}

PyMethodDef tsi_py_shortcut_methods[] = {
    {"are_aligned", are_aligned, METH_VARARGS,
     "are_aligned(x, y, /)\n--\n\nWhether two arrays are known to broadcast chunk by chunk."},
    {"is_plain", is_plain, METH_O,
     "is_plain(x, /)\n--\n\nWhether `x` is nothing but an expression of numbers, of known size."},
    {"shortcut", shortcut, METH_VARARGS,
     "shortcut(name, scalars, thread, changed, strict_modes, /)\n--\n\n"
     "The shortcut of an operation. `scalars` maps types of real scalars to the names of dtypes."},
    {NULL, NULL, 0, NULL},
};
