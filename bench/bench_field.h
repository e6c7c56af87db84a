// SPDX-License-Identifier: Apache-2.0
//
// A square array whose values are known in closed form:
//
//     x[i, j] = offset + amplitude · (cos(a·i) + 2·cos(a·j))
//
// Both waves are periodic, so averaging the four neighbours of each element only scales them.

#ifndef BENCH_FIELD_H
#define BENCH_FIELD_H

#include "tessera.h"

struct bench_field {
    int64_t cuts; // chunks along each axis
    int64_t side; // a multiple of `cuts`
    double offset;
    double amplitude;
};

// Returns a field of about `bytes` in at least `chunks` square chunks, none larger than
// `chunk_bytes`.
struct bench_field bench_field_of(double bytes, int64_t chunks, double chunk_bytes);

double bench_field_bytes(const struct bench_field *field);

// Returns the expression of the field in the given chunks.
tess_array *bench_field_array(tess_session *session, const struct bench_field *field,
                              int64_t chunk_rows, int64_t chunk_columns);

// Returns the field that results from `steps` averages of the four neighbours.
struct bench_field bench_field_smoothed(const struct bench_field *field, int steps);

// Computes the sums of all rows and columns of `x`, and compares them with those of the field.
// Returns false after bench_fail().
bool bench_field_check(tess_session *session, const struct bench_field *field, tess_array *x);

// Returns whether `found` is within `tolerance` of `expected`, and otherwise calls bench_fail().
bool bench_check_value(const char *what, int64_t index, double found, double expected,
                       double tolerance);

#endif
