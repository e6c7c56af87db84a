// SPDX-License-Identifier: Apache-2.0
//
// _core.routines: a function for each row of routines.def. A routine may compute, so it runs in the
// current session, to which its arrays are brought, and without the GIL.

#include "python/core/py_routine.h"

struct call {
    const struct tsi_py_routine *row;
    struct tsi_py_session *home;
    int count; // of values, what is returned included
    struct tsi_py_value values[1 + TSI_PARAMETERS_MAX];
};

static bool
is_out(enum tsi_parameter kind)
{
    return kind == TSI_PARAMETER_OUT || kind == TSI_PARAMETER_OUTS;
}

static bool
is_given(enum tsi_parameter kind)
{
    return kind != TSI_PARAMETER_SESSION && kind != TSI_PARAMETER_OUT &&
           kind != TSI_PARAMETER_COUNT;
}

static bool
convert(struct call *call, PyObject *const *args, Py_ssize_t given)
{
    const enum tsi_parameter *kinds = call->row->kinds;
    int wanted = 0;
    for (call->count = 1; kinds[call->count] != TSI_PARAMETER_END; call->count++) {
        wanted += is_given(kinds[call->count]);
    }
    if (given != wanted) {
        PyErr_Format(PyExc_TypeError, "%s takes %d arguments, not %zd", call->row->name, wanted,
                     given);
        return false;
    }
    for (int i = 1; i < call->count; i++) {
        if (is_given(kinds[i]) && !tsi_py_value_init(&call->values[i], kinds[i], *args++)) {
            return false;
        }
    }
    return true;
}

// Counts the arrays among the arguments. Their handles go to `handles`, if that is not NULL, and
// what they stand for now to the values.
static int
read_handles(struct call *call, struct tsi_py_array **handles)
{
    int found = 0;
    for (int i = 1; i < call->count; i++) {
        const enum tsi_parameter kind = call->row->kinds[i];
        const bool has_arrays = kind == TSI_PARAMETER_ARRAY || kind == TSI_PARAMETER_OPTIONAL ||
                                kind == TSI_PARAMETER_ARRAYS;
        for (int k = 0; has_arrays && k < call->values[i].count; k++) {
            PyObject *item = PyTuple_GetItem(call->values[i].kept, k);
            if (item != Py_None && handles != NULL) {
                handles[found] = (struct tsi_py_array *)item;
                ((tess_array **)call->values[i].list)[k] = tsi_py_joined(handles[found]);
            }
            found += item != Py_None;
        }
    }
    return found;
}

static bool
enter(struct call *call)
{
    struct tsi_py_array **handles =
        PyMem_Calloc((size_t)read_handles(call, NULL), sizeof(struct tsi_py_array *));
    if (handles == NULL) {
        PyErr_NoMemory();
        return false;
    }
    call->home = tsi_py_current_session();
    const bool has_entered =
        call->home != NULL && tsi_py_join_in(call->home, handles, read_handles(call, handles));
    read_handles(call, handles);
    PyMem_Free(handles);
    for (int i = 1; i < call->count && has_entered; i++) {
        const enum tsi_parameter kind = call->row->kinds[i];
        if (kind == TSI_PARAMETER_SESSION || kind == TSI_PARAMETER_STREAM) {
            call->values[i].session = call->home->session;
        }
    }
    return has_entered;
}

// The arrays that the routine left in a value, and their number.
static int
find_made(struct call *call, int place, tess_array ***made)
{
    const enum tsi_parameter kind = call->row->kinds[place];
    struct tsi_py_value *value = &call->values[place];
    *made = kind == TSI_PARAMETER_OUTS ? value->list : &value->array;
    return kind == TSI_PARAMETER_OUTS
               ? value->count
               : kind == (place == 0 ? TSI_PARAMETER_ARRAY : TSI_PARAMETER_OUT);
}

static tess_status
find_failure(struct call *call, char text[TSI_PY_TEXT_MAX])
{
    for (int i = 0; i < call->count; i++) {
        tess_array **made = NULL;
        const int count = find_made(call, i, &made);
        for (int k = 0; k < count; k++) {
            if (made[k] != NULL && tess_array_status(made[k]) != TESS_OK) {
                snprintf(text, TSI_PY_TEXT_MAX, "%s", tess_array_error(made[k]));
                return tess_array_status(made[k]);
            }
        }
    }
    if (call->row->kinds[0] != TSI_PARAMETER_STATUS) {
        return TESS_OK;
    }
    snprintf(text, TSI_PY_TEXT_MAX, "%s", tess_session_error(call->home->session));
    return call->values[0].status;
}

// Takes an array out of a value.
static PyObject *
take_array(struct tsi_py_session *home, tess_array **made)
{
    tess_array *array = *made;
    *made = NULL;
    return array != NULL ? tsi_py_wrap(home, array) : Py_NewRef(Py_None);
}

static PyObject *
take_arrays(struct tsi_py_session *home, tess_array **made, int count)
{
    PyObject *tuple = PyTuple_New(count);
    for (int i = 0; i < count && tuple != NULL; i++) {
        PyObject *handle = take_array(home, &made[i]);
        if (handle == NULL || PyTuple_SetItem(tuple, i, handle) < 0) {
            Py_CLEAR(tuple);
        }
    }
    return tuple;
}

static PyObject *
take_result(struct call *call, int place)
{
    struct tsi_py_value *value = &call->values[place];
    switch (call->row->kinds[place]) {
    case TSI_PARAMETER_OUTS:
        return take_arrays(call->home, value->list, value->count);

    case TSI_PARAMETER_TEXT:
        return value->text == NULL
                   ? Py_NewRef(Py_None)
                   : PyUnicode_DecodeUTF8(value->text, (Py_ssize_t)strlen(value->text), "replace");
    default:
        return take_array(call->home, &value->array);
    }
}

static PyObject *
take_results(struct call *call)
{
    int places[1 + TSI_PARAMETERS_MAX];
    int count = 0;
    for (int i = 0; i < call->count; i++) {
        if (i == 0 ? call->row->kinds[i] != TSI_PARAMETER_STATUS : is_out(call->row->kinds[i])) {
            places[count++] = i;
        }
    }
    if (count <= 1) {
        return count == 0 ? Py_NewRef(Py_None) : take_result(call, places[0]);
    }
    PyObject *tuple = PyTuple_New(count);
    for (int i = 0; i < count && tuple != NULL; i++) {
        PyObject *result = take_result(call, places[i]);
        if (result == NULL || PyTuple_SetItem(tuple, i, result) < 0) {
            Py_CLEAR(tuple);
        }
    }
    return tuple;
}

static PyObject *
run(struct call *call)
{
    char text[TSI_PY_TEXT_MAX];
    PyThreadState *thread = PyEval_SaveThread();
    call->row->call(call->values);
    PyEval_RestoreThread(thread);
    const tess_status status = find_failure(call, text);
    tsi_py_leave(call->home);
    return status == TESS_OK && PyErr_Occurred() == NULL ? take_results(call)
                                                         : tsi_py_raise(status, text);
}

static void
fini_call(struct call *call)
{
    for (int i = 0; i < call->count; i++) {
        tess_array **made = NULL;
        const int count = find_made(call, i, &made);
        for (int k = 0; k < count; k++) {
            tsi_py_free_array(call->home, made[k]);
        }
        tsi_py_value_fini(&call->values[i]);
    }
    Py_XDECREF((PyObject *)call->home);
}

static PyObject *
call_routine(PyObject *number, PyObject *const *args, Py_ssize_t given)
{
    const struct tsi_py_routine *row = &tsi_py_routines[PyLong_AsSize_t(number)];
    if (tsi_py_needs_dispatch(args, given)) {
        return tsi_py_dispatch("routine", row->name, args, given);
    }
    struct call call = {.row = row};
    memset(call.values, 0, sizeof call.values); // all of each union
    PyObject *result = convert(&call, args, given) && enter(&call) ? run(&call) : NULL;
    fini_call(&call);
    return result;
}

static int
set_text(PyObject *dict, const char *key, const char *text)
{
    PyObject *value = PyUnicode_FromString(text);
    const int status = value != NULL ? PyDict_SetItemString(dict, key, value) : -1;
    Py_XDECREF(value);
    return status;
}

int
tsi_py_routine_init(PyObject *module)
{
    static PyMethodDef method = {"routine", (PyCFunction)(void (*)(void))call_routine,
                                 METH_FASTCALL, "A function of the C library."};
    PyObject *routines = PyModule_New("tessera._core.routines");
    PyObject *parameters = PyDict_New();
    PyObject *exports = PyDict_New();
    int status = PyModule_AddObjectRef(module, "routines", routines);
    status = status == 0 ? PyModule_AddObjectRef(module, "PARAMETERS", parameters) : status;
    status = status == 0 ? PyModule_AddObjectRef(module, "EXPORTS", exports) : status;
    for (size_t i = 0; tsi_py_exports[i][0] != NULL && status == 0; i++) {
        status = set_text(exports, tsi_py_exports[i][0], tsi_py_exports[i][1]);
    }
    for (size_t i = 0; tsi_py_routines[i].name != NULL && status == 0; i++) {
        PyObject *number = PyLong_FromSize_t(i);
        PyObject *function = number != NULL ? tsi_py_section_function(&method, number) : NULL;
        status = PyModule_AddObjectRef(routines, tsi_py_routines[i].name, function);
        status = status == 0
                     ? set_text(parameters, tsi_py_routines[i].name, tsi_py_routines[i].parameters)
                     : status;
        Py_XDECREF(function);
        Py_XDECREF(number);
    }
    Py_XDECREF(routines);
    Py_XDECREF(parameters);
    Py_XDECREF(exports);
    return status;
}
