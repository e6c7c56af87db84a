// SPDX-License-Identifier: Apache-2.0
//
// Files that may not grow. Each test has a process of its own.

#include <criterion/criterion.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "engine/base/file_limit.h"
#include "engine/base/log.h"
#include "engine/base/pages.h"
#include "engine/storage/npy/npy.h"
#include "engine/storage/spill/slab.h"

#define LIMIT_BYTES ((size_t)3 << 20)

static atomic_int heard;

static void
hear(int)
{
    heard++;
}

static void
limit_files(void)
{
    const struct rlimit limit = {LIMIT_BYTES, RLIM_INFINITY};
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
}

static int
open_scratch(void)
{
    char path[] = "/tmp/tessera-limit-XXXXXX";
    const int file = mkstemp(path);
    cr_assert(file >= 0 && unlink(path) == 0);
    return file;
}

Test(file_limit, a_file_that_is_full_is_an_error_and_no_signal)
{
    const int file = open_scratch();
    struct tsi_file_limit limit;
    limit_files();
    for (int i = 0; i < 2; i++) {
        tsi_file_limit_begin(&limit);
        cr_assert_eq(ftruncate(file, 2 * LIMIT_BYTES), -1);
        tsi_file_limit_end(&limit);
        cr_assert_eq(errno, EFBIG);
    }
}

Test(file_limit, what_the_program_does_itself_is_its_own)
{
    const int file = open_scratch();
    struct tsi_file_limit limit;
    limit_files();
    (void)signal(SIGXFSZ, hear);
    tsi_file_limit_begin(&limit);
    cr_assert_eq(ftruncate(file, 2 * LIMIT_BYTES), -1);
    tsi_file_limit_end(&limit);
    cr_assert_eq(heard, 0);
    cr_assert_eq(ftruncate(file, 2 * LIMIT_BYTES), -1);
    cr_assert_eq(heard, 1);
}

// Without a file that can grow, memory is this process's alone.
Test(file_limit, shared_memory_is_no_file_that_grows)
{
    limit_files();
    (void)tsi_pages_share((uint64_t)1 << 30);
    unsigned char *blocks[4];
    for (int i = 0; i < 4; i++) {
        blocks[i] = tsi_pages_take(LIMIT_BYTES);
        cr_assert(blocks[i] != NULL);
        memset(blocks[i], i, LIMIT_BYTES);
    }
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(blocks[i][LIMIT_BYTES - 1], i);
        tsi_pages_give(blocks[i], LIMIT_BYTES);
    }
}

Test(file_limit, a_chunk_that_finds_no_room_on_disk_is_an_error)
{
    static unsigned char chunk[2 * LIMIT_BYTES];
    struct tsi_error error = {0};
    struct tsi_extent extent;
    struct tsi_slab *slab = tsi_slab_open("/tmp", (uint64_t)1 << 30, &error);
    cr_assert(slab != NULL, "%s", error.text);
    limit_files();
    cr_assert_eq(tsi_slab_take(slab, sizeof chunk, &extent, &error), TESS_OK);
    cr_assert_eq(tsi_slab_write(slab, &extent, chunk, &error), TESS_EIO);
    cr_assert(strstr(error.text, strerror(EFBIG)) != NULL, "%s", error.text);
    tsi_slab_close(slab);
}

// Giving back what lies behind the end of the file may not make it grow either.
Test(file_limit, chunks_that_found_no_room_are_given_back)
{
    static unsigned char chunk[LIMIT_BYTES];
    struct tsi_error error = {0};
    struct tsi_extent extents[3];
    struct tsi_slab *slab = tsi_slab_open("/tmp", (uint64_t)1 << 30, &error);
    cr_assert(slab != NULL, "%s", error.text);
    limit_files();
    for (int i = 0; i < 3; i++) {
        cr_assert_eq(tsi_slab_take(slab, sizeof chunk, &extents[i], &error), TESS_OK);
    }
    cr_assert_eq(tsi_slab_write(slab, &extents[2], chunk, &error), TESS_EIO);
    tsi_slab_give(slab, &extents[2]);
    tsi_slab_give(slab, &extents[1]);
    cr_assert_eq(tsi_slab_write(slab, &extents[0], chunk, &error), TESS_OK, "%s", error.text);
    tsi_slab_close(slab);
}

Test(file_limit, a_log_that_is_full_does_not_end_the_program)
{
    const int file = open_scratch();
    limit_files();
    cr_assert_eq(lseek(file, LIMIT_BYTES, SEEK_SET), LIMIT_BYTES);
    const int before = dup(STDERR_FILENO);
    cr_assert(dup2(file, STDERR_FILENO) >= 0);
    tsi_log(TSI_LOG_ERROR, "event", "what=%d", 1);
    cr_assert(dup2(before, STDERR_FILENO) >= 0);
    cr_assert_eq(lseek(file, 0, SEEK_END), 0);
}

Test(file_limit, an_array_that_may_not_be_saved_is_an_error)
{
    static const double data[1000];
    char folder[] = "/tmp/tessera-limit-XXXXXX";
    char path[64];
    cr_assert(mkdtemp(folder) != NULL);
    (void)snprintf(path, sizeof path, "%s/a.part", folder);
    const struct tsi_npy_target target = {
        .path = path,
        .temporary = path,
        .dtype = TESS_F64,
        .shape = TESS_SHAPE(1000000),
        .chunk_count = 1000,
    };
    const int64_t start = 0;
    const int64_t size = 1000;
    struct tsi_error error = {0};
    limit_files();
    cr_assert_eq(tsi_npy_write_chunk(&target, 0, &start, &size, data, &error), TESS_EIO);
    cr_assert(strstr(error.text, strerror(EFBIG)) != NULL, "%s", error.text);
    (void)unlink(path);
    cr_assert_eq(rmdir(folder), 0);
}
