// SPDX-License-Identifier: Apache-2.0
//
// Outputs with strides.

#include "tests/support/api.h"
#include "tests/support/strided_cases.h"

enum { SIDE = 150, PARTICLES = 5000 };

struct particle {
    double x;
    double speed;
    float mass;
};

Test(api_strided, every_dtype_goes_to_its_place_and_nothing_else_changes)
{
    tess_session *s = open_embedded(2);
    cr_assert(strided_all_match(s));
    tess_session_close(s);
}

Test(api_strided, a_stencil_goes_between_the_ghost_cells_that_it_reads)
{
    static int64_t field[SIDE + 2][SIDE + 2];
    static int64_t before[SIDE + 2][SIDE + 2];
    const int64_t strides[] = {sizeof field[0], sizeof field[0][0]};
    for (int i = 0; i < (SIDE + 2) * (SIDE + 2); i++) {
        field[i / (SIDE + 2)][i % (SIDE + 2)] = (int64_t)i * i % 1009;
    }
    memcpy(before, field, sizeof field);
    tess_session *s = open_embedded(2);
    tess_array *x = tess_from_memory(s, field, TESS_I64, TESS_SHAPE(SIDE + 2, SIDE + 2), NULL,
                                     TESS_CHUNKS(40, 70));
    tess_array *above = tess_slice(x, TESS_INDEX(TESS_RANGE(0, -2, 1), TESS_RANGE(1, -1, 1)));
    tess_array *right = tess_slice(x, TESS_INDEX(TESS_RANGE(1, -1, 1), TESS_RANGE(2, SIDE + 2, 1)));

    cr_assert_eq(tess_compute_strided(tess_subtract(above, right), &field[1][1], TESS_I64,
                                      TESS_SHAPE(SIDE, SIDE), strides),
                 TESS_OK, "%s", tess_session_error(s));

    for (int i = 0; i < SIDE + 2; i++) {
        for (int k = 0; k < SIDE + 2; k++) {
            const bool is_ghost = i == 0 || k == 0 || i > SIDE || k > SIDE;
            cr_assert_eq(field[i][k],
                         is_ghost ? before[i][k] : before[i - 1][k] - before[i][k + 1]);
        }
    }
    tess_session_close(s);
}

Test(api_strided, a_prepared_compute_updates_several_members_of_structs)
{
    static struct particle particles[PARTICLES];
    const int64_t stride = sizeof *particles;
    const tess_shape shape = TESS_SHAPE(PARTICLES);
    for (int i = 0; i < PARTICLES; i++) {
        particles[i] = (struct particle){i, 1, 7};
    }
    tess_session *s = open_embedded(2);
    tess_array *x = tess_from_memory(s, &particles->x, TESS_F64, shape, &stride, TESS_CHUNKS(700));
    tess_array *v =
        tess_from_memory(s, &particles->speed, TESS_F64, shape, &stride, TESS_CHUNKS(700));
    tess_array *results[] = {tess_add(x, v), tess_add(v, v)};
    tess_prepared *job = NULL;
    cr_assert_eq(tess_prepare(results, 2, &job), TESS_OK);
    cr_assert_eq(tess_prepared_bind_output_strided(job, 0, &particles->x, TESS_F64, shape, &stride),
                 TESS_OK);
    cr_assert_eq(
        tess_prepared_bind_output_strided(job, 1, &particles->speed, TESS_F64, shape, &stride),
        TESS_OK);

    for (int step = 0; step < 3; step++) {
        cr_assert_eq(tess_prepared_run(job), TESS_OK, "%s", tess_session_error(s));
    }

    for (int i = 0; i < PARTICLES; i++) {
        cr_assert(particles[i].x == i + 7 && particles[i].speed == 8 && particles[i].mass == 7);
    }
    void *straddling = (char *)&particles->x + 4;
    cr_assert_eq(tess_prepared_bind_output_strided(job, 1, straddling, TESS_F64, shape, &stride),
                 TESS_OK);
    cr_assert_eq(tess_prepared_run(job), TESS_EINVAL);
    cr_assert(strstr(tess_session_error(s), "overlap") != NULL);
    tess_session_close(s);
}

Test(api_strided, a_buffer_that_does_not_match_is_refused)
{
    double out[6] = {0};
    const tess_shape shape = TESS_SHAPE(2, 3);
    const int64_t bad_strides[][2] = {{0, 8}, {16, 8}, {24, 4}, {INT64_MAX, 8}, {8, INT64_MIN}};
    tess_session *s = open_embedded(1);
    tess_array *x = tess_ones(s, shape, TESS_CHUNKS(1, 2), TESS_F64);

    cr_assert_eq(tess_compute_strided(x, out, TESS_F64, TESS_SHAPE(3, 2), NULL), TESS_ESHAPE);
    cr_assert(strstr(tess_session_error(s), "got a buffer of shape (3, 2)") != NULL);
    cr_assert_eq(tess_compute_strided(x, (void *)out, TESS_F32, shape, NULL), TESS_EDTYPE);
    cr_assert_eq(tess_compute_strided(x, NULL, TESS_F64, shape, NULL), TESS_EINVAL);
    for (size_t i = 0; i < sizeof bad_strides / sizeof *bad_strides; i++) {
        cr_assert_eq(tess_compute_strided(x, out, TESS_F64, shape, bad_strides[i]), TESS_EINVAL);
    }

    for (int i = 0; i < 6; i++) {
        cr_assert(out[i] == 0);
    }
    tess_session_close(s);
}

Test(api_strided, a_member_of_another_type_is_refused)
{
    struct {
        float mass;
        int id;
    } particles[2] = {{0, 7}, {0, 7}};
    const int64_t strides[] = {sizeof particles[0]};
    tess_session *s = open_embedded(1);
    const tess_shape shape = TESS_SHAPE(2);
    tess_array *x = tess_ones(s, shape, TESS_CHUNKS_NONE, TESS_F64);
    tess_prepared *prepared = NULL;
    cr_assert_eq(tess_prepare(&x, 1, &prepared), TESS_OK);

    const tess_status computed =
        tess_compute_strided(x, &particles[0].mass, TESS_F64, shape, strides);
    const tess_status bound = tess_prepared_bind_output_strided(prepared, 0, &particles[0].mass,
                                                                TESS_F64, shape, strides);

    cr_assert(computed == TESS_EDTYPE && bound == TESS_EDTYPE && particles[0].id == 7);
    tess_session_close(s);
}
