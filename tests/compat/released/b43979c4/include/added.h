/* The declarations that b43979c4 added or extended. This file is read, not compiled. */
typedef struct rukun_options {
    uint32_t struct_size;
    const char *endpoints;
    const char *name;
    const char *token;
    uint64_t session_ttl_ms;
    uint64_t deadline_ms;
    rukun_encoding values;
    int forward;
    int (*interrupted)(void *context);
    void *context;
    const rukun_member *later;
    const char *ca;
    const char *cert;
    const char *key;
    const char *token_file;
    int lazy;
    int must_connect;
    void (*on_state)(void *context, const rukun_connection *connection);
    void (*on_token_needed)(void *context, rukun_client *client);
    void (*on_call)(void *context, const rukun_call_info *call);
    const char *cluster;
} rukun_options;
typedef enum rukun_retry {
    RUKUN_RETRY_UNTIL_DEADLINE = 0,
    RUKUN_RETRY_WHILE_AVAILABLE = 1,
    RUKUN_RETRY_UNTIL_SETTLED = 2,
    RUKUN_RETRY_UNTIL_FULL = 3
} rukun_retry;
RUKUN_API uint32_t rukun_client_machine_version(rukun_client *client);
RUKUN_API rukun_status rukun_queue_publish_detailed_start(
    rukun_pending **out, rukun_client *client, const char *topic,
    const rukun_message *message, const rukun_publish_opts *opts, rukun_completions *to,
    void *context, rukun_error *err);
RUKUN_API rukun_status rukun_queue_ack_batched_start(rukun_pending **out,
                                                     rukun_client *client, const char *id,
                                                     rukun_completions *to, void *context,
                                                     rukun_error *err);
RUKUN_API rukun_status rukun_queue_postpone_start(rukun_pending **out, rukun_client *client,
                                                  const char *id, uint64_t delay_ms,
                                                  rukun_completions *to, void *context,
                                                  rukun_error *err);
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
    const char *jobset;
} rukun_publish_opts;
typedef enum rukun_topic_order {
    RUKUN_ORDER_STRICT = 0,
    RUKUN_ORDER_ROUND_ROBIN = 1,
    RUKUN_ORDER_ROTATE = 2
} rukun_topic_order;
RUKUN_API rukun_status rukun_queue_publish_detailed(rukun_client *client, const char *topic,
                                                    const rukun_message *message,
                                                    const rukun_publish_opts *opts,
                                                    char *id, int *duplicate,
                                                    rukun_error *err);
RUKUN_API uint32_t rukun_delivery_failures(const rukun_deliveries *deliveries,
                                           size_t index);
RUKUN_API const char *rukun_delivery_jobset(const rukun_deliveries *deliveries,
                                            size_t index);
RUKUN_API rukun_status rukun_queue_postpone(rukun_client *client, const char *id,
                                            uint64_t delay_ms, rukun_error *err);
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
    uint64_t retry_jitter_ms;
} rukun_topic_opts;
typedef struct rukun_redrive_opts {
    uint32_t struct_size;
    const char *to;
    uint64_t limit;
    const rukun_member *later;
    const char *const *ids;
} rukun_redrive_opts;
