// SPDX-License-Identifier: Apache-2.0
//
// The kinds of faults of a simulation.

#ifndef TSI_SIM_FAULT_H
#define TSI_SIM_FAULT_H

// What may go wrong in this run.
struct sim_faults {
    bool crash;         // workers die and are seen to
    bool silent;        // workers die unseen
    bool restart;       // those that died come back, empty
    bool freeze;        // workers stop for a while
    bool late;          // workers join late
    bool drain;         // workers want to leave
    bool kernel_io;     // tasks fail at first
    bool kernel_poison; // tasks fail always
    bool kernel_kill;   // tasks kill their worker
    bool kernel_memory; // tasks have no memory now and then
    bool fetch;         // fetches fail
    bool tight;         // workers have little memory
    bool disk;          // disks are full, and lose chunks
    bool squeeze;       // the memory that a worker may take shrinks for a while
    bool vanish;        // clients go away
    bool cancel;        // clients cancel
    bool partition;     // links, or one direction of them, stand still for a while
    bool stall;         // the scheduler stands still for a while
    bool clock;         // clocks jump, forward and back
    bool corrupt;       // records with broken fields
    bool block;         // nothing that one member asks of another comes through
    bool overrun;       // some tasks take many seconds
    bool pause;         // workers stop for so long that their work is repeated
    bool slow;          // some workers take twenty times as long
    bool unreadable;    // some workers fail every read
    bool rebirth;       // the scheduler dies and is started again with its journal
    bool none;
};

#endif
