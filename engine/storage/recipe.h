// SPDX-License-Identifier: Apache-2.0
//
// The arguments by which a call describes a store to its tasks. One function says for each field
// both how it is written and how it is read and checked, so the two cannot differ:
//
//     x->count = tsi_recipe_number(recipe, x->count, 0, COUNT_MAX);
//
// Recipes are kept in journals, so each begins with its version.

#ifndef TSI_STORAGE_RECIPE_H
#define TSI_STORAGE_RECIPE_H

#include "engine/base/file_state.h"
#include "engine/base/vec.h"
#include "tessera/function.h"

// The version that is written. Version 1 has several fields in one integer, and may end early.
#define TSI_RECIPE_VERSION 2

// Sizes and places of a stored array, and its bytes, stay below this, so that a few of them add up.
#define TSI_RECIPE_SIZE_MAX (INT64_C(1) << 60)

// All zero is one that is written.
struct tsi_recipe {
    const tess_arguments *source; // of one that is read
    size_t at;                    // its next integer
    TSI_VEC(int64_t) integers;
    TSI_VEC(char) bytes;
    int version;     // once tsi_recipe_array() has passed
    bool has_failed; // memory is out, or what is read is not what it may be
};

void tsi_recipe_fini(struct tsi_recipe *recipe);

// What was written.
tess_arguments tsi_recipe_arguments(const struct tsi_recipe *recipe);

// Each writes `value` and returns it, or returns what it reads: after a failure `low`, or "".
int64_t tsi_recipe_number(struct tsi_recipe *recipe, int64_t value, int64_t low, int64_t high);
int tsi_recipe_int(struct tsi_recipe *recipe, int value, int low, int high);
bool tsi_recipe_flag(struct tsi_recipe *recipe, bool value);
const char *tsi_recipe_text(struct tsi_recipe *recipe, const char *value);

// Any eight bytes, in place.
void tsi_recipe_word(struct tsi_recipe *recipe, void *word);
void tsi_recipe_state(struct tsi_recipe *recipe, struct tsi_file_state *state);

// The number of integers that tsi_recipe_state() passes.
size_t tsi_recipe_state_integers(const struct tsi_recipe *recipe);

// Words at the end of a recipe. Those that one of version 1 lacks are read as zero.
void tsi_recipe_tail(struct tsi_recipe *recipe, uint64_t *const *words, int count);

// The version, dtype and shape with which the recipe of every stored array begins.
void tsi_recipe_array(struct tsi_recipe *recipe, tess_dtype *dtype, tess_shape *shape);

#endif
