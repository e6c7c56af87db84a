// SPDX-License-Identifier: Apache-2.0
//
// The only file that loads OpenBLAS. Loading it takes some milliseconds, so it is loaded when it is
// needed and not with the process; without it there are the loops of the kernel table.
//
// OpenBLAS reads the environment while it is loaded, and never again: the type of core whose code
// it uses, and how many threads of its own it starts. Each of our threads multiplies its own
// chunks, so it shall start none, and there are processors newer than the library, for which it
// chooses code that uses little of what they can do. What the user's environment says holds; only
// what it leaves open is added. By then there are threads, and setenv() would pull the environment
// away under one that reads it. Instead `environ` is made to point to a longer copy while the
// library is loaded: a reader in another thread sees the old variables or these, and neither is
// ever freed.
//
// A program that has loaded OpenBLAS by itself keeps its type of core and its number of threads
// (blas_threads.h). The copy that the self-contained package bundles is private, so
// OPENBLAS_NUM_THREADS, which is meant for NumPy's, does not apply to it.
//
// It maps memory without looking at limits (blas_room.h). Under a limit of addresses that cannot
// hold it, it is as if it were not installed. That depends on the limit alone and not on what is
// left of it, or one program would have results of several kinds of bits.
//
// OpenBLAS takes sizes of 32 bits and steps at least as long as a row. Longer sizes are split, the
// inner one by adding to what is there.

#include "engine/kernel/blas.h"

#include <cblas.h>
#include <dlfcn.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#if defined(__x86_64__)
#include <cpuid.h>
#endif

#include "engine/base/loader.h"
#include "engine/base/log.h"
#include "engine/base/machine.h"
#include "engine/base/memory.h"
#include "engine/base/text.h"
#include "engine/kernel/blas_room.h"
#include "engine/kernel/blas_threads.h"

// The environment variable TESSERA_OPENBLAS names another build of it.
#define LIBRARY "libopenblas.so.0"

// Sizes of one call of OpenBLAS: a round number well below what 32 bits hold.
#define SIZE_MAX_BLAS (INT64_C(1) << 30)

// Below this size, half the work of a symmetric product does not pay for mirroring it.
#define SYMMETRIC_MIN 64

// What loading it takes, and the least limit of addresses under which it is tried.
#define LIBRARY_BYTES ((size_t)48 << 20)
#define ADDRESSES_MIN ((uint64_t)256 << 20)

// Written once, before anybody reads them.
static pthread_once_t once = PTHREAD_ONCE_INIT;
static bool is_loaded;
static void *loaded;
static typeof(cblas_dgemm) *dgemm;
static typeof(cblas_sgemm) *sgemm;
static typeof(cblas_dsyrk) *dsyrk;
static typeof(cblas_ssyrk) *ssyrk;

// Calls of tsi_blas_begin() that this thread has not ended. Only the outermost one takes a place,
// since a thread that waited for a second one could wait for ever.
static thread_local int depth;

// The type of core to ask for, which OpenBLAS chooses itself for the processors of AMD that it has
// heard of; on others it falls back to code without wide vectors. NULL where its choice is good.
static const char *
choose_core(void)
{
#if defined(__x86_64__)
    unsigned int eax = 0;
    unsigned int ebx = 0;
    unsigned int ecx = 0;
    unsigned int edx = 0;
    if (__get_cpuid(0, &eax, &ebx, &ecx, &edx) == 0 || ebx != signature_AMD_ebx) {
        return NULL;
    }
    if (__builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512cd") &&
        __builtin_cpu_supports("avx512dq") && __builtin_cpu_supports("avx512bw") &&
        __builtin_cpu_supports("avx512vl")) {
        return __builtin_cpu_supports("avx512bf16") ? "OPENBLAS_CORETYPE=Cooperlake"
                                                    : "OPENBLAS_CORETYPE=SkylakeX";
    }
    if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma")) {
        return "OPENBLAS_CORETYPE=Zen";
    }
#endif
    return NULL;
}

// The environment with what it leaves open; NULL if memory is out. It is never freed. Where a
// variable stands twice, getenv() finds the first.
static char **
make_environment(char *const *old, bool has_one_thread)
{
    static char **copies[2]; // which keeps them reachable; there are two attempts to load
    static size_t copy_count;
    static char one_thread[] = "OPENBLAS_NUM_THREADS=1";
    static char one_openmp_thread[] = "OMP_NUM_THREADS=1";
    static char core[64];
    size_t count = 0;
    while (old != NULL && old[count] != NULL) {
        count++;
    }
    char **const made = tsi_calloc(count + 4, sizeof(*made));
    copies[copy_count++] = made;
    if (made == NULL) {
        return NULL;
    }
    size_t added = 0;
    const char *const wanted = getenv("OPENBLAS_CORETYPE") == NULL ? choose_core() : NULL;
    if (wanted != NULL) {
        memcpy(core, wanted, strlen(wanted) + 1);
        made[added++] = core;
    }
    if (has_one_thread) {
        made[added++] = one_thread;
        if (getenv("OMP_NUM_THREADS") == NULL) {
            made[added++] = one_openmp_thread;
        }
    }
    if (count > 0) {
        memcpy(made + added, old, count * sizeof(*made));
    }
    return copies[copy_count - 1];
}

// Opens `name`, or the bundled library if that is NULL. Whoever changes the environment meanwhile
// has made a copy of its own, which then stays.
static void *
load_library(const char *name, bool has_one_thread)
{
    char **old = __atomic_load_n(&environ, __ATOMIC_ACQUIRE);
    char **made = make_environment(old, has_one_thread);
    if (made != NULL) {
        __atomic_store_n(&environ, made, __ATOMIC_RELEASE);
    }
    void *const library =
        name != NULL ? dlopen(name, RTLD_NOW | RTLD_LOCAL) : tsi_loader_open_bundled(LIBRARY "\0");
    if (made != NULL) {
        (void)__atomic_compare_exchange_n(&environ, &made, old, false, __ATOMIC_ACQ_REL,
                                          __ATOMIC_ACQUIRE);
    }
    return library;
}

static bool
find_functions(void *library)
{
    const struct {
        const char *name;
        void *function;
    } wanted[] = {
        {"cblas_dgemm", &dgemm},
        {"cblas_sgemm", &sgemm},
        {"cblas_dsyrk", &dsyrk},
        {"cblas_ssyrk", &ssyrk},
    };
    for (size_t i = 0; i < sizeof(wanted) / sizeof(*wanted); i++) {
        void *const found = dlsym(library, wanted[i].name);
        memcpy(wanted[i].function, &found, sizeof(found));
    }
    return dgemm != NULL && sgemm != NULL && dlsym(library, "openblas_set_num_threads") != NULL;
}

// The options with which the library was built, or "".
static const char *
configuration_of(void *library)
{
    const char *(*get_config)(void) = NULL;
    void *const describing = dlsym(library, "openblas_get_config");
    memcpy(&get_config, &describing, sizeof(describing));
    return get_config != NULL ? get_config() : "";
}

// Lets this process have room for its buffers, where the library tells how.
static void
open_room(void *library)
{
    void *(*take)(int) = NULL;
    void (*give)(void *) = NULL;
    tsi_blas_room_limit(tsi_blas_threads_calls_max(configuration_of(library)));
    void *const taking = dlsym(library, "blas_memory_alloc");
    void *const giving = dlsym(library, "blas_memory_free");
    if (taking != NULL && giving != NULL) {
        memcpy(&take, &taking, sizeof(taking));
        memcpy(&give, &giving, sizeof(giving));
        tsi_blas_room_open(take, give);
    }
}

static bool
is_in_process(const char *name)
{
    void *const library = dlopen(name, RTLD_LAZY | RTLD_NOLOAD);
    return library != NULL && dlclose(library) == 0;
}

static void
load(void)
{
    char limit[TSI_BYTES_TEXT_MAX];
    if (tsi_machine_addresses() < ADDRESSES_MIN) {
        tsi_log(TSI_LOG_WARNING, "products of floats will be slow",
                "OpenBLAS does not fit an address space of %s",
                tsi_text_bytes(limit, tsi_machine_addresses()));
        return;
    }
    const char *const wanted = getenv("TESSERA_OPENBLAS");
    const char *const name = wanted != NULL ? wanted : LIBRARY;
    void *library = wanted == NULL ? load_library(NULL, true) : NULL;
    const bool is_bundled = library != NULL;
    const bool has_one_thread = is_bundled || getenv("OPENBLAS_NUM_THREADS") == NULL;
    const bool is_shared = !is_bundled && is_in_process(name);
    library = library != NULL ? library : load_library(name, has_one_thread);
    if (library == NULL) {
        tsi_log(TSI_LOG_WARNING, "products of floats will be slow", "%s", dlerror());
        return;
    }
    if (!find_functions(library)) {
        tsi_log(TSI_LOG_WARNING, "products of floats will be slow", "%s is not OpenBLAS", name);
        return;
    }
    if (strstr(configuration_of(library), "USE64BITINT") != NULL) {
        tsi_log(TSI_LOG_WARNING, "products of floats will be slow",
                "%s is a build of OpenBLAS with integers of 64 bits, not 32", name);
        return;
    }
    if (has_one_thread) {
        tsi_blas_threads_open(library);
    }
    open_room(library);
    if (!is_shared && tsi_blas_threads_free_buffer(library)) {
        tsi_blas_room_adopt();
    }
    if (!is_shared && !is_bundled && has_one_thread) {
        tsi_blas_threads_reset(library);
    }
    loaded = library;
    is_loaded = true;
}

static bool
is_ready(void)
{
    (void)pthread_once(&once, load);
    return is_loaded;
}

static tess_status
fail_room(size_t bytes, struct tsi_error *error)
{
    char needed[TSI_BYTES_TEXT_MAX];
    char left[TSI_BYTES_TEXT_MAX];
    char all[TSI_BYTES_TEXT_MAX];
    const uint64_t limit = tsi_machine_addresses();
    tsi_text_bytes(needed, bytes);
    if (limit == UINT64_MAX) {
        return tsi_error_set(
            error, TESS_ENOMEM,
            "OpenBLAS needs %s of address space for a product, and the system cannot provide it",
            needed);
    }
    return tsi_error_set(error, TESS_ENOMEM,
                         "OpenBLAS needs %s of address space for a product, and %s are left of the "
                         "limit of %s (ulimit -v)",
                         needed, tsi_text_bytes(left, tsi_machine_addresses_left()),
                         tsi_text_bytes(all, limit));
}

tess_status
tsi_blas_begin(struct tsi_error *error)
{
    static atomic_bool was_tried;
    const size_t bytes = TSI_BLAS_BUFFER_BYTES + LIBRARY_BYTES;
    if (!atomic_load_explicit(&was_tried, memory_order_relaxed) &&
        tsi_machine_addresses() >= ADDRESSES_MIN && !tsi_blas_room_has(bytes)) {
        return fail_room(bytes, error);
    }
    (void)is_ready();
    atomic_store_explicit(&was_tried, true, memory_order_relaxed);
    if (is_loaded && depth == 0 && !tsi_blas_room_enter()) {
        return fail_room(TSI_BLAS_BUFFER_BYTES, error);
    }
    depth++;
    tsi_blas_threads_limit();
    return TESS_OK;
}

void
tsi_blas_end(void)
{
    tsi_blas_threads_restore();
    if (--depth == 0 && is_loaded) {
        tsi_blas_room_leave();
    }
}

tsi_blas_function *
tsi_blas_find(const char *name)
{
    tsi_blas_function *function = NULL;
    void *const found = is_ready() ? dlsym(loaded, name) : NULL;
    memcpy(&function, &found, sizeof(found));
    return function;
}

// Whether OpenBLAS takes a matrix of rows of `columns` elements as they are stored.
static bool
takes_step(int64_t columns, int64_t step)
{
    return step >= columns && step >= 1 && step <= INT_MAX;
}

static inline int64_t
place(const struct tsi_kernel_matrix *matrix, int64_t row, int64_t column)
{
    return matrix->transposed ? column * matrix->step + row : row * matrix->step + column;
}

// One call of OpenBLAS on the block of c at (i, j), with the products from `l` on.
static void
multiply_block(tess_dtype dtype, const int64_t at[3], const int64_t size[3],
               const struct tsi_kernel_matrix *a, const struct tsi_kernel_matrix *b, bool add,
               void *c, int64_t c_step)
{
    const enum CBLAS_TRANSPOSE ta = a->transposed ? CblasTrans : CblasNoTrans;
    const enum CBLAS_TRANSPOSE tb = b->transposed ? CblasTrans : CblasNoTrans;
    const int64_t from_a = place(a, at[0], at[2]);
    const int64_t from_b = place(b, at[2], at[1]);
    const int64_t to = at[0] * c_step + at[1];
    const blasint m = (blasint)size[0];
    const blasint n = (blasint)size[1];
    const blasint k = (blasint)size[2];
    if (dtype == TESS_F64) {
        dgemm(CblasRowMajor, ta, tb, m, n, k, 1.0, (const double *)a->data + from_a,
              (blasint)a->step, (const double *)b->data + from_b, (blasint)b->step, add ? 1.0 : 0.0,
              (double *)c + to, (blasint)c_step);
    } else {
        sgemm(CblasRowMajor, ta, tb, m, n, k, 1.0F, (const float *)a->data + from_a,
              (blasint)a->step, (const float *)b->data + from_b, (blasint)b->step,
              add ? 1.0F : 0.0F, (float *)c + to, (blasint)c_step);
    }
}

static int64_t
at_most(int64_t left)
{
    return left < SIZE_MAX_BLAS ? left : SIZE_MAX_BLAS;
}

// The lower triangle of a·aᵀ, which is then mirrored in strips.
static void
multiply_symmetric(const struct tsi_kernel_stack *one)
{
    const enum CBLAS_TRANSPOSE turn = one->a.transposed ? CblasTrans : CblasNoTrans;
    const blasint n = (blasint)one->n;
    const blasint k = (blasint)one->k;
    if (one->dtype == TESS_F64) {
        dsyrk(CblasRowMajor, CblasLower, turn, n, k, 1.0, one->a.data, (blasint)one->a.step,
              one->add ? 1.0 : 0.0, one->c, n);
    } else {
        ssyrk(CblasRowMajor, CblasLower, turn, n, k, 1.0F, one->a.data, (blasint)one->a.step,
              one->add ? 1.0F : 0.0F, one->c, n);
    }
    tsi_kernel_matmul_mirror(one);
}

static void
multiply(const struct tsi_kernel_stack *one)
{
    const int64_t m = one->m;
    const int64_t n = one->n;
    const int64_t k = one->k;
    if (one->is_symmetric && n >= SYMMETRIC_MIN && k >= SYMMETRIC_MIN && k <= SIZE_MAX_BLAS &&
        dsyrk != NULL && ssyrk != NULL) {
        multiply_symmetric(one);
        return;
    }
    for (int64_t i = 0; i < m; i += SIZE_MAX_BLAS) {
        for (int64_t j = 0; j < n; j += SIZE_MAX_BLAS) {
            for (int64_t l = 0; l < k; l += SIZE_MAX_BLAS) {
                const int64_t at[3] = {i, j, l};
                const int64_t size[3] = {at_most(m - i), at_most(n - j), at_most(k - l)};
                multiply_block(one->dtype, at, size, &one->a, &one->b, one->add || l > 0, one->c,
                               n);
            }
        }
    }
}

bool
tsi_blas_multiply(const struct tsi_kernel_stack *one)
{
    if (!takes_step(one->a.transposed ? one->m : one->k, one->a.step) ||
        !takes_step(one->b.transposed ? one->k : one->n, one->b.step) || one->n > INT_MAX ||
        !is_ready()) {
        return false;
    }
    const bool has_entered = depth == 0 && tsi_blas_room_enter();
    tsi_blas_threads_limit();
    multiply(one);
    tsi_blas_threads_restore();
    if (has_entered) {
        tsi_blas_room_leave();
    }
    return true;
}
