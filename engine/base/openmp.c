// SPDX-License-Identifier: Apache-2.0
//
// Tessera does not link with OpenMP. It asks the runtime that the program has loaded, and only if
// the environment requests a binding, because the first query initializes some runtimes.

#include "engine/base/openmp.h"

#include <dlfcn.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>

struct runtime {
    int (*in_parallel)(void);
    int (*count_places)(void);
    int (*count_processors)(int place);
    void (*list_processors)(int place, int *ids);
};

static bool
is_binding_requested(void)
{
    return getenv("OMP_PROC_BIND") != NULL || getenv("OMP_PLACES") != NULL ||
           getenv("GOMP_CPU_AFFINITY") != NULL || getenv("KMP_AFFINITY") != NULL;
}

// The runtime of a plugin or a Python extension is not among the global symbols.
static bool
find_function(const char *name, void *function)
{
    static const char *const libraries[] = {"libgomp.so.1", "libomp.so", "libiomp5.so"};
    void *found = dlsym(RTLD_DEFAULT, name);
    for (size_t i = 0; i < sizeof libraries / sizeof *libraries && found == NULL; i++) {
        void *const library = dlopen(libraries[i], RTLD_LAZY | RTLD_NOLOAD);
        if (library != NULL) {
            found = dlsym(library, name);
            dlclose(library);
        }
    }
    memcpy(function, &found, sizeof found);
    return found != NULL;
}

static bool
find_runtime(struct runtime *runtime)
{
    return find_function("omp_in_parallel", &runtime->in_parallel) &&
           find_function("omp_get_num_places", &runtime->count_places) &&
           find_function("omp_get_place_num_procs", &runtime->count_processors) &&
           find_function("omp_get_place_proc_ids", &runtime->list_processors);
}

static cpu_set_t
read_place(const struct runtime *runtime, int place)
{
    cpu_set_t set = {0};
    int ids[CPU_SETSIZE];
    const int count = runtime->count_processors(place);
    if (count > CPU_SETSIZE) {
        return set;
    }
    runtime->list_processors(place, ids);
    for (int i = 0; i < count; i++) {
        CPU_SET((size_t)ids[i], &set);
    }
    return set;
}

// A mask that differs from the first place was chosen by the program, and is respected.
static bool
find_processors(cpu_set_t *all)
{
    struct runtime runtime;
    if (!is_binding_requested() || !find_runtime(&runtime) || runtime.in_parallel() != 0 ||
        runtime.count_places() < 2) {
        return false;
    }
    cpu_set_t own;
    *all = read_place(&runtime, 0);
    if (sched_getaffinity(0, sizeof own, &own) != 0 || !CPU_EQUAL(&own, all)) {
        return false;
    }
    for (int place = 1; place < runtime.count_places(); place++) {
        const cpu_set_t set = read_place(&runtime, place);
        CPU_OR(all, all, &set);
    }
    return true;
}

int
tsi_openmp_processors(void)
{
    cpu_set_t all;
    return find_processors(&all) ? CPU_COUNT(&all) : 0;
}

void
tsi_openmp_unbind(pthread_attr_t *attributes)
{
    cpu_set_t all;
    if (find_processors(&all)) {
        (void)pthread_attr_setaffinity_np(attributes, sizeof all, &all);
    }
}
