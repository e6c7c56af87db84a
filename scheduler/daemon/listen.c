// SPDX-License-Identifier: Apache-2.0
//
// Where the scheduler listens, what the connection file says of that, and with which keys.
//
// The keys are those of the scheduler before, so that hosts with a copy of its connection file
// still get in, and computes that a journal saves find their way back. They are in a file beside
// the connection file, and beside the journal, which may be all that outlives the machine's
// restart.

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/descriptors.h"
#include "engine/net/address.h"
#include "engine/net/interface.h"
#include "engine/net/keys.h"
#include "scheduler/daemon/loop.h"

// An address of the internet; nothing is sent to it, only the way there is asked for.
#define ANYWHERE "tcp://192.0.2.1:9"
#define UNKNOWN "127.0.0.1"

static tess_status
choose_address(const struct tsi_loop *loop, char *address, size_t bytes, struct tsi_error *error)
{
    char directory[TSI_WIRE_ENDPOINT_MAX];
    if (loop->options->address[0] != '\0') {
        snprintf(address, bytes, "%s", loop->options->address);
        return TESS_OK;
    }
    const tess_status status = tsi_connection_directory(directory, sizeof directory, error);
    snprintf(address, bytes, "ipc://%s/s%ld", directory, (long)getpid());
    return status;
}

// The address at which others most likely reach a socket that listens at all of this machine's: the
// one that leads to the internet, or else an interface's.
static void
find_reachable(bool only_ipv4, char *out, size_t bytes)
{
    tsi_address_towards(ANYWHERE, out, bytes);
    if (strcmp(out, UNKNOWN) != 0) {
        return;
    }
    const int count = tsi_interface_reachable(only_ipv4, out, bytes);
    if (count == 0) {
        tsi_log(TSI_LOG_WARNING, "no network",
                "no interface is up by which other hosts could reach the scheduler: the connection "
                "file is good for this one only");
    } else if (count > 1) {
        tsi_log(TSI_LOG_INFO, "address chosen",
                "%s is the first of %d that this host has; --host or --interface chooses another",
                out, count);
    }
}

// What is written to the connection file for a socket that listens at all addresses.
static void
name_wildcard(struct tsi_connection *connection)
{
    char host[TSI_WIRE_ENDPOINT_MAX];
    char reachable[128];
    char port[16];
    tsi_address_host(connection->address, host, sizeof host);
    if (strcmp(host, "0.0.0.0") != 0 && strcmp(host, "::") != 0) {
        return;
    }
    snprintf(port, sizeof port, "%s", strrchr(connection->address, ':') + 1);
    find_reachable(strcmp(host, "0.0.0.0") == 0, reachable, sizeof reachable);
    tsi_address_join(reachable, port, connection->address, sizeof connection->address);
}

// A machine's own name often stands for an address that no other machine can reach.
static void
warn_of_loopback(const char *wanted, const char *bound)
{
    char host[TSI_WIRE_ENDPOINT_MAX];
    struct tsi_addresses all;
    tsi_address_host(wanted, host, sizeof host);
    const bool is_meant = strspn(host, "0123456789.:") == strlen(host) ||
                          strncmp(host, "localhost", 9) == 0 || strcmp(host, "lo") == 0;
    tsi_address_resolve(bound, &all);
    if (!is_meant && all.count > 0 &&
        tsi_interface_is_loopback((const struct sockaddr *)&all.items[0].socket)) {
        tsi_log(TSI_LOG_WARNING, "only this host",
                "here %s resolves to %s, which other hosts cannot reach: give --host an address or "
                "--interface",
                host, bound);
    }
}

enum { PLACES_MAX = 2, NEWS_PER_TURN = 1000 };

struct places {
    char paths[PLACES_MAX][TSI_PATH_MAX + 8];
    int count;
};

static void
add_place(struct places *places, const char *beside)
{
    snprintf(places->paths[places->count++], sizeof places->paths[0], "%s.keys", beside);
}

// Reads the keys of the scheduler before; the number of the file that had them, −1 if none has.
static tess_status
find_keys(const struct places *places, struct tsi_connection *connection, char secret[TSI_KEY_TEXT],
          int *from, struct tsi_error *error)
{
    *from = -1;
    for (int i = 0; i < places->count; i++) {
        bool is_absent;
        const tess_status status =
            tsi_keys_read(places->paths[i], connection, secret, &is_absent, error);
        if (is_absent) {
            continue;
        }
        if (status != TESS_OK) {
            tsi_error_prefix(error,
                             "cannot take the keys of the cluster (--new-keys makes others)");
            return status;
        }
        *from = i;
        return TESS_OK;
    }
    return TESS_OK;
}

static tess_status
take_keys(struct tsi_loop *loop, char secret[TSI_KEY_TEXT], struct tsi_error *error)
{
    static struct places places;
    struct tsi_connection *connection = &loop->connection;
    int from = -1;
    tess_status status = TESS_OK;
    places.count = 0;
    if (loop->has_journal) {
        add_place(&places, loop->journal.path);
    }
    add_place(&places, loop->connection_path);
    if (!loop->options->new_keys) {
        status = find_keys(&places, connection, secret, &from, error);
    }
    if (status == TESS_OK && from < 0) {
        status = tsi_net_make_keys(connection, secret, error);
    }
    for (int i = 0; i < places.count && status == TESS_OK; i++) {
        if (i != from) {
            status = tsi_keys_write(places.paths[i], connection, secret, error);
        }
    }
    return status;
}

tess_status
tsi_listen_open(struct tsi_loop *loop, struct tsi_error *error)
{
    char address[TSI_WIRE_ENDPOINT_MAX];
    char secret[TSI_KEY_TEXT] = "";
    struct tsi_connection *connection = &loop->connection;
    tess_status status = choose_address(loop, address, sizeof address, error);
    const bool is_tcp = strncmp(address, "tcp://", 6) == 0;
    connection->insecure = is_tcp && loop->options->insecure;
    if (status == TESS_OK && is_tcp && !loop->options->insecure) {
        status = take_keys(loop, secret, error);
    }
    if (status != TESS_OK) {
        return status;
    }
    loop->net = tsi_net_new(connection, secret, error);
    explicit_bzero(secret, sizeof secret);
    loop->socket = loop->net == NULL ? NULL
                                     : tsi_net_bind(loop->net, address, connection->address,
                                                    sizeof connection->address, error);
    if (loop->socket != NULL && is_tcp) {
        warn_of_loopback(address, connection->address);
        name_wildcard(connection);
    }
    loop->monitor = loop->socket == NULL ? NULL : tsi_net_monitor(loop->net, loop->socket, error);
    return loop->monitor != NULL ? TESS_OK : error->status;
}

// How often somebody from `host` was refused, with this time.
static uint64_t
count_stranger(struct tsi_strangers *strangers, const char *host)
{
    for (size_t i = 0; i < TSI_STRANGERS_MAX; i++) {
        if (strangers->items[i].count > 0 && strcmp(strangers->items[i].host, host) == 0) {
            return ++strangers->items[i].count;
        }
    }
    const size_t place = strangers->next++ % TSI_STRANGERS_MAX;
    snprintf(strangers->items[place].host, sizeof strangers->items[place].host, "%s", host);
    return strangers->items[place].count = 1;
}

// Warnings become fewer the more there are from one host: who is refused comes again and again.
static void
tell_refused(struct tsi_loop *loop, const char *host)
{
    const uint64_t count = count_stranger(&loop->strangers_told, host);
    const bool is_power = (count & (count - 1)) == 0;
    tsi_log(is_power ? TSI_LOG_WARNING : TSI_LOG_DEBUG, "refused",
            "from=%s times=%llu its keys are not those of this cluster: it needs a copy of the "
            "present connection file %s",
            host[0] != '\0' ? host : "unknown", (unsigned long long)count, loop->connection_path);
}

static void
tell_full(struct tsi_loop *loop)
{
    char why[128];
    if (!loop->has_told_full) {
        loop->has_told_full = true;
        tsi_descriptors_describe(EMFILE, why, sizeof why);
        tsi_log(TSI_LOG_ERROR, "cannot accept a connection", "members=%zu %s", loop->members.count,
                why);
    }
}

void
tsi_listen_explain(const struct tsi_loop *loop, struct tsi_sched_action *action,
                   char text[TSI_ERROR_TEXT_MAX])
{
    if (loop->has_told_full && action->kind == TSI_SCHED_JOB_ENDED &&
        action->ended.status == TESS_ECONNECT && !tsi_descriptors_are_free(1)) {
        snprintf(text, TSI_ERROR_TEXT_MAX,
                 "the scheduler has reached its limit of open files (ulimit -n), and cannot relay "
                 "chunks; %.800s",
                 action->ended.text);
        action->ended.text = text;
    }
}

bool
tsi_listen_watch(struct tsi_loop *loop)
{
    char host[TSI_NET_HOST_TEXT];
    bool broke = false;
    // libzmq reports a connection that it cannot accept again and again, without a pause.
    for (int i = 0; i < NEWS_PER_TURN; i++) {
        const enum tsi_net_news news = tsi_net_next_guest(loop->monitor, &loop->guests, host);
        if (news == TSI_NET_QUIET) {
            break;
        }
        broke = broke || news == TSI_NET_BROKE;
        if (news == TSI_NET_REFUSED) {
            tell_refused(loop, host);
        } else if (news == TSI_NET_FULL) {
            tell_full(loop);
        }
    }
    return broke;
}
