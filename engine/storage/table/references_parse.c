// SPDX-License-Identifier: Apache-2.0
//
// A tree of ten million references would take several gigabytes, so the two outer levels of the
// document are scanned here. Strings with escapes, and the documents of Zarr, are left to jansson.
//
// A first pass finds the version and the templates, which may come after the references.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/storage/base64.h"
#include "engine/storage/table/references.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define ENCODED "base64:"

struct parser {
    const char *start;
    const char *at;
    const char *refs; // where the references of version 1 are
    bool has_version;
    json_t *templates;
    struct tsi_text key;
    struct tsi_text value;
    struct tsi_text expanded;
    struct tsi_references *references;
    struct tsi_error *error;
};

static void
clear(struct tsi_text *text)
{
    text->count = 0;
    if (text->chars != NULL) {
        text->chars[0] = '\0';
    }
}

static size_t
line_of(const struct parser *parser, const char *place)
{
    size_t line = 1;
    for (const char *at = parser->start; at < place; at++) {
        line += *at == '\n';
    }
    return line;
}

// The byte is named too, because most files have only one line.
static tess_status
expected(const struct parser *parser, const char *what)
{
    return tsi_error_set(parser->error, TESS_EFORMAT, "%s is expected at byte %td, in line %zu",
                         what, parser->at - parser->start, line_of(parser, parser->at));
}

// Returns the next character that is not white space.
static char
peek(struct parser *parser)
{
    while (*parser->at == ' ' || *parser->at == '\n' || *parser->at == '\r' ||
           *parser->at == '\t') {
        parser->at++;
    }
    return *parser->at;
}

static bool
take(struct parser *parser, char character)
{
    const bool is_next = peek(parser) == character;
    parser->at += is_next;
    return is_next;
}

static tess_status
skip_string(struct parser *parser)
{
    if (!take(parser, '"')) {
        return expected(parser, "a string");
    }
    parser->at += strcspn(parser->at, "\"\\");
    while (parser->at[0] == '\\' && parser->at[1] != '\0') {
        parser->at += 2 + strcspn(parser->at + 2, "\"\\");
    }
    return take(parser, '"') ? TESS_OK : expected(parser, "the end of a string");
}

// Only finds the end of the value. Whoever uses it checks it.
static tess_status
skip_value(struct parser *parser, struct tsi_span *value)
{
    tess_status status = TESS_OK;
    (void)peek(parser);
    const char *start = parser->at;
    for (size_t depth = 0; status == TESS_OK;) {
        const char next = *parser->at;
        const bool closes = next == '}' || next == ']';
        if (depth == 0 && (closes || next == ',')) {
            break;
        }
        if (next == '"' || next == '\0') {
            status = next == '"' ? skip_string(parser) : expected(parser, "more text");
        } else {
            depth = depth + (next == '{' || next == '[') - closes;
            parser->at++;
        }
    }
    *value = (struct tsi_span){(const unsigned char *)start, (size_t)(parser->at - start)};
    return status;
}

// Some writers escape every slash. Returns false if there are other escapes.
static bool
append_plain(struct tsi_text *out, const char *text, const char *end)
{
    for (const char *escape; (escape = memchr(text, '\\', (size_t)(end - text))) != NULL;
         text = escape + 1) {
        if (escape[1] != '/') {
            return false;
        }
        tsi_text_append(out, text, (size_t)(escape - text));
    }
    tsi_text_append(out, text, (size_t)(end - text));
    return true;
}

static tess_status
read_string(struct parser *parser, struct tsi_text *out)
{
    (void)peek(parser);
    const char *start = parser->at;
    tess_status status = skip_string(parser);
    clear(out);
    if (status == TESS_OK && !append_plain(out, start + 1, parser->at - 1)) {
        json_t *string =
            json_loadb(start, (size_t)(parser->at - start), JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
        clear(out);
        if (string != NULL) {
            tsi_text_append(out, json_string_value(string), json_string_length(string));
        } else {
            parser->at = start;
            status = expected(parser, "a valid string");
        }
        json_decref(string);
    }
    return out->failed ? tsi_entry_no_memory(parser->error) : status;
}

static tess_status
read_name(struct parser *parser, struct tsi_text *out)
{
    const tess_status status = read_string(parser, out);
    return status == TESS_OK && strlen(tsi_text_chars(out)) != out->count
               ? expected(parser, "a name without zeros")
               : status;
}

static tess_status
read_count(struct parser *parser, int64_t *count)
{
    char *end = NULL;
    const bool is_digit = take(parser, ',') && peek(parser) >= '0' && *parser->at <= '9';
    *count = strtoll(parser->at, &end, 10);
    if (!is_digit) {
        return expected(parser, "an integer that is not negative");
    }
    parser->at = end;
    return TESS_OK;
}

// Replaces each {{name}} in the location that was read last.
static tess_status
expand_templates(struct parser *parser)
{
    const char *text = tsi_text_chars(&parser->value);
    struct tsi_text *out = &parser->expanded;
    clear(out);
    for (const char *open; json_object_size(parser->templates) > 0 && out->count < TSI_PATH_MAX &&
                           (open = strstr(text, "{{")) != NULL;) {
        char name[TSI_PATH_MAX];
        const char *close = open + strcspn(open, "}");
        snprintf(name, sizeof name, "%.*s", (int)(close - open - 2), open + 2);
        const char *part = json_string_value(json_object_get(parser->templates, name));
        if (part == NULL || strncmp(close, "}}", 2) != 0 || strstr(part, "{{") != NULL) {
            return tsi_error_unsupported(parser->error, TESS_EFORMAT,
                                         "the template in '%s' is not the name of a plain text",
                                         tsi_text_chars(&parser->value));
        }
        tsi_text_append(out, text, (size_t)(open - text));
        tsi_text_append(out, part, strlen(part));
        text = close + 2;
    }
    tsi_text_append(out, text, strlen(text));
    return out->failed ? tsi_entry_no_memory(parser->error) : TESS_OK;
}

// Reads the rest of [location] or [location, offset, length].
static tess_status
add_range(struct parser *parser, int64_t key)
{
    struct tsi_chunk_table *table = &parser->references->table;
    uint32_t file = 0;
    int64_t offset = 0;
    int64_t bytes = -1;
    tess_status status = read_name(parser, &parser->value);
    status = status == TESS_OK ? expand_templates(parser) : status;
    const char *location = tsi_text_chars(&parser->expanded);
    status = status == TESS_OK ? tsi_chunk_table_add_name(table, location, &file, parser->error)
                               : status;
    if (status == TESS_OK && !take(parser, ']')) {
        status = read_count(parser, &offset);
        status = status == TESS_OK ? read_count(parser, &bytes) : status;
        status = status != TESS_OK || take(parser, ']') ? status : expected(parser, "']'");
        if (status != TESS_OK) {
            tsi_error_prefix(parser->error, "the range of %s", location);
        }
    }
    return status == TESS_OK
               ? tsi_chunk_table_add_range(table, key, file, offset, bytes, parser->error)
               : status;
}

static tess_status
read_content(struct parser *parser, struct tsi_span *content)
{
    const tess_status status = read_string(parser, &parser->value);
    const char *text = tsi_text_chars(&parser->value);
    *content = (struct tsi_span){(const unsigned char *)text, parser->value.count};
    const size_t skipped = strlen(ENCODED);
    if (status != TESS_OK || strncmp(text, ENCODED, skipped) != 0) {
        return status;
    }
    return tsi_base64_decode(text + skipped, content->bytes - skipped,
                             (unsigned char *)parser->value.chars, &content->bytes)
               ? TESS_OK
               : tsi_error_set(parser->error, TESS_EFORMAT, "it is not valid base64");
}

static tess_status
add_reference(struct parser *parser)
{
    struct tsi_references *references = parser->references;
    const int64_t key = (int64_t)references->keys.count;
    tsi_text_append(&references->keys, tsi_text_chars(&parser->key), parser->key.count + 1);
    if (references->keys.failed) {
        return tsi_entry_no_memory(parser->error);
    }
    if (take(parser, '[')) {
        return add_range(parser, key);
    }
    struct tsi_span content;
    const tess_status status =
        peek(parser) == '{' ? skip_value(parser, &content) : read_content(parser, &content);
    return status == TESS_OK
               ? tsi_chunk_table_add_inline(&references->table, key, content, parser->error)
               : status;
}

static tess_status
note_field(struct parser *parser)
{
    const char *key = tsi_text_chars(&parser->key);
    struct tsi_span value;
    const tess_status status = skip_value(parser, &value);
    struct parser inside = {.at = (const char *)value.data};
    if (status != TESS_OK) {
        return status;
    }
    if (strcmp(key, "refs") == 0) {
        parser->refs = inside.at;
    } else if (strcmp(key, "templates") == 0 && parser->templates == NULL) {
        char name[64];
        snprintf(name, sizeof name, "the object that begins in line %zu",
                 line_of(parser, inside.at));
        return tsi_json_parse(value, name, &parser->templates, parser->error);
    } else if (strcmp(key, "gen") == 0 && !(take(&inside, '[') && take(&inside, ']'))) {
        return tsi_error_unsupported(parser->error, TESS_EFORMAT,
                                     "generated references are not supported");
    } else if (strcmp(key, "version") == 0) {
        parser->has_version = true;
        if (!take(&inside, '1') || !(take(&inside, ',') || take(&inside, '}'))) {
            return tsi_error_unsupported(parser->error, TESS_EFORMAT, "only 1 is supported");
        }
    }
    return TESS_OK;
}

// `read_value` finds the key of its member in the parser.
static tess_status
read_object(struct parser *parser, tess_status (*read_value)(struct parser *parser))
{
    if (!take(parser, '{')) {
        return expected(parser, "'{'");
    }
    tess_status status = TESS_OK;
    for (bool is_first = true; status == TESS_OK && !take(parser, '}'); is_first = false) {
        status = is_first || take(parser, ',') ? read_name(parser, &parser->key)
                                               : expected(parser, "',' or '}'");
        if (status != TESS_OK) {
            return status;
        }
        status = take(parser, ':') ? read_value(parser) : expected(parser, "':'");
    }
    if (status != TESS_OK) {
        tsi_error_prefix(parser->error, "%.200s", tsi_text_chars(&parser->key));
    }
    return status;
}

tess_status
tsi_references_parse(struct tsi_span text, struct tsi_references *references,
                     struct tsi_error *error)
{
    const char *start = (const char *)text.data;
    const size_t mark_bytes = strlen(BYTE_ORDER_MARK);
    const char *root = start + (strncmp(start, BYTE_ORDER_MARK, mark_bytes) == 0 ? mark_bytes : 0);
    struct parser parser = {.start = start, .at = root, .references = references, .error = error};
    tess_status status = read_object(&parser, note_field);
    if (status == TESS_OK && (peek(&parser) != '\0' || parser.at != start + text.bytes)) {
        status = expected(&parser, "the end of the file");
    }
    parser.at = parser.has_version ? parser.refs : root;
    if (status == TESS_OK && parser.at != NULL) {
        status = read_object(&parser, add_reference);
    }
    json_decref(parser.templates);
    tsi_text_fini(&parser.key);
    tsi_text_fini(&parser.value);
    tsi_text_fini(&parser.expanded);
    return status;
}
