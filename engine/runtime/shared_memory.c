// SPDX-License-Identifier: Apache-2.0
//
// A block is a place in the file that this process lends from. The program has one reference and
// each view another, so that neither a socket nor a worker reads pages that were given to something
// else. Blocks are large and few, so all are looked at.

#include "engine/runtime/shared_memory.h"

#include "engine/base/machine.h"
#include "engine/base/pages.h"
#include "engine/base/vec.h"
#include "engine/runtime/forked.h"
#include "tessera/worker.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static TSI_VEC(struct tsi_buf *) blocks;

static void
give_pages(void *owner)
{
    const struct tsi_buf *block = owner;
    if (block->data != NULL) {
        tsi_pages_give_apart(block->data, block->bytes);
    }
}

void *
tess_shared_new(size_t bytes)
{
    struct tsi_buf *block =
        bytes <= tsi_machine_memory_bytes() ? tsi_buf_wrap(NULL, bytes, give_pages, NULL) : NULL;
    if (block == NULL) {
        return NULL;
    }
    tsi_forked_prepare();
    (void)tsi_pages_share(tsi_machine_chunk_bytes());
    block->owner = block;
    block->data = tsi_pages_take_apart(bytes);
    pthread_mutex_lock(&mutex);
    void *memory = block->data != NULL && tsi_vec_push(&blocks, block) ? block->data : NULL;
    pthread_mutex_unlock(&mutex);
    if (memory == NULL) {
        tsi_buf_unref(block);
    }
    return memory;
}

void
tess_shared_free(void *memory)
{
    struct tsi_buf *block = NULL;
    pthread_mutex_lock(&mutex);
    for (size_t i = 0; i < blocks.count && block == NULL; i++) {
        if (blocks.items[i]->data == memory) {
            block = blocks.items[i];
            blocks.items[i] = tsi_vec_pop(&blocks);
        }
    }
    if (blocks.count == 0) {
        tsi_vec_fini(&blocks);
    }
    pthread_mutex_unlock(&mutex);
    tsi_buf_unref(block);
}

static void
end_view(void *block)
{
    tsi_buf_unref(block);
}

struct tsi_buf *
tsi_shared_memory_view(const void *data, size_t bytes)
{
    struct tsi_buf *view = NULL;
    pthread_mutex_lock(&mutex);
    for (size_t i = 0; i < blocks.count && view == NULL; i++) {
        struct tsi_buf *block = blocks.items[i];
        const uintptr_t offset = (uintptr_t)data - (uintptr_t)block->data;
        if (offset < block->bytes && bytes <= block->bytes - offset) {
            view = tsi_buf_wrap(block->data + offset, bytes, end_view, block);
        }
    }
    if (view != NULL) {
        tsi_buf_ref(view->owner);
    }
    pthread_mutex_unlock(&mutex);
    return view;
}

void
tsi_shared_memory_fork(enum tsi_fork side)
{
    if (side == TSI_FORK_CHILD) {
        blocks.count = 0; // their pages are not there
    }
    tsi_fork_pass(&mutex, side);
}
