// SPDX-License-Identifier: Apache-2.0
//
// A name holds a number that is never used again, and never an address, because names also arrive
// from the network.

#include "engine/function/unnamed.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/map.h"
#include "engine/base/memory.h"

#define PREFIX "(unnamed "

static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct tsi_map functions; // by their numbers
static uint64_t last_number;

static void
take_lock(void)
{
    pthread_mutex_lock(&lock);
}

static void
give_lock(void)
{
    pthread_mutex_unlock(&lock);
}

static void
watch_forks(void)
{
    (void)pthread_atfork(take_lock, give_lock, give_lock);
}

const char *
tsi_unnamed_add(struct tsi_unnamed **list, tess_status (*run)(tess_task *task), void *context,
                size_t bytes, tess_function_guard *guard)
{
    struct tsi_unnamed *entry = bytes < SIZE_MAX / 2 ? tsi_alloc(sizeof *entry + bytes) : NULL;
    if (entry == NULL) {
        return NULL;
    }
    *entry = (struct tsi_unnamed){
        .next = *list, .function = {entry->name, run, context}, .guard = guard};
    if (bytes > 0) {
        entry->function.user = memcpy(entry->context, context, bytes);
    }
    pthread_once(&once, watch_forks);
    take_lock();
    entry->number = ++last_number;
    snprintf(entry->name, sizeof entry->name, PREFIX "%" PRIu64 ")", entry->number);
    const bool has_memory = tsi_map_put(&functions, entry->number, (uint64_t)(uintptr_t)entry);
    give_lock();
    if (!has_memory) {
        tsi_free(entry);
        return NULL;
    }
    *list = entry;
    return entry->name;
}

void
tsi_unnamed_free_all(struct tsi_unnamed *list)
{
    if (list == NULL) {
        return;
    }
    take_lock();
    while (list != NULL) {
        struct tsi_unnamed *next = list->next;
        tsi_map_remove(&functions, list->number);
        tsi_free(list);
        list = next;
    }
    if (functions.count == 0) {
        tsi_map_fini(&functions);
        functions = (struct tsi_map){0};
    }
    give_lock();
}

bool
tsi_unnamed_is_name(const char *name)
{
    return strncmp(name, PREFIX, strlen(PREFIX)) == 0;
}

const struct tsi_unnamed *
tsi_unnamed_find(const char *name)
{
    if (!tsi_unnamed_is_name(name)) {
        return NULL;
    }
    pthread_once(&once, watch_forks);
    take_lock();
    const uint64_t *found = tsi_map_get(&functions, strtoull(name + strlen(PREFIX), NULL, 10));
    const struct tsi_unnamed *entry =
        found != NULL ? (struct tsi_unnamed *)(uintptr_t)*found : NULL;
    give_lock();
    return entry;
}
