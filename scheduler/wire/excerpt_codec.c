// SPDX-License-Identifier: Apache-2.0
//
// Only the server knows the size of the chunk, so it checks the numbers of the pattern.

#include "scheduler/wire/excerpt_codec.h"

void
tsi_wire_put_excerpt(struct tsi_put *put, const struct tsi_excerpt_request *excerpt)
{
    tsi_put_u8(put, excerpt != NULL ? (uint8_t)excerpt->pattern.count : 0);
    if (excerpt == NULL) {
        return;
    }
    tsi_put_u64(put, excerpt->whole);
    for (int i = 0; i < excerpt->pattern.count; i++) {
        const struct tsi_pattern_box *box = &excerpt->pattern.boxes[i];
        tsi_put_u64(put, box->offset);
        tsi_put_u64(put, box->run_bytes);
        for (int a = 0; a < TSI_PATTERN_AXES; a++) {
            tsi_put_u64(put, box->counts[a]);
            tsi_put_u64(put, box->strides[a]);
        }
    }
}

const struct tsi_excerpt_request *
tsi_wire_take_excerpt(struct tsi_take *take)
{
    const uint8_t count = tsi_take_u8(take);
    if (count == 0) {
        return NULL;
    }
    const tsi_key whole = tsi_take_u64(take);
    tsi_take_check(take, count <= TSI_PATTERN_BOXES_MAX);
    struct tsi_excerpt_request *excerpt = tsi_take_array(take, 1, sizeof *excerpt);
    if (excerpt == NULL) {
        return NULL;
    }
    *excerpt = (struct tsi_excerpt_request){.whole = whole, .pattern.count = count};
    for (int i = 0; i < count; i++) {
        struct tsi_pattern_box *box = &excerpt->pattern.boxes[i];
        box->offset = tsi_take_u64(take);
        box->run_bytes = tsi_take_u64(take);
        for (int a = 0; a < TSI_PATTERN_AXES; a++) {
            box->counts[a] = tsi_take_u64(take);
            box->strides[a] = tsi_take_u64(take);
        }
    }
    return excerpt;
}
