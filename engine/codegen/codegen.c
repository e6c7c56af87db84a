// SPDX-License-Identifier: Apache-2.0
//
// The cache is a hash table without locks, so no thread waits for another, even after a fork. If
// two threads compile the same formula at once, one of them discards its routine.
//
// Routines are never removed one by one. A full cache admits no new users, and its last user
// empties it. Tasks that start in the meantime use the kernels.

#include "engine/codegen/codegen.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/hash.h"
#include "engine/base/threshold.h"
#include "engine/kernel/kernel.h"

enum {
    SLOTS = 2 * TSI_CODEGEN_ROUTINES_MAX,
    FULL = 1 << 30,
    // With fewer elements, finding a routine takes longer than it saves.
    ELEMENTS_MIN = 256,
    // The cost of compiling, in operations on one element that a routine must do to repay it.
    WORK_PER_ROUTINE = 1 << 19,
    WORK_PER_TERM = 1 << 13,
};

static atomic_int mode;  // 0 until it is first needed
static atomic_int users; // the number of threads that hold routines, and the flag FULL
static thread_local bool is_user;
static struct tsi_routine *_Atomic routines[SLOTS];
static atomic_int routine_count;
static atomic_size_t routine_bytes;
// The work that kernels have done, by hash. A collision only changes when a formula is compiled.
static _Atomic uint64_t work_done[SLOTS];

static bool
is_supported(void)
{
#ifdef TSI_WITH_XBYAK
    return strcmp(tsi_kernel()->isa, "baseline") != 0;
#else
    return false;
#endif
}

void
tsi_codegen_set_mode(enum tsi_codegen_mode wanted)
{
    mode = is_supported() ? (int)wanted : TSI_CODEGEN_OFF;
}

static enum tsi_codegen_mode
read_mode(void)
{
    const char *const text = getenv("TESSERA_CODEGEN");
    if (text != NULL && strcmp(text, "off") == 0) {
        return TSI_CODEGEN_OFF;
    }
    return text != NULL && strcmp(text, "always") == 0 ? TSI_CODEGEN_ALWAYS : TSI_CODEGEN_AUTO;
}

bool
tsi_codegen_is_wanted(int64_t elements)
{
    if (mode == 0) {
        tsi_codegen_set_mode(read_mode());
    }
    return mode == TSI_CODEGEN_ALWAYS ||
           (mode == TSI_CODEGEN_AUTO && elements >= tsi_threshold(ELEMENTS_MIN));
}

static bool
become_user(void)
{
    if (is_user) {
        return true;
    }
    int seen = users;
    while (!is_user && (seen & FULL) == 0) {
        is_user = atomic_compare_exchange_weak(&users, &seen, seen + 1);
    }
    return is_user;
}

void
tsi_codegen_release(void)
{
    if (!is_user) {
        return;
    }
    is_user = false;
    if (atomic_fetch_sub(&users, 1) == FULL + 1) {
        for (int i = 0; i < SLOTS; i++) {
            tsi_routine_free(atomic_exchange(&routines[i], NULL));
        }
        routine_count = 0;
        routine_bytes = 0;
        users = 0;
    }
}

static size_t
hash_formula(const struct tsi_formula *formula)
{
    static_assert(sizeof *formula->terms == sizeof(uint64_t), "a term is hashed as one word");
    uint64_t hash = 0;
    for (int i = 0; i < formula->count; i++) {
        uint64_t word;
        memcpy(&word, &formula->terms[i], sizeof word);
        hash = tsi_hash_add(hash, word);
    }
    return tsi_hash_add(hash, (uint64_t)formula->columns) % SLOTS;
}

// Advances `*slot` to the formula's routine and returns that, or to an empty slot and returns NULL.
static const struct tsi_routine *
probe(const struct tsi_formula *formula, size_t *slot)
{
    const size_t bytes = (size_t)formula->count * sizeof *formula->terms;
    for (;; *slot = (*slot + 1) % SLOTS) {
        const struct tsi_routine *const routine = routines[*slot];
        if (routine == NULL || (routine->formula.count == formula->count &&
                                routine->formula.columns == formula->columns &&
                                memcmp(routine->formula.terms, formula->terms, bytes) == 0)) {
            return routine;
        }
    }
}

// Counts the work, and returns whether there has been enough to compile the formula.
static bool
add_work(const struct tsi_formula *formula, size_t hash, int64_t elements)
{
    const uint64_t terms = (uint64_t)formula->count;
    const uint64_t work = (uint64_t)elements * terms;
    if (atomic_fetch_add(&work_done[hash], work) + work <
        WORK_PER_ROUTINE + WORK_PER_TERM * terms) {
        return false;
    }
    work_done[hash] = 0;
    return true;
}

static const struct tsi_routine *
compile(const struct tsi_formula *formula, size_t slot)
{
    bool is_forbidden = false;
    if (routine_bytes >= TSI_CODEGEN_BYTES_MAX ||
        atomic_fetch_add(&routine_count, 1) >= TSI_CODEGEN_ROUTINES_MAX) {
        atomic_fetch_or(&users, FULL);
        return NULL;
    }
    const int vector_bytes =
        strcmp(tsi_kernel()->isa, "avx512") == 0 ? TSI_X86_AVX512 : TSI_X86_AVX2;
    struct tsi_routine *const made = tsi_routine_new(formula, vector_bytes, &is_forbidden);
    const struct tsi_routine *found = NULL;
    if (is_forbidden) {
        mode = TSI_CODEGEN_OFF;
    }
    while (made != NULL && found == NULL) {
        struct tsi_routine *empty = NULL;
        if (atomic_compare_exchange_strong(&routines[slot], &empty, made)) {
            atomic_fetch_add(&routine_bytes, made->mapped_bytes);
            return made;
        }
        found = probe(formula, &slot);
    }
    atomic_fetch_sub(&routine_count, 1);
    tsi_routine_free(made);
    return found;
}

const struct tsi_routine *
tsi_codegen_find(const struct tsi_formula *formula, int64_t elements)
{
    if (!tsi_codegen_is_wanted(elements)) {
        return NULL;
    }
    const bool is_forced = mode == TSI_CODEGEN_ALWAYS;
    if (!(is_forced || tsi_formula_is_profitable(formula)) || !become_user()) {
        return NULL;
    }
    const size_t hash = hash_formula(formula);
    size_t slot = hash;
    const struct tsi_routine *routine = probe(formula, &slot);
    if (routine == NULL && (is_forced || add_work(formula, hash, elements))) {
        routine = compile(formula, slot);
    }
    return routine != NULL && routine->code != NULL ? routine : NULL;
}
