// SPDX-License-Identifier: Apache-2.0
//
// Plans of transforms. A plan follows from the length alone, and is made anew in the workspace of
// each call. The same code, run without memory, counts the bytes that this takes.

#include "engine/kernel/fft.h"

#include <string.h>

#include "engine/base/check.h"
#include "engine/base/number.h"
#include "engine/kernel/chosen.h"
#include "engine/kernel/fft_plan.h"

enum { ALIGNMENT = 64, GROUP_BYTES = 128 };

struct room {
    char *base; // NULL while bytes are counted
    size_t used;
    tess_dtype part;
};

static void *
take_bytes(struct room *room, size_t bytes)
{
    void *piece = room->base != NULL ? room->base + room->used : NULL;
    room->used += (bytes + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    return piece;
}

static size_t
pair_bytes(const struct room *room)
{
    return room->part == TESS_F32 ? 2 * sizeof(float) : 2 * sizeof(double);
}

static void *
take_pairs(struct room *room, int64_t count)
{
    return take_bytes(room, (size_t)count * pair_bytes(room));
}

static void
put(const struct room *room, void *table, int64_t at, struct tsi_fft_root value)
{
    if (room->part == TESS_F32) {
        ((float *)table)[2 * at] = (float)value.real;
        ((float *)table)[2 * at + 1] = (float)value.imaginary;
    } else {
        ((double *)table)[2 * at] = value.real;
        ((double *)table)[2 * at + 1] = value.imaginary;
    }
}

// The first `count` roots of order `order`.
static void *
make_roots(struct room *room, int64_t count, int64_t order)
{
    void *table = take_pairs(room, count);
    for (int64_t k = 0; table != NULL && k < count; k++) {
        put(room, table, k, tsi_fft_root(k, order));
    }
    return table;
}

// A matrix of the roots number j·step·k, for j below `rows` and k from `first` below `end`.
static void *
make_twiddles(struct room *room, int64_t rows, int64_t step, int64_t first, int64_t end,
              int64_t order)
{
    void *table = take_pairs(room, rows * (end - first));
    int64_t at = 0;
    for (int64_t j = 0; table != NULL && j < rows; j++) {
        for (int64_t k = first; k < end; k++) {
            put(room, table, at++, tsi_fft_root(j * step * k, order));
        }
    }
    return table;
}

// The radix of the first pass over `length`, or 0 if it has none. Eights come last, where there are
// no twiddles, and no two is left alone that could be in a four.
static int
choose_radix(int64_t length)
{
    const int twos = __builtin_ctzll((uint64_t)length);
    if (length >> twos == 1) {
        return twos == 1 ? 2 : twos % 3 == 0 ? 8 : 4;
    }
    for (int radix = 3; radix <= TSI_FFT_RADIX_MAX; radix += 2) {
        if (length % radix == 0) {
            return radix;
        }
    }
    return 0;
}

static bool
has_small_factors(int64_t length)
{
    while (length > 1) {
        const int radix = choose_radix(length);
        if (radix == 0) {
            return false;
        }
        length /= radix;
    }
    return true;
}

// Lines that go through a buffer together, so that short ones fill the lanes.
static int64_t
choose_group(const struct room *room, int64_t length)
{
    return length <= TSI_FFT_SHORT_MAX ? GROUP_BYTES / (int64_t)pair_bytes(room) : 1;
}

static void
plan_short(struct room *room, struct tsi_fft_plan *plan)
{
    plan->way = TSI_FFT_SHORT;
    plan->buffer = take_bytes(room, (size_t)(plan->length + TSI_FFT_GAP) * TSI_FFT_ACROSS_BYTES);
    uint16_t *places = take_bytes(room, (size_t)plan->length * sizeof(*places));
    if (places != NULL) {
        places[0] = 0;
    }
    for (int64_t left = plan->length, done = 1; left > 1;) {
        struct tsi_fft_pass *pass = &plan->pass[plan->pass_count++];
        pass->radix = choose_radix(left);
        TSI_CHECK(pass->radix > 0);
        const int64_t span = left / pass->radix;
        pass->roots = make_roots(room, pass->radix, pass->radix);
        pass->twiddles = make_twiddles(room, span, 1, 1, pass->radix, left);
        for (int64_t k = done; places != NULL && k < done * pass->radix; k++) {
            places[k] = (uint16_t)(places[k - done] + span);
        }
        done *= pass->radix;
        left = span;
    }
    plan->places = places;
}

static struct tsi_fft_plan *make_plan(struct room *room, int64_t length);

static void
plan_split(struct room *room, struct tsi_fft_plan *plan)
{
    const int64_t height = tsi_fft_middle_factor(plan->length);
    const int64_t width = plan->length / height;
    plan->way = TSI_FFT_SPLIT;
    plan->buffer = take_pairs(room, width * (height + 2 * TSI_FFT_GAP));
    plan->columns = make_plan(room, height);
    plan->rows = width == height ? plan->columns : make_plan(room, width);
    plan->fine = make_twiddles(room, TSI_FFT_KIN, 1, 0, height, plan->length);
    plan->coarse =
        make_twiddles(room, (width - 1) / TSI_FFT_KIN + 1, TSI_FFT_KIN, 0, height, plan->length);
}

static void
plan_chirp(struct room *room, struct tsi_fft_plan *plan)
{
    const int64_t n = plan->length;
    // Passes of eight are the cheapest, so there is one at least.
    const int64_t longer = 8 * tsi_fft_fast_length((n + 3) / 4);
    plan->way = TSI_FFT_CHIRP;
    plan->group = choose_group(room, longer);
    plan->buffer = take_pairs(room, plan->group * longer);
    plan->longer = make_plan(room, longer);
    plan->chirp = take_pairs(room, n);
    plan->filter = take_pairs(room, longer);
    if (plan->chirp == NULL || plan->filter == NULL) {
        return;
    }
    memset(plan->filter, 0, (size_t)longer * pair_bytes(room));
    for (int64_t k = 0; k < n; k++) {
        struct tsi_fft_root root = tsi_fft_root(tsi_fft_product_modulo(k, k, 2 * n), 2 * n);
        put(room, plan->chirp, k, root);
        root.imaginary = -root.imaginary;
        put(room, plan->filter, k, root);
        put(room, plan->filter, k > 0 ? longer - k : 0, root);
    }
}

static struct tsi_fft_plan *
make_plan(struct room *room, int64_t length)
{
    struct tsi_fft_plan plan = {.length = length};
    if (!has_small_factors(length)) {
        plan_chirp(room, &plan);
    } else if (length <= TSI_FFT_SHORT_MAX) {
        plan_short(room, &plan);
    } else {
        plan_split(room, &plan);
    }
    struct tsi_fft_plan *kept = take_bytes(room, sizeof(plan));
    if (kept != NULL) {
        *kept = plan;
    }
    return kept;
}

static struct tsi_fft_work
make_work(struct room *room, const struct tsi_fft *fft, int64_t inner)
{
    const bool is_halved = fft->is_real && fft->length % 2 == 0;
    const int64_t length = is_halved ? fft->length / 2 : fft->length;
    struct tsi_fft_work work = {.fft = *fft, .inner = inner, .plan = make_plan(room, length)};
    // Long lines are transformed one by one, so neighbours are first copied apart together.
    const bool is_across = length > TSI_FFT_SHORT_MAX && inner > 1;
    if (fft->is_real || is_across) {
        work.group = is_across ? tsi_number_smaller(inner, choose_group(room, 1))
                               : choose_group(room, length);
        work.buffer = take_pairs(room, work.group * (length + 1));
        work.roots = make_roots(room, is_halved ? length / 2 + 1 : 0, fft->length);
    }
    return work;
}

size_t
tsi_fft_workspace_bytes(const struct tsi_fft *fft, int64_t inner)
{
    struct room room = {.part = fft->part};
    (void)make_work(&room, fft, inner);
    return room.used;
}

void
tsi_fft_prepare(struct tsi_fft_work *work, const struct tsi_fft *fft, int64_t inner,
                void *workspace)
{
    struct room room = {.base = workspace, .part = fft->part};
    *work = make_work(&room, fft, inner);
}

void
tsi_fft_run(const struct tsi_fft_work *work, int64_t first, int64_t end, const void *in, void *out)
{
    tsi_fft_loops *loops =
        work->fft.part == TESS_F32 ? TSI_CHOSEN(tsi_isa_fft_f32) : TSI_CHOSEN(tsi_isa_fft_f64);
    loops(work, first, end, in, out);
}
