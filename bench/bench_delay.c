// SPDX-License-Identifier: Apache-2.0
//
// Each connection has a thread, so delays overlap. Only whole objects are served, and they are
// dated as data that was written long ago.

#include "bench/bench_delay.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "bench/bench.h"
#include "bench/bench_store.h"

#define DELAY_US 50000
#define LONG_AGO "Sat, 01 Jan 2000 00:00:00 GMT"
#define HEAD_BYTES 4096

static char root[128];

static bool
read_head(int connection, char head[HEAD_BYTES])
{
    head[0] = '\0';
    for (size_t used = 0; strstr(head, "\r\n\r\n") == NULL; head[used] = '\0') {
        const ssize_t count = read(connection, head + used, HEAD_BYTES - 1 - used);
        if (count <= 0) {
            return false;
        }
        used += (size_t)count;
    }
    return true;
}

static bool
answer(int connection, const char *head)
{
    char path[sizeof root + HEAD_BYTES];
    const char *key = head + strcspn(head, "/");
    struct stat info = {0};
    snprintf(path, sizeof path, "%s%.*s", root, (int)strcspn(key, " ?"), key);
    const int file = strstr(path, "..") == NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    const bool is_found = file >= 0 && fstat(file, &info) == 0 && S_ISREG(info.st_mode);
    const off_t bytes = is_found ? info.st_size : 0;
    usleep(DELAY_US);
    char date[40];
    strftime(date, sizeof date, "%a, %d %b %Y %T GMT",
             gmtime_r(&(time_t){time(NULL)}, &(struct tm){0}));
    bool is_sent = dprintf(connection,
                           "HTTP/1.1 %s\r\nDate: %s\r\nLast-Modified: " LONG_AGO
                           "\r\nContent-Length: %lld\r\n\r\n",
                           is_found ? "200 OK" : "404 Not Found", date, (long long)bytes) > 0;
    for (off_t at = 0; is_sent && at < bytes && strncmp(head, "GET ", 4) == 0;) {
        is_sent = sendfile(connection, file, &at, (size_t)(bytes - at)) > 0;
    }
    if (file >= 0) {
        close(file);
    }
    return is_sent;
}

static void *
serve_connection(void *argument)
{
    const int connection = (int)(intptr_t)argument;
    char head[HEAD_BYTES];
    (void)setsockopt(connection, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    while (read_head(connection, head) && answer(connection, head)) {
    }
    close(connection);
    return NULL;
}

static bool
start_thread(void *(*run)(void *), int descriptor)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, run, (void *)(intptr_t)descriptor) != 0) {
        close(descriptor);
        return false;
    }
    return pthread_detach(thread) == 0;
}

static void *
accept_connections(void *argument)
{
    const int listener = (int)(intptr_t)argument;
    for (int connection; (connection = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0;) {
        (void)start_thread(serve_connection, connection);
    }
    close(listener);
    return NULL;
}

const char *
bench_delay_serve(void)
{
    static char url[32];
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t bytes = sizeof address;
    snprintf(root, sizeof root, "%s", bench_store_path(""));
    (void)signal(SIGPIPE, SIG_IGN);
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (listener < 0 || bind(listener, (struct sockaddr *)&address, bytes) != 0 ||
        getsockname(listener, (struct sockaddr *)&address, &bytes) != 0 ||
        listen(listener, SOMAXCONN) != 0 || !start_thread(accept_connections, listener)) {
        bench_fail("cannot serve on loopback");
        return NULL;
    }
    snprintf(url, sizeof url, "http://127.0.0.1:%d", ntohs(address.sin_port));
    if (!bench_store_leave("address", url, strlen(url))) {
        return NULL;
    }
    snprintf(url + strlen(url), sizeof url - strlen(url), "/maps");
    return url;
}
