// SPDX-License-Identifier: Apache-2.0
//
// The thread and whoever began it share the record, and the last of them frees it: who gives a
// buffer up waits for what is done with the caller's memory, but not for the system.

#include "engine/base/maker.h"

#include <pthread.h>

#include "engine/base/memory.h"
#include "engine/base/pages.h"
#include "engine/base/thread.h"

struct tsi_maker {
    size_t bytes;
    tsi_maker_fill *fill;
    void *context;
    atomic_bool stop;
    atomic_bool done;

    pthread_mutex_t lock; // of what follows
    pthread_cond_t changed;
    struct tsi_buf *buf;
    bool is_filling;
    int users; // that have not let it go
};

// The lock is held, and is not any more.
static void
let_go(struct tsi_maker *maker)
{
    const bool is_last = --maker->users == 0;
    pthread_mutex_unlock(&maker->lock);
    if (is_last) {
        pthread_cond_destroy(&maker->changed);
        pthread_mutex_destroy(&maker->lock);
        tsi_buf_unref(maker->buf);
        tsi_free(maker);
    }
}

static void *
make(void *argument)
{
    struct tsi_maker *maker = argument;
    tsi_pages_may_wait();
    struct tsi_buf *buf = tsi_buf_new(maker->bytes);
    pthread_mutex_lock(&maker->lock);
    maker->buf = buf;
    if (buf != NULL && maker->fill != NULL && !atomic_load(&maker->stop)) {
        maker->is_filling = true;
        pthread_mutex_unlock(&maker->lock);
        maker->fill(maker->context, buf, &maker->stop);
        pthread_mutex_lock(&maker->lock);
        maker->is_filling = false;
        pthread_cond_broadcast(&maker->changed);
    }
    atomic_store(&maker->done, true);
    let_go(maker);
    return NULL;
}

struct tsi_maker *
tsi_maker_begin(size_t bytes, tsi_maker_fill *fill, void *context)
{
    pthread_t thread;
    struct tsi_maker *maker = tsi_calloc(1, sizeof *maker);
    if (maker == NULL) {
        return NULL;
    }
    maker->bytes = bytes;
    maker->fill = fill;
    maker->context = context;
    maker->users = 2;
    pthread_mutex_init(&maker->lock, NULL);
    pthread_cond_init(&maker->changed, NULL);
    if (tsi_thread_create(&thread, make, maker) != 0) {
        maker->users = 1;
        pthread_mutex_lock(&maker->lock);
        let_go(maker);
        return NULL;
    }
    pthread_detach(thread);
    return maker;
}

bool
tsi_maker_is_done(const struct tsi_maker *maker)
{
    return atomic_load(&maker->done);
}

struct tsi_buf *
tsi_maker_end(struct tsi_maker *maker)
{
    if (maker == NULL) {
        return NULL;
    }
    struct tsi_buf *buf = NULL;
    const bool was_done = atomic_load(&maker->done);
    pthread_mutex_lock(&maker->lock);
    atomic_store(&maker->stop, true);
    while (maker->is_filling) {
        pthread_cond_wait(&maker->changed, &maker->lock);
    }
    if (was_done) {
        buf = maker->buf;
        maker->buf = NULL;
    }
    let_go(maker);
    return buf;
}
