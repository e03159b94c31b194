/* thresholds.h - every threshold of memory pressure, disk pressure and member health.
 *
 * docs/internals/admission.md gives the reasons. */
#ifndef RK_POLICY_THRESHOLDS_H
#define RK_POLICY_THRESHOLDS_H

/* The levels of memory use, in percent of --memory-bytes. Work that must not cause a level
 * stops one margin before it, and work that relieves a level may go past it. */
enum {
    RK_MARGIN = 2,
    RK_HYSTERESIS = 5, /* the levels high and full end this far below their start */

    RK_BUSY = 50, /* the spill budget is halved, and members report each percent */

    RK_EVICTING = 72, /* caches, idle records and then job records are evicted */
    /* Nearly all waiting messages spill, buffers stop growing, free pages are returned. */
    RK_NEAR_EVICTING = RK_EVICTING - RK_MARGIN,
    /* Cache writes wait for evictions. Snapshots keep a log replay below this. */
    RK_PAST_EVICTING = RK_EVICTING + RK_MARGIN,

    RK_HIGH = 80, /* publishes and cache writes are rejected */
    /* Compactions and large consumers load no more, fewer requests may wait, and finished
     * job sets give way if they are the cause. */
    RK_NEAR_HIGH = RK_HIGH - RK_MARGIN,

    /* What is neither a message nor evictable stops here, so that publishes outlast it. */
    RK_BOOKKEEPING_END = RK_NEAR_HIGH - RK_MARGIN,

    RK_FULL = 90, /* locks are rejected, and a member that is set aside pauses */
    /* Settings, follow-ups and nack reasons are rejected. Any job record can be evicted. */
    RK_NEAR_FULL = RK_FULL - RK_MARGIN,
    /* Stored responses are rejected, and free heap no longer counts as available. */
    RK_PAST_FULL = RK_FULL + RK_MARGIN,
    RK_DRAINING_END = RK_PAST_FULL + RK_MARGIN,
};

/* Shares of --memory-bytes for one kind of data. */
enum {
    RK_SHARE_PERCENT = 56, /* the most for retained records, or for messages in flight */
    RK_RECORDS_LEAST_PERCENT = 24,
    RK_RECORDS_EVICT_PERCENT = 90, /* of the records' share */
    RK_SPILL_DIVISOR = 8,          /* waiting messages */
    RK_BOOKKEEPING_DIVISOR = 8,    /* locks or settings that are a cause of a shortage */
    RK_LAST_REQUEST_DIVISOR = 16,  /* a request that may always use the last reserve */
    RK_PROPOSED_DIVISOR = 32,      /* entries that are not applied yet */
    RK_LAST_DIVISOR = 32,          /* all messages, for the last reserve to open */
    RK_CACHES_KEEP_DIVISOR = 64,
    RK_LITTLE_DIVISOR = 256, /* a topic or an owner that holds little */
    RK_SMALL_REQUEST_DIVISOR = 4096,
};

/* A disk with a backlog keeps a margin free for draining, beyond its reserve. */
enum { RK_DISK_MARGIN_DIVISOR = 8, RK_DISK_MARGIN_MAX = 256 << 20 };

/* Health is timed in election timeouts, but in no less than RK_HEALTH_UNIT_MS. */
enum {
    RK_HEALTH_UNIT_MS = 1000,
    RK_SLOW_DIVISOR = 4, /* a slow log write or loop iteration takes this part of a unit */
    RK_STARVED_CPU_PERMILLE = 100,
    RK_DETECTION_UNITS = 3,
    RK_RECOVERY_UNITS_MAX = 24,
};
#endif
