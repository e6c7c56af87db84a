// SPDX-License-Identifier: Apache-2.0
//
// A series of files. It has at least one, and they are sorted by time, with empty ones last.

#ifndef TSI_OPS_TIME_SERIES_H
#define TSI_OPS_TIME_SERIES_H

#include "engine/base/vec.h"
#include "engine/ops/time/times.h"
#include "engine/storage/dataset.h"

struct tsi_series_file {
    tess_dataset *dataset;
    tess_entry *time;
    struct tsi_units units;
    tsi_instant first;
    tsi_instant last;
};

struct tess_series {
    TSI_VEC(struct tsi_series_file) files;
    char time[TSI_PATH_MAX];
};

// Returns a new entry of `name`, or NULL after a failure. If `is_optional` is set, an absent or
// unreadable one gives NULL without a failure.
tess_entry *tsi_series_describe(struct tsi_builder *builder, const struct tsi_series_file *file,
                                const char *name, bool is_optional);

#endif
