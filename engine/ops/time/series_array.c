// SPDX-License-Identifier: Apache-2.0
//
// A variable of a series is the concatenation of its decoded parts. Each file is compared with the
// earliest one, since a part on another grid or in other units would give a wrong result silently.

#include <stdio.h>
#include <string.h>

#include "engine/base/log.h"
#include "engine/base/text.h"
#include "engine/ops/time/series_match.h"
#include "engine/ops/time/series_parts.h"
#include "engine/storage/netcdf/reference.h"

// Times are converted in memory, so there is a limit for variables that are not coordinates.
#define CONVERTED_TIMES_MAX (INT64_C(1) << 24)

// What the numbers of a variable mean in one file. Either may be NULL.
struct meaning {
    const char *units;
    const char *calendar;
};

struct variable {
    struct tsi_builder *builder;
    const tess_series *series;
    const char *name;
    tess_chunks chunks;
    struct tsi_series_part first;
    int axis;               // of time, or −1
    const char *owner;      // the variable beside it whose bounds it is, or NULL
    struct meaning meaning; // in the earliest file
    int64_t converted_count;
    struct tsi_names coordinates; // the auxiliary ones that any file names
    struct tsi_arena arena;
};

static const char *
or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static const char *
last_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

static const char *
keep_text(struct variable *variable, const char *text)
{
    const char *copy = text != NULL ? tsi_arena_strdup(&variable->arena, text) : NULL;
    if (text != NULL && copy == NULL) {
        tsi_builder_fail(variable->builder, NULL, TESS_ENOMEM, "out of memory");
    }
    return copy;
}

static void
note_coordinate(struct variable *variable, const char *word)
{
    if (tsi_series_axis(variable->first.entry, word) < 0 &&
        tsi_names_add(&variable->coordinates, word, strlen(word), NULL) != TESS_OK) {
        tsi_builder_fail(variable->builder, NULL, TESS_ENOMEM, "out of memory");
    }
}

static void
note_coordinates(struct variable *variable, const tess_entry *entry)
{
    char word[TSI_PATH_MAX];
    for (int64_t i = 0; i < tess_entry_attribute_count(entry, "coordinates"); i++) {
        const char *list = tess_entry_attribute_text(entry, "coordinates", i);
        while (tsi_reference_next(&list, word)) {
            note_coordinate(variable, word);
        }
    }
}

static bool
is_bounded_by(const tess_entry *entry, const char *name)
{
    const char *bounds = tess_entry_attribute_text(entry, "bounds", 0);
    const char *climatology = tess_entry_attribute_text(entry, "climatology", 0);
    char word[TSI_PATH_MAX];
    return (tsi_reference_next(&bounds, word) && strcmp(last_name(word), last_name(name)) == 0) ||
           (tsi_reference_next(&climatology, word) &&
            strcmp(last_name(word), last_name(name)) == 0);
}

// Finds the relatives that a variable does not name itself: the one whose bounds it is, and the
// identifiers of its stations or profiles.
static void
search_group(struct variable *variable)
{
    struct tsi_builder *builder = variable->builder;
    const tess_series *series = variable->series;
    const size_t length = (size_t)(last_name(series->time) - series->time);
    struct tsi_names own = {.arena = &variable->arena};
    const struct tsi_names *relatives = &series->relatives;
    if (strncmp(variable->name, series->time, length) != 0 ||
        last_name(variable->name) != variable->name + length) {
        tsi_series_list_relatives(builder, series, variable->name, &own);
        relatives = &own;
    }
    for (size_t i = 0; builder->failed == NULL && i < relatives->list.count; i++) {
        const char *word = relatives->list.items[i];
        struct tsi_series_part member;
        tsi_series_follow(builder, variable->first.file, variable->name, word, &member);
        if (is_bounded_by(member.entry, variable->name)) {
            variable->owner = keep_text(variable, word);
        }
        if (tess_entry_attribute_count(member.entry, "cf_role") > 0 &&
            tsi_series_axis(variable->first.entry, member.entry->dimensions[0]) >= 0) {
            note_coordinate(variable, word);
        }
        tess_entry_free(member.entry);
    }
    tsi_vec_fini(&own.list);
}

static const char *
inherited_text(struct variable *variable, const tess_entry *entry, const tess_entry *owner,
               const char *attribute)
{
    const char *own = tess_entry_attribute_text(entry, attribute, 0);
    return keep_text(variable, own != NULL ? own : tess_entry_attribute_text(owner, attribute, 0));
}

// Bounds whose units name only a step, such as "days", count from the epoch of their owner.
static const char *
find_units(struct variable *variable, const tess_entry *entry, const tess_entry *owner)
{
    const char *own = tess_entry_attribute_text(entry, "units", 0);
    const char *inherited = tess_entry_attribute_text(owner, "units", 0);
    if (own == NULL || (own[0] == '\0' && inherited != NULL)) {
        return keep_text(variable, inherited);
    }
    const char *epoch = strcasestr(or_empty(inherited), " since ");
    if (epoch == NULL || strcasestr(own, " since ") != NULL) {
        return keep_text(variable, own);
    }
    char units[TSI_PATH_MAX];
    snprintf(units, sizeof units, "%s%s", own, epoch);
    return keep_text(variable, units);
}

// Bounds usually have neither units nor a calendar of their own.
static struct meaning
find_meaning(struct variable *variable, const struct tsi_series_part *part)
{
    struct tsi_series_part owner = {0};
    const tess_entry *source = NULL;
    if (variable->owner != NULL) {
        tsi_series_follow(variable->builder, part->file, variable->name, variable->owner, &owner);
        source = owner.entry;
    } else if (is_bounded_by(part->file->time, variable->name)) {
        source = part->file->time;
    }
    const struct meaning meaning = {find_units(variable, part->entry, source),
                                    inherited_text(variable, part->entry, source, "calendar")};
    tess_entry_free(owner.entry);
    return meaning;
}

static void
check_axes(const struct variable *variable, const struct tsi_series_part *part)
{
    const tess_entry *first = variable->first.entry;
    const tess_entry *entry = part->entry;
    const char *path = part->file->dataset->path;
    tess_shape shape = first->shape;
    shape.size[variable->axis] = part->file->time->shape.size[0];
    if (entry->shape.ndim != shape.ndim ||
        memcmp(entry->shape.size, shape.size, (size_t)shape.ndim * sizeof *shape.size) != 0) {
        char text[2][TSI_SHAPE_TEXT_MAX];
        tsi_builder_fail(variable->builder, NULL, TESS_ESHAPE,
                         "'%s' has the shape %s instead of %s in %s", variable->name,
                         tsi_text_shape(text[0], entry->shape.ndim, entry->shape.size),
                         tsi_text_shape(text[1], shape.ndim, shape.size), path);
    }
    for (int a = 0; a < shape.ndim; a++) {
        if (!tsi_series_match_text(entry->dimensions[a], first->dimensions[a])) {
            tsi_builder_fail(variable->builder, NULL, TESS_ESHAPE,
                             "axis %d of '%s' is '%s' in %s, but '%s' in %s", a, variable->name,
                             or_empty(first->dimensions[a]), variable->first.file->dataset->path,
                             or_empty(entry->dimensions[a]), path);
        }
    }
}

// Later files often add flags, so a difference in those is not an error.
static void
check_labels(const struct variable *variable, const struct tsi_series_part *part)
{
    static const char *const flags[] = {"flag_values", "flag_masks", "flag_meanings"};
    const char *first_path = variable->first.file->dataset->path;
    const char *path = part->file->dataset->path;
    if (!tsi_series_match_type(variable->first.entry, part->entry)) {
        tsi_builder_fail(variable->builder, NULL, TESS_EINVAL,
                         "'%s' has different enumerations or time types in %s and %s",
                         variable->name, first_path, path);
    }
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++) {
        const json_t *a =
            json_object_get(((struct tsi_entry *)variable->first.entry)->attributes, flags[i]);
        const json_t *b = json_object_get(((struct tsi_entry *)part->entry)->attributes, flags[i]);
        if (a != NULL && b != NULL && json_equal(a, b) == 0) {
            tsi_log(TSI_LOG_WARNING, "flags differ", "'%s' has different %s in %s and %s",
                    variable->name, flags[i], first_path, path);
            return;
        }
    }
}

static tess_array *
refuse_meaning(const struct variable *variable, const char *what, const char *wanted,
               const char *found, const struct tsi_series_part *part)
{
    return tsi_builder_fail(variable->builder, NULL, TESS_EINVAL,
                            "the %s of '%s' are '%s' in %s, but '%s' in %s", what, variable->name,
                            or_empty(wanted), variable->first.file->dataset->path, or_empty(found),
                            part->file->dataset->path);
}

// Returns the elements `x` of a part in the units of the earliest file.
static tess_array *
convert(struct variable *variable, const struct tsi_series_part *part, tess_array *x)
{
    const struct meaning wanted = variable->meaning;
    const struct meaning found = find_meaning(variable, part);
    struct tsi_units from;
    struct tsi_units to;
    const bool are_times = tsi_units_parse(found.units, found.calendar, &from, NULL) == TESS_OK &&
                           tsi_units_parse(wanted.units, wanted.calendar, &to, NULL) == TESS_OK;
    if (are_times ? from.calendar != to.calendar
                  : !tsi_series_match_text(wanted.calendar, found.calendar)) {
        return refuse_meaning(variable, "calendars", wanted.calendar, found.calendar, part);
    }
    if (tsi_series_match_text(wanted.units, found.units)) {
        return x;
    }
    variable->converted_count +=
        tess_array_count(x) > 2 * part->file->time->shape.size[0] ? tess_array_count(x) : 0;
    if (!are_times || variable->converted_count > CONVERTED_TIMES_MAX) {
        return refuse_meaning(variable, "units", wanted.units, found.units, part);
    }
    return tess_time_convert(x, found.units, found.calendar, wanted.units,
                             variable->first.entry->dtype == TESS_I64 ? TESS_NONE : TESS_F64);
}

static void
add_part(struct variable *variable, const struct tsi_series_file *file,
         struct tsi_series_parts *parts)
{
    struct tsi_builder *builder = variable->builder;
    tess_array *x =
        tess_dataset_array(builder->session, file->dataset, variable->name, variable->chunks);
    if (!tsi_builder_ok(builder, x)) {
        return;
    }
    struct tsi_series_part part;
    tsi_series_describe(builder, file, variable->name, &part);
    if (part.entry == NULL) {
        return;
    }
    check_axes(variable, &part);
    check_labels(variable, &part);
    note_coordinates(variable, part.entry);
    tess_array *converted = builder->failed == NULL ? convert(variable, &part, x) : builder->failed;
    if (tsi_builder_ok(builder, converted)) {
        tsi_series_parts_add(parts, converted, converted == x ? &part : NULL);
    }
    tess_entry_free(part.entry);
}

static void
check_coordinates(struct variable *variable)
{
    struct tsi_builder *builder = variable->builder;
    const tess_series *series = variable->series;
    const tess_entry *first = variable->first.entry;
    const char *name = variable->name;
    for (int a = 0; a < first->shape.ndim; a++) {
        if (a != variable->axis && first->dimensions[a] != NULL) {
            tsi_series_match(builder, series, name, first, first->dimensions[a],
                             TSI_SERIES_DIMENSION);
        }
    }
    tsi_names_sort(&variable->coordinates);
    for (size_t i = 0; i < variable->coordinates.list.count; i++) {
        tsi_series_match(builder, series, name, first, variable->coordinates.list.items[i],
                         TSI_SERIES_AUXILIARY);
    }
    if (variable->axis < 0 && tsi_series_axis(first, last_name(name)) < 0) {
        tsi_series_match(builder, series, name, first, last_name(name), TSI_SERIES_RESULT);
    }
}

static tess_array *
join(struct variable *variable)
{
    struct tsi_builder *builder = variable->builder;
    const int64_t count = (int64_t)variable->series->files.count;
    struct tsi_series_parts parts = {builder, variable->chunks, variable->axis,
                                     .arrays =
                                         tsi_builder_alloc(builder, count, sizeof(tess_array *))};
    if (count > 1) {
        search_group(variable);
    }
    variable->meaning = find_meaning(variable, &variable->first);
    for (int64_t i = 0; i < count && builder->failed == NULL; i++) {
        add_part(variable, &variable->series->files.items[i], &parts);
    }
    return tsi_series_parts_join(&parts);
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
    struct variable variable = {builder, series, name, chunks,
                                .coordinates.arena = &variable.arena};
    tsi_series_describe(builder, file, name, &variable.first);
    if (variable.first.entry == NULL) {
        return builder->failed;
    }
    variable.axis = tsi_series_axis(variable.first.entry, file->time->dimensions[0]);
    tess_array *x = variable.axis >= 0
                        ? join(&variable)
                        : tess_dataset_array(builder->session, file->dataset, name, chunks);
    if (tsi_builder_ok(builder, x) && series->files.count > 1) {
        check_coordinates(&variable);
    }
    tess_entry_free(variable.first.entry);
    tsi_vec_fini(&variable.coordinates.list);
    tsi_arena_fini(&variable.arena);
    return x;
}

tess_array *(tess_series_array)(tess_session *session, const tess_series *series, const char *name,
                                tess_chunks chunks)
{
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin_in(&builder, session, "series_array");
    return tsi_builder_end(&builder, ok ? open_variable(&builder, series, name, chunks) : NULL);
}
