// SPDX-License-Identifier: Apache-2.0
//
// The bytes of values, which journals keep, as docs/internals/PROTOCOL.md states them.

#include <criterion/criterion.h>

#include "engine/base/memory.h"
#include "scheduler/wire/value.h"

// clang-format off
static const unsigned char stored[] = {
    7, 6, 0, 0, 0,
    2, 254, 255, 255, 255, 255, 255, 255, 255,
    3, 0, 0, 0, 0, 0, 0, 0xF0, 0x3F,
    4, 2, 0, 0, 0, 'h', 'i',
    9, 2, 0, 0, 0, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0,
    11, TESS_I16, 1, 2, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 5, 0, 6, 0,
    12, TESS_C64, 9, 0, 0, 0, 0, 0, 0, 0};
// clang-format on

Test(value, is_read_from_the_bytes_of_the_protocol)
{
    tess_value *list = tsi_value_read(stored, sizeof stored, NULL);
    const tess_value *items = list->items;
    cr_assert(list->count == 6 && items[0].integer == -2 && items[1].real == 1);
    cr_assert(strcmp(items[2].text, "hi") == 0);
    cr_assert(items[3].kind == TESS_VALUE_MAP && items[3].items[1].kind == TESS_VALUE_BOOL);
    cr_assert(items[4].count == 2 && items[4].shape[0] == 2);
    cr_assert(((const int16_t *)items[4].data)[1] == 6);
    cr_assert(tsi_value_has_kept(list) && items[5].integer == 9);
    tsi_free(list);
}

Test(value, that_was_cut_or_changed_is_refused_or_written_again_as_it_is)
{
    unsigned char bytes[sizeof stored];
    struct tsi_put put = {0};
    for (size_t at = 0; at < sizeof stored; at++) {
        cr_assert(tsi_value_read(stored, at, NULL) == NULL);
        memcpy(bytes, stored, sizeof stored);
        for (int byte = 0; byte < 256; byte++) {
            bytes[at] = (unsigned char)byte;
            tess_value *value = tsi_value_read(bytes, sizeof bytes, NULL);
            tsi_put_clear(&put);
            cr_assert(value == NULL ||
                      (tsi_value_put(&put, value, NULL) == TESS_OK && put.count == sizeof bytes &&
                       memcmp(put.bytes, bytes, sizeof bytes) == 0));
            tsi_free(value);
        }
    }
    tsi_free(put.bytes);
}

Test(value, that_is_too_deep_too_large_or_unsound_is_refused)
{
    static const int64_t sizes[] = {INT64_MAX, INT64_MAX, -1};
    const tess_value huge = tess_value_array(sizes, TESS_I64, 2, sizes);
    const tess_value negative = tess_value_array(sizes, TESS_I64, 3, sizes);
    tess_value endless = tess_value_list(NULL, 1);
    struct tsi_put put = {0};
    struct tsi_error error;
    endless.items = &endless;
    cr_assert(tsi_value_put(&put, &huge, NULL) == TESS_ELIMIT);
    cr_assert(tsi_value_put(&put, &negative, NULL) == TESS_EINVAL);
    cr_assert(tsi_value_put(&put, &endless, NULL) == TESS_ELIMIT);
    tsi_put_u8(&put, TESS_VALUE_NONE);
    cr_assert(tsi_value_read(put.bytes, put.count, &error) == NULL && error.status == TESS_ELIMIT);
    tsi_free(put.bytes);
}
