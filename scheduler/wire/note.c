// SPDX-License-Identifier: Apache-2.0
//
// Names travel with their final zero, so that they are used where they lie.

#include "scheduler/wire/note.h"

#include "engine/base/status.h"

size_t
tsi_note_put(struct tsi_put *put, const struct tsi_note *note)
{
    const size_t start = put->count;
    tsi_put_u8(put, note->kind);
    tsi_put_u64(put, note->id);
    tsi_put_u32(put, note->number);
    tsi_put_u64(put, note->time_ns);
    tsi_put_blob(put, note->bytes, note->count);
    return start;
}

void
tsi_note_close(struct tsi_put *put, size_t start)
{
    const size_t body = start + TSI_NOTE_HEAD;
    if (!put->failed) {
        tsi_store_u32(put->bytes + body - sizeof(uint32_t), (uint32_t)(put->count - body));
    }
}

bool
tsi_note_take(struct tsi_take *take, struct tsi_note *note)
{
    if (take->at == take->end) {
        return false;
    }
    note->kind = tsi_take_u8(take);
    note->id = tsi_take_u64(take);
    note->number = tsi_take_u32(take);
    note->time_ns = tsi_take_u64(take);
    note->bytes = tsi_take_blob(take, &note->count);
    if (note->kind == TSI_NOTE_RESULT || note->kind == TSI_NOTE_STORED ||
        note->kind == TSI_NOTE_REFUSED) {
        tsi_take_check(take, note->number == TESS_OK || (tsi_status_is_error(note->number) &&
                                                         note->count <= TSI_NOTE_TEXT_MAX));
    }
    return !take->failed;
}

struct tsi_note
tsi_note_failure(uint64_t id, tess_status status, const char *text)
{
    return (struct tsi_note){.kind = TSI_NOTE_RESULT,
                             .id = id,
                             .number = status,
                             .bytes = (const unsigned char *)text,
                             .count = strlen(text)};
}

void
tsi_order_put(struct tsi_put *put, const struct tsi_order *order)
{
    tsi_put_u8(put, order->verb);
    tsi_put_u32(put, (uint32_t)order->options.priority);
    tsi_put_u32(put, order->options.retries);
    tsi_put_u32(put, order->options.backoff_ms);
    tsi_put_u32(put, order->options.backoff_max_ms);
    tsi_put_u32(put, order->options.time_limit_ms);
    tsi_put_u64(put, order->options.not_before_ms);
    tsi_put_blob(put, order->name, strlen(order->name) + 1);
}

bool
tsi_order_is_name(const void *bytes, size_t count)
{
    return count > 1 && count <= TSI_ORDER_NAME_MAX + 1 && strnlen(bytes, count) == count - 1;
}

bool
tsi_order_take(struct tsi_take *take, struct tsi_order *order)
{
    size_t count;
    order->verb = tsi_take_u8(take);
    order->options.priority = (int)tsi_take_u32(take);
    order->options.retries = tsi_take_u32(take);
    order->options.backoff_ms = tsi_take_u32(take);
    order->options.backoff_max_ms = tsi_take_u32(take);
    order->options.time_limit_ms = tsi_take_u32(take);
    order->options.not_before_ms = tsi_take_u64(take);
    order->name = (const char *)tsi_take_blob(take, &count);
    return !take->failed && order->verb < TSI_VERB_COUNT && tsi_order_is_name(order->name, count) &&
           take->at != take->end && (order->verb != TSI_VERB_CALL || *take->at == TESS_VALUE_LIST);
}
