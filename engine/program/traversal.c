// SPDX-License-Identifier: Apache-2.0
//
// The traversal has a stack of frames, so it can stop after any task.
//
// A due task that lacks other inputs goes into a queue of its operation. Queues are served when all
// readers that are ready have had their turn, and also between the parts that are cut from one
// chunk, which would otherwise pile up. Each serves one task at a time, because the missing
// input may take a whole pass, as the mean does in x − mean(x). The search for that input enters
// tasks again that are already on the stack. Their older frames are then discarded.

#include "engine/program/traversal.h"

#include "engine/base/memory.h"
#include "engine/base/vec.h"
#include "engine/program/needed.h"

enum action {
    ENTER,  // push the inputs that the task lacks
    YIELD,  // give it to the caller
    FOLLOW, // look for readers that have become due
    RESUME, // let the queue of its operation go on
    LEAD,   // enter the task, and go on to the next one in the order of its operation
};

struct frame {
    uint32_t task;
    uint16_t op;
    uint8_t action;
    uint32_t edge; // FOLLOW: where the search among the readers continues
    uint32_t user;
};

struct op_state {
    TSI_VEC(uint32_t) queue;
    size_t head;
    int depth; // the longest chain of operations below it
    int deepest_input;
    size_t backlog;  // the length of the queue when it was last offered
    uint32_t opened; // chunks of a target, by tsi_traversal_open_next()
    bool is_skipped;
    bool has_led;
};

struct tsi_traversal {
    const struct tsi_program *program;
    struct tsi_wanted *wanted;
    tsi_traversal_is_leaf *is_leaf;
    void *context;
    struct tsi_streams_op *streams;
    struct op_state *ops;
    struct tsi_needed *hulls; // once an operation leads
    uint64_t *passed;         // one bit for each task
    size_t passed_bytes;
    TSI_VEC(struct frame) stack;
    TSI_VEC(uint16_t) waiting; // operations whose queues have tasks
    int first_target;          // all before it are open
    bool has_failed;
};

static void
find_depths(const struct tsi_program *program, struct op_state *ops)
{
    for (int i = 0; i < program->op_count; i++) {
        for (int k = 0; k < program->ops[i].input_count; k++) {
            const int depth = ops[program->ops[i].inputs[k].op].depth + 1;
            if (depth > ops[i].depth) {
                ops[i].depth = depth;
                ops[i].deepest_input = k;
            }
        }
    }
}

struct tsi_traversal *
tsi_traversal_new(struct tsi_wanted *wanted, tsi_traversal_is_leaf *is_leaf, void *context)
{
    const struct tsi_program *program = wanted->readers->program;
    struct tsi_traversal *traversal = tsi_calloc(1, sizeof *traversal);
    if (traversal == NULL) {
        return NULL;
    }
    traversal->program = program;
    traversal->wanted = wanted;
    traversal->is_leaf = is_leaf;
    traversal->context = context;
    traversal->streams = tsi_streams_new(wanted);
    traversal->ops = tsi_calloc((size_t)program->op_count, sizeof *traversal->ops);
    traversal->passed_bytes = ((size_t)program->task_count / 64 + 1) * sizeof *traversal->passed;
    traversal->passed = tsi_alloc_pages(traversal->passed_bytes);
    if (traversal->streams == NULL || traversal->ops == NULL || traversal->passed == NULL) {
        tsi_traversal_free(traversal);
        return NULL;
    }
    find_depths(program, traversal->ops);
    return traversal;
}

void
tsi_traversal_free(struct tsi_traversal *traversal)
{
    if (traversal == NULL) {
        return;
    }
    for (int i = 0; i < traversal->wanted->readers->op_count && traversal->ops != NULL; i++) {
        tsi_vec_fini(&traversal->ops[i].queue);
    }
    tsi_free(traversal->streams);
    tsi_free(traversal->ops);
    tsi_free(traversal->hulls);
    tsi_free_pages(traversal->passed, traversal->passed_bytes);
    tsi_vec_fini(&traversal->stack);
    tsi_vec_fini(&traversal->waiting);
    tsi_free(traversal);
}

const struct tsi_streams_op *
tsi_traversal_streams(const struct tsi_traversal *traversal)
{
    return traversal->streams;
}

bool
tsi_traversal_has_passed(const struct tsi_traversal *traversal, uint32_t op, uint32_t task)
{
    return (traversal->passed[task / 64] >> task % 64 & 1) != 0 || traversal->ops[op].is_skipped;
}

void
tsi_traversal_skip(struct tsi_traversal *traversal, uint32_t op)
{
    traversal->ops[op].is_skipped = true;
}

static void
push(struct tsi_traversal *traversal, enum action action, uint32_t op, uint32_t task)
{
    const struct frame frame = {.task = task, .op = (uint16_t)op, .action = (uint8_t)action};
    if (!tsi_vec_push(&traversal->stack, frame)) {
        traversal->has_failed = true;
    }
}

void
tsi_traversal_open(struct tsi_traversal *traversal, uint32_t op, uint32_t task)
{
    push(traversal, ENTER, op, task);
}

bool
tsi_traversal_open_next(struct tsi_traversal *traversal)
{
    const struct tsi_program *program = traversal->program;
    uint32_t best = 0;
    double least = 1;
    for (int i = traversal->first_target; i < program->target_count; i++) {
        const uint32_t op = program->targets[i].op;
        const struct op_state *state = &traversal->ops[op];
        const double part =
            state->is_skipped ? 1 : (double)state->opened / program->ops[op].task_count;
        if (part < least) {
            best = op;
            least = part;
        }
        if (least == 1) {
            traversal->first_target++;
        } else if (program->target_count > TSI_TRAVERSAL_TARGETS_IN_STEP_MAX) {
            break;
        }
    }
    if (least < 1) {
        push(traversal, ENTER, best, program->ops[best].task_base + traversal->ops[best].opened++);
    }
    return least < 1;
}

// Chunks that exist before the job are left out, unless they make readers due.
static bool
is_traversed(const struct tsi_traversal *traversal, uint32_t op)
{
    return !traversal->ops[op].is_skipped &&
           (traversal->streams[op].drives ||
            tsi_chunk_op_is_computed(&traversal->program->ops[op]));
}

// Finds the next task of `set` that has not been passed.
static bool
find_missing(const struct tsi_traversal *traversal, uint32_t op, struct tsi_chunk_set *set,
             uint32_t *task)
{
    int64_t chunk = 0;
    while (tsi_chunk_set_next(set, &chunk)) {
        *task = traversal->program->ops[op].task_base + (uint32_t)chunk;
        if (!tsi_traversal_has_passed(traversal, op, *task)) {
            return true;
        }
    }
    return false;
}

// Leaves the deepest input on top of the stack, so that the others do not wait while it is made.
static void
push_inputs(struct tsi_traversal *traversal, uint32_t op, uint32_t task)
{
    const struct tsi_program *program = traversal->program;
    const struct tsi_chunk_op *reader = &program->ops[op];
    size_t low = traversal->stack.count;
    const int deepest = traversal->ops[op].deepest_input;
    for (int i = 0; i < reader->input_count; i++) {
        const int k = i == 0 ? deepest : i - (i <= deepest);
        const uint32_t source = reader->inputs[k].op;
        if (!is_traversed(traversal, source)) {
            continue;
        }
        struct tsi_chunk_set deps = tsi_program_deps(program, op, k, task - reader->task_base);
        uint32_t dep = 0;
        while (find_missing(traversal, source, &deps, &dep)) {
            push(traversal, ENTER, source, dep);
        }
    }
    struct frame *frames = traversal->stack.items;
    for (size_t high = traversal->stack.count - 1; low < high; low++, high--) {
        const struct frame swapped = frames[low];
        frames[low] = frames[high];
        frames[high] = swapped;
    }
}

// Whether a chunk of `op` has all it needs of one input. This is asked whenever such a chunk is
// passed. Most orders are rising or falling, so it looks first where those leave a gap.
static bool
has_input(const struct tsi_traversal *traversal, uint32_t op, uint32_t chunk, int input,
          uint32_t newest)
{
    const struct tsi_program *program = traversal->program;
    const uint32_t source = program->ops[op].inputs[input].op;
    const uint32_t base = program->ops[source].task_base;
    if ((traversal->streams[op].identities >> input & 1) != 0) {
        return tsi_traversal_has_passed(traversal, source, base + chunk);
    }
    struct tsi_chunk_set deps = tsi_program_deps(program, op, input, chunk);
    int64_t first = 0;
    uint32_t missing = 0;
    if (tsi_chunk_set_next(&deps, &first) &&
        !tsi_traversal_has_passed(traversal, source, base + (uint32_t)first)) {
        return false;
    }
    if (!deps.done && newest > first) {
        struct tsi_chunk_set later = deps;
        tsi_chunk_set_skip(&later, newest);
        if (find_missing(traversal, source, &later, &missing)) {
            return false;
        }
    }
    return !find_missing(traversal, source, &deps, &missing);
}

enum readiness { NOT_DUE, DUE, READY };

// The state of a chunk of `op`, after chunk `newest` of its driver `source` has been passed.
static enum readiness
find_readiness(const struct tsi_traversal *traversal, uint32_t op, uint32_t chunk, uint32_t source,
               uint32_t newest)
{
    const struct tsi_chunk_op *reader = &traversal->program->ops[op];
    for (int k = 0; k < reader->input_count; k++) {
        if (reader->inputs[k].op == source && (traversal->streams[op].drivers >> k & 1) != 0 &&
            !has_input(traversal, op, chunk, k, newest)) {
            return NOT_DUE;
        }
    }
    for (int k = 0; k < reader->input_count; k++) {
        const uint32_t other = reader->inputs[k].op;
        const bool is_known = other == source && (traversal->streams[op].drivers >> k & 1) != 0;
        if (!is_known && is_traversed(traversal, other) && !has_input(traversal, op, chunk, k, 0)) {
            return DUE;
        }
    }
    return READY;
}

// Lists an operation as waiting, if its queue has tasks.
static void
offer_queue(struct tsi_traversal *traversal, uint16_t op)
{
    struct op_state *state = &traversal->ops[op];
    state->backlog = state->queue.count - state->head;
    if (state->backlog == 0) {
        tsi_vec_clear(&state->queue);
        state->head = 0;
    } else if (!tsi_vec_push(&traversal->waiting, op)) {
        traversal->has_failed = true;
    }
}

// The task that is being served may lie deep in the stack, below a chain of other due tasks. So
// another one is served whenever the backlog doubles.
static void
enqueue(struct tsi_traversal *traversal, uint16_t op, uint32_t task)
{
    struct op_state *state = &traversal->ops[op];
    if (!tsi_vec_push(&state->queue, task)) {
        traversal->has_failed = true;
    } else if (state->queue.count - state->head > 2 * state->backlog) {
        offer_queue(traversal, op);
    }
}

static void
serve_queue(struct tsi_traversal *traversal)
{
    const uint16_t op = tsi_vec_pop(&traversal->waiting);
    struct op_state *state = &traversal->ops[op];
    if (state->head == state->queue.count) {
        offer_queue(traversal, op);
        return;
    }
    const uint32_t task = state->queue.items[state->head++];
    push(traversal, RESUME, op, task);
    push(traversal, ENTER, op, task);
}

// Goes through the readers on the frame's edge, and returns true when it has pushed a ready one.
static bool
follow_edge(struct tsi_traversal *traversal, struct frame *frame, uint32_t chunk)
{
    const struct tsi_edge *edge = &traversal->wanted->readers->edges[frame->edge];
    if ((traversal->streams[edge->op].drivers >> edge->input & 1) == 0) {
        return false;
    }
    const uint32_t base = traversal->program->ops[edge->op].task_base;
    struct tsi_chunk_set users =
        tsi_program_users(traversal->program, edge->op, edge->input, chunk);
    uint32_t user = 0;
    tsi_chunk_set_skip(&users, frame->user);
    while (find_missing(traversal, edge->op, &users, &user)) {
        const enum readiness readiness =
            find_readiness(traversal, edge->op, user - base, frame->op, chunk);
        if (readiness == NOT_DUE || !tsi_wanted_has(traversal->wanted, edge->op, user)) {
            continue;
        }
        if (readiness == READY) {
            frame->edge += users.done ? 1 : 0;
            frame->user = users.done ? 0 : user - base + 1;
            push(traversal, YIELD, edge->op, user);
            return true;
        }
        enqueue(traversal, edge->op, user);
    }
    return false;
}

static void
follow(struct tsi_traversal *traversal, struct frame *frame)
{
    const struct tsi_readers *readers = traversal->wanted->readers;
    const uint32_t chunk = frame->task - traversal->program->ops[frame->op].task_base;
    const uint32_t end = readers->ranges[frame->op].first + readers->ranges[frame->op].count;
    frame->edge = tsi_readers_next(readers, frame->op, chunk, frame->edge);
    if (frame->edge >= end) {
        traversal->stack.count--;
    } else if (!follow_edge(traversal, frame, chunk)) {
        frame->edge++;
        frame->user = 0;
    }
}

// Returns the chunk that follows `chunk` in the order of a leading operation, or −1.
static int64_t
find_successor(const struct tsi_chunk_op *op, const struct tsi_needed *hull, int64_t chunk)
{
    int64_t first[TESS_NDIM_MAX];
    int64_t last[TESS_NDIM_MAX];
    int64_t place[TESS_NDIM_MAX];
    tsi_grid_coords(&op->loop, hull->first, first);
    tsi_grid_coords(&op->loop, hull->last, last);
    tsi_grid_coords(&op->loop, chunk, place);
    for (int i = op->loop.ndim - 1; i >= 0; i--) {
        const int a = (op->slowest_axis + i) % op->loop.ndim;
        if (place[a] < last[a]) {
            place[a]++;
            return tsi_grid_chunk_at(&op->loop, place);
        }
        place[a] = first[a];
    }
    return -1;
}

static void
lead(struct tsi_traversal *traversal, struct frame *frame)
{
    const uint32_t op = frame->op;
    const uint32_t task = frame->task;
    const struct tsi_chunk_op *leader = &traversal->program->ops[op];
    const int64_t next = find_successor(leader, &traversal->hulls[op], task - leader->task_base);
    if (next < 0 || traversal->ops[op].is_skipped) {
        traversal->stack.count--;
    } else {
        frame->task = leader->task_base + (uint32_t)next;
    }
    if (tsi_wanted_has(traversal->wanted, op, task)) {
        push(traversal, ENTER, op, task);
    }
}

static void
begin_to_lead(struct tsi_traversal *traversal, uint32_t op)
{
    if (traversal->hulls == NULL) {
        traversal->hulls = tsi_needed_hulls_new(traversal->program);
    }
    if (traversal->hulls == NULL) {
        traversal->has_failed = true;
        return;
    }
    traversal->ops[op].has_led = true;
    push(traversal, LEAD, op,
         traversal->program->ops[op].task_base + (uint32_t)traversal->hulls[op].first);
}

// Works on the top frame, and returns true if its task is the next one.
static bool
run_frame(struct tsi_traversal *traversal)
{
    struct frame *frame = &tsi_vec_last(&traversal->stack);
    const bool may_serve = frame->action == FOLLOW ? frame->user > 0 : frame->action != YIELD;
    if (may_serve && traversal->waiting.count > 0) {
        serve_queue(traversal);
    } else if (frame->action == FOLLOW) {
        follow(traversal, frame);
    } else if (frame->action == LEAD) {
        lead(traversal, frame);
    } else if (frame->action == RESUME) {
        traversal->stack.count--;
        offer_queue(traversal, frame->op);
    } else if (tsi_traversal_has_passed(traversal, frame->op, frame->task)) {
        traversal->stack.count--;
    } else if (frame->action == YIELD) {
        return true;
    } else if (traversal->program->ops[frame->op].leads && !traversal->ops[frame->op].has_led) {
        begin_to_lead(traversal, frame->op);
    } else {
        frame->action = YIELD;
        if (traversal->is_leaf == NULL ||
            !traversal->is_leaf(traversal->context, frame->op, frame->task)) {
            push_inputs(traversal, frame->op, frame->task);
        }
    }
    return false;
}

enum tsi_traversal_step
tsi_traversal_peek(struct tsi_traversal *traversal, uint32_t *op, uint32_t *task)
{
    while (!traversal->has_failed && traversal->stack.count + traversal->waiting.count > 0) {
        if (traversal->stack.count == 0) {
            serve_queue(traversal);
        } else if (run_frame(traversal)) {
            *op = tsi_vec_last(&traversal->stack).op;
            *task = tsi_vec_last(&traversal->stack).task;
            return TSI_TRAVERSAL_TASK;
        }
    }
    return traversal->has_failed ? TSI_TRAVERSAL_NO_MEMORY : TSI_TRAVERSAL_END;
}

void
tsi_traversal_advance(struct tsi_traversal *traversal)
{
    struct frame *frame = &tsi_vec_last(&traversal->stack);
    traversal->passed[frame->task / 64] |= UINT64_C(1) << frame->task % 64;
    if (traversal->streams[frame->op].drives) {
        frame->action = FOLLOW;
        frame->edge = traversal->wanted->readers->ranges[frame->op].first;
    } else {
        traversal->stack.count--;
    }
}
