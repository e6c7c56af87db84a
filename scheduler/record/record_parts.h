// SPDX-License-Identifier: Apache-2.0
//
// What the records of both cores are made of.

#ifndef TSI_RECORD_PARTS_H
#define TSI_RECORD_PARTS_H

#include "scheduler/record/record.h"

// A text that may be none.
void tsi_record_put_text(struct tsi_put *put, const char *text);
const char *tsi_record_take_text(struct tsi_take *take);

void tsi_record_put_program(struct tsi_put *put, const struct tsi_program *program);
const struct tsi_program *tsi_record_take_program(struct tsi_take *take);

void tsi_record_put_keys(struct tsi_put *put, const tsi_key *keys, size_t count);
const tsi_key *tsi_record_take_keys(struct tsi_take *take, size_t *count);

// record_worker_put.c, record_worker_take.c

void tsi_record_worker_put(struct tsi_put *put, const struct tsi_record *record);
void tsi_record_worker_take(struct tsi_take *take, struct tsi_record *record);

// The bits of the first byte of a WORKER_LEFT. With suspects, their keys follow the text.
enum { TSI_RECORD_LEFT_CLEAN = 1, TSI_RECORD_LEFT_SUSPECTS = 2, TSI_RECORD_LEFT_CERTAIN = 4 };

#endif
