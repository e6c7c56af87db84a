// SPDX-License-Identifier: Apache-2.0
//
// The reference date in the units of times, in the spellings that xarray reads through pandas and
// cftime.

#ifndef TSI_OPS_TIME_DATE_TEXT_H
#define TSI_OPS_TIME_DATE_TEXT_H

#include "tessera/calendar.h"

struct tsi_date_text {
    tess_date date;     // need not exist
    int offset_minutes; // of its time zone
    bool is_ambiguous;  // it has ignored words, or pandas or cftime may read it differently
};

// Returns false if the text is not understood.
bool tsi_date_text_parse(const char *text, struct tsi_date_text *parsed);

#endif
