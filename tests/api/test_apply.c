// SPDX-License-Identifier: Apache-2.0
//
// Functions of one's own in all their forms. The oracle is dense memory (moved.h).

#include <stdatomic.h>

#include "tests/support/moved.h"

static atomic_int runs;

// Result r has at each place the element of the last input that is integers[r] further along every
// axis, and zeros where its box has none.
static tess_status
shift(tess_task *task)
{
    const tess_box *in = &task->inputs[task->input_count - 1];
    const size_t bytes = tess_dtype_bytes(in->dtype);
    runs++;
    for (int r = 0; r < task->result_count; r++) {
        const tess_box *out = &task->results[r];
        const int64_t by =
            (size_t)r < task->arguments.integer_count ? task->arguments.integers[r] : 0;
        memset(out->data, 0, (size_t)out->count * bytes);
        for (int64_t k = 0; k < out->count; k++) {
            int64_t from = 0;
            int64_t step = 1;
            int64_t rest = k;
            bool is_there = true;
            for (int a = out->ndim - 1; a >= 0; a--) {
                const int64_t at = out->start[a] + rest % out->size[a] + by - in->start[a];
                is_there = is_there && at >= 0 && at < in->size[a];
                from += at * step;
                step *= in->size[a];
                rest /= out->size[a];
            }
            if (is_there) {
                memcpy((char *)out->data + (size_t)k * bytes,
                       (char *)in->data + (size_t)from * bytes, bytes);
            }
        }
    }
    return TESS_OK;
}

// Every element is the number of its chunk times reals[0], plus what the inputs have elements.
static tess_status
count(tess_task *task)
{
    double value = (double)task->chunk * task->arguments.reals[0];
    for (int i = 0; i < task->input_count; i++) {
        value += (double)task->inputs[i].count;
    }
    for (int64_t k = 0; k < task->results[0].count; k++) {
        ((double *)task->results[0].data)[k] = value;
    }
    return TESS_OK;
}

// (i),(i)->(),(2): the inner product, and the first elements of both.
static tess_status
inner(tess_task *task)
{
    const double *x = task->inputs[0].data;
    const double *y = task->inputs[1].data;
    const int64_t length = task->inputs[0].size[task->inputs[0].ndim - 1];
    double *sums = task->results[0].data;
    int32_t *firsts = task->results[1].data;
    for (int64_t k = 0; k < task->results[0].count; k++, x += length, y += length) {
        sums[k] = 0;
        for (int64_t i = 0; i < length; i++) {
            sums[k] += x[i] * y[i];
        }
        firsts[2 * k] = (int32_t)x[0];
        firsts[2 * k + 1] = (int32_t)y[0];
    }
    return TESS_OK;
}

static tess_status
complain(tess_task *task)
{
    if (task->take(task, 100000) == NULL || task->chunk != 2) {
        return shift(task);
    }
    return task->fail(task, TESS_ESHAPE, "%s %s", (const char *)task->user, task->arguments.bytes);
}

static void
set_up(void)
{
    const tess_function all[] = {{"shift", shift, NULL},
                                 {"count", count, NULL},
                                 {"inner", inner, NULL},
                                 {"complain", complain, "not"}};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        cr_assert_eq(tess_function_register(&all[i]), TESS_OK);
    }
}

struct neighbour {
    int64_t by;
    tess_boundary boundary;
};

static bool
rule_of_shift(const void *how, const tess_shape *from, const int64_t *at, int64_t *read)
{
    const struct neighbour *neighbour = how;
    for (int a = 0; a < from->ndim; a++) {
        const int64_t size = from->size[a];
        int64_t i = at[a] + neighbour->by;
        while (i < 0 || i >= size) {
            if (neighbour->boundary == TESS_BOUNDARY_REFLECT) {
                i = i < 0 ? -1 - i : 2 * size - 1 - i;
            } else if (neighbour->boundary == TESS_BOUNDARY_PERIODIC) {
                i += i < 0 ? size : -size;
            } else if (neighbour->boundary == TESS_BOUNDARY_NEAREST) {
                i = i < 0 ? 0 : size - 1;
            } else {
                return false;
            }
        }
        read[a] = i;
    }
    return true;
}

static void
check_same(const char *what, const struct moved *x)
{
    const tess_apply apply = {.function = "shift"};
    const struct neighbour itself = {0};
    tess_array *const both[] = {tess_rechunk(x->x, TESS_CHUNKS_EACH(9)), x->x};
    tess_array *once = tess_map_blocks(&apply, &x->x, 1);
    moved_expect(what, x, tess_map_blocks(&apply, &once, 1), x->shape, rule_of_shift, &itself);
    moved_expect(what, x, tess_map_elements(&apply, both, 2), x->shape, rule_of_shift, &itself);
    moved_expect(what, x,
                 tess_apply_gufunc(&apply, x->shape.ndim > 0 ? "(n)->(n)" : "()->()", &x->x, 1),
                 x->shape, rule_of_shift, &itself);
}

Test(apply, boxes_have_the_elements_of_their_places, .init = set_up)
{
    moved_for_all(check_same);
}

static void
check_neighbours(const char *what, const struct moved *x)
{
    const int64_t by[] = {-3, 1};
    // Padding on all of very many axes would be too large.
    const int last = x->shape.ndim > 4 ? TESS_BOUNDARY_NONE : TESS_BOUNDARY_CONSTANT;
    for (int boundary = TESS_BOUNDARY_NONE; boundary <= last; boundary++) {
        tess_result results[] = {{.dtype = x->dtype}, {.dtype = x->dtype}};
        const tess_apply apply = {.function = "shift",
                                  .arguments = {.integers = by, .integer_count = 2},
                                  .results = results,
                                  .result_count = 2};
        tess_halo halos[TESS_NDIM_MAX];
        for (int a = 0; a < TESS_NDIM_MAX; a++) {
            halos[a] = (tess_halo){3, 1, (tess_boundary)boundary, 0};
        }
        tess_map_overlap(&apply, &x->x, 1, halos);
        for (int r = 0; r < 2; r++) {
            const struct neighbour neighbour = {by[r], (tess_boundary)boundary};
            moved_expect(what, x, results[r].array, x->shape, rule_of_shift, &neighbour);
        }
    }
}

Test(apply, halos_have_the_neighbours_at_every_boundary, .init = set_up)
{
    moved_for_all(check_neighbours);
}

static tess_array *
numbers(tess_session *s)
{
    static const double data[] = {1, 2, 3, 4, 5, 6};
    return tess_from_memory(s, data, TESS_F64, TESS_SHAPE(2, 3), NULL, TESS_CHUNKS(1, 2));
}

static void
expect_bytes(tess_array *x, const void *want, size_t bytes)
{
    void *have = compute(x);
    cr_assert_eq(tess_array_bytes(x), bytes);
    cr_assert(memcmp(have, want, bytes) == 0);
    free(have);
}

Test(apply, several_results_are_made_by_one_run, .init = set_up)
{
    tess_session *s = open_embedded(2);
    tess_array *x = numbers(s);
    tess_result results[] = {{.dtype = TESS_F64}, {.dtype = TESS_F64}};
    const tess_apply apply = {.function = "shift", .results = results, .result_count = 2};
    tess_array *first = tess_map_blocks(&apply, &x, 1);
    cr_assert_eq(tess_map_blocks(&apply, &x, 1), first);
    expect_bytes(tess_add(first, results[1].array), (double[]){2, 4, 6, 8, 10, 12}, 48);
    cr_assert_eq(runs, 4);
    tess_session_close(s);
}

Test(apply, results_have_the_shapes_that_are_declared, .init = set_up)
{
    tess_session *s = open_embedded(2);
    tess_array *x = numbers(s);
    tess_result result = {TESS_F64, TESS_SHAPE(7), TESS_CHUNKS(2), NULL};
    const tess_apply apply = {.function = "count",
                              .arguments = {.reals = &(double){10}, .real_count = 1},
                              .results = &result,
                              .result_count = 1};
    tess_array *const both[] = {x, tess_rechunk(x, TESS_CHUNKS_NONE)};
    expect_bytes(tess_map_blocks(&apply, both, 2), (double[]){8, 8, 17, 17, 28, 28, 37}, 56);
    expect_bytes(tess_from_function(s, &apply), (double[]){0, 0, 10, 10, 20, 20, 30}, 56);
    tess_session_close(s);
}

Test(apply, core_dimensions_are_whole_and_the_others_broadcast, .init = set_up)
{
    tess_session *s = open_embedded(2);
    tess_array *const both[] = {numbers(s), tess_sum(numbers(s), TESS_AXIS(0))};
    tess_result results[] = {{.dtype = TESS_F64}, {.dtype = TESS_I32}};
    const tess_apply apply = {.function = "inner", .results = results, .result_count = 2};
    expect_bytes(tess_apply_gufunc(&apply, "(i), (i) -> (), (2)", both, 2), (double[]){46, 109},
                 16);
    expect_bytes(results[1].array, (int32_t[]){1, 5, 4, 5}, 16);
    tess_session_close(s);
}

Test(apply, core_dimensions_may_be_on_any_axis, .init = set_up)
{
    tess_session *s = open_embedded(2);
    tess_array *both[] = {numbers(s), tess_transpose(numbers(s), TESS_ORDER(1, 0))};
    tess_result results[] = {{.dtype = TESS_F64}, {.dtype = TESS_I32}};
    const tess_apply apply = {.function = "inner", .results = results, .result_count = 2};
    const char *signature = "(i),(i)->(),(k)";
    tess_order axes[] = {TESS_ORDER(0), TESS_ORDER(-1), {0}, TESS_ORDER(0)};
    tess_gufunc_options options = {sizeof options, axes, 4, .output_sizes = "k=2"};
    EXPECT_ERROR(tess_apply_gufunc_with(&apply, signature, both, 2, &options), TESS_ECHUNKS,
                 "multiple chunks");
    options.allow_rechunk = true;
    expect_bytes(tess_apply_gufunc_with(&apply, signature, both, 2, &options),
                 (double[]){17, 29, 45}, 24);
    expect_bytes(results[1].array, (int32_t[]){1, 2, 3, 1, 2, 3}, 24);

    axes[3] = TESS_ORDER(2);
    EXPECT_ERROR(tess_apply_gufunc_with(&apply, signature, both, 2, &options), TESS_EAXIS, "2");
    options.axes_count = 2;
    EXPECT_ERROR(tess_apply_gufunc_with(&apply, signature, both, 2, &options), TESS_EINVAL,
                 "do not fit");
    options = (tess_gufunc_options){sizeof options, .allow_rechunk = true, .output_sizes = "k=-1"};
    both[1] = both[0];
    EXPECT_ERROR(tess_apply_gufunc_with(&apply, signature, both, 2, &options), TESS_EINVAL, "k=-1");
    options.keepdims = true;
    EXPECT_ERROR(tess_apply_gufunc_with(&apply, signature, both, 2, &options), TESS_EINVAL,
                 "keepdims");
    options.struct_bytes = 0;
    EXPECT_ERROR(tess_apply_gufunc_with(&apply, signature, both, 2, &options), TESS_EINVAL,
                 "struct_bytes");
    EXPECT_ERROR(tess_apply_gufunc(&apply, "(i),(i)->()", both, 2), TESS_EINVAL, "2 results");
    tess_session_close(s);
}

Test(apply, a_layout_has_the_boundaries_of_all_inputs)
{
    tess_session *s = open_embedded(1);
    tess_array *const both[] = {tess_zeros(s, TESS_SHAPE(4, 6), TESS_CHUNKS(2, 3), TESS_F32),
                                tess_zeros(s, TESS_SHAPE(4, 6), TESS_CHUNKS(4, 2), TESS_F32)};
    tess_gufunc_options options = {sizeof options, .axis = &(int){0}, .keepdims = true,
                                   .allow_rechunk = true};
    tess_gufunc_operands all;
    tess_array *first = tess_gufunc_layout(s, "(i),(i)->()", both, 2, &options, &all);
    const tess_chunks common =
        tess_chunks_list(TESS_CHUNKS_NONE, 0, (const int64_t[]){2, 1, 1, 2}, 4);
    cr_assert_eq(first, tess_rechunk(tess_transpose(both[0], TESS_ORDER(1, 0)), common));
    cr_assert_eq(all.count, 3);
    cr_assert_eq(tess_array_chunks_total(all.operand[2].array), 4);
    cr_assert_eq(tess_array_count(all.operand[2].array), 6);
    cr_assert(all.operand[2].core_ndim == 1 && all.operand[2].order.axis[0] == 1);

    options.limit_bytes = 1; // so a chunk keeps its 6 elements at most
    cr_assert_eq(tess_array_chunks_total(tess_gufunc_layout(s, "(i)->()", both, 1, &options, &all)),
                 6);
    cr_assert_eq(tess_array_count(tess_gufunc_layout(s, "->(2,3)", NULL, 0, NULL, &all)), 6);
    EXPECT_ERROR(tess_gufunc_layout(s, "()->()", both, 1, NULL, NULL), TESS_EINVAL, "no operands");
    tess_session_close(s);
}

static void
expect_failure(tess_array *x, tess_status status, const char *text)
{
    double out[6];
    cr_assert_eq(tess_compute(x, out, sizeof out), status);
    const char *message = tess_session_error(tess_array_session(x));
    cr_assert(strstr(message, text) != NULL && strstr(message, "test_apply.c") != NULL, "%s",
              message);
}

Test(apply, failures_of_functions_name_function_and_chunk, .init = set_up)
{
    tess_session *s = open_embedded(2);
    tess_array *x = numbers(s);
    tess_apply apply = {.function = "shift", .arguments = {.bytes = "this!", .byte_count = 4}};
    tess_array *y = tess_map_blocks(&apply, &x, 1);
    apply.function = "absent";
    expect_failure(tess_map_blocks(&apply, &y, 1), TESS_EINVAL, "no function \"absent\"");
    cr_assert_eq(runs, 0);
    apply.function = "complain";
    expect_failure(tess_map_blocks(&apply, &x, 1), TESS_ELIMIT, "complain takes more workspace");
    apply.workspace_bytes = 100000;
    expect_failure(tess_map_blocks(&apply, &x, 1), TESS_ESHAPE, "chunk 2 (1, 0): not this");
    apply.workspace_bytes = (size_t)1 << 50;
    expect_failure(tess_map_blocks(&apply, &x, 1), TESS_EMEMLIMIT, "map_blocks(complain)");
    tess_session_close(s);
}

Test(apply, wrong_declarations_are_refused_at_once, .init = set_up)
{
    tess_session *s = open_embedded(1);
    tess_array *x = numbers(s);
    tess_array *const fine[] = {x, tess_rechunk(x, TESS_CHUNKS(1, 1))};
    tess_array *const turned[] = {x, tess_swapaxes(x, 0, 1)};
    tess_result result = {TESS_F64, TESS_SHAPE(3), TESS_CHUNKS(1), NULL};
    const tess_apply plain = {.function = "shift"};
    const tess_apply shaped = {.function = "shift", .results = &result, .result_count = 1};
    const tess_apply nameless = {.function = "a\nb"};
    const tess_apply listless = {.function = "shift", .arguments.real_count = 1};
    const tess_halo halos[] = {{.before = 1}, {.after = -1}};
    EXPECT_ERROR(tess_map_blocks(NULL, &x, 1), TESS_EINVAL, "must be declared with");
    EXPECT_ERROR(tess_map_blocks(&nameless, &x, 1), TESS_EINVAL, "one line");
    EXPECT_ERROR(tess_map_blocks(&listless, &x, 1), TESS_EINVAL, "arguments is NULL");
    EXPECT_ERROR(tess_map_blocks(&plain, fine, 2), TESS_ECHUNKS, "has 2 chunks on axis 1");
    EXPECT_ERROR(tess_map_blocks(&shaped, &x, 1), TESS_ECHUNKS, "3 chunks, and there are 4 tasks");
    cr_assert_eq(tess_array_status(result.array), TESS_ECHUNKS);
    EXPECT_ERROR(tess_map_elements(&plain, turned, 2), TESS_ESHAPE, "do not broadcast");
    EXPECT_ERROR(tess_from_function(s, &plain), TESS_EDTYPE, "no dtype");
    EXPECT_ERROR(tess_map_overlap(&plain, &x, 1, NULL), TESS_EINVAL, "halos are NULL");
    EXPECT_ERROR(tess_map_overlap(&plain, &x, 1, halos), TESS_EINVAL, "axis 1: a halo");
    EXPECT_ERROR(tess_apply_gufunc(&plain, "(i)->(i", &x, 1), TESS_EINVAL, "not a signature");
    EXPECT_ERROR(tess_apply_gufunc(&plain, "(i)->(j)", &x, 1), TESS_EINVAL, "dimension j");
    EXPECT_ERROR(tess_apply_gufunc(&plain, "(i,i)->()", &x, 1), TESS_ESHAPE, "has size 3");
    EXPECT_ERROR(tess_apply_gufunc(&plain, "(i,j,k)->()", &x, 1), TESS_ESHAPE, "2 axes and 3 core");
    EXPECT_ERROR(tess_apply_gufunc(&plain, "(i),(j)->()", turned, 2), TESS_ESHAPE, "broadcast");
    cr_assert_eq(tess_array_status(tess_map_blocks(&plain, NULL, 0)), TESS_EINVAL);
    tess_session_close(s);
}

Test(apply, a_name_belongs_to_one_function, .init = set_up)
{
    const tess_function wrong[] = {{"shift", count, NULL},
                                   {"", count, NULL},
                                   {"tessera.mine", count, NULL},
                                   {"mine", NULL, NULL}};
    set_up();
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        cr_assert_eq(tess_function_register(&wrong[i]), TESS_EINVAL, "%zu", i);
    }
}
