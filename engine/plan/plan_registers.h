// SPDX-License-Identifier: Apache-2.0
//
// Register allocation for tile programs.

#ifndef TSI_PLAN_REGISTERS_H
#define TSI_PLAN_REGISTERS_H

#include "engine/program/tile.h"

// An instruction that names its operands by the instructions that compute them.
struct tsi_plan_value {
    uint8_t code;
    uint8_t dtype;
    uint8_t from;
    uint8_t operand;
    uint16_t in[3];
};

// Writes the instructions for `count` values, at most TSI_TILE_INSTRUCTIONS_MAX. The operands of
// the values from `first_tap` on keep their registers to the end. Returns the number of registers;
// the instructions are valid only if that is at most TSI_TILE_REGISTERS_MAX.
int tsi_plan_registers(const struct tsi_plan_value *values, int count, int first_tap,
                       struct tsi_tile_instruction *instructions);

#endif
