// SPDX-License-Identifier: Apache-2.0
//
// Prepared computes on a cluster read the buffers of each run.

#include "tests/support/prepared_cases.h"
#include "tests/support/processes.h"

int
main(void)
{
    struct test_cluster cluster = {.scheduler = 0};
    test_place_open(60);
    test_cluster_start(&cluster, 2, 1);
    tess_session *session = test_session(&cluster);
    for (int i = 0; i < PREPARED_CASES; i++) {
        test_check(
            prepared_case_agrees(session, i, TESS_C64, TESS_SHAPE(7, 5), TESS_CHUNKS(3, 2)) &&
                prepared_case_agrees(session, i, TESS_F64, TESS_SHAPE(300, 200),
                                     TESS_CHUNKS(128, 200)),
            "case %d", i);
    }
    tess_session_close(session);
    test_cluster_stop(&cluster);
    puts("prepared: ok");
    return EXIT_SUCCESS;
}
