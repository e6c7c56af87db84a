// SPDX-License-Identifier: Apache-2.0
//
// Chunks that threads write to a disk and read back: what became of each is told, also where the
// disk is full or has lost something.

#include "engine/storage/spill/spill.h"

#include <criterion/criterion.h>
#include <signal.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>

#include "tests/support/random.h"

enum { CHUNKS = 6, BYTES = 3 * 4096 };

static void
nothing(void *)
{
}

static struct tsi_spill_request ends[CHUNKS]; // by their numbers
static int end_count;

static void
note_end(void *context, const struct tsi_spill_request *request)
{
    struct tsi_spill_request *all = context;
    cr_assert(request->request < CHUNKS);
    all[request->request] = *request;
    end_count++;
}

static const struct tsi_spill_calls calls = {nothing, note_end};

static struct tsi_buf *
make_chunk(uint64_t seed)
{
    struct test_random random = {seed};
    struct tsi_buf *chunk = tsi_buf_new(BYTES);
    cr_assert(chunk != NULL);
    for (size_t i = 0; i < BYTES; i++) {
        chunk->data[i] = (unsigned char)test_random_bits(&random);
    }
    return chunk;
}

// Waits for the ends of `count` requests. What hangs ends with the test.
static void
await_ends(struct tsi_spill *spill, int count)
{
    const int until = end_count + count;
    while (end_count < until) {
        nanosleep(&(struct timespec){0, 1000000}, NULL);
        tsi_spill_turn(spill);
    }
    cr_assert_eq(end_count, until);
}

Test(spill, what_was_written_is_read)
{
    struct tsi_extent *extents[CHUNKS] = {NULL};
    const uint64_t before = tsi_buf_bytes_now();
    struct tsi_spill *spill = tsi_spill_new("/tmp", UINT64_MAX, &calls, ends);
    cr_assert(spill != NULL);
    for (uint32_t i = 0; i < CHUNKS; i++) {
        struct tsi_buf *chunk = make_chunk(i + 1);
        tsi_spill_write(spill, i, chunk);
        tsi_buf_unref(chunk);
    }
    await_ends(spill, CHUNKS);
    for (uint32_t i = 0; i < CHUNKS; i++) {
        cr_assert(ends[i].is_write && ends[i].error.status == TESS_OK, "%s", ends[i].error.text);
        extents[i] = ends[i].extent;
    }
    cr_assert_eq(tsi_buf_bytes_now(), before, "what was written is kept in memory");
    for (uint32_t i = 0; i < CHUNKS; i++) {
        tsi_spill_read(spill, i, extents[i], 0, extents[i]->bytes);
    }
    await_ends(spill, CHUNKS);
    for (uint32_t i = 0; i < CHUNKS; i++) {
        struct tsi_buf *chunk = make_chunk(i + 1);
        cr_assert(!ends[i].is_write && ends[i].buf != NULL && ends[i].buf->bytes == BYTES);
        cr_assert(memcmp(ends[i].buf->data, chunk->data, BYTES) == 0, "chunk %u", i);
        tsi_buf_unref(chunk);
        tsi_buf_unref(ends[i].buf);
        tsi_spill_release(spill, extents[i]);
    }
    tsi_spill_free(spill);
    cr_assert_eq(tsi_buf_bytes_now(), before);
}

// The file cannot grow to where the chunk is to be, as on a full disk.
Test(spill, a_chunk_that_could_not_be_written_is_told_and_has_no_place)
{
    struct tsi_error error = {.status = TESS_OK};
    const struct rlimit full = {BYTES / 2, RLIM_INFINITY};
    const struct rlimit empty = {RLIM_INFINITY, RLIM_INFINITY};
    const uint64_t before = tsi_buf_bytes_now();
    signal(SIGXFSZ, SIG_IGN);
    struct tsi_spill *spill = tsi_spill_new("/tmp", BYTES, &calls, ends);
    cr_assert(spill != NULL && tsi_spill_check(spill, &error) == TESS_OK, "%s", error.text);
    struct tsi_buf *chunk = make_chunk(1);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &full), 0);
    tsi_spill_write(spill, 3, chunk);
    await_ends(spill, 1);
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &empty), 0);
    cr_assert(ends[3].is_write && ends[3].error.status == TESS_EIO, "%d: %s",
              (int)ends[3].error.status, ends[3].error.text);
    cr_assert(strlen(ends[3].error.text) > 0 && ends[3].extent == NULL && ends[3].buf == NULL);
    // Its room, which is all that there is, is free again.
    tsi_spill_write(spill, 4, chunk);
    await_ends(spill, 1);
    cr_assert(ends[4].error.status == TESS_OK && ends[4].extent != NULL, "%s", ends[4].error.text);
    // One that finds no room is told so at once.
    tsi_spill_write(spill, 5, chunk);
    cr_assert_eq(end_count, 3);
    cr_assert(ends[5].is_write && ends[5].error.status == TESS_EMEMLIMIT && ends[5].extent == NULL);
    tsi_spill_release(spill, ends[4].extent);
    tsi_buf_unref(chunk);
    tsi_spill_free(spill);
    cr_assert_eq(tsi_buf_bytes_now(), before);
}

// Whether this process has a file without a name of that size.
static bool
has_file_of(off_t bytes)
{
    struct stat info;
    for (int fd = 0; fd < 256; fd++) {
        if (fstat(fd, &info) == 0 && info.st_nlink == 0 && info.st_size == bytes) {
            return true;
        }
    }
    return false;
}

Test(spill, the_disk_behind_the_last_chunk_is_given_back, .timeout = 60)
{
    struct tsi_spill *spill = tsi_spill_new("/tmp", UINT64_MAX, &calls, ends);
    struct tsi_buf *chunk = make_chunk(1);
    tsi_spill_write(spill, 0, chunk);
    tsi_spill_write(spill, 1, chunk);
    await_ends(spill, 2);
    cr_assert(has_file_of((off_t)2 * BYTES));

    tsi_spill_release(spill, ends[1].extent);
    while (!has_file_of(BYTES)) {
        nanosleep(&(struct timespec){0, 10000000}, NULL);
    }

    tsi_spill_read(spill, 2, ends[0].extent, 0, ends[0].extent->bytes);
    await_ends(spill, 1);
    cr_assert(ends[2].buf != NULL && memcmp(ends[2].buf->data, chunk->data, BYTES) == 0);
    tsi_buf_unref(ends[2].buf);
    tsi_buf_unref(chunk);
    tsi_spill_release(spill, ends[0].extent);
    tsi_spill_free(spill);
}
