// SPDX-License-Identifier: Apache-2.0
//
// A name selects directories, whose chunks then go into one table. Only the names of pages,
// overviews and masks need the whole chain of directories.

#include "engine/storage/tiff/tiff.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "engine/storage/tiff/tiff_image.h"

// Pages have level 0, and their overviews count from 1.
enum { LEVEL_MASK = -1, LEVEL_OTHER = -2 };
enum { AHEAD_COUNT = 32, TAG_METAMORPH_PLANES = 33629 };

struct directory {
    uint64_t offset;
    uint32_t type; // the tag NewSubfileType
    bool is_child; // it is listed in the tag SubIFDs, and is not part of the chain
};

struct reader {
    struct tsi_ranges ranges;
    struct tsi_libtiff_file file;
    struct tsi_entry *entry;
    struct tsi_error *error;
    TSI_VEC(struct directory) directories; // each is followed by its children
    TSI_VEC(uint64_t) chosen;
    int64_t chain_count;
    int64_t page_count;
    int64_t overview_count; // of the first page
    bool has_mask;
    bool are_unlike; // the chosen images cannot form one array
};

bool
tsi_tiff_has_signature(struct tsi_ranges *ranges)
{
    char start[4];
    return tsi_ranges_read(ranges, 0, sizeof start, start, NULL) == TESS_OK &&
           (memcmp(start, "II*\0", 4) == 0 || memcmp(start, "MM\0*", 4) == 0 ||
            memcmp(start, "II+\0", 4) == 0 || memcmp(start, "MM\0+", 4) == 0);
}

static tess_status
read_range(void *ranges, uint64_t offset, size_t bytes, void *out, struct tsi_error *error)
{
    return tsi_ranges_read(ranges, offset, bytes, out, error);
}

static tess_status
go_to(struct reader *reader, uint64_t offset, struct tsi_error *error)
{
    TIFF *tiff = reader->file.tiff;
    const bool is_there = tsi_libtiff.TIFFCurrentDirOffset(tiff) == offset ||
                          tsi_libtiff.TIFFSetSubDirectory(tiff, offset) == 1;
    return tsi_libtiff_check(&reader->file, is_there, error);
}

static tess_status
note_directory(struct reader *reader)
{
    TIFF *tiff = reader->file.tiff;
    uint16_t child_count = 0;
    const uint64_t *children = NULL;
    tsi_libtiff.TIFFGetField(tiff, TIFFTAG_SUBIFD, &child_count, &children);
    if (reader->directories.count + child_count >= TSI_TIFF_IMAGES_MAX) {
        return tsi_error_set(reader->error, TESS_ELIMIT, "it has more than %d images",
                             TSI_TIFF_IMAGES_MAX);
    }
    struct directory directory = {tsi_libtiff.TIFFCurrentDirOffset(tiff),
                                  .type = tsi_libtiff_u32(tiff, TIFFTAG_SUBFILETYPE, 0)};
    bool has_memory = tsi_vec_push(&reader->directories, directory);
    for (int i = 0; i < child_count && has_memory; i++) {
        directory = (struct directory){children[i], .is_child = true};
        has_memory = children[i] == 0 || tsi_vec_push(&reader->directories, directory);
    }
    reader->chain_count++;
    return has_memory ? TESS_OK : tsi_entry_no_memory(reader->error);
}

// Reads the chain up to directory `last`. Each link may cost a request to a server, so evenly
// spaced directories are fetched ahead.
static tess_status
follow_chain(struct reader *reader, int64_t last)
{
    TIFF *tiff = reader->file.tiff;
    uint64_t previous = 0;
    uint64_t distance = 0;
    tess_status status = note_directory(reader);
    while (status == TESS_OK && reader->chain_count <= last &&
           tsi_libtiff.TIFFLastDirectory(tiff) == 0) {
        const uint64_t offset = tsi_libtiff.TIFFCurrentDirOffset(tiff);
        for (uint64_t i = 1; i <= AHEAD_COUNT && offset - previous == distance; i++) {
            tsi_ranges_want(&reader->ranges, offset + i * distance, 1);
        }
        distance = offset - previous;
        previous = offset;
        status = tsi_libtiff_check(&reader->file, tsi_libtiff.TIFFReadDirectory(tiff) == 1,
                                   reader->error);
        status = status == TESS_OK ? note_directory(reader) : status;
    }
    return status;
}

static tess_status
choose(struct reader *reader, uint64_t offset)
{
    return tsi_vec_push(&reader->chosen, offset) ? TESS_OK : tsi_entry_no_memory(reader->error);
}

// `*overviews` counts those since the last page.
static int64_t
classify(struct reader *reader, struct directory directory, int64_t *overviews)
{
    const uint32_t type = directory.type & (FILETYPE_REDUCEDIMAGE | FILETYPE_MASK);
    if (reader->page_count == 0 || (type == 0 && !directory.is_child)) {
        reader->page_count++;
        *overviews = 0;
        return 0;
    }
    if (type == FILETYPE_REDUCEDIMAGE) {
        reader->overview_count += reader->page_count == 1;
        return ++*overviews;
    }
    reader->has_mask |= type == FILETYPE_MASK;
    return type == FILETYPE_MASK ? LEVEL_MASK : LEVEL_OTHER;
}

// Chooses nothing unless each page has one image of this level.
static tess_status
choose_level(struct reader *reader, int64_t level)
{
    tess_status status = follow_chain(reader, INT64_MAX);
    int64_t overviews = 0;
    for (size_t i = 0; i < reader->directories.count && status == TESS_OK; i++) {
        struct directory directory = reader->directories.items[i];
        if (directory.is_child && (level != 0 || reader->page_count == 1)) {
            status = go_to(reader, directory.offset, reader->error);
            directory.type = tsi_libtiff_u32(reader->file.tiff, TIFFTAG_SUBFILETYPE, 0);
        }
        if (status == TESS_OK && classify(reader, directory, &overviews) == level &&
            (int64_t)reader->chosen.count == reader->page_count - 1) {
            status = choose(reader, directory.offset);
        }
    }
    if ((int64_t)reader->chosen.count != reader->page_count) {
        tsi_vec_clear(&reader->chosen);
    }
    return status;
}

// If `*text` starts with `prefix` and a number, skips both and returns the number; otherwise −1.
static int64_t
take_number(const char **text, const char *prefix)
{
    const size_t length = strlen(prefix);
    if (strncmp(*text, prefix, length) != 0 || (*text)[length] < '0' || (*text)[length] > '9') {
        return -1;
    }
    return strtoll(*text + length, (char **)text, 10);
}

static tess_status
choose_by_name(struct reader *reader, const char *name)
{
    const char *rest = name;
    tess_status status = TESS_OK;
    if (name[0] == '\0' || strcmp(name, "mask") == 0) {
        status = choose_level(reader, name[0] == '\0' ? 0 : LEVEL_MASK);
        rest = "";
    } else if (name[0] == '@') {
        for (int64_t offset = take_number(&rest, "@"); offset >= 0 && status == TESS_OK;
             offset = take_number(&rest, ",")) {
            status = choose(reader, (uint64_t)offset);
        }
    } else if (name[0] == 'i') {
        const int64_t number = take_number(&rest, "image_");
        status = follow_chain(reader, number);
        if (status == TESS_OK && reader->chain_count - 1 == number) {
            status = choose(reader, tsi_libtiff.TIFFCurrentDirOffset(reader->file.tiff));
        }
    } else {
        const int64_t level = take_number(&rest, "overview_");
        status = tsi_tiff_inherit_attributes(reader->file.tiff, reader->entry, reader->error);
        status = status == TESS_OK && level > 0 ? choose_level(reader, level) : status;
    }
    return status == TESS_OK && (reader->chosen.count == 0 || rest[0] != '\0')
               ? tsi_entry_not_found(name, reader->error)
               : status;
}

static tess_status
begin_array(struct reader *reader, const struct tsi_tiff_image *image, struct tsi_error *error)
{
    struct tsi_entry *entry = reader->entry;
    struct tsi_layout *layout = &entry->layout;
    uint32_t file = 0;
    layout->location = *reader->ranges.objects->location;
    if (!reader->ranges.is_remote) {
        layout->location.state = tsi_disk_state_with_fingerprint(&reader->ranges.file);
    }
    tess_status status = tsi_tiff_layout(reader->file.tiff, image, (int64_t)reader->chosen.count,
                                         &entry->arena, layout, entry->told.dimensions, error);
    entry->has_table = true;
    entry->told.dtype = layout->dtype;
    entry->told.shape = layout->shape;
    entry->told.chunks.ndim = layout->shape.ndim;
    memcpy(entry->told.chunks.size, layout->chunk, sizeof layout->chunk);
    status =
        status == TESS_OK ? tsi_tiff_attributes(reader->file.tiff, image, entry, error) : status;
    return status == TESS_OK
               ? tsi_chunk_table_add_file(&entry->table, &layout->location, &file, error)
               : status;
}

static tess_status
check_alike(struct reader *reader, const struct tsi_tiff_image *image, struct tsi_error *error)
{
    const struct tsi_layout *first = &reader->entry->layout;
    struct tsi_arena arena = {0};
    struct tsi_layout layout = {0};
    const char *dimensions[TESS_NDIM_MAX] = {0};
    const tess_status status =
        tsi_tiff_layout(reader->file.tiff, image, (int64_t)reader->chosen.count, &arena, &layout,
                        dimensions, error);
    reader->are_unlike =
        status == TESS_OK &&
        (layout.dtype != first->dtype ||
         memcmp(layout.shape.size, first->shape.size, sizeof layout.shape.size) != 0 ||
         memcmp(layout.chunk, first->chunk, sizeof layout.chunk) != 0 ||
         !tsi_codecs_are_equal(&layout.codecs, &first->codecs) ||
         !tsi_tiff_shares_nodata(reader->file.tiff, reader->entry));
    tsi_arena_fini(&arena);
    return reader->are_unlike
               ? tsi_error_unsupported(error, TESS_EFORMAT,
                                       "its pages differ in shape, dtype or encoding")
               : status;
}

// What is wrong with an image is left in the refusal of the entry.
static tess_status
describe_chosen(struct reader *reader)
{
    struct tsi_error *refusal = &reader->entry->refusal;
    tess_status status = TESS_OK;
    for (size_t i = 0; i < reader->chosen.count && status == TESS_OK; i++) {
        struct tsi_tiff_image image;
        status = go_to(reader, reader->chosen.items[i], refusal);
        status = status == TESS_OK ? tsi_tiff_image_read(&reader->file, &image, refusal) : status;
        reader->are_unlike = i > 0 && refusal->is_unsupported;
        if (status == TESS_OK) {
            status = i == 0 ? begin_array(reader, &image, refusal)
                            : check_alike(reader, &image, refusal);
        }
        status = status == TESS_OK ? tsi_tiff_image_add_chunks(&reader->file, &image, (int64_t)i,
                                                               reader->entry, refusal)
                                   : status;
    }
    return status == TESS_ENOMEM ? tsi_error_copy(reader->error, refusal)
                                 : tsi_libtiff_check(&reader->file, true, reader->error);
}

static tess_status
turn_into_group(struct reader *reader)
{
    struct tsi_entry *entry = reader->entry;
    tess_status status = TESS_OK;
    entry->told = (tess_entry){.format = entry->told.format, .is_group = true};
    entry->refusal = (struct tsi_error){0};
    entry->has_table = false;
    entry->has_order = true;
    json_object_clear(entry->attributes);
    json_object_clear(entry->attribute_dtypes);
    for (int64_t i = 0; i < reader->chain_count && status == TESS_OK; i++) {
        char name[32];
        snprintf(name, sizeof name, "image_%" PRId64, i);
        status = tsi_names_add(&entry->members, name, strlen(name), reader->error);
    }
    return status;
}

// ImageJ, tifffile and MetaMorph can store a whole stack behind the directory of its first page.
static bool
has_hidden_pages(const struct reader *reader)
{
    const char *description = tsi_json_text(reader->entry->attributes, "description");
    const char *images = strstr(description, "\nimages=");
    const void *planes = NULL;
    return (images != NULL && take_number(&images, "\nimages=") > reader->page_count) ||
           strstr(description, "\"truncated\": true") != NULL ||
           tsi_libtiff_list(reader->file.tiff, TAG_METAMORPH_PLANES, TIFF_RATIONAL, &planes) >
               reader->page_count;
}

static tess_status
complete_root(struct reader *reader)
{
    struct tsi_entry *entry = reader->entry;
    if (reader->are_unlike) {
        return turn_into_group(reader);
    }
    if (entry->refusal.status == TESS_OK && has_hidden_pages(reader)) {
        tsi_error_unsupported(&entry->refusal, TESS_EFORMAT,
                              "a stack with fewer TIFF directories than pages is not supported; "
                              "'image_0' is its first page");
    }
    tess_status status = TESS_OK;
    if (reader->overview_count > 0) {
        status = tsi_entry_set_attribute(
            entry, "tiff_overviews", json_integer(reader->overview_count), TESS_I32, reader->error);
    }
    if (status == TESS_OK && reader->has_mask) {
        status = tsi_entry_set_attribute(entry, "tiff_mask", json_string("mask"), TESS_NONE,
                                         reader->error);
    }
    return status;
}

tess_status
tsi_tiff_describe(const struct tsi_objects *objects, const char *name, struct tsi_entry *entry,
                  struct tsi_error *error)
{
    struct reader reader = {tsi_ranges_of(objects), .entry = entry, .error = error};
    reader.ranges.ahead_count = 1; // the values of tags usually follow their directory
    reader.file = (struct tsi_libtiff_file){read_range, &reader.ranges,
                                            .bytes = (uint64_t)reader.ranges.file.info.st_size};
    entry->told.format = "tiff";
    tess_status status = tsi_libtiff_open(&reader.file, TSI_TIFF_TAG_BYTES_MAX, error);
    status = status == TESS_OK ? choose_by_name(&reader, name) : status;
    status = status == TESS_OK ? describe_chosen(&reader) : status;
    status = status == TESS_OK && name[0] == '\0' ? complete_root(&reader) : status;
    tsi_libtiff_close(&reader.file);
    tsi_ranges_fini(&reader.ranges);
    tsi_vec_fini(&reader.directories);
    tsi_vec_fini(&reader.chosen);
    return status;
}
