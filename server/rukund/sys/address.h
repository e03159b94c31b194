/* address.h - "host:port" texts and node names. */
#ifndef RK_RUKUND_ADDRESS_H
#define RK_RUKUND_ADDRESS_H

#include "base/status.h"

#include <stddef.h>

enum {
    RK_ADDRESS_MAX = 272, /* with brackets, port and NUL */
    RK_HOST_NAME_MAX = 255,
    RK_NODE_NAME_MAX = 64,
    RK_IP_TEXT_MAX = 46, /* with NUL */
};

struct rk_address {
    char host[RK_HOST_NAME_MAX + 1]; /* without brackets; "" means every address */
    uint16_t port;
};

/* "host:port", "[::1]:port" or ":port". RK_EINVAL. */
RK_MUST_CHECK enum rk_status rk_address_parse(struct rk_address *out, const char *text);
/* The text of it, with brackets where the host has colons. */
void rk_address_print(char out[RK_ADDRESS_MAX], const struct rk_address *address);
/* Stands for every address of the machine: never told to others. */
bool rk_address_is_any(const struct rk_address *address);
bool rk_address_is_loopback(const struct rk_address *address);

/* An IPv4 address, or the /64 network of an IPv6 address. */
struct rk_network {
    uint8_t bytes[9]; /* 4 or 6, then the common prefix */
    bool is_loopback;
};
struct sockaddr;
void rk_network_of(struct rk_network *out, const struct sockaddr *address);
/* For the remote end of a socket. False: it is not known. */
bool rk_network_of_peer(struct rk_network *out, int fd);
/* Writes the "host:port" of the remote end of a socket, or "". */
void rk_address_print_peer(char *out, size_t size, int fd);

/* The IP address of a socket's remote end, or "" if it is not known. */
void rk_ip_print_peer(char out[RK_IP_TEXT_MAX], int fd);

/* 1 to RK_NODE_NAME_MAX letters, digits, '.', '_', '-'. */
bool rk_node_name_is_valid(const char *name);
#endif
