// SPDX-License-Identifier: Apache-2.0
//
// A parser of INI files as the AWS command line reads them.

#ifndef TSI_STORAGE_BACKEND_INI_H
#define TSI_STORAGE_BACKEND_INI_H

#include "engine/base/error.h"
#include "engine/base/vec.h"

// The heading of a section is an entry too, with an empty name.
struct tsi_ini_entry {
    const char *section; // without quotes, and with single spaces between its words
    const char *parent;  // the name under which this one is indented, or ""
    const char *name;
    const char *value;
};

// All zero is an empty file. Free it with tsi_vec_fini(&ini->entries).
struct tsi_ini {
    TSI_VEC(struct tsi_ini_entry) entries;
};

// Parses `text` in place; the entries point into it. Fails with TESS_ENOMEM, or with TESS_EFORMAT
// and the number of the line, whose content may be secret.
tess_status tsi_ini_parse(struct tsi_ini *ini, char *text, struct tsi_error *error);

// The last value of `name`, in any letter case, or NULL. An empty name finds the section itself.
const char *tsi_ini_find(const struct tsi_ini *ini, const char *section, const char *parent,
                         const char *name);

#endif
