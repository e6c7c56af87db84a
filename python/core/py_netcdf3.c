// SPDX-License-Identifier: Apache-2.0
//
// The header of a NetCDF-3 file that only Python can read, as tuples. The library does not export
// its parser, so this module has a copy of that object file.

#include "engine/storage/netcdf/netcdf3_header.h"
#include "python/core/py.h"

// Leaves the exception of the file object set.
static tess_status
read_file(void *file, size_t offset, size_t *bytes, void *out, struct tsi_error *error)
{
    PyObject *data =
        PyObject_CallMethod(file, "read", "nn", (Py_ssize_t)offset, (Py_ssize_t)*bytes);
    char *chars = NULL;
    Py_ssize_t count = 0;
    const bool is_read = data != NULL && PyBytes_AsStringAndSize(data, &chars, &count) == 0;
    if (is_read) {
        *bytes = (size_t)count < *bytes ? (size_t)count : *bytes;
        memcpy(out, chars, *bytes);
    }
    Py_XDECREF(data);
    return is_read ? TESS_OK : tsi_error_set(error, TESS_EIO, "the file cannot be read");
}

static PyObject *
text_of(struct tsi_netcdf3_name name)
{
    return PyUnicode_DecodeUTF8(name.chars, (Py_ssize_t)name.bytes, "replace");
}

static const char *
dtype_of(tess_dtype dtype)
{
    return dtype != TESS_NONE ? tess_dtype_name(dtype) : "S1";
}

typedef PyObject *describe_item(const struct tsi_netcdf3_header *header, size_t index);

static PyObject *
tuple_of(const struct tsi_netcdf3_header *header, struct tsi_netcdf3_items items,
         describe_item *describe)
{
    PyObject *tuple = PyTuple_New((Py_ssize_t)items.count);
    for (size_t i = 0; i < items.count && tuple != NULL; i++) {
        PyObject *item = describe(header, items.first + i);
        if (item == NULL || PyTuple_SetItem(tuple, (Py_ssize_t)i, item) != 0) {
            Py_CLEAR(tuple);
        }
    }
    return tuple;
}

static PyObject *
describe_attribute(const struct tsi_netcdf3_header *header, size_t index)
{
    const struct tsi_netcdf3_attribute *one = &header->attributes.items[index];
    const size_t bytes = one->count * (one->dtype != TESS_NONE ? tess_dtype_bytes(one->dtype) : 1);
    return Py_BuildValue("Nsy#", text_of(one->name), dtype_of(one->dtype),
                         header->bytes.items + one->at, (Py_ssize_t)bytes);
}

static PyObject *
describe_axis(const struct tsi_netcdf3_header *header, size_t index)
{
    const struct tsi_netcdf3_dimension *one = &header->dimensions.items[header->axes.items[index]];
    return Py_BuildValue("NL", text_of(one->name), (long long)one->size);
}

static PyObject *
describe_variable(const struct tsi_netcdf3_header *header, size_t index)
{
    const struct tsi_netcdf3_variable *one = &header->variables.items[index];
    return Py_BuildValue("NsNNL", text_of(one->name), dtype_of(one->dtype),
                         tuple_of(header, one->axes, describe_axis),
                         tuple_of(header, one->attributes, describe_attribute),
                         (long long)one->offset);
}

// Not every file object can tell its size, so only a streamed file is asked for it.
static PyObject *
describe_header(const struct tsi_netcdf3_header *header, PyObject *file)
{
    const bool needs_size = header->is_streamed && header->record_stride > 0;
    PyObject *size = needs_size ? PyObject_CallMethod(file, "size", NULL) : NULL;
    const int64_t file_bytes = size != NULL ? PyLong_AsLongLong(size) : 0;
    Py_XDECREF(size);
    if (PyErr_Occurred() != NULL) {
        return NULL;
    }
    const struct tsi_netcdf3_items variables = {0, header->variables.count};
    return Py_BuildValue("NNKLn", tuple_of(header, header->own_attributes, describe_attribute),
                         tuple_of(header, variables, describe_variable),
                         (unsigned long long)tsi_netcdf3_header_records(header, file_bytes),
                         (long long)header->record_stride, (Py_ssize_t)header->at);
}

static PyObject *
netcdf3_header(PyObject *, PyObject *file)
{
    const struct tsi_netcdf3_source source = {read_file, file, SIZE_MAX};
    struct tsi_netcdf3_header header = {0};
    PyObject *made = NULL;
    const tess_status status = tsi_netcdf3_header_parse(&header, &source, NULL);
    if (status == TESS_OK) {
        made = describe_header(&header, file);
    } else if (status == TESS_EFORMAT) {
        PyErr_Format(PyExc_ValueError, "the NetCDF header is damaged near byte %zu", header.at);
    } else if (status == TESS_ENOMEM) {
        PyErr_NoMemory();
    }
    tsi_netcdf3_header_fini(&header);
    return made;
}

PyMethodDef tsi_py_netcdf3_methods[] = {
    {"netcdf3_header", netcdf3_header, METH_O,
     "netcdf3_header(file, /)\n--\n\n"
     "Parses the header of a file that has read(offset, count) and size(). Returns its attributes, "
     "its variables, the number and the stride of its records, and the size of the header. An "
     "attribute is (name, dtype, big-endian bytes), a variable is (name, dtype, axes, attributes, "
     "offset), and an axis is (name, size), where 0 means unlimited."},
    {NULL, NULL, 0, NULL},
};
