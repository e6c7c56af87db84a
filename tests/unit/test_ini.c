// SPDX-License-Identifier: Apache-2.0

#include "engine/storage/backend/ini.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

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

Test(ini, a_value_may_be_as_long_as_a_session_token)
{
    char text[4096] = "[default]\naws_session_token = ";
    struct tsi_ini ini = {};
    memset(text + strlen(text), 'x', 4000);
    cr_assert_eq(tsi_ini_parse(&ini, text, nullptr), TESS_OK);
    cr_assert_eq(strlen(tsi_ini_find(&ini, "default", "", "aws_session_token")), 4000);
    tsi_vec_fini(&ini.entries);
}

// `aws configure sso` proposes such names.
#define ROLE "profile AWSAdministratorAccess-production-123456789"

Test(ini, long_sections_that_differ_at_the_end_stay_apart)
{
    char text[] = "[" ROLE "012]\nregion = a\n[" ROLE "345]\nregion = b\n";
    struct tsi_ini ini = {};
    cr_assert_eq(tsi_ini_parse(&ini, text, nullptr), TESS_OK);
    cr_assert_str_eq(tsi_ini_find(&ini, ROLE "012", "", "region"), "a");
    cr_assert_str_eq(tsi_ini_find(&ini, ROLE "345", "", "region"), "b");
    tsi_vec_fini(&ini.entries);
}

Test(ini, an_empty_section_exists_and_a_nested_setting_has_its_parent)
{
    char text[] = "[profile a]\n[profile b]\ns3 =\n  endpoint_url = http://x\n";
    struct tsi_ini ini = {};
    cr_assert_eq(tsi_ini_parse(&ini, text, nullptr), TESS_OK);
    cr_assert_not_null(tsi_ini_find(&ini, "profile a", "", ""));
    cr_assert_str_eq(tsi_ini_find(&ini, "profile b", "s3", "endpoint_url"), "http://x");
    cr_assert_eq(tsi_ini_find(&ini, "profile b", "", "endpoint_url"), NULL);
    tsi_vec_fini(&ini.entries);
}
