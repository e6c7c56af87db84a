// SPDX-License-Identifier: Apache-2.0
//
// Somebody in the middle of the data connections to an ipc socket, who sees and changes their
// frames.

#ifndef TESS_TEST_TAP_H
#define TESS_TEST_TAP_H

#include <stddef.h>

// Called with each frame that passes in either direction, from several threads at once.
typedef void test_tap_look(void *context, unsigned char *frame, size_t count);

// Takes the place of the server at `path`, whose file gets another name. Its threads end with the
// process.
bool test_tap_interpose(const char *path, test_tap_look *look, void *context);

#endif
