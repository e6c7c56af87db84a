// SPDX-License-Identifier: Apache-2.0
//
// Files under a limit of their size (RLIMIT_FSIZE, `ulimit -f`). What would make a file larger than
// that fails with EFBIG, but first the system sends SIGXFSZ, which ends a program that does not
// know of it. Between these two calls a thread gets the error alone.

#ifndef TSI_BASE_FILE_LIMIT_H
#define TSI_BASE_FILE_LIMIT_H

#include <signal.h>

struct tsi_file_limit {
    sigset_t before; // the signals that the thread blocked
    bool is_ours;    // it neither blocked SIGXFSZ nor had one waiting
};

void tsi_file_limit_begin(struct tsi_file_limit *limit);
void tsi_file_limit_end(const struct tsi_file_limit *limit); // errno stays as it is

#endif
