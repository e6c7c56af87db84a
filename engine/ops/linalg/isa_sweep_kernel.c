// SPDX-License-Identifier: Apache-2.0
//
// Both sweeps take the products of a group of columns with one vector while they add multiples of a
// group to another. The second group is the same or the previous one, so it is still in the cache.
// Sums are kept in 64 bytes of lanes on every instruction set. Lanes are counted from the end of a
// column, whose alignment is the same in every step.

#include <string.h>

#include "engine/kernel/isa.h"
#include "engine/ops/linalg/condense_kernel.h"

enum { GROUP = 8, LINE_BYTES = 64, PARTS = LINE_BYTES / TSI_VECTOR_BYTES, AHEAD_BYTES = 512 };

// HELD columns are processed at once, because their sums and weights fit in the registers.
// Multiples of SUMMED columns are summed before they are added to a vector, so the bits do not
// depend on HELD.
enum { SUMMED = 4, HELD = PARTS == 1 ? GROUP : SUMMED };

// The first column of the group that a sweep visits at this turn.
static int64_t
group_at(const struct tsi_sweep *sweep, int64_t turn)
{
    return GROUP * (sweep->is_backward ? (sweep->columns - 1) / GROUP - turn : turn);
}

// NOLINTBEGIN(bugprone-macro-parentheses): the argument is a type.

#define ADD_TERMS(sum, terms)                                                                      \
    for (int k = 0; k < HELD; k += SUMMED) {                                                       \
        (sum) += (terms[k] + terms[k + 1]) + (terms[k + 2] + terms[k + 3]);                        \
    }

// Over the rows from `first` to `end`: dots[c] += read[c]·v, and w += Σ added[c]·weights[c].
#define PASS(T)                                                                                    \
    typedef T lanes_##T                                                                            \
        __attribute__((vector_size(TSI_VECTOR_BYTES), aligned(sizeof(T)), may_alias));             \
    static inline __attribute__((always_inline)) void pass_held_##T(                               \
        int64_t first, int64_t end, const T *const *read, const T *v, T *dots,                     \
        const T *const *added, const T *weights, T *restrict w)                                    \
    {                                                                                              \
        enum { LINE = LINE_BYTES / sizeof(T), WIDTH = LINE / PARTS };                              \
        lanes_##T sums[HELD][PARTS] = {0};                                                         \
        const T *from[2][HELD]; /* copies, which the stores cannot change */                       \
        T weight[HELD];                                                                            \
        for (int c = 0; c < HELD; c++) {                                                           \
            from[0][c] = read[c];                                                                  \
            from[1][c] = added[c];                                                                 \
            weight[c] = weights[c];                                                                \
        }                                                                                          \
        const int64_t whole = first + (end - first) % LINE;                                        \
        for (int64_t i = whole; i < end; i += LINE) {                                              \
            TSI_UNROLL                                                                             \
            for (int p = 0; p < PARTS; p++) {                                                      \
                const int64_t at = i + p * WIDTH;                                                  \
                lanes_##T terms[HELD];                                                             \
                TSI_UNROLL                                                                         \
                for (int c = 0; c < HELD; c++) {                                                   \
                    if (p == 0) { /* NOLINTNEXTLINE */                                             \
                        __builtin_prefetch(                                                        \
                            (const void *)((uintptr_t)(from[0][c] + i) + AHEAD_BYTES));            \
                    }                                                                              \
                    sums[c][p] +=                                                                  \
                        *(const lanes_##T *)(from[0][c] + at) * *(const lanes_##T *)(v + at);      \
                    terms[c] = *(const lanes_##T *)(from[1][c] + at) * weight[c];                  \
                }                                                                                  \
                ADD_TERMS(*(lanes_##T *)(w + at), terms)                                           \
            }                                                                                      \
        }                                                                                          \
        TSI_UNROLL                                                                                 \
        for (int c = 0; c < HELD; c++) {                                                           \
            T lane[LINE];                                                                          \
            memcpy(lane, sums[c], sizeof(lane));                                                   \
            for (int l = 0; l < LINE; l += 4) {                                                    \
                dots[c] += (lane[l] + lane[l + 1]) + (lane[l + 2] + lane[l + 3]);                  \
            }                                                                                      \
        }                                                                                          \
        for (int64_t i = first; i < whole; i++) {                                                  \
            T terms[HELD];                                                                         \
            for (int c = 0; c < HELD; c++) {                                                       \
                dots[c] += read[c][i] * v[i];                                                      \
                terms[c] = added[c][i] * weights[c];                                               \
            }                                                                                      \
            ADD_TERMS(w[i], terms)                                                                 \
        }                                                                                          \
    }                                                                                              \
    static inline __attribute__((always_inline)) void pass_##T(                                    \
        int64_t first, int64_t end, const T *const *read, const T *v, T *dots,                     \
        const T *const *added, const T *weights, T *restrict w)                                    \
    {                                                                                              \
        for (int c = 0; c < GROUP; c += HELD) {                                                    \
            pass_held_##T(first, end, read + c, v, dots + c, added + c, weights + c, w);           \
        }                                                                                          \
    }

#define SYMMETRIC(T)                                                                               \
    static void symmetric_##T(const struct tsi_sweep *sweep)                                       \
    {                                                                                              \
        const T *v = sweep->v;                                                                     \
        T *w = sweep->w;                                                                           \
        for (int64_t turn = 0; turn * GROUP < sweep->columns; turn++) {                            \
            const int64_t j = group_at(sweep, turn);                                               \
            const int64_t count = sweep->columns - j < GROUP ? sweep->columns - j : GROUP;         \
            const T *columns[GROUP];                                                               \
            T dots[GROUP] = {0};                                                                   \
            for (int64_t c = 0; c < count; c++) {                                                  \
                columns[c] = (const T *)sweep->a + (j + c) * sweep->step;                          \
                dots[c] += columns[c][j + c] * v[j + c];                                           \
                for (int64_t r = c + 1; r < count; r++) {                                          \
                    dots[c] += columns[c][j + r] * v[j + r];                                       \
                    dots[r] += columns[c][j + r] * v[j + c];                                       \
                }                                                                                  \
            }                                                                                      \
            if (count == GROUP) {                                                                  \
                pass_##T(j + GROUP, sweep->rows, columns, v, dots, columns, v + j, w);             \
            }                                                                                      \
            for (int64_t c = 0; c < count; c++) {                                                  \
                w[j + c] += dots[c];                                                               \
            }                                                                                      \
        }                                                                                          \
    }

// A group that is not full repeats its first column with a weight of 0. One more turn adds the last
// group.
#define GENERAL(T)                                                                                 \
    static void general_##T(const struct tsi_sweep *sweep)                                         \
    {                                                                                              \
        const int64_t turns = (sweep->columns - 1) / GROUP + 1;                                    \
        const T *read[GROUP];                                                                      \
        const T *added[GROUP];                                                                     \
        T weights[GROUP] = {0};                                                                    \
        T *y = sweep->y;                                                                           \
        T *u = sweep->u;                                                                           \
        for (int64_t turn = 0; turn <= turns; turn++) {                                            \
            const int64_t j = group_at(sweep, turn < turns ? turn : turns - 1);                    \
            T dots[GROUP] = {0};                                                                   \
            for (int64_t c = 0; c < GROUP; c++) {                                                  \
                const int64_t own = j + c < sweep->columns ? j + c : j;                            \
                const T *column = (const T *)sweep->a + own * sweep->step;                         \
                added[c] = turn > 0 ? read[c] : column;                                            \
                read[c] = column;                                                                  \
            }                                                                                      \
            pass_##T(0, sweep->rows, read, sweep->v, dots, added, weights, sweep->w);              \
            memset(weights, 0, sizeof(weights));                                                   \
            for (int64_t c = 0; turn < turns && c < GROUP && j + c < sweep->columns; c++) {        \
                y[j + c] = (T)sweep->scalar * (y[j + c] + dots[c]);                                \
                weights[c] = u[j + c] += read[c][0] - y[j + c];                                    \
            }                                                                                      \
        }                                                                                          \
    }

// NOLINTEND(bugprone-macro-parentheses)

PASS(float)
PASS(double)
SYMMETRIC(float)
SYMMETRIC(double)
GENERAL(float)
GENERAL(double)

void
TSI_ISA_NAME(tsi_isa_sweep)(const struct tsi_sweep *sweep)
{
    if (sweep->y == NULL) {
        (sweep->dtype == TESS_F32 ? symmetric_float : symmetric_double)(sweep);
    } else {
        (sweep->dtype == TESS_F32 ? general_float : general_double)(sweep);
    }
}
