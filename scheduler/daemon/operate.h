// SPDX-License-Identifier: Apache-2.0
//
// What an operator asks of the cluster: logs, plugins, and that workers retire or restart. The
// scheduler passes questions on to the workers, so the operator needs no connection to them.

#ifndef TSI_SCHEDULER_OPERATE_H
#define TSI_SCHEDULER_OPERATE_H

#include "engine/base/vec.h"
#include "scheduler/daemon/plugins.h"

struct tsi_loop;
struct tsi_member;

// A guest's question that waits for workers.
struct tsi_operate_round {
    uint32_t guest;
    bool is_for_write;
    uint64_t until_ns;
    TSI_VEC(uint32_t) awaited;
    struct tsi_put answers;
};

struct tsi_operate {
    struct tsi_plugins plugins;
    TSI_VEC(struct tsi_operate_round) rounds;
};

void tsi_operate_fini(struct tsi_operate *operate);

// These return false if the member may not send this message.
bool tsi_operate_ask(struct tsi_loop *loop, struct tsi_member *guest,
                     const struct tsi_question *question);
bool tsi_operate_hear(struct tsi_loop *loop, const struct tsi_member *worker,
                      const struct tsi_body *answer);

// Gives a worker that has joined the plugins, before it gets any task.
void tsi_operate_welcome(struct tsi_loop *loop, struct tsi_member *worker);

// Nobody waits for this peer any more.
void tsi_operate_excuse(struct tsi_loop *loop, uint32_t peer);

// Answers the questions that have waited too long, with what there is.
void tsi_operate_expire(struct tsi_loop *loop);

#endif
