// SPDX-License-Identifier: Apache-2.0
//
// A copy has only the variables that the engine or a provider of credentials reads, so that stores
// which were opened with the same settings share one.

#include "engine/storage/backend/environment.h"

#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "engine/base/text.h"

static bool
is_copied(const char *variable)
{
    static const char *const starts[] = {"AWS_",
                                         "GOOGLE_",
                                         "GCE_",
                                         "CLOUDSDK_",
                                         "SSL_CERT_",
                                         "HOME=",
                                         "CURL_CA_BUNDLE=",
                                         "REQUESTS_CA_BUNDLE=",
                                         "STORAGE_EMULATOR_HOST="};
    const size_t length = strcspn(variable, "=");
    const size_t end = strlen("_proxy");
    bool is = length > end && strncasecmp(variable + length - end, "_proxy", end) == 0;
    for (size_t i = 0; i < sizeof starts / sizeof starts[0]; i++) {
        is |= strncmp(variable, starts[i], strlen(starts[i])) == 0;
    }
    return is && strchr(variable, '\n') == NULL;
}

static tsi_environment
of_process(void)
{
    static const char *const none[] = {NULL};
    return environ != NULL ? (tsi_environment)environ : none;
}

static size_t
count_variables(tsi_environment environment)
{
    size_t count = 0;
    while (environment[count] != NULL) {
        count++;
    }
    return count;
}

const char *
tsi_environment_copy(struct tsi_arena *arena)
{
    struct tsi_text text = {0};
    tsi_text_add(&text, "\n");
    for (tsi_environment variable = of_process(); *variable != NULL; variable++) {
        if (is_copied(*variable)) {
            tsi_text_add(&text, "%s\n", *variable);
        }
    }
    const char *copy = text.failed ? NULL : tsi_arena_strdup(arena, tsi_text_chars(&text));
    tsi_text_fini(&text);
    return copy;
}

tsi_environment
tsi_environment_parse(struct tsi_arena *arena, const char *text)
{
    if (text == NULL) {
        return of_process();
    }
    size_t count = 1;
    for (const char *at = text; *at != '\0'; at++) {
        count += *at == '\n';
    }
    char *lines = tsi_arena_strdup(arena, text);
    const char **variables = tsi_arena_alloc(arena, (count + 1) * sizeof *variables);
    if (lines == NULL || variables == NULL) {
        return NULL;
    }
    char *rest = NULL;
    for (size_t i = 0; (variables[i] = strtok_r(i == 0 ? lines : NULL, "\n", &rest)) != NULL;) {
        i++;
    }
    return variables;
}

tsi_environment
tsi_environment_for_child(struct tsi_arena *arena, tsi_environment environment)
{
    const tsi_environment sources[] = {environment, of_process()};
    const size_t room = count_variables(sources[0]) + count_variables(sources[1]) + 1;
    const char **variables = tsi_arena_alloc(arena, room * sizeof *variables);
    size_t count = 0;
    for (int i = 0; i < 2 && variables != NULL; i++) {
        for (tsi_environment variable = sources[i]; *variable != NULL; variable++) {
            if (is_copied(*variable) == (i == 0)) {
                variables[count++] = *variable;
            }
        }
        variables[count] = NULL;
    }
    return variables;
}

bool
tsi_environment_forbids_proxies(const char *text)
{
    static const char wanted[] = "no_proxy=*";
    while (text != NULL && *text != '\0') {
        const size_t length = strcspn(text, "\n");
        if (length == strlen(wanted) && memcmp(text, wanted, length) == 0) {
            return true;
        }
        text += length + (text[length] == '\n');
    }
    return false;
}

const char *
tsi_environment_get(tsi_environment environment, const char *name)
{
    const size_t length = strlen(name);
    for (tsi_environment variable = environment; *variable != NULL; variable++) {
        if (strncmp(*variable, name, length) == 0 && (*variable)[length] == '=') {
            return *variable + length + 1;
        }
    }
    return NULL;
}

static const char *
first_of(tsi_environment environment, const char *const *names)
{
    for (; *names != NULL; names++) {
        const char *value = tsi_environment_get(environment, *names);
        if (value != NULL && value[0] != '\0') {
            return value;
        }
    }
    return "";
}

// HTTP_PROXY is left out, because a web server sets it from a header of its clients.
const char *
tsi_environment_proxy(tsi_environment environment, const char *url)
{
    static const char *const plain[] = {"http_proxy", "all_proxy", "ALL_PROXY", NULL};
    static const char *const secure[] = {"https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY",
                                         NULL};
    return first_of(environment,
                    strncasecmp(url, "https:", strlen("https:")) == 0 ? secure : plain);
}

const char *
tsi_environment_no_proxy(tsi_environment environment)
{
    static const char *const names[] = {"no_proxy", "NO_PROXY", NULL};
    return first_of(environment, names);
}
