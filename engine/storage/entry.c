// SPDX-License-Identifier: Apache-2.0
//
// An entry owns all that it tells, in its arena and its attributes.

#include "engine/storage/entry.h"

#include <inttypes.h>
#include <string.h>

#include "engine/base/dtype.h"

const char *
tess_entry_unfinished(const tess_entry *entry)
{
    return entry != NULL ? ((const struct tsi_entry *)entry)->unfinished : NULL;
}

struct tsi_entry *
tsi_entry_new(void)
{
    struct tsi_entry *entry = tsi_calloc(1, sizeof *entry);
    if (entry != NULL) {
        entry->members.arena = &entry->arena;
        entry->attributes = json_object();
        entry->attribute_dtypes = json_object();
        entry->stored_texts = json_object();
        entry->layout.name = "";
        entry->layout.witness = "";
    }
    return entry;
}

void
tess_entry_free(tess_entry *told)
{
    struct tsi_entry *entry = (struct tsi_entry *)told;
    if (entry != NULL) {
        json_decref(entry->attributes);
        json_decref(entry->attribute_dtypes);
        json_decref(entry->decoded_attributes);
        json_decref(entry->encoding);
        json_decref(entry->labels);
        json_decref(entry->enum_attributes);
        json_decref(entry->stored_texts);
        json_decref(entry->details.types);
        tess_strings_free(entry->details.strings);
        tsi_text_fini(&entry->details.text);
        tsi_vec_fini(&entry->details.dimensions);
        tsi_vec_fini(&entry->members.list);
        tsi_chunk_table_fini(&entry->table);
        tsi_arena_fini(&entry->arena);
        tsi_free(entry);
    }
}

tess_status
tsi_entry_no_memory(struct tsi_error *error)
{
    return tsi_error_set(error, TESS_ENOMEM, "no memory for metadata");
}

tess_status
tsi_entry_not_found(const char *name, struct tsi_error *error)
{
    return tsi_error_set(error, TESS_EINVAL, "there is no array or group '%s'",
                         name[0] != '\0' ? name : "/");
}

tess_status
tsi_entry_set_attribute(struct tsi_entry *entry, const char *name, json_t *value, tess_dtype dtype,
                        struct tsi_error *error)
{
    entry->single_count +=
        dtype == TESS_F32 && (strcmp(name, "scale_factor") == 0 || strcmp(name, "add_offset") == 0);
    json_t *key = tsi_json_of_text(name, strlen(name));
    const bool is_left_out = json_is_null(value);
    bool is_set =
        is_left_out || json_object_set_new(entry->attributes, json_string_value(key), value) == 0;
    if (is_left_out || dtype != TESS_NONE) {
        is_set &=
            json_object_set_new(entry->attribute_dtypes, json_string_value(key),
                                is_left_out ? value : json_string(tess_dtype_name(dtype))) == 0;
    }
    json_decref(key);
    return is_set ? TESS_OK : tsi_entry_no_memory(error);
}

tess_status
tsi_entry_set_stored_text(struct tsi_entry *entry, const char *name, json_t *stored,
                          struct tsi_error *error)
{
    return json_object_set_new_nocheck(entry->stored_texts, name, stored) == 0
               ? TESS_OK
               : tsi_entry_no_memory(error);
}

tess_status
tsi_entry_add_dimension(struct tsi_entry *entry, struct tsi_entry_dimension dimension,
                        struct tsi_error *error)
{
    dimension.name = tsi_arena_strdup(&entry->arena, dimension.name);
    if (dimension.name == NULL || !tsi_vec_push(&entry->details.dimensions, dimension)) {
        return tsi_entry_no_memory(error);
    }
    struct tsi_entry_dimension *all = entry->details.dimensions.items;
    for (size_t i = entry->details.dimensions.count - 1; i > 0 && all[i - 1].id > dimension.id;
         i--) {
        all[i] = all[i - 1];
        all[i - 1] = dimension;
    }
    return TESS_OK;
}

struct tsi_file_state
tsi_entry_file_state(const struct tsi_entry *entry, const struct tsi_disk_file *file)
{
    return entry->is_only_located ? tsi_disk_state(file) : tsi_disk_state_with_fingerprint(file);
}

void
tsi_entry_set_flat(struct tsi_entry *entry, const struct tsi_disk_file *file, int64_t offset,
                   bool is_fortran, bool is_big_endian)
{
    const tess_shape *shape = &entry->told.shape;
    int order[TESS_NDIM_MAX];
    entry->is_flat = true;
    entry->file = (struct tsi_flat_file){.path = file->name,
                                         .state = tsi_entry_file_state(entry, file),
                                         .offset = offset,
                                         .is_big_endian = is_big_endian};
    tsi_flat_order(shape->ndim, is_fortran, order);
    tsi_flat_strides(shape->ndim, shape->size, order, tess_dtype_bytes(entry->told.dtype),
                     entry->file.stride);
}

void
tsi_entry_unpad(struct tsi_padding padding, tess_dtype dtype, void *elements, size_t count)
{
    const size_t bytes = tess_dtype_bytes(dtype);
    const int above = 64 - 8 * (int)bytes + padding.high_bits;
    for (size_t i = 0; i < count && padding.low_bits + padding.high_bits > 0; i++) {
        uint64_t bits = 0;
        memcpy(&bits, (char *)elements + i * bytes, bytes);
        bits <<= above;
        bits = tsi_dtype_kind(dtype) == TSI_KIND_SIGNED
                   ? (uint64_t)((int64_t)bits >> (above + padding.low_bits))
                   : bits >> (above + padding.low_bits);
        memcpy((char *)elements + i * bytes, &bits, bytes);
    }
}

void
tsi_entry_check_flat(struct tsi_entry *entry, uint64_t end)
{
    const tess_entry *told = &entry->told;
    const uint64_t needed = tsi_flat_end(&entry->file, told->shape.ndim, told->shape.size,
                                         tess_dtype_bytes(told->dtype));
    if (needed > end || entry->file.offset < 0) {
        tsi_error_set(&entry->refusal, TESS_EFORMAT,
                      "it is truncated: its elements end at byte %" PRIu64 " of %" PRIu64, needed,
                      end);
    }
}

json_t *
tsi_entry_shown(const struct tsi_entry *entry)
{
    return entry->decoded_attributes != NULL ? entry->decoded_attributes : entry->attributes;
}

tess_status
tsi_entry_finish(struct tsi_entry *entry, struct tsi_error *error)
{
    tess_entry *told = &entry->told;
    const size_t count = entry->has_order ? entry->members.list.count : 0;
    const char *const *ordered =
        count > 0
            ? tsi_arena_copy(&entry->arena, entry->members.list.items, count * sizeof *ordered)
            : NULL;
    tsi_names_sort(&entry->members);
    told->members = entry->members.list.items;
    told->ordered_members =
        ordered != NULL && count == entry->members.list.count ? ordered : told->members;
    told->member_count = (int64_t)entry->members.list.count;
    told->refusal = entry->refusal.status != TESS_OK ? entry->refusal.text : NULL;
    told->is_unsupported = told->refusal != NULL && entry->refusal.is_unsupported;
    told->attributes = tsi_json_print(&entry->arena, tsi_entry_shown(entry));
    told->encoding =
        entry->encoding != NULL ? tsi_json_print(&entry->arena, entry->encoding) : "{}";
    told->attribute_dtypes = tsi_json_print(&entry->arena, entry->attribute_dtypes);
    return told->attributes != NULL && told->encoding != NULL && told->attribute_dtypes != NULL &&
                   (count == 0 || ordered != NULL) && !entry->details.text.failed
               ? TESS_OK
               : tsi_entry_no_memory(error);
}
