// SPDX-License-Identifier: Apache-2.0
//
// Lists of JSON objects as tables of text.

#ifndef TSI_CLI_TABLE_H
#define TSI_CLI_TABLE_H

#include <jansson.h>

#include "engine/base/text.h"

enum { TSI_TABLE_COLUMNS_MAX = 12 };

struct tsi_column {
    const char *title; // NULL: the end of the columns
    void (*write)(const json_t *row, const char *key, struct tsi_text *out);
    const char *key;
    bool is_number; // and stands at the right
};

// An empty line, the titles and the first `rows_max` rows; nothing if there are no rows.
void tsi_table_write(const struct tsi_column *columns, const json_t *rows, size_t rows_max,
                     struct tsi_text *out);

// Cells of one field each. A number that is not known is "-".
void tsi_cell_text(const json_t *row, const char *key, struct tsi_text *out);
void tsi_cell_count(const json_t *row, const char *key, struct tsi_text *out);
void tsi_cell_bytes(const json_t *row, const char *key, struct tsi_text *out);
void tsi_cell_seconds(const json_t *row, const char *key, struct tsi_text *out);

#endif
