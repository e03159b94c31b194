/* The hot messages of a topic in publish order: all, those of each group, and those of each
 * enum rk_message_index. */
#include "state/queues/queues.h"

#include "base/alloc.h"
#include "state/queues/relocate.h"
#include "state/queues/tenants/flow.h"

static struct rk_tree_key key_at(uint64_t order)
{
    return (struct rk_tree_key){order, 0, 0};
}

static struct rk_tree_key key_after(uint64_t order)
{
    return (struct rk_tree_key){order, 1, 0};
}

static struct rk_tree_key topic_key(const struct rk_tree_node *node)
{
    return key_at(RK_CONTAINER_CONST(node, struct rk_message, topic_node)->order);
}

static struct rk_tree_key group_key(const struct rk_tree_node *node)
{
    return key_at(RK_CONTAINER_CONST(node, struct rk_message, group_node)->order);
}

static struct rk_tree_key link_key(const struct rk_tree_node *node)
{
    return key_at(RK_CONTAINER_CONST(node, struct rk_index_link, node)->message->order);
}

size_t rk_index_link_count(const struct rk_message_parts *parts, enum rk_message_index end)
{
    bool is_grouped = parts->group.size != 0 && !rk_group_is_hidden(parts->group);
    return (size_t)(end > RK_INDEX_TENANT && parts->tenant.size != 0) +
           (end > RK_INDEX_BLOCKING && is_grouped) +
           (end > RK_INDEX_LETTERS && parts->source.size != 0);
}

static struct rk_index_link *link_of(struct rk_message *message,
                                     enum rk_message_index index)
{
    const size_t align = _Alignof(struct rk_index_link);
    const struct rk_message_parts parts = {.group = rk_message_group(message),
                                           .tenant = rk_message_tenant(message),
                                           .source = rk_message_source(message)};
    size_t size = (size_t)(parts.source.data - (uint8_t *)message) + parts.source.size;
    struct rk_index_link *links =
        (void *)((uint8_t *)message + (size + align - 1) / align * align);
    return links + rk_index_link_count(&parts, index);
}

void rk_index_change(struct rk_tree *tree, struct rk_message *message,
                     enum rk_message_index index, uint64_t sign)
{
    struct rk_index_link *link = link_of(message, index);
    link->message = message;
    if (sign == 1)
        rk_tree_insert(tree, &link->node, link_key);
    else
        rk_tree_remove(tree, &link->node, link_key);
}

static void index_relink(struct rk_tree *tree, struct rk_message *to,
                         struct rk_message *from, enum rk_message_index index)
{
    link_of(to, index)->message = to;
    rk_relink_tree(tree, &link_of(to, index)->node, &link_of(from, index)->node, link_key);
}

struct rk_digest rk_group_digest(struct rk_slice group, struct rk_slice tenant)
{
    uint8_t joined[1 + RK_STORED_KEY_MAX];
    if (group.data[0] != RK_GROUP_OF_TENANT) return rk_digest_of(group);
    return rk_digest_of(rk_key_join(joined, (struct rk_key){group, tenant}));
}

static struct rk_order_group *group_find(const struct rk_topic *topic,
                                         struct rk_digest digest)
{
    struct rk_map_node *node =
        rk_map_find(&topic->groups, rk_slice_of(&digest, sizeof(digest)));
    return node != NULL ? RK_CONTAINER(node, struct rk_order_group, node) : NULL;
}

/* NULL without memory. */
static struct rk_order_group *group_ensure(struct rk_topic *topic, struct rk_digest digest)
{
    struct rk_order_group *group = group_find(topic, digest);
    if (group != NULL) return group;
    group = rk_calloc(1, sizeof(*group));
    if (group == NULL) return NULL;
    group->digest = digest;
    group->node.key = rk_slice_of(&group->digest, sizeof(group->digest));
    if (rk_map_insert(&topic->groups, &group->node) == RK_OK) return group;
    rk_free(group);
    return NULL;
}

enum rk_status rk_order_insert(struct rk_message *message)
{
    struct rk_topic *topic = message->topic;
    if (message->group_size != 0) {
        message->group = group_ensure(
            topic, rk_group_digest(rk_message_group(message), rk_message_tenant(message)));
        if (message->group == NULL) return RK_ENOMEM;
        rk_tree_insert(&message->group->messages, &message->group_node, group_key);
    }
    if (message->source_size != 0)
        rk_index_change(&topic->dead_letters, message, RK_INDEX_LETTERS, 1);
    if (message->order > topic->highest_order) {
        topic->highest_order = message->order;
        rk_tree_append(&topic->messages, &topic->finger, &message->topic_node);
    } else {
        topic->finger = NULL;
        rk_tree_insert(&topic->messages, &message->topic_node, topic_key);
    }
    return RK_OK;
}

void rk_order_remove(struct rk_message *message)
{
    struct rk_topic *topic = message->topic;
    struct rk_order_group *group = message->group;
    if (topic->finger == &message->topic_node) topic->finger = NULL;
    rk_tree_remove(&topic->messages, &message->topic_node, topic_key);
    if (message->source_size != 0)
        rk_index_change(&topic->dead_letters, message, RK_INDEX_LETTERS, UINT64_MAX);
    if (group == NULL) return;
    message->group = NULL;
    rk_tree_remove(&group->messages, &message->group_node, group_key);
    if (group->messages.root != NULL) return;
    rk_map_remove(&topic->groups, &group->node);
    rk_free(group);
}

void rk_order_relink(struct rk_message *to, struct rk_message *from)
{
    to->topic->finger = NULL;
    rk_relink_tree(&to->topic->messages, &to->topic_node, &from->topic_node, topic_key);
    if (to->group != NULL)
        rk_relink_tree(&to->group->messages, &to->group_node, &from->group_node, group_key);
    if (to->source_size != 0)
        index_relink(&to->topic->dead_letters, to, from, RK_INDEX_LETTERS);
    if (rk_message_may_block(to))
        index_relink(&to->topic->blocking, to, from, RK_INDEX_BLOCKING);
    if (to->tenant_size != 0)
        index_relink(&rk_tenant_find(to->topic, rk_message_tenant(to))->messages, to, from,
                     RK_INDEX_TENANT);
}

/* A group moves with its first message. */
void rk_order_group_relocate(struct rk_relocation *move, struct rk_message *message)
{
    struct rk_order_group *from = message->group;
    struct rk_tree_node *first = &message->group_node, *at = first;
    if (from == NULL || rk_tree_first(&from->messages) != first) return;
    for (int i = 0; at != NULL && i < RK_RELOCATE_REFERRERS_MAX; i++)
        at = rk_tree_next(&from->messages, at, group_key);
    struct rk_order_group *to = at == NULL ? rk_relocate(move, from) : NULL;
    if (to == NULL) return;
    rk_relink_map(&message->topic->groups, &to->node, &from->node);
    for (at = first; at != NULL; at = rk_tree_next(&to->messages, at, group_key))
        RK_CONTAINER(at, struct rk_message, group_node)->group = to;
}

struct rk_message *rk_topic_hot_after(const struct rk_topic *topic, uint64_t order)
{
    struct rk_tree_node *node = rk_tree_seek(&topic->messages, key_after(order), topic_key);
    return node != NULL ? RK_CONTAINER(node, struct rk_message, topic_node) : NULL;
}

struct rk_message *rk_topic_hot_before(const struct rk_topic *topic, uint64_t order)
{
    struct rk_tree_node *node = rk_tree_below(&topic->messages, key_at(order), topic_key);
    return node != NULL ? RK_CONTAINER(node, struct rk_message, topic_node) : NULL;
}

struct rk_message *rk_index_after(const struct rk_tree *tree, uint64_t order)
{
    struct rk_tree_node *node = rk_tree_seek(tree, key_after(order), link_key);
    return node != NULL ? RK_CONTAINER(node, struct rk_index_link, node)->message : NULL;
}

struct rk_message *rk_group_hot_after(const struct rk_topic *topic, struct rk_digest digest,
                                      uint64_t order)
{
    const struct rk_order_group *group = group_find(topic, digest);
    struct rk_tree_node *node =
        group != NULL ? rk_tree_seek(&group->messages, key_after(order), group_key) : NULL;
    return node != NULL ? RK_CONTAINER(node, struct rk_message, group_node) : NULL;
}
