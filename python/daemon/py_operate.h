// SPDX-License-Identifier: Apache-2.0
//
// The functions of tessera._daemon for operators: a client's questions, and a worker's plugins.

#ifndef TSI_PYTHON_OPERATE_H
#define TSI_PYTHON_OPERATE_H

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "tessera/function.h"
#include "worker/loop/settings.h"

extern PyMethodDef tsi_py_operate_methods[];
extern const struct tsi_worker_plugins tsi_py_plugins;

// Waits until the plugins that have arrived are set up. Returns false if `task` is cancelled first.
bool tsi_py_plugins_await(const tess_task *task);

#endif
