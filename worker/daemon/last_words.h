// SPDX-License-Identifier: Apache-2.0
//
// Which functions a worker was running when it died. The scheduler knows only what it had assigned,
// and of that several tasks may have been running, or done and not yet told of.

#ifndef TSI_WORKER_LAST_WORDS_H
#define TSI_WORKER_LAST_WORDS_H

#include "worker/loop/marks.h"

struct tsi_last_words {
    tsi_key keys[TSI_ATTEMPT_SLOTS];
    struct tsi_suspects suspects; // points to `keys`
    bool is_of_function;          // functions may be the reason of the end
};

// In the nanny: makes the marks, in a file whose descriptor is `*fd`. NULL if that fails.
struct tsi_marks *tsi_last_words_open(int *fd);

// In the worker: maps them, and closes `fd`. From now on a thread that crashes in a function notes
// that; the signal then has the effect that it would have had. NULL if that fails.
struct tsi_marks *tsi_last_words_prepare(int fd);

// In the nanny, after the worker's end: reads and clears the marks, and adds what they say to
// `text`, which has room for `bytes`. `has_exited` is false if a signal ended the worker.
void tsi_last_words_read(struct tsi_marks *marks, bool has_exited, struct tsi_last_words *words,
                         char *text, size_t bytes);

#endif
