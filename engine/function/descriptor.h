// SPDX-License-Identifier: Apache-2.0
//
// Descriptors of primitives: the library's functions on chunks. Each row of
// engine/ops/operations.def declares, for a primitive NAME:
//
//     tsi_NAME_descriptor     the descriptor
//     tsi_NAME_parameters     a struct with its parameters
//     tsi_function_NAME()     its kernel
//     tsi_rule_NAME(), tsi_resources_NAME()    which are defined only if a row refers to them
//
// Programs may come from untrusted peers. A kernel can rely on the numbers of boxes in its
// descriptor, on the C types of its parameters, and on each box having `count` elements, the
// product of its sizes. It checks everything else.

#ifndef TSI_FUNCTION_DESCRIPTOR_H
#define TSI_FUNCTION_DESCRIPTOR_H

#include "engine/base/arena.h"
#include "engine/base/grid.h"
#include "engine/function/parameters.h"
#include "tessera/function.h"

// The axes on which a slice of the result equals the result for a slice of the inputs.
enum tsi_crossing {
    TSI_CROSSES_NONE,
    TSI_CROSSES_OTHER_AXES, // all but its parameter of kind AXIS
    TSI_CROSSES_WINDOWS,    // that axis too, along which it reads a window for each element
};

// What a task needs beside its boxes.
struct tsi_resources {
    uint64_t workspace_bytes; // for task->take()
    uint64_t cost_ns;         // 0: estimated from the number of elements
    bool uses_blas;
    bool waits; // mostly for a server, between tsi_gate_pause() and tsi_gate_resume()
};

// Changes `result`, which begins as the grid of the first input, into that of the result.
typedef void tsi_shape_rule(const void *parameters, const struct tsi_grid *const *inputs,
                            struct tsi_grid *result);

// `largest` has the parameters, the dtypes and the largest size on each axis of the first result
// and the first TSI_RULE_INPUTS_MAX inputs. The result also has its shape. No box has data.
typedef struct tsi_resources tsi_resource_rule(const tess_task *largest);

enum { TSI_RULE_INPUTS_MAX = 3 };

struct tsi_field {
    enum tsi_parameter kind;
    size_t offset;
};

struct tsi_descriptor {
    const char *name;
    const struct tsi_field *parameters;
    tess_status (*kernel)(tess_task *task);
    int inputs[2];                // at least, at most
    int other_results;            // beyond the first
    tess_dtype dtype;             // of the result; TESS_NONE: that of the first input
    tsi_shape_rule *rule;         // NULL: the shape and chunks of the first input
    const char *form;             // of a primitive on matrices (engine/ops/linalg/dense_kernel.h)
    tsi_resource_rule *resources; // NULL: no workspace
    enum tsi_crossing crossing;
    // If it is not 0, the planner may split tasks on all axes of the result but so many, from the
    // parameter of kind AXIS on. A primitive that slices cross has 1 by default.
    int tied_axes;
    bool moves;      // it does not compute with elements, so 16-bit floats are not widened for it
    bool strided;    // it takes boxes with strides (function.h)
    bool by_chunk;   // its loop has one element for each task, so tasks of empty chunks run too
    bool infallible; // no value makes it fail, so it may run before the program asks for it
};

#define TSI_MEMBER(context, index, kind, name, extra, ...) TSI_TYPE_##kind(extra) name;
#define TSI_DECLARE(name)                                                                          \
    extern const struct tsi_descriptor tsi_##name##_descriptor;                                    \
    tess_status tsi_function_##name(tess_task *task);                                              \
    tsi_shape_rule tsi_rule_##name;                                                                \
    tsi_resource_rule tsi_resources_##name;
#define TSI_PRIMITIVE(name, parameters, ...)                                                       \
    typedef struct {                                                                               \
        TSI_EACH(TSI_MEMBER, ~, TSI_UNPACK parameters)                                             \
    } tsi_##name##_parameters;                                                                     \
    TSI_DECLARE(name)
#define TSI_SIBLING(name, other, ...)                                                              \
    typedef tsi_##other##_parameters tsi_##name##_parameters;                                      \
    TSI_DECLARE(name)
#include "engine/ops/operations.def"

// Room for the parameters of any primitive.
union tsi_parameters {
#define TSI_PRIMITIVE(name, ...) tsi_##name##_parameters name;
#define TSI_SIBLING(...)
#include "engine/ops/operations.def"
};

// All descriptors, followed by NULL.
extern const struct tsi_descriptor *const tsi_descriptors[];

// NULL if the library has no primitive of that name.
const struct tsi_descriptor *tsi_descriptor_find(const char *name);

// Converts parameters to the arguments that a program stores. Those point into `parameters` and
// `arena`. Returns false if memory runs out.
bool tsi_descriptor_encode(const struct tsi_descriptor *descriptor, const void *parameters,
                           struct tsi_arena *arena, tess_arguments *arguments);

// The reverse. Returns false if there are too few arguments or one is out of its type's range.
bool tsi_descriptor_decode(const struct tsi_descriptor *descriptor, const tess_arguments *arguments,
                           union tsi_parameters *parameters);

// The value of the parameter of kind AXIS, or −1 if there is none.
int tsi_descriptor_axis(const struct tsi_descriptor *descriptor, const void *parameters);

#endif
