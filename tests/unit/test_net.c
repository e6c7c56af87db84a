// SPDX-License-Identifier: Apache-2.0
//
// Sockets and addresses: who is reached where, which files of sockets are taken away, and that
// watching a socket can end without harm. Chunks and strangers are for tests/race.

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/net/address.h"
#include "engine/net/interface.h"
#include "engine/net/ipc.h"
#include "engine/net/listener.h"
#include "engine/net/net.h"

static char directory[256];

static void
begin(void)
{
    snprintf(directory, sizeof directory, "/tmp/tessera-test-XXXXXX");
    cr_assert(mkdtemp(directory) != NULL);
    setenv("XDG_RUNTIME_DIR", directory, 1);
}

static void
end(void)
{
    char command[400];
    snprintf(command, sizeof command, "rm -rf '%s'", directory);
    if (system(command) != 0) {
        fprintf(stderr, "%s stays\n", directory);
    }
}

TestSuite(net, .init = begin, .fini = end);

Test(net, the_host_of_an_address)
{
    static const char *const cases[][2] = {
        {"tcp://node7:8786", "node7"},
        {"tcp://10.0.0.1:1", "10.0.0.1"},
        {"tcp://[fe80::1]:1", "fe80::1"},
        {"tcp://nothing", ""},
        {"ipc:///x/y", ""},
        {"", ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char host[64];
        tsi_address_host(cases[i][0], host, sizeof host);
        cr_assert(strcmp(host, cases[i][1]) == 0, "%s gives %s", cases[i][0], host);
    }
    char small[4];
    tsi_address_host("tcp://a-long-name:1", small, sizeof small);
    cr_assert(small[0] == '\0', "no room");
}

Test(net, addresses_of_interfaces_and_routes)
{
    struct tsi_error error;
    char out[64];
    cr_assert(tsi_interface_address("lo", out, sizeof out, &error) == TESS_OK, "%s", error.text);
    cr_assert(strcmp(out, "127.0.0.1") == 0, "%s", out);
    cr_assert(tsi_interface_address("nosuch0", out, sizeof out, &error) == TESS_EINVAL);
    cr_assert(strstr(error.text, "nosuch0") != NULL, "%s", error.text);
    tsi_address_towards("tcp://127.0.0.1:8786", out, sizeof out);
    cr_assert(strcmp(out, "127.0.0.1") == 0, "%s", out);
    tsi_address_towards("ipc:///x", out, sizeof out);
    cr_assert(strcmp(out, "127.0.0.1") == 0, "%s", out);
}

Test(net, data_sockets_are_reached_as_the_scheduler_is)
{
    char out[256];
    char other[256];
    struct tsi_error error;
    cr_assert(tsi_net_data_address("tcp://h:1", "10.1.2.3", out, sizeof out, &error) == TESS_OK);
    cr_assert(strcmp(out, "tcp://10.1.2.3:*") == 0, "%s", out);
    cr_assert(tsi_net_data_address("tcp://h:1", "fe80::1", out, sizeof out, &error) == TESS_OK);
    cr_assert(strcmp(out, "tcp://[fe80::1]:*") == 0, "%s", out);
    cr_assert(tsi_net_data_address("ipc:///x", "", out, sizeof out, &error) == TESS_OK);
    cr_assert(tsi_net_data_address("ipc:///x", "", other, sizeof other, &error) == TESS_OK);
    cr_assert(strncmp(out, "ipc:///tmp/tessera-test-", 24) == 0 && strcmp(out, other) != 0);
    cr_assert(tsi_net_data_address("ipc:///x", "", out, 20, &error) == TESS_ELIMIT);
}

Test(net, the_identity_of_a_host_stays)
{
    char one[TSI_WIRE_NAME_MAX + 1];
    char two[TSI_WIRE_NAME_MAX + 1];
    tsi_net_host_identity(one, sizeof one);
    tsi_net_host_identity(two, sizeof two);
    cr_assert(strcmp(one, two) == 0 && strlen(one) > 30 && strlen(one) < TSI_WIRE_NAME_MAX);
}

// A socket of the given name in the test's directory; listened at or not.
static int
make_socket(const char *name, char *path, size_t bytes)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(path, bytes, "%s/%s", directory, name);
    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    const int file = socket(AF_UNIX, SOCK_STREAM, 0);
    cr_assert(bind(file, (struct sockaddr *)&address, sizeof address) == 0);
    return file;
}

static bool
is_there(const char *path)
{
    struct stat info;
    return lstat(path, &info) == 0;
}

static pid_t
dead_process(void)
{
    const pid_t child = fork();
    if (child == 0) {
        _exit(0);
    }
    waitpid(child, NULL, 0);
    return child;
}

Test(net, only_dead_sockets_are_swept_away)
{
    char name[64];
    char dead[300];
    char listening[300];
    char of_the_living[300];
    char other[300];
    char text[300];
    const long pid = (long)dead_process();
    snprintf(name, sizeof name, "d%ld-0-abc", pid);
    close(make_socket(name, dead, sizeof dead));
    snprintf(name, sizeof name, "d%ld-1-abc", pid);
    const int file = make_socket(name, listening, sizeof listening);
    cr_assert(listen(file, 1) == 0);
    snprintf(name, sizeof name, "s%ld", (long)getpid());
    close(make_socket(name, of_the_living, sizeof of_the_living));
    snprintf(name, sizeof name, "x%ld", pid);
    close(make_socket(name, other, sizeof other));
    snprintf(text, sizeof text, "%s/s%ld", directory, pid);
    fclose(fopen(text, "w"));

    cr_assert(!tsi_ipc_is_live(dead) && tsi_ipc_is_live(listening));
    tsi_ipc_sweep(directory);
    cr_assert(!is_there(dead), "nobody listens there, and nobody will");
    cr_assert(is_there(listening) && is_there(of_the_living) && is_there(other) && is_there(text));
    close(file);
    tsi_ipc_sweep("/no/such/place");
}

Test(net, kinds_of_ipc_addresses)
{
    cr_assert(strcmp(tsi_ipc_path("ipc:///a"), "/a") == 0 && tsi_ipc_path("tcp://a:1") == NULL);
    cr_assert(tsi_ipc_is_abstract("ipc://@a") && !tsi_ipc_is_abstract("ipc:///@a"));
    char path[300];
    memset(path, 'p', sizeof path - 1);
    path[sizeof path - 1] = '\0';
    cr_assert(!tsi_ipc_is_live(path), "longer than any socket's name");
}

// Waits until a message of one byte arrives; 0 if none does.
static char
receive(void *socket)
{
    zmq_pollitem_t item = {.socket = socket, .events = ZMQ_POLLIN};
    struct tsi_route route;
    zmq_msg_t frame;
    if (zmq_poll(&item, 1, 3000) != 1 || tsi_net_receive(socket, &route, &frame, 1) != 1) {
        return 0;
    }
    const char byte = *(const char *)zmq_msg_data(&frame);
    zmq_msg_close(&frame);
    return byte;
}

Test(net, a_broken_connection_is_noticed_and_watching_can_end)
{
    const struct tsi_connection connection = {.epoch = 1};
    struct tsi_error error;
    char address[256];
    char bound[256];
    struct tsi_net *net = tsi_net_new(&connection, NULL, &error);
    struct tsi_net *peers = tsi_net_new(&connection, NULL, &error);
    cr_assert(tsi_net_data_address("ipc:///x", "", address, sizeof address, &error) == TESS_OK);
    void *server = tsi_net_bind(net, address, bound, sizeof bound, &error);
    cr_assert(server != NULL && strcmp(address, bound) == 0, "%s", error.text);
    void *monitor = tsi_net_monitor(net, server, &error);
    void *first = tsi_net_connect(peers, bound, NULL, &error);
    void *second = tsi_net_connect(peers, bound, NULL, &error);
    cr_assert(monitor != NULL && first != NULL && second != NULL, "%s", error.text);
    cr_assert(tsi_net_send(first, NULL, "1", 1) && receive(server) == '1');
    cr_assert(tsi_net_send(second, NULL, "2", 1) && receive(server) == '2');
    cr_assert(!tsi_net_broke(monitor, NULL));

    tsi_net_close(first, 0);
    zmq_pollitem_t item = {.socket = monitor, .events = ZMQ_POLLIN};
    cr_assert(zmq_poll(&item, 1, 3000) == 1 && tsi_net_broke(monitor, NULL) &&
              !tsi_net_broke(monitor, NULL));

    // Nobody reads events any more, and another connection breaks: the rest must go on.
    tsi_net_unwatch(server, monitor);
    void *third = tsi_net_connect(peers, bound, NULL, &error);
    cr_assert(tsi_net_send(third, NULL, "3", 1) && receive(server) == '3');
    tsi_net_close(second, 0);
    zmq_poll(NULL, 0, 100);
    cr_assert(tsi_net_send(third, NULL, "4", 1) && receive(server) == '4');

    tsi_net_close(third, 0);
    tsi_net_close(server, 0);
    cr_assert(!is_there(bound + 6), "the socket's file goes with it");
    tsi_net_close(NULL, 0);
    tsi_net_unwatch(NULL, NULL);
    tsi_net_free(peers);
    tsi_net_free(net);
    tsi_net_free(NULL);
}

Test(net, a_watched_connection_that_fails_leaves_no_monitor)
{
    const struct tsi_connection connection = {.epoch = 1};
    struct tsi_error error;
    char address[256] = "ipc:///";
    memset(address + 7, 'x', 200); // too long for a Unix socket
    struct tsi_net *net = tsi_net_new(&connection, NULL, &error);
    void *monitor = NULL;
    cr_assert(tsi_net_connect_watched(net, address, NULL, &monitor, &error) == NULL);
    cr_assert(monitor == NULL && strstr(error.text, "cannot connect") != NULL, "%s", error.text);
    tsi_net_free(net); // waits for any socket that is still open
}

Test(net, tcp_is_open_only_where_somebody_says_so)
{
    struct tsi_connection connection = {.epoch = 1};
    struct tsi_error error;
    struct tsi_tls *tls = NULL;
    char bound[256];
    struct tsi_net *net = tsi_net_new(&connection, NULL, &error);
    connection.insecure = true;
    struct tsi_net *open = tsi_net_new(&connection, NULL, &error);
    cr_assert(net != NULL && open != NULL, "%s", error.text);
    cr_assert(tsi_net_bind(net, "tcp://127.0.0.1:*", bound, sizeof bound, &error) == NULL);
    cr_assert(error.status == TESS_EACCESS && strstr(error.text, "--insecure") != NULL, "%s",
              error.text);
    cr_assert(tsi_net_connect(net, "tcp://127.0.0.1:9", NULL, &error) == NULL &&
              error.status == TESS_EACCESS);
    cr_assert(tsi_listener_open(net, "tcp://127.0.0.1:*", bound, &error) < 0 &&
              error.status == TESS_EACCESS);
    cr_assert(tsi_net_tls(net, "tcp://127.0.0.1:9", &tls, &error) == TESS_EACCESS);
    cr_assert(tsi_net_tls(open, "tcp://127.0.0.1:9", &tls, &error) == TESS_OK && tls == NULL);
    void *server = tsi_net_bind(open, "tcp://127.0.0.1:*", bound, sizeof bound, &error);
    void *client = tsi_net_connect(open, bound, NULL, &error);
    cr_assert(server != NULL && client != NULL, "%s", error.text);
    cr_assert(tsi_net_send(client, NULL, "1", 1) && receive(server) == '1');
    tsi_net_close(client, 0);
    tsi_net_close(server, 0);
    tsi_net_free(open);
    tsi_net_free(net);
}

static int64_t
longest(void *socket)
{
    int64_t bytes = -1;
    size_t size = sizeof bytes;
    cr_assert(zmq_getsockopt(socket, ZMQ_MAXMSGSIZE, &bytes, &size) == 0);
    return bytes;
}

// Nobody makes a process take memory for a message that no member sends.
Test(net, every_socket_has_a_longest_message)
{
    const struct tsi_connection connection = {.epoch = 1, .insecure = true};
    struct tsi_error error;
    char bound[256];
    struct tsi_net *net = tsi_net_new(&connection, NULL, &error);
    cr_assert(net != NULL, "%s", error.text);
    void *server = tsi_net_bind(net, "tcp://127.0.0.1:*", bound, sizeof bound, &error);
    void *client = tsi_net_connect(net, bound, NULL, &error);
    cr_assert(server != NULL && client != NULL, "%s", error.text);
    cr_assert(longest(server) == TSI_WIRE_MESSAGE_MAX + 33 && longest(client) == longest(server));
    tsi_net_close(client, 0);
    tsi_net_close(server, 0);
    tsi_net_free(net);
}

// How many messages of `bytes` a peer can send to somebody who does not read them, at most `most`.
// `route` is that of a ROUTER, NULL of a DEALER. Only after as many as must be taken in does it
// give up soon.
static int
send_unread(void *peer, const struct tsi_route *route, size_t bytes, int most)
{
    static const char message[1 << 16];
    const int patience_ms = 300;
    int sent = 0;
    while (sent < most &&
           (route == NULL || zmq_send(peer, route->bytes, route->count, ZMQ_SNDMORE) >= 0) &&
           zmq_send(peer, message, bytes, 0) >= 0) {
        sent++;
        if (sent == TSI_NET_UNREAD_MESSAGES) {
            zmq_setsockopt(peer, ZMQ_SNDTIMEO, &patience_ms, sizeof patience_ms);
        }
    }
    return sent;
}

// A socket of somebody else's, which keeps one message itself.
static void *
open_peer(void *context, int type)
{
    const int few = 1;
    const int linger = 0;
    const int patience_ms = 20000;
    const int tells = 1;
    void *peer = zmq_socket(context, type);
    zmq_setsockopt(peer, ZMQ_SNDHWM, &few, sizeof few);
    zmq_setsockopt(peer, ZMQ_LINGER, &linger, sizeof linger);
    zmq_setsockopt(peer, ZMQ_SNDTIMEO, &patience_ms, sizeof patience_ms);
    if (type == ZMQ_ROUTER) {
        zmq_setsockopt(peer, ZMQ_ROUTER_MANDATORY, &tells, sizeof tells);
    }
    return peer;
}

// Of a peer that is not read 64 messages are taken in, and the kernel holds some.
Test(net, every_socket_takes_in_so_many_messages)
{
    const struct tsi_connection connection = {.epoch = 1};
    struct tsi_error error;
    char address[256];
    char bound[256];
    struct tsi_net *net = tsi_net_new(&connection, NULL, &error);
    void *context = zmq_ctx_new();
    cr_assert(tsi_net_data_address("ipc:///x", "", address, sizeof address, &error) == TESS_OK);
    void *server = tsi_net_bind(net, address, bound, sizeof bound, &error);
    void *peer = open_peer(context, ZMQ_DEALER);
    cr_assert(zmq_connect(peer, bound) == 0);
    const int count = send_unread(peer, NULL, 1 << 16, 20000);
    cr_assert(count >= TSI_NET_UNREAD_MESSAGES && count < 90, "%d messages", count);
    zmq_close(peer);
    tsi_net_close(server, 0);
    zmq_ctx_term(context);
    tsi_net_free(net);
}

// The same of what is relayed: no scheduler fills the memory of whoever asked it.
Test(net, segments_that_nobody_reads_stay_with_their_server)
{
    const struct tsi_connection connection = {.epoch = 1};
    struct tsi_error error;
    char address[256];
    struct tsi_net *net = tsi_net_new(&connection, NULL, &error);
    void *context = zmq_ctx_new();
    cr_assert(tsi_net_data_address("ipc:///x", "", address, sizeof address, &error) == TESS_OK);
    void *server = open_peer(context, ZMQ_ROUTER);
    cr_assert(zmq_bind(server, address) == 0);
    void *fetcher = tsi_net_connect(net, address, NULL, &error);
    cr_assert(fetcher != NULL && tsi_net_send(fetcher, NULL, "1", 1), "%s", error.text);
    struct tsi_route route;
    char question;
    route.count = (size_t)zmq_recv(server, route.bytes, sizeof route.bytes, 0);
    cr_assert(zmq_recv(server, &question, 1, 0) == 1);
    const int count = send_unread(server, &route, 1 << 16, 20000);
    cr_assert(count >= TSI_NET_UNREAD_MESSAGES && count < 90, "%d messages", count);
    tsi_net_close(fetcher, 0);
    zmq_close(server);
    zmq_ctx_term(context);
    tsi_net_free(net);
}

// A peer may choose its own name, also one that is longer than those that libzmq gives.
Test(net, names_that_peers_choose_do_no_harm)
{
    const struct tsi_connection connection = {.epoch = 1};
    struct tsi_error error;
    char address[256];
    char bound[256];
    char name[200];
    memset(name, 'n', sizeof name);
    struct tsi_net *net = tsi_net_new(&connection, NULL, &error);
    cr_assert(tsi_net_data_address("ipc:///x", "", address, sizeof address, &error) == TESS_OK);
    void *server = tsi_net_bind(net, address, bound, sizeof bound, &error);
    void *context = zmq_ctx_new();
    void *peer = zmq_socket(context, ZMQ_DEALER);
    zmq_setsockopt(peer, ZMQ_ROUTING_ID, name, sizeof name);
    cr_assert(zmq_connect(peer, bound) == 0 && zmq_send(peer, "a", 1, ZMQ_SNDMORE) == 1 &&
              zmq_send(peer, "b", 1, 0) == 1);
    zmq_pollitem_t item = {.socket = server, .events = ZMQ_POLLIN};
    struct tsi_route route;
    zmq_msg_t frames[1];
    cr_assert(zmq_poll(&item, 1, 3000) == 1);
    cr_assert(tsi_net_receive(server, &route, frames, 1) == 1, "further frames are dropped");
    cr_assert(route.count == 0 && *(const char *)zmq_msg_data(&frames[0]) == 'a');
    tsi_net_close_frames(frames, 1);
    cr_assert(tsi_net_receive(server, &route, frames, 1) == 0);
    cr_assert(!tsi_net_send(server, &route, "c", 1));
    tsi_net_close(peer, 0);
    zmq_ctx_term(context);
    tsi_net_close(server, 0);
    tsi_net_free(net);
}

// As many as a receiver takes, and one that is a message of its own.
Test(net, parts_of_a_message_arrive_in_order_and_whole)
{
    const struct tsi_connection connection = {.epoch = 1};
    struct tsi_error error;
    char address[256];
    char bound[256];
    struct tsi_net *net = tsi_net_new(&connection, NULL, &error);
    cr_assert(tsi_net_data_address("ipc:///x", "", address, sizeof address, &error) == TESS_OK);
    void *server = tsi_net_bind(net, address, bound, sizeof bound, &error);
    void *client = tsi_net_connect(net, bound, NULL, &error);
    cr_assert(server != NULL && client != NULL, "%s", error.text);
    for (int i = 0; i < TSI_NET_FRAMES_MAX + 1; i++) {
        zmq_msg_t frame;
        zmq_msg_init_size(&frame, 1);
        *(char *)zmq_msg_data(&frame) = (char)('a' + i);
        cr_assert(tsi_net_send_part(client, NULL, &frame, i < TSI_NET_FRAMES_MAX - 1));
    }
    const int counts[] = {TSI_NET_FRAMES_MAX, 1};
    char next = 'a';
    for (int i = 0; i < 2; i++) {
        zmq_pollitem_t item = {.socket = server, .events = ZMQ_POLLIN};
        struct tsi_route route;
        zmq_msg_t frames[TSI_NET_FRAMES_MAX];
        cr_assert(zmq_poll(&item, 1, 3000) == 1);
        cr_assert(tsi_net_receive(server, &route, frames, TSI_NET_FRAMES_MAX) == counts[i]);
        cr_assert(tsi_net_is_own_route(&route));
        for (int k = 0; k < counts[i]; k++) {
            cr_assert(*(const char *)zmq_msg_data(&frames[k]) == next++);
        }
        tsi_net_close_frames(frames, counts[i]);
    }
    tsi_net_close(client, 0);
    tsi_net_close(server, 0);
    tsi_net_free(net);
}
