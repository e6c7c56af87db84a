// SPDX-License-Identifier: Apache-2.0
//
// Plugins are few and change rarely, so each change builds a new table and replaces the whole file.
// Versions are times, so that a worker does not take the plugin of a new scheduler for one that it
// has. docs/internals/PROTOCOL.md has the bytes.

#include "scheduler/daemon/plugins.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/log.h"
#include "engine/base/memory.h"

static const unsigned char magic[] = {'T', 'S', 'P', 'L', 'U', 'G', 'S', 1};

// The magic, the checksum of what follows it, and the version.
enum { CHECKSUM_AT = 8, VERSION_AT = 16, HEAD_BYTES = 24 };

struct plugin {
    uint64_t version;
    const unsigned char *name;
    size_t name_count;
    const unsigned char *bytes;
    size_t count;
};

static bool
take_plugin(struct tsi_take *take, struct plugin *plugin)
{
    if (tsi_take_left(take) == 0) {
        return false;
    }
    plugin->version = tsi_take_u64(take);
    plugin->name = tsi_take_blob(take, &plugin->name_count);
    plugin->bytes = tsi_take_blob(take, &plugin->count);
    return !take->failed;
}

static void
put_plugin(struct tsi_put *put, const struct plugin *plugin)
{
    tsi_put_u64(put, plugin->version);
    tsi_put_blob(put, plugin->name, plugin->name_count);
    tsi_put_blob(put, plugin->bytes, plugin->count);
}

static bool
is_called(const struct plugin *plugin, const char *name)
{
    return plugin->name_count == strlen(name) &&
           memcmp(plugin->name, name, plugin->name_count) == 0;
}

static tess_status
open_file(struct tsi_plugins *plugins, struct tsi_error *error)
{
    const tess_status status =
        plugins->is_open ? TESS_OK : tsi_journal_file_open(&plugins->file, plugins->path, error);
    plugins->is_open = status == TESS_OK;
    if (status != TESS_OK) {
        tsi_journal_file_close(&plugins->file);
    }
    return status;
}

tess_status
tsi_plugins_open(struct tsi_plugins *plugins, const char *journal, struct tsi_error *error)
{
    snprintf(plugins->path, sizeof plugins->path, "%s.plugins", journal);
    if (access(plugins->path, F_OK) != 0) {
        return TESS_OK;
    }
    if (open_file(plugins, error) != TESS_OK) {
        return error->status;
    }
    const unsigned char *found = plugins->file.found;
    const size_t count = plugins->file.found_bytes;
    if (count < HEAD_BYTES || memcmp(found, magic, sizeof magic) != 0 ||
        tsi_load_u64(found + CHECKSUM_AT) != tsi_checksum(found + VERSION_AT, count - VERSION_AT)) {
        tsi_log(TSI_LOG_WARNING, "plugins lost", "%s is damaged; register them again",
                plugins->path);
        return TESS_OK;
    }
    plugins->version = tsi_load_u64(found + VERSION_AT);
    tsi_put_bytes(&plugins->table, found + HEAD_BYTES, count - HEAD_BYTES);
    return plugins->table.failed ? tsi_error_set(error, TESS_ENOMEM, "out of memory") : TESS_OK;
}

void
tsi_plugins_close(struct tsi_plugins *plugins)
{
    if (plugins->is_open) {
        tsi_journal_file_close(&plugins->file);
    }
    tsi_free(plugins->table.bytes);
}

bool
tsi_plugins_has(const struct tsi_plugins *plugins, const char *name)
{
    struct tsi_take take = tsi_take_of(plugins->table.bytes, plugins->table.count);
    struct plugin plugin;
    while (take_plugin(&take, &plugin)) {
        if (is_called(&plugin, name)) {
            return true;
        }
    }
    return false;
}

static tess_status
save(struct tsi_plugins *plugins, uint64_t version, const struct tsi_put *table,
     struct tsi_error *error)
{
    struct tsi_put all = {0};
    tsi_put_bytes(&all, magic, sizeof magic);
    tsi_put_u64(&all, 0);
    tsi_put_u64(&all, version);
    tsi_put_bytes(&all, table->bytes, table->count);
    tess_status status = all.failed
                             ? tsi_error_set(error, TESS_ENOMEM, "the scheduler is out of memory")
                             : open_file(plugins, error);
    if (status == TESS_OK) {
        tsi_store_u64(all.bytes + CHECKSUM_AT,
                      tsi_checksum(all.bytes + VERSION_AT, all.count - VERSION_AT));
        status = tsi_journal_file_replace(&plugins->file, all.bytes, all.count, false, error);
    }
    tsi_free(all.bytes);
    return status;
}

static void
put_changed(const struct tsi_plugins *plugins, const char *name, const struct plugin *added,
            struct tsi_put *table)
{
    struct tsi_take take = tsi_take_of(plugins->table.bytes, plugins->table.count);
    struct plugin plugin;
    bool is_due = added->count > 0;
    while (take_plugin(&take, &plugin)) {
        if (!is_called(&plugin, name)) {
            put_plugin(table, &plugin);
        } else if (is_due) {
            put_plugin(table, added);
            is_due = false;
        }
    }
    if (is_due) {
        put_plugin(table, added);
    }
}

tess_status
tsi_plugins_set(struct tsi_plugins *plugins, const char *name, const unsigned char *bytes,
                size_t count, struct tsi_error *error)
{
    const uint64_t now = tsi_clock_wall_ns();
    const struct plugin added = {now > plugins->version ? now : plugins->version + 1,
                                 (const unsigned char *)name, strlen(name), bytes, count};
    struct tsi_put table = {0};
    tess_status status = TESS_OK;
    put_changed(plugins, name, &added, &table);
    if (table.failed) {
        status = tsi_error_set(error, TESS_ENOMEM, "the scheduler is out of memory");
    } else if (table.count > TSI_PLUGINS_BYTES_MAX) {
        status = tsi_error_set(error, TESS_ELIMIT,
                               "the plugins and uploaded files of a cluster may take %zu MiB",
                               TSI_PLUGINS_BYTES_MAX >> 20);
    } else if (plugins->path[0] != '\0') {
        status = save(plugins, added.version, &table, error);
    }
    if (status != TESS_OK) {
        tsi_free(table.bytes);
        return status;
    }
    tsi_free(plugins->table.bytes);
    plugins->table = table;
    plugins->version = added.version;
    return TESS_OK;
}

void
tsi_plugins_put_change(const struct tsi_plugins *plugins, struct tsi_put *put)
{
    struct tsi_take take = tsi_take_of(plugins->table.bytes, plugins->table.count);
    struct plugin plugin;
    while (take_plugin(&take, &plugin)) {
        plugin.count = plugin.version == plugins->version ? plugin.count : 0;
        put_plugin(put, &plugin);
    }
}
