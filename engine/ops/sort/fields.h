// SPDX-License-Identifier: Apache-2.0
//
// Tables: arrays of one shape, the *fields*, whose elements go together as records
// (ops/sort/records_kernel.h) and are sorted along the last axis. Failed arrays are handed on.

#ifndef TSI_OPS_SORT_FIELDS_H
#define TSI_OPS_SORT_FIELDS_H

#include "engine/ops/builder.h"
#include "engine/ops/sort/ordinal_kernel.h"
#include "engine/ops/sort/records_kernel.h"

// Fields that one array of complex numbers takes as a key.
#define TSI_FIELDS_OF_KEY_MAX 3

// All zero is a table without fields. They have at least one axis and one element.
struct tsi_fields {
    tess_array *field[TESS_INPUTS_MAX];
    int64_t flags[TESS_INPUTS_MAX];
    int count;
    bool has_index; // after the fields: where each record was in its line
};

// Appends what orders the elements of `x`, and is equal for those that are.
void tsi_fields_add_key(struct tsi_fields *table, tess_array *x, bool descending);

// Appends `x` so that it can be taken out again; returns the number by which.
int tsi_fields_add_values(struct tsi_fields *table, tess_array *x, bool descending);

int64_t tsi_fields_words(const struct tsi_fields *table);

// The records, with the elements of a chunk of `grid` in a chunk; its last axis is cut evenly.
tess_array *tsi_fields_pack(const struct tsi_fields *table, const struct tsi_grid *grid);

// The records with those of the ranks from `from` to below `to` in their places.
tess_array *tsi_fields_sort(const struct tsi_fields *table, int64_t from, int64_t to);

// The real numbers `x`, sorted along the last axis, in any chunks.
tess_array *tsi_fields_sort_values(tess_array *x, bool descending);

// At least the `count` least records of each line, sorted.
tess_array *tsi_fields_least(const struct tsi_fields *table, int64_t count);

// Of such records: values of `dtype` by their number, and the indices.
tess_array *tsi_fields_values(const struct tsi_fields *table, tess_array *records, int number,
                              tess_dtype dtype);
tess_array *tsi_fields_index(const struct tsi_fields *table, tess_array *records);

// `x` in the order of `key`, and its own where that is equal. With the indices of a sort as the key
// this undoes the sort.
tess_array *tsi_fields_arrange(tess_array *x, tess_array *key);

#endif
