// SPDX-License-Identifier: Apache-2.0
//
// The builder of operations. The files of a family include this header, which brings in:
//
//     array.h     checks of arrays, their dtypes, slices and views
//     chunking.h  grids
//     step.h      calls of primitives
//
// An operation is built from other public functions and from primitives. A builder lives from its
// beginning to its end. It frees the intermediate arrays that the result does not need, provides
// temporary memory, and remembers the first failure. Errors and plans name the outermost operation.
//
// Every function that makes an array passes a failed array on. The body of an operation therefore
// checks for failure only before it looks into an array or a list.

#ifndef TSI_OPS_BUILDER_H
#define TSI_OPS_BUILDER_H

#include "tessera.h"

// Calls made by an operation must not replace the source line that the user's call recorded. Their
// operands are always arrays.
#undef TESS_SITED
#undef TESS_SITED_STATUS
#define TESS_SITED(type, call) (call)
#define TESS_SITED_STATUS(call) (call)
#undef TESS_GIVEN_OPERAND
#define TESS_GIVEN_OPERAND(x) x

#include "engine/graph/session.h"
#include "engine/ops/array.h"
#include "engine/ops/chunking.h"
#include "engine/ops/step.h"

enum { TSI_BUILDER_RESULTS_MAX = 4 };

struct tsi_builder {
    tess_session *session; // NULL if the operation could not begin
    const char *name;
    tess_array *failed;
    struct tsi_arena arena;
    struct tsi_builder *outer;
    bool has_numbers;  // some operands were given as numbers (tessera/operand.h)
    bool takes_stream; // of the session, if the operation succeeds
    uint32_t stream;
    // For parameters of kind OUT: the caller's pointers, which may be NULL, and their values.
    int result_count;
    tess_array **wanted[TSI_BUILDER_RESULTS_MAX];
    tess_array *results[TSI_BUILDER_RESULTS_MAX];
};

// Defines the body of a row of operations.def. It has the parameter `builder` and those of the row,
// except for the session. It returns the first result of kind OUT and stores the others in
// `builder->results`. Its arrays are sound and belong to one session, and an AXIS is not negative.
#define TSI_BUILD(name, ...)                                                                       \
    tess_array *tsi_build_##name(struct tsi_builder *builder __attribute__((unused)), __VA_ARGS__)

// Expands to its further arguments, unless the builder holds parameters of that kind.
#define TSI_IF_INPUT(kind, ...) TSI_SECOND(TSI_IS_##kind, TSI_UNPACK, ~)(__VA_ARGS__)
#define TSI_IS_OUT ~, TSI_NOTHING
#define TSI_IS_SESSION ~, TSI_NOTHING
#define TSI_IS_STREAM ~, TSI_NOTHING
#define TSI_NOTHING(...)
#define TSI_SECOND(...) TSI_SECOND_OF(__VA_ARGS__)
#define TSI_SECOND_OF(first, second, ...) second

#define TSI_INPUT(context, index, kind, name, extra, ...)                                          \
    TSI_IF_INPUT(kind, , TSI_TYPE_##kind(extra))
#define TSI_VARIANT(name, label, returns, ...)                                                     \
    tess_array *tsi_build_##name(struct tsi_builder *TSI_EACH(TSI_INPUT, ~, __VA_ARGS__));
#include "engine/ops/operations.def"

// Begin an operation by hand, if a descriptor cannot express its parameters. They return false if
// the list is empty, or if an operand or the session is not sound. The end is called in any case.
bool tsi_builder_begin(struct tsi_builder *builder, tess_array *const *operands, int64_t count,
                       const char *name);
bool tsi_builder_begin_in(struct tsi_builder *builder, tess_session *session, const char *name);

// Fails unless the list has arrays, all sound and of the builder's session.
bool tsi_builder_operands(struct tsi_builder *builder, tess_array *const *operands, int64_t count);

// Returns `result` or the first failure. The caller owns it once.
tess_array *tsi_builder_end(struct tsi_builder *builder, tess_array *result);

// The same with several results. If anything has failed, all of them are that failed array.
tess_status tsi_builder_end_all(struct tsi_builder *builder, tess_array **results, int64_t count);

// Changes the name, a literal, that errors and plans show.
void tsi_builder_rename(struct tsi_builder *builder, const char *name);

// Whether nothing has failed so far, `x` included.
bool tsi_builder_ok(struct tsi_builder *builder, tess_array *x);

// Fails with a message that begins with the shape of `x`, unless that is NULL.
tess_array *tsi_builder_fail(struct tsi_builder *builder, tess_array *x, tess_status status,
                             const char *format, ...) __attribute__((format(printf, 4, 5)));

// Replaces a number (engine/graph/arguments/operand.h) by a scalar to combine with `partner`.
bool tsi_builder_number(struct tsi_builder *builder, tess_array **number, tess_array *partner);

// Fails unless `dtype` is one.
bool tsi_builder_dtype(struct tsi_builder *builder, tess_dtype dtype);

// Counts `*axis` from the first. Fails if `x` has no such axis.
bool tsi_builder_axis(struct tsi_builder *builder, tess_array *x, int *axis);

// Finds the set of the axes of `x` that `axes` names, one bit each, or fails.
bool tsi_builder_axes(struct tsi_builder *builder, tess_array *x, tess_axes axes, uint32_t *set);

// Zeroed memory that lasts until the end; NULL after a failure.
void *tsi_builder_alloc(struct tsi_builder *builder, int64_t count, size_t bytes);

// Computes the elements of `x` now, as int64; NULL after a failure.
int64_t *tsi_builder_compute(struct tsi_builder *builder, tess_array *x);

// The axis whose chunks have these sizes. After a failure, it is some valid axis.
struct tsi_axis tsi_builder_chunks(struct tsi_builder *builder, const int64_t *sizes,
                                   int64_t count);

#endif
