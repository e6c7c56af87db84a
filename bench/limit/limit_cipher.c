// SPDX-License-Identifier: Apache-2.0
//
// How fast OpenSSL seals bytes and opens them again with AES-128-GCM, in records of the size that
// TLS uses: the rate when all threads do both and nothing else, so what encryption alone would let
// through.

#include <openssl/evp.h>

#include "bench/limit/limit.h"

enum { RECORD = 16 << 10, TAG = 16 };

static const char *const jobs[] = {"gcm", NULL};

struct work {
    int64_t size;
    int threads;
    int failed;
};

// Seals the record in place and opens it again.
static bool
seal_and_open(EVP_CIPHER_CTX *sealer, EVP_CIPHER_CTX *opener, const unsigned char *nonce,
              unsigned char *record, int count)
{
    unsigned char tag[TAG];
    int done = 0;
    return EVP_EncryptInit_ex(sealer, NULL, NULL, NULL, nonce) == 1 &&
           EVP_EncryptUpdate(sealer, record, &done, record, count) == 1 &&
           EVP_EncryptFinal_ex(sealer, record, &done) == 1 &&
           EVP_CIPHER_CTX_ctrl(sealer, EVP_CTRL_GCM_GET_TAG, TAG, tag) == 1 &&
           EVP_DecryptInit_ex(opener, NULL, NULL, NULL, nonce) == 1 &&
           EVP_DecryptUpdate(opener, record, &done, record, count) == 1 &&
           EVP_CIPHER_CTX_ctrl(opener, EVP_CTRL_GCM_SET_TAG, TAG, tag) == 1 &&
           EVP_DecryptFinal_ex(opener, record, &done) == 1;
}

static void
run_part(void *state, int thread, int threads)
{
    static const unsigned char key[16] = {1};
    struct work *work = state;
    const int64_t bytes = work->size * (int64_t)sizeof(double);
    const int64_t end = limit_part(bytes, RECORD, thread + 1, threads);
    unsigned char nonce[12] = {0};
    unsigned char record[RECORD] = {0};
    EVP_CIPHER_CTX *sealer = EVP_CIPHER_CTX_new();
    EVP_CIPHER_CTX *opener = EVP_CIPHER_CTX_new();
    bool ok = sealer != NULL && opener != NULL &&
              EVP_EncryptInit_ex(sealer, EVP_aes_128_gcm(), NULL, key, NULL) == 1 &&
              EVP_DecryptInit_ex(opener, EVP_aes_128_gcm(), NULL, key, NULL) == 1;
    for (int64_t at = limit_part(bytes, RECORD, thread, threads); at < end && ok; at += RECORD) {
        nonce[0]++;
        ok = seal_and_open(sealer, opener, nonce, record,
                           (int)(end - at < RECORD ? end - at : RECORD));
    }
    if (!ok) {
        work->failed = 1;
    }
    EVP_CIPHER_CTX_free(sealer);
    EVP_CIPHER_CTX_free(opener);
}

// Bytes a second.
static double
run(void *state)
{
    struct work *work = state;
    const double start = limit_now();
    limit_parallel(work->threads, run_part, work);
    const double seconds = limit_now() - start;
    return work->failed ? -1 : (double)work->size * sizeof(double) / seconds;
}

int
main(int argc, char **argv)
{
    static struct work work;
    int job;
    const int code = limit_arguments(argc, argv, jobs, &job, &work.size, &work.threads);
    return code != 0 ? code : limit_serve(run, &work);
}
