// SPDX-License-Identifier: Apache-2.0
//
// Functions on chunks on their way to a cluster. tessera.array._functions.shipping pickles them
// when a compute is planned, so arrays that are computed in this process never pay for it.

#include "engine/base/reads.h"
#include "python/core/py.h"

struct tsi_py_packing {
    PyObject *packer;
    PyObject *packed; // its last answer
    PyObject *arrays; // bytes of a part → the address of its array
    tess_array *parts[TESS_INPUTS_MAX];
};

// The session is entered already, so the packer cannot use _core.cluster().
static PyObject *
ask_cluster(PyObject *self, PyObject *)
{
    const char *json = NULL;
    PyThread_type_lock visit = tsi_py_visit((struct tsi_py_session *)self);
    if (visit == NULL) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status =
        tess_session_cluster(((struct tsi_py_session *)self)->session, &json);
    PyEval_RestoreThread(state);
    tsi_py_end_visit(visit);
    return PyUnicode_FromString(status == TESS_OK ? json : "{}");
}

// The packer runs during a pause, since it visits the session for the arrays that functions use.
static void
end_pause(struct tsi_py_session *home)
{
    PyThreadState *state = PyEval_SaveThread();
    tsi_py_pause(home, false);
    PyEval_RestoreThread(state);
}

static bool
begin(struct tsi_py_session *home)
{
    static PyMethodDef asking = {"ask_cluster", ask_cluster, METH_NOARGS, NULL};
    struct tsi_py_packing *packing = home->packing = PyMem_Calloc(1, sizeof *packing);
    if (packing == NULL) {
        return PyErr_NoMemory() != NULL;
    }
    packing->arrays = PyDict_New();
    tsi_py_pause(home, true);
    packing->packer = tsi_py_call_back(
        "tessera.array._functions.shipping", "Packer",
        Py_BuildValue("ON", home, tsi_py_section_function(&asking, (PyObject *)home)));
    end_pause(home);
    return packing->arrays != NULL && packing->packer != NULL;
}

static void
end(struct tsi_py_session *home)
{
    struct tsi_py_packing *packing = home->packing;
    PyObject *address = NULL;
    Py_ssize_t place = 0;
    if (packing == NULL) {
        return;
    }
    while (packing->arrays != NULL && PyDict_Next(packing->arrays, &place, NULL, &address)) {
        tess_array_free(PyLong_AsVoidPtr(address));
    }
    Py_XDECREF(packing->packer);
    Py_XDECREF(packing->packed);
    Py_XDECREF(packing->arrays);
    PyMem_Free(packing);
    home->packing = NULL;
}

// Equal parts are one array. NULL with an exception set if it cannot be made.
static tess_array *
array_of(struct tsi_py_session *home, PyObject *part)
{
    struct tsi_py_array *stored = NULL;
    if (!PyBytes_Check(part)) {
        return tsi_py_handle(part, &stored) ? stored->array : NULL;
    }
    PyObject *address = PyDict_GetItem(home->packing->arrays, part);
    if (address != NULL) {
        return PyLong_AsVoidPtr(address);
    }
    tess_array *array = tsi_py_lend_bytes(home->session, part);
    address = array != NULL ? PyLong_FromVoidPtr(array) : NULL;
    if (address == NULL || PyDict_SetItem(home->packing->arrays, part, address) < 0) {
        tess_array_free(array);
        array = NULL;
    }
    Py_XDECREF(address);
    return array;
}

static bool
fill(struct tsi_py_session *home, void *lender, int parts_max, tess_shipment *shipment)
{
    struct tsi_py_packing *packing = home->packing;
    PyObject *parts = NULL;
    Py_ssize_t byte_count = 0;
    Py_XDECREF(packing->packed);
    tsi_py_pause(home, true);
    packing->packed =
        PyObject_CallMethod(packing->packer, "pack", "Oi", tsi_py_lender(lender), parts_max);
    end_pause(home);
    if (packing->packed == NULL || packing->packed == Py_None) {
        return packing->packed != NULL;
    }
    if (!PyArg_ParseTuple(packing->packed, "y#O!", &shipment->bytes, &byte_count, &PyTuple_Type,
                          &parts)) {
        return false;
    }
    shipment->function = TSI_FUNCTION_PICKLED;
    shipment->byte_count = (size_t)byte_count;
    shipment->parts = packing->parts;
    shipment->part_count = (int)PyTuple_Size(parts);
    bool is_good = shipment->part_count <= parts_max;
    for (int i = 0; is_good && i < shipment->part_count; i++) {
        packing->parts[i] = array_of(home, PyTuple_GetItem(parts, i));
        is_good = packing->parts[i] != NULL;
    }
    return is_good;
}

// An exception stays set, and the compute raises it.
tess_status
tsi_py_pack(void *user, void *lender, int parts_max, tess_shipment *shipment)
{
    struct tsi_py_session *home = user;
    const PyGILState_STATE gil = PyGILState_Ensure();
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    bool is_good = true;
    tsi_py_count_call_back(1);
    if (lender == NULL) {
        end(home);
    } else {
        is_good = (home->packing != NULL || begin(home)) && fill(home, lender, parts_max, shipment);
    }
    tsi_py_count_call_back(-1);
    tsi_py_section_end(&section);
    PyGILState_Release(gil);
    return is_good ? TESS_OK : TESS_EINVAL;
}
