/* health.h - which members complete round trips and acknowledge log entries.
 *
 * Every node reports which members it reaches, and every leader reports which members
 * acknowledge its entries. Any node can therefore judge any member. */
#ifndef RK_HOST_NODE_HEALTH_H
#define RK_HOST_NODE_HEALTH_H

#include "host/loop/loop.h"

struct rk_member;
struct rk_node;
struct rk_node_group;

/* If several apply to a member, the first one is reported. */
enum rk_health {
    RK_HEALTH_OK,
    RK_HEALTH_EMPTY,
    RK_HEALTH_DOWN,
    RK_HEALTH_ONE_WAY,
    RK_HEALTH_CORRUPT,
    RK_HEALTH_OUTDATED,
    RK_HEALTH_STOPPING,
    RK_HEALTH_DISK_HUNG,
    RK_HEALTH_PAUSED,
    RK_HEALTH_DISK_LOW,
    RK_HEALTH_DISK_SLOW,
    RK_HEALTH_THROTTLED,
    RK_HEALTH_BEHIND,
    RK_HEALTH_PARTITIONED, /* from a third member, while this node reaches both */
    RK_HEALTH_LINK_SLOW,
};

/* A set of members, by number. */
struct rk_numbers {
    uint32_t count;
    uint64_t numbers[RK_HOST_PEERS_MAX];
};

struct rk_member_health {
    bool has_report; /* false until its first node status */
    bool is_stopping;
    struct rk_numbers reached; /* the members that it hears and is connected to */
    uint64_t empty_ms;         /* boot time of the last probe from another disk; 0: none */
    uint64_t behind_ms; /* boot time since which it lags in some group; 0: it does not */
};

struct rk_group_health {
    uint64_t term;            /* of the leader that measured `acking`; 0: none has */
    struct rk_numbers acking; /* the members that acknowledge its entries */
    /* On the leader: a member must have the entries up to due_index. next_index takes its
     * place at next_ms. */
    uint64_t due_index, next_index, next_ms;
};

bool rk_numbers_have(const struct rk_numbers *set, uint64_t number);
void rk_numbers_add(struct rk_numbers *set, uint64_t number);
void rk_numbers_encode(struct rk_buf *out, const struct rk_numbers *set);
struct rk_numbers rk_numbers_decode(struct rk_reader *in);

/* Updates this node's report, and sends it if it has changed. Call the first in every
 * iteration, and the second at every heartbeat. */
void rk_health_check(struct rk_node *node);
void rk_health_beat(struct rk_node *node);
/* The report, at the end of the node status section. `in` may be at its end. */
void rk_health_encode(const struct rk_node *node, struct rk_buf *out);
void rk_health_receive(struct rk_node *node, struct rk_member *from, struct rk_reader *in);

/* The longest time that a member can be silent without counting as down. */
uint64_t rk_health_window_ms(const struct rk_node *node);
bool rk_health_hears(const struct rk_node *node, const struct rk_member *member);
/* Whether messages pass in both directions between two members, as far as is known here. */
bool rk_health_are_linked(const struct rk_node *node, const struct rk_member *one,
                          const struct rk_member *other);
/* Whether they also pass quickly enough for one to win the vote of the other. */
bool rk_health_can_elect(const struct rk_node *node, const struct rk_member *one,
                         const struct rk_member *other);
/* Whether the member completes round trips with this node and stores the group's entries.
 * False for all members while the group has no leader. */
bool rk_health_is_acking(const struct rk_node_group *group, const struct rk_member *member);
/* The members that have made the entry durable. This node must lead the group. */
struct rk_numbers rk_health_holders(const struct rk_node_group *group, uint64_t index);

enum rk_health rk_health_of(const struct rk_node *node, const struct rk_member *member);
const char *rk_health_name(enum rk_health health);
/* Writes a sentence such as "node n2 is down". health must not be RK_HEALTH_OK. */
void rk_health_print(char out[RK_HOST_WHY_SIZE], const struct rk_node *node,
                     const struct rk_member *member, enum rk_health health,
                     bool has_remedy);
#endif
