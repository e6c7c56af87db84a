// SPDX-License-Identifier: Apache-2.0
//
// Linked before the layers with --wrap: connections to ports that are named in the file TEST_DETOUR
// go to other ports instead, where a test has a relay. Each line of the file is "from to"; from 0
// means every port. Only data connections are affected. What is silent
// is given up after TEST_SILENCE seconds, if that is set, so that a test is short.

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>

#include "engine/base/clock.h"
#include "engine/net/stream.h"
#include "engine/net/transfer.h"

struct tsi_stream *__real_tsi_stream_connect(const struct tsi_address *to,
                                             const struct tsi_stream_settings *settings);
struct tsi_stream *__wrap_tsi_stream_connect(const struct tsi_address *to,
                                             const struct tsi_stream_settings *settings);
struct tsi_fetcher *__real_tsi_fetcher_new(struct tsi_net *net, tsi_fetcher_done *done,
                                           void *context);
struct tsi_fetcher *__wrap_tsi_fetcher_new(struct tsi_net *net, tsi_fetcher_done *done,
                                           void *context);

// The port to go to instead of `port`.
static int
find_detour(int port)
{
    const char *name = getenv("TEST_DETOUR");
    FILE *file = name != NULL ? fopen(name, "re") : NULL;
    int from;
    int to;
    int found = port;
    while (file != NULL && fscanf(file, "%d %d", &from, &to) == 2) {
        found = from == port || from == 0 ? to : found;
    }
    if (file != NULL) {
        fclose(file);
    }
    return found;
}

struct tsi_stream *
__wrap_tsi_stream_connect(const struct tsi_address *to, const struct tsi_stream_settings *settings)
{
    struct tsi_address other = *to;
    struct sockaddr_in *internet = (struct sockaddr_in *)&other.socket;
    if (other.socket.ss_family == AF_INET) {
        internet->sin_port = htons((uint16_t)find_detour(ntohs(internet->sin_port)));
    }
    return __real_tsi_stream_connect(&other, settings);
}

struct tsi_fetcher *
__wrap_tsi_fetcher_new(struct tsi_net *net, tsi_fetcher_done *done, void *context)
{
    struct tsi_fetcher *fetcher = __real_tsi_fetcher_new(net, done, context);
    const char *silence = getenv("TEST_SILENCE");
    if (fetcher != NULL && silence != NULL) {
        tsi_fetcher_set_silence(fetcher, strtoull(silence, NULL, 10) * TSI_SECOND);
    }
    return fetcher;
}
