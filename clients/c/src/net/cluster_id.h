/* cluster_id.h - compares cluster IDs, and reads the one that a client is pinned to. */
#ifndef RUKUN_NET_CLUSTER_ID_H
#define RUKUN_NET_CLUSTER_ID_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

enum { RK_CLUSTER_ID_DIGITS = 32, RK_CLUSTER_ORIGIN_DIGITS = 16 };

#define RK_CLUSTER_PIN_INVALID                                                             \
    "cluster: expected the 32 lowercase hex digits of the ID that rukun cluster info "     \
    "shows; "                                                                              \
    "check RUKUN_CLUSTER"
#define RK_CLUSTER_PIN_MISMATCH                                                            \
    "the node's cluster does not match RUKUN_CLUSTER or the cluster option"

/* Whether one cluster is a restore of the other, or both are restores of a third. */
static inline bool rk_cluster_is_related(const char *a, const char *b)
{
    return strncmp(a, b, RK_CLUSTER_ORIGIN_DIGITS) == 0;
}

/* The option, or else RUKUN_CLUSTER. "": any cluster. NULL: it is not an ID. */
static inline const char *rk_cluster_pin(const char *option)
{
    const char *pin = option != NULL ? option : getenv("RUKUN_CLUSTER");
    if (pin == NULL || pin[0] == '\0') return "";
    size_t digits = strspn(pin, "0123456789abcdef");
    return digits == RK_CLUSTER_ID_DIGITS && pin[digits] == '\0' ? pin : NULL;
}

static inline bool rk_cluster_pin_allows(const char *pin, const char *id, bool is_restored)
{
    return pin[0] == '\0' || strcmp(pin, id) == 0 ||
           (is_restored && rk_cluster_is_related(pin, id));
}
#endif
