// SPDX-License-Identifier: Apache-2.0
//
// Where the user's program calls the package: the innermost frame whose file is none of the
// package. The C library keeps the text by its address, so each text is kept once, in a dict that
// never shrinks; a program has as many as it has lines that make arrays.

#include "engine/base/hash.h"
#include "python/core/py.h"

static PyObject *texts;   // text → the same text
static PyObject *package; // the folder of the package, from this module's file

// Replaces the frame's location during tsi_py_site_call().
static thread_local const char *given_site;

static struct tsi_py_name co_filename = {.text = "co_filename"};
static struct tsi_py_name f_back = {.text = "f_back"};
static struct tsi_py_name f_lasti = {.text = "f_lasti"};

// The texts of recent instructions, since finding and formatting a line takes longer than building
// an operation. An entry holds a reference to its code, so that no other code gets that address.
enum { RECENT_COUNT = 2048 };

static struct recent {
    PyObject *code;
    long instruction;
    const char *site;
} recents[RECENT_COUNT];

// Whether `code` belongs to the package.
static bool
is_ours(PyObject *code)
{
    PyObject *name = tsi_py_attribute(code, &co_filename);
    const bool ours = name != NULL && PyUnicode_Check(name) &&
                      PyUnicode_Tailmatch(name, package, 0, PY_SSIZE_T_MAX, -1) == 1;
    Py_XDECREF(name);
    return ours;
}

// A new reference to the frame of the user's call, or NULL without an exception.
static PyObject *
find_frame(void)
{
    PyObject *frame = (PyObject *)PyEval_GetFrame();
    Py_XINCREF(frame);
    while (frame != NULL && frame != Py_None) {
        PyObject *code = (PyObject *)PyFrame_GetCode((PyFrameObject *)frame);
        const bool ours = is_ours(code);
        Py_DECREF(code);
        if (!ours) {
            return frame;
        }
        PyObject *back = tsi_py_attribute(frame, &f_back);
        Py_DECREF(frame);
        frame = back;
    }
    Py_XDECREF(frame);
    return NULL;
}

static PyObject *
text_of(PyObject *frame)
{
    PyObject *code = (PyObject *)PyFrame_GetCode((PyFrameObject *)frame);
    PyObject *name = tsi_py_attribute(code, &co_filename);
    PyObject *text =
        name == NULL
            ? NULL
            : PyUnicode_FromFormat("%U:%d", name, PyFrame_GetLineNumber((PyFrameObject *)frame));
    Py_XDECREF(name);
    Py_DECREF(code);
    return text;
}

// Takes over `text`, which may be NULL.
static const char *
keep_text(PyObject *text)
{
    PyObject *kept = text != NULL ? PyDict_GetItemWithError(texts, text) : NULL;
    if (kept == NULL && text != NULL && PyDict_SetItem(texts, text, text) == 0) {
        kept = text;
    }
    const char *site = kept != NULL ? PyUnicode_AsUTF8AndSize(kept, NULL) : NULL;
    Py_XDECREF(text);
    return site;
}

static const char *
site_of(PyObject *frame)
{
    PyObject *number = tsi_py_attribute(frame, &f_lasti);
    if (number == NULL) {
        return NULL;
    }
    const long instruction = PyLong_AsLong(number);
    Py_DECREF(number);
    PyObject *code = (PyObject *)PyFrame_GetCode((PyFrameObject *)frame);
    const uint64_t hash = tsi_hash_add(0, (uintptr_t)code) + (uint64_t)instruction / 2;
    struct recent *recent = &recents[hash % RECENT_COUNT];
    const bool is_known =
        recent->code == code && recent->instruction == instruction && recent->site != NULL;
    const char *site = is_known ? recent->site : keep_text(text_of(frame));
    PyObject *before = recent->code;
    *recent = (struct recent){code, instruction, site};
    Py_XDECREF(before);
    return site;
}

const char *
tsi_py_site(void)
{
    if (given_site != NULL) {
        return given_site;
    }
    PyObject *frame = package != NULL ? find_frame() : NULL;
    const char *site = frame != NULL ? site_of(frame) : NULL;
    Py_XDECREF(frame);
    PyErr_Clear();
    return site != NULL ? site : "Python";
}

PyObject *
tsi_py_site_call(PyObject *, PyObject *args)
{
    PyObject *text;
    PyObject *function;
    if (!PyArg_ParseTuple(args, "UO", &text, &function)) {
        return NULL;
    }
    const char *outer = given_site;
    given_site = keep_text(Py_NewRef(text));
    PyObject *result = given_site != NULL ? PyObject_CallNoArgs(function) : NULL;
    given_site = outer;
    return result;
}

int
tsi_py_site_init(PyObject *folder)
{
    texts = texts != NULL ? texts : PyDict_New();
    package = Py_NewRef(folder);
    return texts != NULL ? 0 : -1;
}
