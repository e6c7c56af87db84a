// SPDX-License-Identifier: Apache-2.0
//
// Streams that are left open, beside what zlib makes with Z_SYNC_FLUSH. test_netcdf_writer.py has
// zlib read long ones.

#include "engine/storage/codec/deflate_join.h"

#include <criterion/criterion.h>
#include <stdint.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/memory.h"

// The copy has no spare byte, so a sanitizer sees any access beyond the slack.
static size_t
leave_open(const void *stream, size_t bytes, unsigned char *out)
{
    unsigned char *copy = tsi_alloc(bytes + TSI_DEFLATE_SLACK_BYTES);
    cr_assert_not_null(copy);
    memcpy(copy, stream, bytes);
    const size_t made = tsi_deflate_leave_open(copy, bytes);
    memcpy(out, copy, made);
    tsi_free(copy);
    return made;
}

Test(deflate_join, an_open_stream_is_that_of_a_flush)
{
    static const struct {
        const char *complete;
        size_t complete_bytes;
        const char *flushed;
        size_t flushed_bytes;
    } cases[] = {
        {"\x01\x02\x00\xfd\xff\x61\x62", 7, "\x00\x02\x00\xfd\xff\x61\x62\x00\x00\x00\xff\xff", 12},
        {"\x4b\x04\x00", 3, "\x4a\x04\x00\x00\x00\xff\xff", 7},
        {"\xfb\xff\xff\xdf\xdf\x3f\x00", 7, "\xfa\xff\xff\xdf\xdf\x3f\x00\x00\x00\x00\xff\xff", 12},
        {"\xfb\xff\xef\xef\x9f\xdf\xbf\x00", 8,
         "\xfa\xff\xef\xef\x9f\xdf\xbf\x00\x00\x00\x00\xff\xff", 13},
        {"\x4b\x4c\x4a\x4e\x24\x17\x01\x00", 8, "\x4a\x4c\x4a\x4e\x24\x17\x01\x00\x00\x00\xff\xff",
         12},
        {"\x1d\xc6\x49\x01\x00\x00\x10\x40\xc0\xac\xa3\x7f\x88\x3d\x3c\x20\x2a\x97\x9d\x37\x5e\x1d"
         "\x0c",
         23,
         "\x1c\xc6\x49\x01\x00\x00\x10\x40\xc0\xac\xa3\x7f\x88\x3d\x3c\x20\x2a\x97\x9d\x37\x5e\x1d"
         "\x0c\x00\x00\x00\xff\xff",
         28},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        unsigned char out[64];
        const size_t bytes = leave_open(cases[i].complete, cases[i].complete_bytes, out);
        cr_assert_eq(bytes, cases[i].flushed_bytes, "case %zu", i);
        cr_assert_eq(memcmp(out, cases[i].flushed, bytes), 0, "case %zu", i);
        for (size_t cut = 0; cut < cases[i].complete_bytes; cut++) {
            cr_assert_eq(leave_open(cases[i].complete, cut, out), 0, "case %zu, cut %zu", i, cut);
        }
        cr_assert_eq(leave_open(cases[i].complete, cases[i].complete_bytes + 1, out), 0);
    }
}

Test(deflate_join, other_bytes_are_read_within_bounds)
{
    for (uint64_t seed = 0; seed < 5000; seed++) {
        uint64_t words[24];
        unsigned char out[sizeof words + TSI_DEFLATE_SLACK_BYTES];
        for (uint64_t i = 0; i < 24; i++) {
            words[i] = tsi_checksum((uint64_t[]){seed, i}, 2 * sizeof seed);
        }
        const size_t bytes = seed % sizeof words;
        const size_t made = leave_open(words, bytes, out);
        cr_assert(made == 0 || made == bytes + 4 || made == bytes + 5, "seed %d", (int)seed);
    }
}
