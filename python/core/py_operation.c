// SPDX-License-Identifier: Apache-2.0
//
// Element-wise operations and reductions, by the C library's tables: a row there is an operation
// here, and the Python part makes a function for each name that it finds in ELEMENTWISE and
// REDUCTIONS.

#include "python/core/py_operation.h"

#include "engine/base/op.h"

typedef tess_array *map_one(tess_array *x);
typedef tess_array *map_two(tess_array *x, tess_array *y);
typedef tess_array *map_three(tess_array *x, tess_array *y, tess_array *z);
typedef tess_array *fold(tess_array *x, tess_axes axes);
typedef tess_array *fold_with_ddof(tess_array *x, tess_axes axes, double ddof);

struct operation {
    const char *name;
    int arity;
    union {
        map_one *of_1;
        map_two *of_2;
        map_three *of_3;
    } call;
};

static const struct operation operations[] = {
#define TSI_OP(NAME, name, arity, compute, result, flops)                                          \
    {#name, arity, {.of_##arity = tess_##name}},
#include "engine/base/ops.def"
#undef TSI_OP
};

enum { OPERATION_COUNT = sizeof operations / sizeof operations[0] };

struct reduction {
    const char *name;
    fold *call;
    fold_with_ddof *call_with_ddof;
};

static const struct reduction reductions[] = {
    {"sum", tess_sum, NULL},
    {"prod", tess_prod, NULL},
    {"mean", tess_mean, NULL},
    {"var", NULL, tess_var},
    {"std", NULL, tess_std},
    {"min", tess_min, NULL},
    {"max", tess_max, NULL},
    {"any", tess_any, NULL},
    {"all", tess_all, NULL},
    {"argmin", tess_argmin, NULL},
    {"argmax", tess_argmax, NULL},
    {"nansum", tess_nansum, NULL},
    {"nanprod", tess_nanprod, NULL},
    {"nanmean", tess_nanmean, NULL},
    {"nanvar", NULL, tess_nanvar},
    {"nanstd", NULL, tess_nanstd},
    {"nanmin", tess_nanmin, NULL},
    {"nanmax", tess_nanmax, NULL},
    {"nanargmin", tess_nanargmin, NULL},
    {"nanargmax", tess_nanargmax, NULL},
    {"count_nonzero", tess_count_nonzero, NULL},
    {"ptp", tess_ptp, NULL},
};

enum { REDUCTION_COUNT = sizeof reductions / sizeof reductions[0] };

int
tsi_py_operation_arity(int row)
{
    return operations[row].arity;
}

int
tsi_py_operation_find(const char *name)
{
    int row = OPERATION_COUNT - 1;
    while (row >= 0 && strcmp(operations[row].name, name) != 0) {
        row--;
    }
    return row;
}

int
tsi_py_reduction_find(const char *name)
{
    int row = REDUCTION_COUNT - 1;
    while (row >= 0 && strcmp(reductions[row].name, name) != 0) {
        row--;
    }
    return row;
}

bool
tsi_py_operand_read(PyObject *object, struct tsi_py_operand *operand)
{
    if (PyObject_TypeCheck(object, tsi_py_array_type)) {
        operand->kind = TSI_PY_ARRAY;
        return tsi_py_handle(object, &operand->array) != 0;
    }
    if (PyFloat_Check(object)) {
        *operand = (struct tsi_py_operand){.kind = TSI_PY_REAL, .real = PyFloat_AsDouble(object)};
        return true;
    }
    if (PyComplex_Check(object)) {
        *operand = (struct tsi_py_operand){.kind = TSI_PY_COMPLEX,
                                           .real = PyComplex_RealAsDouble(object),
                                           .imaginary = PyComplex_ImagAsDouble(object)};
        return true;
    }
    if (!PyLong_Check(object)) {
        PyErr_Format(PyExc_TypeError,
                     "%R is not a valid operand: it is neither an array nor a number", object);
        return false;
    }
    int overflow = 0;
    operand->kind = TSI_PY_WHOLE;
    operand->dtype = PyBool_Check(object) ? TESS_BOOL : TESS_NONE;
    operand->whole = PyLong_AsLongLongAndOverflow(object, &overflow);
    if (overflow != 0) {
        PyErr_Format(PyExc_OverflowError, "the integer %S does not fit int64", object);
    }
    return PyErr_Occurred() == NULL;
}

static tess_array *
complex_of(tess_session *session, double real, double imaginary)
{
    tess_array *parts[] = {(tess_scalar)(session, real), (tess_scalar)(session, imaginary)};
    tess_array *made = (tess_complex)(parts[0], parts[1]);
    tess_array_free(parts[0]);
    tess_array_free(parts[1]);
    return made;
}

tess_array *
tsi_py_operand_array(const struct tsi_py_operand *operand, tess_session *session)
{
    switch (operand->kind) {
    case TSI_PY_ARRAY:
        return tsi_py_joined(operand->array);
    case TSI_PY_REAL:
        return operand->dtype == TESS_NONE
                   ? (tess_scalar)(session, operand->real)
                   : (tess_full)(session, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, operand->dtype,
                                 operand->real);
    case TSI_PY_COMPLEX:
        return complex_of(session, operand->real, operand->imaginary);
    case TSI_PY_WHOLE:
        break;
    }
    return operand->dtype == TESS_NONE
               ? (tess_scalar_int)(session, operand->whole)
               : (tess_full_int)(session, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, operand->dtype,
                                 operand->whole);
}

// Lets go of the GIL if there is a selection among the arrays, which the next call may count.
static PyThreadState *
leave_python(tess_array *const *arrays, int count)
{
    for (int i = 0; i < count; i++) {
        if (!tess_array_is_settled(arrays[i])) {
            return PyEval_SaveThread();
        }
    }
    return NULL;
}

static void
return_to_python(PyThreadState *state)
{
    if (state != NULL) {
        PyEval_RestoreThread(state);
    }
}

static bool
is_complex(const tess_array *x)
{
    return tess_array_dtype(x) == TESS_C64 || tess_array_dtype(x) == TESS_C128;
}

// The library multiplies or divides each part of `z` by a real operand. NumPy first converts that
// operand to complex, so a part that is not finite makes the other one NaN, and zeros have other
// signs. The quotient keeps its division, which is more accurate than NumPy's reciprocal.
static tess_array *
scale_like_numpy(tess_session *session, int row, tess_array *z, tess_array *real, tess_dtype dtype)
{
    tess_scope_begin(session);
    tess_array *made = NULL;
    if (row == TSI_OP_MULTIPLY) {
        made = (tess_multiply)(z, (tess_cast)(real, dtype));
    } else {
        const tess_dtype part = dtype == TESS_C64 ? TESS_F32 : TESS_F64;
        tess_array *zero = (tess_scalar)(session, 0);
        tess_array *divisor = (tess_add)((tess_cast)(real, part), zero);
        tess_array *slope = (tess_negative)((tess_copysign)(zero, divisor));
        tess_array *one = (tess_complex)((tess_scalar)(session, 1), slope);
        made = (tess_divide)((tess_multiply)(z, one), divisor);
    }
    tess_scope_keep(made);
    tess_scope_end(session);
    return made;
}

static tess_array *
apply_to_two(tess_session *session, int row, tess_array *x, tess_array *y)
{
    tess_array *made = operations[row].call.of_2(x, y);
    const bool is_scaled = (row == TSI_OP_MULTIPLY && is_complex(x) != is_complex(y)) ||
                           (row == TSI_OP_DIVIDE && is_complex(x) && !is_complex(y));
    if (!is_scaled || !is_complex(made)) {
        return made;
    }
    const tess_dtype dtype = tess_array_dtype(made);
    tess_array_free(made);
    return is_complex(x) ? scale_like_numpy(session, row, x, y, dtype)
                         : scale_like_numpy(session, row, y, x, dtype);
}

tess_array *
tsi_py_operation_apply(int row, const struct tsi_py_operand *operands, tess_session *session)
{
    const struct operation *operation = &operations[row];
    tess_array *array[TSI_PY_OPERANDS_MAX] = {NULL};
    tess_array *made = NULL;
    for (int i = 0; i < operation->arity; i++) {
        array[i] = tsi_py_operand_array(&operands[i], session);
    }
    PyThreadState *state = leave_python(array, operation->arity);
    switch (operation->arity) {
    case 1:
        made = operation->call.of_1(array[0]);
        break;
    case 2:
        made = apply_to_two(session, row, array[0], array[1]);
        break;
    default:
        made = operation->call.of_3(array[0], array[1], array[2]);
        break;
    }
    return_to_python(state);
    for (int i = 0; i < operation->arity; i++) {
        if (operands[i].kind != TSI_PY_ARRAY) {
            tess_array_free(array[i]);
        }
    }
    return made;
}

static PyObject *
map(PyObject *, PyObject *const *args, Py_ssize_t count)
{
    struct tsi_py_operand operands[TSI_PY_OPERANDS_MAX];
    struct tsi_py_array *arrays[TSI_PY_OPERANDS_MAX];
    int array_count = 0;
    const long index = count > 0 ? PyLong_AsLong(args[0]) : -1;
    if (index < 0 || index >= OPERATION_COUNT || count != operations[index].arity + 1) {
        PyErr_SetString(PyExc_TypeError, "map: no such operation, or another number of operands");
        return NULL;
    }
    if (tsi_py_needs_dispatch(args + 1, count - 1)) {
        return tsi_py_dispatch("elementwise", operations[index].name, args + 1, count - 1);
    }
    for (int i = 0; i < operations[index].arity; i++) {
        if (!tsi_py_operand_read(args[i + 1], &operands[i])) {
            return NULL;
        }
        if (operands[i].kind == TSI_PY_ARRAY) {
            arrays[array_count++] = operands[i].array;
        }
    }
    if (array_count == 0) {
        PyErr_Format(PyExc_TypeError, "%s: no operand is an array", operations[index].name);
        return NULL;
    }
    struct tsi_py_session *home = tsi_py_join_unsettled(arrays, array_count);
    return home != NULL
               ? tsi_py_made(home, tsi_py_operation_apply((int)index, operands, home->session))
               : NULL;
}

// The set of axes that None, or a tuple of axes, stands for.
static int
convert_axes(PyObject *object, void *axes)
{
    tess_axes *result = axes;
    *result = object == Py_None ? TESS_AXES_ALL : TESS_AXES_NONE;
    if (object != Py_None && !PyTuple_Check(object)) {
        PyErr_SetString(PyExc_TypeError, "axes must be None or a tuple");
        return 0;
    }
    for (Py_ssize_t i = 0; object != Py_None && i < PyTuple_Size(object); i++) {
        const long axis = PyLong_AsLong(PyTuple_GetItem(object, i));
        if (axis == -1 && PyErr_Occurred() != NULL) {
            return 0;
        }
        *result |= TESS_AXIS(axis);
    }
    return 1;
}

tess_array *
tsi_py_reduction_apply(int row, tess_array *x, tess_axes axes, double ddof)
{
    const struct reduction *reduction = &reductions[row];
    return reduction->call != NULL ? reduction->call(x, axes)
                                   : reduction->call_with_ddof(x, axes, ddof);
}

static PyObject *
reduce(PyObject *, PyObject *args)
{
    int index = 0;
    struct tsi_py_array *x = NULL;
    tess_axes axes = TESS_AXES_ALL;
    int keepdims = 0;
    double ddof = 0.0;
    if (!PyArg_ParseTuple(args, "iO!O&p|d:reduce", &index, tsi_py_array_type, &x, convert_axes,
                          &axes, &keepdims, &ddof)) {
        return NULL;
    }
    if (index < 0 || index >= REDUCTION_COUNT) {
        PyErr_SetString(PyExc_TypeError, "reduce: no such reduction");
        return NULL;
    }
    if (x->encoded != NULL || x->origin != NULL || x->backing != NULL) {
        return tsi_py_dispatch("reduction", reductions[index].name, &args, 1);
    }
    if (!tsi_py_bare_handle((PyObject *)x, &x)) {
        return NULL;
    }
    struct tsi_py_session *home = tsi_py_join_unsettled(&x, 1);
    if (home == NULL) {
        return NULL;
    }
    axes |= keepdims != 0 ? TESS_KEEPDIMS : 0;
    tess_array *array = tsi_py_joined(x);
    PyThreadState *state = leave_python(&array, 1);
    tess_array *made = tsi_py_reduction_apply(index, array, axes, ddof);
    return_to_python(state);
    return tsi_py_made(home, made);
}

// The names of the tables: a dict of name → (number, operands) or (number, whether it has a ddof).
static int
add_table(PyObject *module, const char *name, const char *const *names, const int *values,
          int count)
{
    PyObject *table = PyDict_New();
    int status = table != NULL ? 0 : -1;
    for (int i = 0; i < count && status == 0; i++) {
        PyObject *row = Py_BuildValue("(ii)", i, values[i]);
        status = row != NULL ? PyDict_SetItemString(table, names[i], row) : -1;
        Py_XDECREF(row);
    }
    if (status == 0) {
        status = PyModule_AddObjectRef(module, name, table);
    }
    Py_XDECREF(table);
    return status;
}

int
tsi_py_operation_init(PyObject *module)
{
    const char *names[OPERATION_COUNT + REDUCTION_COUNT];
    int values[OPERATION_COUNT + REDUCTION_COUNT];
    for (int i = 0; i < OPERATION_COUNT; i++) {
        names[i] = operations[i].name;
        values[i] = operations[i].arity;
    }
    if (add_table(module, "ELEMENTWISE", names, values, OPERATION_COUNT) < 0) {
        return -1;
    }
    for (int i = 0; i < REDUCTION_COUNT; i++) {
        names[i] = reductions[i].name;
        values[i] = reductions[i].call == NULL;
    }
    return add_table(module, "REDUCTIONS", names, values, REDUCTION_COUNT);
}

PyMethodDef tsi_py_operation_methods[] = {
    {"map", (PyCFunction)(void (*)(void))map, METH_FASTCALL,
     "map(operation, /, *operands)\n--\n\nThe operation of that number in ELEMENTWISE."},
    {"reduce", reduce, METH_VARARGS,
     "reduce(reduction, x, axes, keepdims, ddof=0.0, /)\n--\n\n"
     "The reduction of that number in REDUCTIONS."},
    {NULL, NULL, 0, NULL},
};
