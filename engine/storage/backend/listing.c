// SPDX-License-Identifier: Apache-2.0
//
// This reads the subset of XML that object stores write: elements, text and character references.
// Document types and CDATA sections are refused, so a page cannot mean something else than what is
// read here. The page is copied once, and its texts are unescaped in that copy.

#include "engine/storage/backend/listing.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"

#define DEPTH_MAX 16
#define BLANKS " \t\r\n"

struct parser {
    struct tsi_listing *page;
    const char *prefix;
    const char *open[DEPTH_MAX]; // the names of the elements
    int depth;
    struct tsi_object_facts facts; // of the object that is being read
    bool is_truncated;
    bool is_complete;
    bool lacks_memory;
};

// Returns the end of what it wrote, or NULL if `code` is no character.
static char *
put_utf8(char *out, unsigned long code)
{
    static const unsigned char leads[] = {0x00, 0xC0, 0xE0, 0xF0};
    if (code == 0 || code > 0x10FFFF) {
        return NULL;
    }
    const int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
    *out++ = (char)(leads[more] | code >> 6 * more);
    for (int i = more - 1; i >= 0; i--) {
        *out++ = (char)(0x80 | (code >> 6 * i & 0x3F));
    }
    return out;
}

// The character of a reference such as "amp" or "#x26", or 0.
static unsigned long
character_of(const char *name)
{
    static const char *const names[] = {"amp", "lt", "gt", "quot", "apos"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(name, names[i]) == 0) {
            return (unsigned char)"&<>\"'"[i];
        }
    }
    if (name[0] != '#') {
        return 0;
    }
    const bool is_hex = name[1] == 'x';
    const char *digits = name + (is_hex ? 2 : 1);
    const size_t count = strspn(digits, is_hex ? "0123456789abcdefABCDEF" : "0123456789");
    return digits[count] == '\0' ? strtoul(digits, NULL, is_hex ? 16 : 10) : 0;
}

// No reference is shorter than its character.
bool
tsi_listing_unescape(char *text)
{
    char *out = text;
    while (out != NULL && *text != '\0') {
        if (*text != '&') {
            *out++ = *text++;
            continue;
        }
        text++;
        const char *name = strsep(&text, ";");
        out = text != NULL ? put_utf8(out, character_of(name)) : NULL;
    }
    if (out != NULL) {
        *out = '\0';
    }
    return out != NULL;
}

static bool
add_name(struct parser *parser, const char *key)
{
    const size_t skipped = strlen(parser->prefix);
    if (strncmp(key, parser->prefix, skipped) != 0) {
        return false;
    }
    const char *name = key + skipped;
    if (name[0] != '\0' && name[0] != '/' && !tsi_url_has_dots(name)) {
        parser->lacks_memory = !tsi_vec_push(&parser->page->names.list, name);
        parser->facts.key = strcmp(parser->open[1], "Contents") == 0 ? name : NULL;
    }
    return !parser->lacks_memory;
}

// Whether the open elements below the root are these; `inner` may be NULL.
static bool
is_in(const struct parser *parser, const char *outer, const char *inner)
{
    return parser->depth == (inner != NULL ? 3 : 2) && strcmp(parser->open[1], outer) == 0 &&
           (inner == NULL || strcmp(parser->open[2], inner) == 0);
}

// A time such as "2024-05-17T09:30:00.250Z", or 0 if the text is none.
static int64_t
time_of(const char *text)
{
    struct tm fields = {0};
    const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &fields);
    if (rest == NULL || fields.tm_year < 70 || fields.tm_year > 300) {
        return 0;
    }
    int64_t unit_ns = (int64_t)TSI_SECOND;
    int64_t time_ns = (int64_t)timegm(&fields) * unit_ns;
    for (rest += *rest == '.'; *rest >= '0' && *rest <= '9'; rest++) {
        unit_ns /= 10;
        time_ns += (*rest - '0') * unit_ns;
    }
    return time_ns;
}

// The version follows the ETag, which stays the same if an object is written again unchanged.
static void
note_fact(struct parser *parser, const char *text)
{
    const struct tsi_surveyor surveyor = parser->page->surveyor;
    struct tsi_object_facts *facts = &parser->facts;
    if (is_in(parser, "Contents", "Size")) {
        facts->bytes = strtoull(text, NULL, 10);
    } else if (is_in(parser, "Contents", "LastModified")) {
        facts->modified_ns = time_of(text);
    } else if (is_in(parser, "Contents", "ETag")) {
        facts->version = tsi_checksum(text, strlen(text));
    } else if (is_in(parser, "Contents", NULL)) {
        facts->version = facts->version != 0 ? facts->version : (uint64_t)facts->modified_ns;
        if (facts->key != NULL && surveyor.visit != NULL) {
            surveyor.visit(surveyor.context, facts);
        }
        *facts = (struct tsi_object_facts){0};
    }
}

static bool
close_element(struct parser *parser, const char *name, char *text)
{
    bool is_good = parser->depth > 0 && strcmp(parser->open[parser->depth - 1], name) == 0;
    if (is_in(parser, "Contents", "Key") || is_in(parser, "CommonPrefixes", "Prefix")) {
        is_good = is_good && tsi_listing_unescape(text) && add_name(parser, text);
    } else if (is_in(parser, "NextContinuationToken", NULL)) {
        is_good = is_good && tsi_listing_unescape(text);
        parser->page->token = text[0] != '\0' ? text : NULL;
    } else if (is_in(parser, "IsTruncated", NULL)) {
        parser->is_truncated = strcmp(text, "false") != 0;
    } else {
        note_fact(parser, text);
    }
    parser->is_complete = --parser->depth == 0;
    return is_good;
}

// `tag` is what is between '<' and '>', and `text` what came before it.
static bool
take_tag(struct parser *parser, char *tag, char *text)
{
    const bool is_empty = tag[0] != '\0' && tag[strlen(tag) - 1] == '/';
    tag[strcspn(tag, BLANKS)] = '\0';
    if (tag[0] == '/') {
        return close_element(parser, tag + 1, text);
    }
    if (tag[0] == '!' || parser->depth == DEPTH_MAX) {
        return false;
    }
    if (tag[0] == '?' || is_empty) {
        return true;
    }
    parser->open[parser->depth++] = tag;
    return parser->depth > 1 || strcmp(tag, "ListBucketResult") == 0;
}

tess_status
tsi_listing_parse(struct tsi_listing *page, struct tsi_span body, const char *prefix,
                  struct tsi_error *error)
{
    struct parser parser = {.page = page, .prefix = prefix};
    char *rest = tsi_arena_alloc(page->names.arena, body.bytes + 1);
    parser.lacks_memory = rest == NULL;
    if (rest != NULL && body.bytes > 0) {
        memcpy(rest, body.data, body.bytes);
    }
    bool is_good = rest != NULL;
    while (is_good && !parser.is_complete) {
        char *text = strsep(&rest, "<");
        char *tag = strsep(&rest, ">");
        is_good = rest != NULL && take_tag(&parser, tag, text);
    }
    page->token = is_good && parser.is_truncated ? page->token : NULL;
    if (parser.lacks_memory) {
        return tsi_error_set(error, TESS_ENOMEM, "no memory for a listing");
    }
    return is_good && (!parser.is_truncated || page->token != NULL)
               ? TESS_OK
               : tsi_error_set(error, TESS_EFORMAT,
                               "listing: the response is not a page of ListObjectsV2");
}
