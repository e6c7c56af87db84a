// SPDX-License-Identifier: Apache-2.0
//
// Tensors that are written and read through DLPack's own header.

#include "engine/base/memory.h"
#include "tests/support/api.h"

#if __has_include(<dlpack/dlpack.h>)
#include <dlpack/dlpack.h>

#if !defined(DLPACK_MAJOR_VERSION)
struct DLManagedTensorVersioned {
    struct {
        uint32_t major, minor;
    } version;
    void *manager_ctx;
    void (*deleter)(struct DLManagedTensorVersioned *self);
    uint64_t flags;
    DLTensor dl_tensor;
};
#endif

enum { CODE_BOOL = 6 }; // DLPack 0.6 has no name for it

static int32_t numbers[12] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11};
static int64_t two_by_three[2] = {2, 3};

static void
count_legacy(DLManagedTensor *tensor)
{
    ++*(int *)tensor->manager_ctx;
}

static void
count_versioned(struct DLManagedTensorVersioned *tensor)
{
    ++*(int *)tensor->manager_ctx;
}

static struct DLManagedTensorVersioned
matrix(int *deleted)
{
    *deleted = 0;
    return (struct DLManagedTensorVersioned){
        .version = {1, 99},
        .manager_ctx = deleted,
        .deleter = count_versioned,
        .flags = 1,
        .dl_tensor = {numbers, {kDLCPU, 0}, 2, {kDLInt, 32, 1}, two_by_three, NULL, 0}};
}

static void
expect_elements(tess_array *x, const void *want, size_t bytes)
{
    void *have = compute(x);
    cr_assert(tess_array_bytes(x) == bytes && memcmp(have, want, bytes) == 0);
    free(have);
}

Test(dlpack, every_dtype_goes_in_and_out)
{
    const struct {
        tess_dtype dtype;
        DLDataType type;
    } cases[] = {{TESS_BOOL, {CODE_BOOL, 8, 1}},   {TESS_I8, {kDLInt, 8, 1}},
                 {TESS_I16, {kDLInt, 16, 1}},      {TESS_I32, {kDLInt, 32, 1}},
                 {TESS_I64, {kDLInt, 64, 1}},      {TESS_U8, {kDLUInt, 8, 1}},
                 {TESS_U16, {kDLUInt, 16, 1}},     {TESS_U32, {kDLUInt, 32, 1}},
                 {TESS_U64, {kDLUInt, 64, 1}},     {TESS_F16, {kDLFloat, 16, 1}},
                 {TESS_F32, {kDLFloat, 32, 1}},    {TESS_F64, {kDLFloat, 64, 1}},
                 {TESS_BF16, {kDLBfloat, 16, 1}},  {TESS_C64, {kDLComplex, 64, 1}},
                 {TESS_C128, {kDLComplex, 128, 1}}};
    unsigned char data[97];
    for (size_t i = 0; i < sizeof data; i++) {
        data[i] = i % 7 < 3;
    }
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int deleted = 0;
        DLManagedTensor in = {
            {data, {kDLCPU, 0}, 2, cases[i].type, two_by_three, NULL, 1}, &deleted, count_legacy};
        DLManagedTensor *out = NULL;
        tess_session *session = open_embedded(1);

        tess_array *x = tess_from_dlpack_legacy(session, &in, TESS_CHUNKS(1, 2));
        cr_assert_eq(tess_array_dtype(x), cases[i].dtype);
        cr_assert_eq(tess_to_dlpack_legacy(x, &out), TESS_OK);
        tess_session_close(session);

        const DLTensor *have = &out->dl_tensor;
        cr_assert_eq(deleted, 1);
        cr_assert(have->device.device_type == kDLCPU && have->device.device_id == 0);
        cr_assert(memcmp(&have->dtype, &cases[i].type, sizeof have->dtype) == 0);
        cr_assert(have->ndim == 2 && have->shape[0] == 2 && have->shape[1] == 3);
        cr_assert(have->strides[0] == 3 && have->strides[1] == 1);
        cr_assert(have->byte_offset == 0 && (uintptr_t)have->data % 256 == 0);
        cr_assert(memcmp(have->data, data + 1, 6 * tess_dtype_bytes(cases[i].dtype)) == 0);
        out->deleter(out);
    }
}

Test(dlpack, strides_count_elements_and_the_offset_counts_bytes)
{
    struct {
        int ndim;
        int64_t shape[2];
        int64_t strides[2];
        size_t count;
        int32_t want[6];
    } cases[] = {{2, {2, 3}, {1, 2}, 6, {5, 7, 9, 6, 8, 10}},
                 {2, {2, 3}, {0, -2}, 6, {5, 3, 1, 5, 3, 1}},
                 {2, {1, 2}, {INT64_MAX, 6}, 2, {5, 11}},
                 {2, {0, 3}, {1, INT64_MAX}, 0, {0}},
                 {0, {0}, {0}, 1, {5}}};
    tess_session *session = open_embedded(2);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        DLManagedTensor in = {{cases[i].count > 0 ? numbers : NULL,
                               {kDLCUDAHost, 0},
                               cases[i].ndim,
                               {kDLInt, 32, 1},
                               cases[i].ndim > 0 ? cases[i].shape : NULL,
                               cases[i].strides,
                               20},
                              NULL,
                              NULL};
        struct DLManagedTensorVersioned *out = NULL;

        tess_array *x = tess_from_dlpack_legacy(session, &in, TESS_CHUNKS_EACH(2));
        cr_assert_eq(tess_to_dlpack(x, &out), TESS_OK, "%s", tess_session_error(session));
        tess_array_free(x);

        cr_assert(out->version.major == 1 && out->dl_tensor.ndim == cases[i].ndim);
        cr_assert_eq(out->dl_tensor.data == NULL, cases[i].count == 0);
        expect_elements(tess_from_dlpack(session, out, TESS_CHUNKS_AUTO), cases[i].want,
                        cases[i].count * 4);
    }
    tess_session_close(session);
}

Test(dlpack, the_tensor_is_read_in_place_until_its_last_reader_in_any_session_is_freed)
{
    int deleted = 0;
    int32_t data[6] = {0};
    struct DLManagedTensorVersioned tensor = matrix(&deleted);
    tensor.dl_tensor.data = data;
    tess_session *first = open_embedded(1);
    tess_session *second = open_embedded(1);

    tess_array *x = tess_from_dlpack(first, &tensor, TESS_CHUNKS_AUTO);
    tess_array *copy = tess_array_copy_to(second, tess_negative(x), NULL);
    tess_session_close(first);
    data[1] = 7;

    expect_elements(copy, (int32_t[6]){0, -7}, sizeof data);
    cr_assert_eq(deleted, 0);
    tess_array_free(copy);
    cr_assert_eq(deleted, 1);
    tess_session_close(second);
    cr_assert_eq(deleted, 1);
}

// Also restores the tensor for the next case.
static void
expect_refused(struct DLManagedTensorVersioned *tensor, tess_status status, const char *words)
{
    int *deleted = tensor->manager_ctx;
    tess_session *session = open_embedded(1);
    tess_array *x = tess_from_dlpack(session, tensor, TESS_CHUNKS(1, 1));
    const char *text = tess_array_error(x);
    cr_assert_eq(tess_array_status(x), status, "%s", text);
    cr_assert(strstr(text, "from_dlpack") == text && strstr(text, words) != NULL &&
                  strstr(text, "test_dlpack.c:") != NULL,
              "%s", text);
    cr_assert_eq(*deleted, 1);
    tess_session_close(session);
    cr_assert_eq(*deleted, 1);
    *tensor = matrix(deleted);
}

Test(dlpack, a_refused_tensor_is_deleted_once)
{
    int deleted = 0;
    struct DLManagedTensorVersioned tensor = matrix(&deleted);
    DLTensor *fields = &tensor.dl_tensor;
    tensor.version.major = 2;
    expect_refused(&tensor, TESS_EVERSION, "version 2.99");
    fields->device.device_type = kDLCUDA;
    expect_refused(&tensor, TESS_EINVAL, "copy it to the CPU");
    fields->dtype.lanes = 4;
    expect_refused(&tensor, TESS_EDTYPE, "4 lanes");
    fields->dtype.bits = 12;
    expect_refused(&tensor, TESS_EDTYPE, "12 bits");
    fields->dtype.code = kDLOpaqueHandle;
    expect_refused(&tensor, TESS_EDTYPE, "code 3");
    fields->ndim = 17;
    expect_refused(&tensor, TESS_EINVAL, "17 axes");
    fields->ndim = 1;
    expect_refused(&tensor, TESS_ECHUNKS, "chunks");
    fields->shape = NULL;
    expect_refused(&tensor, TESS_EINVAL, "shape");
    fields->shape = (int64_t[]){0, -1};
    expect_refused(&tensor, TESS_EINVAL, "size -1");
    fields->shape = (int64_t[]){INT64_MAX, 2};
    expect_refused(&tensor, TESS_EOVERFLOW, "64 bits");
    fields->strides = (int64_t[]){INT64_MAX / 2, 1};
    expect_refused(&tensor, TESS_EOVERFLOW, "64 bits");
    fields->data = NULL;
    expect_refused(&tensor, TESS_EINVAL, "data");
    cr_assert_eq(tess_array_status(tess_from_dlpack(NULL, &tensor, TESS_CHUNKS_AUTO)), TESS_EINVAL);
    cr_assert_eq(deleted, 1);
}

Test(dlpack, a_failed_export_returns_no_tensor)
{
    tess_session *session = open_embedded(1);
    struct DLManagedTensorVersioned *out = &(struct DLManagedTensorVersioned){0};
    tess_array *x = tess_ones(session, TESS_SHAPE(3), TESS_CHUNKS_AUTO, TESS_F32);

    cr_assert_eq(tess_to_dlpack(tess_sum(x, TESS_AXIS(1)), &out), TESS_EAXIS);
    cr_assert(out == NULL);
    cr_assert_eq(tess_to_dlpack(NULL, &out), TESS_EINVAL);
    cr_assert_eq(tess_to_dlpack(x, NULL), TESS_EINVAL);
    cr_assert_eq(tess_to_dlpack_legacy(NULL, NULL), TESS_EINVAL);
    tess_session_close(session);
}

Test(dlpack, the_tensor_is_deleted_once_whichever_allocation_fails)
{
    const DLDataType types[] = {{CODE_BOOL, 8, 1}, {kDLFloat, 16, 1}, {kDLComplex, 64, 1}};
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        tess_status status = TESS_ENOMEM;
        for (int successes = 0; status == TESS_ENOMEM; successes++) {
            int deleted = 0;
            struct DLManagedTensorVersioned tensor = matrix(&deleted);
            tensor.dl_tensor.dtype = types[i];
            tess_session *session = open_embedded(1);

            tsi_memory_fail_after(successes);
            status = tess_array_status(tess_from_dlpack(session, &tensor, TESS_CHUNKS_AUTO));
            tsi_memory_fail_after(-1);
            tess_session_close(session);

            cr_assert_eq(deleted, 1);
        }
        cr_assert_eq(status, TESS_OK);
    }
}
#else
Test(dlpack, the_header_of_dlpack_is_installed)
{
    cr_skip_test("dlpack/dlpack.h is missing");
}
#endif
