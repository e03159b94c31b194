#include "load_link.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { READ_SIZE = 65536 };

void die(const char *what, const char *why)
{
    fprintf(stderr, "load: %s: %s\n", what, why);
    exit(1);
}

void trust_init(struct trust *trust, const char *ca)
{
    trust->wires = rk_wire_method_new();
    trust->context = SSL_CTX_new(TLS_client_method());
    if (trust->wires == NULL || trust->context == NULL) die("TLS", "out of memory");
    if (SSL_CTX_load_verify_file(trust->context, ca) != 1)
        die(ca, "cannot load the CA file");
    SSL_CTX_set_verify(trust->context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_read_ahead(trust->context, 1);
}

static int dial(const char *address)
{
    char host[64];
    (void)snprintf(host, sizeof(host), "%s", address);
    char *colon = strrchr(host, ':');
    if (colon == NULL) die(address, "is not host:port");
    *colon = '\0';
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons((uint16_t)strtoul(colon + 1, NULL, 10))};
    if (inet_pton(AF_INET, host, &to.sin_addr) != 1) die(address, "not an IPv4 address");
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof(to)) != 0)
        die(address, strerror(errno));
    int on = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    return fd;
}

void link_init(struct link *link, const struct trust *trust, const char *address)
{
    *link = (struct link){.fd = dial(address)};
    rk_buf_init(&link->in);
    rk_buf_init(&link->out);
    rk_buf_init(&link->sealed);
    if (trust->context == NULL) return;
    link->ssl = SSL_new(trust->context);
    if (link->ssl == NULL ||
        rk_wire_init(&link->wire, trust->wires, link->ssl, link->fd) != RK_OK ||
        SSL_connect(link->ssl) != 1)
        die("TLS", "the handshake failed");
}

/* As recv does. */
static ssize_t take(struct link *link, void *to)
{
    if (link->ssl == NULL) return recv(link->fd, to, READ_SIZE, 0);
    int result = SSL_read(link->ssl, to, READ_SIZE);
    if (result > 0) return result;
    int why = SSL_get_error(link->ssl, result);
    if (why == SSL_ERROR_ZERO_RETURN) return 0;
    errno = why == SSL_ERROR_WANT_READ ? EAGAIN : EPROTO;
    return -1;
}

bool link_read(struct link *link)
{
    for (;;) {
        if (rk_buf_reserve(&link->in, READ_SIZE) != RK_OK) die("read", "out of memory");
        ssize_t size = take(link, link->in.data + link->in.size);
        if (size == 0) return false;
        if (size < 0 && errno == EAGAIN) return true;
        if (size < 0) die("read", strerror(errno));
        link->in.size += (size_t)size;
        if (link->ssl != NULL ? SSL_has_pending(link->ssl) != 1 : size < READ_SIZE)
            return true;
    }
}

void link_seal(struct link *link)
{
    size_t done;
    if (link->ssl == NULL || link->out.size == 0) return;
    if (rk_wire_seal(&link->wire, link->ssl, rk_buf_slice(&link->out), &link->sealed,
                     &done) != 1)
        die("TLS", "cannot encrypt a record");
    rk_buf_reset(&link->out);
}

bool link_flush(struct link *link)
{
    struct rk_buf *bytes = link->ssl != NULL ? &link->sealed : &link->out;
    link_seal(link);
    while (link->sent_size < bytes->size) {
        ssize_t size = send(link->fd, bytes->data + link->sent_size,
                            bytes->size - link->sent_size, MSG_NOSIGNAL);
        if (size < 0 && errno == EAGAIN) return false;
        if (size < 0) die("write", strerror(errno));
        link->sent_size += (size_t)size;
    }
    rk_buf_reset(bytes);
    link->sent_size = 0;
    return true;
}

void link_fini(struct link *link)
{
    SSL_free(link->ssl);
    if (link->ssl != NULL) rk_wire_fini(&link->wire);
    rk_buf_fini(&link->in);
    rk_buf_fini(&link->out);
    rk_buf_fini(&link->sealed);
    (void)close(link->fd);
}
