// SPDX-License-Identifier: Apache-2.0
//
// What a worker takes beside chunks was measured;
// docs/internals/decisions/0011-memory-and-spilling.md has the numbers. What is there when it
// starts is asked for. What comes later is estimated: code that is used for the first time,
// records, buffers of sockets, stacks and workspaces of threads.
//
// Address space is another matter than memory. Where it is limited, stacks and heaps take far more
// of it than they take memory, and what other processes lend is mapped as large as it may become.
// So then memory is not lent unless there is plenty.

#include "worker/loop/room.h"

#include <malloc.h>
#include <pthread.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "engine/base/buf.h"
#include "engine/base/cgroup.h"
#include "engine/base/clock.h"
#include "engine/base/limits.h"
#include "engine/base/machine.h"
#include "engine/base/number.h"
#include "engine/base/pages.h"
#include "engine/base/text.h"
#include "engine/kernel/blas_room.h"
#include "engine/net/connection.h"
#include "engine/program/program.h"

#define MIB ((uint64_t)1 << 20)

#define LATER_BYTES (7 * MIB)      // by code that is used later, records, sockets
#define THREAD_BYTES (3 * MIB / 4) // by a thread: its workspace is 512 KiB
#define GROUP_BYTES (1 * MIB)      // in a control group: the nanny, and what the kernel charges
#define CHUNK_BYTES_MIN (4 * MIB)
#define WIRE_BYTES_MIN (1 * MIB)
#define WIRE_BYTES_MAX (64 * MIB)
#define MAPPED_BYTES_MIN (2 * MIB) // by the C library, each by itself: more than a segment
#define LIMIT_PAUSE_NS (1 * TSI_SECOND)
#define LOOK_NS (100 * TSI_MILLISECOND)

// What blocks take beside chunks is taken from these in so many steps.
#define BESIDE_STEPS 128

// How long a worker waits at its start for others to take less, and between looks.
#define CROWD_PATIENCE_NS (2 * TSI_SECOND)
#define CROWD_STEP_NS (5 * TSI_MILLISECOND)

// Address space for ranges of small blocks, the C library's heap, and libraries that are loaded
// later.
#define ADDRESSES_LATER_BYTES (160 * MIB)

// Threads beside those of the pool: of sockets and of the disk.
enum { OTHER_THREADS = 4 };

static uint64_t
less(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

// Makes the C library give back what is freed. Before there are threads.
static void
set_allocator(const struct tsi_room *room)
{
    // All threads take from one heap, since what one frees another needs: with heaps of their own
    // each would keep its peak. What is free at its end goes back, but for what messages under way
    // may take: fresh pages for each of them cost more than they do.
    (void)mallopt(M_ARENA_MAX, 1);
    (void)mallopt(M_MMAP_THRESHOLD, (int)MAPPED_BYTES_MIN);
    (void)mallopt(M_TRIM_THRESHOLD, (int)room->wire_bytes);
}

static uint64_t
stack_bytes(void)
{
    pthread_attr_t attributes;
    size_t bytes = 8 * MIB;
    if (pthread_getattr_default_np(&attributes) == 0) {
        (void)pthread_attr_getstacksize(&attributes, &bytes);
        pthread_attr_destroy(&attributes);
    }
    return bytes;
}

// Cuts what chunks may take to the addresses that are left for them.
static void
fit_addresses(struct tsi_room *room, int threads)
{
    const uint64_t left = tsi_machine_addresses_left();
    room->has_addresses = true;
    if (left == UINT64_MAX) {
        return;
    }
    const uint64_t others =
        ADDRESSES_LATER_BYTES + (uint64_t)(threads + OTHER_THREADS) * stack_bytes();
    const uint64_t usable = less(left, others);
    room->pages_bytes = tsi_number_smaller_u64(room->pages_bytes, usable);
    // The file of its own, of twice the size, and those of others.
    room->has_addresses = usable / 16 > room->pages_bytes;
}

static uint64_t
find_limit(struct tsi_room *room, uint64_t wanted_bytes)
{
    const uint64_t most = tsi_machine_memory_bytes();
    return wanted_bytes == 0 ? tsi_crowd_share(&room->crowd, most)
                             : tsi_number_smaller_u64(wanted_bytes, most);
}

static uint64_t
reserve_of(const struct tsi_room *room, uint64_t limit)
{
    return room->reserve_bytes + limit / 64;
}

static tess_status
fail_small(const struct tsi_room *room, uint64_t limit, int threads, struct tsi_error *error)
{
    char least_text[TSI_BYTES_TEXT_MAX];
    char limit_text[TSI_BYTES_TEXT_MAX];
    return tsi_error_set(
        error, TESS_EMEMLIMIT,
        "a memory limit of %s is too small: a worker with %d threads needs %s",
        tsi_text_bytes(limit_text, limit), threads,
        tsi_text_bytes(least_text, reserve_of(room, limit) + CHUNK_BYTES_MIN * 33 / 32));
}

tess_status
tsi_room_find(struct tsi_room *room, uint64_t wanted_bytes, int threads, bool is_hosted,
              struct tsi_error *error)
{
    const uint64_t most = tsi_machine_memory_bytes();
    const uint64_t limit = wanted_bytes == 0 ? most : tsi_number_smaller_u64(wanted_bytes, most);
    const uint64_t wire = limit / 16 < WIRE_BYTES_MIN ? WIRE_BYTES_MIN : limit / 16;
    *room = (struct tsi_room){.limit_bytes = limit,
                              .most_bytes = limit,
                              .threads = threads,
                              .products = threads,
                              .is_beside_host = is_hosted && wanted_bytes != 0,
                              .wire_bytes = tsi_number_smaller_u64(wire, WIRE_BYTES_MAX)};
    room->crowd.file = room->crowd.watch = -1;
    room->reserve_bytes = (room->is_beside_host ? 0 : tsi_machine_resident_bytes()) + LATER_BYTES +
                          (uint64_t)threads * THREAD_BYTES + room->wire_bytes;
    if (limit >= tsi_cgroup_limits("").memory_bytes) {
        room->reserve_bytes += GROUP_BYTES;
    }
    room->pages_bytes = less(limit, reserve_of(room, limit));
    if (!is_hosted) {
        set_allocator(room);
    }
    fit_addresses(room, threads);
    // Blocks are whole pages, and may have got more by an earlier use.
    room->chunk_bytes = room->pages_bytes - room->pages_bytes / 32;
    room->chunk_bytes_now = room->chunk_bytes;
    room->pages_bytes_now = room->pages_bytes;
    tsi_pages_expect((int64_t)room->pages_bytes);
    tsi_pages_add_threads(threads);
    // Without shared memory chunks are sent; that is only slower. A host uses the same file.
    if (room->has_addresses) {
        (void)tsi_pages_share(is_hosted ? tsi_machine_chunk_bytes() : room->pages_bytes);
    }
    return room->chunk_bytes < CHUNK_BYTES_MIN ? fail_small(room, limit, threads, error) : TESS_OK;
}

// Gives back all that is free where the process comes near its limit.
static void
trim(const struct tsi_room *room)
{
    if (!room->is_beside_host &&
        tsi_machine_resident_bytes() > room->limit_bytes - room->limit_bytes / 64) {
        tsi_pages_trim();
        (void)malloc_trim(0);
    }
}

// Blocks may have got more pages by an earlier use.
uint64_t
tsi_room_promise(const struct tsi_room *room)
{
    return room->pages_bytes_now - room->pages_bytes_now / 32;
}

// Some blocks take much more than the chunk in them.
static void
fit_chunks(struct tsi_room *room)
{
    const uint64_t beside = tsi_number_smaller_u64(room->beside_bytes, room->pages_bytes_now / 2);
    const uint64_t left = tsi_room_promise(room) - beside;
    room->chunk_bytes_now = left - tsi_number_smaller_u64(room->outside_bytes, left - left / 8);
}

bool
tsi_room_give_up(struct tsi_room *room, uint64_t outside_bytes)
{
    const uint64_t before = room->chunk_bytes_now;
    const uint64_t step = room->pages_bytes_now / BESIDE_STEPS + 1;
    room->outside_bytes = (outside_bytes + step - 1) / step * step;
    fit_chunks(room);
    return room->chunk_bytes_now != before;
}

bool
tsi_room_fit(struct tsi_room *room)
{
    const uint64_t step = room->pages_bytes_now / BESIDE_STEPS;
    const uint64_t beside = step > 0 ? tsi_buf_bytes_beside() / step * step : 0;
    if (beside == room->beside_bytes) {
        return false;
    }
    room->beside_bytes = beside;
    fit_chunks(room);
    return true;
}

// Cuts what chunks may take now to the limit and the reserve. What the process had at its start is
// the most.
static void
fit_limit(struct tsi_room *room)
{
    const uint64_t left = less(room->limit_bytes, reserve_of(room, room->limit_bytes));
    const uint64_t pages = tsi_number_smaller_u64(left > MIB ? left : MIB, room->pages_bytes);
    tsi_pages_expect((int64_t)pages - (int64_t)room->pages_bytes_now);
    room->pages_bytes_now = pages;
    fit_chunks(room);
}

// Takes the limit that there is now; true if it is another one.
static bool
take_limit(struct tsi_room *room, uint64_t wanted_bytes)
{
    const uint64_t limit = tsi_number_smaller_u64(find_limit(room, wanted_bytes), room->most_bytes);
    if (limit == room->limit_bytes) {
        return false;
    }
    room->limit_bytes = limit;
    fit_limit(room);
    tsi_crowd_tell(&room->crowd, limit);
    return true;
}

// Which processes are held to the same memory as this one; 0: none.
static uint64_t
find_pool(void)
{
    const uint64_t memory = tsi_machine_memory_bytes();
    const struct tsi_cgroup_limits group = tsi_cgroup_limits("");
    if (memory == group.memory_bytes) {
        return group.memory_group;
    }
    const uint64_t physical = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    return memory == physical ? UINT64_MAX : 0;
}

tess_status
tsi_room_enter(struct tsi_room *room, uint64_t wanted_bytes, int threads, struct tsi_error *error)
{
    char own[TSI_WIRE_ENDPOINT_MAX];
    char directory[sizeof own + 8];
    const uint64_t until = tsi_clock_ns() + CROWD_PATIENCE_NS;
    if (tsi_connection_directory(own, sizeof own, NULL) != TESS_OK) {
        return TESS_OK;
    }
    snprintf(directory, sizeof directory, "%s/workers", own);
    tsi_crowd_join(&room->crowd, directory, find_pool(),
                   wanted_bytes == 0 ? UINT64_MAX : room->limit_bytes);
    tsi_crowd_tell(&room->crowd, room->limit_bytes);
    if (wanted_bytes != 0) {
        return TESS_OK;
    }
    do {
        (void)take_limit(room, wanted_bytes);
        if (tsi_crowd_is_settled(&room->crowd, tsi_machine_memory_bytes())) {
            break;
        }
        nanosleep(&(struct timespec){.tv_nsec = CROWD_STEP_NS}, NULL);
    } while (tsi_clock_ns() < until);
    return room->chunk_bytes_now < CHUNK_BYTES_MIN
               ? fail_small(room, room->limit_bytes, threads, error)
               : TESS_OK;
}

void
tsi_room_leave(struct tsi_room *room)
{
    tsi_pages_expect(-(int64_t)room->pages_bytes_now);
    tsi_pages_add_threads(-room->threads);
    tsi_blas_room_ration(TSI_THREADS_MAX);
    tsi_crowd_leave(&room->crowd);
}

bool
tsi_room_reserve(struct tsi_room *room, uint64_t bytes)
{
    const uint64_t before = room->chunk_bytes_now;
    if (bytes <= room->product_bytes) {
        return false;
    }
    const uint64_t fitting = room->pages_bytes_now / 2 / (bytes - room->product_bytes);
    if (fitting < (uint64_t)room->products) {
        room->products = fitting > 0 ? (int)fitting : 1;
        tsi_blas_room_ration(room->products);
    }
    const uint64_t more = tsi_program_reserve_bytes(bytes, room->products) -
                          tsi_program_reserve_bytes(room->product_bytes, room->products);
    room->product_bytes = bytes;
    room->reserve_bytes += more;
    room->library_bytes += more;
    fit_limit(room);
    return room->chunk_bytes_now != before;
}

bool
tsi_room_watch(struct tsi_room *room, uint64_t wanted_bytes, uint64_t now_ns)
{
    if (now_ns >= room->next_look_ns) {
        room->next_look_ns = now_ns + LOOK_NS;
        tsi_pages_look(now_ns);
        trim(room);
    }
    if (now_ns < room->next_limit_ns) {
        return false;
    }
    room->next_limit_ns = now_ns + LIMIT_PAUSE_NS;
    return take_limit(room, wanted_bytes);
}
