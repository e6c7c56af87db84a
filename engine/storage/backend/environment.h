// SPDX-License-Identifier: Apache-2.0
//
// The environment variables that decide where requests go and who signs them. A store keeps a copy
// from the time when it was opened, as a text with one line "NAME=value" for each variable.

#ifndef TSI_STORAGE_BACKEND_ENVIRONMENT_H
#define TSI_STORAGE_BACKEND_ENVIRONMENT_H

#include "engine/base/arena.h"

// Variables in the form of `environ`. The functions below that take an arena return NULL when
// memory is out.
typedef const char *const *tsi_environment;

// Returns the text for the variables that this process has now. It is never empty.
const char *tsi_environment_copy(struct tsi_arena *arena);

// Returns the variables of `text`, or those of this process if it is NULL.
tsi_environment tsi_environment_parse(struct tsi_arena *arena, const char *text);

// Returns the variables for a child process: those of `environment` that a copy would have, and the
// others of this process.
tsi_environment tsi_environment_for_child(struct tsi_arena *arena, tsi_environment environment);

// Whether `text`, which may be NULL, has the line no_proxy=*.
bool tsi_environment_forbids_proxies(const char *text);

// Like getenv(). The first of several variables with one name counts.
const char *tsi_environment_get(tsi_environment environment, const char *name);

// Returns the proxy for `url` and the hosts that bypass it, by the rules of libcurl. Both are "" if
// there are none.
const char *tsi_environment_proxy(tsi_environment environment, const char *url);
const char *tsi_environment_no_proxy(tsi_environment environment);

#endif
