// SPDX-License-Identifier: Apache-2.0
//
// The plugins that clients have registered for the workers. The scheduler only stores their bytes
// and passes them on; it never runs them.

#ifndef TSI_SCHEDULER_PLUGINS_H
#define TSI_SCHEDULER_PLUGINS_H

#include "scheduler/daemon/journal_file.h"
#include "scheduler/wire/cursor.h"
#include "scheduler/wire/message.h"

// Of all plugins together, so that a worker that joins gets them in one message.
#define TSI_PLUGINS_BYTES_MAX ((size_t)64 << 20)

// All zero is the empty table without a journal.
struct tsi_plugins {
    uint64_t version;        // of the last change; a plugin has that of its registration
    struct tsi_put table;    // for each plugin its version, its name and its bytes
    char path[TSI_PATH_MAX]; // "" without a journal
    bool is_open;
    struct tsi_journal_file file;
};

// Keeps the plugins in a file beside this journal, and reads those that are there.
tess_status tsi_plugins_open(struct tsi_plugins *plugins, const char *journal,
                             struct tsi_error *error);
void tsi_plugins_close(struct tsi_plugins *plugins);

bool tsi_plugins_has(const struct tsi_plugins *plugins, const char *name);

// Adds a plugin at the end, or replaces the one with this name where it is. If `count` is 0, it
// removes that one. Nothing changes after a failure.
tess_status tsi_plugins_set(struct tsi_plugins *plugins, const char *name,
                            const unsigned char *bytes, size_t count, struct tsi_error *error);

// Appends the table for a worker that knows all earlier versions: only the newest plugin has bytes.
void tsi_plugins_put_change(const struct tsi_plugins *plugins, struct tsi_put *put);

#endif
