// SPDX-License-Identifier: Apache-2.0
//
// Constants are filled once, so they get registers of their own. Every other value releases its
// register at its last use. If its elements are as wide as those of the result, the result may take
// that register at once, so that chains work in place.

#include "engine/plan/plan_registers.h"

struct allocation {
    const struct tsi_plan_value *values;
    struct tsi_tile_instruction *instructions;
    int last_use[TSI_TILE_INSTRUCTIONS_MAX];
    uint8_t free[TSI_TILE_INSTRUCTIONS_MAX];
    int free_count;
};

static size_t
element_bytes(const struct tsi_plan_value *value)
{
    const tess_dtype dtype = (tess_dtype)value->dtype;
    return tess_dtype_bytes(value->code == TSI_TILE_MAP
                                ? tsi_op_result_dtype((enum tsi_op)value->operand, dtype)
                                : dtype);
}

// Releases the operands that value `i` is the last to use: those whose elements are as wide as its
// own if `same_width`, else the others.
static void
release_operands(struct allocation *allocation, int i, bool same_width)
{
    const struct tsi_plan_value *user = &allocation->values[i];
    for (int k = 0; k < tsi_tile_arity(&allocation->instructions[i]); k++) {
        const int in = user->in[k];
        const struct tsi_plan_value *operand = &allocation->values[in];
        if (allocation->last_use[in] == i && operand->code != TSI_TILE_CONST &&
            (element_bytes(operand) == element_bytes(user)) == same_width) {
            allocation->last_use[in] = -1;
            allocation->free[allocation->free_count++] = allocation->instructions[in].out;
        }
    }
}

int
tsi_plan_registers(const struct tsi_plan_value *values, int count, int first_tap,
                   struct tsi_tile_instruction *instructions)
{
    struct allocation allocation;
    int registers = 0;
    allocation.values = values;
    allocation.instructions = instructions;
    allocation.free_count = 0;
    for (int i = 0; i < count; i++) {
        const struct tsi_plan_value *value = &values[i];
        instructions[i] = (struct tsi_tile_instruction){.code = value->code,
                                                        .dtype = value->dtype,
                                                        .from = value->from,
                                                        .in = {(uint8_t)value->in[0]},
                                                        .operand = value->operand};
        for (int k = 0; k < tsi_tile_arity(&instructions[i]); k++) {
            allocation.last_use[value->in[k]] = i < first_tap ? i : count;
        }
    }
    for (int i = 0; i < count; i++) {
        release_operands(&allocation, i, true);
        instructions[i].out = values[i].code != TSI_TILE_CONST && allocation.free_count > 0
                                  ? allocation.free[--allocation.free_count]
                                  : (uint8_t)registers++;
        release_operands(&allocation, i, false);
        for (int k = 0; k < tsi_tile_arity(&instructions[i]); k++) {
            instructions[i].in[k] = instructions[values[i].in[k]].out;
        }
    }
    return registers;
}
