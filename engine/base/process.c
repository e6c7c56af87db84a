// SPDX-License-Identifier: Apache-2.0
//
// Not every kernel lists the children of a process, so the parent of each process is read instead.

#include "engine/base/process.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/vec.h"

enum { KILLED_MAX = 4096, ROUNDS_MAX = 16 };

struct kinship {
    pid_t process;
    pid_t parent;
};

// 0 if the process is gone. The line begins "PID (NAME) S PARENT", and NAME may contain anything.
static pid_t
parent_of(pid_t process)
{
    char text[128];
    snprintf(text, sizeof text, "/proc/%ld/stat", (long)process);
    const int file = open(text, O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        return 0;
    }
    const ssize_t count = read(file, text, sizeof text - 1);
    close(file);
    text[count > 0 ? count : 0] = '\0';
    const char *end = strrchr(text, ')');
    return end != NULL && strlen(end) > strlen(") S ")
               ? (pid_t)strtol(end + strlen(") S "), NULL, 10)
               : 0;
}

size_t
tsi_process_descendants(pid_t root, pid_t *found, size_t capacity)
{
    TSI_VEC(struct kinship) all = {0};
    DIR *directory = opendir("/proc");
    if (directory == NULL) {
        return 0;
    }
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        const pid_t process = (pid_t)strtol(entry->d_name, NULL, 10);
        const struct kinship one = {process, process > 0 ? parent_of(process) : 0};
        if (one.parent != 0 && !tsi_vec_push(&all, one)) {
            break;
        }
    }
    closedir(directory);
    size_t count = 0;
    for (size_t next = 0; next <= count; next++) {
        const pid_t parent = next == 0 ? root : found[next - 1];
        for (size_t i = 0; i < all.count && count < capacity; i++) {
            if (all.items[i].parent == parent) {
                found[count++] = all.items[i].process;
            }
        }
    }
    tsi_vec_fini(&all);
    return count;
}

// They are stopped first, so that none can start another or react to the end of its child.
void
tsi_process_kill_descendants(pid_t root)
{
    pid_t found[KILLED_MAX];
    size_t count = 0;
    for (int round = 0; round < ROUNDS_MAX; round++) {
        const size_t before = count;
        count = tsi_process_descendants(root, found, KILLED_MAX);
        for (size_t i = 0; i < count; i++) {
            kill(found[i], SIGSTOP);
        }
        if (count == before) {
            break;
        }
    }
    for (size_t i = 0; i < count; i++) {
        kill(found[i], SIGKILL);
    }
}
