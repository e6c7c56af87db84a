// SPDX-License-Identifier: Apache-2.0
//
// The pages are registered with userfaultfd in its asynchronous mode, and PAGEMAP_SCAN reports
// those that have lost their protection. The first and the last page may hold other objects too, so
// their bytes are compared by a checksum instead.
//
// Protecting a page again would hide a write from the other watches of that page. A new watch
// therefore spoils those that overlap it and have seen a write.

#include "engine/base/page_watch.h"

#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/queue.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/hash.h"
#include "engine/base/memory.h"

// The interface of Linux 6.7, which older headers lack.
struct scan_request {
    uint64_t size, flags, start, end, walk_end, vec, vec_len, max_pages;
    uint64_t category_inverted, category_mask, category_anyof_mask, return_mask;
};
#define SCAN_PAGES _IOWR('f', 16, struct scan_request)
enum { SCAN_REQUIRES_WATCH = 2, PAGE_WRITTEN = 2, USER_MODE_ONLY = 1 };
enum { FEATURE_UNPOPULATED = 1 << 13, FEATURE_ASYNCHRONOUS = 1 << 15 };

struct tsi_page_watch {
    LIST_ENTRY(tsi_page_watch) link;
    const unsigned char *start;
    const unsigned char *end;
    uintptr_t low; // the whole pages among these bytes
    uintptr_t high;
    uint64_t edges;
    bool is_spoiled;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, tsi_page_watch) watches;
static int faults_fd = -1;
static int pagemap_fd = -1;

static void
close_files(void)
{
    if (faults_fd >= 0) {
        close(faults_fd);
    }
    if (pagemap_fd >= 0) {
        close(pagemap_fd);
    }
    faults_fd = pagemap_fd = -1;
}

// The files of a child would describe its parent's memory.
static void
forget_parent(void)
{
    pthread_mutex_init(&lock, NULL);
    close_files();
    for (struct tsi_page_watch *one = LIST_FIRST(&watches); one != NULL;
         one = LIST_NEXT(one, link)) {
        one->is_spoiled = true;
    }
}

static void
prepare_for_forks(void)
{
    (void)pthread_atfork(NULL, NULL, forget_parent);
}

static bool
open_files(void)
{
    struct uffdio_api api = {.api = UFFD_API,
                             .features = FEATURE_UNPOPULATED | FEATURE_ASYNCHRONOUS};
    if (faults_fd >= 0) {
        return true;
    }
    faults_fd = (int)syscall(SYS_userfaultfd, O_CLOEXEC | USER_MODE_ONLY);
    if (faults_fd >= 0 && ioctl(faults_fd, UFFDIO_API, &api) == 0) {
        pagemap_fd = open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC);
    }
    if (pagemap_fd < 0) {
        close_files();
    }
    return pagemap_fd >= 0;
}

// Whether `accepts` returns true for every line of a file.
static bool
has_only(const char *path, bool (*accepts)(const char *line, const struct tsi_page_watch *watch),
         const struct tsi_page_watch *watch)
{
    FILE *file = fopen(path, "re");
    char line[4096 + 256];
    bool has = file != NULL;
    while (has && fgets(line, sizeof line, file) != NULL) {
        has = accepts(line, watch);
    }
    if (file != NULL) {
        has = has && ferror(file) == 0;
        fclose(file);
    }
    return has;
}

static bool
begins_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static bool
is_harmless_mapping(const char *line, const struct tsi_page_watch *watch)
{
    char *rest = NULL;
    const uintptr_t low = strtoul(line, &rest, 16);
    const uintptr_t high = *rest == '-' ? strtoul(rest + 1, &rest, 16) : UINTPTR_MAX;
    const char *path = strchr(line, '/');
    if (low < watch->high && watch->low < high) {
        return path == NULL && strstr(rest, "p 00000000 00:00 0 ") != NULL;
    }
    return path == NULL || !begins_with(path, "/dev/") || begins_with(path, "/dev/shm/") ||
           begins_with(path, "/dev/zero");
}

static bool
reports_no_pins(const char *line, const struct tsi_page_watch *)
{
    return !begins_with(line, "VmPin:") || strtoul(line + strlen("VmPin:"), NULL, 10) == 0;
}

static uint64_t
check_edges(const struct tsi_page_watch *watch)
{
    const size_t before = watch->low - (uintptr_t)watch->start;
    const size_t after = (uintptr_t)watch->end - watch->high;
    return tsi_hash_add(tsi_checksum(watch->start, before),
                        tsi_checksum(watch->end - after, after));
}

// The scan fails if a page is not registered, for example because it was mapped anew.
static bool
has_clean_pages(const struct tsi_page_watch *watch)
{
    uint64_t region[3];
    struct scan_request request = {.size = sizeof request,
                                   .flags = SCAN_REQUIRES_WATCH,
                                   .start = watch->low,
                                   .end = watch->high,
                                   .vec = (uintptr_t)region,
                                   .vec_len = 1,
                                   .max_pages = 1,
                                   .category_mask = PAGE_WRITTEN,
                                   .return_mask = PAGE_WRITTEN};
    return !watch->is_spoiled && ioctl(pagemap_fd, SCAN_PAGES, &request) == 0 &&
           request.walk_end == watch->high;
}

static bool
overlap(const struct tsi_page_watch *one, const struct tsi_page_watch *other)
{
    return one->low < other->high && other->low < one->high;
}

static bool
protect(const struct tsi_page_watch *watch)
{
    const struct uffdio_range range = {watch->low, watch->high - watch->low};
    struct uffdio_register registration = {.range = range, .mode = UFFDIO_REGISTER_MODE_WP};
    struct uffdio_writeprotect protection = {.range = range, .mode = UFFDIO_WRITEPROTECT_MODE_WP};
    for (struct tsi_page_watch *one = LIST_FIRST(&watches); one != NULL;
         one = LIST_NEXT(one, link)) {
        one->is_spoiled = one->is_spoiled || (overlap(one, watch) && !has_clean_pages(one));
    }
    return ioctl(faults_fd, UFFDIO_REGISTER, &registration) == 0 &&
           ioctl(faults_fd, UFFDIO_WRITEPROTECT, &protection) == 0;
}

struct tsi_page_watch *
tsi_page_watch_new(const void *start, size_t bytes)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    struct tsi_page_watch *watch = bytes >= 2 * page ? tsi_alloc(sizeof *watch) : NULL;
    if (watch == NULL) {
        return NULL;
    }
    *watch = (struct tsi_page_watch){.start = start,
                                     .end = (const unsigned char *)start + bytes,
                                     .low = ((uintptr_t)start + page - 1) / page * page,
                                     .high = ((uintptr_t)start + bytes) / page * page};
    watch->edges = check_edges(watch);
    pthread_once(&once, prepare_for_forks);
    pthread_mutex_lock(&lock);
    const bool is_watched = open_files() && has_only("/proc/self/status", reports_no_pins, watch) &&
                            has_only("/proc/self/maps", is_harmless_mapping, watch) &&
                            protect(watch);
    if (is_watched) {
        LIST_INSERT_HEAD(&watches, watch, link);
    }
    pthread_mutex_unlock(&lock);
    if (!is_watched) {
        tsi_free(watch);
    }
    return is_watched ? watch : NULL;
}

// Pages that another watch needs stay registered.
void
tsi_page_watch_free(struct tsi_page_watch *watch)
{
    if (watch == NULL) {
        return;
    }
    struct uffdio_range range = {watch->low, watch->high - watch->low};
    bool is_shared = false;
    pthread_mutex_lock(&lock);
    LIST_REMOVE(watch, link);
    for (struct tsi_page_watch *one = LIST_FIRST(&watches); one != NULL;
         one = LIST_NEXT(one, link)) {
        is_shared = is_shared || (overlap(one, watch) && !one->is_spoiled);
    }
    if (LIST_EMPTY(&watches)) {
        close_files(); // which ends all registrations
    } else if (!is_shared && faults_fd >= 0) {
        (void)ioctl(faults_fd, UFFDIO_UNREGISTER, &range);
    }
    pthread_mutex_unlock(&lock);
    tsi_free(watch);
}

bool
tsi_page_watch_is_unchanged(const struct tsi_page_watch *watch)
{
    pthread_mutex_lock(&lock);
    const bool is_clean = has_clean_pages(watch);
    pthread_mutex_unlock(&lock);
    return is_clean && check_edges(watch) == watch->edges;
}
