// SPDX-License-Identifier: Apache-2.0
//
// The duties of process 1, which a daemon has when it is the command of a container.

#ifndef TSI_DAEMON_INIT_H
#define TSI_DAEMON_INIT_H

// Does nothing unless this is process 1. There it forks, and returns only in the child. The parent
// reaps orphans, forwards signals, and exits with the child's status. Call it before any thread is
// started.
void tsi_init_if_first(void);

#endif
