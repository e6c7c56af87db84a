// SPDX-License-Identifier: Apache-2.0
//
// The first signal lets the worker drain, a second one stops it.

#include "worker/daemon/drive.h"

#include <stdlib.h>

#include "engine/base/clock.h"
#include "engine/daemon/reactor.h"
#include "worker/loop/loop.h"

static_assert((int)TSI_WORKER_LOOP_ITEMS_MAX <= (int)TSI_REACTOR_ITEMS_MAX, "all can be watched");

// Whoever signals all processes of a service reaches the worker directly and through its nanny:
// that is one wish, not a second one.
#define SAME_SIGNAL_NS (300 * TSI_MILLISECOND)

struct drive {
    struct tsi_worker_loop loop;
    struct tsi_reactor *reactor;
    uint64_t draining_since_ns;
};

static void
take_signal(void *context, int number)
{
    struct drive *drive = context;
    if (drive->loop.draining) {
        drive->loop.stopping |= tsi_clock_ns() >= drive->draining_since_ns + SAME_SIGNAL_NS;
        return;
    }
    drive->draining_since_ns = tsi_clock_ns();
    tsi_worker_loop_drain(&drive->loop);
    tsi_log(TSI_LOG_INFO, drive->loop.draining ? "draining" : "stopping", "signal=%d", number);
}

static bool
turn(void *context, const zmq_pollitem_t *ready)
{
    static zmq_pollitem_t items[TSI_WORKER_LOOP_ITEMS_MAX];
    struct drive *drive = context;
    if (ready != NULL) {
        tsi_worker_loop_hear(&drive->loop, ready);
    }
    tsi_worker_loop_turn(&drive->loop);
    tsi_reactor_watch(drive->reactor, items, tsi_worker_loop_items(&drive->loop, items));
    tsi_reactor_wake(drive->reactor, tsi_worker_loop_deadline(&drive->loop));
    return !drive->loop.stopping;
}

int
tsi_drive_worker(const struct tsi_worker_options *options, bool *has_threads)
{
    static const struct tsi_reactor_calls calls = {turn, take_signal};
    const int exit_codes[] = {
        [TSI_WORKER_END_ORDERLY] = EXIT_SUCCESS,
        [TSI_WORKER_END_FAILED] = EXIT_FAILURE,
        [TSI_WORKER_END_BROKEN] = options->is_watched ? TSI_WORKER_EXIT_ANEW : EXIT_FAILURE,
        [TSI_WORKER_END_ALONE] = TSI_WORKER_EXIT_NO_SCHEDULER,
        [TSI_WORKER_END_REFUSED] = TSI_WORKER_EXIT_REFUSED,
        [TSI_WORKER_END_RESTART] = TSI_WORKER_EXIT_RESTART,
    };
    struct drive drive = {0};
    drive.reactor = tsi_reactor_new(&calls, &drive);
    if (drive.reactor == NULL) {
        tsi_log(TSI_LOG_ERROR, "cannot start", "out of memory or descriptors");
        return EXIT_FAILURE;
    }
    tsi_worker_loop_init(&drive.loop, options);
    if (!drive.loop.stopping) {
        tsi_reactor_run(drive.reactor);
    }
    tsi_reactor_free(drive.reactor);
    tsi_worker_loop_fini(&drive.loop);
    *has_threads = drive.loop.warden.is_abandoning;
    return exit_codes[drive.loop.end];
}
