// SPDX-License-Identifier: Apache-2.0
//
// To iterate in a given order the library builds a table, and it crashes if a read fails while it
// does. So names are taken as they are stored, and sorted here. For names that are kept in the
// object's header it always builds a table; a search for a name that is not there reads them first.

#include "engine/storage/hdf5/hdf5_names.h"

#include <stdlib.h>
#include <string.h>

#define UNLIKELY_NAME "\x7f"

static herr_t
add(struct tsi_hdf5_names *names, struct tsi_hdf5_name name)
{
    name.text = tsi_arena_strdup(&names->arena, name.text);
    names->lacks_memory = name.text == NULL || !tsi_vec_push(&names->list, name);
    return names->lacks_memory;
}

static herr_t
add_link(hid_t, const char *name, const struct tsi_hdf5_link *link, void *names)
{
    return add(names, (struct tsi_hdf5_name){name, link->has_order ? link->order : -1,
                                             link->type == H5L_TYPE_HARD ? link->address : 0});
}

static herr_t
add_attribute(hid_t, const char *name, const H5A_info_t *info, void *names)
{
    return add(names,
               (struct tsi_hdf5_name){name, info->corder_valid ? (int64_t)info->corder : -1, 0});
}

static int
compare(const void *first, const void *second)
{
    const struct tsi_hdf5_name *a = first;
    const struct tsi_hdf5_name *b = second;
    return a->order != b->order ? (a->order > b->order) - (a->order < b->order)
                                : strcmp(a->text, b->text);
}

static tess_status
finish(struct tsi_hdf5_names *names, bool is_read, struct tsi_error *error)
{
    if (!is_read || names->lacks_memory) {
        return is_read ? tsi_entry_no_memory(error) : tsi_hdf5_fail(error);
    }
    if (names->list.count > 0) {
        qsort(names->list.items, names->list.count, sizeof *names->list.items, compare);
    }
    return TESS_OK;
}

tess_status
tsi_hdf5_names_of_links(hid_t group, struct tsi_hdf5_names *names, struct tsi_error *error)
{
    return finish(names,
                  tsi_hdf5.H5Lexists(group, UNLIKELY_NAME, H5P_DEFAULT) >= 0 &&
                      tsi_hdf5_each_link(group, add_link, names) >= 0,
                  error);
}

tess_status
tsi_hdf5_names_of_attributes(hid_t object, struct tsi_hdf5_names *names, struct tsi_error *error)
{
    return finish(names,
                  tsi_hdf5.H5Aexists(object, UNLIKELY_NAME) >= 0 &&
                      tsi_hdf5.H5Aiterate2(object, H5_INDEX_NAME, H5_ITER_NATIVE, NULL,
                                           add_attribute, names) >= 0,
                  error);
}

void
tsi_hdf5_names_fini(struct tsi_hdf5_names *names)
{
    tsi_arena_fini(&names->arena);
    tsi_vec_fini(&names->list);
}
