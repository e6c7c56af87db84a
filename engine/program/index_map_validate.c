// SPDX-License-Identifier: Apache-2.0
//
// The rules that an index map from a peer has to keep, and the names of its special cases.
//
// Offsets, strides times sizes, and extents are each at most TSI_MAP_NUMBER_MAX, and so are sizes
// of axes; so the sums of a few of them that index_map.c makes fit 64 bits.

#include "engine/program/chunk_list.h"
#include "engine/program/index_map.h"

#include <stdckdint.h>
#include <stddef.h>

#include "engine/base/memory.h"

// Who reads by a map. Only a plain one has to stay inside its source.
enum reader { PLAIN, CALL, JOIN };

static bool
is_moderate(int64_t number)
{
    return -TSI_MAP_NUMBER_MAX <= number && number <= TSI_MAP_NUMBER_MAX;
}

static bool
is_list_valid(const struct tsi_map_axis *rule, const struct tsi_grid *loop,
              const struct tsi_axis *source)
{
    return rule->axis >= 0 && rule->by_chunks && rule->offset == 0 && rule->stride == 0 &&
           rule->extent == 1 && rule->list->count == loop->axis[rule->axis].count &&
           rule->list->high < source->count && tsi_axis_chunk_size_min(&loop->axis[rule->axis]) > 0;
}

static tess_status
validate_axis(const struct tsi_map_axis *rule, const struct tsi_grid *loop,
              const struct tsi_axis *source, enum reader reader, struct tsi_error *error)
{
    if (rule->axis < -1 || rule->axis >= loop->ndim) {
        return tsi_error_set(error, TESS_EPROTOCOL, "names axis %d of a loop of %d axes",
                             rule->axis, loop->ndim);
    }
    const int64_t size = rule->axis < 0    ? 1
                         : rule->by_chunks ? loop->axis[rule->axis].count
                                           : loop->axis[rule->axis].size;
    int64_t reach = 0;
    if (rule->extent < 1 || !is_moderate(rule->extent) || !is_moderate(rule->offset) ||
        !is_moderate(rule->stride) || !is_moderate(size) || !is_moderate(source->size) ||
        ckd_mul(&reach, rule->stride, size) || !is_moderate(reach)) {
        return tsi_error_set(error, TESS_EPROTOCOL, "has an offset, stride or extent out of range");
    }
    if (rule->list != NULL && !is_list_valid(rule, loop, source)) {
        return tsi_error_set(error, TESS_EPROTOCOL, "has a list that does not fit its chunks");
    }
    const bool is_call = reader == CALL;
    const bool has_gaps = rule->axis >= 0 && (rule->stride < 0 || rule->stride > rule->extent);
    if (rule->by_chunks ? !is_call : is_call && has_gaps) {
        return tsi_error_set(error, TESS_EPROTOCOL, "%s",
                             is_call ? "leaves gaps in a box" : "counts chunks");
    }
    if (rule->extent > 1 || reader != PLAIN || tsi_grid_element_count(loop) == 0) {
        return TESS_OK;
    }
    const int64_t last = rule->offset + (rule->axis < 0 ? 0 : rule->stride * (size - 1));
    if (rule->offset < 0 || rule->offset >= source->size || last < 0 || last >= source->size) {
        return tsi_error_set(error, TESS_EPROTOCOL, "goes from %lld to %lld on an axis of %lld",
                             (long long)rule->offset, (long long)last, (long long)source->size);
    }
    return TESS_OK;
}

static tess_status
validate_map(const struct tsi_index_map *map, const struct tsi_grid *loop,
             const struct tsi_grid *source, enum reader reader, struct tsi_error *error)
{
    if (map->ndim != source->ndim) {
        return tsi_error_set(error, TESS_EPROTOCOL, "has %d axes, its source %d", map->ndim,
                             source->ndim);
    }
    uint32_t named = 0;
    for (int i = 0; i < map->ndim; i++) {
        const struct tsi_map_axis *rule = &map->axis[i];
        const tess_status status = validate_axis(rule, loop, &source->axis[i], reader, error);
        if (status != TESS_OK) {
            tsi_error_prefix(error, "axis %d", i);
            return status;
        }
        const uint32_t bit = rule->axis < 0 ? 0 : UINT32_C(1) << rule->axis;
        if ((named & bit) != 0) {
            return tsi_error_set(error, TESS_EPROTOCOL, "names loop axis %d twice", rule->axis);
        }
        named |= bit;
    }
    return TESS_OK;
}

tess_status
tsi_index_map_validate(const struct tsi_index_map *map, const struct tsi_grid *loop,
                       const struct tsi_grid *source, struct tsi_error *error)
{
    return validate_map(map, loop, source, PLAIN, error);
}

tess_status
tsi_index_map_validate_call(const struct tsi_index_map *map, const struct tsi_grid *loop,
                            const struct tsi_grid *source, struct tsi_error *error)
{
    return validate_map(map, loop, source, CALL, error);
}

tess_status
tsi_index_map_validate_join(const struct tsi_index_map *map, const struct tsi_grid *loop,
                            const struct tsi_grid *source, struct tsi_error *error)
{
    return validate_map(map, loop, source, JOIN, error);
}

// Whether windows lie side by side, as in a tree.
static bool
is_tree_axis(const struct tsi_map_axis *rule, const struct tsi_grid *loop)
{
    const bool is_one = rule->axis < 0 || loop->axis[rule->axis].size <= 1;
    return rule->offset == 0 && (rule->stride == rule->extent || is_one);
}

// What is special about a map, for its name.
struct traits {
    bool is_window;
    bool is_tree; // if it is a window
    bool is_slice;
    bool is_permuted;
    bool is_recut;
    uint32_t named; // loop axes
};

static void
note_axis(const struct tsi_map_axis *rule, const struct tsi_grid *loop,
          const struct tsi_axis *source, struct traits *traits)
{
    if (rule->extent > 1) {
        traits->is_window = true;
        traits->is_tree = traits->is_tree && is_tree_axis(rule, loop);
    } else if (rule->axis < 0) {
        traits->is_slice = traits->is_slice || source->size > 1;
    } else {
        const struct tsi_axis *cut = &loop->axis[rule->axis];
        const bool is_whole = rule->offset == 0 && rule->stride == 1 && cut->size == source->size;
        traits->is_slice = traits->is_slice || !is_whole;
        traits->is_recut = traits->is_recut || (is_whole && !tsi_axis_equal(cut, source));
    }
    if (rule->axis >= 0) {
        traits->is_permuted = traits->is_permuted || traits->named >> rule->axis > 0;
        traits->named |= UINT32_C(1) << rule->axis;
    }
}

// Whether loop indices that the map does not see repeat its elements.
static bool
is_repeated(const struct traits *traits, const struct tsi_grid *loop)
{
    for (int i = 0; i < loop->ndim; i++) {
        if ((traits->named >> i & 1) == 0 && loop->axis[i].size > 1) {
            return true;
        }
    }
    return false;
}

const char *
tsi_index_map_name(const struct tsi_index_map *map, const struct tsi_grid *loop,
                   const struct tsi_grid *source)
{
    struct traits traits = {.is_tree = true};
    for (int i = 0; i < map->ndim; i++) {
        if (map->axis[i].by_chunks) {
            return "chunks";
        }
        note_axis(&map->axis[i], loop, &source->axis[i], &traits);
    }
    if (traits.is_window) {
        return traits.is_tree ? "tree" : "overlap";
    }
    if (traits.is_slice) {
        return "slice";
    }
    if (traits.is_permuted) {
        return "permute";
    }
    if (is_repeated(&traits, loop)) {
        return "broadcast";
    }
    return traits.is_recut ? "rechunk" : "identity";
}
