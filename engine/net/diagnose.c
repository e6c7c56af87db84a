// SPDX-License-Identifier: Apache-2.0
//
// A ZeroMQ socket speaks first on a new connection, and its greeting begins with the byte 0xFF
// (ZeroMQ RFC 23). Nothing is sent to the other end.

#include "engine/net/diagnose.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/descriptors.h"
#include "engine/net/address.h"
#include "engine/net/ipc.h"

enum { GREETING_MS = 1000, SIGNATURE = 0xFF };

enum finding { NO_DESCRIPTORS, NOBODY, HANGS_UP, SILENT, STRANGER, GREETS };

static enum finding
knock(const char *address)
{
    const int spare = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (spare < 0) {
        return errno == EMFILE ? NO_DESCRIPTORS : NOBODY;
    }
    close(spare);
    if (tsi_ipc_path(address) != NULL) {
        return tsi_ipc_is_live(tsi_ipc_path(address)) ? GREETS : NOBODY;
    }
    struct pollfd item = {.fd = tsi_address_connect(address), .events = POLLIN};
    if (item.fd < 0) {
        return NOBODY;
    }
    unsigned char first = 0;
    enum finding finding = SILENT;
    if (poll(&item, 1, GREETING_MS) == 1) {
        finding = read(item.fd, &first, 1) != 1 ? HANGS_UP : STRANGER;
    }
    close(item.fd);
    return first == SIGNATURE ? GREETS : finding;
}

bool
tsi_diagnose(const struct tsi_connection *connection, bool was_refused, char *out, size_t bytes)
{
    static const char *const causes[] = {
        [NOBODY] = "nothing accepts connections there; is tessera-scheduler running, and can this "
                   "machine reach that port?",
        [HANGS_UP] = "the port accepts connections and closes them at once, as a tunnel does whose "
                     "far end is down; check the tunnel, and that tessera-scheduler is running",
        [SILENT] = "the port accepts connections and says nothing; tessera-scheduler may be "
                   "stopped or out of file descriptors, or another program has that port",
        [STRANGER] = "another kind of program listens at that port, and not tessera-scheduler",
        [GREETS] = "tessera-scheduler listens there, but may be stopped or overloaded",
    };
    char cause[256];
    const enum finding finding = knock(connection->address);
    if (finding == GREETS && was_refused) {
        snprintf(out, bytes, "the scheduler at %s refuses %s", connection->address,
                 connection->insecure
                     ? "connections without keys: give its connection file, which has them"
                     : "the keys of this connection file: they are not those of its cluster, or "
                       "they are out of date; use its current connection file");
        return true;
    }
    tsi_descriptors_describe(EMFILE, cause, sizeof cause);
    snprintf(out, bytes, "no scheduler answers at %s: %s", connection->address,
             finding == NO_DESCRIPTORS ? cause : causes[finding]);
    return false;
}
