// SPDX-License-Identifier: Apache-2.0
//
// Tile programs: what one blockwise task does to its chunk.
//
// Straight-line instructions over virtual registers, run for one tile of elements after another. A
// register holds one tile of one element type, and may be read from the instruction after the one
// that writes it. An instruction may write a register that it reads if both types are of the same
// size. The last register written is given to the sink, which stores it, folds it into
// accumulators, or writes it into a file. A chain of operations so makes no temporary larger than a
// tile.

#ifndef TSI_PROGRAM_TILE_H
#define TSI_PROGRAM_TILE_H

#include <stdint.h>

#include "engine/base/dtype.h"
#include "engine/base/limits.h"
#include "engine/base/op.h"
#include "engine/base/source.h"
#include "tessera/geometry.h"

// If the last axis of a loop chunk is at most this long, values that do not vary along it are
// computed once for all its indices. At most TSI_TILE_WIDENED_MAX of them are then repeated.
enum { TSI_TILE_THIN_MAX = 4, TSI_TILE_WIDENED_MAX = 8 };

// Numbers travel between processes: append, never move.
enum tsi_tile_code {
    TSI_TILE_LOAD,   // out = elements of input `operand`, of type `dtype`
    TSI_TILE_CONST,  // out = constant `operand`, of type `dtype`
    TSI_TILE_SOURCE, // out = source `operand`, of type `dtype`
    TSI_TILE_MAP,    // out = op `operand` of in[0 … arity − 1], computed in type `dtype`
    TSI_TILE_CAST,   // out = in[0], of type `from`, as type `dtype`
    // out = elements of the `from` inputs from `operand` on, each where its map stays inside it;
    // constant in[0] where none does. These inputs are no files, and nothing else reads them.
    TSI_TILE_JOIN,
    TSI_TILE_CODE_COUNT
};

struct tsi_tile_instruction {
    uint8_t code;
    uint8_t dtype;
    uint8_t from;
    uint8_t out;
    uint8_t in[3];
    uint8_t operand;
};

// How many registers an instruction reads.
static inline int
tsi_tile_arity(const struct tsi_tile_instruction *instruction)
{
    switch (instruction->code) {
    case TSI_TILE_MAP:
        return tsi_op_row((enum tsi_op)instruction->operand)->arity;
    case TSI_TILE_CAST:
        return 1;
    default:
        return 0;
    }
}

// A source, and how its index follows from the loop index: first + Σ step[axis]·i[axis].
struct tsi_tile_source {
    uint8_t source; // enum tsi_source
    int64_t first;
    int64_t step[TESS_NDIM_MAX];
    struct tsi_source_params params;
};

// Numbers travel between processes: append, never move.
enum tsi_tile_sink {
    TSI_SINK_STORE,  // the chunk, in C order
    TSI_SINK_REDUCE, // accumulators, or, if `finish`, their results
    TSI_SINK_WRITE,  // the chunk's place in a file; the task's output is empty
    TSI_SINK_SWEEP,  // several registers, each reduced or stored to its own result (sweep.h)
    TSI_SINK_COUNT
};

// How a reduction folds the loop axes in `axes`. `order[a]` is the weight of axis a in the index
// that argmin and argmax tell: Σ order[a]·i[a] over the folded axes. `folded` is how many elements
// the whole fold takes.
struct tsi_tile_reduce {
    uint8_t reduction; // enum tsi_reduction
    uint8_t dtype;     // of the elements
    bool finish;
    uint32_t axes; // one bit a loop axis
    double folded;
    double ddof;
    int64_t order[TESS_NDIM_MAX];
};

// One result of a sweep. It folds or stores what instruction `value` makes: the last one, or a CAST
// whose register is not written again.
struct tsi_tile_tap {
    uint16_t value;
    bool is_stored;
    struct tsi_tile_reduce reduce; // unless it is stored
};

struct tsi_tile {
    int instruction_count;
    int constant_count;
    int source_count;
    int register_count;
    struct tsi_tile_instruction *instructions;
    struct tsi_scalar *constants;
    struct tsi_tile_source *sources;
    uint8_t sink; // enum tsi_tile_sink
    struct tsi_tile_reduce reduce;
    int tap_count; // of a sweep: one for each result
    struct tsi_tile_tap *taps;
    int64_t sweep_elements; // of a tile, as each of its reductions would have it alone
};

// The inputs that JOIN instructions read, one bit each.
static inline uint64_t
tsi_tile_joined(const struct tsi_tile *tile)
{
    uint64_t joined = 0;
    for (int i = 0; i < tile->instruction_count && i < TSI_TILE_INSTRUCTIONS_MAX; i++) {
        const struct tsi_tile_instruction *step = &tile->instructions[i];
        for (int k = 0; step->code == TSI_TILE_JOIN && k < step->from; k++) {
            joined |= step->operand + k < 64 ? UINT64_C(1) << (step->operand + k) : 0;
        }
    }
    return joined;
}

#endif
