// SPDX-License-Identifier: Apache-2.0
//
// The entry of an array or a group in a store, as a dict.

#include "python/core/py.h"

#include "engine/storage/entry.h"

static PyObject *
text_of(const char *text)
{
    return text != NULL ? PyUnicode_DecodeFSDefault(text) : Py_NewRef(Py_None);
}

// A tuple of the sizes, or else of the texts.
static PyObject *
tuple_of(const int64_t *sizes, const char *const *texts, int64_t count)
{
    PyObject *tuple = PyTuple_New(count);
    for (int64_t i = 0; i < count && tuple != NULL; i++) {
        PyObject *item =
            texts != NULL ? text_of(texts[i]) : PyLong_FromLongLong(sizes != NULL ? sizes[i] : 0);
        if (item == NULL || PyTuple_SetItem(tuple, i, item) != 0) {
            Py_CLEAR(tuple);
        }
    }
    return tuple;
}

// For each axis, the sizes of tess_entry_edges() as bytes.
static PyObject *
edges_of(const tess_entry *entry)
{
    PyObject *tuple = PyTuple_New(entry->shape.ndim);
    for (int a = 0; a < entry->shape.ndim && tuple != NULL; a++) {
        const int64_t count = tess_entry_edges(entry, a, NULL, 0);
        PyObject *item = PyBytes_FromStringAndSize(NULL, count * (Py_ssize_t)sizeof(int64_t));
        if (item == NULL || PyTuple_SetItem(tuple, a, item) != 0) {
            Py_CLEAR(tuple);
        } else {
            tess_entry_edges(entry, a, (int64_t *)(void *)PyBytes_AsString(item), count);
        }
    }
    return tuple;
}

PyObject *
tsi_py_store_entry(const tess_entry *entry)
{
    // clang-format off
    return Py_BuildValue("{ss ss sN sN sN sz sN sN sN sN sN sI sy# ss sN si sN sN sN ss sN sN sN}",
        "format", entry->format,
        "attributes", entry->attributes,
        "is_group", PyBool_FromLong(entry->is_group),
        "members", tuple_of(NULL, entry->members, entry->member_count),
        "refusal", text_of(entry->refusal),
        "dtype", entry->dtype != TESS_NONE ? tess_dtype_name(entry->dtype) : NULL,
        "time_type", text_of(entry->time_type),
        "shape", tuple_of(entry->shape.size, NULL, entry->shape.ndim),
        "chunks", tuple_of(entry->chunks.size, NULL, entry->chunks.ndim),
        "shards", tuple_of(entry->shards.size, NULL, entry->shards.ndim),
        "dimensions", tuple_of(NULL, entry->dimensions, entry->shape.ndim),
        "unlimited", entry->unlimited,
        "fill_value", entry->fill_value, (Py_ssize_t)tess_dtype_bytes(entry->dtype),
        "attribute_dtypes", entry->attribute_dtypes,
        "ordered_members", tuple_of(NULL, entry->ordered_members, entry->member_count),
        "deflate_level", entry->deflate_level,
        "has_shuffle", PyBool_FromLong(entry->has_shuffle),
        "has_fletcher32", PyBool_FromLong(entry->has_fletcher32),
        "is_unsupported", PyBool_FromLong(entry->is_unsupported),
        "encoding", entry->encoding,
        "has_netcdf_fill", PyBool_FromLong(((const struct tsi_entry *)entry)->has_netcdf_fill),
        "edges", edges_of(entry),
        "unfinished", text_of(tess_entry_unfinished(entry)));
    // clang-format on
}
