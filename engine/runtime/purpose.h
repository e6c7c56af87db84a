// SPDX-License-Identifier: Apache-2.0
//
// Why a plan is made, which decides how it treats cuts (planning.h).

#ifndef TSI_RUNTIME_PURPOSE_H
#define TSI_RUNTIME_PURPOSE_H

enum tsi_purpose {
    TSI_PURPOSE_COMPUTE, // ends a round of the program, and may cut
    TSI_PURPOSE_PERSIST,
    TSI_PURPOSE_PREPARED, // may read placeholders, and makes no cuts
    TSI_PURPOSE_DETACH,   // reads no chunks of cuts if it can avoid that
    TSI_PURPOSE_EXPLAIN,  // shows the plan of a compute, and keeps nothing
    TSI_PURPOSE_INSPECT,  // the same without new cuts
};

#endif
