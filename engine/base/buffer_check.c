// SPDX-License-Identifier: Apache-2.0
//
// Input memory whose C type differs from the dtype that the program names. This is a warning and no
// error, because programs also keep elements of any dtype in storage such as an array of doubles.

#include <stdatomic.h>

#include "engine/base/log.h"
#include "tessera/buffer.h"

tess_dtype
tess_buffer_check(tess_dtype buffer, tess_dtype dtype)
{
    static atomic_flag warned = ATOMIC_FLAG_INIT;
    if (TESS_BUFFER_FITS(buffer, dtype) == 0 && !atomic_flag_test_and_set(&warned)) {
        tsi_log(TSI_LOG_WARNING, "buffer of another type?",
                "from_memory reads memory of %s as %s, unconverted; cast it to void * if that is "
                "meant",
                tess_dtype_name(buffer), tess_dtype_name(dtype));
    }
    return dtype;
}
