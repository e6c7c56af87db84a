// SPDX-License-Identifier: Apache-2.0
//
// The links are remembered for the whole process, because arrays move between its sessions. The
// list is bounded. Links to files leave it first, since those to directories serve more paths.
//
// A worker looks at each link once for each job. If the link is the same there, it keeps to the
// resolved name, so the link may be pointed elsewhere while the job runs.

#include "engine/base/origin.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/boot.h"
#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/file_name.h"
#include "engine/base/shared_fs.h"

enum { DEPTH_MAX = 8 };
enum verdict { UNKNOWN, MISSING, SAME, DIFFERENT };

struct known_link {
    uint64_t used; // 0 for a free slot
    bool is_file;
    char typed[TSI_PATH_MAX];
    char resolved[TSI_PATH_MAX];
};

// The slots are mapped when the first link is found, and only those in use take memory.
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct known_link *known;
static int known_count;
static uint64_t use_count;

void
tsi_origin_fork(enum tsi_fork side)
{
    tsi_fork_pass(&mutex, side);
}

// Returns what follows `directory` in `path`, or NULL if the path is not at or below it.
static const char *
find_rest(const char *path, const char *directory)
{
    const size_t length = strcmp(directory, "/") == 0 ? 0 : strlen(directory);
    return strncmp(path, directory, length) == 0 && (path[length] == '/' || path[length] == '\0')
               ? path + length
               : NULL;
}

// The mutex is held. Returns NULL if memory is out.
static struct known_link *
choose_slot(const char *typed, const char *resolved)
{
    if (known == NULL) {
        void *slots = mmap(NULL, TSI_ORIGIN_LINKS_MAX * sizeof *known, PROT_READ | PROT_WRITE,
                           MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (slots == MAP_FAILED) {
            return NULL;
        }
        known = slots;
    }
    struct known_link *oldest = known;
    for (struct known_link *link = known; link < known + known_count; link++) {
        if (strcmp(link->typed, typed) == 0 && strcmp(link->resolved, resolved) == 0) {
            return link;
        }
        const bool goes_first =
            link->is_file != oldest->is_file ? link->is_file : link->used < oldest->used;
        oldest = goes_first ? link : oldest;
    }
    return known_count < TSI_ORIGIN_LINKS_MAX ? &known[known_count++] : oldest;
}

static bool
remember(const char *typed, const char *resolved, bool is_file)
{
    pthread_mutex_lock(&mutex);
    struct known_link *link = choose_slot(typed, resolved);
    if (link != NULL) {
        link->used = ++use_count;
        link->is_file = is_file;
        snprintf(link->typed, sizeof link->typed, "%s", typed);
        snprintf(link->resolved, sizeof link->resolved, "%s", resolved);
    }
    pthread_mutex_unlock(&mutex);
    errno = link == NULL ? ENOMEM : errno;
    return link != NULL;
}

static void
cut_last_name(char *path)
{
    char *slash = strrchr(path, '/');
    slash[slash == path] = '\0';
}

// A path without links was typed. It takes precedence over any known link that leads to it.
static bool
remember_plain(const char *path)
{
    char above[TSI_PATH_MAX] = "";
    pthread_mutex_lock(&mutex);
    for (int i = 0; i < known_count; i++) {
        if (find_rest(path, known[i].resolved) != NULL &&
            strlen(known[i].resolved) > strlen(above)) {
            memcpy(above, known[i].resolved, strlen(known[i].resolved) + 1);
        }
    }
    pthread_mutex_unlock(&mutex);
    return above[0] == '\0' || remember(above, above, false);
}

static bool remember_links(const char *typed, int depth);

// The target of a link may pass through further links. Writers put new directories beside the one
// that they replace, which the system finds from the link by "..".
static bool
remember_link(const char *typed, bool is_last, int depth)
{
    char resolved[TSI_PATH_MAX];
    char name[2 * TSI_PATH_MAX];
    char target[TSI_PATH_MAX] = "";
    struct stat info;
    if (realpath(typed, resolved) == NULL || stat(resolved, &info) != 0 ||
        readlink(typed, target, sizeof target - 1) <= 0) {
        return false;
    }
    snprintf(name, sizeof name, "%.*s%s",
             target[0] == '/' ? 0 : (int)(strrchr(typed, '/') + 1 - typed), typed, target);
    if (depth < DEPTH_MAX && tsi_file_name_absolute(name, target) &&
        strcmp(target, resolved) != 0 && !remember_links(target, depth + 1)) {
        return false;
    }
    if (is_last && S_ISDIR(info.st_mode) &&
        snprintf(name, sizeof name, "%s/..", typed) < TSI_PATH_MAX) {
        memcpy(target, resolved, sizeof target);
        cut_last_name(target);
        if (!remember(name, target, true)) {
            return false;
        }
    }
    return remember(typed, resolved, !S_ISDIR(info.st_mode));
}

// The names below /proc and /dev mean something else in every process.
static bool
remember_links(const char *typed, int depth)
{
    char head[TSI_PATH_MAX];
    bool is_done = true;
    if (find_rest(typed, "/proc") != NULL || find_rest(typed, "/dev/fd") != NULL) {
        return true;
    }
    for (size_t end = 0; is_done && typed[end] != '\0';) {
        struct stat info;
        end += 1 + strcspn(typed + end + 1, "/");
        snprintf(head, sizeof head, "%.*s", (int)end, typed);
        is_done = lstat(head, &info) == 0 &&
                  (!S_ISLNK(info.st_mode) || remember_link(head, typed[end] == '\0', depth));
    }
    return is_done;
}

// Other libraries make a relative path absolute by getcwd(), which drops the links through which
// the user has entered the working directory.
static bool
remember_working_directory(const char *path)
{
    char resolved[TSI_PATH_MAX];
    char typed[TSI_PATH_MAX];
    return getcwd(resolved, sizeof resolved) == NULL || find_rest(path, resolved) == NULL ||
           !tsi_file_name_absolute(".", typed) || strcmp(typed, resolved) == 0 ||
           remember_links(typed, 0);
}

static bool
resolve(const char *path, bool is_typed, char out[TSI_PATH_MAX])
{
    char typed[TSI_PATH_MAX];
    if (!tsi_file_name_absolute(path, typed)) {
        return false;
    }
    if (is_typed) {
        tsi_shared_fs_refresh(AT_FDCWD, typed);
    }
    if (realpath(typed, out) == NULL) {
        return false;
    }
    if (strcmp(typed, out) != 0) {
        return remember_links(typed, 0);
    }
    return !is_typed || (remember_working_directory(out) && remember_plain(out));
}

bool
tsi_origin_resolve(const char *path, char out[TSI_PATH_MAX])
{
    return resolve(path, true, out);
}

bool
tsi_origin_resolve_member(const char *path, char out[TSI_PATH_MAX])
{
    return resolve(path, false, out);
}

static uint64_t clock_id = 1;

// Containers have the clock and the boot of their host.
static void
identify_clock(void)
{
    char boot[TSI_BOOT_ID_MAX];
    if (tsi_boot_read_id(boot)) {
        clock_id = tsi_checksum(boot, strlen(boot)) | 1;
    }
}

static uint64_t
this_clock(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, identify_clock);
    return clock_id;
}

uint64_t
tsi_origin_process(void)
{
    struct stat space = {0}; // in which the number of the process has a meaning
    (void)stat("/proc/self/ns/pid", &space);
    const uint64_t facts[] = {this_clock(), space.st_ino, (uint64_t)getpid()};
    return tsi_checksum(facts, sizeof facts) >> 11 | 1; // 53 bits are exact in JSON
}

uint64_t
tsi_origin_client(const struct tsi_origin *origin)
{
    return origin == nullptr || origin->clock_id == 0 ? tsi_origin_process() : origin->process;
}

// Copies the known links, the most recently used first. The mutex is held.
static bool
copy_links(struct tsi_origin *origin)
{
    origin->links = tsi_arena_alloc(&origin->arena, (size_t)known_count * sizeof *origin->links);
    bool has_memory = origin->links != NULL;
    for (int i = 0; i < known_count && has_memory; i++) {
        int place = 0;
        for (int other = 0; other < known_count; other++) {
            place += known[other].used > known[i].used;
        }
        struct tsi_origin_link *link = &origin->links[place];
        *link = (struct tsi_origin_link){.typed = tsi_arena_strdup(&origin->arena, known[i].typed),
                                         .resolved =
                                             tsi_arena_strdup(&origin->arena, known[i].resolved)};
        has_memory = link->typed != NULL && link->resolved != NULL;
    }
    return has_memory;
}

static enum verdict
examine(const struct tsi_origin_link *link)
{
    char resolved[TSI_PATH_MAX];
    if (realpath(link->typed, resolved) == NULL) {
        return MISSING;
    }
    return strcmp(resolved, link->resolved) == 0 ? SAME : DIFFERENT;
}

bool
tsi_origin_describe(struct tsi_origin *origin)
{
    tsi_origin_fini(origin);
    pthread_mutex_lock(&mutex);
    const int count = known_count;
    const bool has_memory = count == 0 || copy_links(origin);
    pthread_mutex_unlock(&mutex);
    for (int i = 0; i < count && has_memory; i++) {
        if (examine(&origin->links[i]) == SAME) {
            struct tsi_origin_link *kept = &origin->links[origin->link_count++];
            kept->typed = origin->links[i].typed;
            kept->resolved = origin->links[i].resolved;
        }
    }
    origin->clock_id = this_clock();
    origin->process = tsi_origin_process();
    origin->sent_ns = (int64_t)tsi_clock_wall_ns();
    return has_memory;
}

void
tsi_origin_fini(struct tsi_origin *origin)
{
    tsi_arena_fini(&origin->arena);
    *origin = (struct tsi_origin){0};
}

void
tsi_origin_arrive(struct tsi_origin *origin)
{
    const bool is_other = origin->clock_id != 0 && origin->clock_id != this_clock();
    origin->arrived = tsi_shared_fs_now();
    origin->lead_ns = is_other ? (int64_t)(tsi_clock_wall_ns() - (uint64_t)origin->sent_ns) : 0;
}

static enum verdict
verdict_of(struct tsi_origin_link *link)
{
    if (atomic_load(&link->verdict) == UNKNOWN) {
        tsi_shared_fs_refresh(AT_FDCWD, link->typed);
        atomic_store(&link->verdict, (int)examine(link));
    }
    return (enum verdict)atomic_load(&link->verdict);
}

static bool
exists(const char *path)
{
    return access(path, F_OK) == 0 || tsi_shared_fs_exists(AT_FDCWD, path);
}

const char *
tsi_origin_find(const struct tsi_origin *origin, const char *path, char out[TSI_PATH_MAX])
{
    bool prefers_resolved = false;
    for (int i = 0; origin != NULL && path[0] == '/' && i < origin->link_count; i++) {
        struct tsi_origin_link *link = &origin->links[i];
        const char *rest = find_rest(path, link->resolved);
        const enum verdict verdict = rest != NULL ? verdict_of(link) : MISSING;
        prefers_resolved = prefers_resolved || verdict == SAME;
        if (verdict != DIFFERENT) {
            continue;
        }
        if (prefers_resolved && exists(path)) {
            return path;
        }
        if (snprintf(out, TSI_PATH_MAX, "%s%s", link->typed, rest) < TSI_PATH_MAX && exists(out)) {
            return out;
        }
    }
    return path;
}
