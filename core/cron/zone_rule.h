/* zone_rule.h - the POSIX TZ string at the end of a TZif file (RFC 9636, section 3.3). It
 * gives the offsets after the file's last transition. Private to core/cron. */
#ifndef RK_CRON_ZONE_RULE_H
#define RK_CRON_ZONE_RULE_H

#include "cron/zone.h"

/* When the offset changes in each year. */
struct rk_zone_change {
    char form; /* 'M': month, week and weekday. 'J': day 1 to 365, never February 29.
                  'n': day 0 to 365. */
    int month, week, day;
    int32_t time; /* seconds from that day's local midnight, before the change */
};

struct rk_zone_rule {
    int32_t standard, daylight; /* offsets */
    bool has_daylight;
    struct rk_zone_change start, end; /* of daylight saving time */
};

/* False if the text is malformed. */
bool rk_zone_rule_parse(struct rk_zone_rule *out, struct rk_slice text);
struct rk_zone_span rk_zone_rule_span_at(const struct rk_zone_rule *rule, int64_t time);
#endif
