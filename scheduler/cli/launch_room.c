// SPDX-License-Identifier: Apache-2.0
//
// The room of a launch is the directory FILE.ranks beside its connection file.
//
// The leader holds a lock on the card in it, so a room without a lock and without a scheduler is
// stale, and the next leader takes it over. A leader that finds a room in use takes the next name.
// Every other launcher creates and locks the seat of its rank, in a room whose scheduler answers.
// The variables of two launches may be equal, so the card also says which process started the
// ranks, and with which program. A room that differs in these is taken only after a delay, in which
// its own ranks fill it.
//
// Launchers look into the room fifty times a second. On a shared file system, those looks accept an
// answer that is a little old, so that a thousand ranks do not flood the server.

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/shared_fs.h"
#include "engine/net/ipc.h"
#include "engine/net/net.h"
#include "scheduler/cli/launch.h"

#define DOUBT_NS (3 * TSI_SECOND)
#define POLL_AGE_NS (TSI_SECOND / 2)

enum { NAMES_MAX = 32, LOCAL_NAMES_MAX = 4096, PATH_BYTES = TSI_PATH_MAX + 64, LINE_BYTES = 256 };

struct card {
    uint64_t size;
    uint64_t host;
    uint64_t name;
    uint64_t origin;
    uint64_t program;
};

// The room itself if `name` is empty. A negative rank is left out.
static const char *
path_of(const struct tsi_launch *launch, const char *name, long rank, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, rank >= 0 ? "%s.ranks/%s-%ld" : "%s.ranks/%s", launch->file, name,
             rank);
    return path;
}

static void
choose_name(struct tsi_launch *launch, int number)
{
    snprintf(launch->file, sizeof launch->file,
             launch->is_file_given ? "%s" : (number == 1 ? "%s.json" : "%s-%d.json"), launch->stem,
             number);
}

// Finds the entry that begins with `start` in a file of /proc, and reads the number after that.
static bool
find_number(long process, const char *name, int separator, const char *start, long *number)
{
    char text[LINE_BYTES];
    size_t count = 0;
    bool is_found = false;
    snprintf(text, sizeof text, "/proc/%ld/%s", process, name);
    FILE *file = fopen(text, "re");
    for (int next; file != NULL && !is_found && (next = getc(file)) != EOF;) {
        if (next == separator) {
            text[count] = '\0';
            is_found = strncmp(text, start, strlen(start)) == 0;
            count = 0;
        } else if (count + 1 < sizeof text) {
            text[count++] = (char)next;
        }
    }
    if (file != NULL) {
        fclose(file);
    }
    *number = is_found ? strtol(text + strlen(start), NULL, 10) : 0;
    return is_found;
}

// The nearest ancestor that is not part of this rank.
static long
find_origin(const struct tsi_launch *launch)
{
    char variable[LINE_BYTES];
    long process = launch->parent;
    long rank;
    snprintf(variable, sizeof variable, "%s=", launch->outer.rank_variable);
    while (find_number(process, "environ", '\0', variable, &rank) &&
           find_number(process, "status", '\n', "PPid:", &process)) {
    }
    return process;
}

static uint64_t
hash_text(const char *text)
{
    return tsi_checksum(text, strlen(text));
}

static uint64_t
hash_host(void)
{
    char host[TSI_WIRE_NAME_MAX];
    tsi_net_host_identity(host, sizeof host);
    return hash_text(host);
}

static struct card
make_card(const struct tsi_launch *launch)
{
    struct card card = {.size = (uint64_t)launch->size,
                        .host = hash_host(),
                        .name = hash_text(launch->outer.name),
                        .origin = launch->is_local ? 0 : (uint64_t)find_origin(launch)};
    for (char **word = launch->program; *word != NULL; word++) {
        card.program = card.program * 31 + hash_text(*word);
    }
    return card;
}

static bool
is_live(const char *file)
{
    struct tsi_connection connection;
    const bool answers = tsi_connection_read(file, &connection, NULL) == TESS_OK &&
                         tsi_connection_is_live(&connection);
    explicit_bzero(&connection, sizeof connection);
    return answers;
}

static bool
poll_file(const char *path, struct stat *info)
{
    return tsi_shared_fs_stat_since(tsi_shared_fs_now() - POLL_AGE_NS, AT_FDCWD, path, info);
}

static int
open_polled(const char *path)
{
    struct stat info;
    bool is_broken;
    return tsi_shared_fs_open_since(tsi_shared_fs_now() - POLL_AGE_NS, AT_FDCWD, path, O_RDONLY,
                                    &info, &is_broken);
}

static bool
is_at(int file, const char *path)
{
    struct stat opened;
    struct stat named;
    return fstat(file, &opened) == 0 && tsi_shared_fs_stat(AT_FDCWD, path, &named, 0) == 0 &&
           opened.st_ino == named.st_ino;
}

// Where the file system has no locks, only the scheduler shows that a room is in use.
static bool
is_locked(int file, int how)
{
    return flock(file, how | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

// The leader locks a seat only for a moment, unless it is suspended just then.
static bool
lock_seat(int file)
{
    enum { PAUSES = 5000, PAUSE_US = 2000 };
    for (int i = 0; i < PAUSES && is_locked(file, LOCK_EX); i++) {
        usleep(PAUSE_US);
    }
    return flock(file, LOCK_EX | LOCK_NB) == 0;
}

// NFS keeps a deleted file in its directory while it is open on this host, so it leaves the room
// first.
static void
remove_file(const struct tsi_launch *launch, const char *name)
{
    char path[PATH_BYTES];
    char outside[PATH_BYTES];
    snprintf(outside, sizeof outside, "%s.ranks-%ld-%s", launch->file, (long)getpid(), name);
    unlink(rename(path_of(launch, name, -1, path), outside) == 0 ? outside : path);
}

// Removes all files but the card.
static void
clear_room(const struct tsi_launch *launch)
{
    char path[PATH_BYTES];
    tsi_shared_fs_refresh(AT_FDCWD, path_of(launch, "", -1, path));
    DIR *room = opendir(path);
    for (const struct dirent *entry; room != NULL && (entry = readdir(room)) != NULL;) {
        if (strcmp(entry->d_name, "card") != 0 && entry->d_name[0] != '.') {
            remove_file(launch, entry->d_name);
        }
    }
    if (room != NULL) {
        closedir(room);
    }
    struct tsi_connection connection;
    if (tsi_connection_read(launch->file, &connection, NULL) == TESS_OK) {
        unlink(launch->file);
    }
    explicit_bzero(&connection, sizeof connection);
    snprintf(path, sizeof path, "%s.keys", launch->file);
    if (!launch->is_file_given) {
        unlink(path);
    }
}

// Locks the room of the present name. Returns 0, EBUSY if it is in use, or another error.
static int
lock_room(struct tsi_launch *launch)
{
    char path[PATH_BYTES];
    struct stat info;
    snprintf(path, sizeof path, "%s.ranks", launch->file);
    if (is_live(launch->file)) {
        return EBUSY;
    }
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return errno;
    }
    if (tsi_shared_fs_stat(AT_FDCWD, path, &info, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISDIR(info.st_mode) || info.st_uid != geteuid()) {
        return EBUSY;
    }
    const int card = tsi_shared_fs_open(AT_FDCWD, path_of(launch, "card", -1, path),
                                        O_RDWR | O_CREAT, 0600, NULL);
    if (card < 0) {
        return errno == ENOENT ? EBUSY : errno;
    }
    if (is_locked(card, LOCK_EX) || !is_at(card, path)) {
        close(card);
        return EBUSY;
    }
    launch->lock = card;
    return 0;
}

bool
tsi_launch_open_room(struct tsi_launch *launch)
{
    const struct card card = make_card(launch);
    const int names = launch->is_file_given ? 1 : launch->is_local ? LOCAL_NAMES_MAX : NAMES_MAX;
    int error = EBUSY;
    for (int number = 1; number <= names && error == EBUSY; number++) {
        choose_name(launch, number);
        error = lock_room(launch);
    }
    if (error == 0) {
        launch->has_room = true;
        clear_room(launch);
        errno = ENOSPC;
        error = write(launch->lock, &card, sizeof card) == sizeof card && fsync(launch->lock) == 0
                    ? 0
                    : errno;
    }
    if (error != 0) {
        fprintf(stderr, "tessera launch: %s: %s; use --scheduler-file to choose another file\n",
                launch->file, error == EBUSY ? "belongs to a running cluster" : strerror(error));
    }
    return error == 0;
}

void
tsi_launch_remove_room(struct tsi_launch *launch)
{
    char path[PATH_BYTES];
    if (launch->has_room && (launch->lock >= 0 || lock_room(launch) == 0)) {
        clear_room(launch);
        remove_file(launch, "card");
        rmdir(path_of(launch, "", -1, path));
    }
    launch->has_room = false;
    if (tsi_connection_directory(path, sizeof path, NULL) == TESS_OK) {
        tsi_ipc_sweep(path);
    }
}

static bool
read_whole(int file, void *out, size_t bytes)
{
    return file >= 0 && read(file, out, bytes) == (ssize_t)bytes;
}

static bool
is_own_room(const struct tsi_launch *launch, const struct card *own, uint64_t waited_ns)
{
    char path[PATH_BYTES];
    struct card card;
    const int file =
        tsi_shared_fs_open(AT_FDCWD, path_of(launch, "card", -1, path), O_RDONLY, 0, NULL);
    const bool is_read = read_whole(file, &card, sizeof card);
    if (file >= 0) {
        close(file);
    }
    if (!is_read || card.size != own->size) {
        return false;
    }
    const bool is_of_other =
        card.name != own->name || (card.host == own->host && card.origin != own->origin);
    const uint64_t doubts = (is_of_other ? 1U : 0U) + (card.program != own->program ? 1U : 0U);
    return waited_ns >= doubts * DOUBT_NS;
}

bool
tsi_launch_take_seat(struct tsi_launch *launch, uint64_t waited_ns)
{
    char path[PATH_BYTES];
    const struct card own = make_card(launch);
    for (int number = launch->is_file_given ? 1 : NAMES_MAX; number > 0; number--) {
        choose_name(launch, number);
        struct stat info;
        if (!poll_file(path_of(launch, "card", -1, path), &info) ||
            poll_file(path_of(launch, "seat", launch->first, path), &info) ||
            !is_own_room(launch, &own, waited_ns) || !is_live(launch->file) ||
            !is_own_room(launch, &own, waited_ns)) {
            continue;
        }
        launch->lock = tsi_shared_fs_open(AT_FDCWD, path, O_RDWR | O_CREAT | O_EXCL, 0600, NULL);
        if (launch->lock >= 0) {
            // The host is written only under the lock, so that the leader can rely on that.
            (void)!(lock_seat(launch->lock) && write(launch->lock, &own.host, sizeof own.host) > 0);
            return true;
        }
    }
    return false;
}

bool
tsi_launch_is_seated(const struct tsi_launch *launch)
{
    char path[PATH_BYTES];
    struct stat own;
    struct stat named;
    errno = ENOENT;
    return (poll_file(launch->file, &named) && fstat(launch->lock, &own) == 0 &&
            poll_file(path_of(launch, "seat", launch->first, path), &named) &&
            own.st_ino == named.st_ino) ||
           (errno != ENOENT && errno != ESTALE);
}

// Locks of other hosts may not be visible here.
enum tsi_launch_seat
tsi_launch_seat_of(const struct tsi_launch *launch, long rank)
{
    char path[PATH_BYTES];
    uint64_t host;
    const int seat = open_polled(path_of(launch, "seat", rank, path));
    if (seat < 0) {
        return TSI_SEAT_FREE;
    }
    const bool is_abandoned =
        read_whole(seat, &host, sizeof host) && !is_locked(seat, LOCK_SH) && host == hash_host();
    close(seat);
    return is_abandoned ? TSI_SEAT_ABANDONED : TSI_SEAT_TAKEN;
}

bool
tsi_launch_has_mark(const struct tsi_launch *launch, const char *name, long rank)
{
    char path[PATH_BYTES];
    struct stat info;
    return poll_file(path_of(launch, name, rank, path), &info);
}

void
tsi_launch_set_mark(const struct tsi_launch *launch, const char *name, long rank, bool is_set)
{
    char path[PATH_BYTES];
    if (!launch->has_room && !tsi_launch_is_seated(launch)) {
        return;
    }
    if (!is_set) {
        unlink(path_of(launch, name, rank, path));
        return;
    }
    const int mark = tsi_shared_fs_open(AT_FDCWD, path_of(launch, name, rank, path),
                                        O_WRONLY | O_CREAT, 0600, NULL);
    if (mark >= 0) {
        close(mark);
    } else if (errno != ENOENT && errno != ESTALE) {
        fprintf(stderr, "tessera launch: %s: %s\n", path, strerror(errno));
    }
}

int
tsi_launch_abort_code(const struct tsi_launch *launch)
{
    char path[PATH_BYTES];
    unsigned char code;
    const int file = open_polled(path_of(launch, "abort", -1, path));
    const bool is_read = read_whole(file, &code, sizeof code);
    if (file >= 0) {
        close(file);
    }
    return is_read ? code : -1;
}
