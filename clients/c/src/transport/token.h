/* token.h - the client's token, which a file or the application can replace at any time. */
#ifndef RUKUN_TRANSPORT_TOKEN_H
#define RUKUN_TRANSPORT_TOKEN_H

#include "shared/client.h"

enum { RK_TOKEN_SIZE = 256 };

struct rk_token {
    char *file; /* owned; NULL: none */
    /* (lock) */
    char text[RK_TOKEN_SIZE];
    uint64_t version;      /* raised when the text changes */
    uint64_t requested_ms; /* when the application was asked for a new one; 0: it replied */
    uint64_t confirmed_ms; /* when it last replied with the same one */
};

/* Takes the token from the options or the environment. RK_EINVAL, RK_ERANGE, RK_ENOMEM. */
enum rk_status rk_token_init(struct rukun_client *client, const rukun_options *opts,
                             rukun_error *err);
/* (io) Copies the token for a new connection, and returns its version. */
uint64_t rk_token_current(struct rukun_client *client, char out[RK_TOKEN_SIZE]);
/* Whether the token has a source that can replace it. */
bool rk_token_can_change(struct rukun_client *client);
/* Whether a rejected token has worked before and can be replaced. */
bool rk_token_may_be_late(struct rukun_client *client);
/* (io) A node has rejected this version. Returns whether there is or may soon be another.
 */
bool rk_token_renew(struct rukun_client *client, uint64_t version);
#endif
