#include "rukund/sys/address.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum rk_status rk_address_parse(struct rk_address *out, const char *text)
{
    const char *host = text;
    const char *host_end;
    const char *port;
    if (text[0] == '[') {
        host = text + 1;
        host_end = strchr(host, ']');
        if (host_end == NULL || host_end[1] != ':') return RK_EINVAL;
        port = host_end + 2;
    } else {
        host_end = strrchr(text, ':');
        if (host_end == NULL || memchr(text, ':', (size_t)(host_end - text)) != NULL)
            return RK_EINVAL;
        port = host_end + 1;
    }
    size_t host_size = (size_t)(host_end - host);
    if (host_size > RK_HOST_NAME_MAX || strlen(port) > 5) return RK_EINVAL;
    if (port[0] == '\0' || strspn(port, "0123456789") != strlen(port)) return RK_EINVAL;
    unsigned long number = strtoul(port, NULL, 10);
    if (number > 65535) return RK_EINVAL;
    /* `%` stands before the zone of an IPv6 address, `*` for every address. */
    if (strspn(host, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                     "0123456789._-:%*") < host_size)
        return RK_EINVAL;
    memcpy(out->host, host, host_size);
    out->host[host_size] = '\0';
    out->port = (uint16_t)number;
    return RK_OK;
}

void rk_address_print(char out[RK_ADDRESS_MAX], const struct rk_address *address)
{
    bool has_colon = strchr(address->host, ':') != NULL;
    (void)snprintf(out, RK_ADDRESS_MAX, has_colon ? "[%s]:%u" : "%s:%u", address->host,
                   (unsigned)address->port);
}

bool rk_address_is_any(const struct rk_address *address)
{
    struct in_addr v4;
    struct in6_addr v6;
    if (address->host[0] == '\0' || strcmp(address->host, "*") == 0) return true;
    if (inet_pton(AF_INET, address->host, &v4) == 1) return v4.s_addr == 0;
    return inet_pton(AF_INET6, address->host, &v6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&v6);
}

bool rk_address_is_loopback(const struct rk_address *address)
{
    struct in_addr v4;
    struct in6_addr v6;
    if (strcmp(address->host, "localhost") == 0) return true;
    if (inet_pton(AF_INET, address->host, &v4) == 1) return ntohl(v4.s_addr) >> 24 == 127;
    return inet_pton(AF_INET6, address->host, &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6);
}

void rk_ip_print_peer(char out[RK_IP_TEXT_MAX], int fd)
{
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof(address);
    const struct in_addr *four = &((const struct sockaddr_in *)&address)->sin_addr;
    const struct in6_addr *six = &((const struct sockaddr_in6 *)&address)->sin6_addr;
    out[0] = '\0';
    if (getpeername(fd, (struct sockaddr *)&address, &size) != 0) return;
    if (address.ss_family == AF_INET)
        (void)inet_ntop(AF_INET, four, out, RK_IP_TEXT_MAX);
    else if (address.ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(six))
        (void)inet_ntop(AF_INET, &six->s6_addr[12], out, RK_IP_TEXT_MAX);
    else if (address.ss_family == AF_INET6)
        (void)inet_ntop(AF_INET6, six, out, RK_IP_TEXT_MAX);
}

bool rk_node_name_is_valid(const char *name)
{
    size_t size = strlen(name);
    if (size == 0 || size > RK_NODE_NAME_MAX) return false;
    return strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
                        "0123456789._-") == size;
}

void rk_network_of(struct rk_network *out, const struct sockaddr *address)
{
    const struct sockaddr_in *four = (const void *)address;
    const struct sockaddr_in6 *six = (const void *)address;
    bool is_six = address->sa_family == AF_INET6;
    *out = (struct rk_network){.bytes = {4}};
    if (is_six && !IN6_IS_ADDR_V4MAPPED(&six->sin6_addr)) {
        out->bytes[0] = 6;
        memcpy(out->bytes + 1, &six->sin6_addr, 8);
        out->is_loopback = IN6_IS_ADDR_LOOPBACK(&six->sin6_addr);
        return;
    }
    memcpy(out->bytes + 1,
           is_six ? &six->sin6_addr.s6_addr[12] : (const uint8_t *)&four->sin_addr, 4);
    out->is_loopback = out->bytes[1] == 127;
}

bool rk_network_of_peer(struct rk_network *out, int fd)
{
    struct sockaddr_storage address;
    socklen_t size = sizeof(address);
    if (fd < 0 || getpeername(fd, (struct sockaddr *)&address, &size) != 0) return false;
    rk_network_of(out, (struct sockaddr *)&address);
    return true;
}

void rk_address_print_peer(char *out, size_t size, int fd)
{
    struct sockaddr_storage address;
    socklen_t address_size = sizeof(address);
    const struct sockaddr_in *four = (const void *)&address;
    const struct sockaddr_in6 *six = (const void *)&address;
    char text[INET6_ADDRSTRLEN] = "";
    out[0] = '\0';
    if (fd < 0 || getpeername(fd, (struct sockaddr *)&address, &address_size) != 0) return;
    bool is_six = address.ss_family == AF_INET6;
    (void)inet_ntop(address.ss_family,
                    is_six ? (const void *)&six->sin6_addr : (const void *)&four->sin_addr,
                    text, sizeof(text));
    (void)snprintf(out, size, is_six ? "[%s]:%u" : "%s:%u", text,
                   (unsigned)ntohs(is_six ? six->sin6_port : four->sin_port));
}
