// SPDX-License-Identifier: Apache-2.0
//
// Consecutive groups of random numbers (isa_draw.h).
//
// With AVX-512, the divisions and square roots of normal numbers take almost as long as all other
// instructions together. They have a unit of their own, but the processor does not look far enough
// ahead to find other work while it is busy. The stream therefore draws the bits of each group
// early, and puts their rounds between the divisions and roots of the group before. The arithmetic
// of each number is unchanged.

#ifndef TSI_KERNEL_ISA_DRAW_STREAM_H
#define TSI_KERNEL_ISA_DRAW_STREAM_H

#include "engine/kernel/isa_draw.h"

// Set `product`, `step` and `start` as for tsi_draw_near(), and call tsi_draw_stream_begin().
struct tsi_draw_stream {
    tsi_vector_u64 product[TSI_DRAW_GROUP];
    uint64_t step;
    struct tsi_draw_start start;
    struct tsi_draw_pairs ahead; // the bits of the next group, if they are drawn early
};

#if defined(TSI_ISA_avx512)
#define TSI_DRAW_OVERLAPS 1
#else
#define TSI_DRAW_OVERLAPS 0
#endif

#if TSI_DRAW_OVERLAPS

// Makes the compiler finish `x` here, so that it keeps the order of the source.
TSI_LANES_INLINE void
tsi_draw_fix(tsi_vector_f64 *x)
{
    __asm__ volatile("" : "+v"(*x));
}

TSI_LANES_INLINE void
tsi_draw_fix_words(struct tsi_draw_words *words)
{
    for (int g = 0; g < TSI_DRAW_SIDE; g++) {
        __asm__ volatile("" : "+v"(words->word[0][g]), "+v"(words->word[2][g]));
    }
}

TSI_LANES_INLINE void
tsi_draw_fixed_round(struct tsi_draw_words *words, const tsi_vector_u64 key[2])
{
    tsi_draw_round(words, key);
    tsi_draw_fix_words(words);
}

TSI_LANES_INLINE void
tsi_draw_fixed_split(tsi_vector_u64 h0, tsi_vector_f64 *k, tsi_vector_f64 *s)
{
    tsi_draw_split(h0, k, s);
    tsi_draw_fix(s);
}

TSI_LANES_INLINE void
tsi_draw_fixed_root(tsi_vector_f64 *x)
{
    *x = tsi_lanes_sqrt(*x);
    tsi_draw_fix(x);
}

// Turns the bits in `pairs` into normal numbers, and draws those of the next group meanwhile. A
// division takes as long as one round, and a root as long as two.
TSI_LANES_INLINE void
tsi_draw_overlapped(struct tsi_draw_stream *stream, const struct tsi_draw_recipe *recipe,
                    struct tsi_draw_pairs *pairs)
{
    static_assert(TSI_DRAW_GROUP == 4 && TSI_PHILOX_ROUNDS == 10, "the order below needs these");
    struct tsi_draw_words words;
    tsi_vector_f64 k[TSI_DRAW_SIDE];
    tsi_vector_f64 s[TSI_DRAW_SIDE];
    tsi_vector_f64 sine[TSI_DRAW_SIDE];
    tsi_vector_f64 cosine[TSI_DRAW_SIDE];
    tsi_draw_fixed_split(pairs->even[0], &k[0], &s[0]);
    tsi_draw_begin(stream->product, &stream->start, recipe, &words);
    tsi_draw_fix_words(&words);
    for (int g = 1; g < TSI_DRAW_SIDE; g++) {
        tsi_draw_fixed_split(pairs->even[g], &k[g], &s[g]);
        tsi_draw_fixed_round(&words, recipe->key[2 + g]);
    }
    tsi_draw_squares(s, k);

    tsi_draw_fixed_root(&k[0]);
    tsi_draw_fixed_round(&words, recipe->key[6]);
    tsi_draw_fixed_round(&words, recipe->key[7]);
    tsi_draw_fixed_root(&k[1]);
    tsi_draw_fixed_round(&words, recipe->key[8]);
    tsi_draw_last_round(&words, recipe, 0, &stream->ahead);
    tsi_draw_fixed_root(&k[2]);
    tsi_draw_legs(pairs->odd, sine, cosine);
    for (int g = 0; g < TSI_DRAW_SIDE; g++) {
        tsi_draw_fix(&sine[g]);
        tsi_draw_fix(&cosine[g]);
    }
    tsi_draw_fixed_root(&k[3]);

    tsi_draw_turn(recipe, k, sine, cosine, 0, pairs);
    for (int g = 0; g < TSI_DRAW_SIDE; g++) {
        stream->product[g] += stream->step;
    }
}

#endif

TSI_LANES_INLINE void
tsi_draw_stream_begin(struct tsi_draw_stream *stream, enum tsi_source source,
                      const struct tsi_draw_recipe *recipe)
{
    if (TSI_DRAW_OVERLAPS && source == TSI_SOURCE_NORMAL) {
        tsi_draw_near(stream->product, stream->step, TSI_DRAW_GROUP, &stream->start, recipe,
                      &stream->ahead);
    }
}

// Makes the elements of the first `count` registers of the next group.
TSI_LANES_INLINE void
tsi_draw_stream_next(struct tsi_draw_stream *stream, enum tsi_source source,
                     const struct tsi_draw_recipe *recipe, int count, bool is_last,
                     struct tsi_draw_pairs *pairs)
{
#if TSI_DRAW_OVERLAPS
    if (source == TSI_SOURCE_NORMAL) {
        *pairs = stream->ahead;
        if (is_last) {
            tsi_draw_normals(recipe, count, pairs);
        } else {
            tsi_draw_overlapped(stream, recipe, pairs);
        }
        return;
    }
#endif
    (void)is_last;
    tsi_draw_near(stream->product, stream->step, count, &stream->start, recipe, pairs);
    tsi_draw_elements(source, recipe, count, pairs);
}

#endif
