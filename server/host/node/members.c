#include "host/node/node_internal.h"

#include <inttypes.h>

/* --- Membership
 *
 * The member table is part of group 0. It changes through `cluster.add`, `promote`,
 * `remove` and `replace`. The leader of group 0 also proposes a whole table when a disk
 * joins, an address changes or a removal finishes. Such a table applies only if its
 * version directly follows the current one.
 *
 * Every node stores the newest table that it knows in its node record. A node with an
 * old table may be dropping the frames of a leader that it does not know, so members
 * send it *table*. It takes that at once only from the leader of group 0, and from
 * another peer after three election timeouts without a leader. A design decision
 * (docs/internals/decisions/consensus.md) has the reasons.
 *
 * *Table* is the only section that a node accepts from an unknown name in its own
 * cluster. A node knows that it was removed if its number is below the next number and
 * not in the table. */

/* The nodes as this one knows them: of --peers before birth, of the member table after. The
 * table comes with what group 0 applies, and from others when this node was away for so
 * long that it would not know those who could tell it. */

enum { GHOST_MS = 60000, TABLE_AGAIN_MS = 1000, DEAF_MS = 900 };

struct rk_member *rk_node_member_by_name(const struct rk_node *node, struct rk_slice name)
{
    for (uint32_t i = 0; i < node->member_count; i++)
        if (rk_slice_is_equal(rk_slice_of_string(node->members[i]->name), name))
            return node->members[i];
    return NULL;
}

struct rk_member *rk_node_member_by_number(const struct rk_node *node, uint64_t number)
{
    for (uint32_t i = 0; number != 0 && i < node->member_count; i++)
        if (node->members[i]->number == number) return node->members[i];
    return NULL;
}

bool rk_member_is_up(const struct rk_node *node, const struct rk_member *member)
{
    const struct rk_loop *loop = node->loop;
    return member == node->self ||
           (member->heard_ms != 0 &&
            rk_loop_now(loop) - member->heard_ms <= loop->election_timeout_ms);
}

/* A single report is normal, because a member greets before it has heard this node. */
void rk_member_report_hearing(const struct rk_node *node, struct rk_member *member,
                              bool hears)
{
    uint64_t now = rk_loop_now(node->loop);
    if (hears || member->unheard_ms == 0) member->unheard_ms = hears ? 0 : now;
    member->is_deaf = !hears && now - member->unheard_ms >= DEAF_MS;
}

bool rk_node_text_take(char *out, size_t size, struct rk_slice text)
{
    if (text.size >= size || (text.size > 0 && memchr(text.data, 0, text.size) != NULL))
        return false;
    if (text.size > 0) memcpy(out, text.data, text.size);
    out[text.size] = '\0';
    return true;
}

static struct rk_slice text_of(const char *text)
{
    return text == NULL ? RK_SLICE_EMPTY : rk_slice_of_string(text);
}

/* --- who is known -------------------------------------------------------------------- */

/* What was under way under its old number ends. */
static void renumber(struct rk_node *node, struct rk_member *member, uint64_t number)
{
    struct rk_loop *loop = node->loop;
    if (member->number == number) return;
    if (loop->is_running) node->outside.snapshot_stop(node->outside.context, member);
    if (loop->is_running && member->number != 0) {
        /* Its links may stay up, but it can deliver no response to a client any more. */
        rk_node_link_lost(node, member);
        rk_node_home_lost(node, member);
    }
    rk_node_review_finish(node, member);
    member->number = number;
    rk_list_each (link, &member->taken)
        RK_CONTAINER(link, struct rk_call, origin_link)->home = number;
    member->disk = 0;
    member->heard_ms = 0;
    member->wall_lead_ms = 0;
    member->probe_ms = 0;
    member->is_damaged = false;
    if (member != node->self) member->is_outdated = false;
    member->lag_until_ms = 0;
    member->health = (struct rk_member_health){0};
    /* has_reported stays: a name with two leaving rows gets its former number back. */
    member->witness =
        (struct rk_member_witness){.has_reported = member->witness.has_reported};
    member->latency = (struct rk_member_latency){0};
    if (member != node->self) member->placement = (struct rk_placement_report){0};
    memset(member->condition.usage.levels, 0, sizeof(member->condition.usage.levels));
}

static bool evict(struct rk_node *node, struct rk_member *member)
{
    const struct rk_loop *loop = node->loop;
    uint32_t at = 0;
    /* A snapshot from it may be on another thread or half installed. */
    if (loop->is_running && node->outside.is_sender(node->outside.context, member))
        return false;
    renumber(node, member, 0);
    rk_node_link_lost(node, member);
    rk_node_home_lost(node, member);
    rk_node_review_finish(node, member);
    while (node->members[at] != member)
        at++;
    node->member_count--;
    memmove(&node->members[at], &node->members[at + 1],
            (node->member_count - at) * sizeof(node->members[0]));
    for (int link = 0; link < RK_LINK_COUNT; link++)
        rk_buf_fini(&member->links[link].out);
    rk_free(member);
    node->members_version++;
    return true;
}

static bool evict_one(struct rk_node *node)
{
    for (uint32_t i = 0; i < node->member_count; i++) {
        struct rk_member *member = node->members[i];
        if (member != node->self && member->number == 0 && evict(node, member)) return true;
    }
    return false;
}

static uint32_t free_place(const struct rk_node *node)
{
    uint32_t at = 0;
    for (uint32_t i = 0; i < node->member_count; i++) {
        if (node->members[i]->at != at) continue;
        at++;
        i = UINT32_MAX; /* from the start: a few members */
    }
    return at;
}

/* Finds or adds; members stay sorted by name. RK_EINVAL: a bad name. RK_ELIMIT: too many.
 */
static enum rk_status member_make(struct rk_member **out, struct rk_node *node,
                                  struct rk_slice name)
{
    struct rk_loop *loop = node->loop;
    struct rk_member *member = rk_node_member_by_name(node, name);
    *out = member;
    if (member != NULL) return RK_OK;
    if (name.size == 0) return RK_EINVAL;
    if (node->member_count == RK_HOST_PEERS_MAX && (loop->number == 0 || !evict_one(node)))
        return RK_ELIMIT;
    member = rk_calloc(1, sizeof(*member));
    if (member == NULL) return RK_ENOMEM;
    if (!rk_node_text_take(member->name, sizeof(member->name), name)) {
        rk_free(member);
        return RK_EINVAL;
    }
    rk_list_init(&member->forwarded);
    rk_list_init(&member->taken);
    rk_list_init(&member->review.forwarded);
    rk_list_init(&member->review.taken);
    for (int link = 0; link < RK_LINK_COUNT; link++)
        rk_buf_init(&member->links[link].out);
    member->at = free_place(node);
    uint32_t at = node->member_count++;
    for (; at > 0 && strcmp(node->members[at - 1]->name, member->name) > 0; at--)
        node->members[at] = node->members[at - 1];
    node->members[at] = member;
    node->members_version++;
    *out = member;
    return RK_OK;
}

bool rk_member_addresses_take(struct rk_member *member, struct rk_slice peer,
                              struct rk_slice http, struct rk_slice rpc)
{
    return rk_node_text_take(member->peer, sizeof(member->peer), peer) &&
           rk_node_text_take(member->http, sizeof(member->http), http) &&
           rk_node_text_take(member->rpc, sizeof(member->rpc), rpc);
}

enum rk_status rk_node_members_of_options(struct rk_node *node,
                                          const struct rk_host_options *options)
{
    struct rk_loop *loop = node->loop;
    enum rk_status status;
    node->bootstrap_wait_ms = options->bootstrap_wait_ms;
    node->has_peers_setting = options->has_peers_setting;
    if (!rk_node_text_take(node->cluster_wish, sizeof(node->cluster_wish),
                           text_of(options->cluster)))
        return RK_EINVAL;
    for (uint32_t i = 0; i < options->peer_count; i++) {
        const struct rk_host_peer *peer = &options->peers[i];
        struct rk_member *member;
        status = member_make(&member, node, text_of(peer->name));
        if (status != RK_OK) return status == RK_ENOMEM ? status : RK_EINVAL;
        if (!rk_member_addresses_take(member, text_of(peer->peer), text_of(peer->http),
                                      text_of(peer->rpc)))
            return RK_EINVAL;
    }
    status = member_make(&node->self, node, rk_slice_of_string(loop->name));
    if (status != RK_OK) return status == RK_ENOMEM ? status : RK_EINVAL;
    rk_placement_init(node, options);
    memcpy(node->self->condition.usage.bounds, options->bounds,
           sizeof(node->self->condition.usage.bounds));
    if (!rk_member_addresses_take(node->self, text_of(options->self.peer),
                                  text_of(options->self.http), text_of(options->self.rpc)))
        return RK_EINVAL;
    return RK_OK;
}

/* --- the table ----------------------------------------------------------------------- */

/* An address that the table changed; what the node itself told meanwhile stays. */
static void address_take(char *address, struct rk_slice before, struct rk_slice now)
{
    if (now.size > 0 && (address[0] == '\0' || !rk_slice_is_equal(before, now)))
        (void)rk_node_text_take(address, RK_HOST_ADDRESS_MAX, now);
}

static enum rk_status row_take(struct rk_node *node, struct rk_member_table *table,
                               const struct rk_member_row *row,
                               const struct rk_member_row *before)
{
    struct rk_loop *loop = node->loop;
    const struct rk_member_row none = {0};
    bool is_own = rk_slice_is_equal(row->name, rk_slice_of_string(loop->name));
    if (is_own && row->number != loop->number) return RK_OK;
    if (row->wish == RK_MEMBER_LEAVING && rk_member_table_find(table, row->name) != NULL)
        return RK_OK; /* replaced: the name belongs to another number now */
    struct rk_member *member;
    enum rk_status status = member_make(&member, node, row->name);
    if (status != RK_OK) return status;
    renumber(node, member, row->number);
    member->disk = row->disk;
    member->wish = row->wish;
    member->gone_ms = 0;
    if (is_own) return RK_OK;
    if (before == NULL) before = &none;
    address_take(member->peer, before->peer, row->peer);
    address_take(member->http, before->http, row->http);
    address_take(member->rpc, before->rpc, row->rpc);
    return RK_OK;
}

static bool has_name(const struct rk_member_table *table, const char *name)
{
    for (uint32_t i = 0; i < table->count; i++)
        if (rk_slice_is_equal(table->rows[i].name, rk_slice_of_string(name))) return true;
    return false;
}

static void own_check(struct rk_node *node, struct rk_member_table *table)
{
    struct rk_loop *loop = node->loop;
    const struct rk_member_row *own = rk_member_table_number(table, loop->number);
    bool is_removed = own == NULL || (own->wish == RK_MEMBER_LEAVING &&
                                      rk_member_table_find(table, own->name) != NULL);
    node->self->number = loop->number;
    node->self->disk = node->disk;
    node->self->wish = own == NULL ? RK_MEMBER_LEAVING : own->wish;
    if (is_removed && !node->is_removed)
        rk_loop_log(loop, RK_LOG_ERROR,
                    "node number %" PRIu64
                    " was removed from the cluster and no longer serves requests; to "
                    "rejoin, add it again and start it with an empty data directory",
                    loop->number);
    node->is_removed = is_removed;
}

enum rk_status rk_node_table_take(struct rk_node *node, struct rk_slice bytes)
{
    struct rk_loop *loop = node->loop;
    struct rk_member_table table, before;
    enum rk_status status = rk_member_table_decode(&table, bytes);
    if (status != RK_OK) return status;
    if (rk_member_table_decode(&before, rk_buf_slice(&node->table)) != RK_OK)
        before.count = 0;
    /* First who goes, so that there is room for who comes. */
    for (uint32_t i = 0; i < node->member_count; i++) {
        struct rk_member *member = node->members[i];
        if (member == node->self || has_name(&table, member->name)) continue;
        renumber(node, member, 0);
        if (member->gone_ms == 0) member->gone_ms = rk_loop_now(loop) + 1;
    }
    for (uint32_t i = 0; i < table.count; i++) {
        status = row_take(node, &table, &table.rows[i],
                          rk_member_table_number(&before, table.rows[i].number));
        if (status != RK_OK) return status;
    }
    own_check(node, &table);
    rk_buf_reset(&node->table);
    rk_buf_append_slice(&node->table, bytes);
    node->table_version = table.version;
    node->members_version++;
    rk_shard_wake(node->shard);
    return rk_buf_check(&node->table);
}

static bool is_newer(const struct rk_node *node, struct rk_slice bytes)
{
    struct rk_member_table table;
    return bytes.size != 0 && rk_member_table_decode(&table, bytes) == RK_OK &&
           table.version > node->table_version;
}

/* A newer table: known here from now on, also after a restart. */
static void table_follow(struct rk_node *node, struct rk_slice bytes)
{
    struct rk_loop *loop = node->loop;
    if (!is_newer(node, bytes)) return;
    enum rk_status status = rk_node_table_take(node, bytes);
    if (status == RK_OK) status = rk_node_identity_write(node);
    if (status != RK_OK) rk_loop_fatal(loop, status, "cannot save the member table");
}

void rk_node_members_applied(struct rk_node *node)
{
    table_follow(node, rk_machine_members(rk_group_machine(node->groups[0].of)));
}

/* TABLE: blob member table. For a node of this cluster that is behind, or whose frame does
 * not fit what is known here: one of the two is behind, or it was removed. */
void rk_node_table_send(struct rk_node *node, struct rk_member *to)
{
    struct rk_loop *loop = node->loop;
    uint64_t now = rk_loop_now(loop);
    if (node->is_removed || (to->table_ms != 0 && now - to->table_ms < TABLE_AGAIN_MS))
        return;
    to->table_ms = now;
    struct rk_buf *out = rk_node_section(node, to, RK_LINK_CONTROL, RK_SECTION_TABLE);
    rk_buf_blob(out, rk_buf_slice(&node->table));
    rk_node_section_end(node, to, RK_LINK_CONTROL);
}

/* An empty node adds the members of a cluster that has its name to its peers. They answer
 * its probes with the command that replaces it, and let it join afterwards. */
static void peers_learn(struct rk_node *node, struct rk_slice bytes)
{
    struct rk_member_table table;
    if (rk_member_table_decode(&table, bytes) != RK_OK ||
        !has_name(&table, node->self->name))
        return;
    for (uint32_t i = 0; i < table.count; i++) {
        const struct rk_member_row *row = &table.rows[i];
        struct rk_member *member;
        if (rk_node_member_by_name(node, row->name) == NULL &&
            member_make(&member, node, row->name) == RK_OK)
            address_take(member->peer, RK_SLICE_EMPTY, row->peer);
    }
}

void rk_node_table_receive(struct rk_node *node, const struct rk_member *from,
                           const struct rk_cluster_id *cluster, struct rk_slice body)
{
    struct rk_loop *loop = node->loop;
    struct rk_reader in;
    rk_reader_init(&in, body);
    struct rk_slice table = rk_read_blob(&in);
    if (loop->number == 0 && node->has_sighted_cluster && !in.is_failed) {
        peers_learn(node, table);
        return;
    }
    if (!loop->is_running || cluster->high != node->cluster.high ||
        cluster->low != node->cluster.low || rk_reader_check(&in, true) != RK_OK) {
        loop->metrics.frames_dropped++;
        return;
    }
    if (is_newer(node, table) && rk_offers_accept(node, from, table))
        table_follow(node, table);
}

/* Those who are in the table no more are told so for a while, then forgotten. */
void rk_node_ghosts_check(struct rk_node *node)
{
    struct rk_loop *loop = node->loop;
    uint64_t now = rk_loop_now(loop);
    for (uint32_t i = 0; i < node->member_count; i++) {
        struct rk_member *member = node->members[i];
        if (member == node->self || member->number != 0 || member->gone_ms == 0 ||
            now < member->gone_ms + GHOST_MS)
            continue;
        if (evict(node, member)) return;
    }
}

uint64_t rk_node_members_version(const struct rk_node *node)
{
    return node->members_version;
}
