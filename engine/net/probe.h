// SPDX-License-Identifier: Apache-2.0
//
// Whether a peer that is asked for chunks is heard at all. One that is silent has perhaps only not
// got the chunk yet; so after a while it is asked for nothing but an answer, which it gives at
// once. If nothing comes then either, questions or answers are lost on the way.

#ifndef TSI_NET_PROBE_H
#define TSI_NET_PROBE_H

#include <stddef.h>
#include <stdint.h>

struct tsi_source;

// All zero: nothing was asked.
struct tsi_probe {
    bool is_sent;      // on this connection, at least once
    uint64_t asked_ns; // the last one; 0: it was answered
    uint64_t heard_ns; // when anything came last, or was asked for after a pause
    uint64_t delay_ns; // the shortest time from a probe to its answer; 0: not known
};

// Probes the peer.
void tsi_probe_send(struct tsi_source *source, uint64_t now_ns);

// The connection is over.
void tsi_probe_forget(struct tsi_source *source);

// Something came from the peer; the answer to a probe did.
void tsi_probe_heard(struct tsi_source *source, uint64_t now_ns);
void tsi_probe_answered(struct tsi_source *source, uint64_t now_ns);

// Whether nothing has come for `silence_ns` though something is asked for; to be asked every
// second. Probes the peer after a quarter of that time, or two seconds.
bool tsi_probe_is_silent(struct tsi_source *source, uint64_t silence_ns, uint64_t now_ns);

#endif
