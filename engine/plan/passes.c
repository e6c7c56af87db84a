// SPDX-License-Identifier: Apache-2.0
//
// Each round (round.h) rehearses the program, and adds copies of operations. The program that
// leaves the fewest bytes to the disk is kept.
//
// A job that fits but holds much goes through the rounds again with little memory. It keeps only
// those passes that save much, and take hardly longer than holding their arrays.

#include "engine/plan/passes.h"

#include <math.h>

#include "engine/base/memory.h"
#include "engine/base/threshold.h"
#include "engine/plan/leaders.h"
#include "engine/plan/round.h"
#include "engine/plan/turns.h"

enum {
    ROUNDS_MAX = 256,
    STEPS_MAX = 1 << 25,              // of all rehearsals: a few seconds
    LEADER_STEPS_MAX = STEPS_MAX / 4, // after which no other orders are tried
    // A job that surely fits is rehearsed only if that takes no noticeable part of its time.
    JOB_BYTES_MIN = 256 << 20,
    TASK_BYTES_MIN = 256 << 10,
    // A job that fits is planned again for this much memory, if that can save twice as much.
    MODEST_BYTES = 128 << 20,
    MODEST_STEPS_MAX = STEPS_MAX / 8, // of the earlier rehearsals, since it takes as many again
};

struct cost {
    double work_ns;
    double peak_bytes;
};

// One series of rounds.
struct search {
    bool (*add_copies)(struct tsi_round *, struct tsi_program *);
    bool is_optional; // the job fits already
    uint64_t steps;
    struct cost first; // of the program before the rounds
    struct cost kept;  // of the best one so far
};

// The rest of the memory is for the threads, which run ahead of the rehearsed order.
static const double held_share = 0.8;

// Memory that is used for the first time has to be mapped and cleared. That takes longest in a
// virtual machine.
static const double fresh_ns_per_byte = 0.7;

// The costs of tasks assume scalar arithmetic. Tile programs run about so many times as fast.
static const double vector_speedup = 3;

// The share of its time that a job may spend on saving memory that it could have.
static const double modest_delay = 0.1;

static void
end_round(struct tsi_round *round)
{
    tsi_free(round->rehearsal.ops);
    tsi_free(round->choices);
    round->rehearsal.ops = NULL;
    round->choices = NULL;
}

// Rehearses the program until there is nothing more to defer.
static bool
begin_round(struct tsi_round *round, uint64_t *steps)
{
    do {
        end_round(round);
        round->choices = tsi_calloc((size_t)round->program->op_count, sizeof *round->choices);
        if (round->choices == NULL ||
            !tsi_rehearse(round->program, round->room_bytes, &round->rehearsal) ||
            (*steps < LEADER_STEPS_MAX &&
             !tsi_leaders_choose(round->program, round->room_bytes, &round->rehearsal))) {
            return false;
        }
        *steps += round->rehearsal.steps;
        tsi_round_classify_readers(round);
    } while (*steps < STEPS_MAX && tsi_round_defer_growth(round));
    return true;
}

// The bytes that are left to the disk: the large piles, or else the excess of many small ones.
// That counts twice, since partial results are spilled again after each step.
static double
sum_burdens(const struct tsi_round *round)
{
    double bytes = 0;
    for (int i = 0; i < round->program->op_count; i++) {
        bytes += tsi_round_is_burden(round, i) ? round->rehearsal.ops[i].held_bytes : 0;
    }
    return fmax(bytes, 2 * (round->rehearsal.peak_bytes - (double)round->options->memory_bytes));
}

static bool
is_small(const struct tsi_program *program, double room_bytes)
{
    double bytes = 0;
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        bytes += op->work != TSI_WORK_FOREIGN
                     ? (double)op->task_count * (double)tsi_chunk_op_bytes_max(op)
                     : 0;
    }
    return bytes <= room_bytes &&
           bytes < fmax((double)tsi_threshold(JOB_BYTES_MIN),
                        (double)tsi_threshold(TASK_BYTES_MIN) * program->task_count);
}

static void
adopt(struct tsi_program *program, struct tsi_program *draft)
{
    tsi_free(program->owns_ops ? program->ops : NULL);
    program->owns_ops = true;
    program->ops = draft->ops;
    program->op_count = draft->op_count;
    program->targets = draft->targets;
    program->task_count = draft->task_count;
    draft->ops = NULL;
}

static struct cost
estimate_cost(const struct tsi_program *program, const struct tsi_rehearsal *rehearsal)
{
    double ns = 0;
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        const double bytes = (double)tsi_chunk_op_bytes_max(op);
        const double tasks = bytes > 0 ? rehearsal->ops[i].made_bytes / bytes : op->task_count;
        const double task_ns = (double)tsi_chunk_op_cost_ns(program, op) /
                               (op->work == TSI_WORK_TILE ? vector_speedup : 1);
        ns += tsi_chunk_op_is_computed(op) ? tasks * task_ns : 0;
    }
    return (struct cost){ns, rehearsal->peak_bytes};
}

static double
total_ns(struct cost cost)
{
    return cost.work_ns + fresh_ns_per_byte * cost.peak_bytes;
}

static struct tsi_passes_memory
measure_memory(const struct tsi_round *round)
{
    double bytes = round->rehearsal.peak_bytes;
    for (int i = 0; i < round->program->op_count; i++) {
        const struct tsi_chunk_op *op = &round->program->ops[i];
        if (op->work == TSI_WORK_KEPT || (op->work == TSI_WORK_TILE && op->input_count == 0)) {
            bytes -= round->rehearsal.ops[i].held_bytes;
        }
    }
    return (struct tsi_passes_memory){(uint64_t)fmin(round->rehearsal.peak_bytes, 0x1p63),
                                      (uint64_t)fmin(fmax(bytes, 0), 0x1p63)};
}

// Whether a job that fits should run with `cost`, instead of the program that is kept so far. The
// delay that is allowed grows with the share of the memory that is saved.
static bool
is_worth_saving(const struct search *search, struct cost cost)
{
    const double saved = 1 - cost.peak_bytes / search->first.peak_bytes;
    return search->kept.peak_bytes - cost.peak_bytes > 2 * (double)tsi_threshold(MODEST_BYTES) &&
           total_ns(cost) <= (1 + modest_delay * saved) * total_ns(search->first);
}

// Later rounds only add work, and at best they hold nothing.
static bool
may_gain(const struct search *search, struct cost cost)
{
    return !search->is_optional || is_worth_saving(search, (struct cost){cost.work_ns, 0});
}

// Keeps the best program of all rounds.
static bool
run_rounds(struct tsi_program *program, struct tsi_round round, struct search *search,
           struct tsi_passes_memory *memory)
{
    struct tsi_program draft = {0};
    double least_bytes = INFINITY;
    bool has_memory = true;
    bool goes_on = true;
    for (int i = 0; goes_on && (has_memory = begin_round(&round, &search->steps)); i++) {
        const double burden_bytes = sum_burdens(&round);
        const struct cost cost = estimate_cost(round.program, &round.rehearsal);
        search->first = i == 0 ? cost : search->first;
        if ((i == 0 || !search->is_optional || is_worth_saving(search, cost)) &&
            burden_bytes + round.room_bytes / TSI_ROUND_GAIN_PART < least_bytes) {
            least_bytes = burden_bytes;
            search->kept = cost;
            round.separations = 0;
            round.has_new_columns = false;
            *memory = measure_memory(&round);
            if (round.program == &draft) {
                adopt(program, &draft);
                round.program = program;
            }
        }
        if (round.has_new_columns) {
            round.has_new_columns = false;
            round.declines_columns = true;
            round.program = program;
            continue;
        }
        struct tsi_program next = {0};
        if (may_gain(search, cost) && burden_bytes > 0 &&
            least_bytes > round.room_bytes / TSI_ROUND_GAIN_PART && i < ROUNDS_MAX &&
            search->steps < STEPS_MAX) {
            has_memory = search->add_copies(&round, &next);
        }
        tsi_free(draft.ops);
        draft = next;
        round.program = &draft;
        goes_on = draft.ops != NULL;
    }
    tsi_free(draft.ops);
    end_round(&round);
    return has_memory;
}

static bool
reads_local_store(const struct tsi_program *program)
{
    for (int i = 0; i < program->op_count; i++) {
        if (tsi_chunk_op_reads_store(&program->ops[i]) && !program->ops[i].call.waits) {
            return true;
        }
    }
    return false;
}

static bool
is_local(void *, const struct tsi_chunk_op *read, uint64_t)
{
    return !read->call.waits;
}

static struct tsi_round
first_round(struct tsi_program *program, const struct tsi_passes_options *options)
{
    struct tsi_round round = {options, &program->arena, program,
                              .room_bytes = held_share * (double)options->memory_bytes};
    for (int i = 0; i < program->op_count; i++) {
        const uint16_t id = program->ops[i].source_id;
        round.source_count = id > round.source_count ? id : round.source_count;
    }
    return round;
}

bool
tsi_passes_divide(struct tsi_program *program, const struct tsi_passes_options *options,
                  struct tsi_passes_memory *memory)
{
    const struct tsi_passes_options modest = {(uint64_t)tsi_threshold(MODEST_BYTES),
                                              .may_read_again = is_local};
    *memory = (struct tsi_passes_memory){0};
    if (is_small(program, first_round(program, options).room_bytes)) {
        return true;
    }
    struct search passes = {.add_copies = tsi_round_add_copies};
    struct search turns = {.add_copies = tsi_turns_add_copies};
    struct search savings = {.add_copies = tsi_round_add_copies, .is_optional = true};
    if (!run_rounds(program, first_round(program, options), &passes, memory)) {
        return false;
    }
    if (memory->held_bytes > options->memory_bytes && program->target_count > 1 &&
        !run_rounds(program, first_round(program, options), &turns, memory)) {
        return false;
    }
    const bool may_save = memory->held_bytes > 2 * modest.memory_bytes &&
                          memory->held_bytes <= options->memory_bytes && !options->is_apart &&
                          passes.steps <= MODEST_STEPS_MAX && reads_local_store(program);
    return !may_save || run_rounds(program, first_round(program, &modest), &savings, memory);
}
