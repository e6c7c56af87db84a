// SPDX-License-Identifier: Apache-2.0
//
// A sink takes the chunks of a result in the client's process, in place of a buffer.

#ifndef TSI_BASE_SINK_H
#define TSI_BASE_SINK_H

#include "engine/base/error.h"
#include "tessera/function.h"

struct tess_sink {
    // Is called on any thread, for several chunks at once, and in any order. A chunk may come again
    // after the loss of a worker. A failure ends the compute.
    tess_status (*take)(struct tess_sink *sink, const tess_box *chunk, struct tsi_error *error);
};

#endif
