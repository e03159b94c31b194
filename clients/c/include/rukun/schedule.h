/* rukun/schedule.h - schedules, which publish one message per firing time.
 * Part of rukun.h, which is the one to include. */
#ifndef RUKUN_SCHEDULE_H
#define RUKUN_SCHEDULE_H

#include "../rukun.h"

#ifdef __cplusplus
extern "C" {
#endif

/* What to publish for the firing times that passed while the cluster was unavailable. */
typedef enum rukun_missed {
    RUKUN_MISSED_ONCE = 0, /* one message for all of them */
    RUKUN_MISSED_SKIP = 1,
    RUKUN_MISSED_ALL = 2
} rukun_missed;

typedef enum rukun_overlap {
    RUKUN_OVERLAP_ALLOW = 0,
    RUKUN_OVERLAP_SKIP = 1 /* do not fire until the previous message is acknowledged */
} rukun_overlap;

/* Set either cron or every_ms. */
typedef struct rukun_schedule_opts {
    uint32_t struct_size;
    const char *cron; /* for example "30 2 * * mon-fri" */
    uint64_t every_ms;
    const char *timezone; /* an IANA name; NULL: UTC */
    rukun_missed missed;
    rukun_overlap overlap;
    /* Of each message, as in rukun_publish_opts. */
    const rukun_header *headers;
    const char *group;
    const char *tenant;
    uint64_t ttl_ms;
    int priority;
    const rukun_member *later; /* reserved for later versions */
} rukun_schedule_opts;

static inline void rukun_schedule_opts_init(rukun_schedule_opts *opts)
{
    if (opts == NULL) return;
    memset(opts, 0, sizeof(*opts));
    opts->struct_size = (uint32_t)sizeof(*opts);
}

/* Creates or replaces a schedule. message: NULL publishes JSON null. *next_at_ms (may be
 * NULL): the next firing time in ms since 1970, or 0 if there is none. An invalid cron
 * expression or time zone is rejected, and err->message has the cause. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_schedule_set(
    rukun_client *client, const char *name, const char *topic, const rukun_message *message,
    const rukun_schedule_opts *opts, uint64_t *next_at_ms, rukun_error *err);
/* These three return RUKUN_ENOENT if the schedule does not exist. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_schedule_pause(rukun_client *client,
                                                             const char *name,
                                                             rukun_error *err);
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_schedule_resume(rukun_client *client,
                                                              const char *name,
                                                              rukun_error *err);
/* Publishes the message now. id (RUKUN_ID_SIZE bytes, may be NULL) gets the message ID. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_schedule_run(rukun_client *client,
                                                           const char *name, char *id,
                                                           rukun_error *err);
/* *deleted (may be NULL): whether the schedule existed. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_schedule_delete(rukun_client *client,
                                                              const char *name,
                                                              int *deleted,
                                                              rukun_error *err);

typedef struct rukun_schedule {
    const char *name;
    const char *topic;
    rukun_message message;
    const char *cron;
    uint64_t every_ms;
    const char *timezone;
    rukun_missed missed;
    rukun_overlap overlap;
    const rukun_header *headers;
    const char *group;
    const char *tenant;
    uint64_t ttl_ms;
    int priority;
    int paused;
    uint64_t next_at_ms;
    uint64_t last_at_ms;
    uint64_t fired;
} rukun_schedule;

/* prefix: of the names; NULL for all schedules. */
RUKUN_API RUKUN_MUST_CHECK rukun_status rukun_schedule_list(rukun_list **out,
                                                            rukun_client *client,
                                                            const char *prefix,
                                                            const rukun_list_opts *opts,
                                                            rukun_error *err);
RUKUN_API const rukun_schedule *rukun_list_schedule(const rukun_list *list, size_t index);

#ifdef __cplusplus
}
#endif
#endif
