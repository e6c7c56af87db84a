// SPDX-License-Identifier: Apache-2.0
//
// Eigenvalues: by LAPACK in one task. Larger Hermitian matrices go in phases, and those that no
// task can hold by Jacobi's method.

#include "engine/ops/linalg/jacobi.h"
#include "engine/ops/linalg/phases.h"

static void
in_one_task(const struct tsi_descriptor *descriptor, tess_array *x, tess_array *made[2])
{
    const int64_t n = tsi_matrix_rows(x);
    const struct tsi_matrix_step step = {
        .descriptor = descriptor,
        .inputs = {{tsi_matrix_cut(x, TESS_WHOLE_AXIS, TESS_WHOLE_AXIS), TSI_SPAN_ALL,
                    TSI_SPAN_ALL}},
        .rows = tsi_matrix_whole(1),
        .columns = tsi_matrix_whole(n),
        .others = {{n, n}},
    };
    made[0] = tess_squeeze(tsi_matrix_make(&step, made), TESS_AXIS(-2));
}

enum kind { GENERAL, LOWER, UPPER };

static tess_array *
decompose(struct tsi_builder *builder, tess_array *x, enum kind kind)
{
    const bool has_vectors = builder->wanted[1] != NULL;
    tess_array *a = tsi_matrix_square(x);
    a = kind == UPPER ? tsi_matrix_adjoint(a) : a;
    if (kind == GENERAL) {
        in_one_task(has_vectors ? &tsi_dense_eig_descriptor : &tsi_dense_eigvals_descriptor, a,
                    builder->results);
    } else if (tsi_jacobi_is_needed(a, 1, has_vectors)) {
        tsi_jacobi_eigh(a, builder->results);
    } else if (tsi_phases_suit(a)) {
        tsi_phases_eigh(a, has_vectors, builder->results);
    } else {
        in_one_task(has_vectors ? &tsi_dense_eigh_descriptor : &tsi_dense_eigvalsh_descriptor, a,
                    builder->results);
    }
    return builder->results[0];
}

TSI_BUILD(eigh, tess_array *x, bool upper)
{
    return decompose(builder, x, upper ? UPPER : LOWER);
}

TSI_BUILD(eigvalsh, tess_array *x, bool upper)
{
    return decompose(builder, x, upper ? UPPER : LOWER);
}

TSI_BUILD(eig, tess_array *x)
{
    return decompose(builder, x, GENERAL);
}

TSI_BUILD(eigvals, tess_array *x)
{
    return decompose(builder, x, GENERAL);
}
