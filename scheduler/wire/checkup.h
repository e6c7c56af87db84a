// SPDX-License-Identifier: Apache-2.0
//
// The files by which tessera-bench checks a directory (TSI_ASK_CHECK_DIRECTORY). In each round, all
// files that exist hold the same text, which is longer than that of the round before.

#ifndef TSI_WIRE_CHECKUP_H
#define TSI_WIRE_CHECKUP_H

#define TSI_CHECKUP_REWRITTEN "tessera-check-rewritten" // in place, for the second round
#define TSI_CHECKUP_REPLACED "tessera-check-replaced"   // by a rename, for the second round
#define TSI_CHECKUP_CREATED "tessera-check-created"     // does not exist in the first round
#define TSI_CHECKUP_REPLY "tessera-check-reply-%u"      // by the worker with this number

// The answer of a worker that sees the changes only when it opens the files.
#define TSI_CHECKUP_CACHED "cached"

enum { TSI_CHECKUP_TEXT_MAX = 64 };

#endif
