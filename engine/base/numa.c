// SPDX-License-Identifier: Apache-2.0
//
// sysfs lists the nodes, and the processors of each, in the form "0-3,8,10-11". A list that cannot
// be read or parsed counts as empty.

#include "engine/base/numa.h"

#include <sched.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "engine/base/limits.h"
#include "engine/base/number.h"

enum { PROCESSORS_MAX = 8192 }; // as in Linux

// A set of processors or of nodes.
struct set {
    cpu_set_t bits[PROCESSORS_MAX / CPU_SETSIZE];
};

static bool
parse_list(FILE *file, struct set *set)
{
    int next = ',';
    for (unsigned first; next == ',' && fscanf(file, "%5u", &first) == 1;) {
        unsigned last = first;
        next = getc(file);
        if (next == '-' && fscanf(file, "%5u", &last) == 1) {
            next = getc(file);
        }
        for (size_t i = first; i <= last && i < PROCESSORS_MAX; i++) {
            CPU_SET_S(i, sizeof *set, set->bits);
        }
    }
    return next == '\n' || next == EOF;
}

static struct set
read_list(const char *root, const char *name)
{
    char path[TSI_PATH_MAX];
    struct set set = {0};
    snprintf(path, sizeof path, "%s/sys/devices/system/node/%s", root, name);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return set;
    }
    const bool is_valid = parse_list(file, &set);
    fclose(file);
    return is_valid ? set : (struct set){0};
}

static struct set
allowed_processors(const char *root, int node)
{
    char name[32];
    struct set allowed = {0};
    snprintf(name, sizeof name, "node%d/cpulist", node);
    struct set set = read_list(root, name);
    (void)sched_getaffinity(0, sizeof allowed, allowed.bits);
    CPU_AND_S(sizeof set, set.bits, set.bits, allowed.bits);
    return set;
}

// Gives each node one thread for each allowed processor. Returns 0 if no node is described.
static int
find_nodes(const char *root, struct tsi_numa_node *nodes)
{
    const struct set online = read_list(root, "online");
    int count = 0;
    for (int id = 0; id < TSI_NUMA_NODES_MAX; id++) {
        if (CPU_ISSET_S((size_t)id, sizeof online, online.bits)) {
            const struct set set = allowed_processors(root, id);
            nodes[count] = (struct tsi_numa_node){id, CPU_COUNT_S(sizeof set, set.bits)};
            count += nodes[count].threads > 0 ? 1 : 0;
        }
    }
    return count;
}

int
tsi_numa_nodes(const char *root, int threads, struct tsi_numa_node nodes[TSI_NUMA_NODES_MAX])
{
    int count = find_nodes(root, nodes);
    if (count == 0) {
        nodes[count++] = (struct tsi_numa_node){0, 1};
    }
    int64_t processors = 0;
    for (int i = 0; i < count; i++) {
        processors += nodes[i].threads;
    }
    for (int i = 0; i < count; i++) {
        const int64_t share = (int64_t)threads * nodes[i].threads / processors;
        processors -= nodes[i].threads;
        nodes[i].threads = (int)tsi_number_smaller(tsi_number_larger(share, 1), TSI_THREADS_MAX);
        threads -= nodes[i].threads;
    }
    return count;
}

bool
tsi_numa_bind(const char *root, int node)
{
    struct tsi_numa_node nodes[TSI_NUMA_NODES_MAX];
    if (find_nodes(root, nodes) == 0) {
        return node == 0;
    }
    const struct set set = allowed_processors(root, node);
    return sched_setaffinity(0, sizeof set, set.bits) == 0;
}

// sched_getcpu() needs no system call, so the node is only looked up after the thread has moved.
int
tsi_numa_current(void)
{
    static thread_local int processor = -1;
    static thread_local int node;
    if (sched_getcpu() != processor) {
        (void)syscall(SYS_getcpu, &processor, &node, NULL);
    }
    return node < TSI_NUMA_NODES_MAX ? node : 0;
}
