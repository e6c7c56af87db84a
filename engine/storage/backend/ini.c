// SPDX-License-Identifier: Apache-2.0
//
// Comments are whole lines that begin with '#' or ';'. A line that is indented further than the
// setting before it belongs to that setting, as in "s3 =" followed by "  endpoint_url = ...".
//
// inih cannot read these files. It cuts long values and the names of long sections, and does not
// report an empty section (tests/unit/test_ini.c).

#include "engine/storage/backend/ini.h"

#include <string.h>
#include <strings.h>

#define BLANKS " \t"
#define BYTE_ORDER_MARK "\xEF\xBB\xBF"

struct parser {
    const char *section;
    const char *parent; // the last setting that was not nested, or NULL
    size_t parent_indent;
};

static char *
trim(char *text)
{
    text += strspn(text, BLANKS);
    for (size_t end = strlen(text); end > 0 && strchr(BLANKS, text[end - 1]) != NULL; end--) {
        text[end - 1] = '\0';
    }
    return text;
}

static char *
normalize_section(char *text)
{
    char *end = text;
    for (const char *from = text; *from != '\0'; from++) {
        const bool is_blank = strchr(BLANKS, *from) != NULL;
        if (*from != '"' && *from != '\'' && !(is_blank && end > text && end[-1] == ' ')) {
            *end++ = (char)(is_blank ? ' ' : *from);
        }
    }
    *end = '\0';
    return trim(text);
}

// False if the line is malformed. `entry` keeps a NULL section if the line holds nothing.
static bool
parse_line(struct parser *parser, char *line, struct tsi_ini_entry *entry)
{
    const size_t indent = strspn(line, BLANKS);
    const bool is_nested = parser->parent != NULL && indent > parser->parent_indent;
    line = trim(line);
    if (line[0] == '\0' || line[0] == '#' || line[0] == ';') {
        return true;
    }
    char *bracket = line[0] == '[' && !is_nested ? strchr(line, ']') : NULL;
    if (bracket != NULL) {
        *bracket = '\0';
        *parser = (struct parser){.section = normalize_section(line + 1)};
        *entry = (struct tsi_ini_entry){parser->section, "", "", ""};
        return true;
    }
    char *sign = strpbrk(line, "=:");
    if (sign == NULL || sign == line || parser->section == NULL) {
        return is_nested;
    }
    *sign = '\0';
    *entry = (struct tsi_ini_entry){parser->section, is_nested ? parser->parent : "", trim(line),
                                    trim(sign + 1)};
    if (!is_nested) {
        parser->parent = entry->name;
        parser->parent_indent = indent;
    }
    return true;
}

// Like strsep(). A line ends with LF, CR LF or CR.
static char *
take_line(char **text)
{
    char *line = *text;
    char *end = line + strcspn(line, "\r\n");
    *text = *end == '\0' ? NULL : end + 1 + (end[0] == '\r' && end[1] == '\n');
    *end = '\0';
    return line;
}

tess_status
tsi_ini_parse(struct tsi_ini *ini, char *text, struct tsi_error *error)
{
    struct parser parser = {.section = NULL};
    const size_t mark = strlen(BYTE_ORDER_MARK);
    text += strncmp(text, BYTE_ORDER_MARK, mark) == 0 ? mark : 0;
    for (int number = 1; text != NULL; number++) {
        struct tsi_ini_entry entry = {.section = NULL};
        if (!parse_line(&parser, take_line(&text), &entry)) {
            return tsi_error_set(error, TESS_EFORMAT,
                                 "line %d is neither a [section] nor a setting in one", number);
        }
        if (entry.section != NULL && !tsi_vec_push(&ini->entries, entry)) {
            return tsi_error_set(error, TESS_ENOMEM, "out of memory");
        }
    }
    return TESS_OK;
}

const char *
tsi_ini_find(const struct tsi_ini *ini, const char *section, const char *parent, const char *name)
{
    for (size_t i = ini->entries.count; i > 0; i--) {
        const struct tsi_ini_entry *entry = &ini->entries.items[i - 1];
        if (strcmp(entry->section, section) == 0 && strcasecmp(entry->parent, parent) == 0 &&
            strcasecmp(entry->name, name) == 0) {
            return entry->value;
        }
    }
    return NULL;
}
