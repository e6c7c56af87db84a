// SPDX-License-Identifier: Apache-2.0
//
// Operations that run code of a user, which may crash, never end or take any amount of memory.

#ifndef TSI_PROGRAM_USER_H
#define TSI_PROGRAM_USER_H

#include <string.h>

#include "engine/program/program.h"

static inline bool
tsi_user_is_called(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_CALL && op->call.builtin == TSI_BUILTIN_NONE &&
           strncmp(op->call.function, TSI_FUNCTION_OWN, strlen(TSI_FUNCTION_OWN)) != 0;
}

#endif
