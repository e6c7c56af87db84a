// SPDX-License-Identifier: Apache-2.0
//
// Checking needs neither memory nor recursion: it counts the heads that are still owed.

#include "scheduler/wire/value.h"

#include "engine/base/memory.h"
#include "engine/base/saturate.h"
#include "tessera/geometry.h"

enum { ALIGNMENT = 16 };

// How a kind is written.
enum form { FORM_EMPTY, FORM_WORD, FORM_RUN, FORM_ITEMS, FORM_ARRAY, FORM_KEPT, FORM_BAD };

static enum form
form_of(tess_value_kind kind)
{
    static const enum form forms[TESS_VALUE_KIND_COUNT] = {
        [TESS_VALUE_NONE] = FORM_EMPTY,     [TESS_VALUE_BOOL] = FORM_WORD,
        [TESS_VALUE_INT] = FORM_WORD,       [TESS_VALUE_REAL] = FORM_WORD,
        [TESS_VALUE_TEXT] = FORM_RUN,       [TESS_VALUE_BYTES] = FORM_RUN,
        [TESS_VALUE_BIG_INT] = FORM_RUN,    [TESS_VALUE_LIST] = FORM_ITEMS,
        [TESS_VALUE_TUPLE] = FORM_ITEMS,    [TESS_VALUE_MAP] = FORM_ITEMS,
        [TESS_VALUE_KEYWORDS] = FORM_ITEMS, [TESS_VALUE_ARRAY] = FORM_ARRAY,
        [TESS_VALUE_KEPT] = FORM_KEPT,      [TESS_VALUE_TICKET] = FORM_WORD,
        [TESS_VALUE_TAGGED] = FORM_ITEMS};
    return (unsigned)kind < TESS_VALUE_KIND_COUNT ? forms[kind] : FORM_BAD;
}

// The bytes of text or elements that a sound head has.
static uint64_t
payload_bytes(const tess_value *value)
{
    if (value->kind != TESS_VALUE_ARRAY) {
        return form_of(value->kind) == FORM_RUN ? value->count : 0;
    }
    uint64_t bytes = tess_dtype_bytes(value->dtype);
    for (int axis = 0; axis < value->ndim; axis++) {
        bytes = tsi_saturate_multiply(bytes, (uint64_t)value->shape[axis]);
    }
    return bytes;
}

static bool
has_shape(const tess_value *value)
{
    bool has = value->ndim == 0 ||
               (value->ndim > 0 && value->ndim <= TESS_NDIM_MAX && value->shape != NULL);
    for (int axis = 0; has && axis < value->ndim; axis++) {
        has = value->shape[axis] >= 0;
    }
    return has;
}

// What is wrong with a head; NULL if nothing is.
static const char *
find_flaw(const tess_value *value)
{
    switch (value->kind) {
    case TESS_VALUE_BOOL:
        return value->integer == 0 || value->integer == 1 ? NULL : "a bool is neither 0 nor 1";
    case TESS_VALUE_MAP:
    case TESS_VALUE_KEYWORDS:
        return value->count % 2 == 0 ? NULL : "a map has a key without a value";
    case TESS_VALUE_TAGGED:
        return value->count == 2 ? NULL : "a tagged value does not have two items";
    case TESS_VALUE_ARRAY:
    case TESS_VALUE_KEPT:
        return tess_dtype_bytes(value->dtype) == 0 ? "an array has no dtype"
               : has_shape(value)                  ? NULL
                                                   : "an array has an invalid shape";
    case TESS_VALUE_TICKET:
        return value->integer != 0 ? NULL : "a ticket belongs to a call that could not be made";
    default:
        return form_of(value->kind) != FORM_BAD ? NULL : "a value has an unknown kind";
    }
}

static bool
lacks_memory(const tess_value *value)
{
    if (form_of(value->kind) == FORM_ITEMS) {
        return value->count > 0 && value->items == NULL;
    }
    return payload_bytes(value) > 0 &&
           (value->kind == TESS_VALUE_ARRAY ? value->data : value->text) == NULL;
}

static void
put_head(struct tsi_put *put, const tess_value *value)
{
    uint64_t word = (uint64_t)value->integer;
    if (value->kind == TESS_VALUE_REAL) {
        memcpy(&word, &value->real, sizeof word);
    }
    tsi_put_u8(put, (uint8_t)value->kind);
    switch (form_of(value->kind)) {
    case FORM_WORD:
        tsi_put_u64(put, word);
        break;
    case FORM_RUN:
        tsi_put_blob(put, value->text, value->count);
        break;
    case FORM_ITEMS:
        tsi_put_u32(put, (uint32_t)value->count);
        break;
    case FORM_ARRAY:
        tsi_put_u8(put, (uint8_t)value->dtype);
        tsi_put_u8(put, (uint8_t)value->ndim);
        for (int axis = 0; axis < value->ndim; axis++) {
            tsi_put_u64(put, (uint64_t)value->shape[axis]);
        }
        tsi_put_blob(put, value->data, payload_bytes(value));
        break;
    case FORM_KEPT:
        tsi_put_u8(put, (uint8_t)value->dtype);
        tsi_put_u64(put, word);
        break;
    default:
        break;
    }
}

static tess_status
fail_deep(struct tsi_error *error)
{
    return tsi_error_set(error, TESS_ELIMIT, "a value is nested more than %d deep",
                         TESS_VALUE_DEPTH_MAX);
}

static tess_status
put_tree(struct tsi_put *put, const tess_value *value, int depth, size_t end,
         struct tsi_error *error)
{
    const char *flaw = find_flaw(value);
    if (flaw != NULL || lacks_memory(value)) {
        return tsi_error_set(error, TESS_EINVAL, "%s",
                             flaw != NULL ? flaw : "a value points to NULL");
    }
    if (depth > TESS_VALUE_DEPTH_MAX) {
        return fail_deep(error);
    }
    const bool may_fit = payload_bytes(value) <= TESS_VALUE_BYTES_MAX;
    if (may_fit) {
        put_head(put, value);
    }
    if (!may_fit || put->count > end) {
        return tsi_error_set(error, TESS_ELIMIT,
                             "a value has more than %d MiB; let large arrays stay in the cluster",
                             TESS_VALUE_BYTES_MAX >> 20);
    }
    tess_status status = put->failed ? tsi_error_set(error, TESS_ENOMEM, "out of memory") : TESS_OK;
    const size_t count = form_of(value->kind) == FORM_ITEMS ? value->count : 0;
    for (size_t i = 0; i < count && status == TESS_OK; i++) {
        status = put_tree(put, &value->items[i], depth + 1, end, error);
    }
    return status;
}

tess_status
tsi_value_put(struct tsi_put *put, const tess_value *value, struct tsi_error *error)
{
    return put_tree(put, value, 0, put->count + TESS_VALUE_BYTES_MAX, error);
}

bool
tsi_value_has_kept(const tess_value *value)
{
    bool has = value->kind == TESS_VALUE_KEPT;
    for (size_t i = 0; form_of(value->kind) == FORM_ITEMS && i < value->count && !has; i++) {
        has = tsi_value_has_kept(&value->items[i]);
    }
    return has;
}

static void
take_array(struct tsi_take *take, tess_value *value, int64_t shape[TESS_NDIM_MAX])
{
    size_t bytes;
    value->dtype = (tess_dtype)tsi_take_u8(take);
    value->ndim = tsi_take_u8(take);
    value->shape = shape;
    for (int axis = 0; axis < value->ndim && axis < TESS_NDIM_MAX; axis++) {
        shape[axis] = (int64_t)tsi_take_u64(take);
    }
    value->data = tsi_take_blob(take, &bytes);
    tsi_take_check(take, find_flaw(value) == NULL && payload_bytes(value) == bytes);
    value->count = take->failed ? 0 : bytes / tess_dtype_bytes(value->dtype);
}

// It points into the bytes and to `shape`, and has no items yet. After a failure it is NONE.
static tess_value
take_head(struct tsi_take *take, int64_t shape[TESS_NDIM_MAX])
{
    tess_value value = {.kind = (tess_value_kind)tsi_take_u8(take)};
    switch (form_of(value.kind)) {
    case FORM_WORD:
        memcpy(value.kind == TESS_VALUE_REAL ? (void *)&value.real : (void *)&value.integer,
               &(uint64_t){tsi_take_u64(take)}, sizeof(uint64_t));
        break;
    case FORM_RUN:
        value.text = (const char *)tsi_take_blob(take, &value.count);
        break;
    case FORM_ITEMS:
        value.count = tsi_take_count(take, 1);
        break;
    case FORM_ARRAY:
        take_array(take, &value, shape);
        break;
    case FORM_KEPT:
        value.dtype = (tess_dtype)tsi_take_u8(take);
        value.integer = (int64_t)tsi_take_u64(take);
        break;
    default:
        break;
    }
    tsi_take_check(take, find_flaw(&value) == NULL);
    return take->failed ? (tess_value){.kind = TESS_VALUE_NONE} : value;
}

// With room for a zero after them.
static size_t
round_up(size_t bytes)
{
    return (bytes / ALIGNMENT + 1) * ALIGNMENT;
}

// The memory that a head points to when it is read.
static size_t
room_of(const tess_value *value)
{
    switch (form_of(value->kind)) {
    case FORM_RUN:
        return round_up(value->count);
    case FORM_ITEMS:
        return round_up(value->count * sizeof *value);
    case FORM_ARRAY:
        return round_up(payload_bytes(value)) + round_up((size_t)value->ndim * sizeof(int64_t));
    default:
        return 0;
    }
}

bool
tsi_value_check(const unsigned char *bytes, size_t count, struct tsi_value_summary *summary)
{
    struct tsi_take take = tsi_take_of(bytes, count);
    int64_t shape[TESS_NDIM_MAX];
    *summary = (struct tsi_value_summary){.room = round_up(sizeof(tess_value))};
    tsi_take_check(&take, count <= TESS_VALUE_BYTES_MAX);
    for (uint64_t owed = 1; owed > 0 && !take.failed; owed--) {
        const tess_value value = take_head(&take, shape);
        owed += form_of(value.kind) == FORM_ITEMS ? value.count : 0;
        summary->room += room_of(&value);
        summary->tickets += value.kind == TESS_VALUE_TICKET ? 1 : 0;
        summary->kept += value.kind == TESS_VALUE_KEPT ? 1 : 0;
    }
    return !take.failed && take.at == take.end;
}

bool
tsi_value_next(struct tsi_take *take, tess_value_kind kind, uint64_t *id)
{
    int64_t shape[TESS_NDIM_MAX];
    while (take->at != take->end && !take->failed) {
        const tess_value value = take_head(take, shape);
        if (value.kind == kind) {
            *id = (uint64_t)value.integer;
            return true;
        }
    }
    return false;
}

static void *
copy_into(unsigned char **room, const void *bytes, size_t count)
{
    unsigned char *copy = *room;
    if (bytes != NULL) {
        memcpy(copy, bytes, count);
    }
    copy[count] = 0;
    *room += round_up(count);
    return copy;
}

// False if it is too deep.
static bool
read_tree(struct tsi_take *take, tess_value *value, int depth, unsigned char **room)
{
    int64_t shape[TESS_NDIM_MAX];
    bool is_whole = depth <= TESS_VALUE_DEPTH_MAX;
    *value = take_head(take, shape);
    if (form_of(value->kind) == FORM_RUN) {
        value->text = copy_into(room, value->text, value->count);
    } else if (value->kind == TESS_VALUE_ARRAY) {
        value->data = copy_into(room, value->data, payload_bytes(value));
        value->shape = copy_into(room, shape, (size_t)value->ndim * sizeof *shape);
    } else if (form_of(value->kind) == FORM_ITEMS) {
        tess_value *items = (void *)*room;
        *room += room_of(value);
        value->items = items;
        for (size_t i = 0; i < value->count && is_whole; i++) {
            is_whole = read_tree(take, &items[i], depth + 1, room);
        }
    }
    return is_whole;
}

tess_value *
tsi_value_read(const unsigned char *bytes, size_t count, struct tsi_error *error)
{
    struct tsi_take take = tsi_take_of(bytes, count);
    struct tsi_value_summary summary;
    if (!tsi_value_check(bytes, count, &summary)) {
        tsi_error_set(error, TESS_EPROTOCOL, "a value is malformed");
        return NULL;
    }
    tess_value *value = tsi_alloc(summary.room);
    if (value == NULL) {
        tsi_error_set(error, TESS_ENOMEM, "out of memory for a value");
        return NULL;
    }
    unsigned char *room = (unsigned char *)value + round_up(sizeof *value);
    if (!read_tree(&take, value, 0, &room)) {
        fail_deep(error);
        tsi_free(value);
        return NULL;
    }
    return value; // NOLINT(clang-analyzer-core.StackAddressEscape): each shape has been copied
}
