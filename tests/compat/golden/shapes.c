#include "workload.h"

#define HASH "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static const struct workload_shape zero_shapes[] = {
    {RK_OP_SESSION_OPEN, "{\"ttl_ms\":99$N,\"name\":\"node $n\"}"},
    {RK_OP_SESSION_OPEN, "{}"},
    {RK_OP_SESSION_CLOSE, "{\"session\":\"$s\"}"},
    {RK_OP_LOCK_ACQUIRE, "{\"resource\":\"$r\",\"owner\":\"$o\"}"},
    {RK_OP_LOCK_ACQUIRE,
     "{\"resource\":\"$R\",\"owner\":\"$O\",\"fence\":$F,\"wait_ms\":$N}"},
    {RK_OP_LOCK_ACQUIRE,
     "{\"resource\":\"$r\",\"owner\":\"$o\",\"mode\":\"shared\",\"wait_ms\":$N}"},
    {RK_OP_LOCK_ACQUIRE,
     "{\"resource\":\"$r\",\"owner\":\"$o\",\"wait_ms\":$N,\"priority\":$n}"},
    {RK_OP_LOCK_ACQUIRE,
     "{\"resource\":\"$r\",\"owner\":\"$o\",\"session\":\"$s\",\"wait_ms\":$N}"},
    {RK_OP_LOCK_ACQUIRE,
     "{\"resource\":\"$r\",\"owner\":\"$o\",\"session\":\"$s\",\"reentrant\":true}"},
    {RK_OP_LOCK_ACQUIRE, "{\"resource\":\"$r\",\"owner\":\"$o\",\"reentrant\":true,"
                         "\"lease_ms\":$N}"},
    {RK_OP_LOCK_ACQUIRE, "{\"resource\":\"$r\",\"owner\":\"$o\",\"lease_ms\":$N,"
                         "\"min_hold_ms\":$n,\"max_hold_ms\":$N,\"lock_delay_ms\":$n}"},
    {RK_OP_LOCK_ACQUIRE, "{\"resources\":[{\"resource\":\"$r\"},{\"resource\":\"x$n\","
                         "\"mode\":\"shared\"}],\"owner\":\"$o\",\"wait_ms\":$N}"},
    {RK_OP_LOCK_ACQUIRE,
     "{\"resource\":\"sem$n\",\"owner\":\"$o\",\"limit\":2,\"wait_ms\":$N}"},
    {RK_OP_LOCK_RENEW,
     "{\"resource\":\"$R\",\"owner\":\"$O\",\"fence\":$F,\"lease_ms\":$N}"},
    {RK_OP_LOCK_RENEW, "{\"resource\":\"$R\",\"owner\":\"$O\",\"session\":\"$s\"}"},
    {RK_OP_LOCK_RELEASE, "{\"resource\":\"$R\",\"owner\":\"$O\",\"fence\":$F}"},
    {RK_OP_LOCK_RELEASE, "{\"resource\":\"$R\",\"owner\":\"$O\"}"},
    {RK_OP_LOCK_RELEASE, "{\"resource\":\"$R\",\"owner\":\"$O\",\"session\":\"$s\"}"},
    {RK_OP_LOCK_CANCEL, "{\"client\":\"$C\",\"seq\":$Q}"},
    {RK_OP_LOCK_RELEASE, "{\"resource\":\"$R\",\"owner\":\"$O\",\"to\":\"$o\"}"},
    {RK_OP_LOCK_BREAK, "{\"resource\":\"$R\",\"fence\":$F}"},
    {RK_OP_LOCK_BREAK, "{\"resource\":\"$r\"}"},
    {RK_OP_ROLE_SET, "{\"name\":\"role$n\",\"rules\":[\"lock.* r$n\",\"queue.list\"]}"},
    {RK_OP_ROLE_DELETE, "{\"name\":\"role$n\"}"},
    {RK_OP_TOKEN_CREATE,
     "{\"name\":\"tok$n\",\"role\":\"admin\",\"limits\":\"calls=$n\",\"hash\":\"" HASH
     "\"}"},
    {RK_OP_TOKEN_CREATE, "{\"name\":\"tok$n\",\"role\":\"role$n\",\"ttl_ms\":99$N,\"hash\":"
                         "\"" HASH "\"}"},
    {RK_OP_TOKEN_ROTATE, "{\"name\":\"tok$n\",\"ttl_ms\":$N,\"hash\":\"" HASH "\"}"},
    {RK_OP_TOKEN_REVOKE, "{\"name\":\"tok$n\"}"},
    {RK_OP_SCHEDULE_SET,
     "{\"name\":\"s$n\",\"cron\":\"$n * * * "
     "*\",\"timezone\":\"Europe/Berlin\",\"topic\":\"$t\","
     "\"data\":$N,\"headers\":{\"a\":\"b\"},\"missed\":\"all\",\"overlap\":\"skip\"}"},
    {RK_OP_SCHEDULE_SET, "{\"name\":\"s$n\",\"every_ms\":$N,\"topic\":\"$t\",\"data\":$n,"
                         "\"priority\":$n,\"group\":\"g\",\"tenant\":\"a\",\"ttl_ms\":$N}"},
    {RK_OP_SCHEDULE_PAUSE, "{\"name\":\"s$n\"}"},
    {RK_OP_SCHEDULE_RESUME, "{\"name\":\"s$n\"}"},
    {RK_OP_SCHEDULE_DELETE, "{\"name\":\"s$n\"}"},
    {RK_OP_SCHEDULE_ADVANCE, NULL},
    {RK_OP_QUEUE_SUBSCRIBE, "{\"topic\":\"$t\",\"to\":\"$t\"}"},
    {RK_OP_QUEUE_SUBSCRIBE, "{\"topic\":\"$t\",\"to\":\"$t\",\"filter\":{\"a\":[\"b$n\"],"
                            "\"c\":{\"exists\":false}}}"},
    {RK_OP_QUEUE_UNSUBSCRIBE, "{\"topic\":\"$t\",\"to\":\"$t\"}"},
    {RK_OP_ROUTES_CHANGE, NULL},
    {RK_OP_ROUTES_CHANGE, NULL},
    {RK_OP_ROUTES_FORGET, NULL},
    {RK_OP_BACKUP_HOLD, NULL},
    {RK_OP_BACKUP_HOLD, NULL},
    {RK_OP_BACKUP_SAVED, NULL},
    {RK_OP_CALENDAR, NULL},
    {RK_OP_DEFINITION_PUT, NULL},
    {RK_OP_DEFINITION_PUT, NULL},
    {RK_OP_DEFINITION_PUT, NULL},
    {RK_OP_DEFINITION_DELETE, NULL},
    {RK_OP_DEFINITIONS_DROP, NULL},
    {RK_OP_QUOTA_SET, "{\"prefix\":\"t$n\",\"bytes_max\":$N,\"objects_max\":$n}"},
    {RK_OP_QUOTA_DELETE, "{\"prefix\":\"t$n\"}"},
    {RK_OP_CLUSTER_ADD, "{\"name\":\"n$n\",\"peer\":\"127.0.0.1:$N\",\"http\":"
                        "\"127.0.0.1:$N\",\"rpc\":\"127.0.0.1:$N\"}"},
    {RK_OP_CLUSTER_PROMOTE, "{\"name\":\"n$n\"}"},
    {RK_OP_CLUSTER_REMOVE, "{\"name\":\"n$n\"}"},
    {RK_OP_CLUSTER_REPLACE, "{\"name\":\"n$n\",\"peer\":\"127.0.0.1:$N\",\"http\":"
                            "\"127.0.0.1:$N\",\"rpc\":\"127.0.0.1:$N\"}"},
};

static const struct workload_shape data_shapes[] = {
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"data\":{\"n\":$N}}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"data\":\"$N\",\"priority\":$n}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"data\":$N,\"group\":\"g$n\"}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"data\":[$n],\"publish_id\":\"p$n\"}"},
    {RK_OP_QUEUE_PUBLISH,
     "{\"topic\":\"$t\",\"data\":1,\"unique\":{\"key\":\"u$n\",\"scope\":\"queued\"}}"},
    {RK_OP_QUEUE_PUBLISH,
     "{\"topic\":\"$t\",\"data\":2,\"unique\":{\"key\":\"u$n\",\"scope\":\"acked\"}}"},
    {RK_OP_QUEUE_PUBLISH,
     "{\"topic\":\"$t\",\"data\":3,\"unique\":{\"key\":\"u$n\",\"scope\":\"window\"}}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"data\":null,\"delay_ms\":99$N,\"ttl_ms\":$N,"
                          "\"headers\":{\"a\":\"b$n\"}}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"data\":true,\"deliver_at\":$w}"},
    {RK_OP_QUEUE_PUBLISH,
     "{\"topic\":\"$t\",\"data\":5,\"fence\":$n,\"fence_name\":\"f$n\"}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"messages\":[{\"data\":$n},{\"data\":$N,"
                          "\"priority\":9},{\"data\":0,\"group\":\"g\",\"delay_ms\":$n}]}"},
    {RK_OP_QUEUE_CONSUME,
     "{\"topic\":\"$t\",\"consumer\":\"w$n\",\"max\":$n,\"wait_ms\":$n,"
     "\"visibility_ms\":$N}"},
    {RK_OP_QUEUE_CONSUME, "{\"topic\":\"$t\"}"},
    {RK_OP_QUEUE_CONSUME, "{\"topic\":\"t1\",\"max\":$n}"},
    {RK_OP_QUEUE_NACK, "{\"id\":\"$d\",\"dead\":true,\"reason\":\"of $n\"}"},
    {RK_OP_QUEUE_CONSUME, "{\"topic\":\"t1\"}"},
    {RK_OP_QUEUE_CONSUME, "{\"topic\":\"$t\",\"max\":5}"},
    {RK_OP_QUEUE_CONSUME, "{\"topic\":\"$t/dead\"}"},
    {RK_OP_QUEUE_ACK, "{\"id\":\"$d\"}"},
    {RK_OP_QUEUE_ACK, "{\"ids\":[\"$d\",\"$d\"],\"topic\":\"$t\"}"},
    {RK_OP_QUEUE_NACK, "{\"id\":\"$d\"}"},
    {RK_OP_QUEUE_NACK, "{\"ids\":[\"$d\",\"$d\",\"$d\"]}"},
    {RK_OP_QUEUE_NACK, "{\"id\":\"$d\",\"delay_ms\":$N}"},
    {RK_OP_QUEUE_NACK, "{\"ids\":[\"$d\",\"$d\"],\"topic\":\"$t\",\"dead\":true}"},
    {RK_OP_QUEUE_RETURN, "{\"id\":\"$d\"}"},
    {RK_OP_QUEUE_RETURN, "{\"id\":\"$d\",\"delay_ms\":$N}"},
    {RK_OP_QUEUE_EXTEND, "{\"id\":\"$d\",\"visibility_ms\":$N}"},
    /* A visibility timeout that is long enough for the leader to log the elapsed part. */
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"slow\",\"data\":$n}"},
    {RK_OP_QUEUE_CONSUME, "{\"topic\":\"slow\",\"max\":9,\"visibility_ms\":600000}"},
    {RK_OP_QUEUE_EXTEND, "{\"ids\":[\"$d\"],\"topic\":\"$t\",\"visibility_ms\":$N}"},
    {RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"$t\",\"keep_ms\":9$N}"},
    {RK_OP_QUEUE_PROGRESS, "{\"id\":\"$d\",\"topic\":\"$t\",\"value\":{\"done\":$n}}"},
    {RK_OP_QUEUE_ACK, "{\"id\":\"$d\",\"value\":[\"result\",$N]}"},
    {RK_OP_QUEUE_DELETE, "{\"id\":\"$m\"}"},
    {RK_OP_QUEUE_DELETE, "{\"id\":\"$m\",\"dead\":true}"},
    {RK_OP_QUEUE_DELETE, "{\"ids\":[\"$m\",\"$d\"],\"topic\":\"$t\"}"},
    {RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"$t\",\"visibility_ms\":$n00,\"deliveries_max\":5,"
                            "\"retry_ms\":$n00,\"retry_max_ms\":9$N}"},
    {RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"$t\",\"dedup_ms\":$N,\"ttl_ms\":9$N,"
                            "\"messages_max\":1$n,\"bytes_max\":9$N}"},
    {RK_OP_QUEUE_PAUSE, "{\"topic\":\"$t\"}"},
    {RK_OP_QUEUE_RESUME, "{\"topic\":\"$t\"}"},
    {RK_OP_QUEUE_PURGE, "{\"topic\":\"t3\"}"},
    {RK_OP_QUEUE_PURGE, "{\"topic\":\"$t\",\"dead\":true}"},
    {RK_OP_QUEUE_DROP, "{\"topic\":\"t3\"}"},
    {RK_OP_QUEUE_DISCARD_LOST, "{\"topic\":\"$t\"}"},
    {RK_OP_QUEUE_REDRIVE, "{\"topic\":\"$t\",\"to\":\"$t\",\"limit\":$n}"},
    {RK_OP_QUEUE_REDRIVE, "{\"topic\":\"$t\"}"},
    {RK_OP_QUEUE_REDRIVE, "{\"topic\":\"$t\",\"ids\":[\"$m\",\"$d\",\"$m\"]}"},
    {RK_OP_QUEUE_PUBLISH,
     "{\"topic\":\"$t\",\"messages\":[{\"data\":1,\"tenant\":\"a\"},"
     "{\"data\":2,\"tenant\":\"a\"},{\"data\":3,\"tenant\":\"b$n\"}]}"},
    {RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"t2\",\"in_flight_max\":1$n,\"rate_max\":$n,"
                            "\"tenant_in_flight_max\":$n,\"tenant_rate_max\":1,"
                            "\"deliveries_max\":0,\"dead_topic\":\"t1\"}"},
    {RK_OP_QUEUE_CONSUME,
     "{\"topic\":\"$t\",\"max\":5,\"group_batch\":true,\"details\":true}"},
    {RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"$t\",\"retry_jitter_ms\":$N}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"data\":1,\"publish_id\":\"p$n\","
                          "\"report_duplicates\":true}"},
    {RK_OP_QUEUE_CONSUME, "{\"topic\":\"$t\",\"report_failures\":true}"},
    {RK_OP_QUEUE_RETURN, "{\"id\":\"$d\",\"delay_ms\":$N,\"snooze\":true}"},
    {RK_OP_QUEUE_WAIT_FOR,
     "{\"id\":\"$d\",\"topic\":\"$t\",\"to\":\"$t\",\"jobset\":\"s$n\",\"delay_ms\":1$N,"
     "\"other_topics\":[\"$t\"],\"other_jobsets\":[\"s$n\"]}"},
    {RK_OP_WAKE, NULL},
    {RK_OP_QUEUE_ACK, "{\"id\":\"$d\",\"if_in_flight\":true}"},
    {RK_OP_QUEUE_EXTEND, "{\"id\":\"$d\",\"visibility_ms\":$N,\"if_in_flight\":true}"},
    {RK_OP_QUEUE_CONSUME, "{\"topics\":[\"$t\",\"u\"],\"order\":\"round_robin\"}"},
    {RK_OP_QUEUE_ACK, "{\"id\":\"$d\",\"publish\":[{\"topic\":\"u\",\"data\":$n,"
                      "\"publish_id\":\"p$n\",\"delay_ms\":$N}]}"},
    {RK_OP_QUEUE_CONFIGURE, "{\"topic\":\"t2\",\"rate_period_ms\":1$n00,"
                            "\"tenant_rate_period_ms\":2$n00}"},
    {RK_OP_QUEUE_PLAN, "{\"topic\":\"$t\",\"tenant\":\"b$n\",\"in_flight_max\":$n,"
                       "\"rate_max\":$n,\"rate_period_ms\":6$n000}"},
    {RK_OP_QUEUE_PLAN, "{\"topic\":\"$t\",\"tenant\":\"b$n\"}"},
    {RK_OP_QUEUE_PAUSE, "{\"topic\":\"$t\",\"tenant\":\"a\",\"for_ms\":$N}"},
    {RK_OP_QUEUE_PAUSE, "{\"topic\":\"$t\",\"group\":\"g$n\"}"},
    {RK_OP_QUEUE_RESUME, "{\"topic\":\"$t\",\"group\":\"g$n\"}"},
    {RK_OP_QUEUE_RESUME, "{\"topic\":\"$t\",\"tenant\":\"a\"}"},
    {RK_OP_QUEUE_REMOVE, "{\"topic\":\"$t\",\"tenant\":\"a\",\"state\":\"ready\","
                         "\"limit\":$n,\"after\":\"s0.$N.0.0\"}"},
    {RK_OP_QUEUE_REMOVE, "{\"topic\":\"$t\",\"group\":\"g$n\",\"dead\":true}"},
    {RK_OP_QUEUE_REDRIVE, "{\"topic\":\"$t\",\"tenant\":\"a\",\"after\":\"s0.$N.0.0\"}"},
    {RK_OP_QUEUE_REDRIVE, "{\"topic\":\"$t\",\"group\":\"g$n\"}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"data\":$N,\"delay_ms\":$n,\"unique\":"
                          "{\"key\":\"u$n\",\"replace\":true,\"delay_max_ms\":1$N}}"},
    {RK_OP_QUEUE_DELETE, "{\"topic\":\"$t\",\"unique_key\":\"u$n\"}"},
    {RK_OP_JOBSET_OPEN, "{\"topic\":\"$t\",\"name\":\"s$n\",\"ttl_ms\":9$N,\"keep_ms\":9$N,"
                        "\"on_complete\":{\"topic\":\"u\",\"data\":1},"
                        "\"on_success\":{\"topic\":\"u\",\"data\":2}}"},
    {RK_OP_JOBSET_OPEN, "{\"topic\":\"$t\",\"name\":\"all\"}"},
    {RK_OP_JOBSET_OPEN, "{\"topic\":\"$t\",\"name\":\"s$n\",\"tenant\":\"a\"}"},
    {RK_OP_QUEUE_DELETE, "{\"topic\":\"$t\",\"unique_key\":\"u$n\",\"tenant\":\"a\"}"},
    {RK_OP_QUEUE_REMOVE, "{\"topic\":\"$t\",\"tenant\":\"a\",\"finished\":true}"},
    {RK_OP_JOBSET_OPEN, "{\"topic\":\"$t\",\"name\":\"s$n\",\"origin\":1$N}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"jobset\":\"all\",\"data\":$n}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"jobset\":\"s$n\",\"data\":$n,"
                          "\"jobset_offset\":0,\"jobset_checksum\":$N}"},
    {RK_OP_QUEUE_PUBLISH,
     "{\"topic\":\"$t\",\"jobset\":\"all\",\"data\":1,\"jobset_incarnation\":$N}"},
    {RK_OP_QUEUE_ACK,
     "{\"ids\":[\"$d\",\"$d\",\"$d\",\"$d\"],\"value\":\"" HASH HASH HASH HASH "\"}"},
    {RK_OP_QUEUE_ACK,
     "{\"id\":\"$d\",\"publish\":[{\"topic\":\"t1\",\"data\":1,\"jobset\":\"all\"}]}"},
    {RK_OP_JOBSET_OPEN, "{\"topic\":\"$t\",\"name\":\"keyed\","
                        "\"on_abort\":{\"topic\":\"u\",\"data\":3}}"},
    {RK_OP_QUEUE_PUBLISH,
     "{\"topic\":\"$t\",\"jobset\":\"keyed\",\"data\":1,\"jobset_keys\":[\"k$n\"]}"},
    {RK_OP_QUEUE_PUBLISH, "{\"topic\":\"$t\",\"jobset\":\"keyed\",\"data\":1,"
                          "\"jobset_keys\":[\"h$n\"],"
                          "\"jobset_hashes\":[\"0123456789abcdef\"]}"},
    {RK_OP_QUEUE_ACK, "{\"ids\":[\"$d\",\"$d\"],\"json_values\":[\"1\",\"[$N]\"]}"},
    {RK_OP_QUEUE_REDRIVE, "{\"topic\":\"$t\",\"ids\":[\"$d\"],\"data\":$N}"},
    {RK_OP_JOBSET_SEAL, "{\"topic\":\"$t\",\"name\":\"s$n\",\"digest\":1$N}"},
    {RK_OP_JOBSET_SEAL, "{\"topic\":\"$t\",\"name\":\"s$n\"}"},
    {RK_OP_JOBSET_SEAL,
     "{\"topic\":\"$t\",\"name\":\"s$n\",\"added\":1,\"incarnation\":$N}"},
    {RK_OP_JOBSET_CANCEL, "{\"topic\":\"$t\",\"name\":\"s$n\"}"},
    {RK_OP_JOBSET_CANCEL, "{\"topic\":\"$t\",\"name\":\"s$n\",\"keep_ms\":$N}"},
    {RK_OP_JOBSET_RETAIN,
     "{\"topic\":\"$t\",\"name\":\"s$n\",\"ttl_ms\":1$N,\"owner\":\"$o\"}"},
    {RK_OP_ROUTES, NULL},
    {RK_OP_OUTBOX_TRIM, NULL},
    {RK_OP_DELIVER, NULL},
    {RK_OP_WATERMARK, NULL},
    {RK_OP_OUTBOX_CONVERT, NULL},
    {RK_OP_CALENDAR, NULL},
    {RK_OP_EVICT, NULL},
    {RK_OP_SETS_RECLAIM, NULL},
    {RK_OP_CACHE_PUT, "{\"key\":\"$k\",\"value\":$N}"},
    {RK_OP_CACHE_PUT, "{\"key\":\"$k\",\"value\":\"a value of some length: $N\","
                      "\"cache\":\"$c\",\"ttl_ms\":$N,\"soft_ttl_ms\":$n}"},
    {RK_OP_CACHE_PUT, "{\"key\":\"$k\",\"value\":$n,\"cache\":\"$c\"}"},
    {RK_OP_CACHE_PUT, "{\"key\":\"$K\",\"value\":[1,$n],\"if_version\":$V}"},
    {RK_OP_CACHE_PUT, "{\"key\":\"$k\",\"value\":null,\"if_absent\":true,\"ttl_ms\":$N}"},
    {RK_OP_CACHE_PUT, "{\"key\":\"k1\",\"value\":\"filled\",\"fill_token\":\"$T\"}"},
    {RK_OP_CACHE_PUT, "{\"key\":\"{$k}\",\"value\":7,\"fence\":$n,\"fence_name\":\"f$n\"}"},
    {RK_OP_CACHE_PUT,
     "{\"key\":\"$k\",\"value\":$n,\"ttl_ms\":9$N,\"tags\":[\"t$n\",\"t$n\"]}"},
    {RK_OP_CACHE_PUT,
     "{\"entries\":[{\"key\":\"$k\",\"value\":$n},{\"key\":\"batched\","
     "\"value\":$N,\"ttl_ms\":9999$N,\"soft_ttl_ms\":$n,\"tags\":[\"kept\"]}]}"},
    {RK_OP_CACHE_INVALIDATE, "{\"tags\":[\"t$n\",\"t$n\"]}"},
    {RK_OP_CACHE_DELETE, "{\"key\":\"$k\",\"cache\":\"$c\"}"},
    {RK_OP_CACHE_DELETE, "{\"key\":\"$K\",\"if_version\":$V}"},
    {RK_OP_CACHE_DELETE, "{\"keys\":[\"$k\",\"$k\"]}"},
    {RK_OP_CACHE_TOUCH, "{\"key\":\"$k\",\"cache\":\"$c\",\"ttl_ms\":$N}"},
    {RK_OP_CACHE_TOUCH, "{\"key\":\"$K\",\"ttl_ms\":$N}"},
    {RK_OP_CACHE_ADD, "{\"key\":\"count$n\",\"delta\":$n,\"initial\":$n,\"cache\":\"$c\","
                      "\"ttl_ms\":$N}"},
    {RK_OP_CACHE_ADD, "{\"key\":\"count$n\",\"delta\":-$n}"},
    {RK_OP_LIMIT_TAKE, "{\"name\":\"limit$n\",\"rate\":2,\"per_ms\":3600000,\"burst\":3,"
                       "\"cost\":2}"},
    {RK_OP_CACHE_INVALIDATE, "{\"cache\":\"$c\",\"prefix\":\"k1\"}"},
    {RK_OP_CACHE_DROP, "{\"cache\":\"$c\"}"},
    {RK_OP_CACHE_CONFIGURE,
     "{\"cache\":\"$c\",\"bytes_max\":6000,\"policy\":\"lru\",\"ttl_ms\":9$N}"},
    {RK_OP_CACHE_CONFIGURE, "{\"cache\":\"$c\",\"bytes_max\":6000,\"policy\":\"s3fifo\"}"},
    {RK_OP_CACHE_CONFIGURE, "{\"cache\":\"$c\",\"bytes_max\":6000,\"policy\":\"none\"}"},
};

const struct workload_shape *workload_shapes(uint32_t group, size_t *count)
{
    *count = group == 0 ? sizeof(zero_shapes) / sizeof(zero_shapes[0])
                        : sizeof(data_shapes) / sizeof(data_shapes[0]);
    return group == 0 ? zero_shapes : data_shapes;
}
