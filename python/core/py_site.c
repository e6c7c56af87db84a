// SPDX-License-Identifier: Apache-2.0
//
// Where the user's program calls the package: the innermost frame whose file belongs neither to the
// package nor to another installed library, or else the innermost one outside of the package. The
// C library keeps the text by its address, so each text is kept once, in a dict that never
// shrinks; a program has as many as it has lines that make arrays.

#include "engine/base/hash.h"
#include "python/core/py.h"

static PyObject *texts;   // text → the same text
static PyObject *package; // the folder of the package, from this module's file
static PyObject *owners;  // the name of a file → its `enum owner`

enum owner { PROGRAM, LIBRARY, PACKAGE };

// A frame that has no program among so many callers counts as the program's.
constexpr int LIBRARY_FRAMES_MAX = 64;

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

// A new reference to the owner of a file, or NULL with an exception.
static PyObject *
find_owner(PyObject *name)
{
    if (PyUnicode_Tailmatch(name, package, 0, PY_SSIZE_T_MAX, -1) == 1) {
        return PyLong_FromLong(PACKAGE);
    }
    PyObject *answer =
        tsi_py_call_back("tessera._util.libraries", "is_library_file", PyTuple_Pack(1, name));
    PyObject *owner =
        answer != nullptr ? PyLong_FromLong(answer == Py_True ? LIBRARY : PROGRAM) : nullptr;
    Py_XDECREF(answer);
    return owner;
}

static enum owner
owner_of(PyObject *frame)
{
    PyObject *code = (PyObject *)PyFrame_GetCode((PyFrameObject *)frame);
    PyObject *name = tsi_py_attribute(code, &co_filename);
    PyObject *owner = name != nullptr ? Py_XNewRef(PyDict_GetItemWithError(owners, name)) : nullptr;
    if (owner == nullptr && !PyErr_Occurred() && (owner = find_owner(name)) != nullptr) {
        (void)PyDict_SetItem(owners, name, owner);
    }
    const enum owner found = owner != nullptr ? (enum owner)PyLong_AsLong(owner) : PROGRAM;
    Py_XDECREF(owner);
    Py_XDECREF(name);
    Py_DECREF(code);
    return found;
}

// A new reference to the frame of the user's call, or NULL.
static PyObject *
find_frame(void)
{
    PyObject *frame = Py_XNewRef((PyObject *)PyEval_GetFrame());
    PyObject *innermost = nullptr; // of the libraries
    for (int count = 0; frame != nullptr && frame != Py_None && count < LIBRARY_FRAMES_MAX;) {
        const enum owner owner = owner_of(frame);
        if (owner == PROGRAM) {
            Py_XDECREF(innermost);
            return frame;
        }
        if (owner == LIBRARY && count++ == 0) {
            innermost = Py_NewRef(frame);
        }
        PyObject *back = tsi_py_attribute(frame, &f_back);
        Py_DECREF(frame);
        frame = back;
    }
    Py_XDECREF(frame);
    return innermost;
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
    PyObject *frame = owners != nullptr ? find_frame() : nullptr;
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
    owners = owners != nullptr ? owners : PyDict_New();
    package = Py_NewRef(folder);
    return texts != nullptr && owners != nullptr ? 0 : -1;
}
