/* A seeded fuzzer of the connection gate: test_rukund_gate [SEEDS].
 *
 * A client with a random identity sends damaged and spliced bytes in random pieces, and
 * ends in a random way. The protocol must get only what that client was entitled to send.
 */
#include "listener_node.h"

#include "base/random.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <signal.h>
#include <stdlib.h>

enum sender { PLAIN, ANONYMOUS, CLIENT, NODE, FOREIGN, EXPIRED, SENDER_COUNT };
enum ending { KEEP_OPEN, HALF_CLOSE, RESET, ENDING_COUNT };
enum { PAYLOAD_MAX = 900, WIRE_MAX = 8192, PATH_SIZE = 32 };

static const struct policy {
    const char *mode, *client_auth;
    bool is_peer;
    unsigned allowed; /* a bit for each sender */
} policies[] = {
    {"require", "optional", false, 1 << ANONYMOUS | 1 << CLIENT | 1 << NODE},
    {"require", "required", false, 1 << CLIENT | 1 << NODE},
    {"require", "optional", true, 1 << NODE},
    {"prefer", "required", false, 1 << PLAIN | 1 << CLIENT | 1 << NODE},
    {"prefer", "optional", true, 1 << PLAIN | 1 << NODE},
};

static uint64_t seed_count = 100; /* for each policy */
static char ca_path[PATH_SIZE], node_path[PATH_SIZE];
static SSL_CTX *contexts[SENDER_COUNT];

static struct attempt {
    struct rk_random random;
    int fd;
    bool is_damaged;
    bool is_closed; /* by the node */
    struct rk_buf payload, sent, reached;
} attempt;

static enum rk_status probe_open(struct rk_listener *listener)
{
    (void)listener;
    return RK_OK;
}

static size_t probe_read(struct rk_connection *connection, struct rk_slice in)
{
    (void)connection;
    rk_buf_append_slice(&attempt.reached, in);
    return in.size;
}

static enum rk_status probe_reject(struct rk_listener *listener, struct rk_buf *out,
                                   const struct rk_reply *problem)
{
    (void)listener;
    rk_buf_append_string(out, problem->text);
    return RK_OK;
}

static const struct rk_protocol probe = {.name = "probe",
                                         .state_size = 1,
                                         .connection_size = sizeof(struct rk_connection),
                                         .first_request_ms = 60000,
                                         .plaintext_status = RK_EPROTO,
                                         .tls_scheme = "probes",
                                         .open = probe_open,
                                         .reject = probe_reject,
                                         .read = probe_read};

static void add_extension(X509 *cert, int nid, const char *text)
{
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, nid, text);
    assert_int_equal(X509_add_ext(cert, extension, -1), 1);
    X509_EXTENSION_free(extension);
}

/* Without an issuer, it is a CA. All certificates have the same key. */
static X509 *certify(EVP_PKEY *key, const char *name, const X509 *issuer, const char *usage,
                     long seconds_left)
{
    X509 *cert = X509_new();
    X509_NAME *subject = X509_NAME_new();
    (void)X509_set_version(cert, X509_VERSION_3);
    (void)X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC, (const uint8_t *)name, -1,
                                     -1, 0);
    (void)X509_set_issuer_name(cert, issuer ? X509_get_subject_name(issuer) : subject);
    (void)X509_set_subject_name(cert, subject);
    X509_NAME_free(subject);
    (void)X509_gmtime_adj(X509_getm_notBefore(cert), -7200);
    (void)X509_gmtime_adj(X509_getm_notAfter(cert), seconds_left);
    (void)X509_set_pubkey(cert, key);
    add_extension(cert, issuer ? NID_ext_key_usage : NID_basic_constraints, usage);
    assert_true(X509_sign(cert, key, EVP_sha256()) > 0);
    return cert;
}

static void save(char path[PATH_SIZE], const X509 *cert, const EVP_PKEY *key)
{
    (void)snprintf(path, PATH_SIZE, "/tmp/test_gate-XXXXXX");
    FILE *file = fdopen(mkstemp(path), "w");
    assert_int_equal(PEM_write_X509(file, cert), 1);
    if (key != NULL)
        assert_int_equal(PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL), 1);
    assert_int_equal(fclose(file), 0);
}

static int create_certificates(void **state)
{
    static const char both[] = "serverAuth,clientAuth";
    const long days = 30L * 86400;
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *ca = certify(key, "ca", NULL, "CA:true", days);
    X509 *other = certify(key, "other", NULL, "CA:true", days);
    X509 *certs[SENDER_COUNT] = {[CLIENT] = certify(key, "ada", ca, "clientAuth", days),
                                 [NODE] = certify(key, "n2", ca, both, days),
                                 [FOREIGN] = certify(key, "n2", other, both, days),
                                 [EXPIRED] = certify(key, "n2", ca, both, -60)};
    (void)state;
    save(ca_path, ca, NULL);
    save(node_path, certs[NODE], key);
    for (int i = 0; i < SENDER_COUNT; i++) {
        contexts[i] = SSL_CTX_new(TLS_client_method());
        if (certs[i] != NULL)
            assert_int_equal(SSL_CTX_use_cert_and_key(contexts[i], certs[i], key, NULL, 1),
                             1);
        X509_free(certs[i]);
    }
    X509_free(ca);
    X509_free(other);
    EVP_PKEY_free(key);
    return 0;
}

static int remove_certificates(void **state)
{
    (void)state;
    for (int i = 0; i < SENDER_COUNT; i++)
        SSL_CTX_free(contexts[i]);
    return unlink(ca_path) | unlink(node_path);
}

static size_t below(size_t limit)
{
    return (size_t)rk_random_below(&attempt.random, limit);
}

/* The node may or may not look at a piece before the next one, or the end, arrives. */
static void send_pieces(const uint8_t *data, size_t size)
{
    size_t piece_max = (size_t[]){1, 7, size, size}[below(4)];
    rk_buf_append(&attempt.sent, data, size);
    for (size_t at = 0, piece; at < size; at += piece) {
        if (below(2) == 0) iterate();
        piece = at >= 32 || below(2) == 0 ? 1 + below(size) : 1 + below(piece_max);
        if (piece > size - at) piece = size - at;
        (void)send(attempt.fd, data + at, piece, MSG_NOSIGNAL);
    }
}

/* Sends what OpenSSL has written, sometimes cut short or altered, and then plaintext. */
static void send_flight(SSL *ssl)
{
    uint8_t bytes[WIRE_MAX];
    int size = BIO_read(SSL_get_wbio(ssl), bytes, sizeof(bytes));
    if (size <= 0) return;
    attempt.is_damaged = below(6) == 0;
    if (attempt.is_damaged && below(2) == 0) bytes[below(8)] ^= (uint8_t)(1 << below(8));
    send_pieces(bytes, attempt.is_damaged ? 1 + below((size_t)size) : (size_t)size);
    if (attempt.is_damaged) send_pieces(attempt.payload.data, attempt.payload.size);
}

static bool receive_flight(SSL *ssl)
{
    uint8_t bytes[WIRE_MAX];
    ssize_t size = recv(attempt.fd, bytes, sizeof(bytes), 0);
    attempt.is_closed = size == 0 || (size < 0 && errno != EAGAIN);
    if (size > 0) (void)BIO_write(SSL_get_rbio(ssl), bytes, (int)size);
    return size > 0 || attempt.is_closed;
}

static void speak_tls(enum sender sender)
{
    SSL *ssl = SSL_new(contexts[sender]);
    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    if (below(3) == 0) (void)SSL_set_max_proto_version(ssl, TLS1_2_VERSION);
    for (int result = -1; result != 1 && !attempt.is_damaged && !attempt.is_closed;) {
        result = SSL_connect(ssl);
        if (result == 1)
            (void)SSL_write(ssl, attempt.payload.data, (int)attempt.payload.size);
        else if (SSL_get_error(ssl, result) != SSL_ERROR_WANT_READ)
            break;
        send_flight(ssl);
        if (result != 1 && !attempt.is_damaged) ITERATE_UNTIL(receive_flight(ssl));
    }
    ERR_clear_error();
    SSL_free(ssl);
}

/* Half of the payloads start like a TLS record. Returns whether this one does. */
static bool choose_payload(void)
{
    size_t size = 1 + below(PAYLOAD_MAX), length = below(2 * size);
    const uint8_t head[] = {22, 3, 1, (uint8_t)(length >> 8), (uint8_t)length};
    bool is_disguised = below(2) == 0;
    if (is_disguised) rk_buf_append(&attempt.payload, head, 1 + below(sizeof(head)));
    while (attempt.payload.size < size)
        rk_buf_u8(&attempt.payload, (uint8_t)('a' + below(26)));
    return is_disguised;
}

static bool starts_with_reached(const struct rk_buf *bytes)
{
    size_t size = attempt.reached.size;
    return size <= bytes->size && memcmp(attempt.reached.data, bytes->data, size) == 0;
}

/* Returns whether anything reached the protocol. */
static bool run_seed(const struct policy *policy, uint64_t seed)
{
    static const struct linger reset = {.l_onoff = 1};
    const int yes = 1;
    uint64_t accepted = node.listener->metrics.accepted;
    attempt = (struct attempt){.fd = connect_client()};
    rk_random_init(&attempt.random, seed);
    (void)setsockopt(attempt.fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
    (void)setsockopt(attempt.fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    enum sender sender = below(3) == 0 ? PLAIN : (enum sender)below(SENDER_COUNT);
    enum ending ending = (enum ending)below(ENDING_COUNT);
    bool is_allowed = (policy->allowed >> sender & 1) != 0;
    attempt.is_damaged = choose_payload() && sender == PLAIN;
    if (sender == PLAIN)
        send_pieces(attempt.payload.data, attempt.payload.size);
    else
        speak_tls(sender);
    if (ending == HALF_CLOSE) (void)shutdown(attempt.fd, SHUT_WR);
    if (ending != RESET && is_allowed && !attempt.is_damaged)
        ITERATE_UNTIL(attempt.reached.size == attempt.payload.size);
    for (int i = 0; ending != RESET && i < 4; i++)
        iterate();
    (void)close(attempt.fd);
    ITERATE_UNTIL(node.listener->metrics.accepted > accepted &&
                  node.listener->metrics.connections == 0);
    bool has_reached = attempt.reached.size > 0;
    if (has_reached && !(is_allowed && starts_with_reached(&attempt.payload)) &&
        !((policy->allowed >> PLAIN & 1) != 0 && starts_with_reached(&attempt.sent)))
        fail_msg("policy %td, seed %llu: %zu bytes of sender %d reached the protocol",
                 policy - policies, (unsigned long long)seed, attempt.reached.size, sender);
    rk_buf_fini(&attempt.payload);
    rk_buf_fini(&attempt.sent);
    rk_buf_fini(&attempt.reached);
    return has_reached;
}

static void test_only_entitled_bytes_reach_a_protocol(void **state)
{
    const struct rk_listener_options row = {&probe, "127.0.0.1:0", "", "", 0};
    for (size_t i = 0; i < sizeof(policies) / sizeof(policies[0]); i++) {
        const struct policy *policy = &policies[i];
        const char *const flags[] = {
            "--tls-cert", node_path,           "--tls-ca",          ca_path, "--tls",
            policy->mode, "--tls-client-auth", policy->client_auth, NULL};
        uint64_t reached_count = 0;
        open_listener(&row, flags);
        if (policy->is_peer) node.listeners->secure.clients = node.listeners->secure.peers;
        for (uint64_t seed = 1; seed <= seed_count; seed++)
            reached_count += run_seed(policy, i * seed_count + seed);
        assert_in_range(reached_count, seed_count / 50, seed_count - seed_count / 10);
        (void)tear_down(state);
    }
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_entitled_bytes_reach_a_protocol)};
    if (argc > 1) seed_count = strtoull(argv[1], NULL, 10);
    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, create_certificates, remove_certificates);
}
