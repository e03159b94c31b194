/* zoneinfo.h - reads time zone files from $TZDIR, or else from /usr/share/zoneinfo. */
#ifndef RK_RUKUND_ZONEINFO_H
#define RK_RUKUND_ZONEINFO_H

#include "base/bytes.h"

/* An rk_zone_reader, see cron/zone.h. */
RK_MUST_CHECK enum rk_status rk_zoneinfo_read(struct rk_buf *out, const char *name);
#endif
