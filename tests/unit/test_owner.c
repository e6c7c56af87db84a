// SPDX-License-Identifier: Apache-2.0
//
// Nodes go when nobody needs them, not earlier, and with all that only they needed. The sessions
// here have no backend: chunks are said to be kept, and what is given back is counted.

#include "engine/graph/lifetime/owner.h"

#include "tests/support/graph.h"

static struct tess_session session;
static uint64_t given_back[64];
static int given_back_count;

static void
note_given_back(struct tess_session *of, uint64_t job)
{
    cr_assert(of == &session);
    given_back[given_back_count++] = job;
}

static void
set_up(void)
{
    cr_assert(tsi_session_init(&session, NULL));
    session.forget = note_given_back;
    given_back_count = 0;
}

static void
tear_down(void)
{
    tsi_session_fini(&session);
}

TestSuite(owner, .init = set_up, .fini = tear_down);

static int
count_nodes(void)
{
    int count = 0;
    for (const struct tess_array *node = session.nodes; node != NULL; node = node->next) {
        count++;
    }
    return count;
}

static const double memory[24] = {0};

static tess_array *
lent(int64_t count)
{
    return tess_from_memory(&session, memory, TESS_F64, TESS_SHAPE(count), NULL, TESS_CHUNKS(3));
}

Test(owner, an_array_lasts_until_all_its_owners_gave_it_back)
{
    tess_array *x = lent(10);
    cr_assert(lent(10) == x);
    tess_array_free(x);
    cr_assert_eq(count_nodes(), 1);
    cr_assert_eq(tess_array_count(x), 10);
    tess_array_free(x);
    cr_assert_eq(count_nodes(), 0);
    cr_assert_eq(session.interned.count, 0);
    tess_array_free(NULL);
    tess_array_free(tess_zeros(NULL, TESS_SHAPE(1), TESS_CHUNKS_NONE, TESS_F64));
    tess_array *failed = tess_zeros(&session, TESS_SHAPE(-1), TESS_CHUNKS_NONE, TESS_F64);
    tess_array *handed_on = tess_sum(failed, TESS_AXES_ALL);
    cr_assert(handed_on == failed);
    tess_array_free(handed_on);
    cr_assert_eq(tess_array_status(failed), TESS_ESHAPE);
    tess_array_free(failed);
    cr_assert_eq(count_nodes(), 0);
}

Test(owner, operands_stay_as_long_as_somebody_uses_them)
{
    tess_array *x = lent(10);
    tess_array *sum = tess_sum(x, TESS_AXES_ALL);
    tess_array *mean = tess_mean(x, TESS_AXES_ALL);
    tess_array_free(x);
    cr_assert_eq(count_nodes(), 3);
    tess_array_free(sum);
    cr_assert_eq(count_nodes(), 2);
    cr_assert(mean->operand[0] == x);
    cr_assert(lent(10) == x, "it can be found, and owned again");
    tess_array_free(mean);
    cr_assert_eq(count_nodes(), 1);
    tess_array_free(x);
    cr_assert_eq(count_nodes(), 0);
}

// Chains of any length go at once.
Test(owner, long_chains_go_without_recursion)
{
    enum { LENGTH = 100000 };
    tess_array *x = lent(10);
    for (int i = 0; i < LENGTH; i++) {
        tess_array *next = tess_rechunk(x, TESS_CHUNKS(i % 2 == 0 ? 1 : 2));
        tess_array_free(x);
        x = next;
    }
    cr_assert_eq(count_nodes(), LENGTH + 1);
    tess_array_free(x);
    cr_assert_eq(count_nodes(), 0);
}

// One call of each constructor; all that they made goes with what they returned.
Test(owner, calls_leave_nothing_behind)
{
    const int64_t sizes[] = {2, 1, 3};
    const tess_chunks listed = tess_chunks_list(TESS_CHUNKS(2, 1), 1, sizes, 3);
    tess_array *x = tess_from_memory(&session, memory, TESS_F64, TESS_SHAPE(4, 6), NULL, listed);
    tess_array *y = tess_arange(&session, 0, 6, 1, TESS_CHUNKS(4), TESS_I32);
    tess_array *one = tess_scalar_int(&session, 1);
    tess_array *bad = tess_zeros(&session, TESS_SHAPE(5), TESS_CHUNKS_NONE, TESS_F64);
    tess_array *is_less = tess_less(one, y);
    const int before = count_nodes();
    for (int round = 0; round < 2; round++) {
        tess_array *const made[] = {
            tess_add(x, one),
            tess_multiply(y, x),
            tess_add(x, bad),
            tess_where(is_less, x, one),
            tess_clip(y, one, x),
            tess_cast(y, TESS_I8),
            tess_angle(x),
            tess_sum(x, TESS_AXIS(0)),
            tess_sum(x, TESS_AXIS(7)),
            tess_ptp(x, TESS_AXIS(1)),
            tess_nansum(x, TESS_AXIS(1)),
            tess_nanmean(x, TESS_AXES_ALL),
            tess_nanvar(x, TESS_AXIS(0), 1),
            tess_nanmax(x, TESS_AXIS(0)),
            tess_var(one, TESS_AXES_ALL, 0),
            tess_matmul(x, y),
            tess_matmul(x, bad),
            tess_matmul(tess_transpose(x, TESS_REVERSED), x),
            tess_slice(x, TESS_INDEX(TESS_RANGE(1, 3, 1), TESS_AT(0))),
            tess_slice(one, TESS_INDEX(TESS_NEWAXIS)),
            tess_slice(x, TESS_INDEX(TESS_AT(9))),
            tess_broadcast_to(one, TESS_SHAPE(2, 2)),
            tess_broadcast_to(x, TESS_SHAPE(2, 4, 6)),
            tess_rechunk(x, TESS_CHUNKS(1, 1)),
            tess_rechunk(x, TESS_CHUNKS(1)),
            tess_ones(&session, TESS_SHAPE(6), tess_chunks_list(TESS_CHUNKS(1), 0, sizes, 3),
                      TESS_I8),
            tess_full(&session, TESS_SHAPE(3), TESS_CHUNKS(1), TESS_F32, 1.5),
            tess_full_int(&session, TESS_SHAPE(3), TESS_CHUNKS(1), TESS_F32, 3),
            tess_linspace(&session, 0, 1, 7, TESS_CHUNKS(3), TESS_F32),
            tess_eye(&session, 3, 4, 1, TESS_CHUNKS_EACH(2), TESS_F32),
            tess_load_npy(&session, "/no/such.npy", TESS_CHUNKS_NONE),
            tess_random_normal(&session, TESS_SHAPE(3), TESS_CHUNKS(2), 0, 1),
            tess_random_normal(&session, TESS_SHAPE(3), TESS_CHUNKS(2), 0, -1),
            tess_random_uniform(&session, TESS_SHAPE(3), TESS_CHUNKS(2), 0, 1),
            tess_random_integers(&session, TESS_SHAPE(3), TESS_CHUNKS(2), TESS_I8, 0, 9),
            tess_random_standard_normal(&session, TESS_SHAPE(3), TESS_CHUNKS(2), TESS_F32),
        };
        for (size_t i = 0; i < sizeof made / sizeof made[0]; i++) {
            tess_array_free(made[i]);
        }
        tess_array *turned = tess_transpose(x, TESS_REVERSED); // the same as above
        tess_array_free(turned);
        tess_array_free(turned);
    }
    cr_assert_eq(count_nodes(), before, "%d nodes, there were %d", count_nodes(), before);
    cr_assert_eq(session.bounds.count, 1, "%zu", session.bounds.count);
    cr_assert_eq(session.interned.count, (size_t)before);
    expect_rules(&session);
}

// x → y → z, each kept in turn. What is kept of an array that was freed is given back when nothing
// is to be computed from it any more.
Test(owner, kept_chunks_go_when_they_are_of_no_use)
{
    tess_array *x = lent(10);
    tsi_owner_keep(x, 1, 0);
    tess_array *y = tess_rechunk(x, TESS_CHUNKS(1));
    tess_array_free(x);
    cr_assert(x->kept, "y is computed from it");
    tsi_owner_keep(y, 2, 0);
    cr_assert(!x->kept);
    cr_assert(given_back_count == 1 && given_back[0] == 1);
    tess_array *z = tess_sum(y, TESS_AXES_ALL);
    tess_array *other = tess_rechunk(y, TESS_CHUNKS(2));
    tess_array_free(y);
    tsi_owner_keep(z, 3, 0);
    cr_assert(y->kept, "the other is computed from it");
    tess_array_free(other);
    cr_assert(!y->kept);
    cr_assert(given_back_count == 2 && given_back[1] == 2);
    // Given back, z needs y again, which is made from x: nothing of it is forgotten.
    tsi_owner_release(z);
    cr_assert_eq(given_back_count, 3);
    cr_assert(z->operand[0] == y && y->operand[0] == x && y->takers == 1 && x->takers == 1);
    tess_array_free(z);
    cr_assert_eq(given_back_count, 3);
    cr_assert_eq(count_nodes(), 0);
}

// A loop in which each array is made from the last one does not remember all of them.
Test(owner, loops_forget_where_they_came_from)
{
    tess_array *x = lent(10);
    tsi_owner_keep(x, 1, 0);
    int most = 0;
    for (uint64_t i = 2; i < 5 * TSI_OWNER_STEPS_MAX; i++) {
        tess_array *next = tess_rechunk(x, TESS_CHUNKS(i % 2 == 0 ? 1 : 2));
        given_back_count = 0;
        tsi_owner_keep(next, i, 0);
        tess_array_free(x);
        cr_assert(given_back_count == 1 && given_back[0] == i - 1);
        x = next;
        most = count_nodes() > most ? count_nodes() : most;
    }
    cr_assert(most <= TSI_OWNER_STEPS_MAX + 3, "%d nodes", most);
    tess_array_free(x);
    cr_assert_eq(count_nodes(), 0);
}

// But a program that frees nothing finds all of it.
Test(owner, what_is_owned_is_not_forgotten)
{
    tess_array *x = lent(10);
    for (uint64_t i = 1; i < 2 * TSI_OWNER_STEPS_MAX; i++) {
        x = tess_rechunk(x, TESS_CHUNKS(i % 2 == 0 ? 1 : 2));
        tsi_owner_keep(x, i, 0);
    }
    cr_assert_eq(count_nodes(), 2 * TSI_OWNER_STEPS_MAX);
    cr_assert_eq(x->kind, TSI_NODE_VIEW);
}

static int told;
static tess_array *to_free;

static void
note_release(void *user)
{
    told += *(int *)user;
    tess_array *x = to_free;
    to_free = NULL;
    tess_array_free(x);
}

Test(owner, lent_memory_is_given_back_once)
{
    int one = 1;
    int ten = 10;
    told = 0;
    tess_array *x = tess_from_memory_with(&session, memory, TESS_F64, TESS_SHAPE(6), NULL,
                                          TESS_CHUNKS(2), note_release, &one);
    tess_array *y = tess_from_memory_with(&session, memory, TESS_F64, TESS_SHAPE(6), NULL,
                                          TESS_CHUNKS(2), note_release, &ten);
    cr_assert(x != y, "each is given back by itself");
    tess_array *sum = tess_sum(x, TESS_AXES_ALL);
    tess_array_free(x);
    cr_assert_eq(told, 0);
    to_free = y;
    tess_array_free(sum);
    cr_assert_eq(told, 11, "the first one freed the other");
    cr_assert_eq(count_nodes(), 0);
    tess_array *failed = tess_from_memory_with(&session, NULL, TESS_F64, TESS_SHAPE(6), NULL,
                                               TESS_CHUNKS(2), note_release, &one);
    cr_assert_eq(tess_array_status(failed), TESS_EINVAL);
    cr_assert_eq(told, 12);
    tess_array_free(failed);
    tess_from_memory_with(NULL, memory, TESS_F64, TESS_SHAPE(6), NULL, TESS_CHUNKS(2), note_release,
                          &one);
    cr_assert_eq(told, 13);
    x = tess_from_memory_with(&session, NULL, TESS_F64, TESS_SHAPE(0), NULL, TESS_CHUNKS(2),
                              note_release, &one);
    cr_assert_eq(tess_array_status(x), TESS_OK);
    for (int i = 0; i < 4; i++) {
        tsi_memory_fail_after(i);
        failed = tess_from_memory_with(&session, memory, TESS_F64, TESS_SHAPE(6), NULL,
                                       TESS_CHUNKS(2), note_release, &ten);
        tsi_memory_fail_after(-1);
        tess_array_free(failed);
        cr_assert_eq(told, 13 + 10 * (i + 1), "%d", i);
    }
    tsi_session_fini(&session);
    cr_assert_eq(told, 54, "the end of the session gives back the one that is left");
    cr_assert(tsi_session_init(&session, NULL));
}
