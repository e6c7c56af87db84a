// SPDX-License-Identifier: Apache-2.0
//
// The scheduler reads the last messages of a member whose connection has closed, even if it has
// already failed to send to that member.

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "engine/net/net.h"
#include "tests/support/stub.h"

// Together, the members send more messages than the scheduler reads in one turn.
enum { ROUNDS = 5, MEMBERS = 80, MESSAGES = TSI_NET_UNREAD_MESSAGES - 8, PATIENCE_MS = 10000 };

static void
say_goodbye(struct test_stub *stub)
{
    const int linger_ms = PATIENCE_MS;
    for (int i = 0; i < MESSAGES; i++) {
        test_stub_send(stub, &(struct tsi_message){.type = TSI_MESSAGE_HEARTBEAT});
    }
    test_stub_send(stub, &(struct tsi_message){.type = TSI_MESSAGE_GOODBYE});
    zmq_setsockopt(stub->socket, ZMQ_LINGER, &linger_ms, sizeof linger_ms);
    test_stub_close(stub);
}

static void
members_leave_while_the_scheduler_is_paused(const struct test_cluster *cluster, uint8_t role)
{
    struct test_stub stubs[MEMBERS];
    const int total = test_log_count("scheduler.log", " joined:") + MEMBERS;
    for (int i = 0; i < MEMBERS; i++) {
        stubs[i] = test_stub_join(cluster, role);
    }
    test_log_wait("scheduler.log", " joined:", total, PATIENCE_MS);

    test_signal(cluster->scheduler, SIGSTOP);
    for (int i = 0; i < MEMBERS; i++) {
        say_goodbye(&stubs[i]);
    }
    test_signal(cluster->scheduler, SIGCONT);

    test_log_wait("scheduler.log", " left:", total, PATIENCE_MS);
    const int heard = test_log_count("scheduler.log", "why=goodbye");
    test_check(heard == total, "the scheduler read %d of %d goodbyes", heard, total);
}

int
main(void)
{
    struct test_cluster cluster;
    test_place_open(120);
    test_cluster_start(&cluster, 0, 1);
    for (int round = 0; round < ROUNDS; round++) {
        members_leave_while_the_scheduler_is_paused(&cluster, TSI_ROLE_CLIENT);
        members_leave_while_the_scheduler_is_paused(&cluster, TSI_ROLE_WORKER);
    }
    test_cluster_stop(&cluster);
    test_nothing_was_refused();
    puts("goodbye: ok");
    return EXIT_SUCCESS;
}
