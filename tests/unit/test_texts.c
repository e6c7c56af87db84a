// SPDX-License-Identifier: Apache-2.0
//
// Messages stay for as long as they promise, and take no more memory than that.

#include "engine/graph/lifetime/texts.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "engine/base/memory.h"

Test(texts, equal_texts_are_one)
{
    struct tsi_texts texts = {0};
    char text[] = "sum: axis 3";
    const char *kept = tsi_texts_keep(&texts, text);
    cr_assert(kept != text);
    text[10] = '4';
    cr_assert_str_eq(kept, "sum: axis 3");
    cr_assert_str_eq(tsi_texts_keep(&texts, text), "sum: axis 4");
    cr_assert(tsi_texts_keep(&texts, "sum: axis 3") == kept);
    cr_assert_eq(texts.next, 2);
    tsi_texts_fini(&texts);
}

// Whenever a text is given, it must outlive half of the most others: the last ones are read again
// after each, among them one that comes again and again.
Test(texts, a_text_outlives_many_others)
{
    enum { LAST = TSI_TEXTS_MAX / 2, ALL = 5 * TSI_TEXTS_MAX };
    static const char *given[ALL];
    struct tsi_texts texts = {0};
    char text[40];
    for (int i = 0; i < ALL; i++) {
        snprintf(text, sizeof text, "failure %d", i % 7 == 0 ? -1 : i);
        given[i] = tsi_texts_keep(&texts, text);
        const int oldest = i < LAST ? 0 : i - LAST + 1;
        snprintf(text, sizeof text, "failure %d", oldest % 7 == 0 ? -1 : oldest);
        if (strcmp(given[oldest], text) != 0) {
            cr_assert_fail("after %d: \"%s\" is no longer \"%s\"", i, given[oldest], text);
        }
    }
    cr_assert(texts.places.count <= TSI_TEXTS_MAX);
    tsi_texts_fini(&texts);
}

Test(texts, memory_may_be_out)
{
    struct tsi_texts texts = {0};
    for (int i = 0; i < 4; i++) {
        tsi_memory_fail_after(i);
        const char *kept = tsi_texts_keep(&texts, "late");
        tsi_memory_fail_after(-1);
        cr_assert(kept == NULL || strcmp(kept, "late") == 0);
        cr_assert(kept != NULL || i < 3);
    }
    cr_assert_str_eq(tsi_texts_keep(&texts, "late"), "late");
    tsi_texts_fini(&texts);
}
