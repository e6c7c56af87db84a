// SPDX-License-Identifier: Apache-2.0
//
// A variable of a series is the concatenation of its decoded parts. Each file is compared with the
// earliest one, since a part on another grid or in other units would give a wrong result silently.

#include <stdio.h>
#include <string.h>

#include "engine/base/log.h"
#include "engine/base/text.h"
#include "engine/ops/time/series.h"

struct variable {
    struct tsi_builder *builder;
    const tess_series *series;
    const char *name;
    const tess_entry *first;
    int axis;     // of time
    bool is_time; // the time coordinate or its bounds
    tess_chunks chunks;
};

static const char *
or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static bool
is_same(const char *a, const char *b)
{
    return strcmp(or_empty(a), or_empty(b)) == 0;
}

static const char *
units_of(const tess_entry *entry)
{
    return tess_entry_attribute_text(entry, "units", 0);
}

// Bounds usually have no units of their own.
static const char *
time_units_of(const tess_entry *entry, const struct tsi_series_file *file)
{
    return units_of(units_of(entry) != NULL ? entry : file->time);
}

static bool
has_shape(const tess_entry *entry, const tess_shape *shape)
{
    return entry != NULL && entry->shape.ndim == shape->ndim &&
           memcmp(entry->shape.size, shape->size, (size_t)shape->ndim * sizeof *shape->size) == 0;
}

static void
check_part(const struct variable *variable, const struct tsi_series_file *file,
           const tess_entry *part)
{
    const tess_entry *first = variable->first;
    const char *path = file->dataset->path;
    const char *first_path = tess_series_first(variable->series)->path;
    tess_shape shape = first->shape;
    shape.size[variable->axis] = file->time->shape.size[0];
    if (!has_shape(part, &shape)) {
        char text[2][TSI_SHAPE_TEXT_MAX];
        tsi_builder_fail(variable->builder, NULL, TESS_ESHAPE,
                         "'%s' has the shape %s instead of %s in %s", variable->name,
                         tsi_text_shape(text[0], part->shape.ndim, part->shape.size),
                         tsi_text_shape(text[1], shape.ndim, shape.size), path);
    }
    for (int a = 0; a < shape.ndim; a++) {
        if (!is_same(part->dimensions[a], first->dimensions[a])) {
            tsi_builder_fail(variable->builder, NULL, TESS_ESHAPE,
                             "axis %d of '%s' is '%s' in %s, but '%s' in %s", a, variable->name,
                             or_empty(first->dimensions[a]), first_path,
                             or_empty(part->dimensions[a]), path);
        }
    }
    if (!variable->is_time && !is_same(units_of(part), units_of(first))) {
        tsi_builder_fail(variable->builder, NULL, TESS_EINVAL,
                         "the units of '%s' are '%s' in %s, but '%s' in %s", variable->name,
                         or_empty(units_of(first)), first_path, or_empty(units_of(part)), path);
    }
}

static tess_array *
open_part(const struct variable *variable, const struct tsi_series_file *file)
{
    struct tsi_builder *builder = variable->builder;
    tess_array *x =
        tess_dataset_array(builder->session, file->dataset, variable->name, variable->chunks);
    tess_entry *part = tsi_builder_ok(builder, x)
                           ? tsi_series_describe(builder, file, variable->name, false)
                           : NULL;
    if (part == NULL) {
        return builder->failed;
    }
    check_part(variable, file, part);
    const char *wanted = time_units_of(variable->first, variable->series->files.items);
    if (builder->failed == NULL && variable->is_time &&
        !is_same(time_units_of(part, file), wanted)) {
        x = tess_time_convert(x, time_units_of(part, file), tess_series_calendar(variable->series),
                              wanted, variable->first->dtype == TESS_I64 ? TESS_NONE : TESS_F64);
    }
    tess_entry_free(part);
    return x;
}

// In NetCDF-4, a dimension without a coordinate is an array too, but not a member of its group. The
// members of a group on a server may be unknown.
static bool
has_coordinate(struct tsi_builder *builder, const struct tsi_series_file *file, const char *name)
{
    tess_entry *group = tsi_series_describe(builder, file, "", true);
    bool may_exist = group == NULL;
    for (int64_t i = 0; !may_exist && i < group->member_count; i++) {
        may_exist = is_same(group->members[i], name);
    }
    tess_entry *entry = may_exist ? tsi_series_describe(builder, file, name, true) : NULL;
    const bool has = entry != NULL && entry->shape.ndim == 1 && is_same(entry->dimensions[0], name);
    tess_entry_free(entry);
    tess_entry_free(group);
    return has;
}

// Compares the array `name` of all files in one compute. Returns the first file in which it differs
// from that of the earliest one, or NULL.
static const struct tsi_series_file *
find_difference(struct tsi_builder *builder, const tess_series *series, const char *name)
{
    const struct tsi_series_file *files = series->files.items;
    const int64_t count = (int64_t)series->files.count;
    tess_array **rows = tsi_builder_alloc(builder, count, sizeof(tess_array *));
    if (rows == NULL) {
        return NULL;
    }
    for (int64_t i = 0; i < count; i++) {
        rows[i] = tess_ravel(
            tess_dataset_array(builder->session, files[i].dataset, name, TESS_CHUNKS_AUTO));
        if (!tsi_builder_ok(builder, rows[i])) {
            return NULL;
        }
    }
    tess_array *all = tess_stack(rows, count, 0);
    tess_array *same = tess_logical_or(tess_equal(all, rows[0]),
                                       tess_logical_and(tess_isnan(all), tess_isnan(rows[0])));
    const int64_t *agrees = tsi_builder_compute(builder, tess_all(same, TESS_AXIS(1)));
    for (int64_t i = 1; i < count && agrees != NULL; i++) {
        if (agrees[i] == 0) {
            return &files[i];
        }
    }
    return NULL;
}

static void
check_coordinate(struct tsi_builder *builder, const tess_series *series, const char *name)
{
    const struct tsi_series_file *files = series->files.items;
    const struct tsi_series_file *other =
        has_coordinate(builder, files, name) ? find_difference(builder, series, name) : NULL;
    if (other != NULL) {
        tsi_builder_fail(builder, NULL, TESS_EINVAL,
                         "the coordinate '%s' differs between %s and %s", name,
                         files->dataset->path, other->dataset->path);
    }
}

// Returns the number of axes if none is time.
static int
find_time_axis(const tess_series *series, const tess_entry *entry)
{
    int axis = 0;
    while (axis < entry->shape.ndim &&
           !is_same(entry->dimensions[axis], series->files.items->time->dimensions[0])) {
        axis++;
    }
    return axis;
}

// Such a coordinate may also describe its file, as the start of a forecast does, so this only
// warns.
static void
check_auxiliary(struct tsi_builder *builder, const tess_series *series, const char *name)
{
    const struct tsi_series_file *files = series->files.items;
    const struct tsi_series_file *other = NULL;
    tess_entry *first = tsi_series_describe(builder, files, name, true);
    if (first != NULL && !first->is_group && find_time_axis(series, first) == first->shape.ndim) {
        for (size_t i = 1; i < series->files.count && other == NULL; i++) {
            tess_entry *entry = tsi_series_describe(builder, &files[i], name, true);
            other = has_shape(entry, &first->shape) ? NULL : &files[i];
            tess_entry_free(entry);
        }
        other = other != NULL ? other : find_difference(builder, series, name);
    }
    if (other != NULL && builder->failed == NULL) {
        tsi_log(TSI_LOG_WARNING, "coordinates differ", "'%s' is not the same in %s and %s", name,
                files->dataset->path, other->dataset->path);
    }
    tess_entry_free(first);
}

static void
check_coordinates(const struct variable *variable)
{
    struct tsi_builder *builder = variable->builder;
    const tess_entry *first = variable->first;
    for (int a = 0; a < first->shape.ndim && builder->failed == NULL; a++) {
        if (a != variable->axis && first->dimensions[a] != NULL) {
            check_coordinate(builder, variable->series, first->dimensions[a]);
        }
    }
    for (const char *word = or_empty(tess_entry_attribute_text(first, "coordinates", 0));
         *word != '\0' && builder->failed == NULL; word += strspn(word, " ")) {
        char name[TSI_PATH_MAX];
        const size_t length = strcspn(word, " ");
        snprintf(name, sizeof name, "%.*s", (int)length, word);
        check_auxiliary(builder, variable->series, name);
        word += length;
    }
}

static tess_array *
join(const struct variable *variable)
{
    struct tsi_builder *builder = variable->builder;
    const int64_t count = (int64_t)variable->series->files.count;
    tess_array **parts = tsi_builder_alloc(builder, count, sizeof(tess_array *));
    for (int64_t i = 0; i < count && builder->failed == NULL; i++) {
        parts[i] = open_part(variable, &variable->series->files.items[i]);
        tsi_builder_ok(builder, parts[i]);
    }
    if (count > 1) {
        check_coordinates(variable);
    }
    return builder->failed == NULL ? tess_concatenate(parts, count, variable->axis) : NULL;
}

static tess_array *
open_variable(struct tsi_builder *builder, const tess_series *series, const char *given,
              tess_chunks chunks)
{
    char name[TSI_PATH_MAX];
    struct tsi_error error;
    if (series == NULL || tsi_dataset_name(name, given, &error) != TESS_OK) {
        return tsi_builder_fail(builder, NULL, TESS_EINVAL, "%s",
                                series == NULL ? "the series is NULL" : error.text);
    }
    const struct tsi_series_file *file = series->files.items;
    tess_entry *first = tsi_series_describe(builder, file, name, false);
    if (first == NULL) {
        return builder->failed;
    }
    struct variable variable = {builder,         series, name, first, find_time_axis(series, first),
                                .chunks = chunks};
    variable.is_time = is_same(name, series->time) ||
                       is_same(name, tess_entry_attribute_text(file->time, "bounds", 0)) ||
                       is_same(name, tess_entry_attribute_text(file->time, "climatology", 0));
    tess_array *x = variable.axis < first->shape.ndim
                        ? join(&variable)
                        : tess_dataset_array(builder->session, file->dataset, name, chunks);
    tess_entry_free(first);
    return x;
}

tess_array *(tess_series_array)(tess_session *session, const tess_series *series, const char *name,
                                tess_chunks chunks)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin_in(&builder, session, "series_array");
    return tsi_builder_end(&builder, ok ? open_variable(&builder, series, name, chunks) : NULL);
}
