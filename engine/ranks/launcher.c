// SPDX-License-Identifier: Apache-2.0
//
// The first launcher of the table whose size is set counts. Slurm is last, since mpirun is often
// started within one of its jobs.

#include "engine/ranks/launcher.h"

#include <stdio.h>
#include <stdlib.h>

static const struct variables {
    const char *rank;
    const char *size;
    const char *names[2];
} launchers[] = {
    {"OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE", {"SLURM_JOB_ID", "PMIX_NAMESPACE"}},
    {"PMI_RANK", "PMI_SIZE", {"SLURM_JOB_ID", "SLURM_STEP_ID"}},
    {"SLURM_PROCID", "SLURM_STEP_NUM_TASKS", {"SLURM_JOB_ID", "SLURM_STEP_ID"}},
};

static const char *
text_in(const char *variable)
{
    const char *text = getenv(variable);
    return text != NULL ? text : "0";
}

static long
number_in(const char *variable)
{
    return strtol(text_in(variable), NULL, 10);
}

struct tsi_launcher
tsi_launcher_find(void)
{
    struct tsi_launcher found = {0};
    for (size_t i = 0; i < sizeof launchers / sizeof *launchers; i++) {
        const struct variables *launcher = &launchers[i];
        if (number_in(launcher->size) <= 0) {
            continue;
        }
        found.rank = number_in(launcher->rank);
        found.size = number_in(launcher->size);
        found.rank_variable = launcher->rank;
        found.is_one_host = number_in("OMPI_COMM_WORLD_LOCAL_SIZE") == found.size ||
                            number_in("MPI_LOCALNRANKS") == found.size ||
                            number_in("SLURM_JOB_NUM_NODES") == 1;
        snprintf(found.name, sizeof found.name, "%s.%s", text_in(launcher->names[0]),
                 text_in(launcher->names[1]));
        snprintf(found.signature, sizeof found.signature, "%s:%ld/%ld", found.name, found.rank,
                 found.size);
        break;
    }
    return found;
}
