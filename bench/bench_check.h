// SPDX-License-Identifier: Apache-2.0
//
// Checks of a running cluster, before anything is measured on it.

#ifndef BENCH_CHECK_H
#define BENCH_CHECK_H

#include <jansson.h>

// Checks the clocks and the speeds of `workers`, which are rows of the status, and whether they can
// use `room`. That is a new directory, or NULL. Each finding is printed to standard error, and is
// appended to `findings`. Returns false after bench_fail() if the cluster must not be measured.
bool bench_check(const json_t *workers, const char *room, json_t *findings);

#endif
