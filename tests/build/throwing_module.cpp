// SPDX-License-Identifier: Apache-2.0
//
// A module for bindings.cpp, whose function throws.

#include <stdexcept>

#include "tessera.h"

static tess_status
throwing(tess_task *)
{
    throw std::runtime_error("from a module");
}

TESS_MODULE({"throwing_in_module", throwing, nullptr})
