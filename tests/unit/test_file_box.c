// SPDX-License-Identifier: Apache-2.0
//
// How boxes of elements lie in the pages of a file. Files are of 8-byte elements, in rows of
// `COLUMNS`.

#include <criterion/criterion.h>
#include <stdlib.h>

#include "engine/exec/inputs/file_box.h"

enum { ROWS = 400, COLUMNS = 8000, PAGE = 4096, AROUND = 16 };

// A box of two axes, each of which begins at element `from` of the file.
static struct tsi_file_box
make_box(const int64_t *size, const int64_t *stride, int64_t from)
{
    return (struct tsi_file_box){
        .ndim = 2, .size = size, .bytes = 8, .offset = from * 8, .stride = stride};
}

// Bytes of the pages that the system maps when each element is touched: those around it, by the
// same 64 KiB.
static uint64_t
count_mapped(const struct tsi_file_box *box)
{
    enum { GROUPS = ROWS * COLUMNS * 8 / (PAGE * AROUND) + 2 };
    static bool mapped[GROUPS];
    uint64_t count = 0;
    for (int i = 0; i < GROUPS; i++) {
        mapped[i] = false;
    }
    for (int64_t i = 0; i < box->size[0]; i++) {
        for (int64_t k = 0; k < box->size[1]; k++) {
            const int64_t at = box->offset + i * box->stride[0] + k * box->stride[1];
            const int64_t group = at / (PAGE * AROUND);
            count += mapped[group] ? 0 : 1;
            mapped[group] = true;
        }
    }
    return count * PAGE * AROUND;
}

Test(file_box, no_more_is_mapped_than_it_says)
{
    srand(1);
    for (int round = 0; round < 300; round++) {
        const int64_t step[2] = {1 + rand() % 5, 1 + rand() % 5};
        const int64_t size[2] = {1 + rand() % (ROWS / step[0]), 1 + rand() % (COLUMNS / step[1])};
        const bool is_turned = rand() % 2 == 0;
        const int64_t strides[2] = {step[0] * COLUMNS * 8, step[1] * 8};
        const int64_t turned_size[2] = {size[1], size[0]};
        const int64_t turned[2] = {strides[1], strides[0]};
        const struct tsi_file_box box =
            is_turned ? make_box(turned_size, turned, 0) : make_box(size, strides, 0);
        const uint64_t touched = tsi_file_box_touched(&box);
        cr_assert(count_mapped(&box) <= touched, "round %d: %llu of %llu", round,
                  (unsigned long long)count_mapped(&box), (unsigned long long)touched);
        cr_assert(touched <= UINT64_C(8) * ROWS * COLUMNS + 3 * PAGE * AROUND, "round %d", round);
    }
}

Test(file_box, most_pages_are_those_of_whole_rows_and_near_elements)
{
    static const struct {
        const char *what;
        int64_t size[2];
        int64_t stride[2];
        bool is_most;
    } cases[] = {
        {"all", {ROWS, COLUMNS}, {8 * COLUMNS, 8}, true},
        {"all, turned", {COLUMNS, ROWS}, {8, 8 * COLUMNS}, true},
        {"all, backwards", {ROWS, COLUMNS}, {-8 * COLUMNS, -8}, true},
        {"every third column", {ROWS, COLUMNS / 3}, {8 * COLUMNS, 24}, true},
        {"part of a row", {1, 100}, {8 * COLUMNS, 8}, true},
        {"one element, repeated", {ROWS, COLUMNS}, {0, 0}, true},
        {"most columns", {ROWS, COLUMNS * 3 / 4}, {8 * COLUMNS, 8}, true},
        {"a quarter of the columns", {ROWS, COLUMNS / 4}, {8 * COLUMNS, 8}, false},
        {"one column", {ROWS, 1}, {8 * COLUMNS, 8}, false},
        {"every fourth row", {ROWS / 4, COLUMNS}, {32 * COLUMNS, 8}, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct tsi_file_box box = make_box(cases[i].size, cases[i].stride, 0);
        cr_assert_eq(tsi_file_box_is_most(&box), cases[i].is_most, "%s", cases[i].what);
    }
}
