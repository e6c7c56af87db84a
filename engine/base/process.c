// SPDX-License-Identifier: Apache-2.0
//
// Most kernels list the children of each thread. On the others the parent of every process of the
// machine is read instead, which takes longer.
//
// The proportional size of a process is found by a walk over its pages, so it is read only in
// families of several processes, which may share some.

#include "engine/base/process.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/vec.h"

enum { KILLED_MAX = 4096, ROUNDS_MAX = 16, TEXT_MAX = 4096 };

// Fields of /proc/PID/stat, counted from the one after the name.
enum { FIELD_PARENT = 1, FIELD_TIMES = 11, TIME_COUNT = 4, FIELD_SIZES = 20, SIZE_COUNT = 2 };

struct kinship {
    pid_t process;
    pid_t parent;
    size_t family;
};

typedef TSI_VEC(struct kinship) kin_list;

// `text` is empty if the process is gone.
static void
read_file(pid_t process, const char *name, char text[TEXT_MAX])
{
    snprintf(text, TEXT_MAX, "/proc/%ld/%s", (long)process, name);
    const int file = open(text, O_RDONLY | O_CLOEXEC);
    const ssize_t count = file >= 0 ? read(file, text, TEXT_MAX - 1) : 0;
    text[count > 0 ? count : 0] = '\0';
    if (file >= 0) {
        close(file);
    }
}

// The line begins "PID (NAME) STATE", and NAME may contain anything.
static uint64_t
sum_fields(pid_t process, int first, int count)
{
    char text[TEXT_MAX];
    uint64_t sum = 0;
    read_file(process, "stat", text);
    const char *at = strrchr(text, ')');
    for (int i = 0; i < first + count && at != NULL; i++) {
        at = strchr(at + 1, ' ');
        sum += i >= first && at != NULL ? strtoull(at, NULL, 10) : 0;
    }
    return sum;
}

static void
list_all(kin_list *all)
{
    DIR *directory = opendir("/proc");
    if (directory == NULL) {
        return;
    }
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        struct kinship one = {.process = (pid_t)strtol(entry->d_name, NULL, 10)};
        one.parent = one.process > 0 ? (pid_t)sum_fields(one.process, FIELD_PARENT, 1) : 0;
        if (one.parent != 0) {
            (void)tsi_vec_push(all, one);
        }
    }
    closedir(directory);
}

static void
add_children_of_thread(kin_list *tree, pid_t parent, long thread)
{
    char path[64];
    char word[16];
    snprintf(path, sizeof path, "/proc/%ld/task/%ld/children", (long)parent, thread);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return;
    }
    while (fscanf(file, "%15s", word) == 1) {
        const struct kinship one = {.process = (pid_t)strtol(word, NULL, 10), .parent = parent};
        (void)tsi_vec_push(tree, one);
    }
    fclose(file);
}

static void
add_children(kin_list *tree, pid_t parent)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%ld/task", (long)parent);
    DIR *directory = opendir(path);
    if (directory == NULL) {
        return;
    }
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        if (entry->d_name[0] != '.') {
            add_children_of_thread(tree, parent, strtol(entry->d_name, NULL, 10));
        }
    }
    closedir(directory);
}

// Lists `root` and its descendants, parents first.
static void
list_tree(pid_t root, kin_list *tree)
{
    kin_list all = {0};
    const bool has_lists = access("/proc/thread-self/children", R_OK) == 0;
    if (!has_lists) {
        list_all(&all);
    }
    (void)tsi_vec_push(tree, (struct kinship){.process = root});
    for (size_t next = 0; next < tree->count && next < KILLED_MAX; next++) {
        const pid_t parent = tree->items[next].process;
        if (has_lists) {
            add_children(tree, parent);
        }
        for (size_t i = 0; i < all.count; i++) {
            if (all.items[i].parent == parent) {
                (void)tsi_vec_push(tree, all.items[i]);
            }
        }
    }
    tsi_vec_fini(&all);
}

size_t
tsi_process_descendants(pid_t root, pid_t *found, size_t capacity)
{
    kin_list tree = {0};
    size_t count = 0;
    list_tree(root, &tree);
    for (; count + 1 < tree.count && count < capacity; count++) {
        found[count] = tree.items[count + 1].process;
    }
    tsi_vec_fini(&tree);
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

void
tsi_process_list_children_of_thread(pid_t thread, tsi_process_list *found)
{
    kin_list children = {0};
    add_children_of_thread(&children, getpid(), thread);
    for (size_t i = 0; i < children.count; i++) {
        (void)tsi_vec_push(found, children.items[i].process);
    }
    tsi_vec_fini(&children);
}

// False if the file has no such line.
static bool
add_kib(pid_t process, const char *name, const char *label, uint64_t *bytes)
{
    char text[TEXT_MAX];
    read_file(process, name, text);
    const char *line = strstr(text, label);
    *bytes += line != NULL ? strtoull(line + strlen(label), NULL, 10) << 10 : 0;
    return line != NULL;
}

static size_t
family_of(const kin_list *tree, size_t at, const struct tsi_process_family *families, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (families[i].head == tree->items[at].process) {
            return i;
        }
    }
    for (size_t i = 0; i < at; i++) {
        if (tree->items[i].process == tree->items[at].parent) {
            return tree->items[i].family;
        }
    }
    return 0;
}

// Between vfork() and exec(), a child shows all the memory of its parent as its own.
static bool
is_twin(const struct kinship *one)
{
    return sum_fields(one->process, FIELD_SIZES, SIZE_COUNT) ==
           sum_fields(one->parent, FIELD_SIZES, SIZE_COUNT);
}

void
tsi_process_measure(struct tsi_process_family *families, size_t count)
{
    const uint64_t tick_ns = TSI_SECOND / (uint64_t)sysconf(_SC_CLK_TCK);
    kin_list tree = {0};
    list_tree(families[0].head, &tree);
    for (size_t i = 0; i < count; i++) {
        families[i] = (struct tsi_process_family){.head = families[i].head};
    }
    for (size_t i = 0; i < tree.count; i++) {
        tree.items[i].family = family_of(&tree, i, families, count);
        families[tree.items[i].family].count++;
    }
    for (size_t i = 0; i < tree.count; i++) {
        const pid_t process = tree.items[i].process;
        struct tsi_process_family *family = &families[tree.items[i].family];
        const bool is_counted = process == family->head || !is_twin(&tree.items[i]);
        if (is_counted && (family->count == 1 ||
                           !add_kib(process, "smaps_rollup", "Pss_Anon:", &family->bytes))) {
            (void)add_kib(process, "status", "RssAnon:", &family->bytes);
        }
        family->cpu_ns += sum_fields(process, FIELD_TIMES, TIME_COUNT) * tick_ns;
    }
    tsi_vec_fini(&tree);
}

// The file has the number of the system call, followed by its arguments in hexadecimal.
pid_t
tsi_process_awaited_by_thread(pid_t thread)
{
    char name[32];
    char text[TEXT_MAX];
    char *rest = text;
    snprintf(name, sizeof name, "task/%ld/syscall", (long)thread);
    read_file(getpid(), name, text);
    const long call = strtol(rest, &rest, 10);
    const pid_t first = (pid_t)strtoull(rest, &rest, 16);
    const pid_t second = (pid_t)strtoull(rest, &rest, 16);
    if (call == SYS_wait4) {
        return first > 0 ? first : 0;
    }
    return call == SYS_waitid && first == P_PID ? second : 0;
}
