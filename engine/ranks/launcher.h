// SPDX-License-Identifier: Apache-2.0
//
// What mpirun, mpiexec or srun tells a process through its environment.

#ifndef TSI_RANKS_LAUNCHER_H
#define TSI_RANKS_LAUNCHER_H

enum { TSI_LAUNCHER_NAME_MAX = 160 };

struct tsi_launcher {
    long rank;
    long size; // 0 if no launcher started this process
    bool is_one_host;
    const char *rank_variable;
    char name[TSI_LAUNCHER_NAME_MAX];           // the same for all ranks of a launch
    char signature[TSI_LAUNCHER_NAME_MAX + 64]; // name, rank and size; "" without a launcher
};

struct tsi_launcher tsi_launcher_find(void);

#endif
