// SPDX-License-Identifier: Apache-2.0
//
// Links between ranks of one host.
//
// Each rank has one file in memory, with a ring for each sender, and gives it to any process of
// its user that connects to its socket. The connection stays: a byte on it wakes the rank, and its
// end tells the sender that the rank is gone. Since the rings belong to the receiver, a message
// outlives its sender. A rank reaches itself through a ring too.

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "engine/base/memory.h"
#include "engine/net/ipc.h"
#include "engine/net/lease.h"
#include "engine/ranks/state.h"

enum {
    FEW_RANKS = 16,
    RING_BYTES = 1 << 20,
    SMALL_RING_BYTES = 256 << 10, // for more ranks, since the number of rings is their square
    PIECE_BYTES = (64 << 10) - 64,
};

static tess_status
fail(struct tsi_error *error, const char *what)
{
    return tsi_error_set(error, errno == ENOMEM ? TESS_ENOMEM : TESS_EIO, "%s: %s", what,
                         strerror(errno));
}

static size_t
slot_bytes(const struct tsi_world *ranks)
{
    return ranks->near.page_bytes + ranks->near.ring_bytes;
}

static size_t
offset_of(const struct tsi_world *ranks, int sender)
{
    return ranks->near.page_bytes + (size_t)sender * slot_bytes(ranks);
}

static void *
map(int file, size_t offset, size_t bytes)
{
    void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, (off_t)offset);
    return memory != MAP_FAILED ? memory : NULL;
}

static void
unmap(void *memory, size_t bytes)
{
    if (memory != NULL) {
        munmap(memory, bytes);
    }
}

static void
close_socket(struct tsi_world *ranks, int *socket)
{
    if (*socket >= 0) {
        tsi_progress_forget(ranks, *socket);
        close(*socket);
    }
    *socket = -1;
}

static bool
set_address(struct sockaddr_un *address, const char *path)
{
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    errno = ENAMETOOLONG;
    return (size_t)snprintf(address->sun_path, sizeof address->sun_path, "%s", path) <
           sizeof address->sun_path;
}

static tess_status
open_listener(struct tsi_world *ranks, struct tsi_error *error)
{
    char name[TSI_WIRE_ENDPOINT_MAX];
    struct sockaddr_un address;
    const tess_status status = tsi_net_data_address("ipc://", "", name, sizeof name, error);
    if (status != TESS_OK) {
        return status;
    }
    const int listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    ranks->near.listener = listener;
    if (listener < 0 || !set_address(&address, tsi_ipc_path(name)) ||
        bind(listener, (struct sockaddr *)&address, sizeof address) != 0) {
        return fail(error, name);
    }
    snprintf(ranks->near.path, sizeof ranks->near.path, "%s", address.sun_path);
    return listen(listener, SOMAXCONN) == 0 &&
                   tsi_progress_watch(ranks, listener, TSI_SOURCE_LISTENER, 0)
               ? TESS_OK
               : fail(error, name);
}

static void
close_listener(struct tsi_world *ranks)
{
    close_socket(ranks, &ranks->near.listener);
    if (ranks->near.path[0] != '\0') {
        unlink(ranks->near.path);
    }
    ranks->near.path[0] = '\0';
}

static struct tsi_ring *
ring_from(const struct tsi_world *ranks, int sender)
{
    return (struct tsi_ring *)(void *)(ranks->near.memory + offset_of(ranks, sender));
}

// Maps the ring and the attention in the file of a peer.
static bool
map_peer(struct tsi_world *ranks, struct tsi_peer *peer, int file)
{
    peer->near.attention = map(file, 0, ranks->near.page_bytes);
    peer->near.out = map(file, offset_of(ranks, ranks->rank), slot_bytes(ranks));
    peer->piece_bytes = PIECE_BYTES;
    peer->put = peer->near.attention != NULL && peer->near.out != NULL ? tsi_ring_put : NULL;
    return peer->put != NULL;
}

tess_status
tsi_near_open(struct tsi_world *ranks, bool listens, struct tsi_error *error)
{
    ranks->near.page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    ranks->near.ring_bytes = ranks->size <= FEW_RANKS ? RING_BYTES : SMALL_RING_BYTES;
    const size_t bytes = offset_of(ranks, ranks->size);
    const int file = memfd_create("tessera-rank", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    ranks->near.file = file;
    ranks->near.guests = tsi_calloc((size_t)ranks->size, sizeof(int));
    if (file >= 0 && ftruncate(file, (off_t)bytes) == 0 &&
        fcntl(file, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) == 0) {
        ranks->near.memory = map(file, 0, bytes);
    }
    struct tsi_peer *self = &ranks->peers[ranks->rank];
    if (ranks->near.memory == NULL || ranks->near.guests == NULL || !map_peer(ranks, self, file)) {
        return fail(error, "cannot make the shared memory of a rank");
    }
    self->near.in = ring_from(ranks, ranks->rank);
    return listens ? open_listener(ranks, error) : TESS_OK;
}

tess_status
tsi_near_link(struct tsi_world *ranks, struct tsi_peer *peer, const char *path,
              struct tsi_error *error)
{
    struct sockaddr_un address;
    const int link = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (link < 0) {
        return fail(error, "cannot open a socket to another rank");
    }
    int result = -1;
    while (set_address(&address, path) &&
           (result = connect(link, (struct sockaddr *)&address, sizeof address)) != 0 &&
           errno == EINTR) {
    }
    // A rank that has ended already may still have left messages in its ring.
    const bool has_ended = result != 0 && (errno == ENOENT || errno == ECONNREFUSED);
    const tess_status status = result == 0 || has_ended ? TESS_OK : fail(error, path);
    if (result != 0) {
        close(link);
    }
    peer->near.socket = result == 0 ? link : -1;
    peer->near.in = ring_from(ranks, peer->rank);
    ranks->near.link_count++;
    return status;
}

static void
drop(struct tsi_world *ranks, struct tsi_peer *peer)
{
    tsi_ring_read(ranks, peer);
    tsi_match_drop(ranks, peer);
    close_socket(ranks, &peer->near.socket);
}

static void
close_listener_if_complete(struct tsi_world *ranks)
{
    if (ranks->has_begun && ranks->near.guest_count >= ranks->near.link_count) {
        close_listener(ranks);
    }
}

void
tsi_near_begin(struct tsi_world *ranks)
{
    for (int rank = 0; rank < ranks->size; rank++) {
        struct tsi_peer *peer = &ranks->peers[rank];
        if (rank == ranks->rank || peer->near.in == NULL) {
            continue;
        }
        if (peer->near.socket < 0) {
            drop(ranks, peer);
        } else if (!tsi_progress_watch(ranks, peer->near.socket, TSI_SOURCE_NEAR, rank)) {
            ranks->failure = "cannot watch the socket to another rank";
        }
    }
    close_listener_if_complete(ranks);
}

static void
accept_guest(struct tsi_world *ranks)
{
    const struct tsi_lease_record hello = {.type = TSI_LEASE_HELLO, .word = ranks->token};
    int guest = accept4(ranks->near.listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    const int index = ranks->near.guest_count;
    if (guest < 0 && errno != EAGAIN && errno != ECONNABORTED) {
        ranks->failure = "cannot accept another rank: too many open files, or out of memory";
        close_listener(ranks);
    } else if (guest >= 0 && index < ranks->size && tsi_lease_is_own_user(guest) &&
               tsi_progress_watch(ranks, guest, TSI_SOURCE_GUEST, index)) {
        (void)tsi_lease_send(guest, hello, ranks->near.file);
        ranks->near.guests[index] = guest;
        ranks->near.guest_count++;
        close_listener_if_complete(ranks);
    } else {
        close_socket(ranks, &guest);
    }
}

static void
hear_guest(struct tsi_world *ranks, int *guest)
{
    char byte;
    const ssize_t count = recv(*guest, &byte, 1, MSG_DONTWAIT);
    if (count == 0 || (count < 0 && errno != EAGAIN)) {
        close_socket(ranks, guest);
    }
}

static void
hear_peer(struct tsi_world *ranks, struct tsi_peer *peer)
{
    struct tsi_lease_record hello;
    struct stat info;
    int file;
    const enum tsi_lease_received received = tsi_lease_receive(peer->near.socket, &hello, &file);
    if (received == TSI_LEASE_GOT &&
        (peer->put != NULL || hello.word != peer->token || file < 0 || fstat(file, &info) != 0 ||
         (size_t)info.st_size != offset_of(ranks, ranks->size) || !map_peer(ranks, peer, file))) {
        ranks->failure = "cannot map the shared memory of another rank";
        drop(ranks, peer);
    } else if (received == TSI_LEASE_END) {
        drop(ranks, peer);
    }
    if (file >= 0) {
        close(file);
    }
}

void
tsi_near_hear(struct tsi_world *ranks, enum tsi_source source, int index)
{
    if (source == TSI_SOURCE_NEAR) {
        hear_peer(ranks, &ranks->peers[index]);
    } else if (source == TSI_SOURCE_GUEST) {
        hear_guest(ranks, &ranks->near.guests[index]);
    } else if (ranks->near.listener >= 0) {
        accept_guest(ranks);
    }
}

void
tsi_near_close(struct tsi_world *ranks)
{
    close_listener(ranks);
    for (int i = 0; i < ranks->near.guest_count; i++) {
        close_socket(ranks, &ranks->near.guests[i]);
    }
    for (int rank = 0; rank < ranks->size; rank++) {
        struct tsi_near_link *link = &ranks->peers[rank].near;
        close_socket(ranks, &link->socket);
        unmap(link->attention, ranks->near.page_bytes);
        unmap(link->out, slot_bytes(ranks));
        *link = (struct tsi_near_link){.socket = -1};
    }
    unmap(ranks->near.memory, offset_of(ranks, ranks->size));
    close_socket(ranks, &ranks->near.file);
    tsi_free(ranks->near.guests);
    ranks->near.memory = NULL;
    ranks->near.guests = NULL;
    ranks->near.guest_count = 0;
}
