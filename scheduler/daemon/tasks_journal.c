// SPDX-License-Identifier: Apache-2.0
//
// The journal of the task queue: a file beside that of jobs, with a block of notes for each turn.
// A block is written before anybody hears of it, so it survives the process; it is brought to the
// disk within two seconds. docs/internals/PROTOCOL.md has the bytes.

#include <stdio.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/log.h"
#include "engine/base/memory.h"
#include "scheduler/daemon/tasks.h"

static const unsigned char magic[] = {'T', 'S', 'Q', 'U', 'E', 'U', 'E', 1};

enum {
    BLOCK_HEAD = 16,
    // It is written anew when it has so much more than twice what it had then.
    SLACK_BYTES = 32 << 20,
};

static void
begin_block(struct tsi_put *put)
{
    tsi_put_u64(put, 0);
    tsi_put_u64(put, 0);
}

static void
seal_block(struct tsi_put *put, size_t start)
{
    const size_t count = put->count - start - BLOCK_HEAD;
    tsi_store_u64(put->bytes + start, count);
    tsi_store_u64(put->bytes + start + 8, tsi_checksum(put->bytes + start + BLOCK_HEAD, count));
}

static tess_status
open_file(struct tsi_tasks *tasks, struct tsi_error *error)
{
    const tess_status status =
        tasks->is_open ? TESS_OK : tsi_journal_file_open(&tasks->file, tasks->path, error);
    tasks->is_open = status == TESS_OK;
    if (status != TESS_OK) {
        tsi_journal_file_close(&tasks->file);
    }
    return status;
}

static tess_status
rewrite(struct tsi_tasks *tasks, bool keeps_old, struct tsi_error *error)
{
    struct tsi_put all = {0};
    tsi_put_bytes(&all, magic, sizeof magic);
    begin_block(&all);
    tsi_queue_snapshot(tasks->queue, &all);
    tess_status status = all.failed
                             ? tsi_error_set(error, TESS_ENOMEM, "out of memory for the journal")
                             : open_file(tasks, error);
    if (status == TESS_OK) {
        seal_block(&all, sizeof magic);
        status = tsi_journal_file_replace(&tasks->file, all.bytes, all.count, keeps_old, error);
        tasks->whole_bytes = all.count;
    }
    tsi_free(all.bytes);
    return status;
}

// What follows the last sound block was being written when the scheduler died, or is damaged.
static tess_status
replay(struct tsi_tasks *tasks, struct tsi_error *error)
{
    const unsigned char *bytes = tasks->file.found;
    const size_t end = tasks->file.found_bytes;
    size_t at = sizeof magic;
    if (end > 0 && (end < sizeof magic || memcmp(bytes, magic, sizeof magic) != 0)) {
        return tsi_error_set(error, TESS_EFORMAT, "%s is not a task journal of version 1",
                             tasks->path);
    }
    while (at + BLOCK_HEAD <= end) {
        const uint64_t count = tsi_load_u64(bytes + at);
        const unsigned char *notes = bytes + at + BLOCK_HEAD;
        if (count > end - at - BLOCK_HEAD ||
            tsi_checksum(notes, count) != tsi_load_u64(bytes + at + 8)) {
            break;
        }
        if (!tsi_queue_replay(tasks->queue, notes, count, tsi_clock_ns() + tasks->offset_ns)) {
            return tsi_error_set(error, TESS_EFORMAT,
                                 "%s: the block at %zu is malformed, or memory is out", tasks->path,
                                 at);
        }
        at += BLOCK_HEAD + count;
    }
    if (at < end) {
        tsi_log(TSI_LOG_WARNING, "journal cut", "the last %zu bytes are left in %s.damaged",
                end - at, tasks->path);
    }
    tsi_log(TSI_LOG_INFO, "tasks restored", "open=%llu",
            (unsigned long long)tsi_queue_stats(tasks->queue).open);
    return rewrite(tasks, at < end, error);
}

tess_status
tsi_tasks_journal_open(struct tsi_tasks *tasks, const char *beside, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    snprintf(tasks->path, sizeof tasks->path, "%s.tasks", beside);
    if (access(tasks->path, F_OK) == 0) {
        status = open_file(tasks, error);
        status = status == TESS_OK ? replay(tasks, error) : status;
    }
    begin_block(&tasks->notes);
    tsi_queue_keep_journal(tasks->queue, &tasks->notes);
    return status;
}

// After any failure the file is written as a whole, since notes may be missing in it.
static tess_status
write_notes(struct tsi_tasks *tasks, struct tsi_error *error)
{
    struct tsi_put *notes = &tasks->notes;
    tess_status status;
    if (!tasks->is_open || tasks->fails || notes->failed ||
        tasks->file.bytes > 2 * tasks->whole_bytes + SLACK_BYTES) {
        status = rewrite(tasks, false, error);
    } else {
        seal_block(notes, 0);
        status = tsi_journal_file_append(&tasks->file, notes->bytes, notes->count, error);
    }
    tsi_put_clear(notes);
    begin_block(notes);
    return status;
}

bool
tsi_tasks_journal_write(struct tsi_tasks *tasks, uint64_t now)
{
    struct tsi_error error;
    tess_status status = TESS_OK;
    if (tasks->path[0] == '\0' || (tasks->fails && now < tasks->next_ns)) {
        return !tasks->fails;
    }
    if (tasks->fails || tasks->notes.failed || tasks->notes.count > BLOCK_HEAD) {
        status = write_notes(tasks, &error);
    }
    if (now >= tasks->next_ns) {
        tasks->next_ns = now + TSI_SECOND;
        status = status == TESS_OK ? tsi_journal_file_sync(&tasks->file, &error) : status;
    }
    if (status != TESS_OK && !tasks->fails) {
        tsi_log(TSI_LOG_ERROR, "journal fails", "the task queue waits: %s", error.text);
    }
    tasks->fails = status != TESS_OK;
    return !tasks->fails;
}
