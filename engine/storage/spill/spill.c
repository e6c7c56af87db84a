// SPDX-License-Identifier: Apache-2.0
//
// Two lists under one lock, as in the worker's pool of threads: requests to do, and requests that
// ended. Room in the slab is taken and given back by the caller's thread alone. Control groups get
// other limits while a process runs, so now and then a thread looks whether there is room for pages
// of the file.
//
// To shorten a file can take seconds. A thread does it, once the disk has rested for a moment.

#include "engine/storage/spill/spill.h"

#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <time.h>

#include "engine/base/clock.h"
#include "engine/base/file_name.h"
#include "engine/base/limits.h"
#include "engine/base/log.h"
#include "engine/base/memory.h"
#include "engine/base/pages.h"
#include "engine/base/saturate.h"
#include "engine/base/thread.h"
#include "engine/storage/spill/uncached.h"

#define LOOK_NS (1 * TSI_SECOND)
#define REST_NS (200 * TSI_MILLISECOND)

struct queue {
    struct tsi_spill_request *first;
    struct tsi_spill_request *last;
};

struct tsi_spill {
    char directory[PATH_MAX];
    uint64_t limit_bytes;
    struct tsi_spill_calls calls;
    void *context;
    struct tsi_slab *slab; // NULL until the first request
    pthread_t threads[TSI_SPILL_THREADS];
    int thread_count;
    pthread_mutex_t lock; // of what follows
    pthread_cond_t work;
    uint64_t next_look_ns;
    struct queue waiting;
    struct queue ended;
    uint64_t end_bytes; // of all room that is taken
    uint64_t used_ns;   // when that was last noted
    bool is_long;       // the file goes on behind it
    bool shortens;      // a thread does, and requests wait
    bool closing;
};

static void
put(struct queue *queue, struct tsi_spill_request *request)
{
    request->next = NULL;
    if (queue->last != NULL) {
        queue->last->next = request;
    } else {
        queue->first = request;
    }
    queue->last = request;
}

static struct tsi_spill_request *
take(struct queue *queue)
{
    struct tsi_spill_request *request = queue->first;
    if (request != NULL) {
        queue->first = request->next;
        queue->last = queue->first != NULL ? queue->last : NULL;
    }
    return request;
}

struct tsi_spill *
tsi_spill_new(const char *directory, uint64_t limit_bytes, const struct tsi_spill_calls *calls,
              void *context)
{
    struct tsi_spill *spill = tsi_calloc(1, sizeof *spill);
    if (spill == NULL) {
        return NULL;
    }
    char expanded[TSI_PATH_MAX];
    directory = tsi_file_name_expand(directory, expanded);
    snprintf(spill->directory, sizeof spill->directory, "%s",
             directory != NULL && directory[0] != '\0' ? directory : tsi_slab_directory());
    spill->limit_bytes = limit_bytes;
    spill->calls = *calls;
    spill->context = context;
    pthread_mutex_init(&spill->lock, NULL);
    tsi_thread_condition_init(&spill->work);
    return spill;
}

// Whether to look now at what the control groups allow. The lock is held.
static bool
is_time_to_look(struct tsi_spill *spill)
{
    const uint64_t now = tsi_clock_ns();
    const bool is_time = now >= spill->next_look_ns;
    spill->next_look_ns = is_time ? now + LOOK_NS : spill->next_look_ns;
    return is_time;
}

static void
do_request(struct tsi_spill *spill, struct tsi_spill_request *request)
{
    if (request->is_write) {
        tsi_slab_write(spill->slab, request->extent, request->buf->data, &request->error);
        return;
    }
    request->buf = tsi_buf_new((size_t)request->bytes);
    if (request->buf == NULL) {
        tsi_error_set(&request->error, TESS_ENOMEM, "spill: out of memory for a chunk to read");
    } else if (tsi_slab_read_part(spill->slab, request->extent, request->offset, request->bytes,
                                  request->buf->data, &request->error) != TESS_OK) {
        tsi_buf_unref(request->buf);
        request->buf = NULL;
    }
}

// What a thread does without a request. The lock is held, but not all the time.
static void
rest(struct tsi_spill *spill)
{
    const uint64_t due_ns = spill->used_ns + REST_NS;
    const uint64_t end_bytes = spill->end_bytes;
    if (!spill->is_long || spill->shortens) {
        pthread_cond_wait(&spill->work, &spill->lock);
    } else if (tsi_clock_ns() < due_ns) {
        (void)tsi_thread_wait_until(&spill->work, &spill->lock, due_ns);
    } else {
        spill->is_long = false;
        spill->shortens = true;
        pthread_mutex_unlock(&spill->lock);
        tsi_slab_shorten(spill->slab, end_bytes);
        pthread_mutex_lock(&spill->lock);
        spill->shortens = false;
        pthread_cond_broadcast(&spill->work);
    }
}

// The caller's thread has used the slab. The lock is held.
static void
note_use(struct tsi_spill *spill)
{
    const uint64_t end_bytes = tsi_slab_file_bytes(spill->slab);
    if (end_bytes < spill->end_bytes && !spill->is_long) {
        spill->is_long = true;
        pthread_cond_signal(&spill->work);
    }
    spill->end_bytes = end_bytes;
    spill->used_ns = tsi_clock_ns();
}

static void *
serve_all(void *argument)
{
    struct tsi_spill *spill = argument;
    tsi_pages_may_wait();
    pthread_mutex_lock(&spill->lock);
    while (!spill->closing) {
        struct tsi_spill_request *request = spill->shortens ? NULL : take(&spill->waiting);
        if (request == NULL) {
            rest(spill);
            continue;
        }
        const bool looks = is_time_to_look(spill);
        pthread_mutex_unlock(&spill->lock);
        if (looks) {
            tsi_slab_pass_cache(spill->slab, tsi_uncached_is_wanted());
        }
        do_request(spill, request);
        pthread_mutex_lock(&spill->lock);
        put(&spill->ended, request);
        pthread_mutex_unlock(&spill->lock);
        spill->calls.wake(spill->context);
        pthread_mutex_lock(&spill->lock);
    }
    pthread_mutex_unlock(&spill->lock);
    return NULL;
}

tess_status
tsi_spill_check(struct tsi_spill *spill, struct tsi_error *error)
{
    if (spill->slab == NULL) {
        spill->slab = tsi_slab_open(spill->directory, spill->limit_bytes, error);
    }
    return spill->slab != NULL ? TESS_OK : error->status;
}

struct tsi_volume
tsi_spill_volume(const struct tsi_spill *spill)
{
    if (spill == NULL) {
        return (struct tsi_volume){0};
    }
    // The file may be shrinking. In this order, the space that it frees is not missed.
    const uint64_t own_bytes = spill->slab != NULL ? tsi_slab_disk_bytes(spill->slab) : 0;
    struct tsi_volume volume = tsi_volume_measure(spill->directory);
    volume.free_bytes = tsi_saturate_add(volume.free_bytes, own_bytes);
    return volume;
}

static void
warn_of_tmpfs(const char *directory)
{
    char text[PATH_MAX + 128];
    snprintf(text, sizeof text,
             "chunks are spilled to %s, which is a tmpfs and so uses memory; choose a directory on "
             "a disk",
             directory);
    tsi_log_for_user(text);
}

// Makes the file and the threads, if they are not there.
static tess_status
prepare(struct tsi_spill *spill, struct tsi_error *error)
{
    if (tsi_spill_check(spill, error) != TESS_OK) {
        return error->status;
    }
    if (spill->thread_count == 0 && tsi_volume_measure(spill->directory).is_memory) {
        warn_of_tmpfs(spill->directory);
    }
    while (spill->thread_count < TSI_SPILL_THREADS &&
           tsi_thread_create(&spill->threads[spill->thread_count], serve_all, spill) == 0) {
        spill->thread_count++;
    }
    return spill->thread_count > 0
               ? TESS_OK
               : tsi_error_set(error, TESS_ENOMEM, "spill: no thread can be started");
}

static void
drop_requests(struct queue *queue)
{
    for (struct tsi_spill_request *request = take(queue); request != NULL; request = take(queue)) {
        tsi_buf_unref(request->buf);
        if (request->is_write) {
            tsi_free(request->extent);
        }
        tsi_free(request);
    }
}

void
tsi_spill_free(struct tsi_spill *spill)
{
    if (spill == NULL) {
        return;
    }
    pthread_mutex_lock(&spill->lock);
    spill->closing = true;
    pthread_cond_broadcast(&spill->work);
    pthread_mutex_unlock(&spill->lock);
    for (int i = 0; i < spill->thread_count; i++) {
        pthread_join(spill->threads[i], NULL);
    }
    drop_requests(&spill->waiting);
    drop_requests(&spill->ended);
    tsi_slab_close(spill->slab);
    pthread_cond_destroy(&spill->work);
    pthread_mutex_destroy(&spill->lock);
    tsi_free(spill);
}

// Gives `request` to the threads; NULL: there is none, as `refused` says.
static void
start(struct tsi_spill *spill, struct tsi_spill_request *request,
      const struct tsi_spill_request *refused)
{
    if (request == NULL) {
        spill->calls.ended(spill->context, refused);
        return;
    }
    pthread_mutex_lock(&spill->lock);
    note_use(spill);
    put(&spill->waiting, request);
    pthread_cond_signal(&spill->work);
    pthread_mutex_unlock(&spill->lock);
}

// A request with a place for the chunk; NULL on failure.
static struct tsi_spill_request *
new_write(struct tsi_spill *spill, uint32_t number, struct tsi_buf *chunk, struct tsi_error *error)
{
    if (prepare(spill, error) != TESS_OK) {
        return NULL;
    }
    struct tsi_spill_request *request = tsi_calloc(1, sizeof *request);
    // The checksums of its sections follow the extent in the same allocation.
    const size_t sections = chunk->bytes / TSI_SPILL_SECTION_BYTES + 1;
    struct tsi_extent *extent = tsi_calloc(1, sizeof *extent + sections * sizeof(uint64_t));
    if (request == NULL || extent == NULL) {
        tsi_error_set(error, TESS_ENOMEM, "spill: out of memory");
    } else if (tsi_slab_take(spill->slab, chunk->bytes, extent, error) == TESS_OK) {
        extent->sections = (uint64_t *)(extent + 1);
        *request = (struct tsi_spill_request){
            .request = number, .is_write = true, .buf = tsi_buf_ref(chunk), .extent = extent};
        return request;
    }
    tsi_free(request);
    tsi_free(extent);
    return NULL;
}

void
tsi_spill_write(struct tsi_spill *spill, uint32_t request, struct tsi_buf *chunk)
{
    struct tsi_spill_request refused = {.request = request, .is_write = true};
    start(spill, new_write(spill, request, chunk, &refused.error), &refused);
}

void
tsi_spill_read(struct tsi_spill *spill, uint32_t request, struct tsi_extent *extent,
               uint64_t offset, uint64_t bytes)
{
    struct tsi_spill_request refused = {.request = request};
    struct tsi_spill_request *fresh = tsi_calloc(1, sizeof *fresh);
    if (fresh != NULL) {
        *fresh = (struct tsi_spill_request){
            .request = request, .offset = offset, .bytes = bytes, .extent = extent};
    } else {
        tsi_error_set(&refused.error, TESS_ENOMEM, "spill: out of memory");
    }
    start(spill, fresh, &refused);
}

static struct tsi_spill_request *
next_ended(struct tsi_spill *spill)
{
    pthread_mutex_lock(&spill->lock);
    struct tsi_spill_request *request = take(&spill->ended);
    pthread_mutex_unlock(&spill->lock);
    return request;
}

void
tsi_spill_turn(struct tsi_spill *spill)
{
    for (struct tsi_spill_request *request = next_ended(spill); request != NULL;
         request = next_ended(spill)) {
        if (request->is_write) {
            tsi_buf_unref(request->buf);
            request->buf = NULL;
        }
        if (request->is_write && request->error.status != TESS_OK) {
            tsi_spill_release(spill, request->extent);
            request->extent = NULL;
        }
        spill->calls.ended(spill->context, request);
        tsi_free(request);
    }
}

void
tsi_spill_release(struct tsi_spill *spill, struct tsi_extent *extent)
{
    if (extent != NULL) {
        tsi_slab_give(spill->slab, extent);
        tsi_free(extent);
        pthread_mutex_lock(&spill->lock);
        note_use(spill);
        pthread_mutex_unlock(&spill->lock);
    }
}

void
tsi_spill_forget(void *, void *extent)
{
    tsi_free(extent);
}
