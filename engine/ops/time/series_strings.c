// SPDX-License-Identifier: Apache-2.0
//
// The text of a series. Each file is read and compared with the earliest one, and then the strings
// of all files are interleaved along the time axis.

#include <string.h>

#include "engine/ops/io/store.h"
#include "engine/ops/io/text.h"
#include "engine/ops/time/series_match.h"

struct joining {
    const tess_series *series;
    struct tsi_entry **parts; // one for each file
    int axis;                 // of time, or −1
    size_t bytes;
};

// Makes each character a string of its own.
static tess_status
split_characters(struct tsi_entry *entry, struct tsi_error *error)
{
    void *cells = tsi_strings_pack(entry->details.strings, error);
    if (cells == NULL) {
        return error->status;
    }
    const tess_strings *form =
        TESS_STRINGS(.shape = entry->told.shape, .kind = TESS_STRINGS_BYTES, .width = 1);
    tess_strings_free(entry->details.strings);
    entry->details.strings = NULL;
    const tess_status status = tsi_strings_unpack(form, cells, &entry->details.strings, error);
    tsi_free(cells);
    return status;
}

static bool
has_same_meaning(const struct tsi_entry *a, const struct tsi_entry *b)
{
    return a->details.strings->kind == b->details.strings->kind &&
           tsi_strings_match(tsi_strings_mask(&a->told), tsi_strings_mask(&b->told)) &&
           strcmp(tsi_json_text(a->attributes, "_Encoding"),
                  tsi_json_text(b->attributes, "_Encoding")) == 0;
}

static tess_status
check_part(struct joining *joining, size_t index, struct tsi_error *error)
{
    const struct tsi_entry *first = joining->parts[0];
    const struct tsi_entry *part = joining->parts[index];
    const tess_strings *strings = part->details.strings;
    const int64_t time_count = joining->series->files.items[index].time->shape.size[0];
    bool fits = strings->shape.ndim == first->details.strings->shape.ndim;
    for (int a = 0; a < strings->shape.ndim && fits; a++) {
        fits = strings->shape.size[a] ==
                   (a == joining->axis ? time_count : first->told.shape.size[a]) &&
               tsi_series_match_text(part->told.dimensions[a], first->told.dimensions[a]);
    }
    if (!fits) {
        return tsi_error_set(error, TESS_ESHAPE, "its dimensions do not match the series");
    }
    if (!has_same_meaning(first, part)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "its kind, _Encoding or _FillValue differs from the earliest file");
    }
    if (joining->axis < 0) {
        return tess_strings_equal(strings, first->details.strings)
                   ? TESS_OK
                   : tsi_error_set(error, TESS_EINVAL, "its strings differ from the earliest file");
    }
    for (int64_t i = 0; i < tess_strings_count(strings); i++) {
        joining->bytes += sizeof(struct tsi_span) + strings->lengths[i];
    }
    return tsi_strings_check_bytes(joining->bytes, error);
}

static void
read_part(struct tsi_builder *builder, struct joining *joining, const char *name, size_t index)
{
    const struct tsi_series_file *file = &joining->series->files.items[index];
    struct tsi_error error;
    struct tsi_entry *part = tsi_text_read_variable(builder->session, file->dataset, name, &error);
    if (part == NULL) {
        tsi_builder_fail(builder, NULL, error.status, "%s", error.text);
        return;
    }
    joining->parts[index] = part;
    if (index == 0) {
        joining->axis = tsi_series_axis(&part->told, file->time->dimensions[0]);
    }
    const tess_strings *form = &part->string_type.form;
    const bool is_split =
        form->kind == TESS_STRINGS_CHARACTERS && joining->axis == form->shape.ndim;
    if ((is_split && split_characters(part, &error) != TESS_OK) ||
        check_part(joining, index, &error) != TESS_OK) {
        tsi_builder_fail(builder, NULL, error.status, "%s, /%s: %s", file->dataset->path, name,
                         error.text);
    }
    if (joining->axis < 0 && index > 0) {
        tess_entry_free(&part->told);
        joining->parts[index] = NULL;
    }
}

static tess_status
concatenate(const struct joining *joining, tess_strings **strings, struct tsi_error *error)
{
    const size_t count = joining->axis >= 0 ? joining->series->files.count : 1;
    const tess_strings *first = joining->parts[0]->details.strings;
    tess_strings form = {.shape = first->shape};
    int64_t width = first->width;
    bool are_padded = tsi_strings_are_padded(first);
    for (size_t k = 1; k < count; k++) {
        const tess_strings *part = joining->parts[k]->details.strings;
        form.shape.size[joining->axis] += part->shape.size[joining->axis];
        width = part->width > width ? part->width : width;
        are_padded &= tsi_strings_are_padded(part);
    }
    struct tsi_span *cells = tsi_strings_new_cells(&form, error);
    if (cells == NULL) {
        return error->status;
    }
    int64_t row_count = tess_strings_count(&form) > 0;
    for (int a = 0; a < joining->axis; a++) {
        row_count *= form.shape.size[a];
    }
    struct tsi_span *next = cells;
    for (int64_t row = 0; row < row_count; row++) {
        for (size_t k = 0; k < count; k++) {
            const tess_strings *part = joining->parts[k]->details.strings;
            const int64_t length = tess_strings_count(part) / row_count;
            for (int64_t i = 0; i < length; i++) {
                *next++ = tsi_strings_item(part, row * length + i);
            }
        }
    }
    const tess_status status = tsi_strings_unpack(&form, cells, strings, error);
    if (status == TESS_OK) {
        (*strings)->kind = first->kind;
        (*strings)->width = are_padded ? width : 0;
    }
    tsi_free(cells);
    return status;
}

static void
join(struct tsi_builder *builder, const tess_series *series, const char *name,
     tess_strings **strings)
{
    if (series == NULL || name == NULL || strings == NULL) {
        tsi_builder_fail(builder, NULL, TESS_EINVAL, "an argument is NULL");
        return;
    }
    const size_t count = series->files.count;
    struct joining joining = {
        series, .parts = tsi_builder_alloc(builder, (int64_t)count, sizeof(struct tsi_entry *))};
    size_t done = 0;
    while (done < count && builder->failed == NULL) {
        read_part(builder, &joining, name, done++);
    }
    for (int a = 0; builder->failed == NULL && a < joining.parts[0]->details.strings->shape.ndim;
         a++) {
        const tess_entry *first = &joining.parts[0]->told;
        if (a != joining.axis && first->dimensions[a] != NULL) {
            tsi_series_match(builder, series, name, first, first->dimensions[a],
                             TSI_SERIES_DIMENSION);
        }
    }
    struct tsi_error error;
    if (builder->failed == NULL && concatenate(&joining, strings, &error) != TESS_OK) {
        tsi_builder_fail(builder, NULL, error.status, "'%s': %s", name, error.text);
    }
    for (size_t i = 0; i < done; i++) {
        tess_entry_free((tess_entry *)joining.parts[i]);
    }
}

tess_status(tess_series_strings)(tess_session *session, const tess_series *series, const char *name,
                                 tess_strings **strings)
{
    if (strings != NULL) {
        *strings = NULL;
    }
    struct tsi_builder builder;
    if (tsi_builder_begin_in(&builder, session, "series_strings")) {
        join(&builder, series, name, strings);
    }
    return tsi_builder_end_all(&builder, NULL, 0);
}
