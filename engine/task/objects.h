// SPDX-License-Identifier: Apache-2.0
//
// The tokens of the results that this process keeps as objects. All its runners share them.

#ifndef TSI_TASK_OBJECTS_H
#define TSI_TASK_OBJECTS_H

#include <stddef.h>
#include <stdint.h>

// The number by which the queue knows this process.
uint64_t tsi_objects_process(void);

// Adds or changes an object, or removes it if `bytes` is 0. False when memory is out.
bool tsi_objects_set(uint64_t token, uint64_t bytes);

// Returns the size of an object; 0 if there is none.
uint64_t tsi_objects_bytes(uint64_t token);

void tsi_objects_visit(void (*visit)(void *context, uint64_t token, uint64_t bytes), void *context);

// Removes an object, and passes its token to tsi_objects_await_released().
void tsi_objects_release(uint64_t token);
size_t tsi_objects_await_released(uint64_t *tokens, size_t capacity);

#endif
