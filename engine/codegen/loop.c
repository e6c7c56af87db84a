// SPDX-License-Identifier: Apache-2.0
//
// Each instruction is repeated for several consecutive vectors before the next one starts. These
// copies are independent, so they hide the latency of a long chain. Uniform values have one copy.
//
// When no register is free, the value whose next use is furthest away gives up its register. It is
// spilled unless it is in memory already, as inputs are. Vector registers and mask registers are
// allocated separately. The accumulators of a fold, one for each copy, keep the last registers.

#include "engine/codegen/loop.h"

enum { NEVER = INT16_MAX, NONE = -1 };

// Enough for the registers of a tile program, and for temporary values.
enum { SLOTS_MAX = TSI_X86_SPILL_BYTES / TSI_LOOP_VECTORS_MAX / TSI_X86_AVX512 };

enum { INSTRUCTIONS_PER_SPILL = 16 };

struct value_state {
    int16_t first_use;
    int16_t next_use[3];                       // of each operand, after this instruction
    int16_t in_register[TSI_LOOP_VECTORS_MAX]; // for each copy, or NONE
    int16_t slot;                              // where its copies are spilled, or NONE
    uint8_t spilled;                           // one bit for each copy
};

struct register_state {
    int value; // 0 if the register is free
    int copy;
    int next_use;
};

struct writer {
    struct tsi_x86 *x86; // NULL if instructions are only counted
    const struct tsi_body *body;
    int lanes;
    int copies;
    bool is_tail;
    bool is_folding;
    int now;
    uint64_t pinned; // the registers that the current instruction reads
    int instruction_count;
    int spill_count;
    bool has_failed;
    bool is_slot_used[SLOTS_MAX];
    struct register_state registers[TSI_X86_REGISTERS];
    struct value_state *values;
};

static void
emit(struct writer *writer, struct tsi_x86_instruction instruction)
{
    writer->instruction_count++;
    if (writer->x86 != NULL) {
        tsi_x86_emit(writer->x86, &instruction);
    }
}

// Whether a value belongs to the ending that this loop has.
static bool
is_written(const struct writer *writer, int value)
{
    return writer->is_folding ? value != writer->body->accumulator - 1
                              : value < writer->body->accumulator;
}

// The number of vector registers that can be allocated, which is also the first accumulator.
static int
count_vector_registers(const struct writer *writer)
{
    return (writer->body->vector_bytes == TSI_X86_AVX512 ? 32 : 16) -
           (writer->is_folding ? writer->copies : 0);
}

static void
find_uses(struct writer *writer)
{
    const struct tsi_body *const body = writer->body;
    for (int i = 0; i < body->count; i++) {
        writer->values[i] = (struct value_state){
            .first_use = NEVER, .in_register = {NONE, NONE, NONE, NONE}, .slot = NONE};
    }
    for (int i = body->count - 1; i > 0; i--) {
        if (!is_written(writer, i)) {
            continue;
        }
        for (int k = 0; k < 3; k++) {
            writer->values[i].next_use[k] = writer->values[body->values[i].in[k]].first_use;
        }
        for (int k = 0; k < 3; k++) {
            writer->values[body->values[i].in[k]].first_use = (int16_t)i;
        }
    }
}

// The load or store that moves a copy of a value between its own place and register `number`.
static struct tsi_x86_instruction
make_access(const struct writer *writer, int code, int value, int copy, int number)
{
    const struct tsi_body_value *const of = &writer->body->values[value];
    struct tsi_x86_instruction move = {
        .code = (uint8_t)code,
        .is_tail = writer->is_tail && !of->is_uniform,
        .out = (uint8_t)number,
        .a = (uint8_t)number,
        .immediate = (uint16_t)(of->immediate * (of->is_uniform ? 1 : writer->lanes)),
        .b = of->place};
    move.b.offset_bytes += copy * move.immediate;
    return move;
}

// The same for any value. One without a place is in its slot.
static struct tsi_x86_instruction
make_move(const struct writer *writer, int code, int value, int copy, int number)
{
    if (writer->body->values[value].place.space != TSI_X86_REGISTER) {
        return make_access(writer, code, value, copy, number);
    }
    const int bytes = writer->body->vector_bytes;
    const int position = writer->values[value].slot * writer->copies + copy;
    return (struct tsi_x86_instruction){
        .code = (uint8_t)code,
        .out = (uint8_t)number,
        .a = (uint8_t)number,
        .immediate = (uint16_t)bytes,
        .b = {.space = TSI_X86_SPILLS, .offset_bytes = position * bytes}};
}

static bool
is_in_memory(const struct writer *writer, const struct register_state *held)
{
    return writer->body->values[held->value].code == TSI_X86_LOAD ||
           (writer->values[held->value].spilled >> held->copy & 1) != 0;
}

static int16_t
take_slot(struct writer *writer)
{
    for (int slot = 0; slot < SLOTS_MAX; slot++) {
        if (!writer->is_slot_used[slot]) {
            writer->is_slot_used[slot] = true;
            return (int16_t)slot;
        }
    }
    writer->has_failed = true;
    return 0;
}

static void
evict(struct writer *writer, int number)
{
    const struct register_state *const held = &writer->registers[number];
    struct value_state *const state = &writer->values[held->value];
    if (!is_in_memory(writer, held)) {
        if (state->slot == NONE) {
            state->slot = take_slot(writer);
        }
        state->spilled |= (uint8_t)(1 << held->copy);
        writer->spill_count++;
        emit(writer, make_move(writer, TSI_X86_STORE, held->value, held->copy, number));
    }
    state->in_register[held->copy] = NONE;
}

// A value that needs no store counts as four times as far away.
static int
free_register(struct writer *writer, bool is_mask)
{
    const int first = is_mask ? TSI_X86_MASK_FIRST : 0;
    const int end = !is_mask          ? count_vector_registers(writer)
                    : writer->is_tail ? TSI_X86_MASK_TAIL
                                      : TSI_X86_REGISTERS;
    int best = first;
    int best_distance = -1;
    for (int number = first; number < end; number++) {
        if (writer->registers[number].next_use == NEVER || writer->registers[number].value == 0) {
            return number;
        }
    }
    for (int number = first; number < end; number++) {
        const struct register_state *const held = &writer->registers[number];
        const int distance = ((held->next_use - writer->now) * writer->copies + held->copy) *
                             (is_in_memory(writer, held) ? 4 : 1);
        if ((writer->pinned >> number & 1) == 0 && distance > best_distance) {
            best = number;
            best_distance = distance;
        }
    }
    evict(writer, best);
    return best;
}

static uint8_t
assign_register(struct writer *writer, int value, int copy, int next_use)
{
    const int number = free_register(writer, writer->body->values[value].is_mask);
    writer->registers[number] = (struct register_state){value, copy, next_use};
    writer->values[value].in_register[copy] = (int16_t)number;
    return (uint8_t)number;
}

static int
find_register(const struct writer *writer, int value, int copy)
{
    return writer->values[value].in_register[writer->body->values[value].is_uniform ? 0 : copy];
}

// Returns the register of an operand, after loading it if necessary.
static uint8_t
load_operand(struct writer *writer, int value, int copy)
{
    if (value == 0) {
        return 0;
    }
    int number = find_register(writer, value, copy);
    if (number == NONE) {
        copy = writer->body->values[value].is_uniform ? 0 : copy;
        number = assign_register(writer, value, copy, writer->now);
        emit(writer, make_move(writer, TSI_X86_LOAD, value, copy, number));
    }
    writer->pinned |= UINT64_C(1) << number;
    return (uint8_t)number;
}

// Operand `b` can stay in memory if a whole vector of it is there.
static struct tsi_x86_place
place_operand(struct writer *writer, int value, int copy)
{
    const struct tsi_body_value *const of = &writer->body->values[value];
    if (writer->lanes == writer->body->lanes && !writer->is_tail && !of->is_uniform &&
        !of->is_mask && find_register(writer, value, copy) == NONE) {
        return make_move(writer, TSI_X86_LOAD, value, copy, 0).b;
    }
    return (struct tsi_x86_place){.number = load_operand(writer, value, copy)};
}

static void
write_copy(struct writer *writer, int copy, bool is_last)
{
    const struct tsi_body_value *const value = &writer->body->values[writer->now];
    const struct value_state *const state = &writer->values[writer->now];
    struct tsi_x86_instruction instruction = {
        .code = value->code, .immediate = value->immediate, .is_half = value->is_half};
    instruction.a = load_operand(writer, value->in[0], copy);
    instruction.c = load_operand(writer, value->in[2], copy);
    instruction.b = place_operand(writer, value->in[1], copy);
    writer->pinned = 0;
    for (int k = 0; k < 3; k++) {
        const int number = find_register(writer, value->in[k], copy);
        if (number != NONE && (is_last || !writer->body->values[value->in[k]].is_uniform)) {
            writer->registers[number].next_use = state->next_use[k];
        }
    }
    if (value->code == TSI_X86_STORE) {
        instruction = make_move(writer, TSI_X86_STORE, writer->now, copy, instruction.a);
    } else if (value->code == TSI_BODY_ACCUMULATE) {
        instruction.code = TSI_X86_MOVE;
        instruction.out = (uint8_t)(count_vector_registers(writer) + copy);
    } else {
        instruction.out = assign_register(writer, writer->now, copy, state->first_use);
    }
    emit(writer, instruction);
}

static void
write_prefetches(struct writer *writer, const struct tsi_body_value *value)
{
    const int bytes = writer->copies * writer->lanes * value->immediate;
    if (writer->lanes == writer->body->lanes) {
        emit(writer, (struct tsi_x86_instruction){.code = TSI_X86_PREFETCH,
                                                  .immediate = (uint16_t)bytes,
                                                  .b = value->place});
    }
}

static void
write_copies(struct writer *writer, const struct tsi_body_value *value)
{
    const int copies = value->is_uniform ? 1 : writer->copies;
    for (int copy = 0; copy < copies; copy++) {
        write_copy(writer, copy, copy == copies - 1);
    }
    for (int k = 0; k < 3; k++) {
        const int slot = writer->values[value->in[k]].slot;
        if (slot != NONE && writer->values[writer->now].next_use[k] == NEVER) {
            writer->is_slot_used[slot] = false;
        }
    }
}

static void
write_body(struct writer *writer)
{
    struct value_state values[TSI_BODY_VALUES_MAX];
    writer->values = values;
    find_uses(writer);
    for (writer->now = 1; writer->now < writer->body->count; writer->now++) {
        const struct tsi_body_value *const value = &writer->body->values[writer->now];
        if (!is_written(writer, writer->now)) {
            continue;
        }
        if (value->code == TSI_X86_PREFETCH) {
            write_prefetches(writer, value);
        } else if (value->code == TSI_BODY_ACCUMULATOR) {
            for (int copy = 0; copy < writer->copies; copy++) {
                values[writer->now].in_register[copy] =
                    (int16_t)(count_vector_registers(writer) + copy);
            }
        } else if (value->code != TSI_X86_LOAD) {
            write_copies(writer, value);
        }
    }
    writer->values = NULL;
}

// More vectors hide more latency, until they cause many spills. A body that spills even with two
// vectors has many live values, and therefore enough independent work.
int
tsi_loop_choose_vectors(const struct tsi_body *body)
{
    for (int copies = TSI_LOOP_VECTORS_MAX; copies > 2; copies--) {
        struct writer writer = {.body = body, .lanes = body->lanes, .copies = copies};
        write_body(&writer);
        if (writer.spill_count * INSTRUCTIONS_PER_SPILL <= writer.instruction_count) {
            return copies;
        }
    }
    return 2;
}

static bool
write_between(struct writer *writer, int begin, int end)
{
    const uint16_t elements = (uint16_t)(writer->lanes * writer->copies);
    emit(writer, (struct tsi_x86_instruction){.code = (uint8_t)begin, .immediate = elements});
    write_body(writer);
    emit(writer, (struct tsi_x86_instruction){.code = (uint8_t)end, .immediate = elements});
    return !writer->has_failed;
}

static struct writer
make_writer(struct tsi_x86 *x86, const struct tsi_body *body, int elements)
{
    const int lanes = elements < body->lanes ? elements : body->lanes;
    return (struct writer){.x86 = x86, .body = body, .lanes = lanes, .copies = elements / lanes};
}

bool
tsi_loop_write(struct tsi_x86 *x86, const struct tsi_body *body, int elements)
{
    struct writer writer = make_writer(x86, body, elements);
    return write_between(&writer, TSI_X86_BEGIN, TSI_X86_END);
}

bool
tsi_loop_write_once(struct tsi_x86 *x86, const struct tsi_body *body, int elements)
{
    struct writer writer = make_writer(x86, body, elements);
    write_body(&writer);
    emit(&writer,
         (struct tsi_x86_instruction){.code = TSI_X86_SKIP, .immediate = (uint16_t)elements});
    return !writer.has_failed;
}

bool
tsi_loop_write_fold(struct tsi_x86 *x86, const struct tsi_body *body, int elements)
{
    struct writer writer = make_writer(x86, body, elements);
    writer.is_folding = true;
    const int first = count_vector_registers(&writer);
    const int start = body->values[body->accumulator].in[1];
    for (int copy = 0; copy < writer.copies; copy++) {
        emit(&writer, make_access(&writer, TSI_X86_LOAD, start, 0, first + copy));
    }
    const bool fits = write_between(&writer, TSI_X86_BEGIN, TSI_X86_END);
    for (int copy = 0; copy < writer.copies; copy++) {
        emit(&writer, make_access(&writer, TSI_X86_STORE, body->accumulator, copy, first + copy));
    }
    return fits;
}

bool
tsi_loop_write_tail(struct tsi_x86 *x86, const struct tsi_body *body)
{
    struct writer writer = make_writer(x86, body, body->lanes);
    writer.is_tail = true;
    return write_between(&writer, TSI_X86_BEGIN_TAIL, TSI_X86_END_TAIL);
}
