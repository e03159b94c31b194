/* The declarations that e1be994d added. This file is read, not compiled. */
RUKUN_API rukun_status rukun_filling_set(rukun_filling *filling, const rukun_message *value,
                                         rukun_error *err);
typedef struct rukun_fill_opts {
    uint32_t struct_size;
    uint64_t ttl_ms;
    uint64_t stale_ms;
    uint64_t stale_if_error_ms;
    uint64_t wait_ms;
    void (*on_error)(void *context, const rukun_error *err);
    const rukun_member *later;
} rukun_fill_opts;
RUKUN_API rukun_status rukun_cache_fill(rukun_value **out, rukun_client *client,
                                        const char *cache, const char *key,
                                        rukun_filler filler, void *context,
                                        const rukun_fill_opts *opts, rukun_error *err);
typedef struct rukun_jobset_info {
    char state[16];
    int has_ended;
    int created;
    uint64_t total, pending, done, dead, removed;
} rukun_jobset_info;
typedef struct rukun_submit_opts {
    uint32_t struct_size;
    const struct rukun_follow_up *on_complete;
    const struct rukun_follow_up *on_success;
    const struct rukun_follow_up *on_abort;
    uint64_t ttl_ms;
    uint64_t keep_ms;
    const struct rukun_publish_opts *jobs;
    const char *const *keys;
    int key_by_data;
    int verify;
    const rukun_member *later;
} rukun_submit_opts;
RUKUN_API rukun_status rukun_jobset_submit(rukun_client *client, const char *topic,
                                           const char *name, const rukun_message *jobs,
                                           size_t count, const rukun_submit_opts *opts,
                                           rukun_jobset_info *info, rukun_error *err);
RUKUN_API rukun_status rukun_jobset_wait(rukun_client *client, const char *topic,
                                         const char *name, uint64_t wait_ms,
                                         rukun_jobset_info *info, rukun_error *err);
typedef struct rukun_jobset_result {
    const char *id;
    int64_t index;
    const char *state;
    rukun_message result;
    const char *reason;
} rukun_jobset_result;
RUKUN_API rukun_status rukun_jobset_results(rukun_list **out, rukun_client *client,
                                            const char *topic, const char *name,
                                            const char *state, const rukun_list_opts *opts,
                                            rukun_error *err);
RUKUN_API const rukun_jobset_result *rukun_list_jobset_result(const rukun_list *list,
                                                              size_t index);
RUKUN_API rukun_status rukun_jobset_redrive(rukun_client *client, const char *topic,
                                            const char *name, uint64_t *moved,
                                            rukun_error *err);
RUKUN_API rukun_status rukun_jobset_cancel(rukun_client *client, const char *topic,
                                           const char *name, uint64_t keep_ms,
                                           rukun_jobset_info *info, rukun_error *err);
typedef struct rukun_work {
    rukun_client *client;
    const char *id;
    const char *message_id;
    rukun_message message;
    const rukun_deliveries *deliveries;
    size_t index;
} rukun_work;
typedef struct rukun_run_opts {
    uint32_t struct_size;
    const char *consumer;
    uint64_t visibility_ms;
    const char *limiter;
    const struct rukun_limit_opts *limit;
    void (*on_error)(void *context, const rukun_work *work, const rukun_error *err);
    const rukun_member *later;
} rukun_run_opts;
RUKUN_API rukun_status rukun_queue_run(rukun_client *client, const char *topic,
                                       rukun_handler handler, void *context,
                                       const rukun_run_opts *opts, rukun_error *err);
RUKUN_API rukun_status rukun_work_ack(rukun_work *work, const rukun_message *job_result,
                                      const struct rukun_follow_up *follow_ups,
                                      size_t count, rukun_error *err);
RUKUN_API rukun_status rukun_work_progress(rukun_work *work, const rukun_message *value,
                                           rukun_error *err);
RUKUN_API rukun_status rukun_work_check(const rukun_work *work, rukun_error *err);
RUKUN_API void rukun_client_drain(rukun_client *client);
RUKUN_API int rukun_client_is_draining(const rukun_client *client);
