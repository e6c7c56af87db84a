// SPDX-License-Identifier: Apache-2.0
//
// The file of stashes: how long it keeps room that is free, and that reused room gives the right
// bytes back.

#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/plan/plan.h"
#include "engine/runtime/stash.h"
#include "tests/support/graph.h"

enum { CHUNK_BYTES = 1 << 20, CHUNKS = TSI_STASH_MEMORY_BYTES / CHUNK_BYTES + 1 };

static unsigned char chunk[CHUNK_BYTES];

// Fills the last chunk of a new stash with `value`, and reads it back.
static struct tsi_stash *
make_stash(struct tsi_stash_room *room, const struct tsi_chunk_op *op, unsigned char value)
{
    struct tsi_error error;
    struct tsi_stash *stash = tsi_stash_new(room, op, 0, &error);
    cr_assert_not_null(stash, "%s", error.text);
    memset(chunk, value, sizeof chunk);
    cr_assert(tsi_stash_put(stash, CHUNKS - 1, chunk));
    tsi_stash_seal(stash, TESS_OK);
    return stash;
}

static off_t
length_of(int file)
{
    struct stat info;
    cr_assert_eq(fstat(file, &info), 0);
    return info.st_size;
}

Test(stash, free_room_waits_some_seconds_for_the_next_stash)
{
    struct tess_session session;
    struct tsi_plan plan;
    const off_t whole = (off_t)CHUNKS * CHUNK_BYTES;
    cr_assert(tsi_session_init(&session, NULL));
    const struct tsi_plan_target target = {
        .array = tess_ones(&session, TESS_SHAPE(whole), TESS_CHUNKS(CHUNK_BYTES), TESS_U8)};
    cr_assert_eq(tsi_plan_make(&target, 1, &plan, NULL), TESS_OK);
    const struct tsi_chunk_op *op = &plan.program->ops[0];
    struct tsi_stash_room *room = tsi_stash_room_new(NULL, 0);
    const int file = open("/dev/null", O_RDONLY | O_CLOEXEC); // the next descriptor
    close(file);

    tsi_stash_unref(make_stash(room, op, 1));
    tsi_stash_room_look(room, 1 * TSI_SECOND);
    tsi_stash_room_look(room, 5 * TSI_SECOND);
    cr_assert_eq(length_of(file), whole);

    struct tsi_stash *second = make_stash(room, op, 2);
    tsi_stash_room_look(room, 60 * TSI_SECOND);
    tsi_stash_room_look(room, 120 * TSI_SECOND);
    memset(chunk, 0, sizeof chunk);
    cr_assert(tsi_stash_get(second, CHUNKS - 1, chunk));
    cr_assert(chunk[0] == 2 && chunk[CHUNK_BYTES - 1] == 2);
    cr_assert_eq(length_of(file), whole);

    tsi_stash_unref(second);
    tsi_stash_room_look(room, 121 * TSI_SECOND);
    cr_assert_eq(length_of(file), whole);
    tsi_stash_room_look(room, 180 * TSI_SECOND);
    cr_assert_eq(length_of(file), 0);
    tsi_stash_room_free(room);
    tsi_plan_fini(&plan);
    tsi_session_fini(&session);
}
