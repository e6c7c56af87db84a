// SPDX-License-Identifier: Apache-2.0
//
// Axes are taken in the order of their strides. Those of one element do not count.

#include "engine/runtime/span.h"

#include "engine/base/saturate.h"

struct step {
    uint64_t bytes;
    int64_t count;
};

// Returns the number of steps, which are sorted by their bytes.
static int
list_steps(const tess_shape *shape, const int64_t *strides, struct step steps[TESS_NDIM_MAX])
{
    int count = 0;
    for (int a = 0; a < shape->ndim; a++) {
        if (shape->size[a] == 1) {
            continue;
        }
        const uint64_t bytes = strides[a] < 0 ? -(uint64_t)strides[a] : (uint64_t)strides[a];
        int at = count++;
        for (; at > 0 && steps[at - 1].bytes > bytes; at--) {
            steps[at] = steps[at - 1];
        }
        steps[at] = (struct step){bytes, shape->size[a]};
    }
    return count;
}

static bool
is_empty(const tess_shape *shape)
{
    for (int a = 0; a < shape->ndim; a++) {
        if (shape->size[a] == 0) {
            return true;
        }
    }
    return false;
}

static uint64_t
find_common_divisor(uint64_t a, uint64_t b)
{
    return b == 0 ? a : find_common_divisor(b, a % b);
}

struct tsi_span
tsi_span_of(const void *data, const tess_shape *shape, const int64_t *strides, size_t item_bytes)
{
    if (is_empty(shape)) {
        return (struct tsi_span){0};
    }
    struct tsi_span span = {(uintptr_t)data, (uintptr_t)data + item_bytes, .run_bytes = item_bytes};
    for (int a = 0; a < shape->ndim; a++) {
        const uintptr_t reach = (uintptr_t)(shape->size[a] - 1) * (uintptr_t)strides[a];
        span.low += strides[a] < 0 ? reach : 0;
        span.high += strides[a] > 0 ? reach : 0;
    }
    struct step steps[TESS_NDIM_MAX];
    const int count = list_steps(shape, strides, steps);
    for (int i = 0; i < count; i++) {
        if (steps[i].bytes == span.run_bytes) {
            span.run_bytes *= (uint64_t)steps[i].count;
        } else {
            span.period = find_common_divisor(span.period, steps[i].bytes);
        }
    }
    return span;
}

bool
tsi_span_may_overlap(const struct tsi_span *a, const struct tsi_span *b)
{
    if (a->low > b->low) {
        return tsi_span_may_overlap(b, a);
    }
    const uint64_t period = find_common_divisor(a->period, b->period);
    const uint64_t offset = period > 0 ? (b->low - a->low) % period : 0;
    const bool alternate = period > 0 && offset >= a->run_bytes && period - offset >= b->run_bytes;
    return b->low < a->high && b->low < b->high && !alternate;
}

bool
tsi_span_is_writable(const tess_shape *shape, const int64_t *strides, size_t item_bytes)
{
    struct step steps[TESS_NDIM_MAX];
    const int count = is_empty(shape) ? 0 : list_steps(shape, strides, steps);
    uint64_t extent = item_bytes;
    for (int i = 0; i < count; i++) {
        if (steps[i].bytes < extent) {
            return false;
        }
        extent = tsi_saturate_add(
            extent, tsi_saturate_multiply(steps[i].bytes, (uint64_t)steps[i].count - 1));
    }
    return extent <= INT64_MAX;
}
