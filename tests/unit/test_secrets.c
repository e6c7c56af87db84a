// SPDX-License-Identifier: Apache-2.0
//
// The filter of secrets.

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/error.h"
#include "engine/base/secrets.h"

Test(secrets, are_hidden_and_stay_so)
{
    static const char *const cases[][2] = {
        {"url='https://h/a.zarr?sig=abcd&se=1/c/0'", "url='https://h/a.zarr?***'"},
        {"https://h/a?X-Amz-Signature=abcd: not found", "https://h/a?***: not found"},
        {"(see ftp://me:p@ss-word@h/a?key=abcd)", "(see ftp://me:***@h/a?***)"},
        {"zip://a::https://abcdef@h/a.zip", "zip://a::https://***@h/a.zip"},
        {"http://h?a=bcde and http://u:p@h", "http://h?*** and http://u:*@h"},
        {"f(password='a b c', n='1')", "f(password='***', n='1')"},
        {"{'key': 1, 'secret': \"abcdef\"}", "{'key': 1, 'secret': \"***\"}"},
        {"('Authorization': 'Bearer abc", "('Authorization': '***"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char text[128];
        snprintf(text, sizeof text, "%s", cases[i][0]);
        tsi_secrets_hide(text);
        cr_assert_str_eq(text, cases[i][1]);
        cr_assert_eq(tsi_secrets_find(text, strlen(text)).count, 0);
    }
}

Test(secrets, ordinary_text_has_none)
{
    static const char *const cases[] = {
        "",
        "s3://bucket/day_????.nc, or why? a=b",
        "abfs://container@account/a tcp://[::1]:8786",
        "https://h/data.nc?sst[0:1:9]",
        "signature='(i)->()', token='sum', a wrong password: 'try again'",
        "http://",
        "secret=",
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(tsi_secrets_find(cases[i], strlen(cases[i])).count, 0, "%s", cases[i]);
    }
}

Test(secrets, are_found_in_a_pickle)
{
    static const char item[] = "}\x94\x8c\x06secret\x94\x8c\x03xyz\x94s.";
    static const char other[] = "}\x94\x8c\x06region\x94\x8c\x03xyz\x94s.";
    cr_assert_gt(tsi_secrets_find(item, sizeof item).count, 0);
    cr_assert_eq(tsi_secrets_find(other, sizeof other).count, 0);
}

Test(secrets, do_not_reach_an_error)
{
    struct tsi_error error;
    (void)tsi_error_set(&error, TESS_EIO, "led to %s", "https://b/?sig=abcd");
    tsi_error_prefix(&error, "%s", "https://me:abcd@a/");
    cr_assert_str_eq(error.text, "https://me:***@a/: led to https://b/?***");
}
