// SPDX-License-Identifier: Apache-2.0

#include "engine/storage/backend/listing.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/text.h"

#define PAGE(content) "<ListBucketResult>" content "</ListBucketResult>"
#define OBJECT(key) "<Contents><Key>" key "</Key></Contents>"

// The names below "a/", each followed by '|', or the error.
static const char *
names_of(const char *body)
{
    static char result[TSI_ERROR_TEXT_MAX];
    struct tsi_arena arena = {};
    struct tsi_listing page = {.names.arena = &arena};
    struct tsi_error error = {};
    struct tsi_text text = {};
    const struct tsi_span span = {(const unsigned char *)body, strlen(body)};
    const tess_status status = tsi_listing_parse(&page, span, "a/", &error);
    cr_assert(status == TESS_OK || status == TESS_EFORMAT);
    for (size_t i = 0; i < page.names.list.count; i++) {
        tsi_text_add(&text, "%s|", page.names.list.items[i]);
    }
    snprintf(result, sizeof result, "%s", status == TESS_OK ? tsi_text_chars(&text) : error.text);
    tsi_text_fini(&text);
    tsi_vec_fini(&page.names.list);
    tsi_arena_fini(&arena);
    return result;
}

Test(listing, references_and_cdata_are_resolved)
{
    cr_assert_str_eq(names_of(PAGE(OBJECT("a/&lt;&#233;") OBJECT("<![CDATA[a/&]]>"))), "<é|&|");
}

Test(listing, keys_are_unescaped_only_if_the_server_says_that_they_are_escaped)
{
    cr_assert_str_eq(names_of(PAGE(OBJECT("a/x+%2B%01"))), "x+%2B%01|");
    cr_assert_str_eq(names_of(PAGE(OBJECT("a%2Fx+%2B%01") "<EncodingType>url</EncodingType>")),
                     "x +\1|");
}

Test(listing, an_escaped_key_cannot_lead_out_of_the_folder)
{
    cr_assert_str_eq(names_of(PAGE("<EncodingType>url</EncodingType>" OBJECT("a/%2E%2E/b"))), "");
}

Test(listing, entities_are_not_expanded)
{
    cr_assert_str_eq(names_of("<!DOCTYPE a [<!ENTITY b 'a/b'>]>" PAGE(OBJECT("&b;"))),
                     "listing: the server sent invalid XML: it declares a document type");
}

Test(listing, a_bad_page_is_refused_with_the_reason)
{
    char deep[1024] = "<ListBucketResult>";
    for (size_t end = strlen(deep); end + sizeof "<a>" < sizeof deep; end += strlen("<a>")) {
        memcpy(deep + end, "<a>", sizeof "<a>");
    }
    cr_assert_not_null(strstr(names_of(deep), "nested too deeply"));
    cr_assert_not_null(strstr(names_of("<ListBucketResult>" OBJECT("a/b")), "invalid XML"));
    cr_assert_not_null(strstr(names_of(PAGE(OBJECT("b/c"))), "not a page"));
    cr_assert_not_null(strstr(names_of("<ListBucketResults/>"), "not a page"));
}
