// SPDX-License-Identifier: Apache-2.0
//
// A forked child inherits the sockets of a lender, so closing one in the parent does not end it.

#include <criterion/criterion.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/pages.h"
#include "engine/net/borrower.h"
#include "engine/net/lender.h"

#define ENDPOINT "ipc:///somewhere"

static struct tsi_buf *
have_nothing(void *, tsi_key, const char **text)
{
    *text = "none";
    return NULL;
}

Test(lender_fork, a_connection_ends_although_a_child_has_its_socket)
{
    char directory[] = "/tmp/tessera-test-XXXXXX";
    char sockets[64];
    cr_assert(mkdtemp(directory) != NULL);
    setenv("XDG_RUNTIME_DIR", directory, 1);
    cr_assert(tsi_pages_share((uint64_t)64 << 20), "the system shares no memory");
    struct tsi_lender *lender = tsi_lender_new(ENDPOINT, "", have_nothing, NULL);
    struct tsi_borrower *borrower = tsi_borrower_new(ENDPOINT, "");
    cr_assert(lender != NULL && borrower != NULL);
    tsi_lender_turn(lender, tsi_clock_ns()); // admits the borrower
    const pid_t child = fork();
    if (child == 0) {
        alarm(60);
        pause();
    }
    cr_assert(child > 0);

    // The lender ends a connection that returns a lease which it does not have.
    const struct tsi_lease_record unknown = {.type = TSI_LEASE_RETURN, .lease = 99};
    struct pollfd reader = {.fd = tsi_borrower_socket(borrower)};
    cr_expect(tsi_lease_send(reader.fd, unknown, -1));
    tsi_lender_turn(lender, tsi_clock_ns());
    cr_expect(poll(&reader, 1, 0) == 1 && (reader.revents & POLLHUP), "the borrower sees no end");
    shutdown(reader.fd, SHUT_RDWR);
    struct pollfd events = {.fd = tsi_lender_fd(lender), .events = POLLIN};
    cr_expect(poll(&events, 1, 0) == 0, "the lender still watches the freed connection");

    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
    tsi_borrower_free(borrower, false);
    tsi_lender_free(lender);
    snprintf(sockets, sizeof sockets, "%s/tessera", directory);
    cr_expect(rmdir(sockets) == 0 && rmdir(directory) == 0, "a socket is left");
}
