// SPDX-License-Identifier: Apache-2.0
//
// A parser of one page of S3's ListObjectsV2.

#ifndef TSI_STORAGE_BACKEND_LISTING_H
#define TSI_STORAGE_BACKEND_LISTING_H

#include "engine/storage/backend/backend.h"

// Set the arena of `names`, which also gets the token, and zero the rest.
struct tsi_listing {
    struct tsi_names names;       // keys and common prefixes, without the prefix that was asked for
    const char *token;            // of the next page; NULL on the last one
    struct tsi_surveyor surveyor; // may be set too, and is then called for each object
};

// Names that could not be requested, such as those with "..", are left out. Fails as
// tsi_xml_parse(), and with TESS_EFORMAT unless `body` is a whole page of keys that begin with
// `prefix`.
tess_status tsi_listing_parse(struct tsi_listing *page, struct tsi_span body, const char *prefix,
                              struct tsi_error *error);

#endif
