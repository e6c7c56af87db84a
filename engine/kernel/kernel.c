// SPDX-License-Identifier: Apache-2.0
//
// The choice of an instruction set. Only the chosen table is filled, since a session is opened in
// less time than it takes to fill all; tests and benches ask for the others. A table never changes
// once it is filled, so reading it needs no lock.

#include "engine/kernel/kernel.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/kernel/isa.h"
#include "engine/kernel/levels.h"

static const char *const names[] = {"baseline", "avx2", "avx512"};

static struct tsi_kernel_table tables[TSI_LEVEL_MAX + 1];
static int best_level;
static const struct tsi_kernel_table *chosen;
static bool prefers_one_stream;
static bool prefers_plain_stores;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_mutex_t filling = PTHREAD_MUTEX_INITIALIZER;

tess_status
tsi_kernel_check_processor(struct tsi_error *error)
{
    if (tsi_processor_level() < TSI_LEVEL_MIN) {
        return tsi_error_unsupported(error, TESS_EVERSION,
                                     "this build of Tessera has only kernels for %s, which this "
                                     "processor lacks; build it with TESSERA_KERNELS=all",
                                     names[TSI_LEVEL_MIN]);
    }
    return TESS_OK;
}

static const struct tsi_kernel_table *
fill_table(int level)
{
    (void)pthread_mutex_lock(&filling);
    if (tables[level].isa == NULL) {
        TSI_AT_LEVEL(tsi_isa_fill, level)(&tables[level]);
        tables[level].level = level;
    }
    (void)pthread_mutex_unlock(&filling);
    return &tables[level];
}

static void
choose_streams(void)
{
    const char *wanted = getenv("TESSERA_STREAMS");
    if (wanted != NULL && (strcmp(wanted, "one") == 0 || strcmp(wanted, "several") == 0)) {
        prefers_one_stream = strcmp(wanted, "one") == 0;
        return;
    }
#if defined(__x86_64__)
    prefers_one_stream = __builtin_cpu_is("amd");
    prefers_plain_stores = __builtin_cpu_is("skylake-avx512") || __builtin_cpu_is("cascadelake");
#endif
}

static void
choose_table(void)
{
    choose_streams();
    const char *wanted = getenv("TESSERA_ISA");
    const int supported = tsi_processor_level();
    TSI_CHECK(supported >= TSI_LEVEL_MIN);
    best_level = supported < TSI_LEVEL_MAX ? supported : TSI_LEVEL_MAX;
    int level = best_level;
    for (int i = TSI_LEVEL_MIN; wanted != NULL && i < best_level; i++) {
        level = strcmp(names[i], wanted) == 0 ? i : level;
    }
    chosen = fill_table(level);
}

const struct tsi_kernel_table *
tsi_kernel(void)
{
    (void)pthread_once(&once, choose_table);
    return chosen;
}

const struct tsi_kernel_table *
tsi_kernel_of(int index)
{
    (void)pthread_once(&once, choose_table);
    const int level = TSI_LEVEL_MIN + index;
    return index >= 0 && level <= best_level ? fill_table(level) : NULL;
}

bool
tsi_kernel_prefers_one_stream(void)
{
    (void)pthread_once(&once, choose_table);
    return prefers_one_stream;
}

bool
tsi_kernel_prefers_plain_stores(void)
{
    (void)pthread_once(&once, choose_table);
    return prefers_plain_stores;
}
