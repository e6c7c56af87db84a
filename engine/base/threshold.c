// SPDX-License-Identifier: Apache-2.0
//
// The divisor is read once, before a program can have threads, and never changes afterwards.

#include "engine/base/threshold.h"

#include <stdlib.h>

int64_t tsi_threshold_divisor = 1;

static void __attribute__((constructor))
read_divisor(void)
{
    const char *const text = getenv("TESSERA_THRESHOLD_DIVISOR");
    if (text == NULL) {
        return;
    }
    char *end = NULL;
    const int64_t divisor = strtoll(text, &end, 10);
    if (*end == '\0' && divisor > 0) {
        tsi_threshold_divisor = divisor;
    }
}
