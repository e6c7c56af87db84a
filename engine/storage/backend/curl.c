// SPDX-License-Identifier: Apache-2.0
//
// A child process must not speak on the connections of its parent, and to close them would be that.
// It leaves them alone, and makes its own.
//
// Many tasks may wait for servers at once, so the pools in use share a budget of connections, and
// those that are not in use keep at most as many again.

#include "engine/storage/backend/curl.h"

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include "engine/base/memory.h"
#include "engine/storage/backend/window.h"

#define CONNECTIONS_MAX TSI_WINDOW_MAX
#define CONNECTIONS_OF_POOL_MAX 64
// So that a redirection to another host does not close the connection to the first.
#define SPARE_FOR_OTHER_HOSTS 1
// The budget is at most this fraction of the limit on descriptors.
#define DESCRIPTORS_PART 5

struct tsi_curl tsi_curl;
static struct tsi_library_spares pools;
static int budget;
static atomic_int pools_in_use;
static atomic_int running_count;
static atomic_int spare_connections;

static void
forget_other_threads(void)
{
    pools_in_use = 0;
    running_count = 0;
}

static void
start_library(void)
{
    struct rlimit limit;
    const bool is_low = getrlimit(RLIMIT_NOFILE, &limit) == 0 &&
                        limit.rlim_cur / DESCRIPTORS_PART < CONNECTIONS_MAX;
    budget = is_low ? (int)(limit.rlim_cur / DESCRIPTORS_PART) : CONNECTIONS_MAX;
    pthread_atfork(NULL, NULL, forget_other_threads);
    tsi_curl.curl_global_init(CURL_GLOBAL_DEFAULT);
}

tess_status
tsi_curl_load(struct tsi_error *error)
{
    static struct tsi_library library = {"libcurl.so.4\0",
                                         TSI_CURL_SYMBOLS(TSI_LIBRARY_NAME),
                                         &tsi_curl,
                                         start_library,
                                         false,
                                         NULL};
    return tsi_library_load(&library, error);
}

struct tsi_curl_pool *
tsi_curl_take(void)
{
    struct tsi_curl_pool *pool = tsi_library_take(&pools);
    pool = pool != NULL ? pool : tsi_calloc(1, sizeof *pool);
    if (pool == NULL) {
        return NULL;
    }
    spare_connections -= pool->connection_count;
    if (pool->owner != getpid()) {
        *pool = (struct tsi_curl_pool){.multi = tsi_curl.curl_multi_init(), .owner = getpid()};
    }
    if (pool->multi == NULL) {
        tsi_free(pool);
        return NULL;
    }
    pools_in_use++;
    return pool;
}

void
tsi_curl_give(struct tsi_curl_pool *pool)
{
    const int count = pool->connection_count;
    pools_in_use--;
    if (atomic_fetch_add(&spare_connections, count) + count > budget ||
        !tsi_library_give(&pools, pool)) {
        spare_connections -= count;
        tsi_curl.curl_multi_cleanup(pool->multi);
        tsi_free(pool);
    }
}

bool
tsi_curl_has_room(const struct tsi_curl_pool *pool)
{
    const int count = pool->running_count + 1;
    return count == 1 || (count <= CONNECTIONS_OF_POOL_MAX && count * pools_in_use <= budget &&
                          running_count < budget);
}

void
tsi_curl_admit(struct tsi_curl_pool *pool)
{
    const int count = ++pool->running_count;
    running_count++;
    if (count > pool->connection_count) {
        pool->connection_count = count;
        tsi_curl.curl_multi_setopt(pool->multi, CURLMOPT_MAXCONNECTS,
                                   (long)count + SPARE_FOR_OTHER_HOSTS);
    }
}

void
tsi_curl_release(struct tsi_curl_pool *pool)
{
    running_count--;
    pool->running_count--;
}

bool
tsi_curl_add_header(struct tsi_arena *arena, struct curl_slist **headers, const char *name,
                    const char *value)
{
    const struct curl_slist line = {tsi_arena_printf(arena, "%s: %s", name, value), *headers};
    *headers = tsi_arena_copy(arena, &line, sizeof line);
    return line.data != NULL && *headers != NULL;
}
