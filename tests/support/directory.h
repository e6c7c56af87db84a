// SPDX-License-Identifier: Apache-2.0
//
// A fixture that gives each test an empty directory, and removes it afterwards.

#ifndef TESS_TEST_DIRECTORY_H
#define TESS_TEST_DIRECTORY_H

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

static char test_root[32];

static inline void
test_root_make(void)
{
    snprintf(test_root, sizeof test_root, "/tmp/tessera-test-XXXXXX");
    cr_assert(mkdtemp(test_root) != NULL);
}

static inline void
test_root_remove(void)
{
    char command[64];
    snprintf(command, sizeof command, "rm -rf '%s'", test_root);
    cr_assert_eq(system(command), 0);
}

#endif
