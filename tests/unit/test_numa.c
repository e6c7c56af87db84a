// SPDX-License-Identifier: Apache-2.0
//
// NUMA nodes that exist only as files in a directory, made of two real processors.

#include "engine/base/numa.h"

#include <criterion/criterion.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/support/directory.h"

static struct tsi_numa_node nodes[TSI_NUMA_NODES_MAX];
static size_t processors[2];

// Runs shell commands in the directory of the nodes, with the processors in $a and $b.
static void
describe(const char *commands)
{
    char line[1024];
    snprintf(line, sizeof line,
             "a=%zu b=%zu d=%s/sys/devices/system/node; mkdir -p $d && cd $d && %s", processors[0],
             processors[1], test_root, commands);
    cr_assert_eq(system(line), 0);
}

static void
find_two_processors(void)
{
    cpu_set_t set;
    if (sched_getaffinity(0, sizeof set, &set) != 0 || CPU_COUNT(&set) < 2) {
        cr_skip_test("needs two processors");
    }
    for (size_t i = 0, found = 0; found < 2; i++) {
        if (CPU_ISSET(i, &set)) {
            processors[found++] = i;
        }
    }
}

TestSuite(numa, .init = test_root_make, .fini = test_root_remove);

Test(numa, nodes_with_allowed_processors_share_the_threads_and_can_be_bound)
{
    cpu_set_t set;
    find_two_processors();
    describe(
        "mkdir node0 node1 node2 node8; echo 0-2,8 >online; echo >node0/cpulist; "
        "echo 0-$a,8000-8003 >node1/cpulist; echo 8100 >node2/cpulist; echo $b >node8/cpulist");

    cr_assert_eq(tsi_numa_nodes(test_root, 7, nodes), 2);
    cr_assert(nodes[0].id == 1 && nodes[0].threads == 3 && nodes[1].id == 8 &&
              nodes[1].threads == 4);
    cr_assert(!tsi_numa_bind(test_root, 0) && !tsi_numa_bind(test_root, 2) &&
              !tsi_numa_bind(test_root, 3));
    cr_assert_eq(tsi_numa_nodes(test_root, 1, nodes), 2);
    cr_assert(nodes[0].threads == 1 && nodes[1].threads == 1);

    cr_assert(tsi_numa_bind(test_root, 8));
    cr_assert(!tsi_numa_bind(test_root, 1), "the mask never grows");
    cr_assert_eq(sched_getaffinity(0, sizeof set, &set), 0);
    cr_assert(CPU_COUNT(&set) == 1 && CPU_ISSET(processors[1], &set));
}

Test(numa, a_missing_or_malformed_description_is_one_node)
{
    static const char *const steps[] = {"true", "mkdir node1; echo 1 >online",
                                        "echo 0- >node1/cpulist", "echo 0-999x >node1/cpulist",
                                        "echo 0-99999999999 >node1/cpulist"};
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        describe(steps[i]);
        cr_assert_eq(tsi_numa_nodes(test_root, 6, nodes), 1);
        cr_assert(nodes[0].id == 0 && nodes[0].threads == 6, "%s", steps[i]);
        cr_assert(tsi_numa_bind(test_root, 0) && !tsi_numa_bind(test_root, 1));
    }
}

Test(numa, a_bound_thread_runs_on_its_node)
{
    const int last = tsi_numa_nodes("", 1, nodes) - 1;
    (void)tsi_numa_current();
    cr_assert(tsi_numa_bind("", nodes[last].id));
    cr_assert_eq(tsi_numa_current(), nodes[last].id);
}
