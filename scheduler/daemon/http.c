// SPDX-License-Identifier: Apache-2.0
//
// Visitors are bounded in number, memory and time, and none of them can make the thread wait.

#include "scheduler/daemon/http.h"

#include <dlfcn.h>
#include <microhttpd.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/loader.h"
#include "engine/base/log.h"
#include "engine/base/memory.h"

#define LIBRARY "libmicrohttpd.so.12"

enum { VISITORS_MAX = 64, SILENCE_S = 20 };

#define CALLS(ROW)                                                                                 \
    ROW(start_daemon)                                                                              \
    ROW(stop_daemon)                                                                               \
    ROW(get_daemon_info)                                                                           \
    ROW(run)                                                                                       \
    ROW(get_timeout)                                                                               \
    ROW(lookup_connection_value)                                                                   \
    ROW(create_response_from_buffer)                                                               \
    ROW(add_response_header)                                                                       \
    ROW(queue_response)                                                                            \
    ROW(destroy_response)

struct tsi_http {
    int fd;
    struct MHD_Daemon *daemon; // NULL until the first visitor
    tsi_http_handler *handler;
    void *context;
#define DECLARE(name) typeof(MHD_##name) *(name);
    CALLS(DECLARE)
#undef DECLARE
};

// Nothing runs in the page but its own script, and its address, which may have the token, is told
// to nobody.
static const char *const headers[][2] = {
    {"Content-Security-Policy", "default-src 'self'; img-src data:; frame-ancestors 'none'"},
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "no-referrer"},
    {"Cache-Control", "no-store"},
};

static enum MHD_Result
send_reply(const struct tsi_http *http, struct MHD_Connection *visitor,
           const struct tsi_http_reply *reply)
{
    struct MHD_Response *response =
        reply->body.failed ? NULL
                           : http->create_response_from_buffer(reply->body.count, reply->body.chars,
                                                               MHD_RESPMEM_MUST_COPY);
    if (response == NULL) {
        return MHD_NO;
    }
    http->add_response_header(response, "Content-Type", reply->type);
    for (size_t i = 0; i < sizeof headers / sizeof *headers; i++) {
        http->add_response_header(response, headers[i][0], headers[i][1]);
    }
    const enum MHD_Result result = http->queue_response(visitor, reply->code, response);
    http->destroy_response(response);
    return result;
}

static const char *
header(const struct tsi_http *http, struct MHD_Connection *visitor, const char *name)
{
    const char *value = http->lookup_connection_value(visitor, MHD_HEADER_KIND, name);
    return value != NULL ? value : "";
}

// It is called when the headers are there, and again when all is: an answer before that ends the
// connection.
static enum MHD_Result
serve(void *context, struct MHD_Connection *visitor, const char *path, const char *method,
      const char *, const char *, size_t *upload_bytes, void **state)
{
    const struct tsi_http *http = context;
    const bool reads = strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0;
    const struct tsi_http_request request = {path, header(http, visitor, "Host"),
                                             header(http, visitor, "Authorization")};
    struct tsi_http_reply reply = {.code = MHD_HTTP_METHOD_NOT_ALLOWED, .type = "text/plain"};
    if (*upload_bytes > 0) {
        return MHD_NO;
    }
    if (reads && *state == NULL) {
        *state = context;
        return MHD_YES;
    }
    if (reads) {
        http->handler(http->context, &request, &reply);
    }
    const enum MHD_Result result = send_reply(http, visitor, &reply);
    tsi_text_fini(&reply.body);
    return result;
}

static void
start(struct tsi_http *http)
{
    void *library = tsi_loader_open(LIBRARY "\0");
    bool is_whole = library != NULL;
#define FIND(name) is_whole = is_whole && tsi_loader_find(library, "MHD_" #name, &http->name);
    CALLS(FIND)
#undef FIND
    if (!is_whole) {
        tsi_log(TSI_LOG_ERROR, "no page", "%s", dlerror());
        close(http->fd);
        http->fd = -1;
        return;
    }
    // The listener is the library's from here on, also if it fails.
    http->daemon =
        http->start_daemon(MHD_USE_EPOLL, 0, NULL, NULL, serve, http, MHD_OPTION_LISTEN_SOCKET,
                           http->fd, MHD_OPTION_CONNECTION_LIMIT, (unsigned)VISITORS_MAX,
                           MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)SILENCE_S, MHD_OPTION_END);
    if (http->daemon == NULL) {
        tsi_log(TSI_LOG_ERROR, "no page", "out of memory or descriptors");
        http->fd = -1;
        return;
    }
    http->fd = http->get_daemon_info(http->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
}

struct tsi_http *
tsi_http_open(int listener, tsi_http_handler *handler, void *context)
{
    struct tsi_http *http = tsi_alloc(sizeof *http);
    if (http == NULL) {
        close(listener);
        return NULL;
    }
    *http = (struct tsi_http){.fd = listener, .handler = handler, .context = context};
    return http;
}

void
tsi_http_close(struct tsi_http *http)
{
    if (http != NULL && http->daemon != NULL) {
        http->stop_daemon(http->daemon);
    } else if (http != NULL && http->fd >= 0) {
        close(http->fd);
    }
    tsi_free(http);
}

int
tsi_http_fd(const struct tsi_http *http)
{
    return http->fd;
}

uint64_t
tsi_http_turn(struct tsi_http *http)
{
    MHD_UNSIGNED_LONG_LONG wait_ms = 0;
    if (http->daemon == NULL && http->fd >= 0) {
        start(http);
    }
    if (http->daemon == NULL) {
        return UINT64_MAX;
    }
    http->run(http->daemon);
    return http->get_timeout(http->daemon, &wait_ms) == MHD_YES
               ? tsi_clock_ns() + wait_ms * TSI_MILLISECOND
               : UINT64_MAX;
}
