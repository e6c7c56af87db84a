// SPDX-License-Identifier: Apache-2.0
//
// The page of the scheduler, its documents and /metrics: where they are, and who may see them. All
// calls accept NULL, which is no page.

#ifndef TSI_SCHEDULER_PAGE_H
#define TSI_SCHEDULER_PAGE_H

#include <stdint.h>

#include "engine/base/error.h"

struct tsi_loop;
struct tsi_page;

// Listens as the options say. If they name no address, the scheduler does without a page that it
// cannot have.
tess_status tsi_page_open(struct tsi_loop *loop, struct tsi_error *error);
void tsi_page_close(struct tsi_page *page);

// What a browser opens; NULL without a page.
const char *tsi_page_link(const struct tsi_page *page);
const char *tsi_page_token(const struct tsi_page *page);

// What to wait for just now: a descriptor or −1, and a time.
int tsi_page_fd(const struct tsi_page *page);
uint64_t tsi_page_deadline(const struct tsi_page *page);

void tsi_page_turn(struct tsi_page *page, bool is_readable, uint64_t now);

#endif
