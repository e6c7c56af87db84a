// SPDX-License-Identifier: Apache-2.0
//
// Whether the files of a series agree in the variables that do not depend on time.

#ifndef TSI_OPS_TIME_SERIES_MATCH_H
#define TSI_OPS_TIME_SERIES_MATCH_H

#include "engine/ops/time/series.h"

// The role of such a variable decides which differences are errors. The others cause a warning.
enum tsi_series_role {
    TSI_SERIES_DIMENSION, // a dimension's coordinate: any difference, and absence from some files
    TSI_SERIES_RESULT,    // what the user asks for: none, since it comes from the earliest file
    TSI_SERIES_AUXILIARY, // another coordinate: a difference beyond rounding, except in a scalar
};

// Compares the variable that `name` refers to as `word` in all files. `entry` describes `name`.
void tsi_series_match(struct tsi_builder *builder, const tess_series *series, const char *name,
                      const tess_entry *entry, const char *word, enum tsi_series_role role);

// Compares two texts, of which NULL counts as empty.
bool tsi_series_match_text(const char *a, const char *b);

// Whether equal integers have the same labels or the same NumPy time type in both entries.
bool tsi_series_match_type(const tess_entry *a, const tess_entry *b);

#endif
