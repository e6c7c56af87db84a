// SPDX-License-Identifier: Apache-2.0
//
// Which functions of users a worker is running. Under a nanny this lies in memory that both share,
// so the nanny can read it however the worker has died.

#ifndef TSI_WORKER_LOOP_MARKS_H
#define TSI_WORKER_LOOP_MARKS_H

#include "engine/exec/threads/attempt.h"
#include "engine/program/exchange.h"
#include "tessera/function.h"

struct tsi_mark {
    atomic_int state; // enum tsi_attempt_mark
    tsi_key key;
    int64_t chunk;
    char function[TESS_FUNCTION_NAME_MAX];
};

struct tsi_marks {
    bool is_ending;   // for a reason that has nothing to do with the functions that still run
    bool restarts;    // because a client has asked for that
    bool has_called;  // its interpreter has run a call, which may end the process in any way
    char reason[256]; // why the worker ends because of functions; "" if it does not
    struct tsi_mark runs[TSI_ATTEMPT_SLOTS];
};

#endif
