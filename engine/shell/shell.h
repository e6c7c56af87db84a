// SPDX-License-Identifier: Apache-2.0
//
// The program `tessera-store`: shell_main.c reads the command line and goes through a store; a
// command is what is done with each of its groups and arrays. The library is called past its
// macros, so that messages name no line of this program.

#ifndef TSI_SHELL_SHELL_H
#define TSI_SHELL_SHELL_H

#include "engine/base/arena.h"
#include "engine/base/error.h"
#include "tessera.h"

struct tsi_shell {
    tess_session *session;
    tess_dataset *source;
    tess_dataset *plain_source; // the same without decode_cf, if a copy has that
    const char *target;
    tess_netcdf *netcdf; // of a target in that format
    const char *chunks;  // as the flags have them, or NULL
    const char *shards;
    bool has_used_chunks;
    bool has_used_shards;
    bool has_level;
    bool shows_attributes;
    bool has_left_out; // an attribute
    tess_open_options reading;
    tess_store_options writing;
    struct tsi_error error; // of a failure that is not the session's
};

typedef tess_status tsi_shell_command(struct tsi_shell *shell, const char *name,
                                      const tess_entry *entry);

// Of look.c, copy.c and copy_netcdf.c.
tsi_shell_command tsi_shell_list, tsi_shell_check, tsi_shell_copy, tsi_shell_add_to_netcdf;

// The warning for the first folder of a Zarr group whose new array is unfinished, or NULL. Of
// look.c.
const char *tsi_shell_unfinished_member(const struct tsi_shell *shell, const char *name,
                                        const tess_entry *group, struct tsi_arena *arena);

// Copies the dimensions and types of a group, or says which are lost. Of copy_definitions.c.
tsi_shell_command tsi_shell_copy_definitions;

// Whether the copy of an entry may go where it would. Of copy_target.c, as the next three.
tsi_shell_command tsi_shell_validate;
bool tsi_shell_writes_npy(const struct tsi_shell *shell);

// What the target has under `name` by now, or NULL.
struct tsi_entry *tsi_shell_describe_target(struct tsi_shell *shell, const char *name);

// Whether the target has the same strings under `name` as the source.
bool tsi_shell_has_same_strings(struct tsi_shell *shell, const char *name);

// Changes `*chunks`, which has a step for each axis of `entry`, by sizes such as "-1,32,32" or
// "time=-1,x=32". Returns the number of sizes that were for it, or −1 if the text is malformed.
int tsi_shell_sizes(const char *text, const tess_entry *entry, tess_chunks *chunks);

#endif
