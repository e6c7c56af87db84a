// SPDX-License-Identifier: Apache-2.0
//
// A program whose sockets would let everybody in, as a mistake in it or in libzmq could make them.
// The environment variable TESSERA_TEST_DOOR names the mistake:
//
//   answer   the authenticator lets everybody in
//   domain   libzmq forgets the domain, and so never asks the authenticator
//   socket   what is listened at gets no keys, although the test at the start had some
//
// It stands before libzmq by the linker's --wrap (tests/cluster.cmake).

#include <stdlib.h>
#include <string.h>
#include <zmq.h>

int __real_zmq_setsockopt(void *socket, int option, const void *value, size_t bytes);
int __wrap_zmq_setsockopt(void *socket, int option, const void *value, size_t bytes);
int __real_zmq_send(void *socket, const void *bytes, size_t count, int flags);
int __wrap_zmq_send(void *socket, const void *bytes, size_t count, int flags);

// Only the socket that is listened at gets ZMQ_ROUTER_MANDATORY, and gets it before its keys.
static void *listened_at;

static bool
has_mistake(const char *name)
{
    const char *wanted = getenv("TESSERA_TEST_DOOR");
    return wanted != NULL && strcmp(wanted, name) == 0;
}

int
__wrap_zmq_setsockopt(void *socket, int option, const void *value, size_t bytes)
{
    const bool is_key = option == ZMQ_CURVE_SERVER || option == ZMQ_CURVE_SECRETKEY;
    listened_at = option == ZMQ_ROUTER_MANDATORY ? socket : listened_at;
    if ((option == ZMQ_ZAP_DOMAIN && has_mistake("domain")) ||
        (is_key && socket == listened_at && has_mistake("socket"))) {
        return 0;
    }
    return __real_zmq_setsockopt(socket, option, value, bytes);
}

int
__wrap_zmq_send(void *socket, const void *bytes, size_t count, int flags)
{
    const bool refuses = count == 3 && memcmp(bytes, "400", 3) == 0;
    return __real_zmq_send(socket, refuses && has_mistake("answer") ? "200" : bytes, count, flags);
}
