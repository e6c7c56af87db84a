// SPDX-License-Identifier: Apache-2.0
//
// libcurl, which is loaded when a server is first asked, and the connections that are kept.

#ifndef TSI_STORAGE_BACKEND_CURL_H
#define TSI_STORAGE_BACKEND_CURL_H

// The checks of types are macros with the names of functions.
#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>

#include "engine/base/arena.h"
#include "engine/storage/library.h"

#define TSI_CURL_SYMBOLS(ROW)                                                                      \
    ROW(curl_global_init)                                                                          \
    ROW(curl_easy_init)                                                                            \
    ROW(curl_easy_cleanup)                                                                         \
    ROW(curl_easy_setopt)                                                                          \
    ROW(curl_easy_getinfo)                                                                         \
    ROW(curl_easy_header)                                                                          \
    ROW(curl_easy_escape)                                                                          \
    ROW(curl_easy_unescape)                                                                        \
    ROW(curl_easy_strerror)                                                                        \
    ROW(curl_getdate)                                                                              \
    ROW(curl_free)                                                                                 \
    ROW(curl_url)                                                                                  \
    ROW(curl_url_set)                                                                              \
    ROW(curl_url_get)                                                                              \
    ROW(curl_url_cleanup)                                                                          \
    ROW(curl_multi_init)                                                                           \
    ROW(curl_multi_cleanup)                                                                        \
    ROW(curl_multi_setopt)                                                                         \
    ROW(curl_multi_add_handle)                                                                     \
    ROW(curl_multi_remove_handle)                                                                  \
    ROW(curl_multi_perform)                                                                        \
    ROW(curl_multi_wakeup)                                                                         \
    ROW(curl_multi_poll)                                                                           \
    ROW(curl_multi_info_read)

extern struct tsi_curl {
    TSI_CURL_SYMBOLS(TSI_LIBRARY_FIELD)
} tsi_curl;

// Comes before all else. Fails as tsi_library_load().
tess_status tsi_curl_load(struct tsi_error *error);

// Connections for one thread at a time.
struct tsi_curl_pool {
    CURLM *multi;
    pid_t owner;
    int running_count;
    int connection_count; // that it keeps, at most
};

// NULL when memory is out.
struct tsi_curl_pool *tsi_curl_take(void);
void tsi_curl_give(struct tsi_curl_pool *pool);

// Whether the pool has less than its share of the process's connections. It may always have one.
bool tsi_curl_has_room(const struct tsi_curl_pool *pool);

// Counts one more request of the pool, which ends with tsi_curl_release().
void tsi_curl_admit(struct tsi_curl_pool *pool);
void tsi_curl_release(struct tsi_curl_pool *pool);

// Adds a line to a list of headers that lives in `arena`. Returns false if memory runs out.
bool tsi_curl_add_header(struct tsi_arena *arena, struct curl_slist **headers, const char *name,
                         const char *value);

#endif
