/* removals.h - which fill tokens a removed key or an invalidated tag has made void.
 *
 * A put with a fill token fails if its key was changed, or one of its tags invalidated,
 * after the token was issued. The entry may be gone by then, and a tag need not have any.
 * One table therefore holds the last RK_REMOVALS_MAX such events of all caches in a group,
 * by the full hash of the name. A record that leaves the table raises one of its own
 * cache's hashed floors (floors.h). That can void the token of another name, but never
 * misses one.
 *
 * The table exists since RK_COMPOSITION_VERSION. */
#ifndef RK_STATE_REMOVALS_H
#define RK_STATE_REMOVALS_H

#include "state/kernel/object.h"

/* Changing these needs a new machine version. */
enum { RK_REMOVALS_MAX = 4096, RK_REMOVAL_BYTES = 32, RK_REMOVALS_BYTES = 256 };

enum rk_removed { RK_REMOVED_KEY, RK_REMOVED_TAG };

struct rk_cache;

/* Voids the tokens from before `floor` for this name. The cache is touched. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_removals_add(struct rk_machine *machine,
                                             const struct rk_apply *apply,
                                             struct rk_cache *cache, enum rk_removed kind,
                                             struct rk_slice name, uint64_t floor);
/* Whether a token that was issued at that log index is void for this name. */
bool rk_removals_void(const struct rk_machine *machine, const struct rk_cache *cache,
                      enum rk_removed kind, struct rk_slice name, uint64_t index);
/* The logical bytes of the cache's hashed floors of tags. */
uint32_t rk_removals_tag_bytes(const struct rk_cache *cache);
/* Frees the table, once the group has no cache. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_removals_clear(struct rk_machine *machine);
/* RK_COMPOSITION_VERSION begins: frees each cache's own table of tags. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_removals_begin(struct rk_machine *machine);

extern const struct rk_object_class rk_removals_classes[];
#endif
