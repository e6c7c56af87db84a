// SPDX-License-Identifier: Apache-2.0
//
// File systems that make no files without a name (O_TMPFILE), as some network file systems: so are
// all of them in a program that tests/planted/named_files.c was linked to, while `are_all_named`.

#ifndef TESTS_SUPPORT_NAMED_FILES_H
#define TESTS_SUPPORT_NAMED_FILES_H

extern bool are_all_named;

#endif
