/* stream.h - one TCP connection of the loop: a buffer in, a buffer out.
 *
 * What is appended to `out` during a turn leaves with one write at the end of the turn.
 * rk_streams_flush_early sends it sooner. Loop thread only. */
#ifndef RK_RUKUND_STREAM_H
#define RK_RUKUND_STREAM_H

#include "base/bytes.h"
#include "base/containers/list.h"
#include "base/prefault.h"
#include "rukund/net/buffers.h"
#include "rukund/net/gate.h"

struct event;
struct event_base;
struct rk_stream;

/* Bytes are there. Returns how many were used up; the rest is shown again with more behind
 * it, or after rk_stream_again. May close the stream (the return value is then ignored). */
typedef size_t rk_stream_reader(struct rk_stream *stream, struct rk_slice in);

struct rk_stream_handler {
    /* The connection has passed its gate. Returns the function that gets its input, which
     * has no other way to a protocol. Must not close the stream. */
    rk_stream_reader *(*admitted)(struct rk_stream *stream, struct rk_identity identity);
    /* Optional. The verdict is RK_GATE_NO_PLAINTEXT or RK_GATE_NO_TLS. The stream discards
     * all input, and sends its output unencrypted. Without this callback, `gone` is called
     * with EPROTONOSUPPORT. */
    void (*rejected)(struct rk_stream *stream, enum rk_gate_verdict verdict);
    /* The connection ended by itself: end of file or error_number. The handler closes.
     * EPROTO: TLS failed. */
    void (*gone)(struct rk_stream *stream, int error_number);
    /* All of `out` has left and the stream was told to close then, or NULL. */
    void (*drained)(struct rk_stream *stream);
};

struct rk_streams { /* of one loop */
    struct event_base *base;
    struct rk_list urgent, dirty; /* streams that have something to write */
    struct rk_list left; /* streams whose input is to be shown again, in that order */
    struct rk_list bulk; /* likewise, after those; see rk_stream_defer */
    uint64_t turn;       /* its number */
    uint64_t bytes_in;
    bool is_crowded; /* there are many clients, so they keep no empty buffers */
    uint64_t bytes_out;
    uint64_t plain_count;          /* that came with plain text where TLS is taken, too */
    void (*shaken)(void *context); /* after each step of shaking hands, which is work */
    void *context;
};

struct rk_stream {
    struct rk_streams *streams;
    const struct rk_stream_handler *handler;
    struct rk_list dirty; /* in one of those while out waits for the end of the turn */
    struct rk_list left;  /* in streams->left or streams->bulk */
    uint64_t left_in;     /* the turn in which it came there */
    struct event *read_event;
    struct event *write_event;
    struct event *closed_event; /* watched while paused */
    int fd;                     /* -1: closed */
    bool is_paused;
    bool is_deferred; /* in streams->bulk, or served from it */
    bool is_write_armed;
    bool is_filled;          /* the last read took all the room there was */
    bool is_busy;            /* more follows at once: out keeps its memory */
    bool expects_output;     /* more responses are due: no early flush */
    struct rk_tls_link *tls; /* NULL: plain text */
    struct rk_gate gate;
    rk_stream_reader *reader; /* NULL until the gate has decided */
    struct rk_buf in;
    size_t in_at;     /* bytes of `in` that are consumed; the next read drops them */
    size_t in_wanted; /* the handler may say how large the buffer has to become */
    size_t held_size; /* in the handler's own buffers; it counts like `in` */
    struct rk_prefault prefault; /* for a copy of the first message of `in` */
    struct rk_buf out;
    size_t out_at;        /* bytes of out that have left */
    struct rk_list queue; /* what was given, and follows out */
    size_t queue_size;
    struct rk_account account; /* of these buffers, if it is a client's */
    bool is_counted;
};

void rk_streams_init(struct rk_streams *streams, struct event_base *base);
/* Writes what those have that were touched first. */
void rk_streams_flush_first(struct rk_streams *streams);
/* Writes the output of the other streams that expect no more, within an iteration. */
void rk_streams_flush_early(struct rk_streams *streams);
/* Writes what every dirty stream has: the end of the turn. */
void rk_streams_flush(struct rk_streams *streams);
/* The same, but a deferred stream keeps a small output until it is served again. Its client
 * has enough requests queued, and one write then carries more responses. */
void rk_streams_flush_due(struct rk_streams *streams);
/* Shows, once each, what streams left in earlier turns. *is_late ends it for this turn,
 * after one at least, so that none waits for ever. Once a turn, after new input. Deferred
 * streams come last and follow the same rules, but at most bulk_max of them are served. */
void rk_streams_look(struct rk_streams *streams, const bool *is_late, uint32_t bulk_max);
/* Some are left: the next turn is to begin at once. */
bool rk_streams_have_input(const struct rk_streams *streams);
/* Whether a stream is deferred, which rk_streams_have_input does not report. */
bool rk_streams_have_bulk(const struct rk_streams *streams);

/* Takes over a connected non-blocking socket and starts to read. RK_ENOMEM: fd is the
 * caller's still. */
RK_MUST_CHECK enum rk_status rk_stream_open(struct rk_stream *stream,
                                            struct rk_streams *streams, int fd,
                                            const struct rk_gate *gate,
                                            const struct rk_stream_handler *handler);
/* Of a client's: its buffers count among these, and are given back when they are empty.
 * With an account.resume it pauses where a large request has to wait. */
void rk_stream_count(struct rk_stream *stream, struct rk_buffers *buffers);
/* Tells the other end that nothing follows. */
void rk_stream_finish(struct rk_stream *stream);
/* Closes the socket and frees buffers; no handler is called. Closing twice is fine, also
 * one that was zeroed and never opened. */
void rk_stream_close(struct rk_stream *stream);
static inline bool rk_stream_is_open(const struct rk_stream *stream)
{
    return stream->streams != NULL && stream->fd >= 0;
}
/* After appending to out. */
void rk_stream_touch(struct rk_stream *stream);
/* The same for one that is to be written before the others. */
void rk_stream_touch_first(struct rk_stream *stream);
/* Appends what `bytes` has, which is left empty, and with other memory where a copy would
 * cost more. Who gives does not append to out any more. False without memory. */
RK_MUST_CHECK bool rk_stream_give(struct rk_stream *stream, struct rk_buf *bytes);
/* Bytes that wait to leave. */
static inline size_t rk_stream_pending(const struct rk_stream *stream)
{
    return stream->out.size - stream->out_at + stream->queue_size;
}
/* What is in the buffer and not used yet is shown in the next turn, after other streams'
 * input and before more is read: so nobody gets more than a share of a turn. */
void rk_stream_again(struct rk_stream *stream);
/* Like rk_stream_again, for a client that has sent more requests than one iteration takes.
 * Such streams take turns, after all others. */
void rk_stream_defer(struct rk_stream *stream);
/* Responds to a TLS hello that has already arrived. This may end the stream. */
void rk_stream_shake_now(struct rk_stream *stream);
/* Stops reading; only the end of the connection is still noticed. */
void rk_stream_pause(struct rk_stream *stream);
/* Stops reading, and does not look for the end either: it is found behind what came before
 * it. */
void rk_stream_hold(struct rk_stream *stream);
/* Reads again; what is in the buffer is shown in a later turn. */
void rk_stream_resume(struct rk_stream *stream);

/* Whether the connection was reset, or is closed in both directions. */
bool rk_socket_is_gone(int fd);

/* TCP_NODELAY, and the connection fails when sent bytes stay unanswered for so long. */
void rk_socket_tune(int fd, unsigned user_timeout_ms);
/* Makes that timeout apply to an idle connection too. The kernel of a paused client
 * responds. */
void rk_socket_probe_idle(int fd);
#endif
