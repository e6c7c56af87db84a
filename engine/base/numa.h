// SPDX-License-Identifier: Apache-2.0
//
// The NUMA nodes of the machine. Linux places a page on the node of the thread that first touches
// it, so a process that is bound to the processors of a node also gets that node's memory.
//
// `root` precedes every path that is read, and is "" except in tests. A system that does not
// describe its nodes has the single node 0.

#ifndef TSI_BASE_NUMA_H
#define TSI_BASE_NUMA_H

// The number of a node is less than this, as in Linux.
#define TSI_NUMA_NODES_MAX 1024

struct tsi_numa_node {
    int id;
    int threads; // its share of the threads
};

// Lists the nodes that have processors in the caller's affinity mask, and returns their number,
// which is at least 1. They share `threads` in proportion to those processors, but each gets from 1
// to TSI_THREADS_MAX.
int tsi_numa_nodes(const char *root, int threads, struct tsi_numa_node nodes[TSI_NUMA_NODES_MAX]);

// Removes the processors of other nodes from the calling thread's affinity mask, which new threads
// and processes inherit. Returns false, and changes nothing, if none would remain.
bool tsi_numa_bind(const char *root, int node);

// The node on which the calling thread is running, or 0 if that is unknown.
int tsi_numa_current(void);

#endif
