// SPDX-License-Identifier: Apache-2.0
//
// The window of a server: how many requests this process may have open to it. No sockets, no clock.

#ifndef TSI_STORAGE_BACKEND_WINDOW_H
#define TSI_STORAGE_BACKEND_WINDOW_H

#include <stdint.h>

#define TSI_WINDOW_FIRST 8
#define TSI_WINDOW_MAX 192

// It begins as all zero, and tsi_window_resume() is called first.
struct tsi_window {
    int size;
    int open_count;
    int peak_count;       // the most that were open since it resumed
    int credit;           // replies since it last grew by one
    uint64_t least_ns[2]; // the shortest wait since it resumed, by `is_missing`; 0: none yet
    uint64_t cut_ns;      // when it was last halved; 0: never
};

struct tsi_window_reply {
    uint64_t waited_ns; // the longest time in which the request made no progress
    uint64_t timeout_ns;
    int ahead_count; // requests that were open when it was sent
    bool is_missing; // a server may know much sooner that it does not have an object
};

// Called before the first request after a time without any, which has lasted `idle_ns`.
void tsi_window_resume(struct tsi_window *window, uint64_t idle_ns);

// `limit` is the program's own limit, or 0.
bool tsi_window_has_room(const struct tsi_window *window, int limit);
void tsi_window_open(struct tsi_window *window);
void tsi_window_close(struct tsi_window *window);

// Takes account of a request that has succeeded.
void tsi_window_note_reply(struct tsi_window *window, struct tsi_window_reply reply,
                           uint64_t now_ns);

// Takes account of a request that was sent at `sent_ns`, and has stalled or was turned away.
void tsi_window_note_overload(struct tsi_window *window, uint64_t sent_ns, uint64_t now_ns);

#endif
