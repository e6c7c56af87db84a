// SPDX-License-Identifier: Apache-2.0

#include "engine/base/boot.h"

#include <stdio.h>
#include <string.h>

bool
tsi_boot_read_id(char out[TSI_BOOT_ID_MAX])
{
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (file == NULL) {
        return false;
    }
    const bool is_read = fgets(out, TSI_BOOT_ID_MAX, file) != NULL;
    fclose(file);
    out[is_read ? strcspn(out, "\n") : 0] = '\0';
    return is_read;
}
