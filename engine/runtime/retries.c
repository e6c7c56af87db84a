// SPDX-License-Identifier: Apache-2.0
//
// Retries are assigned after planning, so they change neither the plan nor the bits of its results.
// They belong to operations, and so still apply when a lost chunk is computed again.

#include "engine/runtime/retries.h"

#include "engine/program/user.h"

static_assert(TESS_RETRIES_MAX == TSI_OP_RETRIES_MAX, "a program can hold any number of retries");

void
tess_session_attempts(tess_session *session, tess_choose_attempts *choose, void *user)
{
    if (session != NULL && session->status == TESS_OK) {
        session->choose_attempts = choose;
        session->attempts_user = user;
    }
}

static void
assign(const struct tess_session *session, struct tsi_chunk_op *op)
{
    const bool calls_user = tsi_user_is_called(op);
    tess_attempts attempts = {.retries = (int)session->options.retries};
    if (session->choose_attempts != NULL) {
        session->choose_attempts(session->attempts_user, calls_user ? op->call.function : NULL,
                                 calls_user ? &op->call.arguments : NULL, &attempts);
    }
    const int retries = attempts.retries < TESS_RETRIES_MAX ? attempts.retries : TESS_RETRIES_MAX;
    op->retries = (uint16_t)(retries > 0 ? retries : 0);
    op->retries_crashes = calls_user && attempts.retries_crashes != 0;
}

void
tsi_retries_assign(const struct tess_session *session, struct tsi_program *program)
{
    for (int i = 0; i < program->op_count; i++) {
        if (tsi_chunk_op_is_computed(&program->ops[i])) {
            assign(session, &program->ops[i]);
        }
    }
}
