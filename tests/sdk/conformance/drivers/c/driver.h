/* driver.h - the conformance driver for librukun. The protocol is in ../../README.md.
 *
 * Each command runs in its own thread and uses the blocking API. Commands are never freed,
 * because later commands refer to the clients, locks and deliveries that they created. */
#ifndef RUKUN_CONFORMANCE_DRIVER_H
#define RUKUN_CONFORMANCE_DRIVER_H

#include <jansson.h>
#include <rukun.h>
#include <rukun/async.h>
#include <stdatomic.h>
#include <stdbool.h>

enum { LIST_MAX = 1024 }; /* of a list in a request; above every limit of librukun */

struct command {
    struct command *previous;
    json_int_t id;
    json_t *request;
    json_t *result;
    rukun_error err;
    const char *code; /* NULL, or what to report instead of the status */
    json_t *resumes;  /* messages for its callbacks, by delivery ID */
    atomic_bool is_cancelled;
    uint64_t thread_count; /* of a worker, that have not ended */
    /* What the command created, or else what its handles refer to. */
    rukun_client *client;
    rukun_lock *lock;
    const char *job; /* a delivery ID */
    atomic_bool is_lost;
    rukun_completions *completions; /* NULL unless it has `is_started` */
    rukun_pending *pending;
};

/* A table of operations ends with a NULL name. */
struct operation {
    const char *name;
    rukun_status (*run)(struct command *command);
};

extern const struct operation client_operations[], lock_operations[], queue_operations[],
    schedule_operations[], cache_operations[], callback_operations[], jobset_operations[],
    tenant_operations[];

/* tenants.c. The field `tenant`, in which "-" stands for RUKUN_NO_TENANT. */
const char *tenant_of(const struct command *command);

/* main.c */

/* Exits after a failure of the driver itself. */
_Noreturn void die(const char *what, const char *value);
/* The command whose ID is in this field of the request; NULL if the field is absent. */
struct command *command_find(const json_t *request, const char *field);
/* rukun_options.interrupted: whether the calling thread's command was cancelled. */
int is_interrupted(void *context);
void send_event(const struct command *command, json_t *event);
/* Sets a field of the result, and takes over the reference to `value`. */
void result_set(struct command *command, const char *field, json_t *value);

/* fields.c: an absent field is NULL, false or the fallback. */

const char *text_of(const struct command *command, const char *field);
bool flag_of(const struct command *command, const char *field);
uint64_t number_of(const struct command *command, const char *field, uint64_t fallback);
json_t *field_of(const struct command *command, const char *field);
/* A list, or an object, of at most LIST_MAX items. */
json_t *items_of(const struct command *command, const char *field);
/* Fills a list of LIST_MAX + 1 entries that ends with NULL. Returns NULL without the field.
 */
const char **texts_of(const char **out, const struct command *command, const char *field);
/* The message for a protocol value. It is valid as long as `value`. */
rukun_message message_of(json_t *value);
json_t *value_new(const void *data, size_t size, rukun_encoding encoding);

/* queues.c */

struct job {
    struct job *previous;
    const char *id;
    rukun_client *client;
    rukun_keepalive *keepalive; /* NULL without that option */
    rukun_work *_Atomic work;   /* while its handler waits for the harness */
};

struct follow_ups {
    size_t count;
    rukun_follow_up items[LIST_MAX];
    rukun_publish_opts opts[LIST_MAX];
};

struct job *job_keep(rukun_client *client, const char *id, rukun_keepalive *keepalive,
                     rukun_work *work);
json_t *job_describe(const rukun_deliveries *deliveries, size_t index);
/* The client that received the delivery. */
rukun_client *job_client(const char *id);
void follow_ups_of(struct follow_ups *out, const json_t *items);

/* middleware.c */

enum { LAYERS_MAX = 8 };

struct layers {
    rukun_middleware items[LAYERS_MAX];
    struct layer {
        const struct command *command;
        int number;
        const char *behavior;
    } contexts[LAYERS_MAX];
};

/* Sets the options from the command's `middleware`. They point into `layers`. */
void middleware_of(rukun_run_opts *opts, struct layers *layers,
                   const struct command *command);
/* The digits of the middleware that the calling thread is in. */
const char *middleware_scope(void);

/* started.c */

void started_begin(struct command *command);
rukun_status started_wait(struct command *command);

/* callbacks.c: handles `cancel`, `resume` and `stop`. */
void callback_control(struct command *command, json_t *message);
#endif
