// SPDX-License-Identifier: Apache-2.0
//
// Results that a client lets write over its own memory, which workers read meanwhile, and results
// that go to buffers with strides.

#include <stdio.h>
#include <stdlib.h>

#include "tests/support/overlap.h"
#include "tests/support/processes.h"
#include "tests/support/strided_cases.h"

int
main(void)
{
    struct test_cluster cluster = {.scheduler = 0};
    test_place_open(60);
    test_cluster_start(&cluster, 2, 1);
    tess_session *session = test_session(&cluster);
    for (int i = 0; i < OVERLAP_CASES; i++) {
        test_check(overlap_run(session, &overlap_cases[i], 40, false), "%s", overlap_cases[i].name);
        test_check(overlap_run(session, &overlap_cases[i], 17, true), "%s", overlap_cases[i].name);
    }
    test_check(strided_all_match(session), "outputs with strides");
    tess_session_close(session);
    test_cluster_stop(&cluster);
    puts("overlap: ok");
    return EXIT_SUCCESS;
}
