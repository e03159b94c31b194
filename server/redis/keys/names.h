/* names.h - users' names as parts of Redis keys: %, :, { and } are %-escaped, so that a key
 * can be read and taken apart again, and its hash tag is the name and nothing else. */
#ifndef RK_REDIS_NAMES_H
#define RK_REDIS_NAMES_H

#include "base/bytes.h"

/* After the key prefix: the invalidations whose entries have yet to be deleted. */
#define RK_REDIS_CLEAR_TASKS "{cache:names}:clears"
/* Likewise: the caches with invalid entries or unused tags. */
#define RK_REDIS_RECLAIM_TASKS "{cache:names}:reclaims"

void rk_redis_name_escape(struct rk_buf *out, struct rk_slice name);
/* RK_EINVAL: not what escape makes; out is as it was. */
RK_MUST_CHECK enum rk_status rk_redis_name_unescape(struct rk_buf *out,
                                                    struct rk_slice text);
/* The same for the pattern of SCAN MATCH: *, ?, [, ] and \ stand for themselves too. */
void rk_redis_name_pattern(struct rk_buf *out, struct rk_slice name);
/* Appends the key of a cache's entry; an empty cache is the default one. */
void rk_redis_cache_key(struct rk_buf *out, const char *prefix, struct rk_slice cache,
                        struct rk_slice key);

/* Follows the key of an entry with the same name. lua/caches/cache_tags.lua explains tags.
 */
#define RK_REDIS_TAG_SUFFIX ":tag"

/* An item of the field `tags` of an entry. */
struct rk_redis_tag {
    struct rk_slice generation; /* in decimal */
    struct rk_slice name;       /* escaped */
};

/* Takes the first item off the field. False: none is left. */
bool rk_redis_tag_take(struct rk_redis_tag *out, struct rk_slice *tags);
/* Appends an item with this generation for each distinct name. */
void rk_redis_tags_print(struct rk_buf *out, const struct rk_slice *names, uint32_t count,
                         const char *generation);
/* Appends the key of a tag, given that of an entry in the same cache. */
void rk_redis_tag_key(struct rk_buf *out, struct rk_slice entry, struct rk_redis_tag tag);
/* Appends each unescaped name and a NUL. RK_EINVAL: one is not what escape makes. */
RK_MUST_CHECK enum rk_status rk_redis_tags_join(struct rk_buf *out, struct rk_slice tags);
/* Splits what that has appended into at most `max` names, and returns their count. */
uint32_t rk_redis_tags_split(struct rk_slice *out, uint32_t max, struct rk_slice joined);
#endif
