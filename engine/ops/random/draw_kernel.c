// SPDX-License-Identifier: Apache-2.0
//
// Boxes of random variates. A box is gone through in spans whose indices in the whole array are
// evenly spaced, since an element follows from that index alone.

#include <math.h>
#include <string.h>

#include "engine/base/number.h"
#include "engine/function/parts.h"
#include "engine/kernel/philox.h"
#include "engine/ops/random/distribution_kernel.h"
#include "engine/ops/random/sampler_kernel.h"

enum { VARIATE_NS = 30 };

struct span {
    int64_t place; // of its first element in the box
    int count;
    struct tsi_kernel_index index;
};

// Goes on from a span, at first all zero, to the next one of the first `ndim` axes; false at the
// end.
static bool
next_span(const tess_box *box, int ndim, struct span *span)
{
    uint64_t first = 0;
    uint64_t stride = 1;
    uint64_t step = 1;
    int64_t length = 1; // of the lines whose elements are `stride` apart
    bool is_even = true;
    span->place += span->count;
    int64_t rest = span->place;
    if (box->count == 0) {
        return false;
    }
    for (int a = ndim - 1; a >= 0; a--) {
        stride = length == 1 ? step : stride;
        is_even = is_even && step == stride * (uint64_t)length;
        length *= is_even ? box->size[a] : 1;
        first += ((uint64_t)box->start[a] + (uint64_t)(rest % box->size[a])) * step;
        rest /= box->size[a];
        step *= (uint64_t)box->shape[a];
    }
    const int64_t left = length - span->place % length;
    span->count = left < TSI_SUPPLY_SPAN ? (int)left : TSI_SUPPLY_SPAN;
    span->index = (struct tsi_kernel_index){(int64_t)first, (int64_t)stride};
    return rest == 0;
}

struct tsi_resources
tsi_resources_draw(const tess_task *task)
{
    return (struct tsi_resources){.workspace_bytes =
                                      tsi_parts_workspace_bytes(task, sizeof(struct tsi_supply)),
                                  .cost_ns = (uint64_t)task->results->count * VARIATE_NS};
}

struct tsi_resources
tsi_resources_draw_permuted(const tess_task *task)
{
    return (struct tsi_resources){.cost_ns = tsi_resources_draw(task).cost_ns};
}

static bool
has_seed_input(const tess_task *task)
{
    const tess_box *last = task->input_count > 0 ? &task->inputs[task->input_count - 1] : NULL;
    return last != NULL && last->dtype == TESS_U64 && last->count == 1;
}

static uint64_t
seed_of(const tess_task *task)
{
    return has_seed_input(task) ? *(const uint64_t *)task->inputs[task->input_count - 1].data
                                : (uint64_t)TSI_PARAMETERS(draw, task)->seed;
}

static struct tsi_supply *
take_supply(tess_task *task)
{
    const tsi_draw_parameters *draw = TSI_PARAMETERS(draw, task);
    struct tsi_supply *supply = task->take(task, sizeof *supply);
    if (supply != NULL) {
        tsi_supply_init(supply, seed_of(task), (uint32_t)draw->stream);
    }
    return supply;
}

// The parameters of the distribution are `values`. Each NaN among them stands for the next input.
struct parameters {
    double now[TSI_DISTRIBUTION_PARAMETERS_MAX];
    const double *all[TSI_DISTRIBUTION_PARAMETERS_MAX];
};

static bool
find_parameters(const tess_task *task, struct parameters *parameters)
{
    const tsi_draw_parameters *draw = TSI_PARAMETERS(draw, task);
    int used = 0;
    if (draw->count < TSI_DISTRIBUTION_PARAMETERS_MAX) {
        return false;
    }
    for (int i = 0; i < TSI_DISTRIBUTION_PARAMETERS_MAX; i++) {
        parameters->now[i] = draw->values[i];
        parameters->all[i] = NULL;
        if (isnan(parameters->now[i]) && used < task->input_count) {
            const tess_box *input = &task->inputs[used++];
            if (input->dtype != TESS_F64 || input->count != task->results->count) {
                return false;
            }
            parameters->all[i] = input->data;
        }
    }
    return true;
}

static void
read_parameters(int64_t place, struct parameters *parameters)
{
    for (int i = 0; i < TSI_DISTRIBUTION_PARAMETERS_MAX; i++) {
        if (parameters->all[i] != NULL) {
            parameters->now[i] = parameters->all[i][place];
        }
    }
}

// An item is an element. The parameters have been checked.
static void
draw_parts(const void *context, struct tsi_part *part)
{
    const tess_task *task = context;
    const tess_box *out = task->results;
    const tsi_draw_parameters *draw = TSI_PARAMETERS(draw, task);
    const struct tsi_distribution_row *row = &tsi_distribution_rows[draw->distribution];
    struct tsi_supply *supply = part->workspace;
    struct parameters parameters = {0};
    (void)find_parameters(task, &parameters);
    tsi_supply_init(supply, seed_of(task), (uint32_t)draw->stream);
    do {
        struct span span = {.place = part->first};
        while (next_span(out, out->ndim, &span) && span.place < part->end) {
            double made[TSI_SUPPLY_SPAN];
            span.count = (int)tsi_number_smaller(span.count, part->end - span.place);
            tsi_supply_span(supply, span.index, span.count);
            for (int i = 0; i < span.count; i++) {
                if (task->input_count > 0) {
                    read_parameters(span.place + i, &parameters);
                }
                tsi_supply_turn(supply, i);
                made[i] =
                    row->sample != NULL ? row->sample(supply, parameters.now) : parameters.now[0];
            }
            tsi_kernel()->cast[TESS_F64][out->dtype](span.count, (int64_t *)out->data + span.place,
                                                     made);
        }
    } while (tsi_parts_next(part));
}

// Of a distribution that is a formula it checks the parameters, and gives the first of them.
tess_status
tsi_function_draw(tess_task *task)
{
    const tess_box *out = task->results;
    const int64_t distribution = TSI_PARAMETERS(draw, task)->distribution;
    struct parameters parameters;
    if (distribution < 0 || distribution >= TSI_DISTRIBUTION_COUNT ||
        (out->dtype != TESS_F64 && out->dtype != TESS_I64) || !find_parameters(task, &parameters)) {
        return tsi_function_refuse(task);
    }
    for (int64_t i = 0; i < out->count && (i == 0 || task->input_count > has_seed_input(task));
         i++) {
        struct tsi_error error;
        read_parameters(i, &parameters);
        if (tsi_distribution_check(&tsi_distribution_rows[distribution], parameters.now, &error) !=
            TESS_OK) {
            return task->fail(task, TESS_EINVAL, "%s", error.text);
        }
    }
    return tsi_parts_run(task,
                         (struct tsi_parts){out->count, VARIATE_NS, sizeof(struct tsi_supply)},
                         draw_parts, task);
}

// Vectors lie along the last axis, and have the index that the other axes give them.
tess_status
tsi_function_draw_vectors(tess_task *task)
{
    const tess_box *in = task->inputs;
    const tess_box *out = task->results;
    const int64_t distribution = TSI_PARAMETERS(draw, task)->distribution;
    const double total = (double)TSI_PARAMETERS(draw, task)->total;
    if (distribution < 0 || distribution > TSI_DISTRIBUTION_COLOURS || in->dtype != TESS_F64 ||
        out->ndim == 0 || out->size[out->ndim - 1] != in->count ||
        out->dtype != (distribution == TSI_DISTRIBUTION_DIRICHLET ? TESS_F64 : TESS_I64)) {
        return tsi_function_refuse(task);
    }
    struct tsi_error error;
    if (tsi_distribution_check_vector((enum tsi_distribution_vector)distribution, total, in->data,
                                      in->count, &error) != TESS_OK) {
        return task->fail(task, TESS_EINVAL, "%s", error.text);
    }
    struct tsi_supply *supply = take_supply(task);
    if (supply == NULL) {
        return TESS_ENOMEM;
    }
    for (struct span span = {0}; next_span(out, out->ndim - 1, &span);) {
        if (task->is_cancelled(task)) {
            return TESS_ECANCELLED;
        }
        tsi_supply_span(supply, span.index, span.count);
        for (int i = 0; i < span.count; i++) {
            void *vector = (int64_t *)out->data + (span.place + i) * in->count;
            tsi_supply_turn(supply, i);
            if (distribution == TSI_DISTRIBUTION_DIRICHLET) {
                tsi_sampler_dirichlet(supply, in->data, in->count, vector);
            } else if (distribution == TSI_DISTRIBUTION_MULTINOMIAL) {
                tsi_sampler_multinomial(supply, total, in->data, in->count, vector);
            } else {
                tsi_sampler_colours(supply, total, in->data, in->count, vector);
            }
        }
    }
    return TESS_OK;
}

enum { CIPHER_ROUNDS = 6, CIPHER_BITS_MIN = 5 };

// A permutation of the cells of a table of `rows` by 2^bits, which is nearly square and not tiny.
// Each round turns every row, and then every column, by an amount of its own.
struct cipher {
    int bits;
    uint64_t rows;
    uint64_t keys[CIPHER_ROUNDS][2];
};

static struct cipher
make_cipher(uint64_t seed, uint32_t stream, uint64_t length)
{
    struct cipher cipher = {.bits = CIPHER_BITS_MIN};
    while (length >> cipher.bits >> cipher.bits > 0) {
        cipher.bits++;
    }
    cipher.rows = (length >> cipher.bits) + (1 << CIPHER_BITS_MIN);
    for (uint32_t round = 0; round < CIPHER_ROUNDS; round++) {
        uint32_t words[4];
        tsi_philox4x32((uint32_t[]){round, 0, stream, 0},
                       (uint32_t[]){(uint32_t)seed, (uint32_t)(seed >> 32)}, words);
        memcpy(cipher.keys[round], words, sizeof words);
    }
    return cipher;
}

// 32 bits that depend on all of `x`, by the multipliers of SplitMix64.
static uint64_t
scramble(uint64_t x)
{
    x *= UINT64_C(0xBF58476D1CE4E5B9);
    return (x ^ x >> 29) * UINT64_C(0x94D049BB133111EB) >> 32;
}

static void
encipher(const struct cipher *cipher, int count, uint64_t *restrict cells)
{
    const uint64_t mask = (UINT64_C(1) << cipher->bits) - 1;
    for (int round = 0; round < CIPHER_ROUNDS; round++) {
        for (int i = 0; i < count; i++) {
            uint64_t row = cells[i] >> cipher->bits;
            const uint64_t column = (cells[i] + scramble(row ^ cipher->keys[round][0])) & mask;
            row += scramble(column ^ cipher->keys[round][1]) * cipher->rows >> 32;
            cells[i] = (row < cipher->rows ? row : row - cipher->rows) << cipher->bits | column;
        }
    }
}

// A cell beyond the length is enciphered again; its cycle comes back to where it began at last.
tess_status
tsi_function_draw_permuted(tess_task *task)
{
    const tess_box *out = task->results;
    const tsi_draw_parameters *draw = TSI_PARAMETERS(draw, task);
    const uint64_t length = (uint64_t)draw->total;
    if (out->dtype != TESS_I64 || length > INT64_MAX) {
        return tsi_function_refuse(task);
    }
    const struct cipher cipher = make_cipher(seed_of(task), (uint32_t)draw->stream, length);
    for (struct span span = {0}; next_span(out, out->ndim, &span);) {
        uint64_t *cells = (uint64_t *)out->data + span.place;
        for (int i = 0; i < span.count; i++) {
            cells[i] = (uint64_t)span.index.first + (uint64_t)i * (uint64_t)span.index.stride;
            if (cells[i] >= length) {
                return tsi_function_refuse(task);
            }
        }
        encipher(&cipher, span.count, cells);
        for (int i = 0; i < span.count; i++) {
            while (cells[i] >= length) {
                encipher(&cipher, 1, &cells[i]);
            }
        }
    }
    return TESS_OK;
}
