// SPDX-License-Identifier: Apache-2.0
//
// Answers of servers. An input is six bytes for the wish and the head, a text up to a zero that
// serves as every header, and a body. What is taken for the object is the right part of that body.

#include <string.h>

#include "engine/storage/backend/answer.h"
#include "engine/storage/backend/url.h"
#include "tests/fuzz/fuzz.h"

enum { FLAGS, OFFSET, BYTES, CODE, LENGTH, PIECE, HEAD_BYTES };

unsigned long fuzz_taken;

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    const uint8_t *end =
        byte_count > HEAD_BYTES ? memchr(bytes + HEAD_BYTES, 0, byte_count - HEAD_BYTES) : NULL;
    if (end == NULL) {
        return 0;
    }
    const char *range = (const char *)bytes + HEAD_BYTES;
    const struct tsi_span body = {end + 1, byte_count - (size_t)(end + 1 - bytes)};
    const int code = 200 + bytes[CODE] + (bytes[FLAGS] & 8) * 32;
    struct tsi_get get = {.is_range = (bytes[FLAGS] & 1) != 0,
                          .offset = bytes[OFFSET] - 1,
                          .bytes = bytes[BYTES] + 1U};
    struct tsi_answer answer = {
        .get = &get,
        .grows = (bytes[FLAGS] & 2) != 0,
        .forbidden_is_missing = (bytes[FLAGS] & 4) != 0,
        .plan = {.omits_range = (bytes[FLAGS] & 16) != 0,
                 .ignores_encoding = (bytes[FLAGS] & 32) != 0,
                 .object_bytes = (bytes[FLAGS] & 64) != 0 ? bytes[LENGTH] : 0}};
    get.into = answer.grows ? NULL : tsi_alloc(get.bytes);
    tsi_url_check_form(range, NULL);
    tsi_url_check_redirect("https://origin.invalid", range, NULL);
    const struct tsi_answer_head head = {
        code, bytes[LENGTH] == 0 ? (int64_t)body.bytes : -1, range, range, range, range, range,
        range};
    tsi_answer_begin(&answer, &head);
    bool goes_on = true;
    for (size_t at = 0, piece = bytes[PIECE] + 1U; at < body.bytes && goes_on; at += piece) {
        goes_on = tsi_answer_take(
            &answer,
            (struct tsi_span){body.data + at, piece < body.bytes - at ? piece : body.bytes - at});
    }
    if (tsi_answer_end(&answer, goes_on ? NULL : "stopped", NULL) == TESS_OK && !get.is_missing) {
        const bool is_cut_here = get.is_range && code == 200;
        const size_t first = !is_cut_here      ? 0
                             : get.offset >= 0 ? (size_t)get.offset
                                               : body.bytes - get.bytes;
        require(is_cut_here || get.bytes == body.bytes, "a part of the body is taken for all");
        require(get.bytes == 0 ||
                    (get.into != NULL && memcmp(get.into, body.data + first, get.bytes) == 0),
                "other bytes are taken");
        fuzz_taken++;
    }
    require(!get.is_missing || code == 404 || code == 403, "a failure is taken for absence");
    require(strpbrk(answer.region, "./:@") == NULL, "a region may name another host");
    tsi_free(get.into);
    return 0;
}
