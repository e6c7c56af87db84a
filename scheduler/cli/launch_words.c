// SPDX-License-Identifier: Apache-2.0
//
// The command line of `tessera launch`. Flags that are not its own go to the daemon that has them.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/file_name.h"
#include "engine/base/machine.h"
#include "engine/net/connection.h"
#include "scheduler/cli/launch.h"

// Flags of the scheduler; every other one is the workers'.
static const struct {
    const char *name;
    bool is_shared; // the workers get it too
} scheduler_flags[] = {
    {"--log-level", true},
    {"--log-format", true},
    {"--insecure", true},
#define TSI_FLAG(id, name, has_arg, is_shared) {"--" name, is_shared},
#include "engine/net/scheduler_flags.def"
#undef TSI_FLAG
};

static bool
refuse(const char *text)
{
    fprintf(stderr, "tessera launch: %s\n", text);
    return false;
}

static bool
is_flag(const char *word, const char *flag)
{
    return strcspn(word, "=") == strlen(flag) && strncmp(word, flag, strlen(flag)) == 0;
}

static bool
is_count_flag(const char *word)
{
    return strcmp(word, "-n") == 0 || strcmp(word, "-np") == 0;
}

static void
add(struct tsi_launch_words *words, char *word)
{
    words->items[words->count++] = word;
}

void
tsi_launch_add_default(struct tsi_launch_words *words, char *word)
{
    memmove(words->items + 2, words->items + 1, (size_t)(words->count++ - 1) * sizeof word);
    words->items[1] = word;
}

// Takes the flag at `words`, with its value; how many words that is.
static int
take_flag(struct tsi_launch *launch, char **words, bool *has_worker_flags)
{
    const char *equals = strchr(words[0], '=');
    const bool has_value = words[1] != NULL && strncmp(words[1], "--", 2) != 0;
    const int count = equals == NULL && has_value && !is_count_flag(words[1]) ? 2 : 1;
    bool is_of_both = false;
    bool is_of_scheduler = false;
    if (strcmp(words[0], "--all-ranks") == 0 || strcmp(words[0], "--attach") == 0) {
        launch->is_for_all_ranks = true;
        launch->is_attached = launch->is_attached || strcmp(words[0], "--attach") == 0;
        return 1;
    }
    if (strcmp(words[0], "--numa") == 0) {
        launch->node_count = tsi_numa_nodes("", tsi_machine_processors(), launch->nodes);
        return 1;
    }
    if (is_flag(words[0], "--scheduler-file") && (equals != NULL || count == 2)) {
        char expanded[TSI_PATH_MAX];
        snprintf(launch->stem, sizeof launch->stem, "%s",
                 tsi_file_name_expand(equals != NULL ? equals + 1 : words[1], expanded));
        launch->is_file_given = true;
        return count;
    }
    for (size_t i = 0; i < sizeof scheduler_flags / sizeof *scheduler_flags; i++) {
        if (is_flag(words[0], scheduler_flags[i].name)) {
            is_of_both = scheduler_flags[i].is_shared;
            is_of_scheduler = !is_of_both;
        }
    }
    *has_worker_flags = *has_worker_flags || (!is_of_both && !is_of_scheduler);
    for (int i = 0; i < count; i++) {
        if (is_of_both || is_of_scheduler) {
            add(&launch->scheduler_words, words[i]);
        }
        if (!is_of_scheduler) {
            add(&launch->worker_words, words[i]);
        }
    }
    return count;
}

static bool
take_count(struct tsi_launch *launch, const char *text)
{
    char *end = NULL;
    launch->size = launch->count = text != NULL ? strtol(text, &end, 10) : 0;
    launch->first = 0;
    launch->is_local = true;
    return (end != NULL && *end == '\0' && launch->size > 0) ||
           refuse("-n needs the number of ranks");
}

static bool
take_nodes(struct tsi_launch *launch)
{
    if (launch->is_local || launch->is_for_all_ranks || launch->outer.size > 1) {
        return refuse(
            "--numa cannot be combined with -n, --all-ranks, or the ranks of mpirun or srun");
    }
    launch->size = launch->count = launch->node_count + 1;
    launch->first = 0;
    launch->is_local = true;
    return true;
}

// Ranks that mpirun or srun starts meet in the working directory, which their hosts share.
static bool
choose_stem(struct tsi_launch *launch)
{
    char directory[TSI_PATH_MAX / 2] = ".";
    char given[sizeof launch->stem];
    struct tsi_error error;
    char here[TSI_PATH_MAX];
    if (tsi_file_name_absolute(".", here) && strlen(here) < sizeof directory) {
        memcpy(directory, here, strlen(here) + 1);
    }
    if (launch->is_file_given) {
        memcpy(given, launch->stem, sizeof given);
        if (given[0] != '/') {
            snprintf(launch->stem, sizeof launch->stem, "%s/%s", directory, given);
        }
        return true;
    }
    if ((launch->is_local || (launch->is_attached && launch->outer.is_one_host)) &&
        tsi_connection_directory(directory, sizeof directory, &error) != TESS_OK) {
        return refuse(error.text);
    }
    snprintf(launch->stem, sizeof launch->stem, "%s/tessera-%s", directory,
             launch->is_local ? "launch" : launch->outer.name);
    return true;
}

// On several hosts the scheduler listens at any free port of all addresses, with keys.
static void
add_defaults(struct tsi_launch *launch)
{
    struct tsi_launch_words *const both[] = {&launch->scheduler_words, &launch->worker_words};
    for (size_t i = 0; i < 2; i++) {
        tsi_launch_add_default(both[i], launch->file);
        tsi_launch_add_default(both[i], "--scheduler-file");
    }
    tsi_launch_add_default(&launch->worker_words, "--death-timeout=120");
    if (!launch->is_local && !launch->outer.is_one_host) {
        tsi_launch_add_default(&launch->scheduler_words, "--host=0.0.0.0");
        tsi_launch_add_default(&launch->scheduler_words, "--port=0");
    }
    if (launch->is_attached || (launch->is_local && launch->is_for_all_ranks)) {
        tsi_launch_add_default(&launch->scheduler_words, "--log-level=warning");
    }
    if (launch->is_attached) {
        tsi_launch_add_default(&launch->scheduler_words, "--no-dashboard");
    }
}

static bool
check(const struct tsi_launch *launch, bool has_worker_flags)
{
    if (launch->size < (launch->is_for_all_ranks ? 1 : 2)) {
        return refuse("give -n or start it by mpirun or srun, with 2 ranks or more");
    }
    if (launch->size > TSI_LAUNCH_SIZE_MAX || launch->first < 0 || launch->first >= launch->size) {
        return refuse("the rank or the number of ranks is out of range");
    }
    if (launch->is_for_all_ranks && (launch->program[0] == NULL || has_worker_flags)) {
        return refuse("--all-ranks needs a program, and takes no flags of workers");
    }
    return !(launch->is_attached && launch->is_local) || refuse("--attach does not go with -n");
}

bool
tsi_launch_read_words(struct tsi_launch *launch, char **words)
{
    bool has_worker_flags = false;
    launch->outer = tsi_launcher_find();
    launch->first = launch->outer.rank;
    launch->size = launch->outer.size;
    launch->count = 1;
    add(&launch->scheduler_words, "tessera-scheduler");
    add(&launch->worker_words, "tessera-worker");
    for (char **first = words; *words != NULL && strcmp(*words, "--") != 0;) {
        if (is_count_flag(*words)) {
            if (!take_count(launch, words[1])) {
                return false;
            }
            words += 2;
        } else if (strncmp(*words, "--", 2) != 0 || words - first > TSI_LAUNCH_WORDS_MAX - 4) {
            fprintf(stderr, "tessera launch: unexpected '%s'; a program follows --\n", *words);
            return false;
        } else {
            words += take_flag(launch, words, &has_worker_flags);
        }
    }
    launch->program = *words != NULL ? words + 1 : words;
    if (launch->node_count > 0 && !take_nodes(launch)) {
        return false;
    }
    add_defaults(launch);
    return check(launch, has_worker_flags) && choose_stem(launch);
}
