// SPDX-License-Identifier: Apache-2.0
//
// The public calls that describe a plan without running it.

#include "engine/base/memory.h"
#include "engine/optimize/optimize.h"
#include "engine/plan/explain.h"
#include "engine/program/codec.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/planning.h"

static void
add_passes(uint32_t passes, struct tsi_text *text)
{
    if (passes != 0) {
        tsi_text_add(text, "optimizer passes: ");
        tsi_optimize_name(passes, text);
        tsi_text_add(text, "\n");
    }
}

static void
describe(const struct tsi_plan_target *targets, int count, tess_explain_format format,
         struct tsi_text *text)
{
    struct tess_session *session = targets[0].array->session;
    struct tsi_error error = {.status = TESS_OK};
    struct tsi_planning planning = {session, TSI_PURPOSE_EXPLAIN, .error = &error};
    const struct tsi_plan *plan = &planning.plan;
    unsigned char *bytes = NULL;
    size_t byte_count = 0;
    if (tsi_planning_run(&planning, targets, count) == TESS_OK &&
        tsi_program_encode(plan->program, &bytes, &byte_count, &error) == TESS_OK) {
        const struct tsi_estimate_crew crew = session->backend->crew(session->backend);
        if (format == TESS_EXPLAIN_DOT) {
            tsi_explain_dot(plan->program, &crew, plan->target_ops, count, text);
        } else {
            add_passes(plan->passes, text);
            tsi_planning_explain(&planning, text);
            tsi_explain(plan->program, &crew, byte_count, text);
        }
    } else {
        tsi_text_add(text, "explain: %s", error.text);
    }
    tsi_free(bytes);
    tsi_planning_fini(&planning);
}

const char *
tess_explain_many(tess_array *const *arrays, int count, tess_explain_format format)
{
    if (arrays == NULL || count <= 0 ||
        (format != TESS_EXPLAIN_TEXT && format != TESS_EXPLAIN_DOT)) {
        return "explain: there are no arrays, or the format is unknown";
    }
    const tess_status status = tsi_compute_check_all("explain", arrays, count);
    for (int i = 0; i < count; i++) {
        if (tess_array_status(arrays[i]) != TESS_OK) {
            return tess_array_error(arrays[i]);
        }
    }
    struct tess_session *session = arrays[0]->session;
    if (status != TESS_OK) {
        return session->error;
    }
    struct tsi_text text = {0};
    const char *kept = NULL;
    struct tsi_plan_target *targets = tsi_calloc((size_t)count, sizeof *targets);
    if (targets != NULL) {
        for (int i = 0; i < count; i++) {
            targets[i] = (struct tsi_plan_target){.array = arrays[i], .mode = TSI_TARGET_DELIVER};
        }
        describe(targets, count, format, &text);
        kept = text.failed ? NULL : tsi_texts_keep(&session->texts, tsi_text_chars(&text));
    }
    tsi_free(targets);
    tsi_text_fini(&text);
    return kept != NULL ? kept : "explain: out of memory";
}

const char *
tess_explain(tess_array *x)
{
    return tess_explain_many(&x, 1, TESS_EXPLAIN_TEXT);
}
