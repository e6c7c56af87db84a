// SPDX-License-Identifier: Apache-2.0
//
// The commands that change nothing.

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/text.h"
#include "engine/shell/shell.h"
#include "engine/storage/dataset.h"
#include "engine/storage/zarr/zarr_record.h"

static void
print_sizes(const char *title, const tess_shape *shape)
{
    char text[TSI_SHAPE_TEXT_MAX];
    if (shape->ndim > 0) {
        printf("  %s %s", title, tsi_text_shape(text, shape->ndim, shape->size));
    }
}

static void
print_type(const tess_entry *entry)
{
    static const char *const kinds[] = {"string", "bytes", "char"};
    const tess_strings *form = &((const struct tsi_entry *)entry)->string_type.form;
    if (!tess_entry_has_strings(entry)) {
        printf("%s", entry->time_type != NULL ? entry->time_type : tess_dtype_name(entry->dtype));
    } else if (form->width > 0 && form->kind != TESS_STRINGS_CHARACTERS) {
        printf("%s[%" PRId64 "]", kinds[form->kind], form->width);
    } else {
        printf("%s", kinds[form->kind]);
    }
}

static void
print_array(const tess_entry *entry)
{
    print_type(entry);
    printf(" (");
    for (int a = 0; a < entry->shape.ndim; a++) {
        const char *dimension = entry->dimensions[a];
        printf("%s%s%s%" PRId64, a > 0 ? ", " : "", dimension != NULL ? dimension : "",
               dimension != NULL ? "=" : "", entry->shape.size[a]);
    }
    printf(")");
    print_sizes("chunks", &entry->chunks);
    print_sizes("shards", &entry->shards);
    if (((const struct tsi_entry *)entry)->layout.is_rectilinear) {
        printf(" at most (rectilinear)");
    }
}

tess_status
tsi_shell_list(struct tsi_shell *shell, const char *name, const tess_entry *entry)
{
    printf("/%s  ", name);
    const bool is_text = tess_entry_has_strings(entry) && entry->is_unsupported;
    if (entry->refusal != NULL && !is_text) {
        printf("cannot be read: %s", entry->refusal);
    } else if (entry->is_group) {
        printf("group of %s", entry->format);
    } else {
        print_array(entry);
    }
    printf("\n");
    if (shell->shows_attributes && strcmp(entry->attributes, "{}") != 0) {
        printf("%s\n", entry->attributes);
    }
    return TESS_OK;
}

static tess_status
check_strings(struct tsi_shell *shell, const char *name)
{
    tess_strings *strings = NULL;
    const tess_status status =
        (tess_dataset_strings)(shell->session, shell->source, name, &strings);
    int64_t count = 0;
    for (int64_t i = 0; i < tess_strings_count(strings); i++) {
        count += strings->lengths[i] > 0;
    }
    if (status == TESS_OK) {
        printf("/%s  %" PRId64 " strings read, %" PRId64 " not empty\n", name,
               tess_strings_count(strings), count);
    }
    tess_strings_free(strings);
    return status;
}

tess_status
tsi_shell_check(struct tsi_shell *shell, const char *name, const tess_entry *entry)
{
    if (entry->is_group) {
        return TESS_OK;
    }
    if (tess_entry_has_strings(entry)) {
        return check_strings(shell, name);
    }
    int64_t count = 0;
    tess_array *x = (tess_dataset_array)(shell->session, shell->source, name, (tess_chunks){0});
    const tess_status status =
        (tess_compute)((tess_count_nonzero)(x, TESS_AXES_ALL), &count, sizeof count);
    if (status == TESS_OK) {
        printf("/%s  %" PRId64 " elements read, %" PRId64 " not zero\n", name, tess_array_count(x),
               count);
    }
    return status;
}

static bool
is_member(const tess_entry *group, const char *name)
{
    bool is = false;
    for (int64_t i = 0; i < group->member_count && !is; i++) {
        is = strcmp(group->members[i], name) == 0;
    }
    return is;
}

const char *
tsi_shell_unfinished_member(const struct tsi_shell *shell, const char *name,
                            const tess_entry *group, struct tsi_arena *arena)
{
    struct tsi_objects objects = {.location = &shell->source->location, .prefix = ""};
    struct tsi_names folders = {.arena = arena};
    const char *warning = NULL;
    const bool is_listed = strncmp(group->format, "zarr", strlen("zarr")) == 0 &&
                           tsi_objects_can_list(&objects) &&
                           tsi_objects_open(&objects, NULL) == TESS_OK &&
                           tsi_objects_list(&objects, name, &folders, NULL) == TESS_OK;
    for (size_t i = 0; is_listed && warning == NULL && i < folders.list.count; i++) {
        char path[TSI_PATH_MAX];
        if (!is_member(group, folders.list.items[i]) &&
            tsi_disk_join(path, name, folders.list.items[i], NULL) == TESS_OK) {
            warning = tsi_zarr_record_describe(&objects, path, arena);
        }
    }
    tsi_objects_close(&objects);
    tsi_vec_fini(&folders.list);
    return warning;
}
