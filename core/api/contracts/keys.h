/* keys.h - how both engines store unique keys and publish IDs.
 *
 * A key belongs to a topic and a tenant. Its stored name is the key, a NUL and the tenant,
 * which is empty for a message without one.
 *
 * Before RK_COMPOSITION_VERSION, the stored name is the key alone. A lookup therefore tries
 * that name second. A message that holds such a name holds it for its own tenant. A window
 * with such a name matches every tenant until it expires.
 *
 * The hidden key of a dead letter starts with a NUL, and has no tenant: see dead_letter.h.
 */
#ifndef RK_API_KEYS_H
#define RK_API_KEYS_H

#include "api/request.h"

enum { RK_STORED_KEY_MAX = 2 * RK_NAME_MAX + 1 };

struct rk_key {
    struct rk_slice name, tenant;
};

static inline bool rk_key_is_hidden(struct rk_slice name)
{
    return name.size != 0 && name.data[0] == '\0';
}

/* `out` needs space for the name, a NUL and the tenant. */
static inline struct rk_slice rk_key_join(uint8_t *out, struct rk_key key)
{
    if (key.name.size != 0) memcpy(out, key.name.data, key.name.size);
    out[key.name.size] = '\0';
    if (key.tenant.size != 0)
        memcpy(out + key.name.size + 1, key.tenant.data, key.tenant.size);
    return rk_slice_of(out, key.name.size + 1 + key.tenant.size);
}

/* The key in a stored name of either form. */
static inline struct rk_slice rk_key_name(struct rk_slice stored)
{
    size_t size = stored.size != 0;
    while (size < stored.size && stored.data[size] != '\0')
        size++;
    return rk_slice_of(stored.data, size);
}
#endif
