// SPDX-License-Identifier: Apache-2.0
//
// Prints a line for each case that skips itself, for scripts/skips.py. Criterion's own reports do
// not tell those from the cases that a filter leaves out.

#include <criterion/criterion.h>
#include <criterion/hooks.h>
#include <stdio.h>

ReportHook(POST_TEST)(struct criterion_test_stats *stats)
{
    if (stats->test_status == CR_STATUS_SKIPPED) {
        printf("SKIPPED %s::%s: %s\n", stats->test->category, stats->test->name,
               stats->message != NULL ? stats->message : "");
    }
}
