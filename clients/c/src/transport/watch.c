/* watch.c - nodes that say nothing any more: a frozen process, a machine that vanished, a
 * cut cable. Nothing closes such a connection, so calls on it would wait for ever. */
#include "transport/link.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>

#include "net/envelope.h"
#include "base/stretch.h"

#define ASK_MS      400  /* of silence, while an answer is due at any moment */
#define ASK_WAIT_MS 2000 /* while all that is awaited may take long */
#define SILENT_MS   1000 /* from the question on */
/* With so many calls under way a node may have stopped reading (--max-in-flight). */
#define WAITS_MAX 1000

/* Whether bytes have left since the last look: to send much takes its time. */
static bool is_sending(struct rk_link *link)
{
    size_t before = link->pending_size;
    size_t in_socket = rk_socket_unsent_size(bufferevent_getfd(link->stream));
    link->pending_size =
        evbuffer_get_length(bufferevent_get_output(link->stream)) + in_socket;
    return link->pending_size < before;
}

static bool is_urgent(const struct rk_link *link)
{
    return link->is_suspect || link->sent_count > link->wait_count;
}

/* Any node answers this at once, from what it has. */
static void ask(struct rk_link *link, uint64_t now)
{
    struct rk_buf out;
    rk_buf_init(&out);
    rk_envelope_request(&out, RK_RPC_PING, "lock.info");
    rk_pack_map(&out, 2);
    rk_pack_string(&out, "resource");
    rk_pack_string(&out, "-");
    rk_pack_string(&out, "consistency");
    rk_pack_string(&out, "local");
    if (rk_buf_check(&out) == RK_OK) rk_link_write(link, out.data, out.size);
    rk_buf_fini(&out);
    link->pinged_ms = now;
    if (is_urgent(link)) link->client->transport->events->silent(link);
}

static uint64_t due(const struct rk_link *link)
{
    if (link->state != RK_LINK_READY || link->sent_count >= WAITS_MAX) return UINT64_MAX;
    /* The check outlives an abandoned call, or short deadlines would keep preventing it. */
    if (link->sent_count == 0 && !link->is_suspect && !link->has_asked) return UINT64_MAX;
    if (link->pinged_ms != 0 && link->reading_ms > link->pinged_ms)
        return link->reading_ms + rk_stretched_ms(SILENT_MS);
    if (link->pinged_ms != 0) return link->pinged_ms + rk_stretched_ms(SILENT_MS);
    return link->quiet_ms + (is_urgent(link) ? ASK_MS : ASK_WAIT_MS);
}

void rk_watch_heard(struct rk_link *link, uint64_t now)
{
    link->quiet_ms = now;
    link->pinged_ms = 0;
    link->is_suspect = false;
}

void rk_watch_tick(struct rukun_client *client, uint64_t now)
{
    for (uint32_t i = 0; i < client->transport->link_count; i++) {
        struct rk_link *link = client->transport->links[i];
        rk_input_trim(&link->input, now);
        if (due(link) > now) continue;
        if (is_sending(link))
            rk_watch_heard(link, now);
        else if (link->pinged_ms == 0)
            ask(link, now);
        else
            rk_link_close(link, "the node stopped responding");
    }
}

uint64_t rk_watch_next(const struct rukun_client *client)
{
    uint64_t next = UINT64_MAX;
    for (uint32_t i = 0; i < client->transport->link_count; i++)
        if (due(client->transport->links[i]) < next)
            next = due(client->transport->links[i]);
    return next;
}
