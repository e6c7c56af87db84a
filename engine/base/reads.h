// SPDX-License-Identifier: Apache-2.0
//
// What a loop reads along one axis of an input. Loop index i touches
//
//     offset + stride·i[axis] + t     for 0 <= t < extent
//
// cut to the input; with axis = −1, stride·i is left out. At most one axis of an input names a loop
// axis. Both sides count elements, or, in a call with `by_chunks`, both count chunks. Where a call
// counts elements, 0 <= stride <= extent, so that its boxes have no gaps.

#ifndef TSI_BASE_READS_H
#define TSI_BASE_READS_H

#include <stdint.h>
#include <string.h>

struct tsi_map_axis {
    int axis; // of the loop, or −1
    bool by_chunks;
    int64_t offset;
    int64_t stride;
    int64_t extent; // at least 1
    // Only in programs: the chunk that each chunk of the loop reads (engine/program/chunk_list.h).
    const struct tsi_chunk_list *list;
};

// The bound of offsets, sizes, and strides times sizes in a program.
#define TSI_MAP_NUMBER_MAX (INT64_C(1) << 59)

// Of the `count` loop indices from `start` on, those for which a rule of extent 1 stays inside an
// axis of `size` are `*first` to `*end` − 1, counted from `start`. If there are none, both are 0.
static inline void
tsi_map_axis_clip(const struct tsi_map_axis *rule, int64_t start, int64_t count, int64_t size,
                  int64_t *first, int64_t *end)
{
    const int64_t stride = rule->axis < 0 ? 0 : rule->stride;
    const int64_t origin = rule->offset + stride * start;
    const int64_t step = stride < 0 ? -stride : stride;
    // How far the nearest and the farthest element are, in the direction of the stride.
    const int64_t near = stride < 0 ? origin - (size - 1) : -origin;
    const int64_t far = near + size - 1;
    *first = near <= 0 ? 0 : step == 0 ? count : (near - 1) / step + 1;
    *end = far < 0 ? 0 : step == 0 || far / step >= count ? count : far / step + 1;
    if (*first >= *end) {
        *first = *end = 0;
    }
}

// How the names of the library's own functions begin.
#define TSI_FUNCTION_OWN "tessera."

// The function that unpickles Python code and runs it. Only workers that allow this offer it.
#define TSI_FUNCTION_PICKLED "python.pickled"

// The Python functions that workers find by name, and those that only their own process has.
#define TSI_FUNCTION_PYTHON "python"
#define TSI_FUNCTION_PYTHON_LOCAL "python.local"

static inline bool
tsi_function_is_python(const char *name)
{
    return strcmp(name, TSI_FUNCTION_PYTHON) == 0 || strcmp(name, TSI_FUNCTION_PYTHON_LOCAL) == 0 ||
           strcmp(name, TSI_FUNCTION_PICKLED) == 0;
}

// In a declaration, either name may be followed by a line break and the name that people know the
// function by.
#define TSI_FUNCTION_LABEL_MARK '\n'

// These three take at most one integer, a token, and bytes. With more integers they run a chain of
// stages, each on the result of the one before. Each stage then has three integers: its token, how
// many of the bytes are its own, and the dtype of its result. All results have the same shape.
#define TSI_STAGE_WORDS 3

// If the first stage is a source, three more integers for each axis of the loop may follow its own:
// a start, this mark and a step. Index i of the result then stands for index start + step * i of
// the source.
//
// In tess_from_slices(), a second integer after the token declares how many of the last axes of the
// first result are never sliced, such as the characters of a string. The loop lacks those axes.
#define TSI_STAGE_SELECTION (-1)

// The function that the engine is itself: its one result has the bytes of its inputs' boxes, one
// after the other. A chunk that is all of it is handed on without a copy. It joins and reshapes.
// It also hands on whole chunks of accumulators.
#define TSI_FUNCTION_PASS "tessera.pass"

// The function that writes chunks to a store.
#define TSI_FUNCTION_WRITE "tessera.write_chunks"

// The function that takes rows from listed chunks. Its integers are an axis, and for each of its
// chunks along that axis a chunk of its first input. An expression says that it reads the whole
// axis, and the planner narrows that to the list.
#define TSI_FUNCTION_GATHER_CHUNKS "tessera.gather_chunks"

// The function that takes one result, whose number is its argument, of a task that has several.
#define TSI_FUNCTION_PICK "tessera.pick"

// The function that merges the accumulators of a window of chunks of each input, in their order.
// Loop axis a is source axis a. On folded axes both have one element a chunk, and windows do not
// overlap; on the others they are cut alike. Where it makes results and not accumulators, its two
// reals are the number of elements in each, and ddof.
#define TSI_FUNCTION_FOLD "tessera.fold"

// The function that cuts accumulators: each of its chunks is a part of one chunk of its input.
#define TSI_FUNCTION_PART "tessera.part"

// The function that waits for chunks and makes nothing. If it has bytes they are a path, which it
// gives to the file that was written along its first inputs.
#define TSI_FUNCTION_JOIN "tessera.join"

#endif
