/* thresholds.h - every threshold of memory pressure, disk pressure and member health.
 *
 * admission.h gives the reasons. */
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

/* --- Shares of connections and waits
 *
 * A connection counts as 5 KiB, or 24 KiB with TLS. A waiting request counts as 2.5 KiB,
 * and a watcher of a job or set as 9 or 18 KiB. A consume from several topics counts as
 * 9 KiB, plus up to 3.5 KiB for each. Connections, lock waits and all other waits each
 * have a share of the memory limit, which shrinks from a half to 1/32 as the node fills.
 * The last share shrinks before publishes are rejected.
 *
 * Beyond the share, a client with fewer than 16 waiting requests can still use a common
 * reserve. It holds one plain request per 64 KiB of the limit.
 *
 * --- Quota reserves
 *
 * Consumers must be able to drain a full quota, so these writes may use up to twice the
 * limits:
 *
 * - An ack with follow-ups. It counts as the follow-ups under the prefix, less the acked
 *   message. A pipeline whose first stage fills the quota keeps moving, while jobs that
 *   keep multiplying stop. The quota never rejects an ack without net growth. If all
 *   follow-ups go to empty topics, the ack may use three times the limits, so that an
 *   early stage cannot block the later ones.
 * - A write with `use_reserve`. New job sets stop at 1.75 times the limits, to leave
 *   space for their jobs. On an empty topic, the first open set may use 2.5 times the
 *   limits, and any set's jobs three times.
 * - Copies for a subscriber under the publisher's own quota.
 * - One relayed message for an empty topic, if its source has a quota. That topic's
 *   consumers then keep working. Within one quota, the message can have any size, until
 *   the usage is 3.25 times the limits.
 *
 * Workers also need locks, so an acquire is judged against the usage of locks alone.
 * Locks still count when other writes are judged. */

#endif
