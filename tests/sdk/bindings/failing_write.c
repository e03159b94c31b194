/* For LD_PRELOAD: the first large send() is cut short, and the bufferevent_write of its
 * last bytes fails as it does without memory. Reports later bytes on that connection. */
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>

static enum { WAITING, CUT, FAILED } step;
static ino_t cut_socket;

ssize_t send(int fd, const void *buf, size_t n, int flags)
{
    struct stat status;
    if (fstat(fd, &status) != 0) return -1;
    if (step == WAITING && n >= 65536) {
        step = CUT;
        cut_socket = status.st_ino;
        n -= 1000;
    }
    ssize_t sent = sendto(fd, buf, n, flags, NULL, 0);
    if (step == FAILED && sent > 0 && status.st_ino == cut_socket)
        (void)fputs("the stream continues after a gap\n", stderr);
    return sent;
}

int bufferevent_write(struct bufferevent *bufev, const void *data, size_t size)
{
    if (step != CUT) return evbuffer_add(bufferevent_get_output(bufev), data, size);
    step = FAILED;
    (void)fputs("a write failed\n", stderr);
    return -1;
}
