// SPDX-License-Identifier: Apache-2.0
//
// Messages that were given to the user, who may read them later.
//
// A program that fails in every turn of a loop, for days, must not fill the memory with what it was
// told. So equal texts are one, and only the last ones stay.

#ifndef TSI_GRAPH_TEXTS_H
#define TSI_GRAPH_TEXTS_H

#include <stdint.h>

#include "engine/base/map.h"

// A text outlives at least half as many others.
#define TSI_TEXTS_MAX 4096

// All zero is empty.
struct tsi_texts {
    struct tsi_map places; // hash → place of the text that came last with it
    char **items;          // TSI_TEXTS_MAX, a ring
    uint64_t next;         // how many ever came
};

// A copy of `text`, or an equal one that is there and will stay as long; NULL when memory is out.
const char *tsi_texts_keep(struct tsi_texts *texts, const char *text);
void tsi_texts_fini(struct tsi_texts *texts);

#endif
