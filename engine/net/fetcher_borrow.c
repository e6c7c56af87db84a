// SPDX-License-Identifier: Apache-2.0
//
// Chunks of peers on this host, which lend their memory. What a lender refuses comes in segments,
// and so does everything once the lender is gone.

#include <sys/epoll.h>

#include "engine/base/descriptors.h"
#include "engine/base/pages.h"
#include "engine/net/fetcher.h"

enum {
    RECORDS_PER_TURN = 32, // of one lender
    BORROWERS_MAX = 1024,
    BORROWERS_SHARE = 16, // each takes two descriptors
};

// Fetches in segments what was to be borrowed.
static void
give_up_borrowing(struct tsi_fetcher *fetcher, struct tsi_source *source, struct tsi_fetch *fetch)
{
    tsi_source_unlink_wanted(source, fetch);
    fetcher->under_way--;
    if (!tsi_fetcher_segments(fetcher, source, fetch)) {
        tsi_fetcher_fail(fetcher, fetch, "out of memory for the chunk");
    }
}

void
tsi_fetcher_stop_borrowing(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    while (source->wanted_first != NULL) {
        give_up_borrowing(fetcher, source, source->wanted_first);
    }
}

void
tsi_fetcher_let_borrower_go(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    if (source->borrower != NULL) {
        epoll_ctl(fetcher->routes.events, EPOLL_CTL_DEL, tsi_borrower_socket(source->borrower),
                  NULL);
        tsi_borrower_free(source->borrower, true);
        source->borrower = NULL;
        fetcher->borrowers--;
    }
}

void
tsi_fetcher_lose_lender(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    tsi_fetcher_let_borrower_go(fetcher, source);
    source->may_borrow = false;
    tsi_fetcher_stop_borrowing(fetcher, source);
}

void
tsi_fetcher_ask_lender(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    if (source->borrower != NULL && !tsi_source_ask_wanted(source)) {
        tsi_fetcher_lose_lender(fetcher, source);
    }
}

static bool
has_lender(struct tsi_fetcher *fetcher, struct tsi_source *source)
{
    if (source->borrower == NULL && source->may_borrow) {
        if (fetcher->borrowers >= tsi_descriptors_share(BORROWERS_SHARE, BORROWERS_MAX)) {
            return false;
        }
        struct epoll_event event = {.events = EPOLLIN, .data.u64 = source->peer};
        source->borrower =
            tsi_borrower_new(source->route.endpoint, tsi_net_member_public(fetcher->routes.net));
        fetcher->borrowers += source->borrower != NULL ? 1 : 0;
        source->may_borrow = source->borrower != NULL &&
                             epoll_ctl(fetcher->routes.events, EPOLL_CTL_ADD,
                                       tsi_borrower_socket(source->borrower), &event) == 0;
    }
    return source->may_borrow;
}

// False if the chunk cannot be borrowed.
bool
tsi_fetcher_borrow(struct tsi_fetcher *fetcher, struct tsi_source *source, struct tsi_fetch *fetch)
{
    if (fetch->excerpt != NULL || fetch->bytes < TSI_PAGES_SHARED_MIN ||
        !has_lender(fetcher, source) || !tsi_source_link_wanted(source, fetch)) {
        return false;
    }
    fetcher->under_way++;
    tsi_fetcher_ask_lender(fetcher, source);
    return true;
}

void
tsi_fetcher_take_borrowed(struct tsi_fetcher *fetcher, uint32_t peer)
{
    struct tsi_source *source = tsi_fetcher_source(fetcher, peer);
    for (int i = 0; i < RECORDS_PER_TURN && source != NULL && source->borrower != NULL; i++) {
        struct tsi_borrowed borrowed;
        const enum tsi_lease_received received = tsi_borrower_next(source->borrower, &borrowed);
        if (received == TSI_LEASE_NOTHING) {
            break;
        }
        struct tsi_fetch *fetch =
            received == TSI_LEASE_GOT ? tsi_source_find(source, borrowed.key) : NULL;
        if (received == TSI_LEASE_END) {
            tsi_fetcher_lose_lender(fetcher, source);
        } else if (fetch == NULL || !fetch->is_wanted ||
                   (borrowed.chunk != NULL && borrowed.chunk->bytes != fetch->bytes)) {
            tsi_buf_unref(borrowed.chunk);
        } else if (borrowed.chunk == NULL) {
            give_up_borrowing(fetcher, source, fetch);
        } else {
            tsi_source_unlink_wanted(source, fetch);
            fetcher->under_way--;
            fetcher->borrowed++;
            fetch->chunk = borrowed.chunk;
            tsi_fetcher_report(fetcher, fetch, NULL);
        }
        source = tsi_fetcher_source(fetcher, peer);
    }
}
