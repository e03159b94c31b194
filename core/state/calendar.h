/* calendar.h - calendar time, which is group time plus a replicated offset.
 *
 * Group time never goes back, so it cannot follow a clock that was fast and is corrected.
 * It stays the clock for durations. Cron, `deliver_at` and reported timestamps use calendar
 * time. The offset is 0 until a leader corrects it, from RK_RECOVERY_VERSION on. */
#ifndef RK_STATE_CALENDAR_H
#define RK_STATE_CALENDAR_H

#include "state/machine.h"

int64_t rk_calendar_offset(const struct rk_machine *machine);
/* These two convert with the current offset. UINT64_MAX means never, and stays. */
uint64_t rk_calendar_time(const struct rk_machine *machine, uint64_t group_ms);
uint64_t rk_calendar_group_time(const struct rk_machine *machine, uint64_t calendar_ms);
/* The time to report for an event: what the calendar showed then, so that a correction does
 * not change the past. 0 means none, and stays. */
uint64_t rk_calendar_timestamp(const struct rk_machine *machine, uint64_t group_ms);

/* Appends the encoded request that sets the offset. */
void rk_calendar_request(int64_t offset_ms, struct rk_buf *out);
#endif
