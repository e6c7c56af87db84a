// SPDX-License-Identifier: Apache-2.0
//
// The cache grows only on evidence. A table of *ghosts* remembers when chunks that are not in the
// cache were last read, by a clock that counts the bytes of all reads. If a chunk is missed again
// before that clock has advanced by the capacity, a larger cache would have had it, so it is added.
//
// A source that has just had such a miss, or a hit, is probably being read in a loop. A chunk of it
// that is read in part therefore enters at once, but only in place of older entries. A loop over a
// long series thus decodes each chunk once, and holds only those of its current step.
//
// If a chunk of a small array is read in part, the rest is likely to be wanted next, as with the
// bands of an image. It enters at once while the whole cache is smaller than that array.

#include "engine/base/cache.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "engine/base/machine.h"
#include "engine/base/map.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/text.h"

// By default, the cache takes at most so many bytes and this part of the process's memory.
#define DEFAULT_BYTES_MAX ((uint64_t)512 << 20)
#define DEFAULT_MEMORY_PART 8
// TSI_CACHE_VARIABLE may raise that to this part.
#define MEMORY_PART_MIN 2
// An array is small if it takes at most this part of the capacity.
#define SMALL_SOURCE_PART 4
#define GHOST_COUNT (1 << 15)

struct item {
    struct tsi_cache_entry entry; // the first member
    struct tsi_cache_key key;
    struct item *older;
    struct item *newer;
    int users;
    bool is_listed; // in `items` and in the list
    bool is_ready;
};

struct ghost {
    uint64_t name; // of a chunk or of a source
    uint64_t read_at;
};

static pthread_once_t once = PTHREAD_ONCE_INIT;
static uint64_t bytes_max = DEFAULT_BYTES_MAX;
static uint64_t memory_part = DEFAULT_MEMORY_PART;

// All of this is under the mutex.
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct tsi_map items; // by the low half of their names
static struct item *oldest;
static struct item *newest;
static struct ghost ghosts[GHOST_COUNT];
static uint64_t bytes_read;
static uint64_t capacity_bytes;
static _Atomic(uint64_t) listed_bytes; // may be read without the mutex

static void
remember(uint64_t name)
{
    ghosts[name % GHOST_COUNT] = (struct ghost){name, bytes_read};
}

static bool
is_recent(uint64_t name)
{
    const struct ghost *ghost = &ghosts[name % GHOST_COUNT];
    return ghost->name == name && bytes_read - ghost->read_at <= capacity_bytes;
}

// Small chunks would otherwise hide most of their memory.
static uint64_t
cost_of(size_t bytes)
{
    return bytes + 2 * sizeof(struct item);
}

static void
link_as_newest(struct item *item)
{
    item->older = newest;
    item->newer = NULL;
    *(newest != NULL ? &newest->newer : &oldest) = item;
    newest = item;
}

static void
unlink_item(const struct item *item)
{
    *(item->older != NULL ? &item->older->newer : &oldest) = item->newer;
    *(item->newer != NULL ? &item->newer->older : &newest) = item->older;
}

static void
unlist(struct item *item)
{
    unlink_item(item);
    tsi_map_remove(&items, item->key.name.low);
    listed_bytes -= cost_of(item->entry.bytes);
    item->is_listed = false;
    if (item->is_ready) {
        remember(item->key.name.low);
    }
}

// Accepts NULL.
static void
free_if_unused(struct item *item)
{
    if (item != NULL && item->users == 0 && !item->is_listed) {
        tsi_free_pages(item->entry.data, item->entry.bytes);
        tsi_free(item);
    }
}

// Evicts entries until at most `target_bytes` are left. Fresh pages are slow, so an unused item of
// `wanted_bytes` is returned instead of being freed.
static struct item *
shrink_to(uint64_t target_bytes, size_t wanted_bytes)
{
    struct item *spare = NULL;
    while (oldest != NULL && listed_bytes > target_bytes) {
        struct item *item = oldest;
        unlist(item);
        if (spare == NULL && item->users == 0 && item->entry.bytes == wanted_bytes) {
            spare = item;
        } else {
            free_if_unused(item);
        }
    }
    return spare;
}

// An invalid value is reported when a session is opened.
static void
read_variable(void)
{
    const char *text = getenv(TSI_CACHE_VARIABLE);
    uint64_t bytes = 0;
    if (text != NULL && tsi_text_parse_bytes(text, tsi_machine_memory_bytes(), &bytes)) {
        bytes_max = bytes;
        memory_part = MEMORY_PART_MIN;
    }
}

void
tsi_cache_fit(uint64_t memory_bytes)
{
    (void)pthread_once(&once, read_variable);
    pthread_mutex_lock(&mutex);
    capacity_bytes = tsi_number_smaller_u64(memory_bytes / memory_part, bytes_max);
    free_if_unused(shrink_to(capacity_bytes, 0));
    if (capacity_bytes == 0) {
        tsi_map_fini(&items);
        items = (struct tsi_map){0};
    }
    pthread_mutex_unlock(&mutex);
}

static struct item *
item_at(uint64_t low)
{
    const uint64_t *found = tsi_map_get(&items, low);
    return found != NULL ? (struct item *)(uintptr_t)*found : NULL;
}

struct tsi_cache_entry *
tsi_cache_find(struct tsi_cache_key key)
{
    pthread_mutex_lock(&mutex);
    struct item *item = item_at(key.name.low);
    const bool is_hit = item != NULL && item->is_ready && item->key.name.high == key.name.high;
    if (is_hit) {
        item->users++;
        unlink_item(item);
        link_as_newest(item);
        bytes_read += cost_of(item->entry.bytes);
        remember(key.source);
    }
    pthread_mutex_unlock(&mutex);
    return is_hit ? &item->entry : NULL;
}

// Returns the size that the cache may have with the missed chunk, or 0 if that is not to enter.
static uint64_t
size_after(const struct tsi_cache_miss *miss)
{
    const uint64_t cost = cost_of(miss->bytes);
    bytes_read += cost;
    if (is_recent(miss->key.name.low)) {
        remember(miss->key.source);
        const uint64_t growth = cost <= miss->room_bytes ? cost : 0;
        return tsi_number_smaller_u64(listed_bytes + growth, capacity_bytes);
    }
    remember(miss->key.name.low);
    if (!miss->is_partial) {
        return 0;
    }
    const bool is_small = miss->source_chunks <= capacity_bytes / SMALL_SOURCE_PART / cost;
    if (is_small && listed_bytes / cost < miss->source_chunks && cost <= miss->room_bytes) {
        return listed_bytes + cost;
    }
    return is_recent(miss->key.source) ? listed_bytes : 0;
}

static struct item *
new_item(size_t bytes)
{
    struct item *item = tsi_calloc(1, sizeof *item);
    unsigned char *data = item != NULL ? tsi_alloc_pages(bytes) : NULL;
    if (data == NULL) {
        tsi_free(item);
        return NULL;
    }
    item->entry = (struct tsi_cache_entry){.data = data, .bytes = bytes};
    return item;
}

static struct item *
add_item(const struct tsi_cache_miss *miss, uint64_t others_bytes)
{
    struct item *item = shrink_to(others_bytes, miss->bytes);
    item = item != NULL ? item : new_item(miss->bytes);
    if (item == NULL || !tsi_map_put(&items, miss->key.name.low, (uintptr_t)item)) {
        free_if_unused(item);
        return NULL;
    }
    *item = (struct item){.entry = item->entry, .key = miss->key, .users = 1, .is_listed = true};
    link_as_newest(item);
    listed_bytes += cost_of(miss->bytes);
    return item;
}

// If another thread is decoding the same chunk, this one neither waits nor counts as a miss.
struct tsi_cache_entry *
tsi_cache_admit(const struct tsi_cache_miss *miss)
{
    const uint64_t cost = cost_of(miss->bytes);
    pthread_mutex_lock(&mutex);
    const bool is_new = capacity_bytes > 0 && item_at(miss->key.name.low) == NULL;
    const uint64_t size = is_new ? size_after(miss) : 0;
    struct item *item = size >= cost ? add_item(miss, size - cost) : NULL;
    pthread_mutex_unlock(&mutex);
    return item != NULL ? &item->entry : NULL;
}

void
tsi_cache_publish(struct tsi_cache_entry *entry)
{
    pthread_mutex_lock(&mutex);
    ((struct item *)entry)->is_ready = true;
    pthread_mutex_unlock(&mutex);
}

void
tsi_cache_evict(struct tsi_cache_entry *entry)
{
    struct item *item = (struct item *)entry;
    pthread_mutex_lock(&mutex);
    if (item->is_listed) {
        unlist(item);
    }
    pthread_mutex_unlock(&mutex);
}

void
tsi_cache_release(struct tsi_cache_entry *entry)
{
    struct item *item = (struct item *)entry;
    if (item == NULL) {
        return;
    }
    pthread_mutex_lock(&mutex);
    item->users--;
    if (item->is_listed && !item->is_ready) {
        unlist(item);
    }
    free_if_unused(item);
    pthread_mutex_unlock(&mutex);
}

uint64_t
tsi_cache_bytes(void)
{
    return listed_bytes;
}

bool
tsi_cache_drop_oldest(void)
{
    if (listed_bytes == 0) {
        return false;
    }
    pthread_mutex_lock(&mutex);
    struct item *item = oldest;
    if (item != NULL) {
        unlist(item);
        free_if_unused(item);
    }
    pthread_mutex_unlock(&mutex);
    return item != NULL;
}

// The entries are private memory, so a child can go on using them.
void
tsi_cache_fork(enum tsi_fork side)
{
    if (side == TSI_FORK_BEFORE) {
        pthread_mutex_lock(&mutex);
    } else {
        pthread_mutex_unlock(&mutex);
    }
}
