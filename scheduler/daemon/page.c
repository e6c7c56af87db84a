// SPDX-License-Identifier: Apache-2.0
//
// Unless the operator names an address, the page is at a port that the system chooses, so that
// schedulers never collide. It is always behind a token, since loopback is open to all users of a
// machine. The token is a bearer's, or a part of the path, which may follow the prefix of a proxy.
// The operator may waive the token on loopback. That holds only under the names of loopback,
// because a foreign site could point its own name there.

#include "scheduler/daemon/page.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "engine/net/interface.h"
#include "engine/net/private_file.h"
#include "scheduler/daemon/http.h"
#include "scheduler/daemon/loop.h"

enum { TOKEN_MIN = 16, TOKEN_MAX = 128, BACKLOG = 64 };
enum { HTTP_OK = 200, HTTP_FORBIDDEN = 403, HTTP_NOT_FOUND = 404 };

#define DIGITS "0123456789"
#define TOKEN_LETTERS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_"

struct tsi_page {
    struct tsi_loop *loop;
    struct tsi_http *http;
    char token[TOKEN_MAX + 1];
    bool is_open_locally;
    char link[TSI_WIRE_ENDPOINT_MAX + TOKEN_MAX + 32];
    bool has_visitor; // who waits for a survey
    uint64_t due_ns;
};

// What follows `prefix` in `text`; NULL if it does not begin so.
static const char *
skip(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

// The same, in a time that does not tell how much of the token was right.
static const char *
skip_token(const char *text, const char *token)
{
    const size_t count = strlen(token);
    unsigned difference = 0;
    if (text == NULL || strnlen(text, count) < count) {
        return NULL;
    }
    for (size_t i = 0; i < count; i++) {
        difference |= (unsigned char)(text[i] ^ token[i]);
    }
    return difference == 0 ? text + count : NULL;
}

static bool
names_loopback(const char *host)
{
    const char *rest = skip(host, "localhost");
    rest = rest != NULL ? rest : skip(host, "[::1]");
    rest = rest != NULL ? rest : skip(host, "127.");
    return rest != NULL && rest[strspn(rest, DIGITS ".:")] == '\0';
}

// The path without the token; NULL if the visitor may not see it.
static const char *
admit(const struct tsi_page *page, const struct tsi_http_request *request)
{
    const char *rest = skip_token(skip(request->authorization, "Bearer "), page->token);
    if (rest != NULL && *rest == '\0') {
        return request->path;
    }
    for (const char *at = strchr(request->path, '/'); at != NULL; at = strchr(at + 1, '/')) {
        rest = skip_token(at + 1, page->token);
        if (rest != NULL && *rest == '/') {
            return rest;
        }
    }
    return page->is_open_locally && names_loopback(request->host) ? request->path : NULL;
}

// Whether `path` is `folder`, a number up to `most`, and ".json".
static bool
is_numbered(const char *path, const char *folder, uint64_t most, uint64_t *number)
{
    const char *digits = skip(path, folder);
    const size_t count = digits != NULL ? strspn(digits, DIGITS) : 0;
    *number = count > 0 ? strtoull(digits, NULL, 10) : 0;
    return count > 0 && strcmp(digits + count, ".json") == 0 && *number <= most;
}

// The files of the page are a part of the program, so that the scheduler is one file to copy.
static const unsigned char page_html[] = {
#embed "../page/page.html" suffix(, 0)
};
static const unsigned char page_css[] = {
#embed "../page/page.css" suffix(, 0)
};
static const unsigned char page_js[] = {
#embed "../page/page.js" suffix(, 0)
};

static bool
write_file(const char *path, struct tsi_http_reply *reply)
{
    static const struct {
        const char *path;
        const char *type;
        const unsigned char *text;
    } files[] = {{"/", "text/html; charset=utf-8", page_html},
                 {"/status", "text/html; charset=utf-8", page_html},
                 {"/page.css", "text/css; charset=utf-8", page_css},
                 {"/page.js", "text/javascript; charset=utf-8", page_js}};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (strcmp(path, files[i].path) == 0) {
            reply->type = files[i].type;
            tsi_text_add(&reply->body, "%s", (const char *)files[i].text);
            return true;
        }
    }
    return false;
}

static bool
write_document(const struct tsi_loop *loop, const char *path, struct tsi_http_reply *reply)
{
    struct tsi_question question = {.what = TSI_ASK_STATUS};
    uint64_t number;
    reply->type = "application/json";
    if (is_numbered(path, "/stream/", UINT64_MAX, &number)) {
        tsi_watch_write_stream(&loop->watch, number, &reply->body);
        return true;
    }
    if (is_numbered(path, "/trace/", UINT32_MAX, &number)) {
        question = (struct tsi_question){.what = TSI_ASK_TRACE, .job = (uint32_t)number};
    } else if (is_numbered(path, "/profile/", UINT32_MAX, &number)) {
        question = (struct tsi_question){.what = TSI_ASK_PROFILE, .job = (uint32_t)number};
    } else if (strcmp(path, "/metrics") == 0) {
        question.what = TSI_ASK_METRICS;
        reply->type = "text/plain; version=0.0.4; charset=utf-8";
    } else if (strcmp(path, "/status.json") != 0) {
        tsi_text_add(&reply->body, "There is no such page.\n");
        return false;
    }
    return tsi_watch_write(loop, question, &reply->body) == TESS_OK;
}

static void
answer(void *context, const struct tsi_http_request *request, struct tsi_http_reply *reply)
{
    const struct tsi_page *page = context;
    const bool is_probe = strcmp(request->path, "/health") == 0;
    const char *path = admit(page, request);
    reply->code = HTTP_OK;
    if (is_probe) {
        tsi_text_add(&reply->body, "ok\n");
    } else if (path == NULL) {
        reply->code = HTTP_FORBIDDEN;
        tsi_text_add(&reply->body, "Open the link that `tessera status` shows.\n");
    } else if (!write_file(path, reply) && !write_document(page->loop, path, reply)) {
        reply->code = HTTP_NOT_FOUND;
        reply->type = "text/plain";
    }
}

static tess_status
read_token(const char *path, char token[TOKEN_MAX + 1], struct tsi_error *error)
{
    struct tsi_private_file file = {0};
    tess_status status = tsi_private_file_read(&file, path, error);
    if (status == TESS_OK) {
        size_t count = file.count - (file.count > 0 && file.text[file.count - 1] == '\n');
        count -= count > 0 && file.text[count - 1] == '\r';
        snprintf(token, TOKEN_MAX + 1, "%.*s", (int)count, file.text);
        if (count < TOKEN_MIN || strspn(token, TOKEN_LETTERS) != count) {
            status = tsi_error_set(error, TESS_EINVAL,
                                   "%s: a token is %d to %d letters, digits, - and _", path,
                                   TOKEN_MIN, TOKEN_MAX);
        }
    }
    tsi_private_file_free(&file);
    return status;
}

static tess_status
choose_token(struct tsi_page *page, bool is_loopback, struct tsi_error *error)
{
    const struct tsi_scheduler_options *options = page->loop->options;
    unsigned long long bits[2];
    if (options->is_page_open && !is_loopback) {
        return tsi_error_set(error, TESS_EINVAL, "--no-dashboard-token needs a loopback address");
    }
    page->is_open_locally = options->is_page_open;
    if (options->page_token_file[0] != '\0') {
        return read_token(options->page_token_file, page->token, error);
    }
    if (getrandom(bits, sizeof bits, 0) != (ssize_t)sizeof bits) {
        return tsi_error_set(error, TESS_EIO, "no random bits for a token: %s", strerror(errno));
    }
    snprintf(page->token, sizeof page->token, "%016llx%016llx", bits[0], bits[1]);
    return TESS_OK;
}

static void
name_link(struct tsi_page *page, const char *port)
{
    char own[TSI_WIRE_NAME_MAX] = "localhost";
    const char *host = page->loop->options->page_host;
    if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0) {
        gethostname(own, sizeof own - 1);
        host = own;
    }
    snprintf(page->link, sizeof page->link,
             strchr(host, ':') != NULL ? "http://[%s]:%s/%s%s" : "http://%s:%s/%s%s", host, port,
             page->is_open_locally ? "" : page->token, page->is_open_locally ? "" : "/");
    // Logs are read by more people than a token is meant for.
    tsi_log(TSI_LOG_INFO, "page", "host=%s port=%s `tessera status` shows the link", host, port);
}

static tess_status
listen_at(struct tsi_page *page, struct addrinfo *at, struct tsi_error *error)
{
    char port[NI_MAXSERV];
    const int listener = socket(at->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    page->http = listener >= 0 ? tsi_http_open(listener, answer, page) : NULL;
    if (page->http == NULL ||
        setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(listener, at->ai_addr, at->ai_addrlen) != 0 || listen(listener, BACKLOG) != 0 ||
        getsockname(listener, at->ai_addr, &at->ai_addrlen) != 0 ||
        getnameinfo(at->ai_addr, at->ai_addrlen, NULL, 0, port, sizeof port, NI_NUMERICSERV) != 0) {
        return tsi_error_set(error, TESS_ECONNECT, "%s", strerror(errno));
    }
    const tess_status status = choose_token(page, tsi_interface_is_loopback(at->ai_addr), error);
    if (status == TESS_OK) {
        name_link(page, port);
    }
    return status;
}

static tess_status
start(struct tsi_loop *loop, struct tsi_error *error)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found;
    char port[NI_MAXSERV];
    loop->page = tsi_alloc(sizeof *loop->page);
    if (loop->page == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory");
    }
    *loop->page = (struct tsi_page){.loop = loop, .due_ns = UINT64_MAX};
    snprintf(port, sizeof port, "%d", loop->options->page_port);
    const int failure = getaddrinfo(loop->options->page_host, port, &hints, &found);
    if (failure != 0) {
        return tsi_error_set(error, TESS_ECONNECT, "%s", gai_strerror(failure));
    }
    const tess_status status = listen_at(loop->page, found, error);
    freeaddrinfo(found);
    return status;
}

tess_status
tsi_page_open(struct tsi_loop *loop, struct tsi_error *error)
{
    const struct tsi_scheduler_options *options = loop->options;
    if (options->has_no_page || start(loop, error) == TESS_OK) {
        return TESS_OK;
    }
    tsi_page_close(loop->page);
    loop->page = NULL;
    tsi_error_prefix(error, "cannot serve the page at %s:%d", options->page_host,
                     options->page_port);
    if (options->is_page_named || options->page_token_file[0] != '\0') {
        return error->status;
    }
    tsi_log(TSI_LOG_INFO, "no page", "%s", error->text);
    return TESS_OK;
}

void
tsi_page_close(struct tsi_page *page)
{
    if (page != NULL) {
        tsi_http_close(page->http);
        tsi_free(page);
    }
}

const char *
tsi_page_link(const struct tsi_page *page)
{
    return page != NULL ? page->link : NULL;
}

const char *
tsi_page_token(const struct tsi_page *page)
{
    return page != NULL ? page->token : NULL;
}

int
tsi_page_fd(const struct tsi_page *page)
{
    return page != NULL && !page->has_visitor ? tsi_http_fd(page->http) : -1;
}

uint64_t
tsi_page_deadline(const struct tsi_page *page)
{
    return page != NULL && !page->has_visitor ? page->due_ns : UINT64_MAX;
}

void
tsi_page_turn(struct tsi_page *page, bool is_readable, uint64_t now)
{
    if (page == NULL || !(is_readable || page->has_visitor || now >= page->due_ns)) {
        return;
    }
    page->has_visitor = !tsi_watch_refresh(page->loop, now);
    if (!page->has_visitor) {
        const uint64_t begun = tsi_watch_begin_work();
        page->due_ns = tsi_http_turn(page->http);
        tsi_watch_end_work(&page->loop->watch, begun);
    }
}
