/* endpoint.h - addresses of nodes as people type, save and paste them.
 *
 * A list is separated by commas, blanks or line ends, in any mixture; quotes and a
 * byte-order mark around it are no part of it. One address is host:port, [::1]:port, ::1,
 * http://host:port/, https:// or tls:// with TLS, or any of them without a port. */
#ifndef RUKUN_ENDPOINT_H
#define RUKUN_ENDPOINT_H

#include "base/bytes.h"

enum {
    RK_ADDRESS_SIZE = 264, /* "host:port" with its NUL */
    RK_PORT_RPC = 7500,
    RK_PORT_HTTP = 7400,
};

enum rk_endpoint_tls { RK_TLS_UNSAID, RK_TLS_YES, RK_TLS_NO };

struct rk_endpoint {
    char address[RK_ADDRESS_SIZE]; /* "host:port", an IPv6 host in brackets */
    bool is_http;                  /* most likely: who is asked finds out */
    enum rk_endpoint_tls tls;
};

struct rk_endpoint_error {
    char text[160]; /* names what was typed */
};

/* Takes the first address off the list. RK_ENOENT: there is none left. RK_EINVAL: it can be
 * no address, error says why. */
RK_MUST_CHECK enum rk_status rk_endpoint_take(struct rk_endpoint *out,
                                              struct rk_slice *list,
                                              struct rk_endpoint_error *error);

/* Host (without brackets) and port of an address in the form above. False: it has none. */
bool rk_address_split(const char *address, char host[RK_ADDRESS_SIZE], const char **port);
#endif
