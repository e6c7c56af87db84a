// SPDX-License-Identifier: Apache-2.0
//
// XML cannot hold every key, so a request asks for keys that are escaped as in a query. A server
// that obeys may say so only after the keys, which are therefore collected before they are used.

#include "engine/storage/backend/listing.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/storage/backend/xml.h"

#define ROOT "/ListBucketResult"

// An object or a common prefix.
struct item {
    char *key;
    bool is_object;
    struct tsi_object_facts facts;
};

struct parser {
    struct tsi_listing *page;
    TSI_VEC(struct item) items;
    struct item item; // that is being read
    bool is_escaped;
    bool is_truncated;
    struct tsi_error *error;
};

static tess_status
no_memory(const struct parser *parser)
{
    return tsi_error_set(parser->error, TESS_ENOMEM, "no memory for a listing");
}

static tess_status
no_page(const struct parser *parser)
{
    return tsi_error_set(parser->error, TESS_EFORMAT,
                         "the response is not a page of ListObjectsV2");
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

static tess_status
note_element(void *context, const char *path, const char *text)
{
    struct parser *parser = context;
    struct item *item = &parser->item;
    if (strncmp(path, ROOT, strlen(ROOT)) != 0 || strcspn(path + 1, "/") != strlen(ROOT) - 1) {
        return no_page(parser);
    }
    if (text == nullptr) {
        return TESS_OK;
    }
    path += strlen(ROOT);
    bool has_memory = true;
    if (strcmp(path, "/Contents/Key") == 0 || strcmp(path, "/CommonPrefixes/Prefix") == 0) {
        item->key = tsi_arena_strdup(parser->page->names.arena, text);
        has_memory = item->key != nullptr;
    } else if (strcmp(path, "/Contents/Size") == 0) {
        item->facts.bytes = strtoull(text, nullptr, 10);
    } else if (strcmp(path, "/Contents/LastModified") == 0) {
        item->facts.modified_ns = time_of(text);
    } else if (strcmp(path, "/Contents/ETag") == 0) {
        item->facts.version = tsi_checksum(text, strlen(text));
    } else if (strcmp(path, "/NextContinuationToken") == 0 && text[0] != '\0') {
        parser->page->token = tsi_arena_strdup(parser->page->names.arena, text);
        has_memory = parser->page->token != nullptr;
    } else if (strcmp(path, "/IsTruncated") == 0) {
        parser->is_truncated = strcmp(text, "false") != 0;
    } else if (strcmp(path, "/EncodingType") == 0) {
        parser->is_escaped = strcmp(text, "url") == 0;
    }
    item->is_object = strcmp(path, "/Contents") == 0;
    // Some servers put all common prefixes into one element.
    if (has_memory && (item->is_object || strcmp(path, "/CommonPrefixes/Prefix") == 0)) {
        has_memory = item->key == nullptr || tsi_vec_push(&parser->items, *item);
        *item = (struct item){};
    }
    return has_memory ? TESS_OK : no_memory(parser);
}

static tess_status
unescape_key(const struct parser *parser, char *key)
{
    for (char *plus = key; (plus = strchr(plus, '+')) != nullptr;) {
        *plus = ' ';
    }
    return tsi_url_unescape(key, parser->error);
}

static tess_status
add_item(const struct parser *parser, const struct item *item, const char *prefix)
{
    if (strncmp(item->key, prefix, strlen(prefix)) != 0) {
        return no_page(parser);
    }
    const char *name = item->key + strlen(prefix);
    if (name[0] == '\0' || name[0] == '/' || tsi_url_has_dots(name)) {
        return TESS_OK;
    }
    const struct tsi_surveyor surveyor = parser->page->surveyor;
    if (item->is_object && surveyor.visit != nullptr) {
        // The version follows the ETag, which stays the same if an object is written again
        // unchanged.
        struct tsi_object_facts facts = item->facts;
        facts.key = name;
        facts.version = facts.version != 0 ? facts.version : (uint64_t)facts.modified_ns;
        surveyor.visit(surveyor.context, &facts);
    }
    return tsi_vec_push(&parser->page->names.list, name) ? TESS_OK : no_memory(parser);
}

tess_status
tsi_listing_parse(struct tsi_listing *page, struct tsi_span body, const char *prefix,
                  struct tsi_error *error)
{
    struct parser parser = {.page = page, .error = error};
    tess_status status = tsi_xml_parse(body, note_element, &parser, error);
    if (status == TESS_OK && parser.is_truncated && page->token == nullptr) {
        status = no_page(&parser);
    }
    for (size_t i = 0; i < parser.items.count && status == TESS_OK; i++) {
        const struct item *item = &parser.items.items[i];
        status = parser.is_escaped ? unescape_key(&parser, item->key) : TESS_OK;
        status = status == TESS_OK ? add_item(&parser, item, prefix) : status;
    }
    tsi_vec_fini(&parser.items);
    page->token = status == TESS_OK && parser.is_truncated ? page->token : nullptr;
    if (status != TESS_OK) {
        tsi_error_prefix(error, "listing");
    }
    return status;
}
