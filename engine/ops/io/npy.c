// SPDX-License-Identifier: Apache-2.0
//
// Arrays from NPY files.

#include <errno.h>
#include <string.h>

#include "engine/base/limits.h"
#include "engine/base/origin.h"
#include "engine/graph/dtypes/cast.h"
#include "engine/ops/builder.h"
#include "engine/storage/backend/file_record.h"

TSI_BUILD(load_npy, const char *path, tess_chunks chunks)
{
    char resolved[TSI_PATH_MAX]; // absolute, since workers run in other directories
    struct tsi_error error;
    struct tess_array draft = {
        .kind = TSI_NODE_FILE, .epoch = builder->session->epoch, .file = {.path = resolved}};
    if (path == NULL) {
        return tsi_builder_fail(builder, NULL, TESS_EINVAL, "the path is NULL");
    }
    if (!tsi_origin_resolve(path, resolved)) {
        return tsi_builder_fail(builder, NULL, errno == ENOMEM ? TESS_ENOMEM : TESS_EIO, "%s: %s",
                                path, strerror(errno));
    }
    if (tsi_file_record_check(resolved, NULL, &error) != TESS_OK ||
        tsi_npy_read_header(resolved, &draft.file.header, &error) != TESS_OK) {
        return tsi_builder_fail(builder, NULL, error.status, "%s", error.text);
    }
    draft.dtype = draft.file.header.dtype;
    return tsi_cast_truth(tsi_array_create(builder, draft.file.header.shape, chunks, draft));
}
