// SPDX-License-Identifier: Apache-2.0
//
// Programs from bytes, as program_encode.c writes them. Reading checks only what it needs to go on:
// that counts are not above the bytes that are left, and that numbers name what was there before.
// All rules of programs are left to tsi_program_validate().
//
// A few bytes can name large things: an operation, an input, a result. Their
// memory is taken from a budget that the number of bytes gives.

#include "engine/program/codec.h"

#include <stdint.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/base/packer.h"
#include "engine/base/vec.h"
#include "engine/program/bands.h"
#include "engine/program/budget.h"
#include "engine/program/builtin.h"
#include "engine/program/call.h"
#include "engine/program/codec_format.h"
#include "engine/program/index_map_codec.h"
#include "engine/program/tile_codec.h"

// What a program may take: a multiple of the number of its bytes, but no less and no more than
// some.
#define BUDGET_PER_BYTE 256
#define BUDGET_MIN ((size_t)1 << 20)
#define BUDGET_MAX ((size_t)1 << 30)

struct decoder {
    struct tsi_unpacker in;
    uint64_t format;
    struct tsi_program *program;
    struct tsi_chunk_op *ops; // that are being read: the program's, or those of an inner program
    struct tsi_error *error;
    struct tsi_budget budget;
    TSI_VEC(struct tsi_axis) axes;
    TSI_VEC(const char *) texts;
};

// Ends the reading because memory is out.
static void
stop(struct decoder *decoder)
{
    if (decoder->budget.status == TESS_OK) {
        decoder->budget.status = TESS_ENOMEM;
    }
    tsi_unpacker_fail(&decoder->in);
}

// Zeroed memory for `count` things; NULL after a failure.
static void *
allocate(struct decoder *decoder, size_t count, size_t bytes)
{
    void *memory = decoder->in.failed ? NULL : tsi_budget_take(&decoder->budget, count, bytes);
    if (memory == NULL) {
        tsi_unpacker_fail(&decoder->in);
    }
    return memory;
}

static const char *
take_new_text(struct decoder *decoder)
{
    const size_t length = (size_t)tsi_unpacker_take_up_to(&decoder->in, TSI_PATH_MAX - 1);
    const unsigned char *bytes = tsi_unpacker_take_bytes(&decoder->in, length);
    if (bytes == NULL || memchr(bytes, 0, length) != NULL) {
        tsi_unpacker_fail(&decoder->in);
        return NULL;
    }
    char *text = allocate(decoder, length + 1, 1);
    if (text == NULL) {
        return NULL;
    }
    if (!tsi_vec_push(&decoder->texts, text)) {
        stop(decoder);
        return NULL;
    }
    memcpy(text, bytes, length);
    return text;
}

static const char *
take_text(struct decoder *decoder)
{
    const size_t number = (size_t)tsi_unpacker_take_up_to(&decoder->in, decoder->texts.count);
    return number > 0 ? decoder->texts.items[number - 1] : take_new_text(decoder);
}

static const char *
take_optional_text(struct decoder *decoder)
{
    return tsi_unpacker_take_bool(&decoder->in) ? take_text(decoder) : NULL;
}

static void
take_closed_axis(struct tsi_unpacker *in, struct tsi_axis *axis)
{
    const int64_t size = (int64_t)tsi_unpacker_take_up_to(in, INT64_MAX);
    const int64_t first = (int64_t)tsi_unpacker_take_up_to(in, (uint64_t)size);
    const int64_t more = (int64_t)tsi_unpacker_take_up_to(in, (uint64_t)(INT64_MAX - first));
    if (first == 0) {
        tsi_unpacker_fail(in);
        return;
    }
    *axis = tsi_axis_shifted(size, first, first + more);
}

static void
take_listed_axis(struct decoder *decoder, struct tsi_axis *axis)
{
    const size_t count = tsi_unpacker_take_count(&decoder->in);
    int64_t *bounds = allocate(decoder, count + 1, sizeof *bounds);
    if (bounds == NULL) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const uint64_t room = (uint64_t)(INT64_MAX - bounds[i]);
        bounds[i + 1] = bounds[i] + (int64_t)tsi_unpacker_take_up_to(&decoder->in, room);
    }
    *axis = (struct tsi_axis){bounds[count], (int64_t)count, 0, 0, bounds};
}

static void
take_new_axis(struct decoder *decoder, struct tsi_axis *axis)
{
    struct tsi_unpacker *in = &decoder->in;
    switch (tsi_unpacker_take_byte(in)) {
    case TSI_FORM_WHOLE:
        *axis = tsi_axis_regular((int64_t)tsi_unpacker_take_up_to(in, INT64_MAX), -1);
        break;
    case TSI_FORM_CLOSED:
        take_closed_axis(in, axis);
        break;
    case TSI_FORM_LISTED:
        take_listed_axis(decoder, axis);
        break;
    default:
        tsi_unpacker_fail(in);
        break;
    }
    if (!in->failed && !tsi_vec_push(&decoder->axes, *axis)) {
        stop(decoder);
    }
}

static void
take_grid(struct decoder *decoder, struct tsi_grid *grid)
{
    grid->ndim = (int)tsi_unpacker_take_up_to(&decoder->in, TESS_NDIM_MAX);
    for (int i = 0; i < grid->ndim; i++) {
        const size_t number = (size_t)tsi_unpacker_take_up_to(&decoder->in, decoder->axes.count);
        if (number > 0) {
            grid->axis[i] = decoder->axes.items[number - 1];
        } else {
            take_new_axis(decoder, &grid->axis[i]);
        }
    }
}

// Reads an input of operation `index`.
static void
take_input(struct decoder *decoder, int index, struct tsi_input *input)
{
    struct tsi_unpacker *in = &decoder->in;
    const uint64_t source = tsi_unpacker_take_uint(in);
    if (source >= (uint64_t)index) {
        tsi_unpacker_fail(in);
        return;
    }
    input->op = (uint16_t)source;
    tsi_index_map_take(in, &decoder->budget, &decoder->ops[source].array, &input->map);
}

static void
take_file(struct decoder *decoder, struct tsi_work_file *file)
{
    file->path = take_text(decoder);
    file->swapped = tsi_unpacker_take_bool(&decoder->in);
    file->fortran_order = tsi_unpacker_take_bool(&decoder->in);
    file->data_offset = (int64_t)tsi_unpacker_take_up_to(&decoder->in, INT64_MAX);
    if (decoder->format >= TSI_PROGRAM_FORMAT_FILE_STATES) {
        file->state.mark = tsi_unpacker_take_fixed(&decoder->in);
        file->state.seen_ns = tsi_unpacker_take_int(&decoder->in);
    }
    if (decoder->format >= TSI_PROGRAM_FORMAT_HOSTS) {
        file->state.host = (uint32_t)tsi_unpacker_take_up_to(&decoder->in, UINT32_MAX);
        file->state.system =
            (enum tsi_fs_kind)tsi_unpacker_take_up_to(&decoder->in, TSI_FS_RENUMBERING);
    } else {
        file->state = tsi_file_state_from_old(file->state.mark, file->state.seen_ns);
    }
}

static void
take_results(struct decoder *decoder, struct tsi_chunk_op *op)
{
    op->result_count = (int)tsi_unpacker_take_up_to(&decoder->in, TESS_RESULTS_MAX);
    op->results = allocate(decoder, (size_t)op->result_count, sizeof *op->results);
    for (int i = 0; i < op->result_count && op->results != NULL; i++) {
        op->results[i].dtype = tsi_unpacker_take_byte(&decoder->in);
        take_grid(decoder, &op->results[i].grid);
    }
}

// Older formats have builtins by their names too.
static void
take_call(struct decoder *decoder, struct tsi_chunk_op *op)
{
    struct tsi_unpacker *in = &decoder->in;
    const enum tsi_builtin builtin =
        decoder->format < TSI_PROGRAM_FORMAT_BUILTINS
            ? TSI_BUILTIN_NONE
            : (enum tsi_builtin)tsi_unpacker_take_up_to(in, TSI_BUILTIN_COUNT - 1);
    tsi_builtin_set(op, builtin, (tess_arguments){0});
    if (builtin == TSI_BUILTIN_NONE) {
        op->call.function = take_text(decoder);
        op->call.builtin =
            op->call.function != NULL ? tsi_builtin_find(op->call.function) : builtin;
    }
    if (tsi_builtin_takes_boxes(builtin)) {
        take_results(decoder, op);
        tsi_call_take(in, &decoder->budget, op);
    }
    tsi_call_take_arguments(in, &decoder->budget, &op->call.arguments);
}

// Folds and joins of older formats. What is skipped follows from their inputs and their output.
static void
take_old_work(struct decoder *decoder, struct tsi_chunk_op *op)
{
    enum { FOLD = 4, JOIN = 6 };
    struct tsi_unpacker *in = &decoder->in;
    const bool is_old = decoder->format < TSI_PROGRAM_FORMAT_BUILTINS;
    if (is_old && op->work == FOLD) {
        (void)tsi_unpacker_take_bytes(in, 3); // reduction, dtype, whether it finishes
        (void)tsi_unpacker_take_uint(in);     // axes
        double *reals = allocate(decoder, 2, sizeof *reals);
        for (int i = 0; i < 2 && reals != NULL; i++) {
            reals[i] = tsi_unpacker_take_double(in);
        }
        tsi_builtin_set(op, TSI_BUILTIN_FOLD, (tess_arguments){.reals = reals, .real_count = 2});
    } else if (is_old && op->work == JOIN) {
        (void)take_optional_text(decoder); // the temporary name
        const char *path = take_optional_text(decoder);
        tsi_builtin_set(
            op, TSI_BUILTIN_JOIN,
            (tess_arguments){.bytes = path, .byte_count = path != NULL ? strlen(path) : 0});
    } else {
        tsi_unpacker_fail(in);
    }
}

static void take_op(struct decoder *decoder, int index);

static void
take_stages(struct decoder *decoder, struct tsi_fused *fused)
{
    decoder->ops = fused->inner.ops;
    for (int i = fused->source_count; i < fused->inner.op_count && !decoder->in.failed; i++) {
        take_op(decoder, i);
        if (tsi_unpacker_take_up_to(&decoder->in, fused->output_count < TESS_RESULTS_MAX) == 1) {
            fused->outputs[fused->output_count++] = (uint8_t)i;
        }
    }
    decoder->ops = decoder->program->ops;
}

static void
take_fused(struct decoder *decoder, struct tsi_chunk_op *op)
{
    struct tsi_unpacker *in = &decoder->in;
    struct tsi_fused *fused = op->fused = allocate(decoder, 1, sizeof *fused);
    if (fused == NULL || decoder->format < TSI_PROGRAM_FORMAT_FUSED ||
        decoder->ops != decoder->program->ops) {
        tsi_unpacker_fail(in);
        return;
    }
    fused->band_axis = (int)tsi_unpacker_take_up_to(in, TSI_FUSED_AXES_MAX) - 1;
    fused->band_rows = (int64_t)tsi_unpacker_take_up_to(in, TSI_FUSED_BAND_MAX - 1) + 1;
    fused->source_count = (int)tsi_unpacker_take_up_to(in, TSI_OP_INPUTS_MAX);
    for (int i = 0; i < fused->source_count; i++) {
        fused->sources[i].input = tsi_unpacker_take_byte(in);
        fused->sources[i].result = tsi_unpacker_take_byte(in);
    }
    fused->inner.op_count =
        fused->source_count + (int)tsi_unpacker_take_up_to(in, TSI_FUSED_STAGES_MAX);
    fused->inner.ops = allocate(decoder, (size_t)fused->inner.op_count, sizeof *fused->inner.ops);
    if (fused->inner.ops != NULL && tsi_fused_describe_sources(decoder->ops, op)) {
        take_stages(decoder, fused);
    }
    op->results = allocate(decoder, (size_t)fused->output_count, sizeof *op->results);
    if (op->results == NULL || fused->output_count == 0) {
        tsi_unpacker_fail(in);
        return;
    }
    tsi_fused_describe_outputs(op);
}

static void
take_work(struct decoder *decoder, struct tsi_chunk_op *op)
{
    struct tsi_unpacker *in = &decoder->in;
    switch (op->work) {
    case TSI_WORK_FOREIGN:
        op->foreign.array = (uint32_t)tsi_unpacker_take_up_to(in, UINT32_MAX);
        break;
    case TSI_WORK_KEPT:
        op->kept.job = tsi_unpacker_take_uint(in);
        op->kept.base = (uint32_t)tsi_unpacker_take_up_to(in, UINT32_MAX);
        break;
    case TSI_WORK_FILE:
        take_file(decoder, &op->file);
        break;
    case TSI_WORK_TILE:
        tsi_tile_take(in, &decoder->budget, decoder->format, op->loop.ndim, &op->tile);
        if (op->tile.sink == TSI_SINK_SWEEP) {
            take_results(decoder, op);
        }
        op->temporary = take_optional_text(decoder);
        if (decoder->format < TSI_PROGRAM_FORMAT_BUILTINS) {
            (void)take_optional_text(decoder); // the file's own name, which its join has too
        }
        break;
    case TSI_WORK_MATMUL:
        op->matmul.finish = tsi_unpacker_take_bool(in);
        break;
    case TSI_WORK_CALL:
        take_call(decoder, op);
        break;
    case TSI_WORK_FUSED:
        take_fused(decoder, op);
        break;
    default:
        take_old_work(decoder, op);
        break;
    }
}

static void
take_op(struct decoder *decoder, int index)
{
    struct tsi_unpacker *in = &decoder->in;
    struct tsi_chunk_op *op = &decoder->ops[index];
    op->work = tsi_unpacker_take_byte(in);
    op->dtype = tsi_unpacker_take_byte(in);
    const uint64_t planes = tsi_unpacker_take_up_to(in, TSI_REDUCE_COUNT);
    op->is_planes = planes > 0;
    op->plane_reduction = (enum tsi_reduction)(planes > 0 ? planes - 1 : 0);
    op->label = take_text(decoder);
    op->site = take_text(decoder);
    take_grid(decoder, &op->loop);
    const uint64_t marks = tsi_unpacker_take_up_to(
        in, decoder->format < TSI_PROGRAM_FORMAT_PASSES ? TSI_MARK_ARRAY_IS_LOOP : TSI_MARKS_ALL);
    op->is_deferred = (marks & TSI_MARK_DEFERRED) != 0;
    if ((marks & TSI_MARK_SOURCE_ID) != 0) {
        op->source_id = (uint16_t)tsi_unpacker_take_up_to(in, UINT16_MAX);
    }
    op->is_near = (marks & TSI_MARK_NEAR) != 0;
    op->leads = (marks & TSI_MARK_LEADS) != 0;
    op->slowest_axis = op->leads ? tsi_unpacker_take_byte(in) : 0;
    if ((marks & TSI_MARK_RETRIES) != 0) {
        op->retries = (uint16_t)tsi_unpacker_take_up_to(in, TSI_OP_RETRIES_MAX);
    }
    op->retries_crashes = (marks & TSI_MARK_RETRIES_CRASHES) != 0;
    if ((marks & TSI_MARK_ARRAY_IS_LOOP) != 0) {
        op->array = op->loop;
    } else {
        take_grid(decoder, &op->array);
    }
    op->input_count = (int)tsi_unpacker_take_up_to(in, TSI_OP_INPUTS_MAX);
    op->inputs = allocate(decoder, (size_t)op->input_count, sizeof *op->inputs);
    for (int i = 0; i < op->input_count && !in->failed; i++) {
        take_input(decoder, index, &op->inputs[i]);
    }
    take_work(decoder, op);
}

static void
take_targets(struct decoder *decoder)
{
    struct tsi_unpacker *in = &decoder->in;
    struct tsi_program *program = decoder->program;
    program->target_count = (int)tsi_unpacker_take_up_to(in, (uint64_t)program->op_count);
    program->targets = allocate(decoder, (size_t)program->target_count, sizeof *program->targets);
    for (int i = 0; i < program->target_count && !in->failed; i++) {
        program->targets[i].op = (uint16_t)tsi_unpacker_take_up_to(in, UINT16_MAX);
        program->targets[i].mode = tsi_unpacker_take_byte(in);
    }
}

// Reads everything behind the format.
static void
take_origin(struct decoder *decoder, struct tsi_origin *origin)
{
    struct tsi_unpacker *in = &decoder->in;
    origin->clock_id = tsi_unpacker_take_uint(in);
    origin->sent_ns = tsi_unpacker_take_int(in);
    const int count = (int)tsi_unpacker_take_up_to(in, TSI_ORIGIN_LINKS_MAX);
    origin->links = count > 0 ? allocate(decoder, (size_t)count, sizeof *origin->links) : NULL;
    bool is_valid = origin->clock_id != 0;
    for (int i = 0; i < count && origin->links != NULL && is_valid; i++) {
        struct tsi_origin_link *link = &origin->links[origin->link_count++];
        link->typed = take_text(decoder);
        link->resolved = take_text(decoder);
        is_valid = !in->failed && link->typed[0] == '/' && link->resolved[0] == '/';
    }
    if (is_valid && tsi_unpacker_left(in) > 0) {
        origin->process = tsi_unpacker_take_uint(in);
        is_valid = origin->process != 0;
    }
    if (!is_valid) {
        tsi_unpacker_fail(in);
    }
}

static tess_status
take_program(struct decoder *decoder)
{
    struct tsi_unpacker *in = &decoder->in;
    struct tsi_program *program = decoder->program;
    program->op_count = (int)tsi_unpacker_take_up_to(in, TSI_PROGRAM_OPS_MAX);
    if ((size_t)program->op_count > tsi_unpacker_left(in)) {
        tsi_unpacker_fail(in);
    }
    decoder->ops = program->ops =
        allocate(decoder, (size_t)program->op_count, sizeof *program->ops);
    for (int i = 0; i < program->op_count && decoder->ops != NULL && !in->failed; i++) {
        take_op(decoder, i);
    }
    const bool has_ops = !in->failed;
    take_targets(decoder);
    if (!in->failed && tsi_unpacker_left(in) > 0) {
        take_origin(decoder, &program->origin);
    }
    if (decoder->budget.status == TESS_ENOMEM) {
        return tsi_error_set(decoder->error, TESS_ENOMEM, "out of memory for a program");
    }
    if (decoder->budget.status == TESS_ELIMIT) {
        return tsi_error_set(decoder->error, TESS_ELIMIT,
                             "a program needs too much memory for its size");
    }
    if (in->failed || tsi_unpacker_left(in) > 0) {
        return tsi_error_set(decoder->error, TESS_EPROTOCOL, "a program's %s are malformed",
                             has_ops ? "targets" : "operations");
    }
    return TESS_OK;
}

// The schedules are derived, and take about as much memory as their stages do.
static tess_status
make_bands(struct tsi_program *program, struct tsi_error *error)
{
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        const tess_status status =
            op->work == TSI_WORK_FUSED ? tsi_bands_make(&program->arena, op) : TESS_OK;
        if (status != TESS_OK) {
            return tsi_error_set(error, status, "operation %d: %s", i,
                                 status == TESS_ENOMEM ? "out of memory"
                                                       : "its stages do not fit together");
        }
    }
    return TESS_OK;
}

static tess_status
decode(struct decoder *decoder)
{
    decoder->format = tsi_unpacker_take_uint(&decoder->in);
    if (decoder->in.failed) {
        return tsi_error_set(decoder->error, TESS_EPROTOCOL, "a program without a format");
    }
    if (decoder->format < TSI_PROGRAM_FORMAT_OLDEST || decoder->format > TSI_PROGRAM_FORMAT) {
        return tsi_error_set(decoder->error, TESS_EVERSION,
                             "a program of format %llu; this version reads formats %d to %d",
                             (unsigned long long)decoder->format, TSI_PROGRAM_FORMAT_OLDEST,
                             TSI_PROGRAM_FORMAT);
    }
    tess_status status = take_program(decoder);
    if (status == TESS_OK) {
        status = tsi_program_number(decoder->program, decoder->error);
    }
    if (status == TESS_OK) {
        status = tsi_program_validate(decoder->program, decoder->error);
    }
    return status != TESS_OK ? status : make_bands(decoder->program, decoder->error);
}

tess_status
tsi_program_decode(const unsigned char *bytes, size_t count, struct tsi_program **program,
                   struct tsi_error *error)
{
    *program = NULL;
    if (count > TSI_PROGRAM_BYTES_MAX) {
        return tsi_error_set(error, TESS_ELIMIT, "a program of %zu bytes; at most %zu are read",
                             count, TSI_PROGRAM_BYTES_MAX);
    }
    const size_t share = count * BUDGET_PER_BYTE;
    struct decoder decoder = {
        .in = tsi_unpacker_of(bytes, count),
        .program = tsi_program_new(),
        .error = error,
        .budget.left = share < BUDGET_MIN   ? BUDGET_MIN
                       : share < BUDGET_MAX ? share
                                            : BUDGET_MAX,
    };
    if (decoder.program == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory for a program");
    }
    decoder.budget.arena = &decoder.program->arena;
    const tess_status status = decode(&decoder);
    tsi_vec_fini(&decoder.axes);
    tsi_vec_fini(&decoder.texts);
    if (status != TESS_OK) {
        tsi_program_free(decoder.program);
        return status;
    }
    *program = decoder.program;
    return TESS_OK;
}
