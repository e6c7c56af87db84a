// SPDX-License-Identifier: Apache-2.0
//
// Reads the XML of object stores with expat, which is loaded when a server first sends some.

#ifndef TSI_STORAGE_BACKEND_XML_H
#define TSI_STORAGE_BACKEND_XML_H

#include "engine/storage/codec/codec.h"

// `path` names an element and its ancestors, as in "/Error/Code". `text` is NULL at the start of
// the element, and at its end the text since the last tag. Both are valid only during the call.
// A status other than TESS_OK stops the parser, which returns it.
typedef tess_status tsi_xml_visit(void *context, const char *path, const char *text);

// Visits the elements up to the end or the first mistake. Fails with TESS_EFORMAT if the document
// is malformed, incomplete or declares a document type, with TESS_ENOMEM, and as
// tsi_library_load().
tess_status tsi_xml_parse(struct tsi_span document, tsi_xml_visit *visit, void *context,
                          struct tsi_error *error);

#endif
