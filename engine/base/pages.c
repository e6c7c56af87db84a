// SPDX-License-Identifier: Apache-2.0
//
// A fresh page costs a page fault and its zeroing, which for large chunks is more than the work on
// them. Freed blocks are therefore kept for the next one of about their size; the oldest go first
// when there are too many bytes of them, or when what the process expects to take is used up. Fresh
// blocks come from pages_fresh.c.
//
// Many threads free and take more at once than the fixed cap allows, so the cap grows with them. A
// background thread returns that extra memory to the system when it has been unused for a second,
// and nearly all the rest after a few more.
//
// Cached chunks (cache.h) are the first to be given up. Next come the pages of other processes'
// files that stay mapped, since one page fault brings sixteen of them back.
//
// A block counts by the pages that its buffer needs. An earlier one may have touched a step more.

#include "engine/base/pages.h"

#include <pthread.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "engine/base/blocks.h"
#include "engine/base/cache.h"
#include "engine/base/clock.h"
#include "engine/base/kept.h"
#include "engine/base/mapped.h"
#include "engine/base/numa.h"
#include "engine/base/number.h"
#include "engine/base/pages_file.h"
#include "engine/base/pages_fresh.h"
#include "engine/base/thread.h"

#define PRIVATE_KEPT_BYTES_MAX ((uint64_t)256 << 20)
#define SHARED_KEPT_BYTES_MAX ((uint64_t)1 << 30)
#define HELD_BYTES_MAX ((uint64_t)1 << 30)
#define KEPT_BYTES_PER_THREAD ((uint64_t)64 << 20)
// What stays of blocks that have not been used for so long.
#define RESTING_BYTES_MAX ((uint64_t)16 << 20)
#define RESTING_NS (5 * TSI_SECOND)
// The threads raise the cap to at most this fraction of what is expected.
#define KEPT_PART 8
// Of what is expected, the part that may be mapped pages of others.
#define MAPPED_PART 8

// How long a thread waits for memory to come back from other processes. Who has waited in vain goes
// beyond what is expected, but only one in so much time: what all the others wait for may be what
// this one gives back.
#define WAIT_NS (2 * TSI_SECOND)

// About what a few threads keep of small blocks that are free (blocks.h). Nobody gives it back, and
// where little is expected it is a large part of that.
#define IDLE_BYTES_MAX ((uint64_t)4 << 20)

// All of it is under the mutex.
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct tsi_kept kept;
static struct tsi_mapped mapped;
static uint64_t kept_bytes_max = PRIVATE_KEPT_BYTES_MAX;
static uint64_t taken_bytes;       // of blocks, as they are counted
static uint64_t leaving_bytes;     // of those that are just given back to the system
static _Atomic(int64_t) elsewhere; // may be changed without the mutex
static int64_t adopted_gap;        // from the adopted bytes to their peak in this compute
static _Atomic(uint64_t) expected; // 0: no bound

static bool has_taken;          // a block, since tsi_pages_look()
static uint64_t busy_until_ns;  // 0: the process is not busy
static bool runs_functions;     // tsi_pages_expire() was called since it became busy
static int holders;             // tsi_pages_hold()
static uint64_t held_bytes_max; // their limits, and what was needed before the first
static int threads;             // tsi_pages_add_threads()
static bool is_sweeping;        // a thread runs sweep()
static bool has_tried;          // to have a file

static pthread_cond_t returned; // exists while a thread is waiting
static int watch_fd = -1;
static int waiting;
static uint64_t vain_ns;          // when somebody last went beyond what is expected
static uint64_t no_room_since_ns; // that somebody asked for; 0: there was room
static thread_local bool may_wait;

// What cannot be given up.
static uint64_t
needed_bytes(void)
{
    const int64_t other = atomic_load_explicit(&elsewhere, memory_order_relaxed);
    return taken_bytes + leaving_bytes + (other > 0 ? (uint64_t)other : 0);
}

static uint64_t
all_bytes(void)
{
    return needed_bytes() + kept.bytes + mapped.bytes + tsi_cache_bytes();
}

// Whether there is more than is expected with `more` bytes. The mutex is held.
static bool
is_beyond(uint64_t more)
{
    return expected > 0 && all_bytes() + more > expected;
}

// Whether kept memory must make way for `more` bytes. The mutex is held.
static bool
is_crowded(uint64_t more)
{
    return is_beyond(more) || (holders > 0 && all_bytes() + more > held_bytes_max);
}

static void
tell_returned(void)
{
    if (waiting > 0) {
        pthread_cond_broadcast(&returned);
    }
}

// Whether it is worth to wait for `bytes`. The mutex is held.
static bool
is_short(uint64_t bytes)
{
    const uint64_t idle = tsi_number_smaller_u64(tsi_blocks_bytes(), IDLE_BYTES_MAX);
    return is_beyond(bytes) && all_bytes() + bytes > expected + idle;
}

// Gives a block back to the system, which takes its time: until then it counts. The mutex is held,
// but not all the time.
static void
let_leave(void *pages, size_t bytes)
{
    tsi_kept_set_home(&kept, pages, 0);
    leaving_bytes += bytes;
    pthread_mutex_unlock(&mutex);
    tsi_pages_fresh_give(pages, bytes);
    pthread_mutex_lock(&mutex);
    leaving_bytes -= bytes;
    tell_returned();
}

// Drops the oldest kept block; false if there is none. The mutex is held, but not all the time.
static bool
drop_oldest(void)
{
    size_t bytes = 0;
    void *pages = tsi_kept_take_oldest(&kept, &bytes);
    if (pages == NULL) {
        return false;
    }
    let_leave(pages, bytes);
    return true;
}

// The same, but cached chunks and mapped pages go first.
static bool
drop_something(void)
{
    return tsi_cache_drop_oldest() || tsi_mapped_drop_oldest(&mapped) || drop_oldest();
}

// An eighth of a few hundred MB is less than a task frees at once. Where still less is expected,
// the distance from the limit is worth more. The mutex is held.
static uint64_t
kept_bytes_fixed(void)
{
    const bool keeps_more = busy_until_ns != 0 && kept_bytes_max < PRIVATE_KEPT_BYTES_MAX &&
                            expected > PRIVATE_KEPT_BYTES_MAX;
    return keeps_more ? PRIVATE_KEPT_BYTES_MAX : kept_bytes_max;
}

static uint64_t
kept_bytes_of_threads(void)
{
    return tsi_number_smaller_u64((uint64_t)threads * KEPT_BYTES_PER_THREAD, expected / KEPT_PART);
}

static uint64_t
kept_bytes_usual(void)
{
    return tsi_number_larger_u64(kept_bytes_fixed(), kept_bytes_of_threads());
}

static uint64_t
kept_bytes_allowed(void)
{
    return holders > 0 ? tsi_number_larger_u64(HELD_BYTES_MAX, 4 * kept_bytes_of_threads())
                       : kept_bytes_usual();
}

// Whether more is kept than a process needs between two small computes. The mutex is held.
static bool
keeps_much(void)
{
    return holders == 0 &&
           kept.bytes > tsi_number_smaller_u64(kept_bytes_fixed(), RESTING_BYTES_MAX);
}

static void *
sweep(void *unused)
{
    for (bool goes_on = true; goes_on;) {
        sleep(1);
        pthread_mutex_lock(&mutex);
        while (
            keeps_much() &&
            tsi_kept_has_older(&kept, kept.bytes > kept_bytes_fixed() ? TSI_SECOND : RESTING_NS) &&
            drop_oldest()) {
        }
        goes_on = is_sweeping = keeps_much();
        pthread_mutex_unlock(&mutex);
    }
    return unused;
}

// What is kept beyond the usual makes way for `fresh_bytes`. Free blocks of other sizes add to the
// peak, so most do if the process has taken much more than it keeps, or in a compute unless the
// size recurs. All do in a worker that runs functions, beside which fresh pages cost little. The
// mutex is held, but not all the time.
static void
drop_held(size_t fresh_bytes)
{
    const uint64_t before = kept.bytes;
    const uint64_t usual = kept_bytes_usual();
    const bool is_new = holders > 0 && !tsi_kept_was_evicted(&kept, fresh_bytes);
    const uint64_t staying = taken_bytes / 2 > usual ? usual / 8 : is_new ? usual / 4 : usual;
    while ((runs_functions || kept.bytes > staying) && kept.bytes + fresh_bytes > before &&
           drop_oldest()) {
    }
    while (runs_functions && tsi_mapped_drop_oldest(&mapped)) {
    }
}

// Drops what is kept and may not be. The mutex is held, but not all the time.
static void
drop_surplus(void)
{
    while (is_crowded(0) && drop_something()) {
    }
    while (kept.bytes > kept_bytes_allowed() && drop_oldest()) {
    }
    pthread_t thread;
    if (keeps_much() && !is_sweeping && tsi_thread_start(&thread, sweep, NULL) == 0) {
        (void)pthread_detach(thread);
        is_sweeping = true;
    }
}

// Has the other processes asked for what they read. The mutex is held.
static void
ask_back(void)
{
    if (watch_fd >= 0) {
        (void)!write(watch_fd, &(uint64_t){1}, sizeof(uint64_t));
    }
}

// Whether who waits since `start` may take what is beyond, now. The mutex is held.
static bool
goes_beyond(uint64_t start)
{
    const uint64_t now = tsi_clock_ns();
    const bool may = now >= tsi_number_larger_u64(start, vain_ns) + WAIT_NS;
    vain_ns = may ? now : vain_ns;
    return may;
}

// Waits for what others read of this process's memory, or other threads take. What is waited for
// is not counted as taken, since several may wait. The mutex is held, but not all the time.
static void
wait_for_room(uint64_t bytes)
{
    if (!may_wait || !is_short(bytes)) {
        return;
    }
    const uint64_t start = tsi_clock_ns();
    if (waiting++ == 0) {
        tsi_thread_condition_init(&returned);
    }
    ask_back();
    while (is_short(bytes) && !goes_beyond(start)) {
        if (!drop_something()) {
            const uint64_t since = tsi_number_larger_u64(start, vain_ns);
            (void)tsi_thread_wait_until(&returned, &mutex, since + WAIT_NS);
        }
    }
    if (--waiting == 0) {
        pthread_cond_destroy(&returned);
    }
}

// A kept block that is at most half as large again, cut to `block` bytes; NULL if there is none.
// Arrays that shrink from one step of a loop to the next would otherwise never find their size. The
// mutex is held, but not all the time.
static void *
take_larger(size_t block, int node)
{
    const size_t most = tsi_pages_fresh_is_small(block) ? TSI_PAGES_SHARED_MIN - 1 : SIZE_MAX;
    const size_t larger =
        tsi_kept_find_size(&kept, block, tsi_number_smaller_u64(block + block / 2, most));
    void *pages = larger > 0 ? tsi_kept_take(&kept, larger, node) : NULL;
    if (pages != NULL) {
        leaving_bytes += larger;
        pthread_mutex_unlock(&mutex);
        tsi_pages_fresh_shorten(pages, larger, block);
        pthread_mutex_lock(&mutex);
        leaving_bytes -= larger;
        tell_returned();
    }
    return pages;
}

void *
tsi_pages_take(size_t bytes)
{
    const size_t whole = tsi_pages_fresh_whole_bytes(bytes);
    const size_t block = tsi_pages_fresh_block_bytes(bytes);
    const int node = tsi_numa_current();
    pthread_mutex_lock(&mutex);
    void *pages = tsi_kept_take(&kept, block, node);
    pages = pages != NULL ? pages : take_larger(block, node);
    if (pages == NULL) {
        drop_held(block);
        while (is_crowded(whole) && drop_something()) {
        }
        wait_for_room(whole);
    }
    taken_bytes += whole;
    has_taken = true;
    pthread_mutex_unlock(&mutex);
    if (pages != NULL) {
        return pages;
    }
    pages = tsi_pages_fresh_take(block, whole);
    if (pages == NULL) {
        pthread_mutex_lock(&mutex);
        taken_bytes -= whole;
        tell_returned();
        pthread_mutex_unlock(&mutex);
    } else if (node != 0) {
        // The thread that takes a block is usually the first to touch it.
        pthread_mutex_lock(&mutex);
        tsi_kept_set_home(&kept, pages, node);
        pthread_mutex_unlock(&mutex);
    }
    return pages;
}

void
tsi_pages_give(void *pages, size_t bytes)
{
    const size_t block = tsi_pages_fresh_block_bytes(bytes);
    pthread_mutex_lock(&mutex);
    taken_bytes -= tsi_pages_fresh_whole_bytes(bytes);
    // Pages from before the file are not for others to read, so the next block is better fresh.
    const bool keeps = block <= kept_bytes_allowed() &&
                       (tsi_pages_fresh_is_small(block) || tsi_pages_file_has(pages) ||
                        !tsi_pages_file_is_there()) &&
                       (expected == 0 || needed_bytes() + block <= expected) &&
                       tsi_kept_put(&kept, pages, block);
    if (!keeps) {
        let_leave(pages, block);
    }
    drop_surplus();
    tell_returned();
    pthread_mutex_unlock(&mutex);
}

bool
tsi_pages_are_kept(size_t bytes)
{
    pthread_mutex_lock(&mutex);
    const bool are_kept = tsi_kept_has(&kept, tsi_pages_fresh_block_bytes(bytes));
    pthread_mutex_unlock(&mutex);
    return are_kept;
}

void
tsi_pages_expect(int64_t bytes)
{
    pthread_mutex_lock(&mutex);
    expected += (uint64_t)bytes;
    tsi_cache_fit(expected);
    drop_surplus();
    pthread_mutex_unlock(&mutex);
}

uint64_t
tsi_pages_expected(void)
{
    return expected;
}

void
tsi_pages_add_threads(int change)
{
    pthread_mutex_lock(&mutex);
    threads += change;
    drop_surplus();
    pthread_mutex_unlock(&mutex);
}

void
tsi_pages_count(int64_t bytes)
{
    atomic_fetch_add_explicit(&elsewhere, bytes, memory_order_relaxed);
    if (bytes > (int64_t)TSI_PAGES_STEP) {
        pthread_mutex_lock(&mutex);
        drop_surplus();
        pthread_mutex_unlock(&mutex);
    }
}

void
tsi_pages_adopt(int64_t bytes)
{
    tsi_pages_count(bytes);
    pthread_mutex_lock(&mutex);
    const uint64_t growth = bytes > adopted_gap ? (uint64_t)(bytes - adopted_gap) : 0;
    adopted_gap = growth > 0 ? 0 : adopted_gap - bytes;
    const uint64_t before = kept.bytes;
    while (kept.bytes + growth > before && drop_oldest()) {
    }
    pthread_mutex_unlock(&mutex);
}

bool
tsi_pages_keep_mapped(void *pages, size_t bytes)
{
    pthread_mutex_lock(&mutex);
    const bool keeps =
        expected == 0 || (!is_beyond(bytes) && mapped.bytes + bytes <= expected / MAPPED_PART &&
                          tsi_mapped_put(&mapped, pages, bytes));
    pthread_mutex_unlock(&mutex);
    return keeps;
}

void
tsi_pages_use_mapped(const void *pages, size_t bytes)
{
    pthread_mutex_lock(&mutex);
    tsi_mapped_take(&mapped, pages, bytes);
    pthread_mutex_unlock(&mutex);
}

uint64_t
tsi_pages_bytes(void)
{
    pthread_mutex_lock(&mutex);
    const uint64_t bytes = all_bytes();
    pthread_mutex_unlock(&mutex);
    return bytes;
}

uint64_t
tsi_pages_kept_bytes(void)
{
    pthread_mutex_lock(&mutex);
    const uint64_t bytes = kept.bytes + tsi_cache_bytes();
    pthread_mutex_unlock(&mutex);
    return bytes;
}

void
tsi_pages_look(uint64_t now_ns)
{
    pthread_mutex_lock(&mutex);
    if (has_taken) {
        has_taken = false;
        busy_until_ns = now_ns + TSI_SECOND;
    } else if (busy_until_ns != 0 && now_ns >= busy_until_ns) {
        busy_until_ns = 0;
        runs_functions = false;
        drop_surplus();
    }
    pthread_mutex_unlock(&mutex);
}

void
tsi_pages_hold(int change, uint64_t limit_bytes)
{
    pthread_mutex_lock(&mutex);
    held_bytes_max = holders == 0 ? needed_bytes() : held_bytes_max;
    held_bytes_max += (uint64_t)change * limit_bytes;
    holders += change;
    adopted_gap = change > 0 ? 0 : adopted_gap;
    drop_surplus();
    pthread_mutex_unlock(&mutex);
}

void
tsi_pages_trim(void)
{
    pthread_mutex_lock(&mutex);
    while (drop_something()) {
    }
    pthread_mutex_unlock(&mutex);
}

void
tsi_pages_expire(uint64_t age_ns)
{
    pthread_mutex_lock(&mutex);
    runs_functions = busy_until_ns != 0;
    while ((holders > 0 || runs_functions) && tsi_kept_has_older(&kept, age_ns) && drop_oldest()) {
    }
    pthread_mutex_unlock(&mutex);
}

int
tsi_pages_watch(void)
{
    pthread_mutex_lock(&mutex);
    if (watch_fd < 0) {
        watch_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    }
    const int fd = watch_fd;
    pthread_mutex_unlock(&mutex);
    return fd;
}

void
tsi_pages_watched(void)
{
    uint64_t count;
    pthread_mutex_lock(&mutex);
    (void)!read(watch_fd, &count, sizeof count);
    pthread_mutex_unlock(&mutex);
}

void
tsi_pages_may_wait(void)
{
    may_wait = true;
}

bool
tsi_pages_has_room(size_t bytes)
{
    pthread_mutex_lock(&mutex);
    bool is_enough =
        expected == 0 || needed_bytes() + tsi_pages_fresh_whole_bytes(bytes) <= expected;
    if (!is_enough) {
        no_room_since_ns = no_room_since_ns != 0 ? no_room_since_ns : tsi_clock_ns();
        is_enough = goes_beyond(no_room_since_ns);
    }
    if (is_enough) {
        no_room_since_ns = 0;
    } else {
        ask_back();
    }
    pthread_mutex_unlock(&mutex);
    return is_enough;
}

bool
tsi_pages_share(uint64_t wanted)
{
    pthread_mutex_lock(&mutex);
    has_tried = has_tried || !tsi_pages_may_share();
    if (!has_tried) {
        has_tried = true;
        if (tsi_pages_file_open(wanted)) {
            kept_bytes_max = tsi_number_smaller_u64(wanted / KEPT_PART, SHARED_KEPT_BYTES_MAX);
            // Large ones are private.
            while (drop_oldest()) {
            }
        }
    }
    const bool shares = tsi_pages_file_is_there();
    pthread_mutex_unlock(&mutex);
    return shares;
}

void
tsi_pages_fork(enum tsi_fork side)
{
    if (side == TSI_FORK_BEFORE) {
        pthread_mutex_lock(&mutex);
        tsi_pages_file_fork(side);
        return;
    }
    if (side == TSI_FORK_CHILD) {
        // What is kept in the file is not there. With it, a few small blocks are lost. What the
        // parent has taken goes on to be counted, and so does what it expects.
        kept = tsi_pages_file_is_there() ? (struct tsi_kept){0} : kept;
        leaving_bytes = 0;
        mapped = (struct tsi_mapped){0};
        has_tried = false;
        kept_bytes_max = PRIVATE_KEPT_BYTES_MAX;
        waiting = 0;
        holders = 0;
        threads = 0;
        is_sweeping = false;
        watch_fd = -1;
    }
    tsi_pages_file_fork(side);
    pthread_mutex_unlock(&mutex);
}
