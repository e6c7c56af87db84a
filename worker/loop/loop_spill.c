// SPDX-License-Identifier: Apache-2.0
//
// The disk of a worker. The threads of the spill wake the loop by a descriptor.

#include <inttypes.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "engine/base/memory.h"
#include "worker/loop/loop.h"

static void
wake(void *context)
{
    const struct tsi_worker_loop *loop = context;
    (void)!write(loop->spill_fd, &(uint64_t){1}, sizeof(uint64_t));
}

static void
tell(void *context, const struct tsi_spill_request *request)
{
    struct tsi_worker_loop *loop = context;
    struct tsi_worker_event event = tsi_worker_disk_event(
        request->is_write, request->request,
        request->is_write ? (void *)request->extent : request->buf, &request->error);
    if (request->error.status != TESS_OK && request->is_write) {
        tsi_log(TSI_LOG_WARNING, "cannot spill", "%s", request->error.text);
    } else if (request->error.status != TESS_OK) {
        tsi_log(TSI_LOG_WARNING, "a spilled chunk is lost", "lost=%" PRIu64 " %s",
                tsi_worker_stats(loop->core).chunks_lost + 1, request->error.text);
    }
    tsi_worker_loop_event(loop, &event);
}

tess_status
tsi_worker_loop_spill_open(struct tsi_worker_loop *loop, struct tsi_error *error)
{
    static const struct tsi_spill_calls calls = {wake, tell};
    const struct tsi_worker_options *options = loop->options;
    loop->spill_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (loop->spill_fd < 0) {
        return tsi_error_set(error, TESS_ENOMEM, "out of descriptors");
    }
    if (options->spill_bytes == 0) {
        return TESS_OK;
    }
    loop->spill = tsi_spill_new(options->spill_directory, options->spill_bytes, &calls, loop);
    if (loop->spill == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory");
    }
    // A directory that was named has to be usable; another may never be needed.
    return options->spill_directory[0] != '\0' ? tsi_spill_check(loop->spill, error) : TESS_OK;
}

void
tsi_worker_loop_spill_close(struct tsi_worker_loop *loop)
{
    tsi_spill_free(loop->spill);
    loop->spill = NULL;
    if (loop->core != NULL) {
        tsi_worker_free_extents(loop->core, tsi_spill_forget, NULL);
    }
    if (loop->spill_fd >= 0) {
        close(loop->spill_fd);
    }
}

void
tsi_worker_loop_spilled(struct tsi_worker_loop *loop)
{
    uint64_t count;
    if (loop->spill != NULL) {
        (void)!read(loop->spill_fd, &count, sizeof count);
        tsi_spill_turn(loop->spill);
    }
}
