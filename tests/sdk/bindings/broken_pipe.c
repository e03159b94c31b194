/* For LD_PRELOAD: each writev() raises SIGPIPE, as one to a closed connection does. send()
 * takes only half of a large request, so that libevent has to write the rest. */
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

ssize_t send(int fd, const void *buf, size_t n, int flags)
{
    return sendto(fd, buf, n > 10000 ? n / 2 : n, flags, NULL, 0);
}

ssize_t writev(int fd, const struct iovec *iovec, int count)
{
    if (syscall(SYS_gettid) == getpid()) (void)fputs("the caller writes\n", stderr);
    (void)raise(SIGPIPE);
    return syscall(SYS_writev, fd, iovec, count);
}
