// SPDX-License-Identifier: Apache-2.0
//
// The pickled calls that run in this process, and their turns.

#ifndef TSI_PY_CALLS_H
#define TSI_PY_CALLS_H

#include "python/core/py.h"

// After Python.h, which has to be the first.
#include <stdatomic.h>

// Adds the functions of py_calls.c to the module. Returns −1 with an exception set if that fails.
int tsi_py_calls_init(PyObject *module);

// The task of the calling thread, or NULL (py_serve.c).
tess_request *tsi_py_request(void);

// That task's function has returned.
void tsi_py_calls_end(void);

// The calling thread waits for a session, whose tasks may need its turn.
void tsi_py_calls_pause(void);

// It takes a turn again, if it had one. It holds the GIL, but no lock of a session.
void tsi_py_calls_resume(void);

// The flag by which this thread's function on chunks may outlast its compute, or NULL.
const atomic_bool *tsi_py_calls_may_finish(void);

// Whether the worker stops, and the time in which such functions could finish is over.
bool tsi_py_calls_is_closing(void);

#endif
