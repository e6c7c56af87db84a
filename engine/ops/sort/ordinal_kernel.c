// SPDX-License-Identifier: Apache-2.0
//
// A signed integer becomes a key by inverting its sign. So does a positive float; a negative one,
// whose bits rise as it falls, by inverting all.

#include "engine/ops/sort/ordinal_kernel.h"

#include "engine/kernel/chosen.h"
#include "engine/kernel/levels.h"
#include "engine/ops/sort/keys_kernel.h"

#define NAN_KEY_32 UINT32_C(0xFFC00000)
#define NAN_KEY_64 UINT64_C(0xFFF8000000000000)

const struct tsi_keys *
tsi_keys(void)
{
    return TSI_CHOSEN(&tsi_keys);
}

const struct tsi_quicksort *
tsi_quicksort(void)
{
    return TSI_CHOSEN(&tsi_quicksort);
}

// Wide vectors do not help with a few keys, or with keys that lie apart.
static const struct tsi_keys *
loops_for(int64_t count, int64_t step)
{
    return step == 1 && count >= 16 ? tsi_keys() : TSI_AT_LEVEL(&tsi_keys, TSI_LEVEL_MIN);
}

static uint64_t
sign_of(tess_dtype dtype)
{
    const enum tsi_dtype_kind kind = tsi_dtype_kind(dtype);
    const bool has_sign = kind == TSI_KIND_SIGNED || kind == TSI_KIND_FLOAT;
    return has_sign ? UINT64_C(1) << (8 * tess_dtype_bytes(dtype) - 1) : 0;
}

static uint64_t
inverted_bits(tess_dtype dtype, int64_t flags)
{
    return (flags & TSI_ORDINAL_FALLING) != 0 ? ~sign_of(dtype) : sign_of(dtype);
}

static void *
element_at(const tess_box *box, int64_t at)
{
    return at == 0 ? box->data : (char *)box->data + (size_t)at * tess_dtype_bytes(box->dtype);
}

void
tsi_ordinal_read(const tess_box *box, int64_t first, int64_t count, int64_t flags, uint64_t *keys,
                 int64_t step)
{
    const void *in = element_at(box, first);
    const uint64_t invert = inverted_bits(box->dtype, flags);
    const float zero = (flags & TSI_ORDINAL_ONE_ZERO) != 0 ? 0.0F : -0.0F;
    loops_for(count, step)->read(box->dtype, in, count, invert, zero, keys, step);
}

void
tsi_ordinal_write(const tess_box *box, int64_t first, int64_t count, int64_t flags,
                  const uint64_t *keys, int64_t step)
{
    void *out = element_at(box, first);
    const uint64_t invert = inverted_bits(box->dtype, flags);
    const uint64_t magnitude =
        tsi_dtype_kind(box->dtype) == TSI_KIND_FLOAT ? sign_of(box->dtype) - 1 : 0;
    loops_for(count, step)
        ->write(tess_dtype_bytes(box->dtype), out, count, invert, magnitude, keys, step);
}

void
tsi_ordinal_prefetch(const tess_box *box, int64_t first)
{
    enum { CACHE_LINE = 64 };
    const int64_t bytes = (int64_t)tess_dtype_bytes(box->dtype);
    const int64_t end = (first + tsi_ordinal_tile(box->count - first)) * bytes;
    for (int64_t at = first * bytes; at < end; at += CACHE_LINE) {
        __builtin_prefetch((const char *)box->data + at, 0, 2);
    }
}

uint64_t
tsi_ordinal_missing(tess_dtype dtype)
{
    return dtype == TESS_F64 ? NAN_KEY_64 : dtype == TESS_F32 ? NAN_KEY_32 : sign_of(dtype);
}

double
tsi_ordinal_value(tess_dtype dtype, uint64_t key)
{
    union {
        uint64_t bits_64;
        uint32_t bits_32;
        double wide;
        float narrow;
    } element;
    if (dtype == TESS_F64) {
        element.bits_64 = key >> 63 != 0 ? key & INT64_MAX : ~key;
        return element.wide;
    }
    if (dtype == TESS_F32) {
        element.bits_32 = (uint32_t)((key >> 31 & 1) != 0 ? key & INT32_MAX : ~key);
        return element.narrow;
    }
    return dtype == TESS_U64 ? (double)key : (double)(int64_t)(key - sign_of(dtype));
}

bool
tsi_ordinal_lines(const tess_box *box, int64_t first, int64_t axes,
                  struct tsi_function_lines *lines)
{
    if (box->count == 0 || axes < 1 || !tsi_function_lines_of(box, first, lines) ||
        axes > box->ndim - first) {
        return false;
    }
    for (int64_t a = first + 1; a < first + axes; a++) {
        lines->length *= box->size[a];
        lines->inner /= box->size[a];
    }
    return true;
}

void
tsi_ordinal_read_as(const tess_box *box, int64_t first, int64_t count, tess_dtype dtype, void *out)
{
    tsi_kernel()->cast[box->dtype][dtype](count, out, element_at(box, first));
}

void
tsi_ordinal_write_as(const tess_box *box, int64_t first, int64_t count, tess_dtype dtype,
                     const void *in)
{
    tsi_kernel()->cast[dtype][box->dtype](count, element_at(box, first), in);
}

uint64_t
tsi_ordinal_place(const tess_box *box, int64_t at)
{
    uint64_t place = 0;
    uint64_t step = 1;
    for (int a = box->ndim - 1; a > 0; a--) {
        place += step * ((uint64_t)box->start[a] + (uint64_t)(at % box->size[a]));
        step *= (uint64_t)box->shape[a];
        at /= box->size[a];
    }
    return box->ndim == 0 ? 0 : place + step * ((uint64_t)box->start[0] + (uint64_t)at);
}
