/* connection.h - a blocking connection to a node, with or without TLS, for the commands
 * that talk to one particular node. Different connections may be used by different threads.
 */
#ifndef RUKUN_CLI_CONNECTION_H
#define RUKUN_CLI_CONNECTION_H

#include <stdio.h>
#include <sys/types.h>

#include "c/src/net/endpoint.h"
#include "pem/trust.h"

enum { CONNECTION_ERROR_SIZE = 256, CONNECTION_CHAIN_MAX = 6, CONNECTION_TOKEN_SIZE = 256 };

enum connection_failure {
    CONNECTION_OK,
    CONNECTION_UNREACHABLE, /* no TCP connection */
    CONNECTION_SILENT,      /* connected, but no response in time */
    CONNECTION_UNTRUSTED,   /* the node's certificate was rejected here */
    CONNECTION_REJECTED,    /* the node rejected the client's certificate */
    CONNECTION_BROKEN,      /* closed early, or another protocol */
};

struct connection_certificate {
    char name[65];      /* common name */
    int64_t begin, end; /* seconds since 1970 */
};

struct connection {
    int fd;
    SSL *ssl; /* NULL: plaintext */
    enum connection_failure failure;
    char error[CONNECTION_ERROR_SIZE];
    /* The node's certificate, then its CAs, also if they were rejected. */
    struct connection_certificate chain[CONNECTION_CHAIN_MAX];
    int chain_count;
    /* Optional. connection_get calls it with the body's size before and after each read. */
    void (*received)(uint64_t before, uint64_t after);
    /* Optional. It gets the body of a response with status 200 in place of `out`. */
    bool (*consume)(void *context, struct rk_slice bytes);
    void *context;
};

/* What the endpoints and the environment say about all connections. */
struct connection_settings {
    struct rk_trust *trust; /* NULL: plaintext; owned */
    char token[CONNECTION_TOKEN_SIZE];
};

/* Reads RUKUN_TOKEN, RUKUN_CA, RUKUN_CERT and RUKUN_KEY, and decides on TLS as librukun
 * does. endpoints: a list that may have schemes. False: error says what is wrong. */
bool connection_settings_init(struct connection_settings *out, const char *endpoints,
                              char error[CONNECTION_ERROR_SIZE]);
void connection_settings_fini(struct connection_settings *settings);

/* address: "host:port". Each step may take timeout_s. These functions set failure and
 * error when they fail. The connection must be closed in any case. */
bool connection_open(struct connection *out, const struct connection_settings *settings,
                     const char *address, int timeout_s);
bool connection_write(struct connection *connection, const void *data, size_t size);
/* The number of bytes read; 0 after a failure, which includes the end of the stream. */
size_t connection_read(struct connection *connection, void *to, size_t size);
/* Records a failure unless there is one already. Returns false. */
bool connection_fail(struct connection *connection, enum connection_failure failure,
                     const char *error);
/* Keeps failure, error and chain. */
void connection_close(struct connection *connection);

void connection_describe(struct connection_certificate *out, const X509 *cert);

/* One HTTP GET, whose body goes to out. Returns the status, or 0 after a failure. */
int connection_get(struct connection *connection,
                   const struct connection_settings *settings, const char *address,
                   const char *path, FILE *out, uint64_t *size);
/* The same for a POST without a body. */
int connection_post(struct connection *connection,
                    const struct connection_settings *settings, const char *address,
                    const char *path, FILE *out, uint64_t *size);
#endif
