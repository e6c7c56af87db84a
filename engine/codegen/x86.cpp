// SPDX-License-Identifier: Apache-2.0
//
// Encodes instructions with Xbyak. This is the only C++ in the library.
//
//     r8   the frame       rsi  the columns       rdx  the arguments      rcx  the literals
//     rdi  the index       r9   the rows left     rax  the last address that was read from memory
//
// The first arguments that are bound get the other general registers, and the rest move in the
// frame. Registers that are left over hold the row steps of the last ones, so that the address of a
// store does not wait for a load in each row. The code calls nothing. Jumps do not use Xbyak's
// labels, which allocate memory.

extern "C" {
#include "engine/codegen/x86.h"
}

#define XBYAK_NO_EXCEPTION
#include <xbyak/xbyak.h>

using Xbyak::Address;
using Xbyak::Operand;
using Xbyak::Opmask;
using Xbyak::Reg64;
using Xbyak::Xmm;

// All but the first two belong to the caller.
static const int held_in[] = {Operand::R10, Operand::R11, Operand::RBX, Operand::RBP,
                              Operand::R12, Operand::R13, Operand::R14, Operand::R15};
enum { HELD_MAX = sizeof held_in / sizeof *held_in, SCRATCH_COUNT = 2 };

// The second byte of a near jump.
enum condition { IF_ZERO = 0x84, IF_NEGATIVE = 0x88, IF_NOT_LESS = 0x8D, IF_GREATER = 0x8F };

struct tsi_x86 : Xbyak::CodeGenerator {
    tsi_x86(void *memory, size_t bytes, int vector)
        : CodeGenerator(bytes, memory), vector_bytes(vector), is_wide(vector == TSI_X86_AVX512)
    {
    }
    Reg64 find_address(int argument);
    Xbyak::RegExp locate(const tsi_x86_place &place);
    void load(int number, const Address &from, int bytes);
    void store(const Address &to, int number, int bytes);
    void move_tail(const tsi_x86_instruction &in);
    void prefetch(const tsi_x86_instruction &in);
    void compute(const tsi_x86_instruction &in, const Operand &b, const Operand &half_b,
                 const Operand &least_b);
    size_t jump_forward(condition when);
    void land(size_t jump);
    Reg64 take_register();
    void bind(int argument);
    void begin_rows();
    void advance(size_t step_offset);
    void end_rows();
    void control(const tsi_x86_instruction &in);
    void emit(const tsi_x86_instruction &in);

    const int vector_bytes;
    const bool is_wide;
    const void *plane_start = nullptr;
    const void *row_start = nullptr;
    const void *loop_start = nullptr;
    size_t loop_exit = 0;
    int argument_in_rax = -1;
    int bound_count = 0;
    int taken_count = 0; // of `held_in`
    int bound[TSI_X86_ARGUMENTS_MAX] = {};
    int rank[TSI_X86_ARGUMENTS_MAX] = {}; // 1 + its place in `bound`, or 0
};

#define FRAME(field) qword[r8 + offsetof(tsi_x86_frame, field)]
#define ADDRESS(k) qword[r8 + offsetof(tsi_x86_frame, addresses) + (k) * sizeof(void *)]
#define ARGUMENT(k, offset) qword[rdx + (k) * sizeof(tsi_x86_argument) + (offset)]

static Xmm
name_vector(int number, int bytes)
{
    return Xmm(bytes > 32 ? Operand::ZMM : bytes > 16 ? Operand::YMM : Operand::XMM, number);
}

static Opmask
name_mask(int number)
{
    return Opmask((number - TSI_X86_MASK_FIRST + 1) & 7);
}

Reg64
tsi_x86::find_address(int argument)
{
    if (rank[argument] > 0 && rank[argument] <= HELD_MAX) {
        return Reg64(held_in[rank[argument] - 1]);
    }
    if (argument_in_rax != argument) {
        mov(rax, rank[argument] > 0 ? ADDRESS(argument) : ARGUMENT(argument, 0));
        argument_in_rax = argument;
    }
    return rax;
}

Xbyak::RegExp
tsi_x86::locate(const tsi_x86_place &place)
{
    const size_t offset = static_cast<size_t>(place.offset_bytes);
    if (place.space != TSI_X86_ARGUMENT) {
        return place.space == TSI_X86_LITERALS ? rcx + offset
                                               : r8 + offsetof(tsi_x86_frame, spills) + offset;
    }
    const Reg64 base = find_address(place.number);
    return place.scale == 0 ? base + offset : base + rdi * place.scale + offset;
}

void
tsi_x86::load(int number, const Address &from, int bytes)
{
    if (number >= TSI_X86_MASK_FIRST) {
        return kmovq(name_mask(number), from);
    }
    const Xmm whole = name_vector(number, vector_bytes);
    switch (bytes) {
    case 1:
        return vpbroadcastb(whole, from);
    case 2:
        return vpbroadcastw(whole, from);
    case 4:
        return vbroadcastss(whole, from);
    case 8:
        return vpbroadcastq(whole, from);
    default:
        return vmovups(name_vector(number, bytes), from);
    }
}

void
tsi_x86::store(const Address &to, int number, int bytes)
{
    if (number >= TSI_X86_MASK_FIRST) {
        return kmovq(to, name_mask(number));
    }
    switch (bytes) {
    case 1:
        return vpextrb(to, Xmm(number), 0);
    case 2:
        return vpextrw(to, Xmm(number), 0);
    case 4:
        return vmovss(to, Xmm(number));
    case 8:
        return vmovsd(to, Xmm(number));
    default:
        return vmovups(to, name_vector(number, bytes));
    }
}

// Elements outside the mask are not accessed, so they cannot cause a fault.
void
tsi_x86::move_tail(const tsi_x86_instruction &in)
{
    const Opmask mask = name_mask(TSI_X86_MASK_TAIL);
    const Address memory = ptr[locate(in.b)];
    const bool is_load = in.code == TSI_X86_LOAD;
    const Xmm vector = name_vector(is_load ? in.out : in.a, in.immediate);
    switch (in.b.scale) {
    case 1:
        return is_load ? vmovdqu8(vector | mask | T_z, memory) : vmovdqu8(memory | mask, vector);
    case 2:
        return is_load ? vmovdqu16(vector | mask | T_z, memory) : vmovdqu16(memory | mask, vector);
    case 4:
        return is_load ? vmovdqu32(vector | mask | T_z, memory) : vmovdqu32(memory | mask, vector);
    default:
        return is_load ? vmovdqu64(vector | mask | T_z, memory) : vmovdqu64(memory | mask, vector);
    }
}

// Prefetches `immediate` bytes.
void
tsi_x86::prefetch(const tsi_x86_instruction &in)
{
    const Reg64 base = find_address(in.b.number);
    if (base != rax) {
        mov(rax, base);
    }
    add(rax, ARGUMENT(in.b.number, offsetof(tsi_x86_argument, ahead)));
    argument_in_rax = -1;
    for (size_t offset = 0; offset < in.immediate; offset += 64) {
        prefetcht0(ptr[rax + rdi * in.b.scale + offset]);
    }
}

#define UNARY(mnemonic) mnemonic(out, b)
#define UNARY_WITH(mnemonic) mnemonic(out, b, immediate)
#define WHOLE_WITH(mnemonic) mnemonic(Xbyak::Ymm(in.out), b, immediate)
#define BINARY(mnemonic) mnemonic(out, a, b)
#define COMPARE_WITH(mnemonic)                                                                     \
    (is_wide ? mnemonic(mask_out, a, b, immediate) : mnemonic(out, a, b, immediate))
#define TERNARY(mnemonic) mnemonic(out, a, b, name_vector(in.c, bytes))
#define WIDEN(mnemonic) mnemonic(out, half_b)
#define WIDEN_MORE(mnemonic) mnemonic(out, least_b)
#define NARROW(mnemonic) mnemonic(name_vector(in.out, bytes / 2), b)
#define NARROW_A(mnemonic) mnemonic(name_vector(in.out, bytes / 2), a)
#define MASKED(mnemonic) mnemonic(out | name_mask(in.c), a, b)
#define TO_MASK(mnemonic) mnemonic(mask_out, a, b)
#define TO_MASK_WITH(mnemonic) mnemonic(mask_out, a, b, immediate)
#define ON_MASK(mnemonic) mnemonic(mask_out, name_mask(in.b.number))
#define ON_MASKS(mnemonic) mnemonic(mask_out, name_mask(in.a), name_mask(in.b.number))
#define TSI_X86(NAME, form, mnemonic)                                                              \
    case TSI_X86_##NAME:                                                                           \
        return form(mnemonic);

void
tsi_x86::compute(const tsi_x86_instruction &in, const Operand &b, const Operand &half_b,
                 const Operand &least_b)
{
    const int bytes = in.is_half ? vector_bytes / 2 : vector_bytes;
    const uint8_t immediate = static_cast<uint8_t>(in.immediate);
    const Xmm out = name_vector(in.out % TSI_X86_MASK_FIRST, bytes);
    const Xmm a = name_vector(in.a % TSI_X86_MASK_FIRST, bytes);
    const Opmask mask_out = name_mask(in.out);
    switch (in.code) {
#include "engine/codegen/x86.def"
    default:
        break;
    }
}

// Returns what land() needs.
size_t
tsi_x86::jump_forward(condition when)
{
    db(0x0F);
    db(when);
    dd(0);
    return getSize();
}

// Makes a jump arrive here. Nothing is written once the memory is full.
void
tsi_x86::land(size_t jump)
{
    if (Xbyak::GetError() == 0) {
        rewrite(jump - sizeof(uint32_t), getSize() - jump, sizeof(uint32_t));
    }
}

Reg64
tsi_x86::take_register()
{
    const Reg64 taken(held_in[taken_count]);
    if (taken_count++ >= SCRATCH_COUNT) {
        push(taken);
    }
    return taken;
}

void
tsi_x86::bind(int argument)
{
    const Reg64 holder = bound_count < HELD_MAX ? take_register() : rax;
    mov(holder, ARGUMENT(argument, 0));
    if (bound_count >= HELD_MAX) {
        mov(ADDRESS(argument), rax);
    }
    bound[bound_count] = argument;
    rank[argument] = ++bound_count;
}

void
tsi_x86::begin_rows()
{
    for (int i = bound_count - 1; i >= 0 && taken_count < HELD_MAX; i--) {
        mov(take_register(), ARGUMENT(bound[i], offsetof(tsi_x86_argument, row_step)));
    }
    plane_start = getCurr();
    mov(r9, FRAME(rows));
    row_start = getCurr();
    xor_(edi, edi);
}

void
tsi_x86::advance(size_t step_offset)
{
    for (int i = 0; i < bound_count; i++) {
        const int step_in = 2 * bound_count - 1 - i;
        if (step_offset == offsetof(tsi_x86_argument, row_step) && step_in < taken_count) {
            add(Reg64(held_in[i]), Reg64(held_in[step_in]));
        } else if (i < HELD_MAX) {
            add(Reg64(held_in[i]), ARGUMENT(bound[i], step_offset));
        } else {
            mov(rax, ARGUMENT(bound[i], step_offset));
            add(ADDRESS(bound[i]), rax);
        }
    }
}

void
tsi_x86::end_rows()
{
    advance(offsetof(tsi_x86_argument, row_step));
    sub(r9, 1);
    jnz(row_start);
    sub(FRAME(planes), 1);
    const size_t after_planes = jump_forward(IF_ZERO);
    advance(offsetof(tsi_x86_argument, plane_step));
    jmp(plane_start);
    land(after_planes);
    for (int i = taken_count - 1; i >= SCRATCH_COUNT; i--) {
        pop(Reg64(held_in[i]));
    }
    vzeroupper();
    ret();
}

void
tsi_x86::control(const tsi_x86_instruction &in)
{
    argument_in_rax = -1;
    switch (in.code) {
    case TSI_X86_ENTER:
        endbr64();
        return mov(r8, rdi);
    case TSI_X86_BIND:
        return bind(in.b.number);
    case TSI_X86_BEGIN_ROWS:
        return begin_rows();
    case TSI_X86_BEGIN:
        lea(rax, ptr[rdi + in.immediate]);
        cmp(rax, rsi);
        loop_exit = jump_forward(IF_GREATER);
        loop_start = getCurr();
        return;
    case TSI_X86_END:
        add(rdi, in.immediate);
        lea(rax, ptr[rdi + in.immediate]);
        cmp(rax, rsi);
        jle(loop_start);
        return land(loop_exit);
    case TSI_X86_REPEAT_LAST: {
        cmp(rdi, rsi);
        const size_t if_done = jump_forward(IF_NOT_LESS);
        cmp(FRAME(last_vector), 0);
        const size_t if_forbidden = jump_forward(IF_NEGATIVE);
        mov(rdi, FRAME(last_vector));
        jmp(loop_start);
        land(if_done);
        return land(if_forbidden);
    }
    case TSI_X86_SKIP:
        return add(rdi, in.immediate);
    case TSI_X86_BEGIN_TAIL:
        cmp(rdi, rsi);
        loop_exit = jump_forward(IF_NOT_LESS);
        return kmovq(name_mask(TSI_X86_MASK_TAIL), FRAME(tail_mask));
    case TSI_X86_END_TAIL:
        return land(loop_exit);
    default:
        return end_rows();
    }
}

void
tsi_x86::emit(const tsi_x86_instruction &in)
{
    const int bytes = in.is_half ? vector_bytes / 2 : vector_bytes;
    if (in.code >= TSI_X86_ENTER) {
        control(in);
    } else if (in.is_tail) {
        move_tail(in);
    } else if (in.code == TSI_X86_LOAD) {
        load(in.out, ptr[locate(in.b)], in.immediate);
    } else if (in.code == TSI_X86_STORE) {
        store(ptr[locate(in.b)], in.a, in.immediate);
    } else if (in.code == TSI_X86_PREFETCH) {
        prefetch(in);
    } else if (in.b.space == TSI_X86_REGISTER) {
        const int b = in.b.number % TSI_X86_MASK_FIRST;
        compute(in, name_vector(b, bytes), name_vector(b, bytes / 2), Xmm(b));
    } else {
        const Xbyak::RegExp at = locate(in.b);
        compute(in, Xbyak::AddressFrame(8 * bytes)[at], ptr[at], ptr[at]);
    }
}

void
tsi_x86_emit(tsi_x86 *x86, const tsi_x86_instruction *instruction)
{
    x86->emit(*instruction);
}

// Only the constructor allocates, so no exception passes through `write`.
size_t
tsi_x86_assemble(void *memory, size_t bytes, int vector_bytes, bool (*write)(tsi_x86 *, void *),
                 void *context)
{
    try {
        Xbyak::ClearError();
        tsi_x86 x86(memory, bytes, vector_bytes);
        return write(&x86, context) && Xbyak::GetError() == 0 ? x86.getSize() : 0;
    } catch (const std::bad_alloc &) {
        return 0;
    }
}
