// SPDX-License-Identifier: Apache-2.0
//
// Encodes instructions with Xbyak. This is the only C++ in the library.
//
// The parameters of a tsi_x86_loop stay in rdi, rsi, rdx, rcx and r8, and rax holds the argument
// that was used last. A loop calls nothing and does not use the stack.

extern "C" {
#include "engine/codegen/x86.h"
}

#define XBYAK_NO_EXCEPTION
#include <xbyak/xbyak.h>

using Xbyak::Operand;
using Xbyak::Xmm;
using Xbyak::Ymm;

struct tsi_x86 : Xbyak::CodeGenerator {
    tsi_x86(void *memory, size_t bytes) : CodeGenerator(bytes, memory)
    {
    }
    Xbyak::RegExp locate(const tsi_x86_place &place);
    void load(int number, const Xbyak::Address &from, int bytes);
    void store(const Xbyak::Address &to, int number, int bytes);
    void compute(const tsi_x86_instruction &in, const Operand &b, const Operand &half_b);
    void emit(const tsi_x86_instruction &in);

    const void *loop_start = nullptr;
    int argument_in_rax = -1;
};

static Xmm
name_vector(int number, bool is_half)
{
    return Xmm(is_half ? Operand::XMM : Operand::YMM, number);
}

Xbyak::RegExp
tsi_x86::locate(const tsi_x86_place &place)
{
    const size_t offset = static_cast<size_t>(place.offset_bytes);
    if (place.space != TSI_X86_ARGUMENT) {
        return (place.space == TSI_X86_LITERALS ? rcx : r8) + offset;
    }
    if (argument_in_rax != place.number) {
        mov(rax, ptr[rdx + place.number * sizeof(void *)]);
        argument_in_rax = place.number;
    }
    return place.scale == 0 ? rax + offset : rax + rdi * place.scale + offset;
}

void
tsi_x86::load(int number, const Xbyak::Address &from, int bytes)
{
    switch (bytes) {
    case 1:
        return vpbroadcastb(Ymm(number), from);
    case 2:
        return vpbroadcastw(Ymm(number), from);
    case 4:
        return vbroadcastss(Ymm(number), from);
    case 8:
        return vbroadcastsd(Ymm(number), from);
    default:
        return vmovups(name_vector(number, bytes == 16), from);
    }
}

void
tsi_x86::store(const Xbyak::Address &to, int number, int bytes)
{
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
        return vmovups(to, name_vector(number, bytes == 16));
    }
}

#define UNARY (out, b)
#define UNARY_WITH (out, b, in.immediate)
#define WHOLE_WITH (Ymm(in.out), b, in.immediate)
#define BINARY (out, a, b)
#define BINARY_WITH (out, a, b, in.immediate)
#define TERNARY (out, a, b, name_vector(in.c, in.is_half))
#define WIDEN (out, half_b)
#define NARROW (Xmm(in.out), b)
#define TSI_X86(NAME, form, mnemonic)                                                              \
    case TSI_X86_##NAME:                                                                           \
        return mnemonic form;

void
tsi_x86::compute(const tsi_x86_instruction &in, const Operand &b, const Operand &half_b)
{
    const Xmm out = name_vector(in.out, in.is_half);
    const Xmm a = name_vector(in.a, in.is_half);
    switch (in.code) {
#include "engine/codegen/x86.def"
    }
}

void
tsi_x86::emit(const tsi_x86_instruction &in)
{
    switch (in.code) {
    case TSI_X86_LOAD:
        return load(in.out, ptr[locate(in.b)], in.immediate);
    case TSI_X86_STORE:
        return store(ptr[locate(in.b)], in.a, in.immediate);
    case TSI_X86_PREFETCH:
        return prefetcht0(ptr[locate(in.b)]);
    case TSI_X86_BEGIN:
        endbr64();
        loop_start = getCurr();
        argument_in_rax = -1;
        return;
    case TSI_X86_END:
        add(rdi, in.immediate);
        cmp(rdi, rsi);
        jl(loop_start);
        vzeroupper();
        return ret();
    default:
        if (in.b.space == TSI_X86_REGISTER) {
            return compute(in, name_vector(in.b.number, in.is_half), Xmm(in.b.number));
        }
        const Xbyak::RegExp address = locate(in.b);
        return compute(in, (in.is_half ? xword : yword)[address], ptr[address]);
    }
}

size_t
tsi_x86_emit(tsi_x86 *x86, const tsi_x86_instruction *instruction)
{
    const size_t offset = x86->getSize();
    x86->emit(*instruction);
    return offset;
}

// Only the constructor allocates, so no exception passes through `write`.
size_t
tsi_x86_assemble(void *memory, size_t bytes, bool (*write)(tsi_x86 *, void *), void *context)
{
    try {
        Xbyak::ClearError();
        tsi_x86 x86(memory, bytes);
        return write(&x86, context) && Xbyak::GetError() == 0 ? x86.getSize() : 0;
    } catch (const std::bad_alloc &) {
        return 0;
    }
}
