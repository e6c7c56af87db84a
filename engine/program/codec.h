// SPDX-License-Identifier: Apache-2.0
//
// Programs as bytes: little-endian, versioned, validated before use.

#ifndef TSI_PROGRAM_CODEC_H
#define TSI_PROGRAM_CODEC_H

#include "engine/program/program.h"

// The format that is written. Older ones are read: a scheduler's journal may hold them.
#define TSI_PROGRAM_FORMAT 6
#define TSI_PROGRAM_FORMAT_OLDEST 1
#define TSI_PROGRAM_FORMAT_FILE_STATES 2 // from here on files have the state that they were in
#define TSI_PROGRAM_FORMAT_BUILTINS 3    // from here on folds and joins are calls
#define TSI_PROGRAM_FORMAT_FUSED 4       // from here on sweeps may store, and work may be FUSED
#define TSI_PROGRAM_FORMAT_PASSES 5 // from here on maps may list chunks, and operations have marks
#define TSI_PROGRAM_FORMAT_HOSTS 6  // from here on the state of a file has fields for its host

// Writes `program` to a fresh buffer in `*bytes`, freed with tsi_free(). Fails as
// tsi_program_validate() does for a program that is not valid, with TESS_ELIMIT beyond
// TSI_PROGRAM_BYTES_MAX, with TESS_ENOMEM.
tess_status tsi_program_encode(const struct tsi_program *program, unsigned char **bytes,
                               size_t *count, struct tsi_error *error);

// How many bytes that is, of a valid program; 0 when memory is out.
size_t tsi_program_encoded_bytes(const struct tsi_program *program);

// Reads a program from bytes that nobody vouches for; it is valid if the result is TESS_OK. Fails
// with TESS_EPROTOCOL for malformed bytes, TESS_EVERSION for a format that is not known,
// TESS_ENOMEM, TESS_ELIMIT. Memory is bounded by 256 times `count` (or 1 MiB, if that is more) and
// by 1 GiB: operations and inputs are large beside their bytes.
tess_status tsi_program_decode(const unsigned char *bytes, size_t count,
                               struct tsi_program **program, struct tsi_error *error);

#endif
