// SPDX-License-Identifier: Apache-2.0
//
// Any boxes and arguments for every function of the library, as a stranger's program may make
// them: it refuses them, or stays inside of them. Each box is memory of its exact size, so that a
// sanitizer sees a step beyond it. A zero means "as the box before", since few others are taken.

#include <string.h>

#include "engine/function/function.h"
#include "tests/fuzz/fuzz.h"

enum { BOXES_MAX = 12, ARGUMENTS_MAX = 12, TAKEN_MAX = 64, WORKSPACE_BYTES = 1 << 20 };

unsigned long fuzz_taken;

static const uint8_t *next;
static size_t left;
static void *taken[TAKEN_MAX];
static int taken_count;

static uint8_t
take_byte(void)
{
    if (left == 0) {
        return 0;
    }
    left--;
    return *next++;
}

// Small as a rule, and now and then at an end of its type.
static int64_t
take_integer(void)
{
    static const int64_t odd[] = {
        -1, -2, 1000, INT32_MAX, INT64_C(1) << 32, INT64_C(1) << 61, INT64_MAX, INT64_MIN};
    const uint8_t byte = take_byte();
    return byte < 128 ? byte % 4 : byte < 248 ? byte % 40 : odd[byte - 248];
}

static void
fill(tess_box *box)
{
    const size_t bytes = tess_dtype_bytes(box->dtype);
    unsigned char *data = box->data;
    for (int64_t i = 0; i < box->count; i++) {
        const int64_t whole = take_integer();
        const double wide = whole == INT64_MIN ? __builtin_nan("") : (double)whole;
        const int64_t truth = whole & 1;
        const double pair[2] = {wide, 1};
        const float narrow[2] = {(float)wide, 1};
        const bool is_wide = box->dtype == TESS_F64 || box->dtype == TESS_C128;
        const bool is_narrow = box->dtype == TESS_F32 || box->dtype == TESS_C64;
        const void *value = is_wide                   ? (const void *)pair
                            : is_narrow               ? (const void *)narrow
                            : box->dtype == TESS_BOOL ? &truth
                                                      : &whole;
        memcpy(data + (size_t)i * bytes, value, bytes);
    }
}

static void
take_box(const tess_box *before, tess_box *box)
{
    static const tess_dtype dtypes[16] = {
        TESS_NONE, TESS_BOOL, TESS_I8,  TESS_I16, TESS_I32, TESS_I64,  TESS_U8,  TESS_U16,
        TESS_U32,  TESS_U64,  TESS_F32, TESS_F64, TESS_C64, TESS_C128, TESS_F16, TESS_I64};
    const uint8_t kind = take_byte();
    *box = *before;
    box->dtype = kind % 16 == 0 ? before->dtype : dtypes[kind % 16];
    box->ndim = kind < 128 ? before->ndim : kind / 16 % 5;
    box->count = 1;
    for (int a = 0; a < box->ndim; a++) {
        const uint8_t byte = take_byte();
        if (byte >= 128) {
            box->size[a] = byte % (a < 2 ? 8 : 4);
            box->start[a] = byte < 224 ? 0 : take_integer() % (INT64_C(1) << 58);
            box->shape[a] = box->size[a] + (byte < 192 ? 0 : llabs(take_integer() % 1001));
        }
        box->count *= box->size[a];
    }
    box->data = malloc((size_t)box->count * tess_dtype_bytes(box->dtype) + (box->count == 0));
    require(box->data != NULL, "out of memory");
}

static void *
take(tess_task *, size_t bytes)
{
    void *memory = NULL;
    if (bytes > WORKSPACE_BYTES || taken_count == TAKEN_MAX ||
        posix_memalign(&memory, 64, bytes) != 0) {
        return NULL;
    }
    return taken[taken_count++] = memory;
}

static tess_status
fail(tess_task *, tess_status status, const char *, ...)
{
    return status;
}

static int asked; // whether the task is cancelled, which it is after a while

static bool
is_cancelled(const tess_task *)
{
    return ++asked > 1000;
}

// No function may touch any file.
static void
run_all(const tess_task *task)
{
    static const char *const nowhere[1];
    struct tsi_error error;
    bool is_taken = false;
    for (size_t i = 0; tsi_descriptors[i] != NULL; i++) {
        struct tsi_function_task own = {.task = *task, .error = &error, .allowed = nowhere};
        asked = 0;
        is_taken = tsi_function_run(tsi_descriptors[i]->name, &own) == TESS_OK || is_taken;
        while (taken_count > 0) {
            free(taken[--taken_count]);
        }
    }
    fuzz_taken += is_taken;
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    tess_box boxes[1 + BOXES_MAX] = {
        {.dtype = TESS_F64, .ndim = 2, .size = {2, 2, 2, 2}, .shape = {2, 2, 2, 2}}};
    tess_task task = {
        .inputs = boxes + 1, .take = take, .fail = fail, .is_cancelled = is_cancelled};
    double reals[ARGUMENTS_MAX];
    next = bytes;
    left = byte_count;
    task.input_count = take_byte() % 7;
    task.result_count = 1 + take_byte() % 5;
    task.results = task.inputs + task.input_count;
    task.ndim = take_byte() % 5;
    task.chunk = task.place[0] = take_byte() % 3;
    const size_t count = take_byte() % (ARGUMENTS_MAX + 1);
    int64_t *integers = malloc(count * sizeof *integers + 1);
    require(integers != NULL, "out of memory");
    task.arguments = (tess_arguments){integers, count, reals, ARGUMENTS_MAX, "", 0};
    for (size_t i = 0; i < ARGUMENTS_MAX; i++) {
        const int64_t number = take_integer();
        reals[ARGUMENTS_MAX - 1 - i] = (double)number / 2;
        if (i < count) {
            integers[i] = number;
        }
    }
    int64_t made = 0;
    for (int i = 1; i <= task.input_count + task.result_count; i++) {
        take_box(&boxes[i - 1], &boxes[i]);
        made += i > task.input_count ? boxes[i].count : 0;
    }
    for (int i = 1; i <= task.input_count; i++) {
        fill(&boxes[i]);
    }
    if (made > 0) {
        run_all(&task);
    }
    for (int i = 1; i <= BOXES_MAX; i++) {
        free(boxes[i].data);
    }
    free(integers);
    return 0;
}
