// SPDX-License-Identifier: Apache-2.0
//
// Two ends of TLS on a pair of sockets: updates of keys, and what the process shares with OpenSSL.

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "engine/base/loader.h"
#include "engine/base/memory.h"
#include "engine/net/tls.h"

// By RFC 8446, a record has a header of 5 bytes, a content type, and a tag of 16 bytes.
enum { RECORD_BYTES = 5 + 1 + 16, KEY_UPDATE_BYTES = 5 };

static struct tsi_tls *tls;
static struct tsi_tls_session *ends[2];
static struct tsi_put sealed[2];
static int sockets[2];

static size_t
flush(int end)
{
    const size_t count = sealed[end].count;
    cr_assert(count == 0 || write(sockets[end], sealed[end].bytes, count) == (ssize_t)count);
    tsi_put_clear(&sealed[end]);
    return count;
}

static bool
would_block(int end)
{
    char byte;
    return tsi_tls_read(ends[end], &byte, 1) == -1 && errno == EAGAIN;
}

static void
connect_ends(void)
{
    tls = tsi_tls_new("made up", NULL);
    cr_assert(tls != NULL && socketpair(AF_UNIX, SOCK_STREAM, 0, sockets) == 0);
    for (int end = 0; end < 2; end++) {
        ends[end] = tsi_tls_open(tls, sockets[end], end == 1, &sealed[end]);
    }
    for (int turn = 0; turn < 4; turn++) {
        cr_assert(would_block(turn % 2));
        flush(turn % 2);
    }
}

static void
close_ends(void)
{
    for (int end = 0; end < 2; end++) {
        tsi_tls_close(ends[end]);
        tsi_free(sealed[end].bytes);
        close(sockets[end]);
    }
    tsi_tls_free(tls);
}

TestSuite(tls, .fini = close_ends);

Test(tls, each_direction_updates_its_key_and_loses_nothing)
{
    enum { BURSTS = 140, RECORDS = 1000 };
    size_t sent_bytes[2] = {0};
    bool is_intact = true;
    connect_ends();

    for (int burst = 0; burst < 2 * BURSTS; burst++) {
        const int end = burst % 2;
        for (int i = 0; i < RECORDS; i++) {
            is_intact &= tsi_tls_seal(ends[end], &i, sizeof i);
        }
        sent_bytes[end] += flush(end);
        for (int i = 0, seen = -1; i < RECORDS; i++) {
            is_intact &=
                tsi_tls_read(ends[1 - end], &seen, sizeof seen) == sizeof seen && seen == i;
        }
    }

    const size_t data_bytes = (RECORD_BYTES + sizeof(int)) * BURSTS * RECORDS;
    cr_assert(is_intact && sent_bytes[0] == sent_bytes[1]);
    cr_assert(sent_bytes[0] - data_bytes == (size_t)2 * (RECORD_BYTES + KEY_UPDATE_BYTES));
}

Test(tls, an_error_that_another_library_has_left_does_not_end_the_connection)
{
    void *(*new_context)(const void *method) = NULL;
    connect_ends();
    cr_assert(tsi_loader_find(tsi_loader_open("libssl.so.3\0"), "SSL_CTX_new", &new_context));

    cr_assert(new_context(NULL) == NULL);

    cr_assert(would_block(0));
}

Test(tls, the_versions_in_the_configuration_of_openssl_do_not_apply)
{
    char path[32];
    const int file = memfd_create("openssl.cnf", 0);
    dprintf(file, "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n"
                  "[c]\nMaxProtocol = TLSv1.2\nProtocol = -TLSv1.3\n");
    snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    setenv("OPENSSL_CONF", path, 1);

    connect_ends();

    cr_assert(tsi_tls_is_ready(ends[0]) && tsi_tls_is_ready(ends[1]));
    close(file);
}
