// SPDX-License-Identifier: Apache-2.0
//
// The public calls on the headers of many files (engine/storage/netcdf/headers.h).

#include <inttypes.h>

#include "engine/base/checksum.h"
#include "engine/base/saturate.h"
#include "engine/ops/io/each_file.h"
#include "engine/ops/io/join_files.h"
#include "engine/ops/io/store.h"
#include "engine/storage/dataset.h"
#include "engine/storage/netcdf/headers.h"
#include "engine/storage/netcdf/joined_read.h"

struct opening {
    tess_files *files;
    const char *const *paths;
};

static tess_status
open_file(void *context, int64_t index, struct tsi_error *error)
{
    const struct opening *opening = context;
    if (opening->paths[index] == NULL) {
        return tsi_error_set(error, TESS_EINVAL, "a path is NULL");
    }
    return tsi_headers_add(opening->files, index, opening->paths[index]) == TESS_OK
               ? TESS_OK
               : tsi_entry_no_memory(error);
}

static tess_files *
open_files(struct tsi_builder *builder, const char *const *paths, int64_t count, const char *group)
{
    if (paths == NULL || count < 1 || count > INT32_MAX) {
        tsi_builder_fail(builder, NULL, TESS_EINVAL, "there are no files");
        return NULL;
    }
    struct opening opening = {tsi_headers_new(count), paths};
    struct tsi_error error;
    tess_status status = opening.files != NULL
                             ? tsi_dataset_name(opening.files->group, group, &error)
                             : tsi_entry_no_memory(&error);
    status = status == TESS_OK ? tsi_each_file(builder->session, count, open_file, &opening, &error)
                               : status;
    if (status != TESS_OK) {
        tsi_builder_fail(builder, NULL, status, "%s", error.text);
        tsi_headers_free(opening.files);
        return NULL;
    }
    return opening.files;
}

tess_status(tess_files_open)(tess_session *session, const char *const *paths, int64_t count,
                             const char *group, tess_files **files)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin_in(&builder, session, "files_open");
    if (files != NULL) {
        *files = ok ? open_files(&builder, paths, count, group) : NULL;
    } else {
        tsi_builder_fail(&builder, NULL, TESS_EINVAL, "the output pointer for the files is NULL");
    }
    return tsi_builder_end_all(&builder, NULL, 0);
}

void
tess_files_close(tess_files *files)
{
    tsi_headers_free(files);
}

const tess_entry *
tess_files_entry(const tess_files *files, int64_t index, const char *name)
{
    if (files == NULL || index < 0 || index >= files->count) {
        return NULL;
    }
    const struct tsi_headers_file *file = &files->files[index];
    const struct tsi_headers_member *member = name != NULL ? tsi_headers_find(file, name) : NULL;
    return (const tess_entry *)(name == NULL ? file->group : member != NULL ? member->entry : NULL);
}

uint64_t
tess_files_codecs(const tess_entry *told)
{
    const struct tsi_entry *entry = (const struct tsi_entry *)told;
    if (entry == NULL) {
        return 0;
    }
    int kinds[TSI_CODECS_MAX + 2] = {entry->file.is_big_endian, entry->layout.is_for_library};
    for (int i = 0; i < entry->layout.codecs.count; i++) {
        kinds[i + 2] = 1 + (int)entry->layout.codecs.codec[i].kind;
    }
    return tsi_checksum(kinds, sizeof kinds);
}

// One file of a part.
struct choice {
    const struct tsi_entry *entry;
    struct tsi_joined_piece piece;
    unsigned char *out; // where tess_files_read() puts it
};

struct selection {
    tess_files_part part;
    char name[TSI_PATH_MAX]; // from the root
    struct choice *choices;
};

static void
choose(struct tsi_builder *builder, const tess_files *files, const tess_files_part *part,
       int64_t place, struct choice *choice)
{
    const int64_t index = part->indices != NULL ? part->indices[place] : place;
    const struct tsi_headers_member *member =
        index >= 0 && index < files->count ? tsi_headers_find(&files->files[index], part->name)
                                           : NULL;
    if (member == NULL || member->entry->told.is_group) {
        tsi_builder_fail(builder, NULL, TESS_EINVAL, "file %" PRId64 " has no variable '%s'", index,
                         part->name);
    } else if (member->entry->told.refusal != NULL) {
        tsi_builder_fail(builder, NULL, TESS_EFORMAT, "%s, %s: %s", files->files[index].path,
                         part->name, member->entry->told.refusal);
    } else {
        choice->entry = member->entry;
        choice->piece = tsi_headers_piece(&files->files[index], member);
        choice->piece.count = part->repeats != NULL ? part->repeats[place] : 0;
        choice->piece.member_count = part->accepts_writes ? -1 : choice->piece.member_count;
    }
}

// Fills `selection`, which is all zero before. Returns false after a failure.
static bool
select_files(struct tsi_builder *builder, const tess_files *files, const tess_files_part *given,
             struct selection *selection)
{
    tess_files_part *part = &selection->part;
    struct tsi_error error;
    if (tsi_store_options(part, sizeof *part, given, &error) != TESS_OK) {
        tsi_builder_fail(builder, NULL, error.status, "%s", error.text);
        return false;
    }
    part->count = part->indices != NULL || files == NULL ? part->count : files->count;
    if (files == NULL || part->name == NULL || part->count < 1 || part->count > INT32_MAX ||
        tsi_disk_join(selection->name, files->group, part->name, NULL) != TESS_OK) {
        tsi_builder_fail(builder, NULL, TESS_EINVAL, "there are no files, or no valid name");
        return false;
    }
    selection->choices = tsi_builder_alloc(builder, part->count, sizeof *selection->choices);
    for (int64_t i = 0; i < part->count && builder->failed == NULL; i++) {
        choose(builder, files, part, i, &selection->choices[i]);
    }
    return builder->failed == NULL;
}

tess_array *(tess_files_array)(tess_session *session, const tess_files *files,
                               const tess_files_part *part, tess_chunks chunks)
{
    struct tsi_builder builder;
    struct selection selection = {0};
    if (!tsi_builder_begin_in(&builder, session, "open") ||
        !select_files(&builder, files, part, &selection)) {
        return tsi_builder_end(&builder, NULL);
    }
    struct tsi_join_files join = {&builder, chunks,
                                  .joining.joined = {.axis = selection.part.axis,
                                                     .has_new_axis = selection.part.repeats != NULL,
                                                     .name = selection.name}};
    for (int64_t i = 0; i < selection.part.count && builder.failed == NULL; i++) {
        tsi_join_files_add(&join, selection.choices[i].entry, selection.choices[i].piece);
    }
    tess_array *x = tsi_join_files_array(&join);
    tsi_join_files_fini(&join);
    return tsi_builder_end(&builder, x);
}

static size_t
bytes_of(const struct tsi_entry *entry)
{
    size_t bytes = tess_dtype_bytes(entry->told.dtype);
    for (int a = 0; a < entry->told.shape.ndim; a++) {
        bytes = tsi_saturate_multiply(bytes, (size_t)entry->told.shape.size[a]);
    }
    return bytes;
}

static tess_status
read_file(void *context, int64_t index, struct tsi_error *error)
{
    const struct selection *selection = context;
    const struct choice *choice = &selection->choices[index];
    const tess_entry *told = &choice->entry->told;
    if (bytes_of(choice->entry) == 0) {
        return TESS_OK;
    }
    const size_t workspace_bytes = tsi_joined_memory(choice->entry).own_bytes;
    const struct tsi_joined_reader reader = {selection->name,
                                             .workspace = tsi_alloc(workspace_bytes),
                                             .workspace_bytes = workspace_bytes, .error = error};
    const struct tsi_part whole = tsi_part_whole(told->shape.ndim, told->shape.size,
                                                 tess_dtype_bytes(told->dtype), choice->out);
    const tess_status status =
        reader.workspace != NULL
            ? tsi_joined_read_piece(&reader, &choice->piece, choice->entry, &whole)
            : tsi_error_set(error, TESS_ENOMEM, "out of memory");
    tsi_free(reader.workspace);
    return status;
}

static void
read_files(struct tsi_builder *builder, struct selection *selection, unsigned char *out,
           size_t bytes)
{
    const int64_t count = selection->part.count;
    size_t needed = 0;
    for (int64_t i = 0; i < count; i++) {
        selection->choices[i].out = out != NULL && needed < bytes ? out + needed : NULL;
        needed = tsi_saturate_add(needed, bytes_of(selection->choices[i].entry));
    }
    struct tsi_error error;
    if (needed != bytes || (out == NULL && bytes > 0)) {
        tsi_builder_fail(builder, NULL, TESS_EINVAL, "'%s' needs a buffer of %zu bytes",
                         selection->name, needed);
    } else if (tsi_each_file(builder->session, count, read_file, selection, &error) != TESS_OK) {
        tsi_builder_fail(builder, NULL, error.status, "%s", error.text);
    }
}

tess_status(tess_files_read)(tess_session *session, const tess_files *files,
                             const tess_files_part *part, void *out, size_t bytes)
{
    struct tsi_builder builder;
    struct selection selection = {0};
    if (tsi_builder_begin_in(&builder, session, "files_read") &&
        select_files(&builder, files, part, &selection)) {
        read_files(&builder, &selection, out, bytes);
    }
    return tsi_builder_end_all(&builder, NULL, 0);
}
