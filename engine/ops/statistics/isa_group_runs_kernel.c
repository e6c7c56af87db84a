// SPDX-License-Identifier: Apache-2.0
//
// The elements of a span are first converted to words, so one loop serves all dtypes. Floats are
// added in LANES partial sums on every instruction set, which therefore all give the same bits.
// Products keep the order of the elements, because another order could overflow.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/kernel/isa.h"
#include "engine/ops/statistics/group_runs_kernel.h"

enum { LANES = 8, VECTORS = LANES / TSI_VECTOR_F64 };

enum term { VALUES, DISTANCES, SQUARES };

#define INLINE static inline __attribute__((always_inline))

struct total {
    double sum;
    double count;
};

struct lanes {
    tsi_vector_f64 sums[VECTORS];
    tsi_vector_i64 counts;
};

// Adds the first `count` of LANES values. All of them must be readable.
INLINE void
add_lanes(struct lanes *lanes, const double *values, int64_t count, bool skips_nan, enum term term,
          double centre)
{
    static const int64_t masks[2 * LANES] = {-1, -1, -1, -1, -1, -1, -1, -1};
    TSI_UNROLL
    for (int64_t v = 0; v < VECTORS; v++) {
        tsi_vector_f64 value;
        tsi_vector_i64 is_kept;
        memcpy(&value, values + v * TSI_VECTOR_F64, sizeof value);
        memcpy(&is_kept, masks + LANES - count + v * TSI_VECTOR_F64, sizeof is_kept);
        is_kept &= (value == value) | ((tsi_vector_i64){0} - !skips_nan);
        value = term == VALUES ? value : value - centre;
        value = term == SQUARES ? value * value : value;
        lanes->sums[v] += (tsi_vector_f64)(is_kept & (tsi_vector_i64)value);
        lanes->counts -= is_kept;
    }
}

INLINE struct total
add_terms(const double *values, int64_t length, bool skips_nan, enum term term, double centre)
{
    struct lanes lanes = {0};
    int64_t i = 0;
    for (; i + LANES < length; i += LANES) {
        add_lanes(&lanes, values + i, LANES, skips_nan, term, centre);
    }
    add_lanes(&lanes, values + i, length - i, skips_nan, term, centre);
    double sums[LANES];
    int64_t count = 0;
    TSI_UNROLL
    for (int lane = 0; lane < LANES; lane++) {
        sums[lane] = lanes.sums[lane / TSI_VECTOR_F64][lane % TSI_VECTOR_F64];
    }
    TSI_UNROLL
    for (int lane = 0; lane < TSI_VECTOR_F64; lane++) {
        count += lanes.counts[lane];
    }
    const double even = (sums[0] + sums[4]) + (sums[2] + sums[6]);
    const double odd = (sums[1] + sums[5]) + (sums[3] + sums[7]);
    return (struct total){even + odd, (double)count};
}

// The mean is found relative to the first value, so that equal values have a variance of exactly 0.
static void
add_moments(const double *values, int64_t length, bool skips_nan, struct states state)
{
    int64_t first = 0;
    while (first + 1 < length && values[first] != values[first]) {
        first++;
    }
    const struct total distances = add_terms(values, length, skips_nan, DISTANCES, values[first]);
    if (distances.count == 0) {
        return;
    }
    const double mean = values[first] + distances.sum / distances.count;
    const struct total squares = add_terms(values, length, skips_nan, SQUARES, mean);
    union tsi_group_word run[] = {{.real = mean}, {.real = distances.count}, {.real = squares.sum}};
    merge_moments(state, (struct states){run, 1});
}

static double
multiply_reals(double product, const double *values, int64_t length, bool skips_nan)
{
    for (int64_t i = 0; i < length; i++) {
        product *= skips_nan && values[i] != values[i] ? 1 : values[i];
    }
    return product;
}

static void
merge_reals(const struct tsi_group_rule *rule, const struct tsi_group_runs *runs, const tess_box *x,
            int64_t at, struct states states)
{
    alignas(TSI_VECTOR_BYTES) double span[TSI_GROUP_SPAN + LANES];
    tsi_ordinal_read_as(x, at, runs->length, TESS_F64, span);
    memset(span + runs->length, 0, LANES * sizeof *span);
    for (const struct tsi_group_run *run = runs->run; run < runs->run + runs->count; run++) {
        const double *values = span + run->start;
        union tsi_group_word *state = states.first + run->slot;
        if (rule->merge == TSI_GROUP_MOMENTS) {
            add_moments(values, run->length, rule->skips_nan, states_at(states, run->slot));
        } else if (rule->merge == TSI_GROUP_MULTIPLY_REAL) {
            state->real = multiply_reals(state->real, values, run->length, rule->skips_nan);
        } else {
            const struct total total = add_terms(values, run->length, rule->skips_nan, VALUES, 0);
            state->real += total.sum;
            if (rule->merge == TSI_GROUP_ADD_COUNTED) {
                state[states.step].real += total.count;
            }
        }
    }
}

static void
merge_integers(const struct tsi_group_rule *rule, const struct tsi_group_runs *runs,
               const tess_box *x, int64_t at, struct states states)
{
    alignas(TSI_VECTOR_BYTES) uint64_t span[TSI_GROUP_SPAN];
    tsi_ordinal_read_as(x, at, runs->length, TESS_I64, span);
    for (const struct tsi_group_run *run = runs->run; run < runs->run + runs->count; run++) {
        uint64_t total = states.first[run->slot].whole;
        if (rule->merge == TSI_GROUP_ADD_WHOLE) {
            for (int64_t i = 0; i < run->length; i++) {
                total += span[run->start + i];
            }
        } else {
            for (int64_t i = 0; i < run->length; i++) {
                total *= span[run->start + i];
            }
        }
        states.first[run->slot].whole = total;
    }
}

static void
merge_complex(const struct tsi_group_runs *runs, const double *pairs, struct states states)
{
    for (const struct tsi_group_run *run = runs->run; run < runs->run + runs->count; run++) {
        union tsi_group_word *state = states.first + run->slot;
        union tsi_group_word product[] = {state[0], state[states.step]};
        for (int64_t i = run->start; i < run->start + run->length; i++) {
            union tsi_group_word factor[] = {{.real = pairs[2 * i]}, {.real = pairs[2 * i + 1]}};
            merge_factors((struct states){product, 1}, (struct states){factor, 1});
        }
        state[0] = product[0];
        state[states.step] = product[1];
    }
}

// Returns the index of the first least key, or -1 if it cannot improve `state`, whose elements all
// come earlier.
static int64_t
find_least(const uint64_t *keys, int64_t length, struct states state)
{
    uint64_t least = UINT64_MAX;
    for (int64_t i = 0; i < length; i++) {
        least = keys[i] < least ? keys[i] : least;
    }
    if (least >= state.first->whole && state.first[state.step].whole != UINT64_MAX) {
        return -1;
    }
    int64_t i = 0;
    while (i + 1 < length && keys[i] != least) {
        i++;
    }
    return i;
}

// Returns the index of the first or last key that is not skipped, or -1.
static int64_t
find_end(const struct tsi_group_rule *rule, const uint64_t *keys, int64_t length)
{
    for (int64_t i = 0; i < length; i++) {
        const int64_t at = rule->statistic == TESS_STATISTIC_LAST ? length - 1 - i : i;
        if (!rule->skips_nan || keys[at] != UINT64_MAX) {
            return at;
        }
    }
    return -1;
}

static void
merge_selections(const struct tsi_group_rule *rule, const struct tsi_group_runs *runs,
                 const tess_box *x, int64_t at, struct states states)
{
    alignas(TSI_VECTOR_BYTES) uint64_t span[TSI_GROUP_SPAN];
    tsi_ordinal_read(x, at, runs->length, rule->key_flags, span, 1);
    if (tsi_dtype_kind(rule->dtype) == TSI_KIND_FLOAT) {
        const uint64_t nan = key_of_nan(rule);
        const uint64_t replacement = rule->skips_nan ? UINT64_MAX : 0;
        for (int64_t i = 0, length = runs->length; i < length; i++) {
            span[i] = span[i] == nan ? replacement : span[i];
        }
    }
    for (const struct tsi_group_run *run = runs->run; run < runs->run + runs->count; run++) {
        const struct states state = states_at(states, run->slot);
        const uint64_t *keys = span + run->start;
        const int64_t i = rule->key_plane == 0 ? find_least(keys, run->length, state)
                                               : find_end(rule, keys, run->length);
        if (i >= 0 && !(rule->skips_nan && keys[i] == UINT64_MAX)) {
            union tsi_group_word pair[2] = {0};
            pair[rule->key_plane].whole = keys[i];
            pair[1 - rule->key_plane].whole =
                place_of(rule, runs->labels, runs->start + run->start + i);
            merge_least(state, (struct states){pair, 1});
        }
    }
}

// Returns a bit for each of `count` labels, which is set if the next label differs.
INLINE uint64_t
find_changes(const uint64_t *labels, int64_t count)
{
    uint64_t bits = 0;
    for (uint64_t i = 0; i < (uint64_t)count; i++) {
        bits |= (uint64_t)(labels[i] != labels[i + 1]) << i;
    }
    return bits;
}

static bool
find_runs(struct tsi_group_runs *runs, int64_t start)
{
    enum { BITS = 64 };
    const uint64_t *labels = (const uint64_t *)runs->labels->data + start;
    const int64_t length = tsi_number_smaller(runs->labels->count - start, TSI_GROUP_SPAN);
    runs->start = start;
    runs->length = length;
    runs->count = 0;
    uint64_t ends[TSI_GROUP_SPAN / BITS] = {0}; // a bit for the last label of each run
    for (int64_t i = 0, count = 0; i < length; i += BITS) {
        const int64_t last = length - 1 - i;
        ends[i / BITS] = last >= BITS ? find_changes(labels + i, BITS)
                                      : find_changes(labels + i, last) | UINT64_C(1) << last;
        count += __builtin_popcountll(ends[i / BITS]);
        if (count > length / TSI_GROUP_RUN_MIN) {
            return false;
        }
    }
    for (int64_t i = 0, first = 0; i < length; i += BITS) {
        for (uint64_t bits = ends[i / BITS]; bits != 0; bits &= bits - 1) {
            const int64_t end = i + __builtin_ctzll(bits) + 1;
            const uint64_t slot = labels[first] - runs->first_group;
            if (slot < runs->groups) {
                runs->run[runs->count++] =
                    (struct tsi_group_run){first, end - first, (int64_t)slot};
            }
            first = end;
        }
    }
    return length > 0;
}

static void
merge_runs(const struct tsi_group_rule *rule, const struct tsi_group_runs *runs, const tess_box *x,
           int64_t at, struct states states)
{
    if (rule->merge == TSI_GROUP_LEAST) {
        merge_selections(rule, runs, x, at, states);
    } else if (rule->merge == TSI_GROUP_MULTIPLY_COMPLEX) {
        merge_complex(runs, (const double *)x->data + 2 * at, states);
    } else if (rule->merge <= TSI_GROUP_MULTIPLY_WHOLE) {
        merge_integers(rule, runs, x, at, states);
    } else {
        merge_reals(rule, runs, x, at, states);
    }
}

const struct tsi_group_runs_loops TSI_ISA_NAME(tsi_group_runs_loops) = {find_runs, merge_runs};
