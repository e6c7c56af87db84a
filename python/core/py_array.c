// SPDX-License-Identifier: Apache-2.0
//
// Handles of arrays: what can be asked of them, and what arguments of Python mean for them.

#include "python/core/py.h"

#include <stddef.h>

#include "python/core/py_sizes.h"

PyTypeObject *tsi_py_array_type;

// Returns a key that no expression and no other placeholder has. The GIL guards the counter.
static int64_t
new_key(void)
{
    static int64_t last;
    return --last;
}

PyObject *
tsi_py_wrap(struct tsi_py_session *home, tess_array *array)
{
    const int64_t key = home->session != NULL ? (int64_t)tess_array_id(array) : new_key();
    PyTypeObject *type = tsi_py_result_type != NULL ? tsi_py_result_type : tsi_py_array_type;
    struct tsi_py_array *handle = (struct tsi_py_array *)PyType_GenericAlloc(type, 0);
    if (handle != NULL) {
        tsi_py_allow_revival((PyObject *)handle);
        tsi_py_attach(handle, home, array);
        handle->key = key;
    } else {
        tsi_py_free_array(home, array);
    }
    return (PyObject *)handle;
}

PyObject *
tsi_py_made(struct tsi_py_session *home, tess_array *array)
{
    char text[TSI_PY_TEXT_MAX];
    const tess_status status = tess_array_status(array);
    if (status != TESS_OK) {
        snprintf(text, sizeof text, "%s", tess_array_error(array));
        tess_array_free(array);
        tsi_py_leave(home);
        return tsi_py_raise(status, text);
    }
    Py_INCREF((PyObject *)home);
    tsi_py_leave(home);
    PyObject *handle = tsi_py_wrap(home, array);
    Py_DECREF((PyObject *)home);
    return handle;
}

// Gives up all that a handle stands for.
static void
clear(struct tsi_py_array *handle)
{
    tess_array *array = handle->array;
    struct tsi_py_session *home = handle->home != NULL ? tsi_py_detach(handle) : NULL;
    if (home != NULL) {
        tsi_py_free_array(home, array);
        Py_DECREF((PyObject *)home);
    }
    Py_CLEAR(handle->twin);
    Py_CLEAR(handle->encoded);
    Py_CLEAR(handle->origin);
    Py_CLEAR(handle->backing);
    Py_CLEAR(handle->alternative);
    Py_CLEAR(handle->in_parts);
}

// Moves all that `from` stands for to the empty handle `to`.
static void
move(struct tsi_py_array *to, struct tsi_py_array *from)
{
    to->key = from->key;
    to->encoded = from->encoded;
    to->hidden_axes = from->hidden_axes;
    to->origin = from->origin;
    to->is_pending = from->is_pending;
    to->backing = from->backing;
    to->alternative = from->alternative;
    to->in_parts = from->in_parts;
    from->encoded = from->origin = from->backing = from->alternative = from->in_parts = NULL;
    from->is_pending = false;
    from->key = new_key();
    to->twin = from->twin;
    from->twin = NULL;
    if (from->home != NULL) {
        tess_array *array = from->array;
        struct tsi_py_session *home = tsi_py_detach(from);
        tsi_py_attach(to, home, array);
        Py_DECREF((PyObject *)home);
    }
}

static void
array_dealloc(PyObject *self)
{
    PyTypeObject *type = Py_TYPE(self);
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    clear((struct tsi_py_array *)self);
    tsi_py_section_end(&section);
    freefunc release = (freefunc)PyType_GetSlot(type, Py_tp_free);
    release(self);
    Py_DECREF((PyObject *)type);
}

// A function on chunks counts its own copy of a selection, so that copy answers its questions.
static const struct tsi_py_array *
counted_twin(const struct tsi_py_array *handle)
{
    struct tsi_py_session *own = tsi_py_current_session();
    const struct tsi_py_array *twin = own != NULL ? tsi_py_find_in(handle, own) : NULL;
    Py_XDECREF((PyObject *)own);
    PyErr_Clear();
    return twin != NULL && tess_array_is_settled(twin->array) ? twin : handle;
}

static const tess_array *
array_of(PyObject *self)
{
    const struct tsi_py_array *handle = (struct tsi_py_array *)self;
    if (handle->twin != NULL && tsi_py_is_called_back() && tsi_py_is_usable(handle->home) &&
        !tess_array_is_settled(handle->array)) {
        handle = counted_twin(handle);
    }
    return handle->home != NULL && handle->home->session != NULL ? handle->array : NULL;
}

static int
hidden_axes(PyObject *self)
{
    return array_of(self) != NULL ? ((struct tsi_py_array *)self)->hidden_axes : 0;
}

static bool
is_counted(PyObject *self)
{
    return !((struct tsi_py_array *)self)->is_pending && tess_array_is_settled(array_of(self));
}

bool
tsi_py_settle(PyObject *self)
{
    if (is_counted(self)) {
        return true;
    }
    PyObject *method = PyObject_GetAttrString(self, "compute_chunk_sizes");
    PyObject *same = method != NULL ? tsi_py_call_outside(method, NULL) : NULL;
    Py_XDECREF(method);
    Py_XDECREF(same);
    return same != NULL;
}

static PyObject *
array_ndim(PyObject *self, void *)
{
    return PyLong_FromLong(tess_array_ndim(array_of(self)) - hidden_axes(self));
}

static PyObject *
array_shape(PyObject *self, void *)
{
    if (!tsi_py_settle(self)) {
        return NULL;
    }
    tess_shape shape = tess_array_shape(array_of(self));
    shape.ndim -= hidden_axes(self);
    PyObject *result = PyTuple_New(shape.ndim);
    for (int i = 0; i < shape.ndim && result != NULL; i++) {
        PyObject *size = PyLong_FromLongLong(shape.size[i]);
        if (size == NULL || PyTuple_SetItem(result, i, size) < 0) {
            Py_CLEAR(result);
        }
    }
    return result;
}

static PyObject *
array_chunks(PyObject *self, void *)
{
    if (!tsi_py_settle(self)) {
        return NULL;
    }
    for (int i = 0; i < tess_array_ndim(array_of(self)); i++) {
        if (!tsi_py_sizes_may_list(tess_array_chunk_count(array_of(self), i))) {
            return NULL;
        }
    }
    const int ndim = tess_array_shape(array_of(self)).ndim - hidden_axes(self);
    PyObject *result = PyTuple_New(ndim);
    for (int i = 0; i < ndim && result != NULL; i++) {
        // Another thread may replace the expression while this calls Python.
        PyObject *sizes = tsi_py_sizes_of_axis(array_of(self), i);
        if (sizes == NULL || PyTuple_SetItem(result, i, sizes) < 0) {
            Py_CLEAR(result);
        }
    }
    return result;
}

static PyObject *
array_numblocks(PyObject *self, void *)
{
    if (!tsi_py_settle(self)) {
        return NULL;
    }
    const tess_array *array = array_of(self);
    const int ndim = tess_array_shape(array).ndim - hidden_axes(self);
    PyObject *result = PyTuple_New(ndim);
    for (int i = 0; i < ndim && result != NULL; i++) {
        PyObject *count = PyLong_FromLongLong(tess_array_chunk_count(array, i));
        if (count == NULL || PyTuple_SetItem(result, i, count) < 0) {
            Py_CLEAR(result);
        }
    }
    return result;
}

static PyObject *
array_dtype_name(PyObject *self, void *)
{
    const tess_array *array = array_of(self);
    if (((struct tsi_py_array *)self)->encoded != NULL) {
        return Py_NewRef(((struct tsi_py_array *)self)->encoded);
    }
    return array != NULL ? PyUnicode_FromString(tess_dtype_name(tess_array_dtype(array)))
                         : tsi_py_raise(TESS_ECLOSED, "the session of this array is closed");
}

static PyObject *
array_session(PyObject *self, void *)
{
    struct tsi_py_array *handle = (struct tsi_py_array *)self;
    if (handle->home != NULL && tsi_py_is_called_back()) {
        return (PyObject *)tsi_py_current_session();
    }
    return Py_NewRef(handle->home != NULL ? (PyObject *)handle->home : Py_None);
}

static PyObject *
array_node(PyObject *self, void *)
{
    const struct tsi_py_array *handle = (struct tsi_py_array *)self;
    PyObject *number = PyLong_FromLongLong(handle->key);
    return handle->encoded != NULL ? Py_BuildValue("NN", number, PyObject_Str(handle->encoded))
                                   : number;
}

static PyObject *
array_is_counted(PyObject *self, void *)
{
    return PyBool_FromLong(is_counted(self));
}

static PyObject *
array_is_fortran(PyObject *self, void *)
{
    return PyBool_FromLong(((struct tsi_py_array *)self)->is_fortran);
}

static int
array_set_fortran(PyObject *self, PyObject *value, void *)
{
    ((struct tsi_py_array *)self)->is_fortran = value == Py_True;
    return 0;
}

static PyObject *
array_is_pending(PyObject *self, void *)
{
    return PyBool_FromLong(((struct tsi_py_array *)self)->is_pending);
}

// All properties are read in the section, by get(). `detail` is for `read`.
struct property {
    PyObject *(*read)(PyObject *self, void *detail);
    void *detail;
};

static PyObject *
get(PyObject *self, void *closure)
{
    const struct property *property = closure;
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    PyObject *value = property->read(self, property->detail);
    tsi_py_section_end(&section);
    return value;
}

static PyObject *
member(PyObject *self, void *offset)
{
    PyObject *value = *(PyObject **)(void *)((char *)self + *(size_t *)offset);
    return Py_NewRef(value != NULL ? value : Py_None);
}

static int
set_member(PyObject *self, PyObject *value, void *closure)
{
    const struct property *property = closure;
    PyObject **place = (PyObject **)(void *)((char *)self + *(size_t *)property->detail);
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    PyObject *before = *place;
    *place = value != Py_None ? Py_XNewRef(value) : NULL;
    tsi_py_section_end(&section);
    Py_XDECREF(before);
    return 0;
}

// A property that the backing of a handle answers, if there is one.
struct question {
    const char *name;
    getter of_expression;
};

static PyObject *
answer(PyObject *self, void *closure)
{
    const struct question *question = closure;
    PyObject *backing = Py_XNewRef(((struct tsi_py_array *)self)->backing);
    if (backing == NULL) {
        return question->of_expression(self, NULL);
    }
    PyObject *found = PyObject_GetAttrString(backing, question->name);
    Py_DECREF(backing);
    return found;
}

// An array that is not counted may know the answer without a compute.
static PyObject *
answer_size(PyObject *self, void *closure)
{
    const struct question *question = closure;
    if (((struct tsi_py_array *)self)->backing == NULL && !is_counted(self)) {
        PyObject *found = tsi_py_call_back("tessera.array._functions.layouts", "known",
                                           Py_BuildValue("Os", self, question->name));
        if (found != Py_None) {
            return found;
        }
        Py_DECREF(found);
        // Counting may reveal undeclared masks, and the array then has a backing that answers.
        if (!tsi_py_settle(self)) {
            return NULL;
        }
    }
    return answer(self, closure);
}

static int
array_set_shape(PyObject *self, PyObject *shape, void *)
{
    if (shape == NULL) {
        PyErr_SetString(PyExc_AttributeError, "the shape of an array cannot be deleted");
        return -1;
    }
    PyObject *done = PyObject_CallMethod(self, "_set_shape", "(O)", shape);
    Py_XDECREF(done);
    return done != NULL ? 0 : -1;
}

#define PROPERTY(name, read, detail, set, doc)                                                     \
    name, get, set, doc, (&(struct property){read, detail})
#define QUESTION(name, by, read, set, doc)                                                         \
    PROPERTY(name, by, (&(struct question){name, read}), set, doc)
#define MEMBER(name, field, set, doc)                                                              \
    PROPERTY(name, member, &(size_t){offsetof(struct tsi_py_array, field)}, set, doc)

static PyGetSetDef properties[] = {
    {MEMBER("_alternative", alternative, set_member, "Another way to get its chunks, or None.")},
    {MEMBER("_backing", backing, NULL, "What it has in place of an expression, or None.")},
    {MEMBER("_encoded", encoded, NULL, "The dtype that its integers stand for, or None.")},
    {MEMBER("_home", home, NULL, "The session that has its expression, or None.")},
    {MEMBER("_in_parts", in_parts, set_member, "It in the parts of the engine, or None.")},
    {MEMBER("_origin", origin, NULL, "How it was made, or None.")},
    {PROPERTY("_is_pending", array_is_pending, NULL, NULL, "Whether it is a placeholder.")},
    {PROPERTY("_is_fortran", array_is_fortran, NULL, array_set_fortran, "Whether its order is F.")},
    {QUESTION("_node", answer, array_node, NULL,
              "A key of the expression, never reused in this process.")},
    {QUESTION("_is_counted", answer, array_is_counted, NULL,
              "False for a selection of unknown size.")},
    {QUESTION("ndim", answer, array_ndim, NULL, "The number of axes.")},
    {QUESTION("shape", answer_size, array_shape, array_set_shape, "The sizes of the axes.")},
    {QUESTION("chunks", answer_size, array_chunks, NULL, "The sizes of the chunks on each axis.")},
    {QUESTION("numblocks", answer_size, array_numblocks, NULL,
              "The number of chunks on each axis.")},
    {QUESTION("dtype_name", answer, array_dtype_name, NULL,
              "NumPy's name of the element type, or the dtype itself if it is encoded.")},
    {PROPERTY("session", array_session, NULL, NULL,
              "The session in which this thread uses the array.")},
    {NULL, NULL, NULL, NULL, NULL},
};

static PyType_Slot slots[] = {
    {Py_tp_dealloc, array_dealloc},
    {Py_tp_getset, properties},
    {Py_tp_doc, "An expression of the C library."},
    {0, NULL},
};

static PyType_Spec spec = {
    .name = "tessera._core.Array",
    .basicsize = sizeof(struct tsi_py_array),
    .flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_BASETYPE | Py_TPFLAGS_DISALLOW_INSTANTIATION,
    .slots = slots,
};

bool
tsi_py_replace(PyObject *x, PyObject *y)
{
    if (!PyObject_TypeCheck(x, tsi_py_array_type) || !PyObject_TypeCheck(y, tsi_py_array_type)) {
        return false;
    }
    // Freeing may run Python code, so it waits until `x` is complete again.
    struct tsi_py_array before = {0};
    if (x != y) {
        struct tsi_py_section section;
        tsi_py_section_begin(&section);
        move(&before, (struct tsi_py_array *)x);
        move((struct tsi_py_array *)x, (struct tsi_py_array *)y);
        clear(&before);
        tsi_py_section_end(&section);
    }
    return true;
}

static PyObject *
replace(PyObject *, PyObject *args)
{
    PyObject *x = NULL;
    PyObject *y = NULL;
    if (!PyArg_ParseTuple(args, "O!O!:replace", tsi_py_array_type, &x, tsi_py_array_type, &y)) {
        return NULL;
    }
    (void)tsi_py_replace(x, y);
    Py_RETURN_NONE;
}

static PyObject *
backed(PyObject *, PyObject *args)
{
    PyObject *given = NULL;
    PyObject *backing = NULL;
    if (!PyArg_ParseTuple(args, "OO:backed", &given, &backing)) {
        return NULL;
    }
    PyTypeObject *kind = given == Py_None ? tsi_py_result_type : (PyTypeObject *)given;
    if (kind == NULL || !PyType_Check((PyObject *)kind) ||
        !PyType_IsSubtype(kind, tsi_py_array_type)) {
        return PyErr_Format(PyExc_TypeError, "backed: %R is not a class of arrays", given);
    }
    struct tsi_py_array *made = (struct tsi_py_array *)PyType_GenericAlloc(kind, 0);
    if (made != NULL) {
        tsi_py_allow_revival((PyObject *)made);
        made->backing = Py_NewRef(backing);
    }
    return (PyObject *)made;
}

static PyObject *
alias(PyObject *, PyObject *args)
{
    struct tsi_py_array *x = NULL;
    int counts_anew = 0;
    if (!PyArg_ParseTuple(args, "O&|p:alias", tsi_py_bare_handle, &x, &counts_anew)) {
        return NULL;
    }
    struct tsi_py_session *home = tsi_py_join_unsettled(&x, 1);
    if (home == NULL) {
        return NULL;
    }
    // A cast of a selection is a selection of its own, even if the dtype stays.
    tess_array *array = tsi_py_joined(x);
    PyObject *made = tsi_py_made(home, counts_anew ? (tess_cast)(array, tess_array_dtype(array))
                                                   : tsi_py_copy_to(home->session, array));
    if (made != NULL) {
        struct tsi_py_array *handle = (struct tsi_py_array *)made;
        handle->origin = Py_XNewRef(x->origin);
        handle->is_pending = x->is_pending;
        handle->key = x->is_pending ? x->key : handle->key;
        handle->alternative = Py_XNewRef(x->alternative);
        handle->in_parts = Py_XNewRef(x->in_parts);
    }
    return tsi_py_encode_like(made, x);
}

static PyObject *
annotated(PyObject *, PyObject *args)
{
    struct tsi_py_array *x = NULL;
    PyObject *encoded = Py_None;
    PyObject *origin = Py_None;
    int hides_axis = 0;
    int is_pending = 0;
    if (!PyArg_ParseTuple(args, "O&|OpOp:annotated", tsi_py_any_handle, &x, &encoded, &hides_axis,
                          &origin, &is_pending)) {
        return NULL;
    }
    struct tsi_py_session *home = tsi_py_join_unsettled(&x, 1);
    PyObject *made =
        home != NULL ? tsi_py_made(home, tsi_py_copy_to(home->session, tsi_py_joined(x))) : NULL;
    if (made != NULL) {
        struct tsi_py_array *handle = (struct tsi_py_array *)made;
        handle->encoded = encoded != Py_None ? Py_NewRef(encoded) : NULL;
        handle->hidden_axes = hides_axis;
        handle->origin = origin != Py_None ? Py_NewRef(origin) : NULL;
        handle->is_pending = is_pending && origin != Py_None;
        handle->key = handle->is_pending ? new_key() : handle->key;
    }
    return made;
}

static PyObject *
selection_operands(PyObject *, PyObject *handle)
{
    struct tsi_py_array *x = NULL;
    tess_array *operands[2];
    if (tsi_py_bare_handle(handle, &x) && x->is_pending) {
        Py_RETURN_NONE;
    }
    struct tsi_py_session *home = x != NULL ? tsi_py_join_unsettled(&x, 1) : NULL;
    if (home == NULL) {
        return NULL;
    }
    const int axis = tess_selection_operands(tsi_py_joined(x), operands);
    Py_INCREF((PyObject *)home);
    tsi_py_leave(home);
    PyObject *found =
        axis < 0 ? Py_NewRef(Py_None)
                 : Py_BuildValue("NNi", tsi_py_encode_like(tsi_py_wrap(home, operands[0]), x),
                                 tsi_py_wrap(home, operands[1]), axis);
    Py_DECREF((PyObject *)home);
    return found;
}

PyMethodDef tsi_py_array_methods[] = {
    {"selection_operands", selection_operands, METH_O,
     "selection_operands(x, /)\n--\n\nElements, mask and axis of an uncounted selection, or None."},
    {"backed", backed, METH_VARARGS,
     "backed(kind, backing, /)\n--\n\nA handle without an expression. `kind` may be None."},
    {"alias", alias, METH_VARARGS,
     "alias(x, counts_anew=False, /)\n--\n\nA new handle of the expression of `x`. With "
     "`counts_anew`, counting the handle of a selection leaves `x` uncounted."},
    {"annotated", annotated, METH_VARARGS,
     "annotated(x, encoded=None, hides_axis=False, origin=None, is_pending=False, /)\n--\n\n"
     "A new handle of the expression of `x` that has these annotations in place of its own."},
    {"replace", replace, METH_VARARGS,
     "replace(x, y, /)\n--\n\nMakes `x` stand for the expression of `y`."},
    {NULL, NULL, 0, NULL},
};

int
tsi_py_array_init(PyObject *module)
{
    tsi_py_array_type = (PyTypeObject *)PyType_FromSpec(&spec);
    return tsi_py_array_type != NULL ? PyModule_AddType(module, tsi_py_array_type) : -1;
}
