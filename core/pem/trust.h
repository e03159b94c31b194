/* trust.h - TLS of those who connect: whom they trust, whom they expect, what they show.
 *
 * Certificates and keys are files as pem.h takes them. They are read again when they
 * change, before the next connection; what is connected goes on. */
#ifndef RK_PEM_TRUST_H
#define RK_PEM_TRUST_H

#include "base/status.h"

#include <openssl/ssl.h>

enum { RK_TRUST_WHY_MAX = 220 };

/* Paths, of which surrounding white space is ignored; "" or NULL: none. */
struct rk_trust_options {
    const char *ca;   /* none: the system's authorities */
    const char *cert; /* of who connects */
    const char *key;  /* none: in the file of cert */
    bool is_blind;    /* looks at no certificate, for trials */
};

struct rk_trust;

/* RK_EINVAL: why names the file. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_trust_new(struct rk_trust **out,
                                          const struct rk_trust_options *options,
                                          char why[RK_TRUST_WHY_MAX]);
void rk_trust_free(struct rk_trust *trust); /* NULL is fine */
/* Reads files that have changed. After an error, which is told once for each change, the
 * former ones stay in use. As above. */
RK_MUST_CHECK enum rk_status rk_trust_refresh(struct rk_trust *trust,
                                              char why[RK_TRUST_WHY_MAX]);
/* For one connection: its other end has to show a certificate of that name or address. The
 * caller's; NULL without memory. */
SSL *rk_trust_begin(const struct rk_trust *trust, const char *host);
/* Whether an OpenSSL reason code is an alert by which a server rejects the client's
 * certificate, or its lack of one. */
bool rk_trust_is_rejection(int reason);
#endif
