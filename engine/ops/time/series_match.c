// SPDX-License-Identifier: Apache-2.0
//
// Each file is compared with the earliest one that has the variable. Metadata and text are compared
// while the files are visited, and the numbers of all files afterwards, in one compute.

#include "engine/ops/time/series_match.h"

#include <stdio.h>
#include <string.h>

#include "engine/base/log.h"

// The relative difference that a few roundings to float32 explain.
#define ROUNDING 5e-7

struct comparison {
    struct tsi_builder *builder;
    const char *word;
    enum tsi_series_role role;
    struct tsi_series_part first;
    tess_array **rows;
    const char **paths; // of the file of each row
    int64_t row_count;
    bool has_warned;
};

bool
tsi_series_match_text(const char *a, const char *b)
{
    return strcmp(a != NULL ? a : "", b != NULL ? b : "") == 0;
}

bool
tsi_series_match_type(const tess_entry *a, const tess_entry *b)
{
    const json_t *left = ((const struct tsi_entry *)a)->labels;
    const json_t *right = ((const struct tsi_entry *)b)->labels;
    return tsi_series_match_text(a->time_type, b->time_type) &&
           (left == NULL || right == NULL || json_equal(left, right) != 0);
}

static const struct tsi_entry_details *
details_of(const tess_entry *entry)
{
    return &((const struct tsi_entry *)entry)->details;
}

static int
count_axes(const tess_entry *entry)
{
    const struct tsi_strings_type *type = &((const struct tsi_entry *)entry)->string_type;
    return type->is_text ? type->form.shape.ndim : entry->shape.ndim;
}

static void
report(struct comparison *comparison, bool is_error, const char *problem, const char *path)
{
    const char *first_path = comparison->first.file->dataset->path;
    if (is_error) {
        tsi_builder_fail(comparison->builder, NULL, TESS_EINVAL, "the coordinate '%s' %s %s and %s",
                         comparison->word, problem, first_path, path);
    } else if (!comparison->has_warned && comparison->builder->failed == NULL) {
        tsi_log(TSI_LOG_WARNING, "coordinates differ", "'%s' %s %s and %s", comparison->word,
                problem, first_path, path);
        comparison->has_warned = true;
    }
}

static bool
has_same_axes(const tess_entry *a, const tess_entry *b)
{
    bool is_same = count_axes(a) == count_axes(b);
    for (int i = 0; i < count_axes(a) && is_same; i++) {
        is_same = a->shape.size[i] == b->shape.size[i] &&
                  tsi_series_match_text(a->dimensions[i], b->dimensions[i]);
    }
    return is_same;
}

// The shapes are equal. Fortran pads strings with blanks, so these do not count.
static bool
has_same_strings(const tess_strings *a, const tess_strings *b)
{
    bool is_same = true;
    for (int64_t i = 0; i < tess_strings_count(a) && is_same; i++) {
        is_same = tsi_strings_match(tsi_strings_trim(tsi_strings_item(a, i), true),
                                    tsi_strings_trim(tsi_strings_item(b, i), true));
    }
    return is_same;
}

static const char *
compare_text(const tess_entry *first, const tess_entry *other)
{
    const struct tsi_entry_details *a = details_of(first);
    const struct tsi_entry_details *b = details_of(other);
    if (a->strings != NULL && b->strings != NULL) {
        return has_same_strings(a->strings, b->strings) ? NULL : "differs between";
    }
    if (!a->has_text || !b->has_text) {
        return "has elements that cannot be compared between";
    }
    if (a->text.count == b->text.count &&
        memcmp(tsi_text_chars(&a->text), tsi_text_chars(&b->text), a->text.count) == 0) {
        return NULL;
    }
    return "differs in its elements, or in how they are stored, between";
}

// Reads the units of times or of durations, which count from an arbitrary date in `text`.
static bool
read_time_units(const tess_entry *entry, char text[TSI_PATH_MAX], struct tsi_units *units)
{
    const char *given = tess_entry_attribute_text(entry, "units", 0);
    if (given == NULL) {
        return false;
    }
    snprintf(text, TSI_PATH_MAX, "%s%s", given,
             strchr(given, ' ') == NULL ? " since 2000-01-01" : "");
    return tsi_units_parse(text, tess_entry_attribute_text(entry, "calendar", 0), units, NULL) ==
           TESS_OK;
}

// Units other than those of time have too many synonyms for a difference to be an error.
static const char *
add_row(struct comparison *comparison, const struct tsi_series_part *part)
{
    const tess_entry *first = comparison->first.entry;
    const char *path = part->file->dataset->path;
    tess_array *x = tess_dataset_array(comparison->builder->session, part->file->root, part->path,
                                       TESS_CHUNKS_AUTO);
    char texts[2][TSI_PATH_MAX];
    struct tsi_units wanted;
    struct tsi_units own;
    if (read_time_units(first, texts[0], &wanted) && read_time_units(part->entry, texts[1], &own)) {
        if (own.calendar != wanted.calendar) {
            return "has different calendars in";
        }
        if (own.origin != wanted.origin || own.step_ns != wanted.step_ns) {
            x = tess_time_convert(x, texts[1], tsi_units_calendar_name(own.calendar), texts[0],
                                  TESS_NONE);
        }
    } else if (!tsi_series_match_text(tess_entry_attribute_text(first, "units", 0),
                                      tess_entry_attribute_text(part->entry, "units", 0))) {
        report(comparison, false, "has different units in", path);
    }
    tsi_builder_ok(comparison->builder, x);
    comparison->paths[comparison->row_count] = path;
    comparison->rows[comparison->row_count++] = x;
    return NULL;
}

// Returns what is wrong with the part, or NULL.
static const char *
add_part(struct comparison *comparison, const struct tsi_series_part *part)
{
    const tess_entry *first = comparison->first.entry;
    if (!has_same_axes(first, part->entry)) {
        return "has different dimensions in";
    }
    if (!tsi_series_match_type(first, part->entry)) {
        return "has different types in";
    }
    if (first->refusal != NULL || part->entry->refusal != NULL) {
        return part->entry != first ? compare_text(first, part->entry) : NULL;
    }
    return add_row(comparison, part);
}

// Returns the path of the first file in which `agrees` is not true everywhere, or NULL.
static const char *
find_difference(const struct comparison *comparison, tess_array *agrees)
{
    while (tess_array_ndim(agrees) > 1) {
        agrees = tess_all(agrees, TESS_AXIS(-1));
    }
    const int64_t *results = tsi_builder_compute(comparison->builder, agrees);
    for (int64_t i = 1; i < comparison->row_count && results != NULL; i++) {
        if (results[i] == 0) {
            return comparison->paths[i];
        }
    }
    return NULL;
}

static void
compare_rows(struct comparison *comparison, bool is_strict)
{
    tess_array *first = comparison->rows[0];
    tess_array *all = tess_stack(comparison->rows, comparison->row_count, 0);
    tess_array *are_missing = tess_logical_and(tess_isnan(all), tess_isnan(first));
    const char *unequal =
        find_difference(comparison, tess_logical_or(tess_equal(all, first), are_missing));
    if (unequal == NULL) {
        return;
    }
    const bool may_be_rounded = comparison->role != TSI_SERIES_DIMENSION &&
                                tsi_dtype_kind(comparison->first.entry->dtype) == TSI_KIND_FLOAT;
    const char *distant =
        may_be_rounded ? find_difference(comparison, tess_isclose(all, first, ROUNDING, 0, true))
                       : unequal;
    if (distant != NULL) {
        report(comparison, is_strict, "differs between", distant);
    } else {
        report(comparison, false, "differs slightly between", unequal);
    }
}

// A coordinate that depends on time labels each file's own elements. A variable in an enclosing
// group may have the name of a dimension without belonging to it.
static bool
is_relevant(const struct comparison *comparison, const struct tsi_series_part *part,
            const tess_entry *user)
{
    const tess_entry *entry = part->entry;
    if (comparison->role == TSI_SERIES_RESULT || entry->shape.ndim == 0) {
        return comparison->role != TSI_SERIES_DIMENSION || entry->refusal != NULL;
    }
    if (tsi_series_axis(entry, part->file->time->dimensions[0]) >= 0) {
        return comparison->role == TSI_SERIES_DIMENSION && entry->shape.ndim == 1;
    }
    const int own = tsi_series_axis(entry, comparison->word);
    const int wanted = tsi_series_axis(user, comparison->word);
    return comparison->role != TSI_SERIES_DIMENSION ||
           (own >= 0 && wanted >= 0 && entry->shape.size[own] == user->shape.size[wanted]);
}

// A scalar may describe its file, as the start of a forecast does. One axis of characters is a
// scalar too, unless the variable has that dimension.
static bool
is_strict(const struct comparison *comparison, const tess_entry *user)
{
    const tess_entry *first = comparison->first.entry;
    if (comparison->role != TSI_SERIES_AUXILIARY) {
        return comparison->role == TSI_SERIES_DIMENSION;
    }
    return count_axes(first) > 0 || tsi_series_axis(user, first->dimensions[0]) >= 0;
}

// Takes the entry of `part` over.
static void
visit_part(struct comparison *comparison, struct tsi_series_part *part, const tess_entry *user)
{
    if (part->entry->refusal != NULL) {
        tess_entry_free(part->entry);
        part->entry = (tess_entry *)tsi_series_inspect(comparison->builder, part->file, part->path);
    }
    if (comparison->first.entry == NULL) {
        comparison->first = *part;
    }
    const char *problem = part->entry != NULL ? add_part(comparison, part) : NULL;
    if (problem != NULL) {
        report(comparison, is_strict(comparison, user), problem, part->file->dataset->path);
    }
    if (part->entry != comparison->first.entry) {
        tess_entry_free(part->entry);
    }
}

void
tsi_series_match(struct tsi_builder *builder, const tess_series *series, const char *name,
                 const tess_entry *entry, const char *word, enum tsi_series_role role)
{
    const int64_t count = (int64_t)series->files.count;
    struct comparison comparison = {builder, word, role,
                                    .rows = tsi_builder_alloc(builder, count, sizeof(tess_array *)),
                                    .paths = tsi_builder_alloc(builder, count, sizeof(char *))};
    const char *lacking = NULL;
    for (int64_t i = 0; i < count && builder->failed == NULL; i++) {
        struct tsi_series_part part;
        tsi_series_follow(builder, &series->files.items[i], name, word, &part);
        if (part.entry != NULL && is_relevant(&comparison, &part, entry)) {
            visit_part(&comparison, &part, entry);
        } else {
            lacking = lacking != NULL ? lacking : part.file->dataset->path;
            tess_entry_free(part.entry);
        }
    }
    if (comparison.first.entry == NULL) {
        return;
    }
    if (comparison.row_count > 1 && builder->failed == NULL) {
        compare_rows(&comparison, is_strict(&comparison, entry));
    }
    if (lacking != NULL) {
        report(&comparison, role == TSI_SERIES_DIMENSION, "is in only one of", lacking);
    }
    tess_entry_free(comparison.first.entry);
}
