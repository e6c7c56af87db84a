// SPDX-License-Identifier: Apache-2.0
//
// Every field is one integer. That of a text is its place in the bytes, where a zero ends it.

#include "engine/storage/recipe.h"

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/limits.h"

void
tsi_recipe_fini(struct tsi_recipe *recipe)
{
    tsi_vec_fini(&recipe->integers);
    tsi_vec_fini(&recipe->bytes);
}

tess_arguments
tsi_recipe_arguments(const struct tsi_recipe *recipe)
{
    return (tess_arguments){.integers = recipe->integers.items,
                            .integer_count = recipe->integers.count,
                            .bytes = recipe->bytes.items,
                            .byte_count = recipe->bytes.count};
}

int64_t
tsi_recipe_number(struct tsi_recipe *recipe, int64_t value, int64_t low, int64_t high)
{
    const tess_arguments *source = recipe->source;
    if (source == NULL) {
        recipe->has_failed |= !tsi_vec_push(&recipe->integers, value);
        return value;
    }
    recipe->has_failed |= recipe->at >= source->integer_count ||
                          source->integers[recipe->at] < low || source->integers[recipe->at] > high;
    return recipe->has_failed ? low : source->integers[recipe->at++];
}

int
tsi_recipe_int(struct tsi_recipe *recipe, int value, int low, int high)
{
    return (int)tsi_recipe_number(recipe, value, low, high);
}

bool
tsi_recipe_flag(struct tsi_recipe *recipe, bool value)
{
    return tsi_recipe_number(recipe, value, 0, 1) == 1;
}

const char *
tsi_recipe_text(struct tsi_recipe *recipe, const char *value)
{
    const tess_arguments *source = recipe->source;
    const size_t at = (size_t)tsi_recipe_number(recipe, (int64_t)recipe->bytes.count, 0, INT64_MAX);
    if (source != NULL) {
        const size_t left = at < source->byte_count ? source->byte_count - at : 0;
        recipe->has_failed |=
            left == 0 ||
            memchr(source->bytes + at, 0, left < TSI_PATH_MAX ? left : TSI_PATH_MAX) == NULL;
        return recipe->has_failed ? "" : source->bytes + at;
    }
    const size_t count = strlen(value) + 1;
    if (tsi_vec_reserve(&recipe->bytes, count)) {
        memcpy(recipe->bytes.items + at, value, count);
        recipe->bytes.count += count;
    } else {
        recipe->has_failed = true;
    }
    return value;
}

void
tsi_recipe_word(struct tsi_recipe *recipe, void *word)
{
    int64_t value;
    memcpy(&value, word, sizeof value);
    value = tsi_recipe_number(recipe, value, INT64_MIN, INT64_MAX);
    memcpy(word, &value, sizeof value);
}

void
tsi_recipe_state(struct tsi_recipe *recipe, struct tsi_file_state *state)
{
    tsi_recipe_word(recipe, &state->mark);
    tsi_recipe_word(recipe, &state->seen_ns);
    if (recipe->version == 1) {
        const uint64_t fingerprint = state->fingerprint;
        *state = tsi_file_state_from_old(state->mark, state->seen_ns);
        state->fingerprint = fingerprint;
        return;
    }
    state->host = (uint32_t)tsi_recipe_number(recipe, state->host, 0, UINT32_MAX);
    state->system =
        (enum tsi_fs_kind)tsi_recipe_int(recipe, (int)state->system, 0, TSI_FS_RENUMBERING);
}

size_t
tsi_recipe_state_integers(const struct tsi_recipe *recipe)
{
    return recipe->version == 1 ? 2 : 4;
}

void
tsi_recipe_tail(struct tsi_recipe *recipe, uint64_t *const *words, int count)
{
    for (int i = 0; i < count; i++) {
        if (recipe->version != 1 || recipe->at < recipe->source->integer_count) {
            tsi_recipe_word(recipe, words[i]);
        } else {
            *words[i] = 0;
        }
    }
}

void
tsi_recipe_array(struct tsi_recipe *recipe, tess_dtype *dtype, tess_shape *shape)
{
    recipe->version = tsi_recipe_int(recipe, TSI_RECIPE_VERSION, 1, TSI_RECIPE_VERSION);
    *dtype = (tess_dtype)tsi_recipe_int(recipe, (int)*dtype, 0, UINT8_MAX);
    recipe->has_failed |= !tsi_dtype_is_valid((int)*dtype);
    shape->ndim = tsi_recipe_int(recipe, shape->ndim, 0, TESS_NDIM_MAX);
    for (int a = 0; a < shape->ndim; a++) {
        shape->size[a] = tsi_recipe_number(recipe, shape->size[a], 0, TSI_RECIPE_SIZE_MAX);
    }
}
