// SPDX-License-Identifier: Apache-2.0
//
// The beginning and the end of a queue. At the end nothing is told to anybody.

#include "scheduler/queue/queue_state.h"

struct tsi_queue *
tsi_queue_new(const struct tsi_queue_config *config)
{
    struct tsi_queue *queue = tsi_calloc(1, sizeof *queue);
    if (queue != NULL) {
        queue->config = *config;
        TAILQ_INIT(&queue->open);
        TAILQ_INIT(&queue->ended);
        TAILQ_INIT(&queue->leaving);
        TAILQ_INIT(&queue->forgotten);
        TAILQ_INIT(&queue->active);
        TAILQ_INIT(&queue->functions);
    }
    return queue;
}

static void
free_records(struct tsi_map *map)
{
    uint64_t key;
    uint64_t record;
    for (size_t cursor = 0; tsi_map_next(map, &cursor, &key, &record);) {
        tsi_free((void *)(uintptr_t)record);
    }
    tsi_map_fini(map);
}

void
tsi_queue_free(struct tsi_queue *queue)
{
    uint64_t key;
    uint64_t record;
    if (queue == NULL) {
        return;
    }
    for (size_t cursor = 0; tsi_map_next(&queue->tasks, &cursor, &key, &record);) {
        struct tsi_queue_task *task = (void *)(uintptr_t)record;
        tsi_vec_fini(&task->more_watchers);
        tsi_free(task->value.bytes);
        tsi_free(task->progress.bytes);
        tsi_free(task);
    }
    for (size_t cursor = 0; tsi_map_next(&queue->names, &cursor, &key, &record);) {
        tsi_queue_name_free((void *)(uintptr_t)record);
    }
    for (size_t cursor = 0; tsi_map_next(&queue->peers, &cursor, &key, &record);) {
        tsi_queue_peer_free((void *)(uintptr_t)record);
    }
    tsi_queue_process_fini(queue);
    free_records(&queue->stocks);
    free_records(&queue->clients);
    free_records(&queue->lanes);
    tsi_map_fini(&queue->tasks);
    tsi_map_fini(&queue->names);
    tsi_map_fini(&queue->peers);
    tsi_map_fini(&queue->kept);
    tsi_free(queue->scratch.bytes);
    tsi_free(queue);
}

void
tsi_queue_drain(struct tsi_queue *queue)
{
    queue->is_draining = true;
}

struct tsi_queue_stats
tsi_queue_stats(const struct tsi_queue *queue)
{
    return queue->stats;
}
