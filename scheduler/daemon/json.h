// SPDX-License-Identifier: Apache-2.0
//
// JSON written straight into a text. A tree of values first would cost the scheduler's one thread
// several times as much for each look at a large cluster.
//
// `key` is a plain word, or NULL in a list and at the top. Commas come by themselves.

#ifndef TSI_SCHEDULER_JSON_H
#define TSI_SCHEDULER_JSON_H

#include "engine/base/text.h"

// `bracket` is '{' or '[', and what closes it.
void tsi_json_open(struct tsi_text *out, const char *key, char bracket);
void tsi_json_close(struct tsi_text *out, char bracket);

// Numbers beyond those of int64, which stand for "no limit" and "not known", are null.
void tsi_json_number(struct tsi_text *out, const char *key, uint64_t value);
void tsi_json_bool(struct tsi_text *out, const char *key, bool value);
void tsi_json_seconds(struct tsi_text *out, const char *key, uint64_t ns);

// NULL is null.
void tsi_json_string(struct tsi_text *out, const char *key, const char *text);
// The same, but line breaks are kept and tabs become spaces.
void tsi_json_lines(struct tsi_text *out, const char *key, const char *text);

// `text` in quotes, as JSON and Prometheus both read it. Control characters and bytes that are no
// UTF-8 become U+FFFD, so that a name does nothing to a terminal either.
void tsi_json_quote(struct tsi_text *out, const char *text);

#endif
