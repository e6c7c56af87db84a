// SPDX-License-Identifier: Apache-2.0
//
// Calls that need resources. What a call needs is a prefix of its name, as in
// "tessera.needs(GPU=1)train", so it is stored and ordered like any other call. It runs on a runner
// that offers the rest of the name.
//
// The runners of a worker share one stock. A runner has at most one such task at a time, which
// holds its amounts until the runner has given it up, even if it was cancelled before.

#include "scheduler/queue/queue_state.h"

#define PREFIX "tessera.needs("

// Ten calls that need 0.1 fit an amount of 1, although their sum is rounded.
#define TOLERANCE 1e-12

const char *
tsi_queue_resource_parse(const char *text, struct tsi_amounts *needs)
{
    const size_t start = strlen(PREFIX);
    const char *end = strncmp(text, PREFIX, start) == 0 ? strchr(text, ')') : NULL;
    const bool is_good =
        end != NULL && tsi_amounts_parse(text + start, (size_t)(end - text) - start, needs);
    return is_good ? end + 1 : text;
}

bool
tsi_queue_resource_join(struct tsi_queue *queue, struct tsi_queue_peer *runner,
                        const struct tsi_note *note)
{
    struct tsi_amounts total;
    if (note->count == 0 || !tsi_amounts_parse((const char *)note->bytes, note->count, &total)) {
        return false;
    }
    if (runner->stock != NULL) {
        return true;
    }
    struct tsi_queue_stock *stock = tsi_queue_find(&queue->stocks, note->id);
    if (stock == NULL) {
        stock = tsi_calloc(1, sizeof *stock);
        if (stock == NULL || !tsi_map_put(&queue->stocks, note->id, (uintptr_t)stock)) {
            tsi_free(stock);
            return false;
        }
        stock->id = note->id;
        stock->total = total;
    }
    runner->stock = stock;
    LIST_INSERT_HEAD(&stock->runners, runner, of_stock);
    return true;
}

void
tsi_queue_resource_leave(struct tsi_queue *queue, struct tsi_queue_peer *runner)
{
    struct tsi_queue_stock *stock = runner->stock;
    if (stock == NULL) {
        return;
    }
    LIST_REMOVE(runner, of_stock);
    if (LIST_EMPTY(&stock->runners)) {
        tsi_map_remove(&queue->stocks, stock->id);
        tsi_free(stock);
    }
}

static bool
covers(const struct tsi_queue_stock *stock, const struct tsi_amounts *needs, bool is_now)
{
    for (int i = 0; stock != NULL && i < needs->count; i++) {
        const int at = tsi_amounts_find(&stock->total, needs->items[i].name);
        if (at < 0 || needs->items[i].amount + (is_now ? stock->used[at] : 0) >
                          stock->total.items[at].amount * (1 + TOLERANCE)) {
            return false;
        }
    }
    return stock != NULL;
}

bool
tsi_queue_resource_fits(const struct tsi_queue_peer *runner, const struct tsi_queue_name *name)
{
    return name->needs == NULL ||
           (runner->holder == NULL && covers(runner->stock, name->needs, true));
}

bool
tsi_queue_resource_suits(const struct tsi_queue_peer *runner, const struct tsi_queue_name *name)
{
    return name->needs == NULL || covers(runner->stock, name->needs, false);
}

size_t
tsi_queue_resource_runners(const struct tsi_queue *queue, const struct tsi_queue_name *name)
{
    const struct tsi_queue_name *offered = tsi_queue_name_offered(queue, name);
    if (name->needs == NULL) {
        return offered != NULL ? offered->runners.count : 0;
    }
    size_t count = 0;
    for (size_t i = 0; offered != NULL && i < offered->runners.count; i++) {
        count += tsi_queue_resource_suits(offered->runners.items[i], name) ? 1 : 0;
    }
    return count;
}

// The sum is made anew, so that rounding errors do not accumulate.
static void
add_up(struct tsi_queue_stock *stock)
{
    memset(stock->used, 0, sizeof stock->used);
    for (const struct tsi_queue_peer *runner = LIST_FIRST(&stock->runners); runner != NULL;
         runner = LIST_NEXT(runner, of_stock)) {
        for (int i = 0; runner->holder != NULL && i < stock->total.count; i++) {
            stock->used[i] += runner->held[i];
        }
    }
}

void
tsi_queue_resource_take(const struct tsi_queue_task *task)
{
    struct tsi_queue_peer *runner = task->runner;
    const struct tsi_amounts *needs = task->name->needs;
    if (needs == NULL) {
        return;
    }
    memset(runner->held, 0, sizeof runner->held);
    for (int i = 0; i < needs->count; i++) {
        runner->held[tsi_amounts_find(&runner->stock->total, needs->items[i].name)] =
            needs->items[i].amount;
    }
    runner->holder = task;
    add_up(runner->stock);
}

void
tsi_queue_resource_give_back(const struct tsi_queue_task *task)
{
    if (task->runner->holder == task) {
        task->runner->holder = NULL;
        add_up(task->runner->stock);
    }
}
