// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as a program: they are refused, or give a program that can be gone through and that is
// written and read again to the same bytes. One that is small and needs nothing from outside is run
// too.

#include <string.h>

#include "engine/base/memory.h"
#include "engine/program/bands.h"
#include "engine/program/codec.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/program_walk.h"
#include "tests/support/serial.h"

unsigned long fuzz_taken;

// Whether an axis of no elements hides no large one.
static bool
is_small(const struct tsi_grid *grid)
{
    double elements = 1;
    for (int a = 0; a < grid->ndim; a++) {
        elements *= grid->axis[a].size > 0 ? (double)grid->axis[a].size : 1;
    }
    return elements <= 1024;
}

// Texts among the arguments of a call may name a store.
static bool
may_run(const struct tsi_program *program)
{
    bool may = program->task_count <= 64;
    for (int i = 0; i < program->op_count && may; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        may = op->work > TSI_WORK_FILE && op->temporary == NULL &&
              op->call.arguments.byte_count == 0 && is_small(&op->loop) && is_small(&op->array) &&
              tsi_chunk_op_bytes_max(op) <= 1 << 16 && op->call.workspace_bytes <= 1 << 20;
        if (may && op->work == TSI_WORK_FUSED) {
            may = op->fused->bands->buffer_bytes <= 1 << 20 && op->fused->bands->cost_ns <= 1 << 20;
        }
    }
    return may;
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    struct tsi_error error = {0};
    struct tsi_program *program = NULL;
    if (tsi_program_decode(bytes, byte_count, &program, &error) != TESS_OK) {
        require(program == NULL && error.text[0] != '\0', "an error without a message");
        return 0;
    }
    fuzz_taken++;
    const char *wrong = test_program_walk(program);
    require(wrong == NULL, wrong);
    struct serial *serial = may_run(program) ? serial_new(program, NULL) : NULL;
    if (serial != NULL) {
        (void)serial_run(serial, &error);
        serial_free(serial);
    }

    unsigned char *once = NULL;
    unsigned char *twice = NULL;
    size_t once_count = 0;
    size_t twice_count = 0;
    struct tsi_program *again = NULL;
    require(tsi_program_encode(program, &once, &once_count, &error) == TESS_OK, error.text);
    require(tsi_program_decode(once, once_count, &again, &error) == TESS_OK, error.text);
    require(tsi_program_encode(again, &twice, &twice_count, &error) == TESS_OK, error.text);
    require(once_count == twice_count && memcmp(once, twice, once_count) == 0,
            "a program is written differently the second time");
    tsi_free(once);
    tsi_free(twice);
    tsi_program_free(program);
    tsi_program_free(again);
    return 0;
}
