/* The declarations that e5ec8546 added or extended. This file is read, not compiled. */
typedef enum rukun_state {
    RUKUN_STATE_CONNECTING = 0,
    RUKUN_STATE_CONNECTED = 1,
    RUKUN_STATE_UNAVAILABLE = 2,
    RUKUN_STATE_CLOSED = 3
} rukun_state;
typedef struct rukun_connection {
    uint32_t struct_size;
    rukun_state state;
    uint32_t switches;
    char cluster[40];
    char reason[256];
} rukun_connection;
typedef struct rukun_call_info {
    rukun_client *client;
    const char *operation;
    uint64_t duration_us;
    rukun_status status;
    rukun_outcome outcome;
} rukun_call_info;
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
} rukun_options;
typedef enum rukun_retry {
    RUKUN_RETRY_UNTIL_DEADLINE = 0,
    RUKUN_RETRY_WHILE_AVAILABLE = 1,
    RUKUN_RETRY_UNTIL_SETTLED = 2
} rukun_retry;
RUKUN_API rukun_retry rukun_retry_use(rukun_retry retry);
RUKUN_API rukun_status rukun_client_connection(rukun_client *client,
                                               rukun_connection *connection,
                                               rukun_error *err);
RUKUN_API const char *rukun_state_name(rukun_state state);
RUKUN_API rukun_status rukun_client_set_token(rukun_client *client, const char *token,
                                              rukun_error *err);
RUKUN_API rukun_status rukun_queue_snooze_start(rukun_pending **out, rukun_client *client,
                                                const char *id, uint64_t delay_ms,
                                                rukun_completions *to, void *context,
                                                rukun_error *err);
RUKUN_API rukun_status rukun_queue_cancel_start(rukun_pending **out, rukun_client *client,
                                                const char *id, rukun_completions *to,
                                                void *context, rukun_error *err);
RUKUN_API rukun_status rukun_queue_status_start(rukun_pending **out, rukun_client *client,
                                                const char *id, rukun_completions *to,
                                                void *context, rukun_error *err);
RUKUN_API rukun_status rukun_queue_wait_start(rukun_pending **out, rukun_client *client,
                                              const char *id, uint64_t wait_ms,
                                              rukun_completions *to, void *context,
                                              rukun_error *err);
RUKUN_API int rukun_delivery_alone(const rukun_deliveries *deliveries, size_t index);
RUKUN_API int rukun_delivery_last_attempt(const rukun_deliveries *deliveries, size_t index);
RUKUN_API void rukun_keepalive_stop_after(rukun_keepalive *keepalive, uint64_t delay_ms);
RUKUN_API rukun_status rukun_queue_snooze(rukun_client *client, const char *id,
                                          uint64_t delay_ms, rukun_error *err);
typedef struct rukun_peek_opts {
    uint32_t struct_size;
    uint32_t limit;
    const char *after;
    rukun_message_state state;
    int dead;
    const rukun_member *later;
    const char *search;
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
    uint64_t failed_at_ms;
} rukun_peeked;
RUKUN_API rukun_status rukun_queue_cancel(rukun_client *client, const char *id,
                                          int *deleted, rukun_error *err);
typedef struct rukun_job {
    const char *topic;
    const char *state;
    int has_ended;
    uint32_t attempts;
    uint32_t failures;
    uint64_t published_at_ms;
    const char *reason;
    const char *consumer;
    uint64_t taken_at_ms;
    uint64_t ended_at_ms;
    rukun_message progress;
    rukun_message result;
} rukun_job;
typedef struct rukun_failure {
    const char *consumer;
    const char *end;
    const char *reason;
    uint64_t taken_at_ms;
    uint64_t ended_at_ms;
} rukun_failure;
RUKUN_API rukun_status rukun_queue_status(rukun_list **out, rukun_client *client,
                                          const char *id, rukun_error *err);
RUKUN_API rukun_status rukun_queue_wait(rukun_list **out, rukun_client *client,
                                        const char *id, uint64_t wait_ms, rukun_error *err);
RUKUN_API const rukun_job *rukun_list_job(const rukun_list *list);
RUKUN_API const rukun_failure *rukun_list_failure(const rukun_list *list, size_t index);
