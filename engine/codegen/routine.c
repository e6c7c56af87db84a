// SPDX-License-Identifier: Apache-2.0
//
// The first page of a routine holds its data and is never executable. The code follows it. Those
// pages change from writable to executable once, before any other thread can see them.

#include "engine/codegen/routine.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>

#include "engine/codegen/loop.h"

enum { PAGE_BYTES = 4096, CODE_BYTES_MAX = 128 << 10 };

static_assert(sizeof(struct tsi_routine) <= PAGE_BYTES, "the data of a routine fit in one page");
static_assert(TSI_X86_ARGUMENTS_MAX == TSI_FORMULA_TERMS_MAX + 1, "a fold has two arguments");

static void
emit(struct tsi_x86 *x86, int code, int argument)
{
    tsi_x86_emit(
        x86, &(struct tsi_x86_instruction){.code = (uint8_t)code, .b.number = (uint16_t)argument});
}

// Spans come first, since they gain most from the few registers that hold addresses.
static void
bind_arguments(struct tsi_x86 *x86, const struct tsi_formula *formula)
{
    for (int pass = 0; pass < 2; pass++) {
        int argument = 0;
        for (int i = 0; i < formula->count; i++) {
            const struct tsi_formula_term *const term = &formula->terms[i];
            const int count = term->kind == TSI_FORMULA_FOLD
                                  ? 2
                                  : term->kind < TSI_FORMULA_MAP || term->is_output;
            for (int k = 0; k < count; k++, argument++) {
                if (term->kind != TSI_FORMULA_CONSTANT &&
                    (term->kind == TSI_FORMULA_SCALAR) == (pass == 1)) {
                    emit(x86, TSI_X86_BIND, argument);
                }
            }
        }
    }
}

static bool
write_main_loop(struct tsi_x86 *x86, const struct tsi_body *body, struct tsi_routine *routine)
{
    const struct tsi_formula_term *const last = &routine->formula.terms[routine->formula.count - 1];
    if (last->kind != TSI_FORMULA_FOLD) {
        return tsi_loop_write(x86, body, tsi_loop_choose_vectors(body) * body->lanes);
    }
    routine->fold_lanes = last->op == TSI_OP_ADD && last->dtype == TESS_F64
                              ? TSI_ROUTINE_SUM_LANES
                              : TSI_LOOP_VECTORS_MAX * body->lanes;
    return tsi_loop_write_fold(x86, body, routine->fold_lanes);
}

// What is left of a row after its whole vectors.
static bool
write_rest(struct tsi_x86 *x86, const struct tsi_body *body)
{
    if (body->vector_bytes == TSI_X86_AVX512) {
        return tsi_loop_write_tail(x86, body);
    }
    emit(x86, TSI_X86_REPEAT_LAST, 0);
    return (body->lanes <= 8 || tsi_loop_write(x86, body, 4)) && tsi_loop_write(x86, body, 1);
}

static bool
write_short_row(struct tsi_x86 *x86, const struct tsi_body *body, int columns)
{
    const int most = tsi_loop_choose_vectors(body) * body->lanes;
    bool fits = true;
    while (columns > 0 && fits) {
        const int whole = columns - columns % body->lanes;
        if (whole == 0 && body->vector_bytes == TSI_X86_AVX512) {
            return tsi_loop_write_tail(x86, body);
        }
        const int rest = columns >= 4 && body->lanes > 8 ? 4 : 1;
        const int elements = whole == 0 ? rest : whole < most ? whole : most;
        fits = tsi_loop_write_once(x86, body, elements);
        columns -= elements;
    }
    return fits;
}

static bool
write_code(struct tsi_x86 *x86, void *context)
{
    struct tsi_routine *const routine = context;
    struct tsi_body body;
    if (!tsi_lower_formula(&routine->formula, routine->vector_bytes, &body)) {
        return false;
    }
    memcpy(routine->literals, body.literals, (size_t)body.literal_count * sizeof *body.literals);
    routine->lanes = body.lanes;
    emit(x86, TSI_X86_ENTER, 0);
    bind_arguments(x86, &routine->formula);
    emit(x86, TSI_X86_BEGIN_ROWS, 0);
    const bool fits = routine->formula.columns > 0
                          ? write_short_row(x86, &body, routine->formula.columns)
                          : write_main_loop(x86, &body, routine) &&
                                tsi_loop_write(x86, &body, body.lanes) && write_rest(x86, &body);
    emit(x86, TSI_X86_END_ROWS, 0);
    return fits;
}

// A lone stream is prefetched further ahead, to keep as many requests under way as several do.
static int
choose_ahead(const struct tsi_formula *formula)
{
    enum { LONE_BYTES = 3072, BYTES = 768 };
    int streams = 0;
    for (int i = 0; i < formula->count; i++) {
        streams += formula->terms[i].kind == TSI_FORMULA_STREAM;
    }
    return streams == 1 ? LONE_BYTES : BYTES;
}

struct tsi_routine *
tsi_routine_new(const struct tsi_formula *formula, int vector_bytes, bool *is_forbidden)
{
    struct tsi_routine *const routine =
        mmap(NULL, PAGE_BYTES + CODE_BYTES_MAX, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS,
             -1, 0);
    if (routine == MAP_FAILED) {
        return NULL;
    }
    unsigned char *const code = (unsigned char *)routine + PAGE_BYTES;
    routine->formula.count = formula->count;
    routine->formula.columns = formula->columns;
    memcpy(routine->formula.terms, formula->terms, (size_t)formula->count * sizeof *formula->terms);
    routine->vector_bytes = vector_bytes;
    routine->ahead_bytes = choose_ahead(formula);
    const size_t used = tsi_x86_assemble(code, CODE_BYTES_MAX, vector_bytes, write_code, routine);
    const size_t kept = (used + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    const bool is_trimmed = munmap(code + kept, CODE_BYTES_MAX - kept) == 0;
    routine->mapped_bytes = PAGE_BYTES + (is_trimmed ? kept : CODE_BYTES_MAX);
    routine->code = used > 0 ? (tsi_x86_function *)(uintptr_t)code : NULL;
    if (used > 0 && mprotect(code, kept, PROT_READ | PROT_EXEC) != 0) {
        *is_forbidden = errno != ENOMEM;
        tsi_routine_free(routine);
        return NULL;
    }
    return routine;
}

void
tsi_routine_free(struct tsi_routine *routine)
{
    if (routine != NULL) {
        (void)munmap(routine, routine->mapped_bytes);
    }
}

// The first argument takes the rest of a row, at the indices that these elements have in the row.
// It overwrites the accumulators of a row that is too short for them.
void
tsi_routine_place_fold(const struct tsi_routine *routine, const struct tsi_routine_box *box,
                       void *out, struct tsi_x86_argument *arguments)
{
    const struct tsi_formula_term *const fold = &routine->formula.terms[routine->formula.count - 1];
    const int64_t bytes = (int64_t)tess_dtype_bytes((tess_dtype)fold->dtype);
    const int64_t row_bytes = tsi_routine_folded_columns(routine, box->columns) * bytes;
    const uintptr_t rest = (uintptr_t)out - (uintptr_t)(box->columns * bytes - row_bytes);
    arguments[0] = tsi_routine_argument(box, (const void *)rest, row_bytes, box->rows * row_bytes);
    arguments[1] = tsi_routine_argument(box, out, row_bytes, box->rows * row_bytes);
}

void
tsi_routine_run(const struct tsi_routine *routine, const struct tsi_routine_box *box,
                const struct tsi_x86_argument *arguments)
{
    struct tsi_x86_frame frame;
    frame.planes = box->planes;
    frame.rows = box->rows;
    frame.last_vector = box->is_apart ? box->columns - routine->lanes : -1;
    frame.tail_mask = (UINT64_C(1) << (box->columns & (routine->lanes - 1))) - 1;
    routine->code(&frame, box->columns, arguments, routine->literals);
}
