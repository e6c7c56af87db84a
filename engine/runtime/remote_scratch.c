// SPDX-License-Identifier: Apache-2.0
//
// Adds up the scratch space of a cluster. Workers measure their free space when they join, so only
// the sizes of their disks are certain. More workers may join during a job, so only a cluster that
// is confined to this machine has a known capacity.

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/hash.h"
#include "engine/base/machine.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/runtime/remote.h"

void
tsi_remote_note_disk(struct tsi_remote *remote, const struct tsi_peer_news *news)
{
    size_t at = 0;
    for (size_t i = 0; i < remote->disks.count; i++) {
        if (remote->disks.items[i].peer != news->peer) {
            remote->disks.items[at++] = remote->disks.items[i];
        }
    }
    remote->disks.count = at;
    const uint64_t id =
        tsi_hash_add(tsi_checksum(news->host, strlen(news->host)), news->volume.device);
    const struct tsi_remote_disk disk = {news->peer, news->threads,     news->memory_bytes,
                                         id,         news->spill_bytes, news->volume};
    if (!news->is_there || news->threads == 0 || !tsi_vec_push(&remote->disks, disk)) {
        return;
    }
    for (; at > 0 && remote->disks.items[at - 1].id > id; at--) {
        remote->disks.items[at] = remote->disks.items[at - 1];
    }
    remote->disks.items[at] = disk;
}

static struct tsi_scratch_space
add_disks(const struct tsi_remote *remote)
{
    struct tsi_scratch_space sum = {0};
    uint64_t limit = 0;
    for (size_t i = 0; i < remote->disks.count; i++) {
        const struct tsi_remote_disk *disk = &remote->disks.items[i];
        limit = tsi_saturate_add(limit, disk->limit_bytes);
        if (i + 1 < remote->disks.count && disk[1].id == disk->id) {
            continue;
        }
        sum.free_bytes = tsi_saturate_add(sum.free_bytes,
                                          tsi_number_smaller_u64(limit, disk->volume.free_bytes));
        sum.capacity_bytes = tsi_saturate_add(
            sum.capacity_bytes, limit != UINT64_MAX ? limit : disk->volume.size_bytes);
        sum.is_memory = sum.is_memory || disk->volume.is_memory;
        limit = 0;
    }
    return sum;
}

struct tsi_scratch_space
tsi_remote_scratch(struct tsi_backend *backend)
{
    struct tsi_remote *remote = (struct tsi_remote *)backend;
    struct tsi_scratch_space scratch = {.free_bytes = UINT64_MAX, .capacity_bytes = UINT64_MAX};
    pthread_mutex_lock(&remote->lock);
    if (remote->workers > 0) {
        scratch = add_disks(remote);
    }
    const bool is_confined = !remote->has_far_worker && remote->expected_bytes == 0;
    pthread_mutex_unlock(&remote->lock);
    scratch.capacity_bytes =
        is_confined ? tsi_saturate_add(scratch.capacity_bytes, tsi_machine_memory_bytes())
                    : UINT64_MAX;
    return scratch;
}
