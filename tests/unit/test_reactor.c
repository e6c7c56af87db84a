// SPDX-License-Identifier: Apache-2.0
//
// The loop of the daemons: turns come for what can be read, for signals and by the clock, and for
// nothing that is not waited for any more.

#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/time.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/daemon/reactor.h"

enum { FILES = 3, NOTES_MAX = 64, CLOCK = -1, SIGNAL = -100 };

static struct tsi_reactor *reactor;
static zmq_pollitem_t items[FILES];
static int notes[NOTES_MAX]; // what turns were for: the number of an item, CLOCK, SIGNAL − number
static int note_count;
static int turns_left;
static void (*then)(void); // in each turn, after it was noted

static void
note(int what)
{
    cr_assert(note_count < NOTES_MAX);
    notes[note_count++] = what;
}

static bool
turn(void *context, const zmq_pollitem_t *ready)
{
    int place = CLOCK;
    cr_assert_eq(context, items);
    for (int i = 0; i < FILES && ready != NULL; i++) {
        place = items[i].socket == ready->socket && items[i].fd == ready->fd ? i : place;
    }
    note(place);
    then();
    return --turns_left > 0;
}

static void
hear_signal(void *context, int number)
{
    cr_assert_eq(context, items);
    note(SIGNAL - number);
}

static void
begin(void)
{
    static const struct tsi_reactor_calls calls = {turn, hear_signal};
    reactor = tsi_reactor_new(&calls, items);
    cr_assert_not_null(reactor);
    for (int i = 0; i < FILES; i++) {
        items[i] = (zmq_pollitem_t){.fd = eventfd(0, EFD_NONBLOCK), .events = ZMQ_POLLIN};
    }
    tsi_reactor_watch(reactor, items, FILES);
}

static void
finish(void)
{
    tsi_reactor_free(reactor);
    for (int i = 0; i < FILES; i++) {
        close(items[i].fd);
    }
}

TestSuite(reactor, .init = begin, .fini = finish);

static void
run(int turns, void (*what)(void))
{
    turns_left = turns;
    then = what;
    tsi_reactor_run(reactor);
}

static void
fill(int place)
{
    cr_assert_eq(write(items[place].fd, &(uint64_t){1}, sizeof(uint64_t)), sizeof(uint64_t));
}

static void
empty_last(void)
{
    uint64_t count;
    const int place = notes[note_count - 1];
    if (place >= 0) {
        cr_assert_eq(read(items[place].fd, &count, sizeof count), sizeof count);
    }
}

static int
times(int what)
{
    int count = 0;
    for (int i = 0; i < note_count; i++) {
        count += notes[i] == what;
    }
    return count;
}

Test(reactor, the_first_turn_comes_at_once)
{
    run(1, empty_last);
    cr_assert_eq(note_count, 1);
    cr_assert_eq(notes[0], CLOCK);
}

Test(reactor, each_that_can_be_read_has_its_turn)
{
    fill(0);
    fill(2);
    run(3, empty_last);
    cr_assert_eq(times(0), 1);
    cr_assert_eq(times(1), 0);
    cr_assert_eq(times(2), 1);
}

static uint64_t until_ns;

static void
wake_later(void)
{
    if (note_count > 1) {
        cr_assert_geq(tsi_clock_ns() + TSI_MILLISECOND, until_ns, "a turn came too early");
    }
    until_ns = tsi_clock_ns() + 5 * TSI_MILLISECOND;
    tsi_reactor_wake(reactor, until_ns + 3600 * TSI_SECOND);
    tsi_reactor_wake(reactor, until_ns);
    tsi_reactor_wake(reactor, until_ns);
}

Test(reactor, turns_come_by_the_clock)
{
    run(4, wake_later);
    cr_assert_eq(times(CLOCK), 4);
}

// The first is not emptied: it would have every turn.
static void
leave_out_the_first(void)
{
    empty_last();
    fill(0);
    fill(2);
    tsi_reactor_watch(reactor, items + 1, 2);
}

Test(reactor, what_is_left_out_has_no_turn)
{
    run(5, leave_out_the_first);
    cr_assert_eq(times(0), 0);
    cr_assert_eq(times(2), 4);
}

static void
send_signals(void)
{
    if (note_count == 1) {
        raise(SIGTERM);
        raise(SIGHUP);
        raise(SIGTERM);
    }
}

Test(reactor, every_signal_is_told_and_the_loop_goes_on)
{
    run(2, send_signals);
    const int expected[] = {CLOCK, SIGNAL - SIGTERM, SIGNAL - SIGHUP, SIGNAL - SIGTERM, CLOCK};
    cr_assert_eq(note_count, 5);
    for (int i = 0; i < note_count; i++) {
        cr_assert_eq(notes[i], expected[i], "%d: %d", i, notes[i]);
    }
}

static void
wake_soon(void)
{
    tsi_reactor_wake(reactor, tsi_clock_ns() + 10 * TSI_MILLISECOND);
}

static void
ignore_signal(int)
{
}

// A signal that is nobody's ends the wait, and the loop waits again.
Test(reactor, an_interrupted_wait_is_no_end)
{
    const struct sigaction action = {.sa_handler = ignore_signal};
    const struct itimerval often = {{0, 3000}, {0, 3000}};
    cr_assert_eq(sigaction(SIGALRM, &action, NULL), 0);
    cr_assert_eq(setitimer(ITIMER_REAL, &often, NULL), 0);
    run(10, wake_soon);
    cr_assert_eq(setitimer(ITIMER_REAL, &(struct itimerval){}, nullptr), 0);
    cr_assert_eq(times(CLOCK), 10);
}

static void *context;
static void *ends[2];

// Sockets come and go in turns.
static void
change_sockets(void)
{
    for (int i = 0; i < 2; i++) {
        if (ends[i] != NULL) {
            zmq_close(ends[i]);
        }
        ends[i] = zmq_socket(context, ZMQ_PAIR);
        zmq_setsockopt(ends[i], ZMQ_LINGER, &(int){0}, sizeof(int));
    }
    char address[64];
    snprintf(address, sizeof address, "inproc://reactor-%d", note_count);
    cr_assert_eq(zmq_bind(ends[0], address), 0);
    cr_assert_eq(zmq_connect(ends[1], address), 0);
    const zmq_pollitem_t one = {.socket = ends[0], .events = ZMQ_POLLIN};
    tsi_reactor_watch(reactor, &one, 1);
    cr_assert_eq(zmq_send(ends[1], "x", 1, 0), 1);
}

Test(reactor, sockets_come_and_go)
{
    context = zmq_ctx_new();
    run(20, change_sockets);
    cr_assert_eq(note_count, 20);
    tsi_reactor_watch(reactor, NULL, 0);
    zmq_close(ends[0]);
    zmq_close(ends[1]);
    zmq_ctx_term(context);
}
