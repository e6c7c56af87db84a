// SPDX-License-Identifier: Apache-2.0

#include "engine/base/pattern.h"

#include <criterion/criterion.h>
#include <string.h>

#include "tests/support/random.h"

enum { BYTES = 4096, ROUNDS = 3000 };

static struct tsi_pattern_box
random_box(struct test_random *random)
{
    struct tsi_pattern_box box = {.offset = (uint64_t)test_random_between(random, 0, BYTES),
                                  .run_bytes = (uint64_t)test_random_between(random, 1, 9)};
    for (int a = 0; a < TSI_PATTERN_AXES; a++) {
        box.counts[a] = (uint64_t)test_random_between(random, 1, 4);
        box.strides[a] = (uint64_t)test_random_between(random, 0, 200);
    }
    return box;
}

// Appends the bytes of a box one by one. Returns false if one is outside the buffer.
static bool
select_bytes(const struct tsi_pattern_box *box, const unsigned char *buffer, unsigned char *out,
             uint64_t *count)
{
    for (uint64_t i = 0; i < box->counts[0]; i++) {
        for (uint64_t j = 0; j < box->counts[1]; j++) {
            for (uint64_t k = 0; k < box->counts[2] * box->run_bytes; k++) {
                const uint64_t at = box->offset + i * box->strides[0] + j * box->strides[1] +
                                    k / box->run_bytes * box->strides[2] + k % box->run_bytes;
                if (at >= BYTES) {
                    return false;
                }
                out[(*count)++] = buffer[at];
            }
        }
    }
    return true;
}

Test(pattern, any_range_of_the_selected_bytes_is_copied)
{
    struct test_random random = {1};
    unsigned char buffer[BYTES];
    unsigned char expected[BYTES];
    unsigned char copied[BYTES];
    int valid = 0;
    for (int i = 0; i < BYTES; i++) {
        buffer[i] = (unsigned char)test_random_bits(&random);
    }
    for (int round = 0; round < ROUNDS; round++) {
        struct tsi_pattern pattern = {.count = (int)test_random_between(&random, 1, 4)};
        uint64_t count = 0;
        uint64_t measured = 0;
        bool fits = true;
        for (int i = 0; i < pattern.count; i++) {
            pattern.boxes[i] = random_box(&random);
            fits = select_bytes(&pattern.boxes[i], buffer, expected, &count) && fits;
        }
        cr_assert_eq(tsi_pattern_measure(&pattern, BYTES, &measured), fits, "round %d", round);
        if (fits) {
            const uint64_t first = test_random_bits(&random) % count;
            const uint64_t length = 1 + test_random_bits(&random) % (count - first);
            cr_assert_eq(measured, count);
            tsi_pattern_copy(&pattern, buffer, first, length, copied);
            cr_assert(memcmp(copied, expected + first, length) == 0, "round %d", round);
            valid++;
        }
    }
    cr_assert(valid > ROUNDS / 4 && valid < ROUNDS);
}

Test(pattern, empty_huge_and_repeating_boxes_are_refused)
{
    const uint64_t half = UINT64_C(1) << 63;
    const struct tsi_pattern_box boxes[] = {
        {0, 0, {1, 1, 1}, {0}},          {0, 1, {1, 0, 1}, {0}},
        {UINT64_MAX, 2, {1, 1, 1}, {0}}, {0, 1, {3, 1, 1}, {half, 0, 0}},
        {0, 1, {2, 2, 1}, {half, half}}, {0, 1, {half, 2, 1}, {0}},
        {0, BYTES, {2, 1, 1}, {0}},
    };
    for (size_t i = 0; i < sizeof boxes / sizeof *boxes; i++) {
        uint64_t bytes = 0;
        cr_assert_not(tsi_pattern_measure(&(struct tsi_pattern){1, {boxes[i]}}, BYTES, &bytes),
                      "box %zu", i);
    }
}
