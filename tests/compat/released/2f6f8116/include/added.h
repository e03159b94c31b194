/* The declarations that 2f6f8116 added or extended. This file is read, not compiled. */
RUKUN_API rukun_status rukun_election_campaign_start(
    rukun_pending **out, rukun_client *client, const char *election, const char *value,
    const rukun_lock_opts *opts, rukun_completions *to, void *context, rukun_error *err);
RUKUN_API rukun_status rukun_lock_extend_start(rukun_pending **out, rukun_lock *lock,
                                               uint64_t lease_ms, rukun_completions *to,
                                               void *context, rukun_error *err);
RUKUN_API rukun_status rukun_lock_upgrade_start(rukun_pending **out, rukun_lock *lock,
                                                uint64_t wait_ms, rukun_completions *to,
                                                void *context, rukun_error *err);
RUKUN_API rukun_status rukun_queue_ack_publish_start(rukun_pending **out,
                                                     rukun_client *client, const char *id,
                                                     const rukun_message *job_result,
                                                     const rukun_follow_up *follow_ups,
                                                     size_t count, rukun_completions *to,
                                                     void *context, rukun_error *err);
RUKUN_API rukun_status rukun_queue_fail_start(rukun_pending **out, rukun_client *client,
                                              const char *id, uint64_t delay_ms,
                                              const char *reason, rukun_completions *to,
                                              void *context, rukun_error *err);
RUKUN_API rukun_list *rukun_pending_list(rukun_pending *pending);
RUKUN_API const rukun_limit_result *rukun_pending_limit(const rukun_pending *pending);
RUKUN_API rukun_status rukun_queue_configure_start(rukun_pending **out,
                                                   rukun_client *client, const char *topic,
                                                   const rukun_topic_opts *opts,
                                                   rukun_completions *to, void *context,
                                                   rukun_error *err);
RUKUN_API rukun_status rukun_queue_redrive_start(rukun_pending **out, rukun_client *client,
                                                 const char *topic,
                                                 const rukun_redrive_opts *opts,
                                                 rukun_completions *to, void *context,
                                                 rukun_error *err);
RUKUN_API rukun_status rukun_queue_subscribe_start(rukun_pending **out,
                                                   rukun_client *client, const char *topic,
                                                   const char *to_topic, const char *filter,
                                                   rukun_completions *to, void *context,
                                                   rukun_error *err);
RUKUN_API rukun_status rukun_queue_unsubscribe_start(
    rukun_pending **out, rukun_client *client, const char *topic, const char *to_topic,
    rukun_completions *to, void *context, rukun_error *err);
RUKUN_API rukun_status rukun_queue_subscriptions_start(
    rukun_pending **out, rukun_client *client, const char *topic,
    const rukun_list_opts *opts, rukun_completions *to, void *context, rukun_error *err);
RUKUN_API rukun_status rukun_queue_tenants_start(rukun_pending **out, rukun_client *client,
                                                 const char *topic, uint32_t limit,
                                                 rukun_completions *to, void *context,
                                                 rukun_error *err);
RUKUN_API rukun_status rukun_queue_outbox_start(rukun_pending **out, rukun_client *client,
                                                const char *topic,
                                                const rukun_list_opts *opts,
                                                rukun_completions *to, void *context,
                                                rukun_error *err);
RUKUN_API rukun_status rukun_queue_consumers_start(rukun_pending **out,
                                                   rukun_client *client, const char *topic,
                                                   rukun_completions *to, void *context,
                                                   rukun_error *err);
RUKUN_API rukun_status rukun_queue_peek_start(rukun_pending **out, rukun_client *client,
                                              const char *topic,
                                              const rukun_peek_opts *opts,
                                              rukun_completions *to, void *context,
                                              rukun_error *err);
RUKUN_API rukun_status rukun_lock_holders_start(rukun_pending **out, rukun_client *client,
                                                const char *resource, rukun_completions *to,
                                                void *context, rukun_error *err);
RUKUN_API rukun_status rukun_schedule_set_start(rukun_pending **out, rukun_client *client,
                                                const char *name, const char *topic,
                                                const rukun_message *message,
                                                const rukun_schedule_opts *opts,
                                                rukun_completions *to, void *context,
                                                rukun_error *err);
RUKUN_API rukun_status rukun_schedule_pause_start(rukun_pending **out, rukun_client *client,
                                                  const char *name, rukun_completions *to,
                                                  void *context, rukun_error *err);
RUKUN_API rukun_status rukun_schedule_resume_start(rukun_pending **out,
                                                   rukun_client *client, const char *name,
                                                   rukun_completions *to, void *context,
                                                   rukun_error *err);
RUKUN_API rukun_status rukun_schedule_run_start(rukun_pending **out, rukun_client *client,
                                                const char *name, rukun_completions *to,
                                                void *context, rukun_error *err);
RUKUN_API rukun_status rukun_schedule_delete_start(rukun_pending **out,
                                                   rukun_client *client, const char *name,
                                                   rukun_completions *to, void *context,
                                                   rukun_error *err);
RUKUN_API rukun_status rukun_schedule_list_start(rukun_pending **out, rukun_client *client,
                                                 const char *prefix,
                                                 const rukun_list_opts *opts,
                                                 rukun_completions *to, void *context,
                                                 rukun_error *err);
RUKUN_API rukun_status rukun_limit_take_start(rukun_pending **out, rukun_client *client,
                                              const char *name,
                                              const rukun_limit_opts *opts,
                                              rukun_completions *to, void *context,
                                              rukun_error *err);
RUKUN_API rukun_status rukun_quota_set_start(rukun_pending **out, rukun_client *client,
                                             const char *prefix,
                                             const rukun_quota_opts *opts,
                                             rukun_completions *to, void *context,
                                             rukun_error *err);
RUKUN_API rukun_status rukun_quota_delete_start(rukun_pending **out, rukun_client *client,
                                                const char *prefix, rukun_completions *to,
                                                void *context, rukun_error *err);
RUKUN_API rukun_status rukun_quota_list_start(rukun_pending **out, rukun_client *client,
                                              const char *prefix,
                                              const rukun_list_opts *opts,
                                              rukun_completions *to, void *context,
                                              rukun_error *err);
typedef struct rukun_limit_opts {
    uint32_t struct_size;
    uint64_t rate;
    uint64_t per_ms;
    uint64_t burst;
    uint64_t cost;
    uint64_t wait_ms;
    const rukun_member *later;
} rukun_limit_opts;
typedef struct rukun_limit_result {
    int allowed;
    uint64_t remaining;
    uint64_t retry_after_ms;
} rukun_limit_result;
RUKUN_API rukun_status rukun_limit_take(rukun_client *client, const char *name,
                                        const rukun_limit_opts *opts,
                                        rukun_limit_result *result, rukun_error *err);
typedef struct rukun_quota_opts {
    uint32_t struct_size;
    uint64_t bytes_max;
    uint64_t objects_max;
    const rukun_member *later;
} rukun_quota_opts;
RUKUN_API rukun_status rukun_quota_set(rukun_client *client, const char *prefix,
                                       const rukun_quota_opts *opts, rukun_error *err);
RUKUN_API rukun_status rukun_quota_delete(rukun_client *client, const char *prefix,
                                          int *deleted, rukun_error *err);
typedef struct rukun_quota {
    const char *prefix;
    uint64_t bytes_max;
    uint64_t objects_max;
    uint64_t bytes;
    uint64_t objects;
} rukun_quota;
RUKUN_API rukun_status rukun_quota_list(rukun_list **out, rukun_client *client,
                                        const char *prefix, const rukun_list_opts *opts,
                                        rukun_error *err);
RUKUN_API const rukun_quota *rukun_list_quota(const rukun_list *list, size_t index);
typedef struct rukun_lock_opts {
    uint32_t struct_size;
    rukun_mode mode;
    uint64_t wait_ms;
    uint64_t lease_ms;
    const char *owner;
    int priority;
    uint64_t min_hold_ms;
    uint64_t max_hold_ms;
    uint64_t lock_delay_ms;
    const rukun_member *later;
    uint64_t limit;
    int reentrant;
    void (*on_lost)(void *context, const rukun_lock *lock);
    void *context;
    uint64_t holder;
} rukun_lock_opts;
typedef struct rukun_holder {
    const char *owner;
    const char *session;
    const char *session_name;
    rukun_mode mode;
    uint64_t fence;
    uint64_t lease_left_ms;
    uint64_t granted_at_ms;
} rukun_holder;
RUKUN_API rukun_status rukun_lock_holders(rukun_list **out, rukun_client *client,
                                          const char *resource, rukun_error *err);
RUKUN_API const rukun_holder *rukun_list_holder(const rukun_list *list, size_t index);
typedef struct rukun_publish_opts {
    uint32_t struct_size;
    const char *publish_id;
    const char *group;
    uint64_t delay_ms;
    uint64_t ttl_ms;
    int priority;
    const rukun_member *later;
    const rukun_header *headers;
    const char *unique;
    rukun_unique_scope unique_scope;
    uint64_t deliver_at_ms;
    uint64_t fence;
    const char *fence_name;
    const char *tenant;
} rukun_publish_opts;
typedef enum rukun_topic_order {
    RUKUN_ORDER_STRICT = 0,
    RUKUN_ORDER_ROUND_ROBIN = 1
} rukun_topic_order;
typedef struct rukun_consume_opts {
    uint32_t struct_size;
    const char *consumer;
    uint32_t max;
    uint64_t wait_ms;
    uint64_t visibility_ms;
    const rukun_member *later;
    int keepalive;
    const char *const *topics;
    rukun_topic_order order;
} rukun_consume_opts;
RUKUN_API int rukun_delivery_priority(const rukun_deliveries *deliveries, size_t index);
RUKUN_API const char *rukun_delivery_group(const rukun_deliveries *deliveries,
                                           size_t index);
RUKUN_API const char *rukun_delivery_topic(const rukun_deliveries *deliveries,
                                           size_t index);
RUKUN_API const char *rukun_delivery_tenant(const rukun_deliveries *deliveries,
                                            size_t index);
RUKUN_API rukun_keepalive *rukun_delivery_keepalive(rukun_deliveries *deliveries,
                                                    size_t index);
RUKUN_API rukun_status rukun_keepalive_check(const rukun_keepalive *keepalive,
                                             rukun_error *err);
RUKUN_API void rukun_keepalive_stop(rukun_keepalive *keepalive);
RUKUN_API void rukun_keepalive_free(rukun_keepalive *keepalive);
typedef struct rukun_follow_up {
    const char *topic;
    rukun_message message;
    const rukun_publish_opts *opts;
} rukun_follow_up;
RUKUN_API rukun_status rukun_queue_ack_publish(rukun_client *client, const char *id,
                                               const rukun_message *job_result,
                                               const rukun_follow_up *follow_ups,
                                               size_t count, rukun_error *err);
RUKUN_API rukun_status rukun_queue_fail(rukun_client *client, const char *id,
                                        uint64_t delay_ms, const char *reason,
                                        rukun_error *err);
typedef enum rukun_missed {
    RUKUN_MISSED_ONCE = 0,
    RUKUN_MISSED_SKIP = 1,
    RUKUN_MISSED_ALL = 2
} rukun_missed;
typedef enum rukun_overlap {
    RUKUN_OVERLAP_ALLOW = 0,
    RUKUN_OVERLAP_SKIP = 1
} rukun_overlap;
typedef struct rukun_schedule_opts {
    uint32_t struct_size;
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
    const rukun_member *later;
} rukun_schedule_opts;
RUKUN_API rukun_status rukun_schedule_set(rukun_client *client, const char *name,
                                          const char *topic, const rukun_message *message,
                                          const rukun_schedule_opts *opts,
                                          uint64_t *next_at_ms, rukun_error *err);
RUKUN_API rukun_status rukun_schedule_pause(rukun_client *client, const char *name,
                                            rukun_error *err);
RUKUN_API rukun_status rukun_schedule_resume(rukun_client *client, const char *name,
                                             rukun_error *err);
RUKUN_API rukun_status rukun_schedule_run(rukun_client *client, const char *name, char *id,
                                          rukun_error *err);
RUKUN_API rukun_status rukun_schedule_delete(rukun_client *client, const char *name,
                                             int *deleted, rukun_error *err);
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
RUKUN_API rukun_status rukun_schedule_list(rukun_list **out, rukun_client *client,
                                           const char *prefix, const rukun_list_opts *opts,
                                           rukun_error *err);
RUKUN_API const rukun_schedule *rukun_list_schedule(const rukun_list *list, size_t index);
typedef struct rukun_topic_opts {
    uint32_t struct_size;
    uint64_t visibility_ms;
    uint64_t deliveries_max;
    uint64_t retry_ms;
    uint64_t retry_max_ms;
    uint64_t dedup_ms;
    uint64_t ttl_ms;
    uint64_t messages_max;
    uint64_t bytes_max;
    uint64_t keep_ms;
    uint64_t in_flight_max;
    uint64_t rate_max;
    uint64_t tenant_in_flight_max;
    uint64_t tenant_rate_max;
    const char *dead_topic;
    const rukun_member *later;
} rukun_topic_opts;
RUKUN_API rukun_status rukun_queue_configure(rukun_client *client, const char *topic,
                                             const rukun_topic_opts *opts,
                                             rukun_error *err);
typedef struct rukun_redrive_opts {
    uint32_t struct_size;
    const char *to;
    uint64_t limit;
    const rukun_member *later;
} rukun_redrive_opts;
RUKUN_API rukun_status rukun_queue_redrive(rukun_client *client, const char *topic,
                                           const rukun_redrive_opts *opts, uint64_t *moved,
                                           rukun_error *err);
RUKUN_API rukun_status rukun_queue_subscribe(rukun_client *client, const char *topic,
                                             const char *to, const char *filter,
                                             rukun_error *err);
RUKUN_API rukun_status rukun_queue_unsubscribe(rukun_client *client, const char *topic,
                                               const char *to, int *deleted,
                                               rukun_error *err);
typedef struct rukun_subscription {
    const char *topic;
    const char *to;
    const char *filter;
    uint64_t created_at_ms;
} rukun_subscription;
RUKUN_API rukun_status rukun_queue_subscriptions(rukun_list **out, rukun_client *client,
                                                 const char *topic,
                                                 const rukun_list_opts *opts,
                                                 rukun_error *err);
RUKUN_API const rukun_subscription *rukun_list_subscription(const rukun_list *list,
                                                            size_t index);
typedef struct rukun_tenant {
    const char *name;
    uint64_t ready;
    uint64_t delayed;
    uint64_t in_flight;
    uint64_t bytes;
} rukun_tenant;
RUKUN_API rukun_status rukun_queue_tenants(rukun_list **out, rukun_client *client,
                                           const char *topic, uint32_t limit,
                                           rukun_error *err);
RUKUN_API const rukun_tenant *rukun_list_tenant(const rukun_list *list, size_t index);
RUKUN_API uint64_t rukun_list_tenant_total(const rukun_list *list);
typedef struct rukun_outbox {
    const char *topic;
    const char *to;
    uint64_t count;
    uint64_t bytes;
    uint64_t oldest_ms;
} rukun_outbox;
RUKUN_API rukun_status rukun_queue_outbox(rukun_list **out, rukun_client *client,
                                          const char *topic, const rukun_list_opts *opts,
                                          rukun_error *err);
RUKUN_API const rukun_outbox *rukun_list_outbox(const rukun_list *list, size_t index);
typedef struct rukun_consumer {
    const char *name;
    const char *address;
    uint64_t waiting;
    uint64_t last_seen_at_ms;
} rukun_consumer;
RUKUN_API rukun_status rukun_queue_consumers(rukun_list **out, rukun_client *client,
                                             const char *topic, rukun_error *err);
RUKUN_API const rukun_consumer *rukun_list_consumer(const rukun_list *list, size_t index);
typedef enum rukun_message_state {
    RUKUN_STATE_ANY = 0,
    RUKUN_STATE_READY = 1,
    RUKUN_STATE_DELAYED = 2,
    RUKUN_STATE_IN_FLIGHT = 3
} rukun_message_state;
typedef struct rukun_peek_opts {
    uint32_t struct_size;
    uint32_t limit;
    const char *after;
    rukun_message_state state;
    int dead;
    const rukun_member *later;
} rukun_peek_opts;
typedef struct rukun_peeked {
    const char *message_id;
    const char *id;
    const char *state;
    rukun_message message;
    const rukun_header *headers;
    const char *group;
    const char *tenant;
    uint32_t attempt;
    int priority;
    uint64_t published_at_ms;
    uint64_t due_at_ms;
} rukun_peeked;
RUKUN_API rukun_status rukun_queue_peek(rukun_list **out, rukun_client *client,
                                        const char *topic, const rukun_peek_opts *opts,
                                        rukun_error *err);
RUKUN_API const rukun_peeked *rukun_list_peeked(const rukun_list *list, size_t index);
RUKUN_API uint64_t rukun_process_id(void);
typedef struct rukun_list_opts {
    uint32_t struct_size;
    uint32_t limit;
    const char *after;
    const rukun_member *later;
} rukun_list_opts;
RUKUN_API size_t rukun_list_count(const rukun_list *list);
RUKUN_API const char *rukun_list_after(const rukun_list *list);
RUKUN_API void rukun_list_free(rukun_list *list);
/* These are inline functions. */
RUKUN_API void rukun_list_opts_init(rukun_list_opts *opts);
RUKUN_API void rukun_limit_opts_init(rukun_limit_opts *opts);
RUKUN_API void rukun_quota_opts_init(rukun_quota_opts *opts);
RUKUN_API void rukun_topic_opts_init(rukun_topic_opts *opts);
RUKUN_API void rukun_redrive_opts_init(rukun_redrive_opts *opts);
RUKUN_API void rukun_peek_opts_init(rukun_peek_opts *opts);
RUKUN_API void rukun_schedule_opts_init(rukun_schedule_opts *opts);
