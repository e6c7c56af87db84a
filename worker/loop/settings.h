// SPDX-License-Identifier: Apache-2.0
//
// What a worker is told, by its command line or by the program that hosts it.

#ifndef TSI_WORKER_LOOP_SETTINGS_H
#define TSI_WORKER_LOOP_SETTINGS_H

#include <stdint.h>
#include <sys/types.h>

#include "engine/base/log.h"
#include "engine/base/text.h"
#include "engine/net/ports.h"
#include "scheduler/wire/message.h"
#include "worker/loop/interpreter.h"

#define TSI_WORKER_PATHS_MAX 64

struct tsi_marks;

// What the loop may ask of whoever looks after the worker's runners. All NULL if it has none.
struct tsi_worker_runners {
    void *context;
    size_t count;
    pid_t (*process)(void *context, size_t runner); // 0 while it has none
    bool (*are_busy)(void *context);                // one of them has had a task for a while
    // Has a runner fail its task and exit, since it holds `bytes`, which is too much.
    void (*end)(void *context, size_t runner, pid_t process, uint64_t bytes);
    // Has all runners exit after the tasks at hand, for good.
    void (*dismiss)(void *context);
};

// The interpreter that runs the worker's plugins. Neither function waits for it.
struct tsi_worker_plugins {
    // Hands it a new table; false when memory is out.
    bool (*set)(const struct tsi_question *table, const char *name, const char *address);
    // Appends how the plugins fared, or nothing while they are being set up.
    void (*report)(struct tsi_text *out);
};

struct tsi_worker_options {
    char scheduler[TSI_PATH_MAX];     // an address or a connection file; "" for the default file
    char name[TSI_WIRE_NAME_MAX + 1]; // "" for one made of host and process
    char host[TSI_WIRE_ENDPOINT_MAX]; // where others reach its chunks; "" for the route's end
    char contact_address[TSI_WIRE_ENDPOINT_MAX]; // that others use instead; "" for none
    struct tsi_ports ports;                      // for its chunks
    char local_directory[TSI_PATH_MAX];          // working directory, whole; "" to stay
    int threads;                                 // 0: as many as processors
    int runners;                        // of tasks, for each language; −1: as many as threads
    int numa_node;                      // to which the daemon binds itself; −1: none
    char record_file[TSI_PATH_MAX];     // "": nothing is recorded
    uint64_t memory_bytes;              // 0: what the machine leaves; more than it has: all
    char spill_directory[TSI_PATH_MAX]; // for chunks that memory has no room for; "": the usual one
    uint64_t spill_bytes;               // that they may take there; 0: none go there
    uint64_t death_timeout_ns;          // without a scheduler; 0: wait for ever
    const char *allow_paths[TSI_WORKER_PATHS_MAX]; // none: files may be anywhere
    int allow_path_count;
    const char *allow_urls[TSI_WORKER_PATHS_MAX]; // none: no server is asked
    int allow_url_count;
    const char *modules[TSI_WORKER_PATHS_MAX]; // whose functions it offers
    int module_count;
    const char *python_modules[TSI_WORKER_PATHS_MAX];
    int python_module_count;
    char resources[TSI_AMOUNTS_TEXT_MAX - 1]; // that its runners share; a space must fit before
    struct tsi_worker_runners children;
    struct tsi_worker_plugins plugins;         // NULL without an interpreter
    const struct tsi_interpreter *interpreter; // NULL unless calls run on its threads
    struct tsi_marks *marks;                   // shared with the nanny; may be NULL
    bool has_soft_limit;   // functions and runners are not held to `memory_bytes`
    bool allow_pickle;     // it runs Python code that clients send
    bool calls_on_threads; // pickled calls run in its own process, and not in runners
    void (*rest)(void);    // called by a thread that has run tasks and finds no more; may be NULL
    bool insecure;         // a tcp address without keys may be used
    bool nanny;            // a parent process watches over the worker
    bool restart;          // and starts it again when it died
    bool is_watched;       // this process is the child of that parent
    bool is_hosted; // by a program, whose memory is beside `memory_bytes` and whose allocator stays
};

// What they mean where they leave it open, for the worker whose process is `pid`.
int tsi_worker_options_threads(const struct tsi_worker_options *options);
void tsi_worker_options_name(const struct tsi_worker_options *options, long pid,
                             char name[TSI_WIRE_NAME_MAX + 1]);

#endif
