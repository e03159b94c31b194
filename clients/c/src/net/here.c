#include "net/here.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/endpoint.h"
#include "util/platform.h"

enum {
    NODES = 3,
    ANSWER_MS = 200, /* only a full backlog lets a port of this machine be silent */
};

static bool is_listening(int port)
{
    int fd = rk_socket_new(AF_INET);
    if (fd < 0) return false;
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)port),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int failed = connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0 ? 0 : errno;
    if (failed == EINPROGRESS) {
        struct pollfd ready = {.fd = fd, .events = POLLOUT};
        socklen_t size = sizeof(failed);
        if (poll(&ready, 1, ANSWER_MS) == 1)
            (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &failed, &size);
    }
    close(fd);
    /* Silence is not absence: somebody holds the port. */
    return failed == 0 || failed == EINPROGRESS;
}

const char *rk_endpoints_here(void)
{
    if (!is_listening(RK_PORT_RPC))
        for (int i = 1; i <= NODES; i++)
            if (is_listening(RK_PORT_RPC + i))
                return "127.0.0.1:7501,127.0.0.1:7502,127.0.0.1:7503";
    return "127.0.0.1:7500";
}
