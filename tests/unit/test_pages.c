// SPDX-License-Identifier: Apache-2.0
//
// The bound on what a process takes for chunks: what is kept for the next use goes first, then
// others wait for what comes back.

#include "engine/base/pages.h"

#include <criterion/criterion.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/machine.h"
#include "tests/support/processes.h"

#define MIB ((size_t)1 << 20)

enum { BLOCKS = 8, ROUNDS = 300, THREADS = 3, PATIENCE_MS = 10000 };

Test(pages, kept_blocks_expire_by_their_age_and_only_during_a_compute)
{
    tsi_pages_give(tsi_pages_take(MIB), MIB);
    tsi_pages_expire(0);
    cr_assert_eq(tsi_pages_kept_bytes(), MIB);
    tsi_pages_hold(1, 4096 * MIB);
    tsi_pages_expire(UINT64_MAX);
    cr_assert_eq(tsi_pages_kept_bytes(), MIB);
    tsi_pages_expire(0);
    cr_assert_eq(tsi_pages_kept_bytes(), 0);
    tsi_pages_hold(-1, 4096 * MIB);
}

Test(pages, kept_blocks_do_not_raise_the_peak_of_a_worker_that_runs_functions)
{
    tsi_pages_give(tsi_pages_take(MIB), MIB);
    tsi_pages_look(1);
    tsi_pages_expire(UINT64_MAX);
    tsi_pages_give(tsi_pages_take(2 * MIB), 2 * MIB);
    cr_assert_eq(tsi_pages_kept_bytes(), 2 * MIB);

    tsi_pages_look(2);
    tsi_pages_look(UINT64_MAX);
    tsi_pages_give(tsi_pages_take(4 * MIB), 4 * MIB);
    cr_assert_eq(tsi_pages_kept_bytes(), 6 * MIB);
}

Test(pages, kept_blocks_stay_within_the_limit_of_a_compute_beside_an_idle_session)
{
    enum { LIMIT_MIB = 40 };
    tsi_pages_expect((int64_t)((4096 + LIMIT_MIB) * MIB));
    void *persisted = tsi_pages_take(100 * MIB);
    tsi_pages_hold(1, LIMIT_MIB * MIB);

    for (size_t bytes = MIB; bytes <= 32 * MIB; bytes *= 2) {
        void *block = tsi_pages_take(bytes);
        cr_assert_leq(tsi_pages_bytes(), (100 + LIMIT_MIB) * MIB);
        tsi_pages_give(block, bytes);
        cr_assert(tsi_pages_are_kept(bytes));
    }

    tsi_pages_hold(-1, LIMIT_MIB * MIB);
    tsi_pages_give(persisted, 100 * MIB);
}

Test(pages, what_is_kept_and_what_is_taken_stay_below_what_is_expected)
{
    void *blocks[BLOCKS];
    tsi_pages_expect((int64_t)(BLOCKS * MIB));
    for (int i = 0; i < BLOCKS; i++) {
        blocks[i] = tsi_pages_take(MIB);
        cr_assert(blocks[i] != NULL);
    }
    for (int i = 0; i < BLOCKS; i++) {
        tsi_pages_give(blocks[i], MIB);
    }
    cr_assert_eq(tsi_pages_kept_bytes(), BLOCKS * MIB, "nothing is kept");
    // Blocks of another size: what is kept is of no use to them, and has to go.
    for (int i = 0; i < 2; i++) {
        blocks[i] = tsi_pages_take(3 * MIB);
        cr_assert(tsi_pages_bytes() <= BLOCKS * MIB, "%zu", (size_t)tsi_pages_bytes());
        memset(blocks[i], 1, 3 * MIB);
    }
    // The same for what is taken elsewhere.
    tsi_pages_count((int64_t)(2 * MIB));
    cr_assert_eq(tsi_pages_bytes(), 8 * MIB);
    cr_assert_eq(tsi_pages_kept_bytes(), 0);
    // What is given back beyond the bound is not kept.
    tsi_pages_expect(-(int64_t)(4 * MIB));
    tsi_pages_give(blocks[0], 3 * MIB);
    cr_assert_eq(tsi_pages_kept_bytes(), 0);
    cr_assert_eq(tsi_pages_bytes(), 5 * MIB);
    tsi_pages_give(blocks[1], 3 * MIB);
    tsi_pages_count(-(int64_t)(2 * MIB));
    tsi_pages_expect(-(int64_t)(4 * MIB));
}

Test(pages, a_kept_block_is_shortened_for_a_somewhat_smaller_one)
{
    for (size_t bytes = MIB / 2; bytes <= 8 * MIB; bytes *= 16) {
        unsigned char *pages = tsi_pages_take(bytes);
        memset(pages, 1, bytes);
        tsi_pages_give(pages, bytes);

        unsigned char *far_smaller = tsi_pages_take(bytes / 2);
        unsigned char *smaller = tsi_pages_take(bytes / 4 * 3);

        cr_assert(far_smaller != pages && smaller == pages);
        cr_assert_eq(smaller[bytes / 4 * 3 - 1], 1);
        tsi_pages_give(far_smaller, bytes / 2);
        tsi_pages_give(smaller, bytes / 4 * 3);
        cr_assert_eq(tsi_pages_kept_bytes(), bytes / 4 * 5);
        tsi_pages_trim();
    }
}

Test(pages, more_is_kept_during_a_compute_but_raises_no_peak)
{
    void *blocks[4];
    tsi_pages_trim();
    tsi_pages_hold(1, 4096 * MIB);
    for (int i = 0; i < 4; i++) {
        blocks[i] = tsi_pages_take(100 * MIB);
        cr_assert(blocks[i] != NULL);
    }
    for (int i = 0; i < 4; i++) {
        tsi_pages_give(blocks[i], 100 * MIB);
    }
    cr_assert_eq(tsi_pages_kept_bytes(), 400 * MIB);
    tsi_pages_give(tsi_pages_take(50 * MIB), 50 * MIB);
    cr_assert_eq(tsi_pages_kept_bytes(), 350 * MIB);
    tsi_pages_hold(-1, 4096 * MIB);
    cr_assert_eq(tsi_pages_kept_bytes(), 250 * MIB);
    tsi_pages_trim();
}

// Frees 1 GiB in blocks that were never touched.
static void
free_many(void)
{
    void *blocks[BLOCKS];
    for (int i = 0; i < BLOCKS; i++) {
        blocks[i] = tsi_pages_take(128 * MIB);
        cr_assert(blocks[i] != NULL);
    }
    for (int i = 0; i < BLOCKS; i++) {
        tsi_pages_give(blocks[i], 128 * MIB);
    }
}

Test(pages, more_threads_keep_more_within_a_part_of_the_limit)
{
    void *block = tsi_pages_take(1536 * MIB);
    tsi_pages_expect((int64_t)(4096 * MIB));
    tsi_pages_add_threads(64);
    tsi_pages_hold(1, 4096 * MIB);
    tsi_pages_give(block, 1536 * MIB);
    cr_assert_eq(tsi_pages_kept_bytes(), 1536 * MIB);
    tsi_pages_hold(-1, 4096 * MIB);
    free_many();
    cr_assert_leq(tsi_pages_kept_bytes(), 512 * MIB);
    tsi_pages_add_threads(-62);
    cr_assert_eq(tsi_pages_kept_bytes(), 256 * MIB);
}

Test(pages, an_idle_process_returns_nearly_all_that_it_kept)
{
    tsi_pages_expect((int64_t)(8192 * MIB));
    tsi_pages_add_threads(64);
    free_many();
    for (int i = 0; i < 6 * PATIENCE_MS && tsi_pages_kept_bytes() > 16 * MIB; i++) {
        (void)poll(NULL, 0, 1);
    }
    cr_assert_leq(tsi_pages_kept_bytes(), 16 * MIB);
}

Test(pages, blocks_make_way_in_a_compute_until_their_size_recurs)
{
    void *blocks[4];
    tsi_pages_trim();
    tsi_pages_hold(1, 4096 * MIB);
    for (int i = 0; i < 4; i++) {
        blocks[i] = tsi_pages_take(31 * MIB);
        cr_assert(blocks[i] != NULL);
    }
    for (int i = 0; i < 4; i++) {
        tsi_pages_give(blocks[i], 31 * MIB);
    }

    tsi_pages_give(tsi_pages_take(29 * MIB), 29 * MIB);
    cr_assert_eq(tsi_pages_kept_bytes(), (3 * 31 + 29) * MIB);

    tsi_pages_trim();
    tsi_pages_give(tsi_pages_take(99 * MIB), 99 * MIB);
    tsi_pages_give(tsi_pages_take(31 * MIB), 31 * MIB);
    cr_assert_eq(tsi_pages_kept_bytes(), (99 + 31) * MIB);
    tsi_pages_hold(-1, 4096 * MIB);
    tsi_pages_trim();
}

// No page is touched, so the blocks cost only addresses.
Test(pages, a_large_process_gives_up_free_blocks_for_fresh_ones)
{
    void *blocks[4];
    tsi_pages_trim();
    for (int i = 0; i < 4; i++) {
        blocks[i] = tsi_pages_take(50 * MIB);
        cr_assert(blocks[i] != NULL);
    }
    for (int i = 0; i < 4; i++) {
        tsi_pages_give(blocks[i], 50 * MIB);
    }
    void *large = tsi_pages_take(600 * MIB);
    cr_assert(large != NULL);
    cr_assert_eq(tsi_pages_kept_bytes(), 200 * MIB, "it had taken nothing before");

    void *fresh = tsi_pages_take(70 * MIB);

    cr_assert(fresh != NULL);
    cr_assert_eq(tsi_pages_kept_bytes(), 100 * MIB);
    tsi_pages_give(fresh, 70 * MIB);
    tsi_pages_give(large, 600 * MIB);
    tsi_pages_trim();
}

Test(pages, there_is_room_for_what_is_kept_but_not_for_more_than_is_expected)
{
    cr_assert(tsi_pages_has_room(1000 * MIB), "nothing is expected, and so nothing bounded");
    tsi_pages_expect((int64_t)(BLOCKS * MIB));
    void *block = tsi_pages_take(5 * MIB);
    cr_assert(tsi_pages_has_room(3 * MIB));
    cr_assert_not(tsi_pages_has_room(3 * MIB + 1));
    tsi_pages_give(block, 5 * MIB);
    cr_assert_gt(tsi_pages_kept_bytes(), 0);
    cr_assert(tsi_pages_has_room(BLOCKS * MIB));
    cr_assert_not(tsi_pages_has_room(BLOCKS * MIB + 1));
    tsi_pages_expect(-(int64_t)(BLOCKS * MIB));
}

static void *
take_one(void *)
{
    tsi_pages_may_wait();
    return tsi_pages_take(2 * MIB);
}

Test(pages, a_thread_that_may_wait_gets_what_others_give_back)
{
    pthread_t thread;
    void *got;
    tsi_pages_expect((int64_t)(4 * MIB));
    void *block = tsi_pages_take(3 * MIB);
    struct pollfd watched = {.fd = tsi_pages_watch(), .events = POLLIN};
    cr_assert(watched.fd >= 0 && poll(&watched, 1, 0) == 0);
    cr_assert_eq(pthread_create(&thread, NULL, take_one, NULL), 0);
    cr_assert_eq(poll(&watched, 1, PATIENCE_MS), 1, "it does not wait");
    tsi_pages_watched();
    tsi_pages_give(block, 3 * MIB);
    cr_assert_eq(pthread_join(thread, &got), 0);
    cr_assert(got != NULL && tsi_pages_bytes() <= 4 * MIB);
    tsi_pages_give(got, 2 * MIB);
    tsi_pages_expect(-(int64_t)(4 * MIB));
}

// Starts the kernel's record of the most resident memory anew; false if it cannot.
static bool
forget_peak(void)
{
    FILE *file = fopen("/proc/self/clear_refs", "we");
    const bool is_open = file != NULL && fputs("5", file) >= 0;
    return file != NULL && fclose(file) == 0 && is_open;
}

static void *
take_and_give(void *argument)
{
    const size_t bytes = *(const size_t *)argument;
    tsi_pages_may_wait();
    for (int i = 0; i < ROUNDS; i++) {
        void *block = tsi_pages_take(bytes);
        memset(block, i, bytes);
        tsi_pages_give(block, bytes);
    }
    return NULL;
}

// Blocks of several sizes, so that each has to be given back to the system for the next one.
Test(pages, resident_memory_stays_below_while_blocks_come_and_go)
{
    static const size_t sizes[THREADS] = {4 * MIB, 5 * MIB, 6 * MIB};
    pthread_t threads[THREADS];
    if (test_is_sanitized() || !forget_peak()) {
        cr_skip_test("the peak is a sanitizer's, or cannot be reset");
    }
    const uint64_t before = tsi_machine_resident_peak_bytes();
    tsi_pages_expect((int64_t)(6 * MIB));
    for (int i = 0; i < THREADS; i++) {
        cr_assert_eq(pthread_create(&threads[i], NULL, take_and_give, (void *)(uintptr_t)&sizes[i]),
                     0);
    }
    for (int i = 0; i < THREADS; i++) {
        cr_assert_eq(pthread_join(threads[i], NULL), 0);
    }
    const uint64_t more = tsi_machine_resident_peak_bytes() - before;
    cr_assert_leq(more, 7 * MIB, "%zu KB", (size_t)more / 1024);
}

// The bytes of this process's memory file that can be read at their addresses.
static size_t
readable_bytes(void)
{
    char line[512];
    size_t bytes = 0;
    FILE *maps = fopen("/proc/self/maps", "r");
    cr_assert(maps != NULL);
    while (fgets(line, sizeof line, maps) != NULL) {
        unsigned long start = 0;
        unsigned long end = 0;
        char rights[5] = "";
        if (strstr(line, "memfd:tessera") != NULL &&
            sscanf(line, "%lx-%lx %4s", &start, &end, rights) == 3 && rights[0] == 'r') {
            bytes += end - start;
        }
    }
    fclose(maps);
    return bytes;
}

// Leak checkers go through all that can be read, so a range for large blocks that are not there
// would keep them for hours.
Test(pages, only_what_the_file_has_can_be_read)
{
    if (!tsi_pages_share((uint64_t)20 << 30)) {
        cr_skip_test("memory is not shared here");
    }
    cr_assert(readable_bytes() <= MIB, "%zu", readable_bytes());
    void *blocks[BLOCKS];
    for (int i = 0; i < BLOCKS; i++) {
        blocks[i] = tsi_pages_take(20 * MIB);
        cr_assert(blocks[i] != NULL);
        memset(blocks[i], i, 20 * MIB);
    }
    cr_assert(readable_bytes() >= 160 * MIB && readable_bytes() < 512 * MIB, "%zu",
              readable_bytes());
    for (int i = 0; i < BLOCKS; i++) {
        tsi_pages_give(blocks[i], 20 * MIB);
    }
}

Test(pages, more_is_kept_while_blocks_are_taken)
{
    if (!tsi_pages_share(64 * MIB)) {
        cr_skip_test("memory is not shared here");
    }
    tsi_pages_expect(300 * MIB);
    void *block = tsi_pages_take(20 * MIB);
    tsi_pages_look(1);
    tsi_pages_give(block, 20 * MIB);
    tsi_pages_look(2);
    cr_assert(tsi_pages_are_kept(20 * MIB));

    tsi_pages_look(UINT64_C(2000000000));

    cr_assert(!tsi_pages_are_kept(20 * MIB));
}

// The file is the parent's: a child that takes pages gets its own, and may share them anew.
Test(pages, a_child_has_pages_of_its_own)
{
    if (!tsi_pages_share((uint64_t)1 << 30)) {
        cr_skip_test("memory is not shared here");
    }
    unsigned char *mine = tsi_pages_take(4 * MIB);
    memset(mine, 7, 4 * MIB);
    tsi_pages_give(mine, 4 * MIB); // it is kept, and would be the next one
    tsi_pages_fork(TSI_FORK_BEFORE);
    const pid_t child = fork();
    tsi_pages_fork(child == 0 ? TSI_FORK_CHILD : TSI_FORK_PARENT);
    if (child == 0) {
        unsigned char *own = tsi_pages_take(4 * MIB);
        memset(own, 9, 4 * MIB);
        const bool shares = tsi_pages_share((uint64_t)1 << 30);
        unsigned char *shared = tsi_pages_take(8 * MIB);
        memset(shared, 9, 8 * MIB);
        uint64_t offset;
        _exit(shares && tsi_pages_place(shared, &offset) && !tsi_pages_place(own, &offset) ? 0 : 1);
    }
    int status = 0;
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert(WIFEXITED(status) && WEXITSTATUS(status) == 0, "%x", status);
    cr_assert(tsi_pages_take(4 * MIB) == mine);
    for (size_t i = 0; i < 4 * MIB; i++) {
        if (mine[i] != 7) {
            cr_assert_fail("byte %zu is the child's", i);
        }
    }
}
