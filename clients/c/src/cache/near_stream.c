/* near_stream.c - how near caches hear what changed, at whatever node.
 *
 * One stream for all near caches of a client. That nothing was told says little by itself:
 * the node may be cut off, or its words under way. So it is asked now and then whether that
 * was all, and what it confirms counts from when it was asked, by this client's clock. */
#include "cache/near.h"

#include <event2/bufferevent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "net/envelope.h"

enum { ASK_MIN_MS = 25, AGAIN_MS = 100 };

/* (lock) */
static uint64_t stale_ms(const struct rukun_client *client)
{
    uint64_t least = UINT64_MAX;
    rk_list_each (link, &client->near->all) {
        const struct rukun_near *near = RK_CONTAINER(link, struct rukun_near, link);
        if (near->stale_ms < least) least = near->stale_ms;
    }
    return least;
}

/* --- places ------------------------------------------------------------------------- */

/* "<history>:<group>=<index>,...": what was told. Reads that begin from now on are not to
 * be older. back: 1 where more of that index may follow. */
static void note_place(struct rukun_client *client, struct rk_slice position, uint64_t back,
                       uint32_t *group, uint64_t *index)
{
    struct rk_near_stream *near = client->near;
    /* Until it is answered to whom it tells, a node may go on with an older stream. */
    bool is_ours = near->is_begun || back == 0;
    char text[RK_GROUPS_MAX * 26 + 20], *at = text;
    if (position.size == 0 || position.size >= sizeof(text)) return;
    memcpy(text, position.data, position.size);
    text[position.size] = '\0';
    uint64_t history = strtoull(at, &at, 16);
    pthread_mutex_lock(&client->lock);
    if (history != near->history) memset(near->place, 0, sizeof(near->place));
    near->history = history;
    if (history != client->calls->position_history) {
        memset(client->calls->positions, 0, sizeof(client->calls->positions));
        client->calls->position_history = history;
    }
    while (*at == ':' || *at == ',') {
        *group = (uint32_t)strtoul(at + 1, &at, 10);
        *index = *at == '=' ? strtoull(at + 1, &at, 10) : 0;
        if (*group >= RK_GROUPS_MAX) continue;
        if (is_ours && *index > near->place[*group] + back)
            near->place[*group] = *index - back;
        if (*index > client->calls->positions[*group])
            client->calls->positions[*group] = *index;
    }
    pthread_mutex_unlock(&client->lock);
}

static void pack_place(struct rk_buf *out, const struct rk_near_stream *near)
{
    char item[48];
    struct rk_buf text;
    rk_buf_init(&text);
    (void)snprintf(item, sizeof(item), "%llx", (unsigned long long)near->history);
    rk_buf_append_string(&text, item);
    for (uint32_t group = 0, count = 0; group < RK_GROUPS_MAX; group++) {
        if (near->place[group] == 0) continue;
        (void)snprintf(item, sizeof(item), "%c%u=%llu", count++ == 0 ? ':' : ',', group,
                       (unsigned long long)near->place[group]);
        rk_buf_append_string(&text, item);
    }
    rk_pack_string(out, "position");
    rk_pack_text(out, rk_buf_slice(&text));
    if (text.is_failed) out->is_failed = true;
    rk_buf_fini(&text);
}

/* --- who tells ---------------------------------------------------------------------- */

static void write_out(struct rk_link *link, struct rk_buf *out)
{
    if (rk_buf_check(out) == RK_OK && link->state == RK_LINK_READY)
        (void)rk_link_write(link, out->data, out->size);
    rk_buf_fini(out);
}

static void leave(struct rk_near_stream *near)
{
    struct rk_link *link = near->link;
    near->link = NULL;
    near->is_begun = false;
    near->asked_ms = 0;
    if (link == NULL) return;
    struct rk_buf out;
    rk_buf_init(&out);
    rk_envelope_notification(&out, "events");
    rk_pack_map(&out, 1);
    rk_pack_string(&out, "stream");
    rk_pack_uint(&out, 1);
    write_out(link, &out);
}

/* Any node does; clients spread over them, and go on from one that does not answer. */
static struct rk_link *choose(struct rukun_client *client)
{
    struct rk_near_stream *near = client->near;
    if (near->turn == 0) near->turn = (uint32_t)rk_random_below(&client->random, 1024);
    for (uint32_t i = 0; i < client->transport->link_count; i++) {
        struct rk_link *link =
            client->transport->links[++near->turn % client->transport->link_count];
        if (!link->is_second && link->state == RK_LINK_READY && link->has_changes)
            return link;
    }
    return NULL;
}

/* Answers to what was asked before another node was chosen are for nobody. */
static uint64_t next_id(struct rk_near_stream *near)
{
    near->expected = RK_RPC_NEAR + (near->expected + 1) % (RK_RPC_FIRST - RK_RPC_NEAR);
    return near->expected;
}

static void begin(struct rukun_client *client, struct rk_link *link, uint64_t now)
{
    struct rk_near_stream *near = client->near;
    struct rk_buf out, names;
    uint32_t count = 0;
    rk_buf_init(&out);
    rk_buf_init(&names);
    pthread_mutex_lock(&client->lock);
    near->told_version = near->version;
    rk_list_each (at, &client->near->all) {
        rk_pack_string(&names, RK_CONTAINER(at, struct rukun_near, link)->cache);
        count++;
    }
    pthread_mutex_unlock(&client->lock);
    rk_envelope_request(&out, next_id(near), "events");
    rk_pack_map(&out, near->history != 0 ? 3 : 2);
    rk_pack_string(&out, "stream");
    rk_pack_uint(&out, 1);
    if (near->history != 0) pack_place(&out, near);
    rk_pack_string(&out, "caches");
    size_t offset = out.size;
    rk_pack_array(&out, UINT16_MAX);
    rk_pack_set_count(&out, offset, count);
    rk_buf_append_slice(&out, rk_buf_slice(&names));
    if (names.is_failed) out.is_failed = true;
    rk_buf_fini(&names);
    near->link = link;
    near->is_begun = false;
    near->asked_ms = now;
    write_out(link, &out);
}

static void ask(struct rk_near_stream *near, uint64_t now)
{
    struct rk_buf out;
    rk_buf_init(&out);
    rk_envelope_request(&out, next_id(near), "events.complete");
    rk_pack_map(&out, 1);
    rk_pack_string(&out, "stream");
    rk_pack_uint(&out, 1);
    near->asked_ms = now;
    write_out(near->link, &out);
}

void rk_near_tick(struct rukun_client *client, uint64_t now)
{
    struct rk_near_stream *near = client->near;
    if (near->link == NULL && atomic_load(&near->count) == 0) return;
    pthread_mutex_lock(&client->lock);
    bool is_wanted = atomic_load(&near->count) != 0 && !client->is_closing;
    bool is_same = near->version == near->told_version;
    uint64_t bound = stale_ms(client);
    uint64_t grant_count = client->calls->grant_count;
    pthread_mutex_unlock(&client->lock);
    near->next_ms = UINT64_MAX;
    if (!is_wanted) {
        leave(near);
        return;
    }
    if (near->link != NULL && near->asked_ms != 0 && now - near->asked_ms > bound / 2)
        leave(near);
    if (near->link == NULL || (!is_same && near->asked_ms == 0)) {
        struct rk_link *link = near->link != NULL ? near->link : choose(client);
        near->next_ms = now + AGAIN_MS;
        if (link == NULL) return;
        begin(client, link, now);
    }
    uint64_t pause = bound / 4 > ASK_MIN_MS ? bound / 4 : ASK_MIN_MS;
    if (near->asked_ms == 0 &&
        (now - near->fresh_ms >= pause || atomic_load(&near->barrier) == RK_NEAR_NEEDED)) {
        near->asked_grants = grant_count;
        ask(near, now);
    }
    near->next_ms =
        near->asked_ms != 0 ? near->asked_ms + bound / 2 + 1 : near->fresh_ms + pause;
}

uint64_t rk_near_next(const struct rukun_client *client)
{
    return atomic_load(&client->near->count) != 0 ? client->near->next_ms : UINT64_MAX;
}

void rk_near_closed(struct rk_link *link)
{
    struct rk_near_stream *near = link->client->near;
    if (near->link != link) return;
    near->link = NULL;
    near->is_begun = false;
    near->asked_ms = 0;
}

/* --- what is told ------------------------------------------------------------------- */

/* (lock) */
static void clear_all(struct rukun_client *client)
{
    rk_list_each (at, &client->near->all) {
        struct rukun_near *near = RK_CONTAINER(at, struct rukun_near, link);
        rk_near_table_clear(&near->table, RK_SLICE_EMPTY);
    }
}

void rk_near_reset(struct rukun_client *client)
{
    pthread_mutex_lock(&client->lock);
    clear_all(client);
    client->near->history = 0;
    pthread_mutex_unlock(&client->lock);
}

static void begun(struct rukun_client *client, const msgpack_object *body)
{
    uint32_t group = 0;
    uint64_t index = 0;
    bool is_gap = rk_unpack_is_true_at(body, "gap");
    note_place(client, rk_unpack_text_at(body, "position"), 0, &group, &index);
    client->near->is_begun = true;
    client->near->asked_ms = 0;
    pthread_mutex_lock(&client->lock);
    if (is_gap) clear_all(client);
    /* One that came since then is told of when the node is asked anew. */
    if (client->near->version == client->near->told_version) {
        rk_list_each (at, &client->near->all) {
            struct rukun_near *near = RK_CONTAINER(at, struct rukun_near, link);
            /* What layers over it kept before may have changed unheard. */
            if (!atomic_exchange(&near->is_told, true))
                rk_near_table_clear(&near->table, RK_SLICE_EMPTY);
        }
    }
    pthread_mutex_unlock(&client->lock);
}

static void confirmed(struct rukun_client *client, const msgpack_object *body)
{
    struct rk_near_stream *stream = client->near;
    uint32_t group = 0;
    uint64_t index = 0;
    note_place(client, rk_unpack_text_at(body, "position"), 0, &group, &index);
    stream->fresh_ms = stream->asked_ms;
    stream->asked_ms = 0;
    pthread_mutex_lock(&client->lock);
    /* After a grant that came meanwhile, only another read makes the next request urgent.
     */
    bool is_open = stream->asked_grants == client->calls->grant_count;
    atomic_store(&stream->barrier, is_open ? RK_NEAR_OPEN : RK_NEAR_CLOSED);
    rk_list_each (at, &client->near->all) {
        struct rukun_near *near = RK_CONTAINER(at, struct rukun_near, link);
        if (is_open && atomic_load(&near->is_told))
            atomic_store_explicit(&near->table.board[0], stream->fresh_ms + near->stale_ms,
                                  memory_order_release);
    }
    pthread_mutex_unlock(&client->lock);
}

void rk_near_answer(struct rk_link *link, uint64_t id, bool is_problem,
                    const msgpack_object *body)
{
    struct rk_near_stream *near = link->client->near;
    if (near->link != link || near->asked_ms == 0 || near->expected != id) return;
    if (is_problem)
        leave(near);
    else if (!near->is_begun)
        begun(link->client, body);
    else
        confirmed(link->client, body);
}

void rk_near_event(struct rk_link *link, const msgpack_object *event)
{
    struct rukun_client *client = link->client;
    uint32_t group = 0;
    uint64_t index = 0;
    if (client->near->link != link) return;
    bool is_gap =
        rk_slice_is_equal(rk_unpack_text_at(event, "kind"), RK_SLICE_LITERAL("gap"));
    struct rk_slice cache = rk_unpack_text_at(event, "cache"),
                    key = rk_unpack_text_at(event, "key"),
                    tag = rk_unpack_text_at(event, "tag");
    note_place(client, rk_unpack_text_at(event, "position"), is_gap ? 0 : 1, &group,
               &index);
    pthread_mutex_lock(&client->lock);
    if (is_gap) clear_all(client);
    rk_list_each (at, &client->near->all) {
        struct rukun_near *near = RK_CONTAINER(at, struct rukun_near, link);
        if (is_gap || !rk_slice_is_equal(cache, rk_slice_of_string(near->cache))) continue;
        if (key.size > 0)
            rk_near_table_change(&near->table, key, index);
        else if (tag.size > 0)
            rk_near_table_untag(&near->table, tag);
        else
            rk_near_table_clear(&near->table, rk_unpack_text_at(event, "prefix"));
    }
    pthread_mutex_unlock(&client->lock);
}
