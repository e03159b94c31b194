/* etags.h - If-Match and If-None-Match (RFC 9110, section 13.1) for entries whose ETag is
 * their version in quotes. */
#ifndef RK_RUKUND_ETAGS_H
#define RK_RUKUND_ETAGS_H

#include "base/status.h"

#include <stdbool.h>
#include <stdint.h>

/* RK_EINVAL: neither "*" nor a list of tags in quotes. */
RK_MUST_CHECK enum rk_status rk_etags_check(const char *list);
/* Whether the list has the tag of this version; 0: there is no entry, which "*" does not
 * match. With is_weak W/"5" is as good as "5", as it is for If-None-Match; If-Match asks
 * for strong tags. The list was checked. */
bool rk_etags_match(const char *list, uint64_t version, bool is_weak);
/* One strong tag that can be a version, and nothing else: *version. */
bool rk_etags_single(const char *list, uint64_t *version);
#endif
