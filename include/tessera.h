// SPDX-License-Identifier: Apache-2.0
//
// Tessera: chunked lazy arrays.
//
//     tess_session *session = tess_session_open(NULL);
//     tess_array *x = tess_random_normal(session, TESS_SHAPE(10000, 10000),
//                                        TESS_CHUNKS(1000, 1000), 0.0, 1.0);
//     tess_array *y = tess_mean(x, TESS_AXIS(0));
//     static double mean[10000];
//     if (tess_compute(y, mean, sizeof mean) != TESS_OK) {
//         fprintf(stderr, "%s\n", tess_session_error(session));
//     }
//     tess_session_close(session);
//
// A program builds expressions, and nothing runs until it asks for a result. Tessera then runs one
// task per chunk, either on the threads of this process or on the workers of the scheduler that was
// named when the session was opened. The result is bitwise identical in both cases.
//
// Functions that build expressions never return NULL and never crash on an invalid argument. They
// return a failed array, which every later call propagates, and tess_compute() reports the first
// error. See status.h for the full rules.
//
// This is the only header that a program needs to include. It includes the others in reading order.

#ifndef TESSERA_H
#define TESSERA_H

// clang-format off
#include "tessera/export.h"
#include "tessera/version.h"
#include "tessera/status.h"
#include "tessera/dtype.h"
#include "tessera/geometry.h"
#include "tessera/axes.h"
#include "tessera/session.h"
#include "tessera/array.h"
#include "tessera/operand.h"
#include "tessera/create.h"
#include "tessera/full.h"
#include "tessera/arange.h"
#include "tessera/random.h"
#include "tessera/laws.h"
#include "tessera/elementwise.h"
#include "tessera/floats.h"
#include "tessera/special.h"
#include "tessera/choose.h"
#include "tessera/checked.h"
#include "tessera/reduce.h"
#include "tessera/statistics.h"
#include "tessera/quantile.h"
#include "tessera/histogram.h"
#include "tessera/sort.h"
#include "tessera/unique.h"
#include "tessera/shape.h"
#include "tessera/move.h"
#include "tessera/split.h"
#include "tessera/join.h"
#include "tessera/pad.h"
#include "tessera/table.h"
#include "tessera/take.h"
#include "tessera/places.h"
#include "tessera/scan.h"
#include "tessera/window.h"
#include "tessera/missing.h"
#include "tessera/calendar.h"
#include "tessera/selection.h"
#include "tessera/linalg.h"
#include "tessera/product.h"
#include "tessera/netcdf.h"
#include "tessera/norm.h"
#include "tessera/decompose.h"
#include "tessera/solve.h"
#include "tessera/fft.h"
#include "tessera/filling.h"
#include "tessera/filter.h"
#include "tessera/ndimage.h"
#include "tessera/function.h"
#include "tessera/apply.h"
#include "tessera/buffer.h"
#include "tessera/compute.h"
#include "tessera/print.h"
#include "tessera/prepared.h"
#include "tessera/dlpack.h"
#include "tessera/store.h"
#include "tessera/series.h"
#include "tessera/files.h"
#include "tessera/text.h"
#include "tessera/profile.h"
#include "tessera/expression.h"
#include "tessera/value.h"
#include "tessera/serve.h"
#include "tessera/call.h"
#include "tessera/message.h"
#include "tessera/worker.h"
// clang-format on

#endif
