// SPDX-License-Identifier: Apache-2.0
//
// A program as a graph for Graphviz: a box for each operation, and an arrow for each input.

#include <string.h>

#include "engine/base/memory.h"
#include "engine/plan/explain.h"
#include "engine/plan/traffic.h"
#include "engine/program/needed.h"

enum { LINE_CHARS = 36 }; // after which the names of fused operations start a new line

// Adds text as part of a quoted label.
static void
add_escaped(const char *plain, bool wraps, struct tsi_text *text)
{
    size_t column = 0;
    for (const char *c = plain; *c != '\0'; c++) {
        const bool breaks = wraps && *c == '+' && column >= LINE_CHARS;
        column = breaks ? 0 : column + 1;
        tsi_text_add(text, "%s", breaks ? "\\n" : "");
        if (*c == '&') {
            tsi_text_add(text, "&amp;");
        } else {
            tsi_text_add(text, "%s%c", *c == '"' || *c == '\\' ? "\\" : "",
                         (unsigned char)*c < ' ' ? ' ' : *c);
        }
    }
}

static void
add_op(const struct tsi_program *program, int i, uint64_t tasks, uint64_t moved,
       struct tsi_text *text)
{
    const struct tsi_chunk_op *op = &program->ops[i];
    const bool is_source =
        op->work == TSI_WORK_FOREIGN || op->work == TSI_WORK_KEPT || op->work == TSI_WORK_FILE;
    const long long chunks = is_source ? tsi_grid_chunk_count(&op->loop) : (long long)tasks;
    const struct tess_shape size = tsi_grid_shape(&op->array);
    const char *slash = strrchr(op->site, '/');
    char shape[TSI_SHAPE_TEXT_MAX];
    char bytes[TSI_BYTES_TEXT_MAX];
    tsi_text_add(text, "  op%d [shape=%s, label=\"", i, is_source ? "cylinder" : "box");
    add_escaped(op->label, true, text);
    tsi_text_add(text, "\\n%s %s\\n%lld %s%s of %s\\n", tsi_text_shape(shape, size.ndim, size.size),
                 tess_dtype_name((tess_dtype)op->dtype), chunks, is_source ? "chunk" : "task",
                 chunks == 1 ? "" : "s", tsi_text_bytes(bytes, tsi_chunk_op_bytes_max(op)));
    add_escaped(slash != NULL ? slash + 1 : op->site, false, text);
    if (moved > 0) {
        tsi_text_add(text, "\\nfetches %s", tsi_text_bytes(bytes, moved));
    }
    tsi_text_add(text, "\"];\n");
    for (int k = 0; k < op->input_count; k++) {
        const struct tsi_input *input = &op->inputs[k];
        tsi_text_add(text, "  op%d -> op%d [label=\" %s\"];\n", input->op, i,
                     tsi_index_map_name(&input->map, &op->loop, &program->ops[input->op].array));
    }
}

void
tsi_explain_dot(const struct tsi_program *program, const struct tsi_estimate_crew *crew,
                const uint16_t *target_ops, int count, struct tsi_text *text)
{
    const struct tsi_estimate estimate = tsi_estimate(program, crew);
    char bytes[TSI_BYTES_TEXT_MAX];
    tsi_text_add(text, "digraph plan {\n  label=\"%llu tasks; predicted peak memory %s%s",
                 (unsigned long long)estimate.tasks, tsi_text_bytes(bytes, estimate.peak_bytes),
                 crew->workers > 1 ? " on each worker" : "");
    if (estimate.spilled_bytes > 0) {
        tsi_text_add(text, "; %s on disk", tsi_text_bytes(bytes, estimate.spilled_bytes));
    }
    tsi_text_add(text, "\";\n");
    struct tsi_needed *hulls = tsi_needed_hulls_new(program);
    uint64_t *fetched = tsi_traffic_new(program, crew);
    for (int i = 0; i < program->op_count; i++) {
        add_op(program, i, hulls != NULL ? (uint64_t)hulls[i].count : program->ops[i].task_count,
               fetched != NULL ? fetched[i] : 0, text);
    }
    tsi_free(fetched);
    tsi_free(hulls);
    for (int i = 0; i < count; i++) {
        tsi_text_add(text, "  result%d [shape=ellipse, label=\"array %d\"];\n  op%d -> result%d;\n",
                     i, i, target_ops[i], i);
    }
    tsi_text_add(text, "}\n");
}
