// SPDX-License-Identifier: Apache-2.0
//
// A drawing begins with a uniform array, whose constructor checks shape, chunks and stream. The
// stream is counted when the builder ends, so every source that is made in between has the same.

#include "engine/ops/random/drawing.h"

#include "engine/graph/constructors/create.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/session.h"

bool
tsi_drawing_init(struct tsi_drawing *drawing, struct tsi_builder *builder, const tess_shape *shape,
                 const tess_chunks *chunks)
{
    tess_session *session = builder->session;
    *drawing =
        (struct tsi_drawing){builder->name,
                             session,
                             tess_random_uniform(session, *shape, *chunks, 0x1p-55, 1),
                             {.seed = (int64_t)session->options.seed, .stream = builder->stream}};
    session->next_stream = builder->stream;
    return tsi_builder_ok(builder, drawing->uniform);
}

tess_array *
tsi_drawing_normal(const struct tsi_drawing *drawing, const struct tsi_grid *grid)
{
    tess_array *large = tsi_node_too_large(drawing->session, grid, TESS_F64, drawing->name);
    if (large != NULL) {
        return tsi_owner_give(large);
    }
    tess_array draft = {
        .name = drawing->name,
        .kind = TSI_NODE_SOURCE,
        .dtype = TESS_F64,
        .grid = *grid,
        .source = {.source = TSI_SOURCE_NORMAL,
                   .params = drawing->uniform->source.params,
                   .seed_input = drawing->uniform->source.seed_input},
    };
    draft.source.params.a = 0;
    tsi_create_steps(grid, 1, draft.source.step);
    return tsi_owner_give(tsi_node_make(drawing->session, &draft));
}

tess_array *
tsi_drawing_call(const struct tsi_drawing *drawing, struct tsi_step step,
                 const struct tsi_call_input *inputs, int count)
{
    struct tsi_call_input all[TSI_DISTRIBUTION_PARAMETERS_MAX + 1];
    for (int i = 0; i < count; i++) {
        all[i] = inputs[i];
    }
    if (drawing->session->seed_input != NULL) {
        all[count++] = tsi_call_whole(drawing->session->seed_input);
    }
    step.parameters = &drawing->parameters;
    step.session = drawing->session;
    return tsi_step_make(step, all, count);
}
