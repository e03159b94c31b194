/* zone.h - time zones from TZif files (RFC 9636), without the C library's global zone.
 *
 * Times are seconds since 1970 without leap seconds. A NULL zone is UTC. */
#ifndef RK_CRON_ZONE_H
#define RK_CRON_ZONE_H

#include "base/bytes.h"

enum {
    RK_ZONE_FILE_MAX = 65536,
    RK_ZONE_OFFSET_MAX = 26 * 3600, /* no offset reaches this, in either direction */
};

struct rk_zone;

/* Whether the name has the form of an IANA zone name. Such a name is a relative path
 * without "." or "..", so it stays inside the zone directory. */
bool rk_zone_name_is_valid(struct rk_slice name);

/* Appends the file of a zone with a valid name to `out`. RK_ENOENT: there is no such zone.
 * RK_EUNAVAILABLE: no zone data is installed. RK_EIO, RK_EPROTO, RK_ENOMEM. */
typedef enum rk_status (*rk_zone_reader)(struct rk_buf *out, const char *name);

/* Parses a TZif file. RK_EPROTO: it is corrupt or not TZif. RK_EUNSUPPORTED: it counts leap
 * seconds, as the zones under right/ do. RK_ENOMEM. */
RK_MUST_CHECK enum rk_status rk_zone_new(struct rk_zone **out, struct rk_slice file);
void rk_zone_free(struct rk_zone *zone);

struct rk_zone_span {
    int32_t offset; /* local time minus UTC */
    int64_t end;    /* the offset holds at least until just before this time */
};

/* The offset at a time from the year 1900 on. The span's end is after that time. */
struct rk_zone_span rk_zone_span_at(const struct rk_zone *zone, int64_t time);
#endif
