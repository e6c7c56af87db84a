// SPDX-License-Identifier: Apache-2.0
//
// Arrays in the caller's memory, and stashes, served chunk by chunk.
//
// A chunk is copied before it is sent, even where it lies in memory as it is to be sent: the
// transport's thread reads it when it comes to it, and by then the compute may have ended and the
// caller's memory may be gone. Workers ask for large chunks in parts and several at once, so the
// copies used last stay. One that was lent and is back has done its work, though, and where no
// other pages are there the next copy gets its: fresh ones cost far more than to copy it again.
//
// A copy of many megabytes takes so long that the scheduler and the workers would wait for a sign
// of life. So a thread of its own makes it, and whoever asks for it is told to wait. One that is
// being made or read in parts is not given up for the next; that one waits.
//
// Memory of tess_shared_new() needs none of this: it stays for as long as anybody reads it.

#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/maker.h"
#include "engine/base/memory.h"
#include "engine/base/pages.h"
#include "engine/runtime/remote.h"
#include "engine/runtime/scatter.h"
#include "engine/runtime/shared_memory.h"
#include "engine/runtime/stash.h"

// Bytes of copies that stay; the one in use may be larger.
#define COPIES_BYTES_MAX ((uint64_t)256 << 20)

// How long after a part of a large copy was asked for another part may be.
#define READING_NS (1 * TSI_SECOND)

// A chunk of the caller's memory, or of a stash.
struct source {
    const struct tess_array *array;
    struct tsi_stash *stash;
    uint32_t chunk; // of the array; the task, for a stash
};

struct tsi_remote_making {
    struct tsi_maker *maker;
    struct source source;
};

static void
fill(void *context, struct tsi_buf *buf, const atomic_bool *stop)
{
    const struct source *source = context;
    const struct tess_array *array = source->array;
    if (array == NULL) {
        (void)tsi_stash_get(source->stash, source->chunk, buf->data);
        return;
    }
    tsi_gather_chunk_until(&array->grid, source->chunk, tess_dtype_bytes(array->dtype),
                           array->memory.data, array->memory.stride, buf->data, stop);
}

static void
drop_copy(struct tsi_remote *remote, size_t index)
{
    struct tsi_remote_copy *copy = &remote->copies.items[index];
    remote->bytes_copied -= copy->bytes;
    if (copy->made != NULL) {
        tsi_buf_unref(tsi_maker_end(copy->made->maker));
        tsi_free(copy->made);
    }
    tsi_buf_unref(copy->chunk);
    remote->copies.count--;
    memmove(copy, copy + 1, (remote->copies.count - index) * sizeof *copy);
}

void
tsi_remote_drop_copies(struct tsi_remote *remote, uint32_t job)
{
    for (size_t i = remote->copies.count; i-- > 0;) {
        if (tsi_key_job(remote->copies.items[i].key) == job) {
            drop_copy(remote, i);
        }
    }
}

// The copy of `key`, which becomes the last; NULL if there is none.
static struct tsi_remote_copy *
find_copy(struct tsi_remote *remote, tsi_key key)
{
    for (size_t i = remote->copies.count; i-- > 0;) {
        const struct tsi_remote_copy copy = remote->copies.items[i];
        if (copy.key == key) {
            struct tsi_remote_copy *place = &remote->copies.items[i];
            memmove(place, place + 1, (remote->copies.count - i - 1) * sizeof *place);
            tsi_vec_last(&remote->copies) = copy;
            return &tsi_vec_last(&remote->copies);
        }
    }
    return NULL;
}

// Gives up the oldest copy of `bytes` that nobody reads any more, if there is one.
static void
drop_read(struct tsi_remote *remote, size_t bytes)
{
    for (size_t i = 0; i < remote->copies.count; i++) {
        const struct tsi_buf *const chunk = remote->copies.items[i].chunk;
        if (chunk != NULL && chunk->bytes == bytes &&
            atomic_load_explicit(&chunk->was_lent, memory_order_relaxed) &&
            atomic_load_explicit(&chunk->refs, memory_order_acquire) == 1) {
            drop_copy(remote, i);
            return;
        }
    }
}

// Whether a large copy is still made, or read in parts.
static bool
is_busy(const struct tsi_remote_copy *copy)
{
    return copy->bytes >= TSI_MAKER_BYTES_MIN &&
           (copy->made != NULL ||
            (!atomic_load_explicit(&copy->chunk->was_lent, memory_order_relaxed) &&
             tsi_clock_ns() < copy->used_ns + READING_NS));
}

// Gives up the copies that were used longest ago until there is room for `bytes`; false if those
// that are left are in use, and there is none.
static bool
make_room(struct tsi_remote *remote, uint64_t bytes)
{
    size_t i = 0;
    while (i < remote->copies.count && remote->bytes_copied + bytes > COPIES_BYTES_MAX) {
        if (is_busy(&remote->copies.items[i])) {
            i++;
        } else {
            drop_copy(remote, i);
        }
    }
    return i == 0 || remote->bytes_copied + bytes <= COPIES_BYTES_MAX;
}

// Has a large copy made; false when memory is out.
static bool
begin_copy(struct tsi_remote *remote, tsi_key key, uint64_t bytes, const struct source *source)
{
    struct tsi_remote_making *made = tsi_alloc(sizeof *made);
    if (made == NULL || !tsi_vec_reserve(&remote->copies, 1)) {
        tsi_free(made);
        return false;
    }
    *made = (struct tsi_remote_making){NULL, *source};
    made->maker = tsi_maker_begin((size_t)bytes, fill, &made->source);
    if (made->maker == NULL) {
        tsi_free(made);
        return false;
    }
    tsi_vec_push(&remote->copies, ((struct tsi_remote_copy){key, bytes, NULL, made, 0}));
    remote->bytes_copied += bytes;
    return true;
}

// Takes a large copy over once it is made; false if it is not yet, or cannot be.
static bool
take_made(struct tsi_remote *remote, struct tsi_remote_copy *copy, const char **text)
{
    if (copy->made != NULL) {
        if (!tsi_maker_is_done(copy->made->maker)) {
            *text = tsi_server_later;
            return false;
        }
        copy->chunk = tsi_maker_end(copy->made->maker);
        tsi_free(copy->made);
        copy->made = NULL;
    }
    if (copy->chunk == NULL) {
        drop_copy(remote, (size_t)(copy - remote->copies.items));
        return false;
    }
    copy->used_ns = tsi_clock_ns();
    return true;
}

static struct tsi_buf *
large_copy(struct tsi_remote *remote, tsi_key key, uint64_t bytes, const struct source *source,
           const char **text)
{
    struct tsi_remote_copy *copy = find_copy(remote, key);
    if (copy != NULL) {
        return take_made(remote, copy, text) ? tsi_buf_ref(copy->chunk) : NULL;
    }
    if (!make_room(remote, bytes) || begin_copy(remote, key, bytes, source)) {
        *text = tsi_server_later;
    }
    return NULL;
}

static struct tsi_buf *
make_copy(struct tsi_remote *remote, tsi_key key, size_t bytes)
{
    if (bytes >= TSI_PAGES_SHARED_MIN && !tsi_pages_are_kept(bytes)) {
        drop_read(remote, bytes);
    }
    (void)make_room(remote, bytes);
    const struct tsi_remote_copy copy = {key, bytes, tsi_buf_new(bytes), NULL, 0};
    if (copy.chunk == NULL || !tsi_vec_push(&remote->copies, copy)) {
        tsi_buf_unref(copy.chunk);
        return NULL;
    }
    remote->bytes_copied += bytes;
    return copy.chunk;
}

static struct tsi_buf *
copy_of(struct tsi_remote *remote, tsi_key key, uint64_t bytes, const struct source *source,
        const char **text)
{
    if (bytes >= TSI_MAKER_BYTES_MIN) {
        return large_copy(remote, key, bytes, source, text);
    }
    const struct tsi_remote_copy *copy = find_copy(remote, key);
    if (copy != NULL) {
        return tsi_buf_ref(copy->chunk);
    }
    struct tsi_buf *chunk = make_copy(remote, key, (size_t)bytes);
    const struct tess_array *array = source->array;
    if (chunk == NULL) {
        return NULL;
    }
    if (array != NULL) {
        tsi_gather_chunk(&array->grid, source->chunk, tess_dtype_bytes(array->dtype),
                         array->memory.data, array->memory.stride, chunk->data,
                         tsi_remote_helper(remote, chunk->bytes));
    } else if (bytes > 0) {
        (void)tsi_stash_get(source->stash, source->chunk, chunk->data);
    }
    return tsi_buf_ref(chunk);
}

// The chunk where it lies in shared memory; NULL if it has to be copied.
static struct tsi_buf *
view_of(const struct tess_array *array, int64_t chunk, uint64_t bytes)
{
    const size_t item_bytes = tess_dtype_bytes(array->dtype);
    const void *data =
        tsi_gather_span(&array->grid, chunk, item_bytes, array->memory.data, array->memory.stride);
    return data != NULL && (uintptr_t)data % item_bytes == 0
               ? tsi_shared_memory_view(data, (size_t)bytes)
               : NULL;
}

struct tsi_buf *
tsi_remote_foreign(struct tsi_remote *remote, tsi_key key, const struct tsi_chunk_op *op,
                   const struct tess_array *array, const char **text)
{
    const struct source source = {.array = array, .chunk = tsi_key_task(key) - op->task_base};
    const uint64_t bytes = tsi_chunk_op_bytes(op, source.chunk);
    struct tsi_buf *view =
        bytes >= TSI_PAGES_SHARED_MIN ? view_of(array, source.chunk, bytes) : NULL;
    return view != NULL ? view : copy_of(remote, key, bytes, &source, text);
}

// A read that fails seals the stash, so no copy that was made of it is given out.
struct tsi_buf *
tsi_remote_stashed(struct tsi_remote *remote, tsi_key key, struct tsi_stash *stash,
                   const char **text)
{
    const struct source source = {.stash = stash, .chunk = tsi_key_task(key)};
    struct tsi_buf *chunk = NULL;
    *text = "the client is out of memory";
    if (tsi_stash_status(stash) == TESS_OK) {
        chunk = copy_of(remote, key, tsi_stash_bytes(stash, source.chunk), &source, text);
    } else {
        *text = tsi_server_later;
    }
    const tess_status status = tsi_stash_status(stash);
    if (status != TESS_OK && status != TESS_RUNNING) {
        *text = "the client's disk has failed to keep its copy of this chunk";
        tsi_buf_unref(chunk);
        return NULL;
    }
    return chunk;
}
