/* The protocol is one datagram, so the binary does not need libsystemd. */
#include "rukund/sys/readiness.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* Returns 0, or an errno. */
static int send_ready(const char *path)
{
    static const char message[] = "READY=1";
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t size = strlen(path);
    if (path[0] != '/' && path[0] != '@') return EAFNOSUPPORT;
    if (size >= sizeof(address.sun_path)) return ENAMETOOLONG;
    memcpy(address.sun_path, path, size);
    if (path[0] == '@') address.sun_path[0] = '\0'; /* the abstract namespace */
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return errno;
    ssize_t sent =
        sendto(fd, message, sizeof(message) - 1, 0, (const struct sockaddr *)&address,
               (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size));
    int error = sent < 0 ? errno : 0;
    (void)close(fd);
    return error;
}

void rk_readiness_report(struct rk_log *log)
{
    const char *path = getenv("NOTIFY_SOCKET");
    int error = path != NULL && path[0] != '\0' ? send_ready(path) : 0;
    if (error != 0)
        rk_log_event(log, RK_LOG_WARN, "cannot report readiness to the service manager",
                     RK_LOG_TEXT("socket", path), RK_LOG_TEXT("error", strerror(error)));
}
