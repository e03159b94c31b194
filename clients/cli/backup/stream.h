/* stream.h - the target of a backup that is not a file of its own: standard output, an open
 * descriptor, a pipe or a device. It is written in place, and never renamed or removed. */
#ifndef RUKUN_CLI_BACKUP_STREAM_H
#define RUKUN_CLI_BACKUP_STREAM_H

#include "base/bytes.h"

struct backup_stream {
    int fd;
    const char *doubt; /* why the backup must not be recorded, or NULL */
    int error;         /* the errno of the first failed write, or 0 */
    /* Verification needs random access, so it reads an unnamed copy. */
    int copy_fd; /* -1: there is none, for the reason below */
    const char *no_copy_reason;
    uint64_t copy_size, copy_size_max;
};

/* Whether the path names a stream, as opposed to a regular file or nothing. */
bool backup_stream_is_one(const char *path);
/* Blocks until a FIFO has a reader. If the stream is also standard output or error, those
 * are redirected, so that nothing else enters it. Returns an error text or NULL. The stream
 * needs backup_stream_fini in either case. */
const char *backup_stream_open(struct backup_stream *out, const char *path);
/* `context` is the stream. Returns false and sets its `error` on failure. */
bool backup_stream_write(void *context, struct rk_slice bytes);
/* Closes the target once all bytes have left. Returns an error text or NULL. */
const char *backup_stream_close(struct backup_stream *stream);
void backup_stream_fini(struct backup_stream *stream);
#endif
