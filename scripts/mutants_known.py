# SPDX-License-Identifier: Apache-2.0
#
# Mistakes that no test noticed once, for scripts/mutants.sh --known: all on the paths of failure and
# recovery. Each replaces a text that is once in its file; the tests named are those that have to
# notice it.

import collections

Known = collections.namedtuple("Known", "name path old new tests")

KNOWN = [
    Known(
        "file-not-synced-before-its-name",
        "engine/storage/npy/npy_write.c",
        "(syncs && fsync(file) != 0)) {",
        "file < 0) {",
        ["unit.npy_write"],
    ),
    Known(
        "marks-cut-before-the-chunks-are-synced",
        "engine/storage/npy/npy_write.c",
        "(syncs && fsync(file) != 0) || ftruncate(file,",
        "ftruncate(file,",
        ["unit.npy_write"],
    ),
    Known(
        "name-of-a-file-not-synced",
        "engine/storage/npy/npy_write.c",
        "return status == TESS_OK && !is_quick(target) ? sync_directory(target, error) : status;",
        "return true ? status : sync_directory(target, error);",
        ["unit.npy_write"],
    ),
    Known(
        "new-journal-not-synced-before-its-name",
        "scheduler/daemon/journal_file.c",
        "!write_all(written, bytes, count, 0) || fsync(written) != 0 ||",
        "!write_all(written, bytes, count, 0) ||",
        ["unit.journal_file"],
    ),
    Known(
        "journal-not-synced",
        "scheduler/daemon/journal_file.c",
        "if (file->dirty && fdatasync(file->file) != 0) {",
        "if (file->dirty && file->file < 0) {",
        ["unit.journal_file"],
    ),
    Known(
        "write-error-swallowed",
        "engine/storage/spill/spill.c",
        "tsi_slab_write(spill->slab, request->extent, request->buf->data, &request->error);",
        "tsi_slab_write(spill->slab, request->extent, request->buf->data, NULL);",
        ["unit.spill"],
    ),
    Known(
        "stale-segment-taken",
        "engine/net/fetcher_receive.c",
        "if (fits && message->segment.offset != fetch->arrived) {",
        "if (fits && message->segment.offset > message->segment.total) {",
        ["unit.fetcher_again"],
    ),
    Known(
        "submission-not-sent-again",
        "engine/runtime/remote_link.c",
        "tsi_remote_submit(remote, job);",
        "",
        ["cluster.comeback"],
    ),
    Known(
        "token-not-compared",
        "scheduler/daemon/loop_receive.c",
        " && job->token == holding->token",
        "",
        ["cluster.comeback"],
    ),
    Known(
        "output-not-freed-without-memory",
        "engine/runtime/local_recover.c",
        "        tsi_buf_unref(event->executed.handle);\n",
        "",
        ["api.memory"],
    ),
    Known(
        "fetched-chunk-not-freed-without-memory",
        "engine/runtime/local_recover.c",
        "        tsi_buf_unref(event->fetched.handle);\n",
        "",
        ["api.memory"],
    ),
    Known(
        "chunk-taken-without-room-to-give-it-back",
        "worker/core/worker_spill.c",
        "if (event->loaded.status == TESS_OK && !tsi_worker_chunk_reserve_release(worker)) {",
        "if (event->loaded.status == TESS_OK && worker == NULL) {",
        ["unit.worker_memory"],
    ),
    Known(
        "time-limit-not-cancelled",
        "worker/loop/link.c",
        "    loop->pause_ns = 0;\n    loop->keep_until_ns = 0;\n",
        "    loop->pause_ns = 0;\n",
        ["unit.link"],
    ),
    Known(
        "copy-not-told",
        "scheduler/core/sched_drain.c",
        "    tsi_sched_bits_set(sched->outbox.items, to->slot);\n",
        "",
        ["unit.sched_drain"],
    ),
    Known(
        "interfaces-not-freed",
        "engine/net/interface.c",
        "    freeifaddrs(all);\n    return count;",
        "    return count;",
        ["unit.interface"],
    ),
    Known(
        "slab-not-freed-without-memory",
        "engine/storage/spill/slab.c",
        'out of memory");\n        tsi_free(slab);',
        'out of memory");',
        ["unit.slab"],
    ),
]
