// SPDX-License-Identifier: Apache-2.0
//
// Only a document type can define entities, so refusing it rules out their expansion.

#include "engine/storage/backend/xml.h"

#include <expat.h>
#include <limits.h>
#include <string.h>

#include "engine/base/text.h"
#include "engine/storage/library.h"

#define SYMBOLS(ROW)                                                                               \
    ROW(XML_ParserCreate)                                                                          \
    ROW(XML_ParserFree)                                                                            \
    ROW(XML_SetUserData)                                                                           \
    ROW(XML_SetElementHandler)                                                                     \
    ROW(XML_SetCharacterDataHandler)                                                               \
    ROW(XML_SetStartDoctypeDeclHandler)                                                            \
    ROW(XML_Parse)                                                                                 \
    ROW(XML_StopParser)                                                                            \
    ROW(XML_GetErrorCode)                                                                          \
    ROW(XML_ErrorString)
TSI_LIBRARY(expat, "libexpat.so.1", SYMBOLS);

struct reader {
    XML_Parser parser;
    tsi_xml_visit *visit;
    void *context;
    char path[256];
    struct tsi_text text;
    tess_status status; // expat may still call a handler after it was stopped
    struct tsi_error *error;
};

static tess_status
no_memory(struct tsi_error *error)
{
    return tsi_error_set(error, TESS_ENOMEM, "no memory for the server's XML");
}

static tess_status
invalid(struct tsi_error *error, const char *reason)
{
    return tsi_error_set(error, TESS_EFORMAT, "the server sent invalid XML: %s", reason);
}

static void
finish_tag(struct reader *reader, tess_status status)
{
    tsi_text_fini(&reader->text);
    reader->status = status;
    if (status != TESS_OK) {
        expat.XML_StopParser(reader->parser, XML_FALSE);
    }
}

static void
start_element(void *user, const char *name, const char **)
{
    struct reader *reader = user;
    if (reader->status != TESS_OK) {
        return;
    }
    const size_t length = strlen(reader->path);
    if (length + strlen(name) + sizeof "/" > sizeof reader->path) {
        finish_tag(reader, invalid(reader->error, "its elements are nested too deeply"));
        return;
    }
    reader->path[length] = '/';
    memcpy(reader->path + length + 1, name, strlen(name) + 1);
    finish_tag(reader, reader->visit(reader->context, reader->path, nullptr));
}

static void
end_element(void *user, const char *)
{
    struct reader *reader = user;
    if (reader->status != TESS_OK) {
        return;
    }
    const char *text = tsi_text_chars(&reader->text);
    finish_tag(reader, reader->text.failed ? no_memory(reader->error)
                                           : reader->visit(reader->context, reader->path, text));
    *strrchr(reader->path, '/') = '\0';
}

static void
add_text(void *user, const char *text, int length)
{
    struct reader *reader = user;
    tsi_text_append(&reader->text, text, (size_t)length);
}

static void
refuse_type(void *user, const char *, const char *, const char *, int)
{
    struct reader *reader = user;
    finish_tag(reader, invalid(reader->error, "it declares a document type"));
}

tess_status
tsi_xml_parse(struct tsi_span document, tsi_xml_visit *visit, void *context,
              struct tsi_error *error)
{
    const tess_status status = document.bytes <= INT_MAX ? tsi_library_load(&expat_library, error)
                                                         : invalid(error, "it is too long");
    if (status != TESS_OK) {
        return status;
    }
    XML_Parser parser = expat.XML_ParserCreate(nullptr);
    if (parser == nullptr) {
        return no_memory(error);
    }
    struct reader reader = {.parser = parser, .visit = visit, .context = context, .error = error};
    expat.XML_SetUserData(parser, &reader);
    expat.XML_SetElementHandler(parser, start_element, end_element);
    expat.XML_SetCharacterDataHandler(parser, add_text);
    expat.XML_SetStartDoctypeDeclHandler(parser, refuse_type);
    expat.XML_Parse(parser, (const char *)document.data, (int)document.bytes, XML_TRUE);
    const enum XML_Error code = expat.XML_GetErrorCode(parser);
    expat.XML_ParserFree(parser);
    tsi_text_fini(&reader.text);
    if (reader.status != TESS_OK || code == XML_ERROR_NONE) {
        return reader.status;
    }
    return code == XML_ERROR_NO_MEMORY ? no_memory(error)
                                       : invalid(error, expat.XML_ErrorString(code));
}
