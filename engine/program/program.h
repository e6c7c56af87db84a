// SPDX-License-Identifier: Apache-2.0
//
// Programs: what a compute is on its way from the planner to scheduler and workers.
//
// A program is a list of chunk operations. Operation i has one task for each chunk of its loop
// grid, and reads chunks of earlier operations through index maps. Its output is an array of its
// own, cut as its array grid says; loop grid and array grid have the same number of chunks, in the
// same order, so task, loop chunk and array chunk have one number. The two differ where a reduction
// makes of a loop chunk of many elements an array chunk of one index, or drops axes of size 1.
//
// Tasks are numbered through the program: task = base of the operation + chunk. Files have no
// tasks: workers read them where they are.
//
// How loop and array belong together:
//
//     FOREIGN, KEPT, FILE; TILE that stores or writes: equal
//     TILE that reduces to accumulators: a folded axis has one element a chunk, as many as the loop
//         has chunks; the others are cut as in the loop
//     TILE that reduces to results: the loop is one chunk on each folded axis, and the array lacks
//         the axis or has size 1 there
//     MATMUL, CALL, FUSED: see there
//
// Where results are told, axes of one element and one chunk may be missing or added in the array.
//
// A program holds everything that a task needs but the data; it is a few hundred bytes for any
// number of chunks. Programs come from strangers: tsi_program_decode() accepts none that breaks a
// rule stated here, so that whoever runs one need not look again.

#ifndef TSI_PROGRAM_PROGRAM_H
#define TSI_PROGRAM_PROGRAM_H

#include <stddef.h>
#include <stdint.h>

#include "engine/base/acc.h"
#include "engine/base/arena.h"
#include "engine/base/error.h"
#include "engine/base/file_state.h"
#include "engine/base/grid.h"
#include "engine/base/origin.h"
#include "engine/program/index_map.h"
#include "engine/program/tile.h"
#include "tessera/function.h"

// Numbers travel between processes: append, never move.
enum tsi_work {
    TSI_WORK_FOREIGN,    // chunks in the client's memory, fetched from it
    TSI_WORK_KEPT,       // chunks that an earlier program left in the cluster
    TSI_WORK_FILE,       // an NPY file, one chunk without a task, read in place
    TSI_WORK_TILE,       // a tile program
    TSI_WORK_MATMUL = 5, // one block product
    TSI_WORK_CALL = 7,   // a function, by its name
    TSI_WORK_FUSED,      // several operations, band by band (fused.h)
};

// A task reads at most TSI_TASK_READS_MAX chunks, all its inputs together, and the tasks that read
// one operation are at most TSI_PROGRAM_TASKS_MAX, counted once for each input; so counters of 24
// and of 32 bits do.
#define TSI_TASK_READS_MAX 0xFFFFFF

#define TSI_OP_RETRIES_MAX INT16_MAX

// What is no array of elements is read by builtins alone.
struct tsi_input {
    uint16_t op; // an earlier one
    struct tsi_index_map map;
};

struct tsi_work_foreign {
    uint32_t array; // number of the client's array in this submission
};

struct tsi_work_kept {
    uint64_t job;  // the job that made the chunks
    uint32_t base; // its task of chunk 0
};

struct tsi_work_file {
    const char *path;
    bool swapped;
    bool fortran_order;
    int64_t data_offset;
    struct tsi_file_state state; // in which the file was when the array was loaded
};

// The product of a block of input 0 and a block of input 1. Loop axes: batch …, i, j, k. The maps
// name axes of batch …, i, k and of batch …, k, j, in any order and with any offset and stride; i,
// j and k must be named where they have several indices, and batch axes may be missing. Both inputs
// have the type of the product. `finish`: k is one chunk, the array is batch …, i, j and holds the
// product; otherwise the array has an axis k of one element a chunk, and holds accumulators of SUM
// (bool: ANY) of the products.
#define TSI_MATMUL_GROUP_MAX                                                                       \
    4 // chunks of the inner axis that a planner puts into one block at most

struct tsi_work_matmul {
    bool finish;
};

// What boxes of uint16 stand for; others are what they are. Numbers travel between processes.
enum tsi_call_half { TSI_CALL_U16, TSI_CALL_F16, TSI_CALL_BF16 };

// What the boxes of a call's input are beyond their elements.
struct tsi_call_source {
    bool is_complex; // floats whose last axis, all of which is read, has the two parts
    uint8_t half;    // enum tsi_call_half
    int64_t origin[TESS_NDIM_MAX]; // the index that boxes call 0
};

// The functions that take chunks as they lie, not as boxes (builtin.h). Numbers travel between
// processes.
enum tsi_builtin {
    TSI_BUILTIN_NONE,
    TSI_BUILTIN_PASS,
    TSI_BUILTIN_PICK,
    TSI_BUILTIN_FOLD,
    TSI_BUILTIN_JOIN,
    TSI_BUILTIN_PART,
    TSI_BUILTIN_COUNT
};

// A function of boxes (engine/graph/calls/call.h). Its array is any grid with as many chunks as the
// loop. It reads no FILE.
struct tsi_work_call {
    const char *function;
    enum tsi_builtin builtin; // of that name
    tess_arguments arguments;
    struct tsi_call_source *sources; // for each input; may be NULL where it takes no boxes
    uint32_t complex_results;        // one bit each
    uint32_t half_results;           // two bits each: enum tsi_call_half
    uint64_t workspace_bytes;
    uint64_t cost_ns; // 0: not known
    bool uses_blas;
    bool waits; // mostly for a server, so its tasks run beside those that have the threads
};

// One of several results of a task. They lie in its output one after the other, each on 64 bytes.
// Only TSI_FUNCTION_PICK and FUSED work read them. The operation's array then has one element a
// chunk, unless it is FUSED: to the scheduler and the workers there is one chunk a task, as ever.
struct tsi_result {
    uint8_t dtype;
    struct tsi_grid grid;
};

struct tsi_chunk_op {
    uint8_t work;         // enum tsi_work
    uint8_t dtype;        // of the array's elements; of the folded elements where `planes` is set
    bool is_planes;       // the output is accumulators: array grid × planes of acc.h
    bool is_deferred;     // its tasks run only when a reader needs them (traversal.h)
    bool leads;           // once begun, all its tasks come in an order of their own (traversal.h)
    uint8_t slowest_axis; // of its loop in that order. Later axes follow, and then earlier ones.
    bool is_near;         // its inputs will probably be on the same host (excerpt.h)
    // Operations with the same number are copies for several passes, and give the same chunks. 0:
    // none.
    uint16_t source_id;
    uint16_t retries;     // of each task after an error; at most TSI_OP_RETRIES_MAX
    bool retries_crashes; // a crash of its function counts like any other loss of a worker
    struct tsi_grid loop;
    struct tsi_grid array;
    int input_count;
    struct tsi_input *inputs;
    int result_count; // 0 unless there are several
    struct tsi_result *results;
    uint32_t task_base;
    uint32_t task_count;                // 0 for FILE
    enum tsi_reduction plane_reduction; // with is_planes: which accumulators
    const char *label;                  // what the user called, such as "mean" or "add+sqrt"
    const char *site;                   // where, as "file:line"; may be ""
    struct tsi_work_foreign foreign;
    struct tsi_work_kept kept;
    struct tsi_work_file file;
    struct tsi_tile tile;
    struct tsi_work_matmul matmul;
    struct tsi_work_call call;
    struct tsi_fused *fused;
    const char *temporary; // of a TILE that writes: the name of its file until a join ends it
};

// Numbers travel between processes: append, never move.
enum tsi_target_mode {
    TSI_TARGET_DELIVER, // chunks go to the client, then are freed
    TSI_TARGET_KEEP,    // chunks stay until they are released
    TSI_TARGET_RUN,     // the tasks' effect is what counts
    TSI_TARGET_MODE_COUNT
};

// A target is made by the program's tasks: not FOREIGN, KEPT or FILE. What is delivered or kept has
// elements: neither accumulators nor the empty output of a join or of a TILE that writes.
struct tsi_target {
    uint16_t op;
    uint8_t mode;
};

struct tsi_program {
    struct tsi_arena arena; // owns all of it, except for `ops` if `owns_ops` is set
    bool owns_ops;          // as a separate allocation
    int op_count;
    struct tsi_chunk_op *ops;
    int target_count;
    struct tsi_target *targets; // at most one for an operation
    uint32_t task_count;
    struct tsi_origin origin; // sent only if the program uses files
    // A call whose function this process has not, and the name of its worker. These do not travel.
    const struct tsi_chunk_op *lacking;
    const char *lacking_worker;
    bool is_embedded; // tasks read FOREIGN chunks where they are. This does not travel either.
};

struct tsi_program *tsi_program_new(void);          // NULL when memory is out
void tsi_program_free(struct tsi_program *program); // accepts NULL

// Numbers the tasks once all operations are there. Fails with TESS_ELIMIT beyond
// TSI_PROGRAM_TASKS_MAX.
tess_status tsi_program_number(struct tsi_program *program, struct tsi_error *error);

// Checks every rule of this header, of tile.h and of index_map.h, in time proportional to the size
// of the program. Fails with TESS_EPROTOCOL, with TESS_ELIMIT for sizes that cannot be computed
// with; the message names the operation.
tess_status tsi_program_validate(const struct tsi_program *program, struct tsi_error *error);

// The operation of `task`, which must be below task_count.
int tsi_program_op_of(const struct tsi_program *program, uint32_t task);

// The chunks that chunk `chunk` of operation `op` reads through one of its inputs.
static inline struct tsi_chunk_set
tsi_program_deps(const struct tsi_program *program, uint32_t op, int input, int64_t chunk)
{
    const struct tsi_chunk_op *reader = &program->ops[op];
    const struct tsi_input *from = &reader->inputs[input];
    return tsi_index_map_deps(&from->map, &reader->loop, &program->ops[from->op].array, chunk);
}

// The chunks of operation `op` that read chunk `chunk` of that input.
static inline struct tsi_chunk_set
tsi_program_users(const struct tsi_program *program, uint32_t op, int input, int64_t chunk)
{
    const struct tsi_chunk_op *reader = &program->ops[op];
    const struct tsi_input *from = &reader->inputs[input];
    return tsi_index_map_users(&from->map, &reader->loop, &program->ops[from->op].array, chunk);
}

// Whether tasks make the chunks of `op`. Those of other operations exist before the job.
static inline bool
tsi_chunk_op_is_computed(const struct tsi_chunk_op *op)
{
    return op->work != TSI_WORK_FOREIGN && op->work != TSI_WORK_KEPT && op->work != TSI_WORK_FILE;
}

// Whether `op` is a call that reads a store, and whether it is a call of a user's function.
bool tsi_chunk_op_reads_store(const struct tsi_chunk_op *op);
bool tsi_chunk_op_calls_user(const struct tsi_chunk_op *op);

// Whether several passes read the store of `op`, so that its chunks must be compared.
static inline bool
tsi_chunk_op_is_read_again(const struct tsi_chunk_op *op)
{
    return op->source_id != 0 && tsi_chunk_op_reads_store(op);
}

// Whether a chunk of `other` can stand for that of `op`, because it is the same operation or a
// copy.
bool tsi_chunk_op_has_same_chunks(const struct tsi_chunk_op *op, const struct tsi_chunk_op *other);

// The bytes of all chunks of `op`.
uint64_t tsi_chunk_op_array_bytes(const struct tsi_chunk_op *op);

// Bytes of the output of chunk `chunk` of `op`, and of its largest chunk.
size_t tsi_chunk_op_bytes(const struct tsi_chunk_op *op, int64_t chunk);
size_t tsi_chunk_op_bytes_max(const struct tsi_chunk_op *op);

// Where result `result` of several begins in the output of chunk `chunk`.
size_t tsi_chunk_op_result_offset(const struct tsi_chunk_op *op, int result, int64_t chunk);

// The reduction whose accumulators are result `result` of `op`; −1 if that has elements.
int tsi_chunk_op_result_planes(const struct tsi_chunk_op *op, int result);

// Whether `map` goes through the axes of `op` in the order in which its elements lie.
bool tsi_chunk_op_is_read_in_order(const struct tsi_chunk_op *op, const struct tsi_index_map *map);

// False of a join and of a TILE that writes, whose tasks have an effect instead.
bool tsi_chunk_op_has_output(const struct tsi_chunk_op *op);

// Whether the chunks of some target stay after the job.
bool tsi_program_keeps(const struct tsi_program *program);

// How many steps of a lineage the program counts as. The memory of a lineage is bounded by its
// steps, so a long program is several.
static inline uint32_t
tsi_program_lineage_steps(const struct tsi_program *program)
{
    return 1 + (uint32_t)program->op_count / 128;
}

// Returns the first operation that reads a file or a store, or calls a function that is not the
// library's; `op_count` if there is none. From there on, operations might give other elements if
// they ran again on the same inputs.
int tsi_program_first_changing(const struct tsi_program *program);

// Whether the chunks of a target get checksums, because it is kept and might change.
static inline bool
tsi_target_is_checked(const struct tsi_target *target, int first_changing)
{
    return target->mode == TSI_TARGET_KEEP && target->op >= first_changing;
}

// Whether tasks of the program may read or write files by the client's paths.
bool tsi_program_uses_files(const struct tsi_program *program);

// Whether `op` is a call of `function`.
bool tsi_chunk_op_calls(const struct tsi_chunk_op *op, const char *function);

// Bytes that a task of `op` takes beside its inputs and its output, at most.
size_t tsi_chunk_op_workspace_max(const struct tsi_program *program, const struct tsi_chunk_op *op);

// Of those, what it takes to make its results of accumulators.
size_t tsi_chunk_op_finish_bytes(const struct tsi_chunk_op *op, enum tsi_reduction reduction,
                                 tess_dtype dtype);

// Of those, what a tile program takes for its registers and notes, with tiles of `elements`.
size_t tsi_chunk_op_tile_bytes(const struct tsi_chunk_op *op, int64_t elements);

// A guess of the time that a tile program takes for one element, in additions.
double tsi_chunk_op_flops(const struct tsi_chunk_op *op);

// Whether a chunk of `op` is larger than the caches of a core, and its whole array is larger than
// what the last cache has room for.
bool tsi_chunk_op_exceeds_caches(const struct tsi_chunk_op *op);

// Whether tasks of `op`, a TILE that stores, write by non-temporal stores: their output exceeds the
// caches, and memory takes longer than their arithmetic.
bool tsi_chunk_op_is_nontemporal(const struct tsi_chunk_op *op);

// Whether the tile program of `op` may compute values once for all indices of its last axis.
bool tsi_chunk_op_may_be_thin(const struct tsi_chunk_op *op);

// Bytes that the library which multiplies matrices of floats takes on each thread that runs tasks
// of `program`, and keeps afterwards, at most; 0 if there is no such product.
size_t tsi_program_library_bytes(const struct tsi_program *program);

// The same for a call whose largest matrix has `matrix_bytes`.
size_t tsi_program_packing_bytes(size_t matrix_bytes);

// What a worker sets aside for that library, if each of its threads takes `library_bytes`.
uint64_t tsi_program_reserve_bytes(uint64_t library_bytes, int threads);

// How many tasks of `op` should wait for a server at once, for each thread; 0 if they do not wait.
uint32_t tsi_chunk_op_waits(const struct tsi_program *program, const struct tsi_chunk_op *op);

// A guess of the time of the largest task of `op`, in nanoseconds.
uint64_t tsi_chunk_op_cost_ns(const struct tsi_program *program, const struct tsi_chunk_op *op);

// The place of an operation for messages: "mean at main.c:7", or "mean" without a site. What does
// not fit `bytes` is cut; TSI_PLACE_TEXT_MAX is enough for common ones.
#define TSI_PLACE_TEXT_MAX 256
void tsi_chunk_op_place(const struct tsi_chunk_op *op, char *out, size_t bytes);

#endif
