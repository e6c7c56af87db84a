// SPDX-License-Identifier: Apache-2.0
//
// A number becomes a weak scalar, unless it is a bool.

#include "engine/graph/arguments/operand.h"

#include "engine/graph/lifetime/owner.h"
#include "tessera/create.h"
#include "tessera/elementwise.h"

static struct tess_array *
make_typed(struct tess_session *session, tess_dtype dtype, uint64_t bits)
{
    const struct tess_array draft = {
        .name = "scalar",
        .kind = TSI_NODE_CONST,
        .dtype = dtype,
        .weak = dtype != TESS_BOOL,
        .constant = {bits},
    };
    struct tess_array *bad = tsi_node_bad_session(session, draft.name);
    return tsi_owner_give(bad != NULL ? bad : tsi_node_make(session, &draft));
}

static struct tess_array *
make_complex(struct tess_session *session, const tess_operand *operand)
{
    struct tess_array *real = (tess_scalar)(session, operand->real);
    struct tess_array *imaginary = (tess_scalar)(session, operand->imag);
    struct tess_array *scalar = (tess_complex)(real, imaginary);
    tess_array_free(real);
    tess_array_free(imaginary);
    return scalar;
}

struct tess_array *
tsi_operand_scalar(const struct tess_array *number, struct tess_array *partner)
{
    const tess_operand *operand = (const tess_operand *)((uintptr_t)number - 1);
    if (tess_array_status(partner) != TESS_OK) {
        return partner;
    }
    struct tess_session *session = partner->session;
    if (operand->kind == TESS_C128) {
        return make_complex(session, operand);
    }
    if (operand->kind == TESS_F64) {
        return (tess_scalar)(session, operand->real);
    }
    if (operand->kind == TESS_BOOL) {
        return make_typed(session, TESS_BOOL, operand->whole);
    }
    if (operand->kind == TESS_I64 || operand->whole <= INT64_MAX) {
        return (tess_scalar_int)(session, (int64_t)operand->whole);
    }
    return make_typed(session, TESS_U64, operand->whole);
}

// The last operand that is an array, or the first one that has failed. If all are numbers, it is
// the failed array that says so.
static struct tess_array *
find_partner(struct tess_array *const *operands, int count)
{
    struct tess_array *partner = NULL;
    bool are_numbers = true;
    for (int i = 0; i < count; i++) {
        are_numbers = are_numbers && tsi_operand_is_number(operands[i]);
        if (operands[i] != NULL && !tsi_operand_is_number(operands[i]) &&
            (partner == NULL || partner->status == TESS_OK)) {
            partner = operands[i];
        }
    }
    return are_numbers ? tsi_node_of_numbers() : partner;
}

// Replaces the numbers among `operands`, and stores the scalars that have to be freed in `made`.
static void
replace_numbers(struct tess_array **operands, int count, struct tess_array **made)
{
    struct tess_array *partner = find_partner(operands, count);
    for (int i = 0; i < count; i++) {
        if (tsi_operand_is_number(operands[i])) {
            operands[i] = tsi_operand_scalar(operands[i], partner);
            made[i] = tess_array_status(partner) == TESS_OK ? operands[i] : NULL;
        }
    }
}

static struct tess_array *
free_scalars(struct tess_array *const *made, int count, struct tess_array *result)
{
    for (int i = 0; i < count; i++) {
        tess_array_free(made[i]);
    }
    return result;
}

struct tess_array *
tsi_operand_call_2(tess_array *(*function)(tess_array *, tess_array *), struct tess_array *x,
                   struct tess_array *y)
{
    struct tess_array *operands[] = {x, y};
    struct tess_array *made[2] = {NULL};
    replace_numbers(operands, 2, made);
    return free_scalars(made, 2, function(operands[0], operands[1]));
}

struct tess_array *
tsi_operand_call_3(tess_array *(*function)(tess_array *, tess_array *, tess_array *),
                   struct tess_array *x, struct tess_array *y, struct tess_array *z)
{
    struct tess_array *operands[] = {x, y, z};
    struct tess_array *made[3] = {NULL};
    replace_numbers(operands, 3, made);
    return free_scalars(made, 3, function(operands[0], operands[1], operands[2]));
}
