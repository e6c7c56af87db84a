// SPDX-License-Identifier: Apache-2.0
//
// The messages between scheduler, workers and clients, and their bytes. docs/internals/PROTOCOL.md
// is the specification.
//
// A message is one frame: a fixed header, then the fields of its type, all little-endian. Encoding
// appends to a buffer; decoding checks every length, count and number against the frame before it
// is used, and gives a struct whose pointers are into the frame or into the decoder's scratch
// memory. Whether a peer, job or task that a message names exists is for the receiver to check.
//
// The bytes of a chunk that travel inside a message are followed by their checksum. Those that do
// not fit it are left out: the chunk then counts as one that did not come along and is fetched.

#ifndef TSI_WIRE_MESSAGE_H
#define TSI_WIRE_MESSAGE_H

#include <stddef.h>
#include <stdint.h>

#include "engine/base/arena.h"
#include "engine/base/error.h"
#include "engine/base/volume.h"
#include "engine/program/exchange.h"
#include "scheduler/wire/amounts.h"

// The version that this library speaks. A peer of another version or release is refused with a
// readable text; the layout of the header, HELLO's first fields and REFUSE never change, so that
// refusals can be read.
#define TSI_WIRE_VERSION 10

// Bytes of a control message at most, and of the part of a chunk in one SEGMENT.
#define TSI_WIRE_MESSAGE_MAX ((size_t)80 << 20)
#define TSI_WIRE_SEGMENT_MAX ((size_t)4 << 20)

#define TSI_WIRE_NAME_MAX 128
#define TSI_WIRE_ENDPOINT_MAX 256

// Numbers travel: append, never move.
enum tsi_message_type {
    // either way
    TSI_MESSAGE_NONE,
    TSI_MESSAGE_HELLO,     // first message of a worker or client
    TSI_MESSAGE_WELCOME,   // the scheduler's answer
    TSI_MESSAGE_REFUSE,    // or this: why not
    TSI_MESSAGE_HEARTBEAT, // sign of life
    TSI_MESSAGE_GOODBYE,   // leaves in order
    TSI_MESSAGE_PEER,      // to all: where a peer serves its chunks, or that it is gone
    // scheduler → worker
    TSI_MESSAGE_PROGRAM,
    TSI_MESSAGE_ASSIGN,
    TSI_MESSAGE_RETRACT,
    TSI_MESSAGE_FREE,
    TSI_MESSAGE_COPY,
    TSI_MESSAGE_DROP_JOB,
    TSI_MESSAGE_DRAINED,
    // worker → scheduler
    TSI_MESSAGE_DRAINING,
    TSI_MESSAGE_DONE,
    TSI_MESSAGE_ENDED,
    TSI_MESSAGE_COPIED,
    // client → scheduler
    TSI_MESSAGE_SUBMIT,
    TSI_MESSAGE_CANCEL,
    TSI_MESSAGE_RELEASE,
    TSI_MESSAGE_TAKEN,
    // scheduler → client
    TSI_MESSAGE_ACCEPTED,
    TSI_MESSAGE_READY,
    TSI_MESSAGE_PROGRESS,
    TSI_MESSAGE_JOB_ENDED,
    // whoever needs a chunk → whoever has it, and back
    TSI_MESSAGE_GET,
    TSI_MESSAGE_SEGMENT,
    TSI_MESSAGE_MISSING,
    // whoever watches over a worker → scheduler
    TSI_MESSAGE_OBITUARY, // the worker has died, and how
    // worker → scheduler
    TSI_MESSAGE_DROPPED,
    // after a scheduler was lost
    TSI_MESSAGE_HOLDS,  // worker → scheduler: the chunks that it has of earlier jobs
    TSI_MESSAGE_CLAIM,  // client → scheduler: a job that was submitted before is its
    TSI_MESSAGE_ATTACH, // client → scheduler: it wants the detached job of another one
    // worker → scheduler
    TSI_MESSAGE_LIMITED, // what chunks may take there from now on
    // for those who watch
    TSI_MESSAGE_ASK,    // guest → scheduler
    TSI_MESSAGE_ANSWER, // and back
    TSI_MESSAGE_SURVEY, // scheduler → worker
    TSI_MESSAGE_VITALS, // and back
    // guest → scheduler, and back
    TSI_MESSAGE_QUEUE, // records of the task queue
    // of jobs with kept chunks, after their end
    TSI_MESSAGE_AMEND, // client → scheduler
    TSI_MESSAGE_GONE,  // and back: nothing is left of the job; has the fields of JOB_ENDED
    // worker → scheduler
    TSI_MESSAGE_BLOCKED, // long tasks have all its threads, or no more
    // member → scheduler → member
    TSI_MESSAGE_RELAY, // part of a transfer between members that cannot reach each other
    TSI_MESSAGE_TYPE_COUNT
};

enum tsi_role { TSI_ROLE_WORKER = 1, TSI_ROLE_CLIENT = 2, TSI_ROLE_GUEST = 3 };

// Numbers travel: append, never move.
enum tsi_ask {
    TSI_ASK_STATUS,
    TSI_ASK_METRICS,
    TSI_ASK_TRACE,
    TSI_ASK_PROFILE,
    TSI_ASK_TALLY, // a profile as survey.h reads it
    // The following ones end work, and have the further fields of a question.
    TSI_ASK_CANCEL_JOB,
    TSI_ASK_CANCEL_TASK,
    TSI_ASK_CANCEL_FUNCTIONS,
    TSI_ASK_CANCEL_ALL,
    TSI_ASK_PURGE,
    // The following ones are an operator's, and have bytes too.
    TSI_ASK_SCHEDULER_LOG, // `task` is the most entries to return
    TSI_ASK_CHANGE_PLUGIN, // adds `pattern`, unless it exists and `task` is 1; no bytes: removes it
    TSI_ASK_SET_PLUGINS,   // scheduler → worker, without an answer: the table of version `task`
    // The scheduler passes the following ones on to the workers whose numbers are the bytes.
    TSI_ASK_WORKER_LOG,
    TSI_ASK_NANNY_LOG,
    TSI_ASK_PLUGIN_REPORT,
    TSI_ASK_RETIRE,
    TSI_ASK_RESTART,
    // The scheduler answers the following ones with the numbers of workers.
    TSI_ASK_HOLDERS, // of the chunks of the jobs whose tokens are the bytes
    TSI_ASK_MAKERS,  // of the results of the tasks whose ids are the bytes
    // Passed on to workers: why they cannot write beside the file `pattern`, or nothing if they
    // can.
    TSI_ASK_WRITABLE,
    // Passed on to workers, for tessera-bench.
    TSI_ASK_CHECK_CLOCK,
    TSI_ASK_CHECK_SPEED,
    TSI_ASK_CHECK_DIRECTORY, // scheduler/wire/checkup.h
    TSI_ASK_COUNT
};

// Workers that one question may name.
enum { TSI_ASK_WORKERS_MAX = 64 };

struct tsi_question {
    uint8_t what; // enum tsi_ask
    uint32_t job; // 0: the latest
    uint64_t task;
    const char *pattern; // of the names of functions, for fnmatch()
    const char *error;   // with which the work fails; "": it is cancelled
    const unsigned char *bytes;
    size_t count;
};

// Bytes that their receiver decodes.
struct tsi_body {
    const unsigned char *bytes;
    size_t count;
    tess_status status; // of an ANSWER; after a failure the bytes say why
};

struct tsi_hello {
    uint8_t role;
    const char *name;    // of a worker, for people; at most TSI_WIRE_NAME_MAX characters
    const char *library; // version of the library
    uint32_t threads;
    uint64_t memory_bytes;
    uint64_t spill_bytes;     // that chunks may take on its disk besides
    struct tsi_volume volume; // to which it spills
    const char *endpoint;     // where it serves chunks, as other peers reach it
    const char *host;         // identity of its host: equal on one host only
    uint32_t pid;
    bool is_watched; // somebody will tell how it died
    bool allows_pickle;
    bool shares_memory;    // with the processes of its host
    const char *resources; // of a worker, as amounts.h reads them
};

struct tsi_welcome {
    uint32_t peer;         // the number of the receiver
    uint32_t heartbeat_ms; // how often to send a sign of life
    bool keeps_journal;    // when it dies the next scheduler may know the jobs
};

// Names a worker as its HELLO did.
struct tsi_obituary {
    const char *host;
    uint32_t pid;
    const char *text; // how it died
    struct tsi_suspects suspects;
};

struct tsi_refuse {
    tess_status status;
    const char *text;
};

struct tsi_peer_news {
    uint32_t peer;
    bool is_there;
    uint32_t threads;      // of a worker, also of one that is gone; 0 of a client
    uint64_t memory_bytes; // that chunks may take there; 0 of a client, or if it is gone
    const char *endpoint;  // "" if it is gone
    const char *host;
    const char *name;
    bool is_silent;       // a client that the scheduler does not hear, as after Ctrl-Z
    bool shares_memory;   // as in its HELLO
    uint64_t spill_bytes; // as in its HELLO, like the next
    struct tsi_volume volume;
};

// The most data that one relayed request may ask for, and the most that its answer has besides.
#define TSI_WIRE_RELAYED_MAX ((size_t)256 << 10)
#define TSI_WIRE_RELAYED_HEAD ((size_t)1100)

enum tsi_relayed_kind {
    TSI_RELAYED_ASK,    // reader → server: the fields of a GET
    TSI_RELAYED_ANSWER, // server → reader: a SEGMENT with its data, or MISSING
    TSI_RELAYED_CLOSE,  // reader → server: the circuit is not needed any more
    TSI_RELAYED_BROKEN, // scheduler → reader: answers may have been lost
    TSI_RELAYED_KIND_COUNT
};

// A circuit takes the place of a data connection from a reader to a server.
struct tsi_relayed {
    uint8_t kind;               // enum tsi_relayed_kind
    uint32_t other;             // the member at the other end
    uint32_t circuit;           // chosen by the reader, and higher than its earlier ones
    tsi_key key;                // ASK
    uint64_t offset;            // ASK
    uint32_t length;            // ASK, and the ANSWER to it
    const unsigned char *bytes; // ANSWER
    size_t count;
    const struct tsi_excerpt_request *excerpt; // ASK; NULL for a whole chunk
};

struct tsi_ready_item {
    uint32_t task;
    uint32_t peer;
    uint64_t bytes;
    const void *data; // of `bytes`, at most TSI_INLINE_BYTES_MAX; NULL: to be fetched from the peer
};

struct tsi_message {
    uint8_t type;
    uint32_t epoch;   // of the scheduler; in HELLO the highest that was obeyed before, or 0
    uint32_t peer;    // the sender's own number, or the receiver's in messages of the scheduler
    uint32_t damaged; // of a decoded message: chunks left out because of their checksum
    union {
        struct tsi_hello hello;
        struct tsi_welcome welcome;
        struct tsi_refuse refuse;
        struct tsi_obituary obituary;
        struct tsi_peer_news news;
        struct tsi_relayed relayed;
        struct tsi_question question;
        struct tsi_body body; // ANSWER, VITALS, QUEUE
        struct {
            uint32_t job;
            uint64_t token; // the client's name of the job
            const unsigned char *bytes;
            size_t count;
        } program;
        struct {
            const struct tsi_holding *items;
            size_t count;
            const struct tsi_task_range *ranges;
            size_t range_count;
        } holds;
        struct {
            uint64_t token;
        } claim; // CLAIM, ATTACH
        struct {
            uint64_t token;
            struct tsi_amendment amendment;
        } amend;
        struct {
            uint64_t memory_bytes;
        } limited;
        bool is_blocked;
        struct tsi_assignments assign;
        struct tsi_sequences retract;
        struct tsi_keys keys; // FREE, COPIED, DROPPED
        struct tsi_locations copy;
        struct {
            uint32_t job;
            bool has_failed; // of DROP_JOB: not by a cancellation, or for lack of memory
        } job;               // DROP_JOB, CANCEL, RELEASE
        struct tsi_completions done;
        struct tsi_attempt ended;
        struct {
            uint64_t token;
            bool detached;
            const unsigned char *bytes;
            size_t count;
        } submit;
        struct {
            uint32_t job;
            const uint32_t *tasks;
            size_t count;
        } taken;
        struct {
            uint64_t token;
            uint32_t job;
        } accepted;
        struct {
            uint32_t job;
            bool is_last; // as far as is known; else nothing is said of the costs
            struct tsi_job_costs costs;
            const struct tsi_ready_item *items;
            size_t count;
        } ready;
        struct {
            uint32_t job;
            uint64_t done;
            uint64_t total;
            uint32_t workers;
        } progress;
        struct {
            uint32_t job;
            uint64_t token; // for a submission that was refused before it had a job number
            tess_status status;
            const char *text;
            struct tsi_job_costs costs;
        } job_ended;
        struct {
            tsi_key key;
            uint64_t offset;
            uint64_t length;                           // 0: to the end
            const struct tsi_excerpt_request *excerpt; // that `key` stands for, or NULL
        } get;
        struct {
            tsi_key key;
            uint64_t offset;
            uint64_t total;    // bytes of the whole chunk
            uint64_t checksum; // of the bytes, which the receiver compares
            const unsigned char *bytes;
            size_t count;
        } segment;
        struct {
            tsi_key key;
            const char *text;
        } missing;
    };
};

struct tsi_wire_buf {
    unsigned char *bytes;
    size_t count;
    size_t capacity;
};

void tsi_wire_buf_fini(struct tsi_wire_buf *buf);

// Writes `message` to `buf`, whose contents it replaces; false when memory is out, or the message
// would be larger than TSI_WIRE_MESSAGE_MAX. Of a SEGMENT it writes the head.
bool tsi_message_encode(const struct tsi_message *message, struct tsi_wire_buf *buf);

// The bytes of a SEGMENT before its payload, so that the payload can be sent without a copy.
// Returns their count, at most TSI_WIRE_SEGMENT_HEAD.
#define TSI_WIRE_SEGMENT_HEAD 64
size_t tsi_message_segment_head(const struct tsi_message *message,
                                unsigned char out[TSI_WIRE_SEGMENT_HEAD]);

// Reads a frame. Strings and arrays are in `scratch`, which the call empties first; byte spans
// point into the frame. Fails with TESS_EPROTOCOL, TESS_EVERSION for another version (then type,
// and for HELLO and REFUSE the fields that never change, are read as far as they can be),
// TESS_ENOMEM.
tess_status tsi_message_decode(const unsigned char *frame, size_t count, struct tsi_arena *scratch,
                               struct tsi_message *message, struct tsi_error *error);

// "ASSIGN", for logs.
const char *tsi_message_name(uint8_t type);

#endif
