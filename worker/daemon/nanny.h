// SPDX-License-Identifier: Apache-2.0
//
// Who stays alive to tell how a worker died, and to start it again: the worker runs in a child
// process, and this one waits for its end.

#ifndef TSI_WORKER_NANNY_H
#define TSI_WORKER_NANNY_H

#include "worker/daemon/options.h"

// Whether this process is the child of a nanny.
bool tsi_nanny_is_parent(void);

// The same, for the program that stays. It may be called once, and hides the nanny from processes
// that this one starts. `*marks` is set to the memory shared with the nanny, or NULL.
bool tsi_nanny_watches(struct tsi_marks **marks);

// Starts this program again, with the same arguments, as a child, hands it the signals that ask for
// an end, and waits for it. If it did not end in order, tells the scheduler how it died, so that
// messages can say it. Then, unless the options say otherwise, starts it again, until it dies time
// after time as soon as it is there, with no function of a user running. The exit code of the last
// child; 128 and the signal, if one ended it.
int tsi_nanny_run(char **argv, const struct tsi_worker_options *options);

#endif
