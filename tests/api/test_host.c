// SPDX-License-Identifier: Apache-2.0
//
// Tessera inside a simulation, which reuses its buffers and has threads of its own.

#include "tests/support/api.h"

#include <dirent.h>
#include <dlfcn.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <unistd.h>
#if defined(__x86_64__)
#include <cpuid.h>
#endif

#include "engine/base/checksum.h"
#include "engine/base/machine.h"
#include "engine/base/thread.h"

enum { COUNT = 5000, STEPS = 12 };

static double field[COUNT];
static int saved_stderr;

static void
capture_warnings(void)
{
    FILE *log = tmpfile();
    saved_stderr = dup(STDERR_FILENO);
    cr_assert(log != NULL && dup2(fileno(log), STDERR_FILENO) >= 0);
    fclose(log);
}

// Also ends the capture.
static bool
has_warned(const char *words)
{
    char text[2048] = "";
    cr_assert(pread(STDERR_FILENO, text, sizeof text - 1, 0) >= 0);
    dup2(saved_stderr, STDERR_FILENO);
    close(saved_stderr);
    return strstr(text, words) != NULL;
}

static const double *
fill_field(double value)
{
    for (int i = 0; i < COUNT; i++) {
        field[i] = value;
    }
    return field;
}

static tess_array *
wrap_field(tess_session *s, double value)
{
    return tess_from_memory(s, fill_field(value), TESS_F64, TESS_SHAPE(COUNT), NULL,
                            TESS_CHUNKS(999));
}

static double
mean_of(tess_array *x)
{
    double mean = 0;
    cr_assert_eq(tess_compute(tess_mean(x, TESS_AXES_ALL), &mean, sizeof mean), TESS_OK);
    return mean;
}

Test(api_host, an_overwritten_buffer_causes_a_warning_only_if_its_old_array_is_read)
{
    tess_session *s = tess_session_open("embedded");
    capture_warnings();
    for (int step = 0; step < STEPS; step++) {
        cr_assert(mean_of(tess_add(wrap_field(s, step), wrap_field(s, step))) == 2 * step);
    }
    cr_assert(!has_warned("overwritten"));

    capture_warnings();
    tess_array *old = wrap_field(s, 1);
    mean_of(tess_subtract(wrap_field(s, 2), old));
    cr_assert(has_warned("overwritten"));
    tess_session_close(s);
}

static void
keep_warning(void *kept, const char *text)
{
    snprintf(kept, 256, "%s", text);
}

Test(api_host, a_callback_gets_the_warnings_in_place_of_standard_error)
{
    char kept[256] = "";
    double wide[2];
    tess_session *s = tess_session_open("embedded");
    tess_array *narrow = tess_ones(s, TESS_SHAPE(2), TESS_CHUNKS_AUTO, TESS_F32);
    capture_warnings();
    tess_on_warning(keep_warning, kept);

    tess_array *old = wrap_field(s, 1);
    mean_of(tess_subtract(wrap_field(s, 2), old));
    cr_assert(strncmp(kept, "the memory of an array", 22) == 0, "%s", kept);
    cr_assert_eq(tess_compute_many(&narrow, (void *[]){wide}, (size_t[]){sizeof wide}, 1), TESS_OK);
    cr_assert(strstr(kept, "buffer of another type?: buffer 0") != NULL, "%s", kept);
    cr_assert(!has_warned(" "));

    capture_warnings();
    tess_on_warning(NULL, NULL);
    tess_session_close(s);
    setenv("TESSERA_NUM_THREADS", "many", 1);
    tess_session_close(tess_session_open("embedded"));
    cr_assert(has_warned("TESSERA_NUM_THREADS"));
}

Test(api_host, a_loop_over_one_array_of_a_changing_buffer_causes_a_warning)
{
    tess_session *s = tess_session_open("embedded");
    tess_array *x = tess_from_memory(s, field, TESS_F64, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(999));
    tess_array *total = x;
    capture_warnings();
    for (int step = 0; step < STEPS; step++) {
        fill_field(step);
        total = tess_add(total, x);
        mean_of(total);
    }
    cr_assert(has_warned("overwritten"));
    tess_session_close(s);
}

Test(api_host, copies_of_a_buffer_keep_their_values)
{
    tess_session *s = tess_session_open("embedded");
    tess_array *total = tess_scalar(s, 0);
    for (int step = 1; step <= STEPS; step++) {
        total = tess_add(total, tess_from_memory_copy(s, fill_field(step), TESS_F64,
                                                      TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(999)));
        cr_assert(2 * mean_of(total) == step * (step + 1));
    }
    tess_session_close(s);
}

Test(api_host, a_copy_accepts_any_strides)
{
    static const int64_t strides[][2] = {{6, 2}, {2, 4}, {10, 2}, {-6, -2},
                                         {0, 2}, {2, 0}, {4, 10}, {2, 2}};
    tess_session *s = tess_session_open("embedded");
    for (size_t k = 0; k < sizeof strides / sizeof *strides; k++) {
        int16_t data[40];
        for (int i = 0; i < 40; i++) {
            data[i] = (int16_t)i;
        }
        tess_array *x = tess_from_memory_copy(s, data + 20, TESS_I16, TESS_SHAPE(2, 3), strides[k],
                                              TESS_CHUNKS(1, 2));
        memset(data, 0, sizeof data);
        cr_assert_eq(tess_compute(x, data, sizeof data), TESS_OK);
        for (int i = 0; i < 6; i++) {
            cr_assert_eq(data[i], 20 + (i / 3 * strides[k][0] + i % 3 * strides[k][1]) / 2);
        }
    }
    for (int size = 0; size < 2; size++) {
        tess_array *x =
            tess_from_memory_copy(s, NULL, TESS_C64, TESS_SHAPE(size, 2), NULL, TESS_CHUNKS_AUTO);
        cr_assert_eq(tess_array_status(x), size == 0 ? TESS_OK : TESS_EINVAL);
    }
    tess_session_close(s);
}

static atomic_int call_count;
static double rate;

static tess_status
transfer(tess_task *task)
{
    call_count++;
    *(double *)task->results[0].data = *(const double *)task->inputs[0].data - rate;
    *(double *)task->results[1].data = *(const double *)task->inputs[1].data + rate;
    return TESS_OK;
}

Test(api_host, a_step_with_two_results_runs_once_if_the_loop_computes_only_one)
{
    tess_session *s = tess_session_open("embedded");
    cr_assert_eq(tess_function_register(&(tess_function){.name = "transfer", .run = transfer}),
                 TESS_OK);
    tess_array *start = tess_zeros(s, TESS_SHAPE(3), TESS_CHUNKS(1), TESS_F64);
    tess_array *x[] = {start, start};
    for (int step = 0; step < 2 * STEPS; step++) {
        tess_result results[] = {{.dtype = TESS_F64}, {.dtype = TESS_F64}};
        rate = step < STEPS ? 1 : step;
        call_count = 0;
        tess_map_blocks(
            &(tess_apply){.function = "transfer", .results = results, .result_count = 2}, x, 2);
        x[0] = results[0].array;
        x[1] = results[1].array;
        mean_of(x[1]);
        cr_assert(step < STEPS || call_count == 3);
    }
    cr_assert(mean_of(tess_add(x[0], x[1])) == 0);
    tess_session_close(s);
}

struct guest {
    tess_array *x;
    tess_status built;
    tess_status computed;
};

static void *
use_session(void *context)
{
    struct guest *guest = context;
    double value = 0;
    guest->built = tess_array_status(tess_negative(guest->x));
    guest->computed = tess_compute(guest->x, &value, sizeof value);
    return NULL;
}

static void
run_thread(void *(*run)(void *), void *context)
{
    pthread_t thread;
    cr_assert_eq(tsi_thread_create(&thread, run, context), 0);
    pthread_join(thread, NULL);
}

static void
run_guest(void *guest, tess_status, const char *)
{
    run_thread(use_session, guest);
}

Test(api_host, a_second_thread_is_refused_only_during_a_call)
{
    struct guest guest = {0};
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.on_error = run_guest;
    options.on_error_user = &guest;
    tess_session *s = tess_session_open_with("embedded", &options);
    guest.x = tess_scalar(s, 1);

    capture_warnings();
    cr_assert_eq(tess_array_status(tess_sum(guest.x, TESS_AXIS(3))), TESS_EAXIS);
    cr_assert(has_warned("another thread"));
    cr_assert(guest.built == TESS_EINVAL && guest.computed == TESS_EINVAL);

    run_thread(use_session, &guest);
    cr_assert(guest.built == TESS_OK && guest.computed == TESS_OK);
    tess_session_close(s);
}

static void *
count_processors(void *count)
{
    cpu_set_t set;
    *(int *)count = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : 0;
    return NULL;
}

Test(api_host, threads_do_not_inherit_the_binding_of_openmp)
{
    const int usable = tsi_machine_processors();
    int before = 0;
    int after = 0;
    count_processors(&before);
    setenv("OMP_PROC_BIND", "true", 1);
    cr_assert(dlopen("libgomp.so.1", RTLD_NOW) != NULL);

    run_thread(count_processors, &after);

    cr_assert_eq(after, before);
    cr_assert_eq(tsi_machine_processors(), usable);
}

static int
count_threads(void)
{
    int count = 0;
    DIR *tasks = opendir("/proc/self/task");
    cr_assert(tasks != NULL);
    while (readdir(tasks) != NULL) {
        count++;
    }
    closedir(tasks);
    return count;
}

Test(api_host, the_environment_sets_the_number_of_threads)
{
    tess_session *first = tess_session_open("embedded"); // a sanitizer may start a thread with it
    const int before = count_threads();
    setenv("TESSERA_NUM_THREADS", "7", 1);
    tess_session *s = tess_session_open("embedded");
    cr_assert_eq(count_threads() - before, 7);
    tess_session_close(s);
    tess_session_close(first);
}

static tess_status
note_processors(tess_task *task)
{
    cpu_set_t set;
    sched_getaffinity(0, sizeof set, &set);
    *(double *)task->results->data = CPU_COUNT(&set) == 1 ? sched_getcpu() : -1;
    return TESS_OK;
}

Test(api_host, the_threads_of_a_session_stay_on_its_processors)
{
    const int processors[] = {sched_getcpu(), CPU_SETSIZE - 1, -1};
    const int before = tsi_machine_processors();
    double found[8];
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.processors = processors;
    options.processor_count = 1;
    tess_session *s = tess_session_open_with("embedded", &options);
    cr_assert_eq(tess_function_register(&(tess_function){.name = "where", .run = note_processors}),
                 TESS_OK);
    tess_array *x = tess_zeros(s, TESS_SHAPE(8), TESS_CHUNKS(1), TESS_F64);
    x = tess_map_blocks(&(tess_apply){.function = "where"}, &x, 1);
    tess_future *future = tess_submit(&x, (void *[]){found}, (size_t[]){sizeof found}, 1);
    cr_assert_eq(tess_future_wait(future, -1), TESS_OK);
    tess_future_free(future);

    tess_profile profile;
    cr_assert(tess_session_profile(s, &profile) == TESS_OK && profile.threads == 1);
    for (int i = 0; i < 8; i++) {
        cr_assert_eq(found[i], processors[0]);
    }
    cr_assert_eq(tsi_machine_processors(), before);
    tess_session_close(s);

    for (int i = 1; i < 3; i++) {
        options.processors = &processors[i];
        s = tess_session_open_with("embedded", &options);
        cr_assert_eq(tess_session_status(s), TESS_EINVAL);
        cr_assert(strstr(tess_session_error(s), "is not available") != NULL);
        tess_session_close(s);
    }
}

Test(api_host, a_later_user_of_openblas_gets_its_usual_threads)
{
    unsetenv("OPENBLAS_NUM_THREADS");
    setenv("GOTO_NUM_THREADS", "2", 1);
    tess_session *s = tess_session_open("embedded");
    const int before = count_threads();
    mean_of(tess_svdvals(tess_random_normal(s, TESS_SHAPE(300, 300), TESS_CHUNKS_AUTO, 0, 1)));
    cr_assert_eq(count_threads(), before, "Tessera itself starts no pool");

    int (*get_threads)(void) = NULL;
    void *found = dlsym(dlopen("libopenblas.so.0", RTLD_NOW), "openblas_get_num_threads");
    memcpy(&get_threads, &found, sizeof found);
    int processors = 0;
    count_processors(&processors);
    cr_assert_eq(get_threads(), processors > 1 ? 2 : 1);
    tess_session_close(s);
}

Test(api_host, zarr_under_the_name_of_another_format_causes_a_warning)
{
    char path[] = "host-XXXXXX.h5";
    char command[64];
    cr_assert(close(mkstemps(path, 3)) == 0 && unlink(path) == 0);
    tess_session *s = tess_session_open("embedded");
    capture_warnings();
    cr_assert_eq(tess_store(wrap_field(s, 1), path, "x", NULL), TESS_OK);
    cr_assert(has_warned("written as Zarr"));
    tess_session_close(s);
    snprintf(command, sizeof command, "rm -r %s", path);
    cr_assert_eq(system(command), 0);
}

#if defined(__x86_64__)
Test(api_host, a_checksum_leaves_the_upper_halves_of_the_registers_unused)
{
    enum { HAS_XGETBV_1 = 4, UPPER_HALVES = 0x44 };
    unsigned words[4] = {0};
    __get_cpuid_count(0xd, 1, &words[0], &words[1], &words[2], &words[3]);
    if ((words[0] & HAS_XGETBV_1) == 0 || !__builtin_cpu_supports("avx")) {
        return;
    }
    unsigned before = 0; // an emulator may report all registers as used
    unsigned after = 0;
    __asm__ volatile("vzeroupper; xgetbv" : "=a"(before) : "c"(1) : "edx", "memory");
    (void)tsi_checksum(field, sizeof field);
    __asm__ volatile("xgetbv" : "=a"(after) : "c"(1) : "edx", "memory");
    cr_assert_eq(after & UPPER_HALVES, before & UPPER_HALVES);
}
#endif
