// SPDX-License-Identifier: Apache-2.0
//
// What tessera/_graph/expressions.py asks about expressions, to divide a compute into programs and
// Python tasks. No object of Python may be made while a session is locked, so answers are first
// collected in plain memory.

#include "engine/base/vec.h"
#include "python/core/py.h"

struct result {
    tess_array *array;
    PyObject *lender;
    int number;
};

struct results {
    TSI_VEC(struct result) list;
    bool has_failed;
};

// Without memory for the list, an array stays until its session is closed.
static void
add_result(void *context, tess_array *array, int number, void *user)
{
    struct results *found = context;
    const struct result result = {array, tsi_py_lender(user), number};
    found->has_failed = found->has_failed || !tsi_vec_push(&found->list, result);
}

// Takes over `item`. Returns NULL, and frees the list, if either is NULL.
static PyObject *
append(PyObject *list, PyObject *item)
{
    if (list != NULL && (item == NULL || PyList_Append(list, item) < 0)) {
        Py_CLEAR(list);
    }
    Py_XDECREF(item);
    return list;
}

static PyObject *
function_results(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    struct results found = {0};
    PyObject *tuple = NULL;
    tess_array **arrays = NULL;
    if (!PyArg_ParseTuple(args, "O&O!", tsi_py_home, &home, &PyTuple_Type, &tuple) ||
        (arrays = tsi_py_join_tuple(home, tuple)) == NULL) {
        return NULL;
    }
    tess_status status = tess_visit_results(arrays, (int)PyTuple_Size(tuple), add_result, &found);
    tsi_py_leave(home);
    PyMem_Free(arrays);
    PyObject *list = PyList_New(0);
    for (size_t i = 0; i < found.list.count; i++) {
        const struct result *one = &found.list.items[i];
        list = append(
            list, Py_BuildValue("OiN", one->lender, one->number, tsi_py_wrap(home, one->array)));
    }
    tsi_vec_fini(&found.list);
    status = found.has_failed ? TESS_ENOMEM : status;
    if (status != TESS_OK) {
        Py_XDECREF(list);
        return tsi_py_raise(status, "the functions of the arrays cannot be listed");
    }
    return list;
}

struct search {
    PyObject *lender;
    tess_array *found;
};

static void
keep_if_sought(void *context, tess_array *array, int, void *user)
{
    struct search *search = context;
    if (search->found == NULL && tsi_py_lender(user) == search->lender) {
        search->found = array;
    } else {
        tess_array_free(array);
    }
}

// Without memory for the search, nothing is found.
static PyObject *
find_result(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    struct search search = {0};
    TSI_VEC(tess_array *) arrays = {0};
    if (!PyArg_ParseTuple(args, "O&O", tsi_py_home, &home, &search.lender) || !tsi_py_enter(home)) {
        return NULL;
    }
    bool is_good = true;
    for (struct tsi_py_array *one = home->arrays; one != NULL && is_good; one = one->next) {
        is_good = tess_array_status(one->array) != TESS_OK || tsi_vec_push(&arrays, one->array);
    }
    is_good = is_good && tess_visit_results(arrays.items, (int)arrays.count, keep_if_sought,
                                            &search) == TESS_OK;
    tsi_vec_fini(&arrays);
    tsi_py_leave(home);
    return is_good && search.found != NULL ? Py_BuildValue("[N]", tsi_py_wrap(home, search.found))
                                           : PyList_New(0);
}

static PyObject *
call_inputs(PyObject *, PyObject *handle)
{
    struct tsi_py_array *x = NULL;
    tess_call_parts parts = {0};
    struct tsi_py_session *home =
        tsi_py_bare_handle(handle, &x) ? tsi_py_join_unsettled(&x, 1) : NULL;
    if (home == NULL) {
        return NULL;
    }
    const bool is_call = tess_array_call_parts(tsi_py_joined(x), &parts);
    tsi_py_leave(home);
    PyObject *list = PyList_New(0);
    for (int i = 0; i < parts.input_count; i++) {
        list = append(list, tsi_py_wrap(home, parts.inputs[i]));
    }
    if (list != NULL && (!is_call || parts.has_stored_forms)) {
        Py_DECREF(list);
        Py_RETURN_NONE;
    }
    return list;
}

static PyObject *
substituted(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    PyObject *tuple = NULL;
    int count = 0;
    if (!PyArg_ParseTuple(args, "O&O!i", tsi_py_home, &home, &PyTuple_Type, &tuple, &count)) {
        return NULL;
    }
    if (count <= 0 || count > PyTuple_Size(tuple)) {
        return tsi_py_raise(TESS_EINVAL, "substituted: the count is out of range");
    }
    tess_array **arrays = tsi_py_join_tuple(home, tuple);
    if (arrays == NULL) {
        return NULL;
    }
    const int pair_count = ((int)PyTuple_Size(tuple) - count) / 2;
    const tess_status status = tess_substitute(arrays, count, arrays + count, pair_count, arrays);
    tsi_py_leave(home);
    PyObject *list =
        status == TESS_OK ? PyList_New(0) : tsi_py_raise(status, "an array cannot be substituted");
    for (int i = 0; status == TESS_OK && i < count; i++) {
        const struct tsi_py_array *model = (struct tsi_py_array *)PyTuple_GetItem(tuple, i);
        list = append(list, tsi_py_encode_like(tsi_py_wrap(home, arrays[i]), model));
    }
    PyMem_Free(arrays);
    return list;
}

struct tasks {
    TSI_VEC(tess_planned_task) tagged;
    double costs_ns[2]; // of first runs, and of repeated runs without a tag
    long long target_count;
    bool has_failed;
};

static void
add_task(void *context, const tess_planned_task *task)
{
    struct tasks *found = context;
    found->target_count = task->target + 1;
    if (task->tag != 0) {
        found->has_failed = found->has_failed || !tsi_vec_push(&found->tagged, *task);
    }
    if (task->tag == 0 || task->is_repeated == 0) {
        found->costs_ns[task->is_repeated] += (double)task->cost_ns;
    }
}

static PyObject *
planned_tasks(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    struct tasks found = {0};
    PyObject *tuple = NULL;
    tess_array **arrays = NULL;
    int limit = 0;
    if (!PyArg_ParseTuple(args, "O&O!i", tsi_py_home, &home, &PyTuple_Type, &tuple, &limit) ||
        (arrays = tsi_py_join_tuple(home, tuple)) == NULL) {
        return NULL;
    }
    const int count = (int)PyTuple_Size(tuple);
    PyThreadState *thread = PyEval_SaveThread();
    tess_status status = tess_visit_tasks(arrays, count, limit, add_task, &found);
    PyEval_RestoreThread(thread);
    tsi_py_leave(home);
    PyMem_Free(arrays);
    status = found.has_failed ? TESS_ENOMEM : status;
    const Py_ssize_t bytes = (Py_ssize_t)(found.tagged.count * sizeof(tess_planned_task));
    PyObject *answer =
        status == TESS_ELIMIT ? Py_NewRef(Py_None)
        : status != TESS_OK
            ? tsi_py_raise(status, "the arrays cannot be planned")
            : Py_BuildValue("y#Ldd", bytes > 0 ? (const char *)found.tagged.items : "", bytes,
                            found.target_count, found.costs_ns[0], found.costs_ns[1]);
    tsi_vec_fini(&found.tagged);
    return answer;
}

static PyObject *
least_tasks(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    PyObject *tuple = NULL;
    tess_array **arrays = NULL;
    long long tag = 0;
    int64_t least = 0;
    if (!PyArg_ParseTuple(args, "O&O!L", tsi_py_home, &home, &PyTuple_Type, &tuple, &tag) ||
        (arrays = tsi_py_join_tuple(home, tuple)) == NULL) {
        return NULL;
    }
    const int count = (int)PyTuple_Size(tuple);
    PyThreadState *thread = PyEval_SaveThread();
    const tess_status status = tess_least_tasks(arrays, count, tag, &least);
    PyEval_RestoreThread(thread);
    tsi_py_leave(home);
    PyMem_Free(arrays);
    return status == TESS_ELIMIT ? Py_NewRef(Py_None)
           : status != TESS_OK   ? tsi_py_raise(status, "the arrays cannot be planned")
                                 : PyLong_FromLongLong(least);
}

// Adds to `found` the handles that are inputs of `x`, with a reference each. The session is locked.
static bool
find_inputs(const struct tsi_py_session *home, tess_array *x, PyObject ***found, size_t *count)
{
    size_t total = 0;
    for (const struct tsi_py_array *one = home->arrays; one != NULL; one = one->next) {
        total++;
    }
    PyObject **handles = *found = PyMem_Calloc(total, sizeof(PyObject *));
    tess_array **arrays = PyMem_Calloc(total, sizeof(tess_array *));
    uint8_t *is_input = PyMem_Calloc(total, sizeof *is_input);
    bool is_good = handles != NULL && arrays != NULL && is_input != NULL;
    total = 0;
    for (struct tsi_py_array *one = home->arrays; one != NULL && is_good; one = one->next) {
        if (Py_REFCNT((PyObject *)one) > 0 && !one->is_pending) { // or else it is being freed
            handles[total] = (PyObject *)one;
            arrays[total++] = one->array;
        }
    }
    is_good = is_good && tess_find_inputs(x, arrays, total, is_input) == TESS_OK;
    for (size_t i = 0; i < total && is_good; i++) {
        if (is_input[i] != 0) {
            handles[(*count)++] = Py_NewRef(handles[i]);
        }
    }
    PyMem_Free(arrays);
    PyMem_Free(is_input);
    return is_good;
}

static PyObject *
input_handles(PyObject *, PyObject *handle)
{
    struct tsi_py_array *x = NULL;
    PyObject **found = NULL;
    size_t count = 0;
    struct tsi_py_session *home =
        tsi_py_bare_handle(handle, &x) ? tsi_py_join_unsettled(&x, 1) : NULL;
    if (home == NULL) {
        return NULL;
    }
    const bool is_good = find_inputs(home, tsi_py_joined(x), &found, &count);
    tsi_py_leave(home);
    PyObject *list = is_good ? PyList_New(0) : PyErr_NoMemory();
    for (size_t i = 0; i < count; i++) {
        list = append(list, found[i]);
    }
    PyMem_Free(found);
    return list;
}

struct locations {
    TSI_VEC(char) text; // each ends with a zero
    bool has_failed;
};

static void
add_location(void *context, const char *location)
{
    struct locations *found = context;
    const size_t bytes = strlen(location) + 1;
    found->has_failed = found->has_failed || !tsi_vec_reserve(&found->text, bytes);
    if (!found->has_failed) {
        memcpy(found->text.items + found->text.count, location, bytes);
        found->text.count += bytes;
    }
}

static PyObject *
list_sources(PyObject *handle,
             tess_status (*visit_sources)(tess_array *, void (*)(void *, const char *), void *))
{
    struct tsi_py_array *x = NULL;
    struct locations found = {0};
    struct tsi_py_session *home =
        tsi_py_bare_handle(handle, &x) ? tsi_py_join_unsettled(&x, 1) : NULL;
    if (home == NULL) {
        return NULL;
    }
    const tess_status status = visit_sources(tsi_py_joined(x), add_location, &found);
    tsi_py_leave(home);
    PyObject *text = status == TESS_OK && !found.has_failed
                         ? PyBytes_FromStringAndSize(found.text.items, (Py_ssize_t)found.text.count)
                         : PyErr_NoMemory();
    tsi_vec_fini(&found.text);
    return text;
}

static PyObject *
zarr_sources(PyObject *, PyObject *handle)
{
    return list_sources(handle, tess_store_visit_sources);
}

static PyObject *
changeable_sources(PyObject *, PyObject *handle)
{
    return list_sources(handle, tess_store_visit_changeable);
}

struct versions {
    TSI_VEC(tess_chunk_version) list;
    bool has_failed;
};

static void
add_version(void *context, const tess_chunk_version *chunk)
{
    struct versions *found = context;
    found->has_failed = found->has_failed || !tsi_vec_push(&found->list, *chunk);
}

static tess_status
find_versions(tess_array **arrays, int count, const char *text, size_t bytes,
              struct versions *found)
{
    TSI_VEC(const char *) locations = {0};
    for (size_t at = 0; at < bytes && !found->has_failed; at += strlen(text + at) + 1) {
        found->has_failed = !tsi_vec_push(&locations, text + at);
    }
    const tess_status status = tess_store_visit_versions(arrays, count, locations.items,
                                                         (int)locations.count, add_version, found);
    tsi_vec_fini(&locations);
    return found->has_failed ? TESS_ENOMEM : status;
}

static PyObject *
chunk_versions(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    struct versions found = {0};
    PyObject *tuple = NULL;
    tess_array **arrays = NULL;
    const char *text = NULL;
    Py_ssize_t text_bytes = 0;
    if (!PyArg_ParseTuple(args, "O&O!y#", tsi_py_home, &home, &PyTuple_Type, &tuple, &text,
                          &text_bytes) ||
        (arrays = tsi_py_join_tuple(home, tuple)) == NULL) {
        return NULL;
    }
    const int count = (int)PyTuple_Size(tuple);
    PyThreadState *thread = PyEval_SaveThread();
    const tess_status status = find_versions(arrays, count, text, (size_t)text_bytes, &found);
    PyEval_RestoreThread(thread);
    tsi_py_leave(home);
    PyMem_Free(arrays);
    const Py_ssize_t bytes = (Py_ssize_t)(found.list.count * sizeof *found.list.items);
    PyObject *answer =
        status == TESS_OK       ? PyBytes_FromStringAndSize((const char *)found.list.items, bytes)
        : status == TESS_ELIMIT ? PyBytes_FromString("")
                                : tsi_py_raise(status, "the arrays cannot be planned");
    tsi_vec_fini(&found.list);
    return answer;
}

PyMethodDef tsi_py_stage_methods[] = {
    {"input_handles", input_handles, METH_O,
     "input_handles(x, /)\n--\n\nThe living handles of the nearest arrays that `x` is made of."},
    {"zarr_sources", zarr_sources, METH_O,
     "zarr_sources(x, /)\n--\n\nThe locations of the Zarr arrays that `x` reads, each ended by a "
     "zero."},
    {"changeable_sources", changeable_sources, METH_O,
     "changeable_sources(x, /)\n--\n\nLike `zarr_sources`, for tess_store_visit_changeable()."},
    {"chunk_versions", chunk_versions, METH_VARARGS,
     "chunk_versions(session, arrays, locations, /)\n--\n\n"
     "What tess_store_visit_versions() reports, as bytes. Zeros separate the locations."},
    {"least_tasks", least_tasks, METH_VARARGS,
     "least_tasks(session, arrays, tag, /)\n--\n\n"
     "A lower bound of the number of tasks with a tag; None if the program exceeds a limit."},
    {"function_results", function_results, METH_VARARGS,
     "function_results(session, arrays, /)\n--\n\n"
     "The lender, the number and the array of each result of a function, inputs first."},
    {"find_result", find_result, METH_VARARGS,
     "find_result(session, lender, /)\n--\n\n"
     "A list with a result of the function of `lender`, if a living array reads one."},
    {"call_inputs", call_inputs, METH_O,
     "call_inputs(x, /)\n--\n\n"
     "The inputs of the function that makes `x`; None if it has none, or reads stored forms."},
    {"substituted", substituted, METH_VARARGS,
     "substituted(session, arrays, count, /)\n--\n\n"
     "The first `count` arrays, made anew. The others are pairs of a part and its substitute."},
    {"planned_tasks", planned_tasks, METH_VARARGS,
     "planned_tasks(session, arrays, limit, /)\n--\n\n"
     "The tasks with tags as bytes, the number of target chunks, and the costs of first and of "
     "repeated runs; None if a limit is exceeded."},
    {NULL, NULL, 0, NULL},
};
