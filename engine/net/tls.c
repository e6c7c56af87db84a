// SPDX-License-Identifier: Apache-2.0
//
// The handshake combines the pre-shared key with an ephemeral Diffie-Hellman exchange, so recorded
// traffic stays secret even if the key leaks later. A server has no certificate and a client trusts
// none. Each side also checks that the handshake really used the key.
//
// OpenSSL is loaded on first use, because most programs never open an encrypted connection.

#include "engine/net/tls.h"

#include <dlfcn.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "engine/base/loader.h"
#include "engine/base/memory.h"

#define LIBRARY "libssl.so.3"

#define CALLS(ROW)                                                                                 \
    ROW(OPENSSL_init_ssl)                                                                          \
    ROW(ERR_clear_error)                                                                           \
    ROW(EVP_sha256)                                                                                \
    ROW(HMAC)                                                                                      \
    ROW(BIO_meth_new)                                                                              \
    ROW(BIO_meth_free)                                                                             \
    ROW(BIO_meth_set_read)                                                                         \
    ROW(BIO_meth_set_write)                                                                        \
    ROW(BIO_meth_set_ctrl)                                                                         \
    ROW(BIO_new)                                                                                   \
    ROW(BIO_get_data)                                                                              \
    ROW(BIO_set_data)                                                                              \
    ROW(BIO_set_init)                                                                              \
    ROW(BIO_set_flags)                                                                             \
    ROW(BIO_clear_flags)                                                                           \
    ROW(TLS_method)                                                                                \
    ROW(SSL_CTX_new)                                                                               \
    ROW(SSL_CTX_free)                                                                              \
    ROW(SSL_CTX_ctrl)                                                                              \
    ROW(SSL_CTX_clear_options)                                                                     \
    ROW(SSL_CTX_set_ciphersuites)                                                                  \
    ROW(SSL_CTX_set_num_tickets)                                                                   \
    ROW(SSL_set_verify)                                                                            \
    ROW(SSL_CTX_set_default_read_buffer_len)                                                       \
    ROW(SSL_CTX_set_psk_use_session_callback)                                                      \
    ROW(SSL_CTX_set_psk_find_session_callback)                                                     \
    ROW(SSL_CIPHER_find)                                                                           \
    ROW(SSL_SESSION_new)                                                                           \
    ROW(SSL_SESSION_free)                                                                          \
    ROW(SSL_SESSION_set1_master_key)                                                               \
    ROW(SSL_SESSION_set_cipher)                                                                    \
    ROW(SSL_SESSION_set_protocol_version)                                                          \
    ROW(SSL_new)                                                                                   \
    ROW(SSL_free)                                                                                  \
    ROW(SSL_set_bio)                                                                               \
    ROW(SSL_get_rbio)                                                                              \
    ROW(SSL_set_accept_state)                                                                      \
    ROW(SSL_set_connect_state)                                                                     \
    ROW(SSL_do_handshake)                                                                          \
    ROW(SSL_session_reused)                                                                        \
    ROW(SSL_get_error)                                                                             \
    ROW(SSL_key_update)                                                                            \
    ROW(SSL_read_ex)                                                                               \
    ROW(SSL_write_ex)

enum {
    KEY_BYTES = 32,
    READ_AHEAD_BYTES = 68 << 10, // four records for each system call
    // RFC 8446, section 5.5, allows 2^24.5 records for a key of AES-GCM. An update costs little.
    RECORDS_PER_KEY = 1 << 16,
};

// Names the key in the handshake, and separates it from other uses of the members' secret.
static const unsigned char identity[] = "tessera data connections 1";

static struct {
#define DECLARE(name) typeof(name) *(name);
    CALLS(DECLARE)
#undef DECLARE
} openssl;

static char load_failure[256];

struct tsi_tls {
    SSL_CTX *context;
    BIO_METHOD *method;
    unsigned char key[KEY_BYTES];
};

struct tsi_tls_session {
    const struct tsi_tls *tls;
    SSL *ssl;
    int fd;
    struct tsi_put *sealed;
    size_t record_count; // sealed with the current key
    bool is_ready;
    bool is_closed; // by the other end
    int failure;    // the error number of the socket
};

static void
load(void)
{
    void *library = tsi_loader_open(LIBRARY "\0");
    bool is_whole = library != NULL;
#define FIND(name) is_whole = is_whole && tsi_loader_find(library, #name, &openssl.name);
    CALLS(FIND)
#undef FIND
    if (!is_whole) {
        snprintf(load_failure, sizeof load_failure, "%s", dlerror());
        return;
    }
    // A program may exit while the thread of its session still transfers chunks.
    (void)openssl.OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL);
}

static int
read_socket(BIO *bio, char *bytes, int count)
{
    struct tsi_tls_session *session = openssl.BIO_get_data(bio);
    const ssize_t received = recv(session->fd, bytes, (size_t)count, MSG_DONTWAIT);
    const int failure = received < 0 ? errno : 0;
    openssl.BIO_clear_flags(bio, BIO_FLAGS_RWS | BIO_FLAGS_SHOULD_RETRY);
    if (failure == EAGAIN || failure == EINTR) {
        openssl.BIO_set_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY);
    } else {
        session->failure = failure;
        session->is_closed = received == 0;
    }
    return (int)received;
}

static int
write_sealed(BIO *bio, const char *bytes, int count)
{
    struct tsi_tls_session *session = openssl.BIO_get_data(bio);
    tsi_put_bytes(session->sealed, bytes, (size_t)count);
    if (session->sealed->failed) {
        session->failure = ENOMEM;
        return -1;
    }
    return count;
}

static long
control(BIO *, int command, long, void *)
{
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

// OpenSSL takes a pre-shared key in the form of a session to resume.
static SSL_SESSION *
wrap_key(SSL *ssl)
{
    static const unsigned char aes_128_gcm_sha256[] = {0x13, 0x01};
    const struct tsi_tls_session *session = openssl.BIO_get_data(openssl.SSL_get_rbio(ssl));
    const SSL_CIPHER *cipher = openssl.SSL_CIPHER_find(ssl, aes_128_gcm_sha256);
    SSL_SESSION *key = cipher != NULL ? openssl.SSL_SESSION_new() : NULL;
    if (key != NULL &&
        (openssl.SSL_SESSION_set1_master_key(key, session->tls->key, KEY_BYTES) != 1 ||
         openssl.SSL_SESSION_set_cipher(key, cipher) != 1 ||
         openssl.SSL_SESSION_set_protocol_version(key, TLS1_3_VERSION) != 1)) {
        openssl.SSL_SESSION_free(key);
        return NULL;
    }
    return key;
}

static int
offer_key(SSL *ssl, const EVP_MD *, const unsigned char **name, size_t *name_bytes,
          SSL_SESSION **key)
{
    *name = identity;
    *name_bytes = sizeof identity - 1;
    *key = wrap_key(ssl);
    return *key != NULL ? 1 : 0;
}

static int
find_key(SSL *ssl, const unsigned char *name, size_t name_bytes, SSL_SESSION **key)
{
    const bool is_ours =
        name_bytes == sizeof identity - 1 && memcmp(name, identity, name_bytes) == 0;
    *key = is_ours ? wrap_key(ssl) : NULL;
    return *key != NULL ? 1 : 0;
}

// Without a choice, OpenSSL may take a curve that costs several milliseconds for each handshake,
// and an exchange among a thousand workers makes a million of them. A system in FIPS mode lacks
// X25519.
static bool
choose_group(SSL_CTX *context)
{
    static char fast[] = "X25519:P-256";
    static char approved[] = "P-256";
    const bool is_set = openssl.SSL_CTX_ctrl(context, SSL_CTRL_SET_GROUPS_LIST, 0, fast) == 1 ||
                        openssl.SSL_CTX_ctrl(context, SSL_CTRL_SET_GROUPS_LIST, 0, approved) == 1;
    openssl.ERR_clear_error();
    return is_set;
}

// Both ends are ours and speak only TLS 1.3, so the versions in openssl.cnf do not apply.
static bool
choose_version(SSL_CTX *context)
{
    (void)openssl.SSL_CTX_clear_options(context, SSL_OP_NO_TLSv1_3);
    return openssl.SSL_CTX_ctrl(context, SSL_CTRL_SET_MIN_PROTO_VERSION, TLS1_3_VERSION, NULL) ==
               1 &&
           openssl.SSL_CTX_ctrl(context, SSL_CTRL_SET_MAX_PROTO_VERSION, TLS1_3_VERSION, NULL) == 1;
}

static bool
configure(SSL_CTX *context)
{
    (void)openssl.SSL_CTX_clear_options(context, SSL_OP_ALLOW_NO_DHE_KEX);
    (void)openssl.SSL_CTX_ctrl(context, SSL_CTRL_SET_SESS_CACHE_MODE, SSL_SESS_CACHE_OFF, NULL);
    (void)openssl.SSL_CTX_ctrl(context, SSL_CTRL_SET_READ_AHEAD, 1, NULL);
    (void)openssl.SSL_CTX_ctrl(context, SSL_CTRL_MODE, SSL_MODE_RELEASE_BUFFERS, NULL);
    openssl.SSL_CTX_set_default_read_buffer_len(context, READ_AHEAD_BYTES);
    openssl.SSL_CTX_set_psk_use_session_callback(context, offer_key);
    openssl.SSL_CTX_set_psk_find_session_callback(context, find_key);
    return choose_group(context) && choose_version(context) &&
           openssl.SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256") == 1 &&
           openssl.SSL_CTX_set_num_tickets(context, 0) == 1;
}

static bool
prepare(struct tsi_tls *tls, const char *member_secret)
{
    tls->context = openssl.SSL_CTX_new(openssl.TLS_method());
    tls->method = openssl.BIO_meth_new(BIO_TYPE_SOURCE_SINK, "tessera");
    return tls->context != NULL && tls->method != NULL && configure(tls->context) &&
           openssl.BIO_meth_set_read(tls->method, read_socket) == 1 &&
           openssl.BIO_meth_set_write(tls->method, write_sealed) == 1 &&
           openssl.BIO_meth_set_ctrl(tls->method, control) == 1 &&
           openssl.HMAC(openssl.EVP_sha256(), member_secret, (int)strlen(member_secret), identity,
                        sizeof identity - 1, tls->key, NULL) != NULL;
}

struct tsi_tls *
tsi_tls_new(const char *member_secret, struct tsi_error *error)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    if (load_failure[0] != '\0') {
        tsi_error_set(error, TESS_EINVAL, "encrypted connections need OpenSSL 3: %s", load_failure);
        return NULL;
    }
    struct tsi_tls *tls = tsi_calloc(1, sizeof *tls);
    if (tls == NULL || !prepare(tls, member_secret)) {
        tsi_error_set(
            error, TESS_ENOMEM,
            "cannot set up TLS 1.3: memory is out, or OpenSSL's configuration forbids it");
        openssl.ERR_clear_error();
        tsi_tls_free(tls);
        return NULL;
    }
    return tls;
}

void
tsi_tls_free(struct tsi_tls *tls)
{
    if (tls != NULL) {
        openssl.SSL_CTX_free(tls->context);
        openssl.BIO_meth_free(tls->method);
        explicit_bzero(tls->key, sizeof tls->key);
        tsi_free(tls);
    }
}

struct tsi_tls_session *
tsi_tls_open(struct tsi_tls *tls, int fd, bool is_server, struct tsi_put *sealed)
{
    struct tsi_tls_session *session = tsi_alloc(sizeof *session);
    if (session == NULL) {
        return NULL;
    }
    *session = (struct tsi_tls_session){
        .tls = tls, .ssl = openssl.SSL_new(tls->context), .fd = fd, .sealed = sealed};
    BIO *bio = session->ssl != NULL ? openssl.BIO_new(tls->method) : NULL;
    if (bio == NULL) {
        tsi_tls_close(session);
        return NULL;
    }
    openssl.BIO_set_data(bio, session);
    openssl.BIO_set_init(bio, 1);
    openssl.SSL_set_bio(session->ssl, bio, bio);
    if (is_server) {
        openssl.SSL_set_accept_state(session->ssl);
    } else {
        openssl.SSL_set_connect_state(session->ssl);
        openssl.SSL_set_verify(session->ssl, SSL_VERIFY_PEER, NULL);
    }
    return session;
}

void
tsi_tls_close(struct tsi_tls_session *session)
{
    if (session != NULL) {
        openssl.SSL_free(session->ssl);
        tsi_free(session);
    }
}

// Turns a call that did not succeed into a result of recv(). Errors are taken off OpenSSL's queue,
// which the thread shares with other connections and libraries.
static ssize_t
explain(const struct tsi_tls_session *session, int result)
{
    const int reason = openssl.SSL_get_error(session->ssl, result);
    openssl.ERR_clear_error();
    if (session->is_closed || reason == SSL_ERROR_ZERO_RETURN) {
        return 0;
    }
    if (reason == SSL_ERROR_WANT_READ) {
        errno = EAGAIN;
    } else if (session->failure != 0) {
        errno = session->failure;
    } else {
        errno = session->is_ready ? EBADMSG : EKEYREJECTED;
    }
    return -1;
}

ssize_t
tsi_tls_read(struct tsi_tls_session *session, void *bytes, size_t count)
{
    openssl.ERR_clear_error(); // SSL_get_error() would take the error of another library for ours
    if (!session->is_ready) {
        const int result = openssl.SSL_do_handshake(session->ssl);
        if (result != 1) {
            return explain(session, result);
        }
        if (openssl.SSL_session_reused(session->ssl) != 1) {
            errno = EKEYREJECTED;
            return -1;
        }
        session->is_ready = true;
    }
    size_t received = 0;
    const int result = openssl.SSL_read_ex(session->ssl, bytes, count, &received);
    return result == 1 ? (ssize_t)received : explain(session, result);
}

bool
tsi_tls_is_ready(const struct tsi_tls_session *session)
{
    return session->is_ready;
}

// Each direction has its own key, so the other end need not answer an update.
static bool
count_records(struct tsi_tls_session *session, size_t bytes)
{
    const size_t count = (bytes + SSL3_RT_MAX_PLAIN_LENGTH - 1) / SSL3_RT_MAX_PLAIN_LENGTH;
    session->record_count += count;
    if (session->record_count <= RECORDS_PER_KEY) {
        return true;
    }
    session->record_count = count;
    return openssl.SSL_key_update(session->ssl, SSL_KEY_UPDATE_NOT_REQUESTED) == 1;
}

bool
tsi_tls_seal(struct tsi_tls_session *session, const void *bytes, size_t count)
{
    size_t written = 0;
    if (count == 0 || (count_records(session, count) &&
                       openssl.SSL_write_ex(session->ssl, bytes, count, &written) == 1)) {
        return true;
    }
    openssl.ERR_clear_error();
    return false;
}
