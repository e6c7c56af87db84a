// SPDX-License-Identifier: Apache-2.0
//
// Tile programs give the same bits with generated code as with the kernels. Each test has a
// process of its own, in which it chooses the instruction set.

#include <criterion/criterion.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/codegen/codegen.h"
#include "tests/support/exec_case.h"
#include "tests/support/random.h"

enum { INPUTS = 6, CONSTANTS = 256 };

struct trial {
    struct exec_case c;
    struct test_random random;
    struct tsi_chunk_op *op;
    tess_dtype held[TSI_TILE_REGISTERS_MAX];
};

static int
pick(struct trial *t, int count)
{
    return (int)test_random_between(&t->random, 0, count - 1);
}

// One value in `rarity` is an edge case or consists of random bits.
static struct tsi_scalar
draw_value(struct trial *t, tess_dtype dtype, int rarity)
{
    static const double edges[] = {0,      0.5,    1,     2.5,    32,       64,
                                   0x1p31, 0x1p63, 1e-40, 1e-310, INFINITY, NAN};
    const uint64_t bits = test_random_bits(&t->random);
    const size_t width = 8 * tess_dtype_bytes(dtype);
    if (dtype == TESS_BOOL) {
        return (struct tsi_scalar){bits & 1};
    }
    if (pick(t, rarity) != 0) {
        return tsi_scalar_from_f64(dtype, (pick(t, 100) - 30) / 7.0);
    }
    if (pick(t, 3) == 0) {
        const uint64_t exponent = pick(t, 3) == 0 ? UINT64_C(0x7FF) << 52 : 0;
        return (struct tsi_scalar){(bits | exponent) >> (64 - width)};
    }
    return tsi_scalar_from_f64(dtype, copysign(edges[pick(t, 12)], pick(t, 2) - 0.5));
}

static void
begin_program(struct trial *t, const struct tsi_grid *loop, const tess_dtype *dtypes, bool is_plain)
{
    struct tsi_arena *const arena = &t->c.program->arena;
    struct tsi_input *const inputs = tsi_arena_alloc(arena, INPUTS * sizeof *inputs);
    for (int k = 0; k < INPUTS; k++) {
        struct tsi_grid source = *loop;
        inputs[k].map = (struct tsi_index_map){.ndim = 1, .axis = {{0, false, 0, 1, 1, NULL}}};
        if (!is_plain) {
            exec_case_map(&t->c, loop, &inputs[k].map, &source);
        }
        inputs[k].op = (uint16_t)exec_case_held(&t->c, dtypes[k], &source, EXEC_CASE_UNIT);
        const size_t bytes = tess_dtype_bytes(dtypes[k]);
        const size_t count = (size_t)tsi_grid_element_count(&source);
        for (size_t i = 0; i < count; i++) {
            const struct tsi_scalar value = draw_value(t, dtypes[k], is_plain ? 2 : 50);
            memcpy((unsigned char *)t->c.foreign[k].data + i * bytes, &value, bytes);
        }
    }
    t->op = &t->c.program->ops[exec_case_op(&t->c, TSI_WORK_TILE, TESS_F64, loop, NULL)];
    t->op->inputs = inputs;
    t->op->input_count = INPUTS;
    t->op->tile.register_count = TSI_TILE_REGISTERS_MAX;
    t->op->tile.constants = tsi_arena_alloc(arena, CONSTANTS * sizeof(struct tsi_scalar));
    t->op->tile.instructions =
        tsi_arena_alloc(arena, TSI_TILE_INSTRUCTIONS_MAX * sizeof(struct tsi_tile_instruction));
}

// Appends an instruction, unless it would overwrite an operand of another size.
static void
append(struct trial *t, int code, int operand, tess_dtype dtype, int out, const int *in)
{
    struct tsi_tile_instruction made = {.code = (uint8_t)code,
                                        .dtype = (uint8_t)dtype,
                                        .out = (uint8_t)out,
                                        .operand = (uint8_t)operand};
    const tess_dtype result =
        code == TSI_TILE_MAP ? tsi_op_result_dtype((enum tsi_op)operand, dtype) : dtype;
    for (int k = 0; k < 3 && k < tsi_tile_arity(&made); k++) {
        if (in[k] == out && tess_dtype_bytes(t->held[out]) != tess_dtype_bytes(result)) {
            return;
        }
        made.in[k] = (uint8_t)in[k];
    }
    made.from = code == TSI_TILE_CAST ? (uint8_t)t->held[in[0]] : 0;
    t->op->tile.instructions[t->op->tile.instruction_count++] = made;
    t->op->dtype = (uint8_t)result;
    t->held[out] = result;
}

static void
append_load(struct trial *t, int input, int out)
{
    append(t, TSI_TILE_LOAD, input, (tess_dtype)t->c.program->ops[input].dtype, out, (int[3]){0});
}

static void
append_constant(struct trial *t, tess_dtype dtype, struct tsi_scalar value, int out)
{
    t->op->tile.constants[t->op->tile.constant_count] = value;
    append(t, TSI_TILE_CONST, t->op->tile.constant_count++, dtype, out, (int[3]){0});
}

// Runs the program both ways, and frees it.
static bool
has_same_bits(struct trial *t)
{
    void *results[2];
    for (int k = 0; k < 2; k++) {
        tsi_codegen_set_mode(k == 0 ? TSI_CODEGEN_ALWAYS : TSI_CODEGEN_OFF);
        serial_free(t->c.serial);
        exec_case_run(&t->c);
        results[k] = serial_gather(t->c.serial, INPUTS);
    }
    const size_t count = (size_t)tsi_grid_element_count(&t->op->array);
    const bool is_same =
        memcmp(results[0], results[1], count * tess_dtype_bytes((tess_dtype)t->op->dtype)) == 0;
    tsi_free(results[0]);
    tsi_free(results[1]);
    exec_case_fini(&t->c);
    return is_same;
}

// With `is_wide`, a cast of float64 comes first, so that all types have lanes of 8 bytes.
static void
check_instruction(int code, int op, tess_dtype from, tess_dtype dtype, bool is_wide)
{
    const tess_dtype first = op == TSI_OP_WHERE ? TESS_BOOL : from;
    const struct tsi_grid loop = {.ndim = 1, .axis = {tsi_axis_regular(3000, 383)}};
    struct trial t = {.random = {(uint64_t)op}};
    exec_case_init(&t.c, 1);
    begin_program(&t, &loop, (tess_dtype[]){first, from, from, TESS_F64, TESS_BOOL, TESS_BOOL},
                  true);
    for (int k = 0; k < (is_wide ? INPUTS : 3); k++) {
        append_load(&t, k, k);
    }
    if (is_wide) {
        append(&t, TSI_TILE_CAST, 0, TESS_F32, 4, (int[3]){3});
    }
    append(&t, code, op, dtype, 4, (int[]){0, 1, 2});
    cr_assert(has_same_bits(&t), "%s from %s to %s, wide %d",
              code == TSI_TILE_MAP ? tsi_op_row((enum tsi_op)op)->name : "cast",
              tess_dtype_name(from), tess_dtype_name(dtype), is_wide);
}

static bool
is_compiled(int op, tess_dtype dtype)
{
    return tsi_op_compute_dtype((enum tsi_op)op, dtype) == dtype &&
           tsi_formula_has_map((enum tsi_op)op, dtype);
}

static void
check_instructions(void)
{
    for (tess_dtype dtype = TESS_BOOL; dtype <= TESS_F64; dtype++) {
        for (int op = 0; op < TSI_OP_COUNT; op++) {
            for (int wide = 0; wide < 2 && is_compiled(op, dtype); wide++) {
                check_instruction(TSI_TILE_MAP, op, dtype, dtype, wide != 0);
            }
        }
        for (tess_dtype to = TESS_BOOL; to <= TESS_F64; to++) {
            for (int wide = 0; wide < 2 && tsi_formula_has_cast(dtype, to); wide++) {
                check_instruction(TSI_TILE_CAST, 0, dtype, to, wide != 0);
            }
        }
    }
}

// Appends a random map if it finds operands for it. A few of the maps need a kernel.
static void
append_map(struct trial *t, int registers)
{
    const int op = pick(t, 2) == 0 ? pick(t, TSI_OP_DIVIDE) : pick(t, TSI_OP_COUNT);
    const tess_dtype dtype = t->held[pick(t, registers)];
    int in[3] = {0};
    if (!is_compiled(op, dtype) && (op != TSI_OP_SIGN || dtype == TESS_BOOL)) {
        return;
    }
    for (int k = 0; k < 3; k++) {
        const tess_dtype wanted = op == TSI_OP_WHERE && k == 0 ? TESS_BOOL : dtype;
        in[k] = pick(t, registers);
        for (int tries = 0; t->held[in[k]] != wanted; tries++) {
            if (tries == registers) {
                return;
            }
            in[k] = (in[k] + 1) % registers;
        }
    }
    append(t, TSI_TILE_MAP, op, dtype, pick(t, registers), in);
}

// Each element of the result shows one of the registers, which input 0 selects.
static void
append_selection(struct trial *t, int registers, tess_dtype dtype)
{
    enum { RESULT = TSI_TILE_REGISTERS_MAX - 4, SELECTOR, VALUE, MASK };
    append(t, TSI_TILE_CAST, 0, dtype, RESULT, (int[3]){0});
    append_load(t, 0, SELECTOR);
    for (int i = 1; i < registers; i++) {
        append_constant(t, TESS_F32, tsi_scalar_from_f64(TESS_F32, 14.0 * i / registers - 4),
                        VALUE);
        append(t, TSI_TILE_MAP, TSI_OP_GREATER, TESS_F32, MASK, (int[3]){SELECTOR, VALUE});
        append(t, TSI_TILE_CAST, 0, dtype, VALUE, (int[3]){i});
        append(t, TSI_TILE_MAP, TSI_OP_WHERE, dtype, RESULT, (int[]){MASK, VALUE, RESULT});
    }
}

static struct tsi_grid
draw_loop(struct trial *t)
{
    static const int64_t shapes[][3] = {{1, 1, 2100}, {1, 30, 70}, {1, 400, 2}, {1, 300, 3},
                                        {1, 3, 701},  {1, 5, 5},   {9, 8, 16},  {3, 5, 41}};
    const int64_t *const shape = shapes[pick(t, 8)];
    struct tsi_grid loop = {.ndim = shape[0] > 1 ? 3 : 2};
    for (int i = 0; i < loop.ndim; i++) {
        const int64_t size = shape[3 - loop.ndim + i];
        loop.axis[i] = tsi_axis_regular(size, pick(t, 3) == 0 ? size / 2 + 1 : 0);
    }
    return loop;
}

static void
check_random_program(uint64_t seed, int registers, int length)
{
    struct trial t = {.random = {seed}};
    tess_dtype dtypes[INPUTS] = {TESS_F32};
    const struct tsi_grid loop = draw_loop(&t);
    exec_case_init(&t.c, seed);
    const tess_dtype usual = pick(&t, 2) == 0 ? TESS_F32 : TESS_F64;
    static const tess_dtype narrow[] = {TESS_BOOL, TESS_I8, TESS_U8, TESS_I16, TESS_U16};
    const int narrow_count = (const int[]){0, 0, 0, 3, 5}[pick(&t, 5)];
    for (int k = 1; k < INPUTS; k++) {
        dtypes[k] = narrow_count > 0   ? narrow[pick(&t, narrow_count)]
                    : pick(&t, 2) == 0 ? usual
                                       : (tess_dtype)(TESS_BOOL + pick(&t, TESS_F64));
    }
    begin_program(&t, &loop, dtypes, false);
    for (int i = 0; i < registers || i < INPUTS; i++) {
        append_load(&t, i % INPUTS, i % registers);
    }
    while (t.op->tile.instruction_count < length) {
        const int kind = pick(&t, 20);
        const int out = pick(&t, registers);
        const tess_dtype dtype = dtypes[pick(&t, INPUTS)];
        if (kind < 2) {
            append_load(&t, pick(&t, INPUTS), out);
        } else if (kind == 2) {
            append_constant(&t, dtype, draw_value(&t, dtype, 10), out);
        } else if (kind < 5) {
            append(&t, TSI_TILE_CAST, 0, dtype, out, (int[3]){pick(&t, registers)});
        } else {
            append_map(&t, registers);
        }
    }
    append_selection(&t, registers, usual);
    cr_assert(has_same_bits(&t), "seed %llu", (unsigned long long)seed);
}

static void
check_short_programs(void)
{
    for (int seed = 0; seed < 1500; seed++) {
        check_random_program((uint64_t)seed, 2 + seed % 5, 8 + seed % 31);
    }
}

static void
check_long_programs(void)
{
    for (int seed = 0; seed < 150; seed++) {
        const int registers = 60 - seed % 47;
        check_random_program((uint64_t)seed, registers,
                             TSI_TILE_INSTRUCTIONS_MAX + 2 - 4 * registers);
    }
}

// A processor without the instruction set uses its best one.
Test(exec_compiled, each_operation_and_cast_agrees_with_its_kernel_in_avx2)
{
    setenv("TESSERA_ISA", "avx2", 1);
    check_instructions();
}

Test(exec_compiled, each_operation_and_cast_agrees_with_its_kernel_in_avx512)
{
    setenv("TESSERA_ISA", "avx512", 1);
    check_instructions();
}

Test(exec_compiled, short_random_programs_agree_with_the_kernels_on_random_views_in_avx2)
{
    setenv("TESSERA_ISA", "avx2", 1);
    check_short_programs();
}

Test(exec_compiled, short_random_programs_agree_with_the_kernels_on_random_views_in_avx512)
{
    setenv("TESSERA_ISA", "avx512", 1);
    check_short_programs();
}

Test(exec_compiled, the_longest_programs_agree_with_the_kernels_despite_spills_in_avx2)
{
    setenv("TESSERA_ISA", "avx2", 1);
    check_long_programs();
}

Test(exec_compiled, the_longest_programs_agree_with_the_kernels_despite_spills_in_avx512)
{
    setenv("TESSERA_ISA", "avx512", 1);
    check_long_programs();
}
