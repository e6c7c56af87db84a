// SPDX-License-Identifier: Apache-2.0
//
// The threads of channels must not wait for an interpreter, so they leave released tokens in a
// list. There is always room in it for all objects. A channel's lock is taken before this one.

#include "engine/task/objects.h"

#include <pthread.h>
#include <sys/random.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/map.h"
#include "engine/base/vec.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_released = PTHREAD_COND_INITIALIZER;
static uint64_t process;
static struct tsi_map sizes;
static TSI_VEC(uint64_t) released;

uint64_t
tsi_objects_process(void)
{
    pthread_mutex_lock(&lock);
    if (process == 0 && getrandom(&process, sizeof process, 0) != (ssize_t)sizeof process) {
        process = tsi_clock_wall_ns() ^ (uint64_t)getpid() << 40;
    }
    const uint64_t id = process;
    pthread_mutex_unlock(&lock);
    return id;
}

bool
tsi_objects_set(uint64_t token, uint64_t bytes)
{
    bool is_good = true;
    pthread_mutex_lock(&lock);
    if (bytes == 0) {
        tsi_map_remove(&sizes, token);
    } else {
        is_good = tsi_vec_reserve(&released, sizes.count + 1) && tsi_map_put(&sizes, token, bytes);
    }
    pthread_mutex_unlock(&lock);
    return is_good;
}

uint64_t
tsi_objects_bytes(uint64_t token)
{
    pthread_mutex_lock(&lock);
    const uint64_t *found = tsi_map_get(&sizes, token);
    const uint64_t bytes = found != NULL ? *found : 0;
    pthread_mutex_unlock(&lock);
    return bytes;
}

void
tsi_objects_visit(void (*visit)(void *context, uint64_t token, uint64_t bytes), void *context)
{
    uint64_t token;
    uint64_t bytes;
    pthread_mutex_lock(&lock);
    for (size_t cursor = 0; tsi_map_next(&sizes, &cursor, &token, &bytes);) {
        visit(context, token, bytes);
    }
    pthread_mutex_unlock(&lock);
}

void
tsi_objects_release(uint64_t token)
{
    pthread_mutex_lock(&lock);
    if (tsi_map_remove(&sizes, token) && tsi_vec_push(&released, token)) {
        pthread_cond_signal(&has_released);
    }
    pthread_mutex_unlock(&lock);
}

size_t
tsi_objects_await_released(uint64_t *tokens, size_t capacity)
{
    size_t count = 0;
    pthread_mutex_lock(&lock);
    while (released.count == 0) {
        pthread_cond_wait(&has_released, &lock);
    }
    while (count < capacity && released.count > 0) {
        tokens[count++] = tsi_vec_pop(&released);
    }
    pthread_mutex_unlock(&lock);
    return count;
}
