// SPDX-License-Identifier: Apache-2.0
//
// The expected sums are computed here, without the engine. A wrong element changes the sum of its
// row. The waves have another phase in each chunk, so a misplaced chunk or halo changes sums too.

#include "bench/bench_field.h"

#include <math.h>
#include <stdlib.h>

#include "bench/bench.h"

// The approximate length of the waves, in elements.
#define WAVELENGTH 13
#define CHUNK_SIDE_MIN 16
// The rounding error that each element may add to a sum.
#define TOLERANCE 1e-9

struct bench_field
bench_field_of(double bytes, int64_t chunks, double chunk_bytes)
{
    const double cuts = ceil(sqrt(fmax((double)chunks, bytes / chunk_bytes)));
    const double chunk_side = fmax(floor(sqrt(bytes / sizeof(double)) / cuts), CHUNK_SIDE_MIN);
    return (struct bench_field){
        .cuts = (int64_t)cuts, .side = (int64_t)(cuts * chunk_side), .amplitude = 1};
}

double
bench_field_bytes(const struct bench_field *field)
{
    return (double)field->side * (double)field->side * sizeof(double);
}

// The number of periods along an axis is one more than a multiple of the number of chunks.
static double
frequency_of(const struct bench_field *field)
{
    const int64_t periods = field->side / (WAVELENGTH * field->cuts) * field->cuts + 1;
    return 2 * M_PI * (double)periods / (double)field->side;
}

static tess_array *
make_wave(tess_session *session, const struct bench_field *field, int64_t chunk, double weight)
{
    tess_array *indices = tess_arange(session, 0, field->side, 1, TESS_CHUNKS(chunk), TESS_F64);
    tess_array *wave = tess_cos(tess_multiply(indices, tess_scalar(session, frequency_of(field))));
    return tess_multiply(wave, tess_scalar(session, weight * field->amplitude));
}

tess_array *
bench_field_array(tess_session *session, const struct bench_field *field, int64_t chunk_rows,
                  int64_t chunk_columns)
{
    tess_array *down = tess_expand_dims(make_wave(session, field, chunk_rows, 1), TESS_AXIS(1));
    tess_array *across = make_wave(session, field, chunk_columns, 2);
    return tess_add(tess_add(down, across), tess_scalar(session, field->offset));
}

struct bench_field
bench_field_smoothed(const struct bench_field *field, int steps)
{
    struct bench_field smoothed = *field;
    smoothed.amplitude *= pow((1 + cos(frequency_of(field))) / 2, steps);
    return smoothed;
}

bool
bench_check_value(const char *what, int64_t index, double found, double expected, double tolerance)
{
    if (fabs(found - expected) <= tolerance) {
        return true;
    }
    bench_fail("wrong value: %s %lld is %.12g instead of %.12g", what, (long long)index, found,
               expected);
    return false;
}

// The wave along the summed axis has whole periods, and so adds nothing.
static bool
check_sums(const struct bench_field *field, const char *what, const double *sums, double weight)
{
    const double side = (double)field->side;
    bool ok = true;
    for (int64_t i = 0; i < field->side && ok; i++) {
        const double wave = weight * field->amplitude * cos(frequency_of(field) * (double)i);
        ok = bench_check_value(what, i, sums[i], side * (field->offset + wave), side * TOLERANCE);
    }
    return ok;
}

bool
bench_field_check(tess_session *session, const struct bench_field *field, tess_array *x)
{
    const size_t bytes = (size_t)field->side * sizeof(double);
    double *sums = calloc(2, bytes);
    if (sums == NULL) {
        bench_fail("out of memory");
        return false;
    }
    tess_array *const arrays[] = {tess_sum(x, TESS_AXIS(1)), tess_sum(x, TESS_AXIS(0))};
    void *const outs[] = {sums, sums + field->side};
    bool ok = tess_compute_many(arrays, outs, (const size_t[]){bytes, bytes}, 2) == TESS_OK;
    if (!ok) {
        bench_fail("%s", tess_session_error(session));
    }
    ok = ok && check_sums(field, "the sum of row", sums, 1) &&
         check_sums(field, "the sum of column", sums + field->side, 2);
    free(sums);
    return ok;
}
