/* rights.h - what a role allows: operations, and the names that they may touch.
 *
 * A rule is a text: an operation, `queue.publish`, an area, `lock.*`, or `*`; after a blank
 * there may be a prefix of names. Then it holds for the locks, topics and cache entries
 * whose names begin so, and for nothing else. An entry of a named cache has the name
 * CACHE/KEY. A dead-letter topic belongs to its topic: "orders/" does not cover
 * "orders/dead", but "orders" and "orders/dead" do. */
#ifndef RK_API_RIGHTS_H
#define RK_API_RIGHTS_H

#include "api/api.h"

/* What a node offers beside its operations; rules name it `cluster.metrics` and
 * `cluster.backup`. Audit entries store these numbers, and no operation may have them. */
enum rk_right { RK_RIGHT_METRICS = 126, RK_RIGHT_BACKUP = 127 };

enum { RK_RIGHT_WORDS = RK_OP_MAX / 64 };

struct rk_right_rule {
    uint64_t ops[RK_RIGHT_WORDS];
    size_t prefix_size;
    uint8_t *prefix; /* owned */
};

struct rk_rights {
    uint64_t all[RK_RIGHT_WORDS];  /* allowed whatever the names, a bit each */
    uint64_t some[RK_RIGHT_WORDS]; /* allowed for names with a prefix of `rules` */
    struct rk_right_rule *rules;   /* owned; those with a prefix */
    uint32_t rule_count;
};

void rk_rights_fini(struct rk_rights *rights); /* zeroed: nothing is allowed */
/* Allows what the rule says, and what goes with it: who may take a lock may have a session
 * for it. RK_EINVAL: there is no such operation, or it has no names and the rule a prefix;
 * error, which may be NULL, says which. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_rights_add(struct rk_rights *rights, struct rk_slice rule,
                                           struct rk_api_error *error);
/* Whether the role is built in. If it is, its permissions are added to rights, which may be
 * NULL. */
bool rk_rights_builtin(struct rk_rights *rights, struct rk_slice role);

static inline bool rk_rights_have(const uint64_t ops[RK_RIGHT_WORDS], uint32_t op)
{
    return (ops[op / 64] >> (op % 64) & 1) != 0;
}
/* Whether all is allowed that can be done with locks, queues and caches, whatever their
 * names. */
bool rk_rights_are_wide(const struct rk_rights *rights);
/* The slow half of the check, for an operation that is in `some` and not in `all`: whether
 * all names in the request are covered. *name becomes the first that is not, as rules spell
 * it, in the arena (NULL: none is wanted). Ids of messages say no names. */
bool rk_rights_cover_request(const struct rk_rights *rights,
                             const struct rk_request *request, struct rk_arena *arena,
                             struct rk_slice *name);
/* Whether queue.publish is allowed for the topics to which the request directs messages. If
 * not, *topic is the first that is missing. The scheduler checks the topic of schedule.run
 * against rk_request.scope. */
bool rk_rights_cover_destinations(const struct rk_rights *rights,
                                  const struct rk_request *request, struct rk_slice *topic);
/* What stands before the keys of a cache: nothing where it is the one without a name. */
struct rk_slice rk_rights_space(struct rk_slice cache);
/* Whether the operation is allowed for the name; space as above, or empty. */
bool rk_rights_cover(const struct rk_rights *rights, uint32_t op, struct rk_slice space,
                     struct rk_slice name);
/* The same for a topic, which may be a dead-letter topic. */
bool rk_rights_cover_topic(const struct rk_rights *rights, uint32_t op,
                           struct rk_slice topic);
/* Whether the operation is allowed for at least one key of the cache that begins with
 * `start`. */
bool rk_rights_reach_cache(const struct rk_rights *rights, uint32_t op,
                           struct rk_slice cache, struct rk_slice start);
/* Whether `rights` allow everything that `other` allows. If not, *op and *prefix (lent by
 * `other`) are the first rule that is missing. */
bool rk_rights_include(const struct rk_rights *rights, const struct rk_rights *other,
                       uint32_t *op, struct rk_slice *prefix);
/* The prefixes for which the operation is allowed, as rk_request.scope. The list is in the
 * arena; the prefixes are lent by `rights`. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_rights_scope(struct rk_strings *out,
                                             const struct rk_rights *rights, uint32_t op,
                                             struct rk_arena *arena);
/* Whether a topic is in such a scope. An empty scope has all topics. */
bool rk_scope_has_topic(struct rk_strings scope, struct rk_slice topic);
/* "lock.info", also of what is no operation. */
const char *rk_right_name(uint32_t op);
#endif
