// SPDX-License-Identifier: Apache-2.0
//
// Opening a series: its files are found, their times are read, and they are put in order.

#include "engine/ops/time/series.h"

#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/file_name.h"
#include "engine/base/shared_fs.h"
#include "engine/ops/io/each_file.h"
#include "engine/ops/io/store.h"
#include "engine/storage/netcdf/reference.h"

// Ends a read of metadata. Returns `entry`, or frees it and returns NULL if the read has failed.
static tess_entry *
end_read(struct tsi_builder *builder, tess_status status, struct tsi_entry *entry,
         const struct tsi_error *error)
{
    tsi_store_watch(NULL);
    if (status != TESS_OK) {
        tsi_builder_ok(builder, tsi_store_fail(builder->session, status, error));
        tess_entry_free((tess_entry *)entry);
        return NULL;
    }
    return (tess_entry *)entry;
}

void
tsi_series_describe(struct tsi_builder *builder, const struct tsi_series_file *file,
                    const char *name, struct tsi_series_part *part)
{
    struct tsi_entry *entry = NULL;
    struct tsi_error error;
    tsi_store_watch(builder->session);
    tess_status status = tsi_disk_join(part->path, file->dataset->inner, name, &error);
    status =
        status == TESS_OK ? tsi_dataset_describe(file->root, part->path, &entry, &error) : status;
    part->file = file;
    part->entry = end_read(builder, status, entry, &error);
}

void
tsi_series_follow(struct tsi_builder *builder, const struct tsi_series_file *file, const char *name,
                  const char *word, struct tsi_series_part *part)
{
    char from[TSI_PATH_MAX];
    struct tsi_entry *entry = NULL;
    struct tsi_error error;
    tsi_store_watch(builder->session);
    tess_status status = tsi_disk_join(from, file->dataset->inner, name, &error);
    status = status == TESS_OK
                 ? tsi_reference_find(file->root, from, word, part->path, &entry, &error)
                 : status;
    part->file = file;
    part->entry = end_read(builder, status, entry, &error);
}

struct tsi_entry *
tsi_series_inspect(struct tsi_builder *builder, const struct tsi_series_file *file,
                   const char *path)
{
    struct tsi_entry *entry = NULL;
    struct tsi_error error;
    tsi_store_watch(builder->session);
    const tess_status status = tsi_dataset_inspect(file->root, path, &entry, &error);
    return (struct tsi_entry *)end_read(builder, status, entry, &error);
}

// A damaged variable does not keep the others from being read.
static tess_status
add_if_relative(const tess_dataset *dataset, const char *group, const char *name,
                struct tsi_names *relatives, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    struct tsi_entry *entry = NULL;
    tess_status status = tsi_disk_join(path, group, name, error);
    status = status == TESS_OK ? tsi_dataset_describe(dataset, path, &entry, error) : status;
    if (status == TESS_OK && (json_object_get(entry->attributes, "bounds") != NULL ||
                              json_object_get(entry->attributes, "climatology") != NULL ||
                              json_object_get(entry->attributes, "cf_role") != NULL)) {
        status = tsi_names_add(relatives, name, strlen(name), error);
    }
    tess_entry_free((tess_entry *)entry);
    return status == TESS_EFORMAT || status == TESS_EINVAL ? TESS_OK : status;
}

void
tsi_series_list_relatives(struct tsi_builder *builder, const tess_series *series, const char *name,
                          struct tsi_names *relatives)
{
    const tess_dataset *dataset = tess_series_first(series);
    char path[TSI_PATH_MAX];
    snprintf(path, sizeof path, "%s", name);
    tsi_reference_ascend(path);
    struct tsi_entry *group = NULL;
    struct tsi_error error;
    tsi_store_watch(builder->session);
    tess_status status = tsi_dataset_describe(dataset, path, &group, &error);
    for (int64_t i = 0; status == TESS_OK && i < group->told.member_count; i++) {
        status = add_if_relative(dataset, path, group->told.members[i], relatives, &error);
    }
    // A store need not have a document for the group.
    tess_entry_free(end_read(builder, status != TESS_EINVAL ? status : TESS_OK, group, &error));
}

int
tsi_series_axis(const tess_entry *entry, const char *name)
{
    for (int a = 0; a < entry->shape.ndim && name != NULL; a++) {
        if (entry->dimensions[a] != NULL && strcmp(entry->dimensions[a], name) == 0) {
            return a;
        }
    }
    return -1;
}

static tess_status
find_root(struct tsi_series_file *file, struct tsi_error *error)
{
    if (file->dataset->inner[0] == '\0') {
        file->root = file->dataset;
        return TESS_OK;
    }
    file->root = tsi_alloc(sizeof *file->root);
    if (file->root == NULL) {
        return tsi_entry_no_memory(error);
    }
    *file->root = *file->dataset;
    const tess_status status = tsi_dataset_name(file->dataset->inner, file->root->inner, error);
    file->root->inner[0] = '\0';
    return status;
}

static void
read_times(struct tsi_builder *builder, struct tsi_series_file *file, const char *name)
{
    const char *path = file->dataset->path;
    tess_array *times = tess_dataset_array(builder->session, file->dataset, name, TESS_CHUNKS_AUTO);
    if (!tsi_builder_ok(builder, times)) {
        return;
    }
    struct tsi_series_part part;
    tsi_series_describe(builder, file, name, &part);
    file->time = part.entry;
    if (file->time == NULL) {
        return;
    }
    struct tsi_error error;
    if (file->time->shape.ndim != 1 || file->time->dimensions[0] == NULL) {
        tsi_builder_fail(builder, NULL, TESS_ESHAPE, "%s: '%s' must have one named dimension", path,
                         name);
    } else if (tess_entry_attribute_count(file->time, "month_lengths") >= 0) {
        tsi_builder_fail(builder, NULL, TESS_EINVAL,
                         "%s: a calendar with month_lengths is not supported", path);
    } else if (tsi_units_parse(tess_entry_attribute_text(file->time, "units", 0),
                               tess_entry_attribute_text(file->time, "calendar", 0), &file->units,
                               &error) != TESS_OK) {
        tsi_builder_fail(builder, NULL, error.status, "%s: %s", path, error.text);
    }
    const tsi_instant *instants = tsi_times_read(builder, times, &file->units, path);
    for (int64_t i = 0; instants != NULL && i < tess_array_count(times); i++) {
        if (instants[i] <= file->last) {
            tsi_builder_fail(builder, NULL, TESS_EINVAL, "%s: time %" PRId64 " is %s", path, i,
                             instants[i] == TSI_INSTANT_MISSING ? "missing"
                                                                : "not later than the one before");
            return;
        }
        file->first = instants[0];
        file->last = instants[i];
    }
}

static void
add_file(struct tsi_builder *builder, tess_series *series, const char *location)
{
    const struct tsi_series_file empty = {.location = tsi_arena_strdup(&series->arena, location),
                                          .dataset = tsi_calloc(1, sizeof(tess_dataset)),
                                          .first = TSI_INSTANT_MAX + 1,
                                          .last = TSI_INSTANT_MISSING};
    if (empty.location == NULL || empty.dataset == NULL || !tsi_vec_push(&series->files, empty)) {
        tsi_free(empty.dataset);
        tsi_builder_fail(builder, NULL, TESS_ENOMEM, "out of memory");
    }
}

static void
add_location(struct tsi_builder *builder, tess_series *series, const char *location)
{
    if (location == NULL) {
        add_file(builder, series, "");
        return;
    }
    char expanded[TSI_PATH_MAX];
    const char *pattern = tsi_file_name_expand(location, expanded);
    if (pattern == NULL || strpbrk(pattern, "*?[") == NULL || strstr(pattern, "://") != NULL ||
        access(pattern, F_OK) == 0) {
        add_file(builder, series, location);
        return;
    }
    glob_t found = {0};
    tsi_shared_fs_refresh(AT_FDCWD, pattern); // as far as its first wildcard
    const int problem = glob(pattern, GLOB_ERR, NULL, &found);
    if (problem != 0) {
        tsi_builder_fail(builder, NULL, problem == GLOB_NOSPACE ? TESS_ENOMEM : TESS_EIO, "%s %s",
                         problem == GLOB_NOMATCH ? "no file matches" : "cannot list", location);
    }
    for (size_t i = 0; i < found.gl_pathc && builder->failed == NULL; i++) {
        add_file(builder, series, found.gl_pathv[i]);
    }
    globfree(&found);
}

struct opening {
    struct tsi_series_file *files;
    const tess_open_options *options;
};

static tess_status
open_file(void *context, int64_t index, struct tsi_error *error)
{
    const struct opening *opening = context;
    struct tsi_series_file *file = &opening->files[index];
    const tess_status status =
        tsi_dataset_open(file->dataset, file->location, opening->options, error);
    return status == TESS_OK ? find_root(file, error) : status;
}

static bool
has_address(const tess_series *series)
{
    for (size_t i = 0; i < series->files.count; i++) {
        if (strstr(series->files.items[i].location, "://") != NULL) {
            return true;
        }
    }
    return false;
}

static void
open_files(struct tsi_builder *builder, tess_series *series, const tess_open_options *options)
{
    struct opening opening = {series->files.items, options};
    struct tsi_error error;
    const int64_t count = (int64_t)series->files.count;
    // Only this thread's waits for a server can be cancelled.
    const bool is_in_turn = builder->session->watch != NULL && has_address(series);
    tess_status status = TESS_OK;
    tsi_store_watch(builder->session);
    for (int64_t i = 0; is_in_turn && i < count && status == TESS_OK; i++) {
        status = open_file(&opening, i, &error);
    }
    if (!is_in_turn) {
        status = tsi_each_file(builder->session, count, open_file, &opening, &error);
    }
    tsi_store_watch(NULL);
    if (status != TESS_OK) {
        tsi_builder_ok(builder, tsi_store_fail(builder->session, status, &error));
    }
    for (size_t i = 0; i < series->files.count && builder->failed == NULL; i++) {
        read_times(builder, &series->files.items[i], series->time);
    }
}

static int
compare_files(const void *left, const void *right)
{
    const struct tsi_series_file *a = left;
    const struct tsi_series_file *b = right;
    return a->first != b->first ? (a->first > b->first) - (a->first < b->first)
                                : strcmp(a->dataset->path, b->dataset->path);
}

static void
sort_files(struct tsi_builder *builder, struct tsi_series_file *files, size_t count)
{
    qsort(files, count, sizeof *files, compare_files);
    for (size_t i = 1; i < count && builder->failed == NULL; i++) {
        const struct tsi_series_file *a = &files[i - 1];
        const struct tsi_series_file *b = &files[i];
        if (a->units.calendar != b->units.calendar) {
            tsi_builder_fail(builder, NULL, TESS_EINVAL, "the calendar is %s in %s, but %s in %s",
                             tsi_units_calendar_name(a->units.calendar), a->dataset->path,
                             tsi_units_calendar_name(b->units.calendar), b->dataset->path);
        } else if (b->first <= a->last) {
            const tess_date date = tsi_calendar_date(b->units.calendar, b->first);
            tsi_builder_fail(builder, NULL, TESS_EINVAL,
                             "the times overlap from %04d-%02d-%02d in %s and %s", date.year,
                             date.month, date.day, a->dataset->path, b->dataset->path);
        }
    }
}

static tess_series *
open_series(struct tsi_builder *builder, const char *const *locations, int64_t count,
            const char *time, const tess_open_options *given)
{
    tess_open_options options = {0};
    struct tsi_error error;
    tess_series *series = tsi_calloc(1, sizeof *series);
    if (locations == NULL || count < 1 || time == NULL) {
        tsi_builder_fail(builder, NULL, TESS_EINVAL, "there are no files, or `time` is NULL");
    } else if (series == NULL) {
        tsi_builder_fail(builder, NULL, TESS_ENOMEM, "out of memory");
    } else if (tsi_store_options(&options, sizeof options, given, &error) != TESS_OK ||
               tsi_dataset_name(series->time, time, &error) != TESS_OK) {
        tsi_builder_fail(builder, NULL, error.status, "%s", error.text);
    } else {
        options.decode_cf = true;
        for (int64_t i = 0; i < count && builder->failed == NULL; i++) {
            add_location(builder, series, locations[i]);
        }
        if (builder->failed == NULL) {
            open_files(builder, series, &options);
        }
        if (builder->failed == NULL && series->files.count > 1) {
            sort_files(builder, series->files.items, series->files.count);
            series->relatives.arena = &series->arena;
            tsi_series_list_relatives(builder, series, series->time, &series->relatives);
        }
    }
    if (builder->failed != NULL) {
        tess_series_close(series);
        return NULL;
    }
    return series;
}

tess_status(tess_series_open)(tess_session *session, const char *const *locations, int64_t count,
                              const char *time, const tess_open_options *options,
                              tess_series **series)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin_in(&builder, session, "series_open");
    if (series != NULL) {
        *series = ok ? open_series(&builder, locations, count, time, options) : NULL;
    } else {
        tsi_builder_fail(&builder, NULL, TESS_EINVAL, "the output pointer for the series is NULL");
    }
    return tsi_builder_end_all(&builder, NULL, 0);
}

void
tess_series_close(tess_series *series)
{
    if (series == NULL) {
        return;
    }
    for (size_t i = 0; i < series->files.count; i++) {
        const struct tsi_series_file *file = &series->files.items[i];
        tess_entry_free(file->time);
        tsi_free(file->root != file->dataset ? file->root : NULL);
        tess_dataset_close(file->dataset);
    }
    tsi_vec_fini(&series->files);
    tsi_vec_fini(&series->relatives.list);
    tsi_arena_fini(&series->arena);
    tsi_free(series);
}

const char *
tess_series_units(const tess_series *series)
{
    return series != NULL ? tess_entry_attribute_text(series->files.items->time, "units", 0) : NULL;
}

const char *
tess_series_calendar(const tess_series *series)
{
    return series != NULL ? tsi_units_calendar_name(series->files.items->units.calendar) : NULL;
}

const tess_dataset *
tess_series_first(const tess_series *series)
{
    return series != NULL ? series->files.items->dataset : NULL;
}
