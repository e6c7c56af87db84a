// SPDX-License-Identifier: Apache-2.0
//
// The values that the queue holds. It reads nothing in them but tickets and the tokens of arrays.

#include "scheduler/queue/queue_state.h"

// Without memory to count it, an array is not taken over, and goes with the session that kept it.
static void
count_kept(struct tsi_queue *queue, const struct tsi_queue_value *value, bool is_held)
{
    struct tsi_take take = tsi_take_of(value->bytes, value->count);
    uint64_t token;
    while (value->has_kept && tsi_value_next(&take, TESS_VALUE_KEPT, &token)) {
        uint64_t *count = tsi_map_get(&queue->kept, token);
        if (count != NULL && (is_held || *count > 1)) {
            *count = is_held ? *count + 1 : *count - 1;
        } else if (is_held ? tsi_map_put(&queue->kept, token, 1)
                           : tsi_map_remove(&queue->kept, token)) {
            queue->config.on_kept(queue->config.context, token, is_held);
            if (!is_held) {
                tsi_queue_process_release(queue, token);
            }
        }
    }
}

bool
tsi_queue_value_init(struct tsi_queue *queue, struct tsi_queue_value *value,
                     const unsigned char *bytes, size_t count, bool has_kept)
{
    *value = (struct tsi_queue_value){.bytes = count > 0 ? tsi_alloc(count) : NULL};
    if (value->bytes == NULL) {
        return count == 0;
    }
    memcpy(value->bytes, bytes, count);
    value->count = count;
    value->has_kept = has_kept;
    queue->stats.bytes += count;
    count_kept(queue, value, true);
    return true;
}

void
tsi_queue_value_fini(struct tsi_queue *queue, struct tsi_queue_value *value)
{
    count_kept(queue, value, false);
    queue->stats.bytes -= value->count;
    queue->bulky_bytes -= value->is_bulky ? value->count : 0;
    tsi_free(value->bytes);
}

void
tsi_queue_value_report(struct tsi_queue *queue, struct tsi_queue_task *task,
                       const unsigned char *bytes, size_t count)
{
    tsi_queue_value_fini(queue, &task->progress);
    tsi_queue_value_init(queue, &task->progress, bytes, count, false);
}

// What a task with TESS_CALL_ANY_OUTCOME gets for an input that has failed.
static void
put_failure(const struct tsi_queue_task *input, struct tsi_put *put)
{
    const tess_value parts[] = {
        tess_value_text(tess_status_name(input->status)),
        tess_value_bytes((const char *)input->value.bytes, input->value.count)};
    const tess_value items[] = {tess_value_text("failure"), tess_value_list(parts, 2)};
    tsi_value_put(put, &(tess_value){.kind = TESS_VALUE_TAGGED, .count = 2, .items = items}, NULL);
}

size_t
tsi_queue_value_bytes(const struct tsi_queue_task *task)
{
    enum { FAILURE_BYTES_MAX = 64 }; // beside its message
    size_t bytes = task->value.count - task->input_count * TSI_VALUE_TICKET_BYTES;
    for (size_t i = 0; i < task->input_count; i++) {
        const struct tsi_queue_task *input = task->inputs[i].input;
        bytes += input->value.count + (input->status != TESS_OK ? FAILURE_BYTES_MAX : 0);
    }
    return bytes;
}

void
tsi_queue_value_put(const struct tsi_queue_task *task, struct tsi_put *put)
{
    struct tsi_take take = tsi_take_of(task->value.bytes, task->value.count);
    for (size_t i = 0; i < task->input_count; i++) {
        const struct tsi_queue_task *input = task->inputs[i].input;
        const unsigned char *from = take.at;
        uint64_t id;
        tsi_value_next(&take, TESS_VALUE_TICKET, &id);
        tsi_put_bytes(put, from, (size_t)(take.at - from) - TSI_VALUE_TICKET_BYTES);
        if (input->status == TESS_OK) {
            tsi_put_bytes(put, input->value.bytes, input->value.count);
        } else {
            put_failure(input, put);
        }
    }
    tsi_put_bytes(put, take.at, tsi_take_left(&take));
}
