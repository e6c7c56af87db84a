// SPDX-License-Identifier: Apache-2.0
//
// When formulas are compiled, and how their routines are cached and protected. Where generated code
// is not supported, these tests expect that no routine is ever found.

#include <criterion/criterion.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/codegen/codegen.h"

enum { MANY = 1 << 24, ELEMENTS = 39, STEPS = 12 };

static atomic_int compilations;
static atomic_int wrong_results;
static int refusal; // the error with which requests for executable memory fail

// Replaces the C library's function in this program.
int
mprotect(void *address, size_t bytes, int protection)
{
    if ((protection & PROT_EXEC) != 0) {
        compilations++;
        if ((protection & PROT_WRITE) != 0) {
            abort();
        }
        if (refusal != 0) {
            errno = refusal;
            return -1;
        }
    }
    return (int)syscall(SYS_mprotect, address, bytes, protection);
}

static bool
enable(void)
{
    tsi_codegen_set_mode(TSI_CODEGEN_AUTO);
    return tsi_codegen_is_wanted(MANY);
}

// Each bit of `number` says whether a step multiplies by the input or adds it.
static const struct tsi_routine *
find(int number, int64_t elements)
{
    struct tsi_formula formula = {.count = STEPS + 1,
                                  .terms = {{.kind = TSI_FORMULA_SPAN, .dtype = TESS_F64}}};
    for (int i = 0; i < STEPS; i++) {
        const uint8_t op = (number >> i & 1) != 0 ? TSI_OP_MULTIPLY : TSI_OP_ADD;
        formula.terms[i + 1] = (struct tsi_formula_term){
            TSI_FORMULA_MAP, TESS_F64, TESS_F64, op, {(uint8_t)i}, i == STEPS - 1};
    }
    return tsi_codegen_find(&formula, elements);
}

// Runs the routine in place, and checks that it leaves the elements after `count` alone.
static bool
computes(const struct tsi_routine *routine, int number, int count)
{
    double x[ELEMENTS];
    bool is_right = routine != NULL;
    for (int i = 0; i < ELEMENTS; i++) {
        x[i] = i + 1;
    }
    if (is_right) {
        const struct tsi_routine_box box = {.planes = 1, .rows = 1, .columns = count};
        const struct tsi_x86_argument argument = tsi_routine_argument(&box, x, 0, 0);
        tsi_routine_run(routine, &box, (struct tsi_x86_argument[]){argument, argument});
    }
    for (int i = 0; i < ELEMENTS; i++) {
        double expected = i + 1;
        for (int k = 0; k < STEPS && i < count; k++) {
            expected = (number >> k & 1) != 0 ? expected * (i + 1) : expected + (i + 1);
        }
        is_right = is_right && x[i] == expected;
    }
    return is_right;
}

Test(codegen, a_formula_is_compiled_once_and_computes_any_number_of_elements)
{
    const bool is_on = enable();
    for (int count = 0; count <= ELEMENTS; count++) {
        cr_assert_eq(computes(find(77, MANY), 77, count), is_on);
        tsi_codegen_release();
    }
    cr_assert_eq(compilations, is_on ? 1 : 0);
}

Test(codegen, small_work_is_compiled_only_when_it_recurs)
{
    const bool is_on = enable();
    cr_assert(find(1, 1000) == NULL);
    for (int i = 0; i < 10000; i++) {
        cr_assert(find(2, 10) == NULL);
        (void)find(1, 1000);
    }
    cr_assert_eq(find(1, 1000) != NULL, is_on);
}

Test(codegen, the_environment_switches_it_off)
{
    setenv("TESSERA_CODEGEN", "off", 1);
    cr_assert(find(1, MANY) == NULL);
    cr_assert_eq(compilations, 0);
}

Test(codegen, a_system_that_forbids_executable_memory_is_asked_once)
{
    const bool is_on = enable();
    refusal = EACCES;
    cr_assert(find(1, MANY) == NULL);
    cr_assert(find(2, MANY) == NULL);
    cr_assert_eq(compilations, is_on ? 1 : 0);
}

Test(codegen, a_lack_of_memory_is_temporary)
{
    const bool is_on = enable();
    refusal = ENOMEM;
    cr_assert(find(1, MANY) == NULL);
    refusal = 0;
    cr_assert_eq(computes(find(1, MANY), 1, ELEMENTS), is_on);
}

Test(codegen, a_full_cache_keeps_its_routines_until_they_are_released)
{
    const bool is_on = enable();
    const struct tsi_routine *const first = find(0, MANY);
    for (int i = 1; i < TSI_CODEGEN_ROUTINES_MAX + 9; i++) {
        cr_assert_eq(find(i, MANY) != NULL, is_on && i < TSI_CODEGEN_ROUTINES_MAX);
    }
    cr_assert_eq(computes(first, 0, ELEMENTS), is_on);
    tsi_codegen_release();
    cr_assert_eq(computes(find(4000, MANY), 4000, ELEMENTS), is_on);
}

static void *
use_many_formulas(void *unused)
{
    for (int i = 0; i < 3 * TSI_CODEGEN_ROUTINES_MAX; i++) {
        const struct tsi_routine *const routine = find(i, MANY);
        wrong_results += routine != NULL && !computes(routine, i, ELEMENTS) ? 1 : 0;
        tsi_codegen_release();
    }
    return unused;
}

Test(codegen, threads_share_a_cache_that_overflows)
{
    pthread_t threads[4];
    (void)enable();
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(pthread_create(&threads[i], NULL, use_many_formulas, NULL), 0);
    }
    for (int i = 0; i < 4; i++) {
        pthread_join(threads[i], NULL);
    }
    cr_assert_eq(wrong_results, 0);
}

Test(codegen, a_forked_child_runs_old_routines_and_compiles_new_ones)
{
    const bool is_on = enable();
    const struct tsi_routine *const old = find(1, MANY);
    int status = -1;
    const pid_t child = fork();
    if (child == 0) {
        _exit((computes(old, 1, ELEMENTS) && computes(find(2, MANY), 2, ELEMENTS)) == is_on ? 0
                                                                                            : 1);
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(status, 0);
}
