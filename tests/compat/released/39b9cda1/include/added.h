/* The declarations that 39b9cda1 added or extended. This file is read, not compiled. */
typedef enum rukun_mode { RUKUN_EXCLUSIVE = 0, RUKUN_SHARED = 1 } rukun_mode;
#define RUKUN_WAIT_FOREVER UINT64_MAX
#define RUKUN_ID_SIZE      64
typedef struct rukun_client rukun_client;
typedef struct rukun_lock rukun_lock;
typedef struct rukun_deliveries rukun_deliveries;
typedef struct rukun_value rukun_value;
typedef struct rukun_values rukun_values;
typedef struct rukun_text rukun_text;
typedef struct rukun_list rukun_list;
typedef struct rukun_error {
    uint32_t struct_size;
    rukun_status code;
    int retryable;
    int outcome;
    uint64_t request_id;
    uint64_t retry_after_ms;
    char node[64];
    char field[64];
    char message[256];
} rukun_error;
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
    int unconverted_cache_values;
} rukun_options;
RUKUN_API rukun_values *rukun_pending_values(rukun_pending *pending);
RUKUN_API rukun_status rukun_cache_get_many_start(rukun_pending **out, rukun_client *client,
                                                  const char *cache,
                                                  const char *const *keys, size_t count,
                                                  rukun_completions *to, void *context,
                                                  rukun_error *err);
RUKUN_API rukun_status rukun_cache_get_many(rukun_values **out, rukun_client *client,
                                            const char *cache, const char *const *keys,
                                            size_t count, rukun_error *err);
RUKUN_API const rukun_value *rukun_values_at(const rukun_values *values, size_t index);
RUKUN_API void rukun_values_free(rukun_values *values);
RUKUN_API rukun_status rukun_election_observe_with_vacancies(
    rukun_client *client, const char *election, uint64_t after, uint64_t wait_ms,
    char *leader, uint64_t *fence, rukun_error *err);
