// SPDX-License-Identifier: Apache-2.0
//
// What the two files of tessera._ranks share.

#ifndef TSI_PY_RANKS_H
#define TSI_PY_RANKS_H

#include "python/core/py_section.h"

#include "engine/base/clock.h"
#include "engine/ranks/world.h"

// The longest time that a call waits.
#define TSI_PY_SLICE_NS (100 * TSI_MILLISECOND)

// NULL before open(), and in a forked child.
extern struct tsi_world *tsi_py_ranks;
extern int tsi_py_ranks_size;

// Adds Transfer, start() and wait() to the module; -1 with an exception set if that fails.
int tsi_py_transfer_init(PyObject *module);

#endif
