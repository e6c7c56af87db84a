// SPDX-License-Identifier: Apache-2.0
//
// An empty variable counts as unset. An invalid one is an error, because a job that ignored its
// limit could exhaust the machine.

#include "engine/runtime/variables.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/cache.h"
#include "engine/base/machine.h"
#include "engine/base/text.h"

// Leaves `*bytes` unchanged if the variable is unset.
static tess_status
read_size(const char *name, uint64_t *bytes, struct tsi_error *error)
{
    const char *text = getenv(name);
    if (text == NULL || *text == '\0' ||
        tsi_text_parse_bytes(text, tsi_machine_memory_bytes(), bytes)) {
        return TESS_OK;
    }
    return tsi_error_set(error, TESS_EINVAL, "session: %s must be a size such as 4GB, not '%s'",
                         name, text);
}

static tess_status
read_remote_data(int64_t *choice, struct tsi_error *error)
{
    const char *text = getenv("TESSERA_REMOTE_DATA");
    if (text == NULL || *text == '\0' || strcmp(text, "auto") == 0) {
        *choice = TESS_REMOTE_AUTO;
    } else if (strcmp(text, "spill") == 0) {
        *choice = TESS_REMOTE_SPILL;
    } else if (strcmp(text, "reread") == 0) {
        *choice = TESS_REMOTE_REREAD;
    } else {
        return tsi_error_set(error, TESS_EINVAL,
                             "session: TESSERA_REMOTE_DATA must be auto, spill or reread, not '%s'",
                             text);
    }
    return TESS_OK;
}

tess_status
tsi_variables_apply(struct tess_session_options *options, bool is_embedded, struct tsi_error *error)
{
    if (options->remote_data < 0 || options->remote_data > TESS_REMOTE_REREAD) {
        return tsi_error_set(error, TESS_EINVAL, "session: the option remote_data is invalid");
    }
    if (options->retries < 0 || options->retries > TESS_RETRIES_MAX) {
        return tsi_error_set(error, TESS_EINVAL,
                             "session: the option retries must be from 0 to %d, not %lld",
                             TESS_RETRIES_MAX, (long long)options->retries);
    }
    tess_status status =
        options->remote_data == 0 ? read_remote_data(&options->remote_data, error) : TESS_OK;
    if (status == TESS_OK && is_embedded && options->memory_limit_bytes == 0) {
        status = read_size("TESSERA_MEMORY_LIMIT", &options->memory_limit_bytes, error);
    }
    status = status == TESS_OK ? read_size(TSI_CACHE_VARIABLE, &(uint64_t){0}, error) : status;
    if (status == TESS_OK && options->spill_limit_bytes == 0) {
        uint64_t bytes = UINT64_MAX;
        status = read_size("TESSERA_SPILL_LIMIT", &bytes, error);
        if (bytes <= INT64_MAX) {
            options->spill_limit_bytes = bytes == 0 ? -1 : (int64_t)bytes;
        }
    }
    return status;
}
