// SPDX-License-Identifier: Apache-2.0
//
// Computes that outlive their session. The one that submits keeps nothing but a name, which is the
// token under which the scheduler knows the job. Whoever gives that name gets the program back, and
// from it the array: the program's target says shape, dtype and cut, and its chunks are kept under
// the job's number.
//
// Programs know no complex numbers and no halves, so the name of such an array says what it is: its
// first digit is one of another alphabet.

#include "engine/runtime/detached.h"

#include <stdio.h>
#include <string.h>

#include "engine/graph/dtypes/complex.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/node.h"
#include "engine/runtime/compute.h"

enum alphabet { PLAIN, COMPLEX_OR_FLOAT16, BFLOAT16 };
enum { BASE = 16 };
static const char alphabets[] = "0123456789abcdef"
                                "ghijklmnopqrstuv"
                                "GHIJKLMNOPQRSTUV";

static void
format_id(uint64_t token, char id[TESS_DETACHED_ID_BYTES])
{
    snprintf(id, TESS_DETACHED_ID_BYTES, "%016llx", (unsigned long long)token);
}

// Only what format_id() writes.
bool
tsi_detached_parse_id(const char *id, uint64_t *token)
{
    uint64_t value = 0;
    int length = 0;
    for (; id[length] != '\0' && length < TESS_DETACHED_ID_BYTES; length++) {
        const char *digits = "0123456789abcdef";
        const char *digit = strchr(digits, id[length]);
        if (digit == NULL) {
            return false;
        }
        value = value << 4 | (uint64_t)(digit - digits);
    }
    *token = value;
    return length == TESS_DETACHED_ID_BYTES - 1;
}

// What of a program is this session's alone; NULL if nothing is.
static const char *
find_ties(const struct tsi_program *program)
{
    for (int i = 0; i < program->op_count; i++) {
        if (program->ops[i].work == TSI_WORK_FOREIGN) {
            return "it reads memory of this process, which may be gone";
        }
        if (program->ops[i].work == TSI_WORK_KEPT) {
            return "it uses chunks that are persisted for this session, which may be gone";
        }
    }
    return NULL;
}

tess_status(tess_detach)(tess_array *x, char id[TESS_DETACHED_ID_BYTES])
{
    struct tess_future *future = NULL;
    if (id == NULL) {
        return TESS_EINVAL;
    }
    id[0] = '\0';
    tess_status status = tsi_compute_check("detach", x);
    if (status != TESS_OK) {
        return status;
    }
    if (x->session->backend->attach == NULL) {
        return tsi_compute_fail(x->session, TESS_EINVAL, "detach",
                                "an embedded session ends with its process; a compute that goes on "
                                "without it needs a scheduler");
    }
    const struct tsi_plan_target target = {.array = x, .mode = TSI_TARGET_KEEP};
    status = tsi_compute_plan("detach", TSI_PURPOSE_DETACH, &target, 1, &future);
    if (status != TESS_OK || future == NULL) {
        return status;
    }
    const char *ties = find_ties(future->plan.program);
    if (ties != NULL) {
        tsi_future_drop(future);
        return tsi_compute_fail(x->session, TESS_EINVAL, "detach", ties);
    }
    future->detached = true;
    tsi_compute_start(future);
    status = tsi_future_finish(future, -1);
    if (status == TESS_OK) {
        const enum alphabet alphabet = x->dtype == TESS_BF16     ? BFLOAT16
                                       : tsi_half_stored(x) != x ? COMPLEX_OR_FLOAT16
                                                                 : PLAIN;
        format_id(future->token, id);
        id[0] = alphabets[(uint64_t)alphabet * BASE + (future->token >> 60)];
    }
    tsi_future_drop(future);
    return status;
}

// The array that the first target of a program keeps.
static struct tess_array *
make_array(struct tess_session *session, const struct tess_future *future, uint64_t token)
{
    const struct tsi_program *program = future->plan.program;
    if (program->target_count == 0 || program->targets[0].mode != TSI_TARGET_KEEP) {
        return tsi_node_fail(session, TESS_EINVAL, "attach", "the compute persists no array");
    }
    const struct tsi_chunk_op *op = &program->ops[program->targets[0].op];
    const struct tess_array draft = {.kind = TSI_NODE_ATTACHED,
                                     .name = "attach",
                                     .dtype = (tess_dtype)op->dtype,
                                     .grid = op->array,
                                     .token = token};
    struct tess_array *array = tsi_node_make(session, &draft);
    if (array->status == TESS_OK) {
        array->kept_token = token;
        tsi_owner_keep(array, future->job, op->task_base);
    }
    return array;
}

struct tess_array *
tsi_detached_find(struct tess_session *session, uint64_t token)
{
    char id[TESS_DETACHED_ID_BYTES];
    format_id(token, id);
    if (session->backend->attach == NULL) {
        return tsi_node_fail(session, TESS_EINVAL, "attach",
                             "%s: an embedded session has no detached computes", id);
    }
    struct tess_future *future = tsi_future_new(session, 0);
    if (future == NULL) {
        return tsi_node_fail(session, TESS_ENOMEM, "attach", "out of memory");
    }
    future->reported = true; // it is no compute of which a report tells
    session->backend->attach(session->backend, tsi_future_ref(future), token);
    const tess_status status = tsi_future_finish(future, -1);
    struct tess_array *array = status == TESS_OK ? make_array(session, future, token)
                                                 : tsi_node_fail(session, status, "attach",
                                                                 "%s: %s", id, future->error.text);
    tsi_future_drop(future);
    return array;
}

struct tess_array *
tsi_detached_as(struct tess_array *stored, tess_dtype dtype, const char *name)
{
    const int last = stored->grid.ndim - 1;
    if (stored->status != TESS_OK || stored->dtype == dtype) {
        return stored;
    }
    if ((dtype == TESS_F16 || dtype == TESS_BF16) && stored->dtype == TESS_U16) {
        return tsi_half_of(stored, dtype, name);
    }
    if (((dtype == TESS_C64 && stored->dtype == TESS_F32) ||
         (dtype == TESS_C128 && stored->dtype == TESS_F64)) &&
        last >= 0 && tess_array_chunk_count(stored, last) == 1 &&
        tess_array_chunk_size(stored, last, 0) == 2) {
        return tsi_complex_of(stored, name);
    }
    return tsi_node_fail(stored->session, TESS_EDTYPE, name, "the chunks are not of its dtype");
}

static bool
parse_name(const char *name, uint64_t *token, enum alphabet *alphabet)
{
    char id[TESS_DETACHED_ID_BYTES];
    const char *first = name != NULL && strnlen(name, sizeof id) == sizeof id - 1
                            ? strchr(alphabets, name[0])
                            : NULL;
    if (first == NULL) {
        return false;
    }
    memcpy(id, name, sizeof id);
    id[0] = alphabets[(first - alphabets) % BASE];
    *alphabet = (enum alphabet)((first - alphabets) / BASE);
    return tsi_detached_parse_id(id, token);
}

static tess_dtype
named_dtype(enum alphabet alphabet, tess_dtype stored)
{
    if (alphabet != COMPLEX_OR_FLOAT16) {
        return alphabet == PLAIN ? stored : TESS_BF16;
    }
    return stored == TESS_U16 ? TESS_F16 : stored == TESS_F32 ? TESS_C64 : TESS_C128;
}

tess_array *(tess_attach)(tess_session *session, const char *id)
{
    uint64_t token;
    enum alphabet alphabet;
    struct tess_array *bad = tsi_node_bad_session(session, "attach");
    if (bad != NULL) {
        return tsi_owner_give(bad);
    }
    if (!parse_name(id, &token, &alphabet)) {
        return tsi_owner_give(tsi_node_fail(session, TESS_EINVAL, "attach",
                                            "'%.40s' is not the name of a detached compute",
                                            id != NULL ? id : "NULL"));
    }
    struct tess_array *stored = tsi_detached_find(session, token);
    return tsi_owner_give(tsi_detached_as(stored, named_dtype(alphabet, stored->dtype), "attach"));
}
