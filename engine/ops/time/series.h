// SPDX-License-Identifier: Apache-2.0
//
// A series of files. It has at least one, and they are sorted by time, with empty ones last.

#ifndef TSI_OPS_TIME_SERIES_H
#define TSI_OPS_TIME_SERIES_H

#include "engine/base/vec.h"
#include "engine/ops/time/times.h"
#include "engine/storage/dataset.h"

struct tsi_series_file {
    const char *location; // as it was given, or as a pattern has matched it
    tess_dataset *dataset;
    // The same file from its root. If the location names a group, this is a shallow copy.
    tess_dataset *root;
    tess_entry *time;
    struct tsi_units units;
    tsi_instant first;
    tsi_instant last;
};

struct tess_series {
    TSI_VEC(struct tsi_series_file) files;
    char time[TSI_PATH_MAX];
    struct tsi_arena arena;
    struct tsi_names relatives; // beside the time coordinate, where most variables are
};

// A variable in one file.
struct tsi_series_part {
    const struct tsi_series_file *file;
    char path[TSI_PATH_MAX]; // from the root
    tess_entry *entry;       // NULL if the file lacks the variable, or after a failure
};

// Describes the variable or group that the user calls `name`, and fails if there is none.
void tsi_series_describe(struct tsi_builder *builder, const struct tsi_series_file *file,
                         const char *name, struct tsi_series_part *part);

// Describes the variable that the variable `name` refers to as `word`, if there is one.
void tsi_series_follow(struct tsi_builder *builder, const struct tsi_series_file *file,
                       const char *name, const char *word, struct tsi_series_part *part);

// Returns a new entry of `path`, from the root, with its details; NULL after a failure.
struct tsi_entry *tsi_series_inspect(struct tsi_builder *builder,
                                     const struct tsi_series_file *file, const char *path);

// Lists the variables beside `name` in the earliest file that have bounds or the attribute
// `cf_role`. These concern other variables, which do not refer to them.
void tsi_series_list_relatives(struct tsi_builder *builder, const tess_series *series,
                               const char *name, struct tsi_names *relatives);

// Returns the axis of the dimension `name`, or −1.
int tsi_series_axis(const tess_entry *entry, const char *name);

#endif
