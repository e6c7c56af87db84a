// SPDX-License-Identifier: Apache-2.0

#include "engine/storage/backend/ini.h"

#include <criterion/criterion.h>
#include <stdio.h>

Test(ini, lines_may_end_as_on_any_system)
{
    const char *const ends[] = {"\n", "\r\n", "\r"};
    for (int i = 0; i < 3; i++) {
        char text[64];
        struct tsi_ini ini = {0};
        snprintf(text, sizeof text, "[default]%skey = 1%ssecret = 2%s", ends[i], ends[i], ends[i]);
        cr_assert_eq(tsi_ini_parse(&ini, text, NULL), TESS_OK);
        cr_assert_str_eq(tsi_ini_find(&ini, "default", "", "key"), "1");
        cr_assert_str_eq(tsi_ini_find(&ini, "default", "", "secret"), "2");
        tsi_vec_fini(&ini.entries);
    }
}
