/* cli.h - inside the command-line tool `rukun`: options, output, and the commands. */
#ifndef RUKUN_CLI_H
#define RUKUN_CLI_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/bytes.h"
#include "options.h"
#include "rukun.h"

/* Exit codes, after sysexits.h where one fits. */
enum {
    EXIT_DONE = 0,
    EXIT_ERROR = 1,
    EXIT_JOB_FAILED = 3, /* the awaited job is a dead letter, or was removed */
    EXIT_USAGE = 64,
    EXIT_UNAVAILABLE = 69, /* no node reached, no quorum */
    EXIT_BUSY = 75,        /* held, or not granted within the wait */
    EXIT_LOST = 76,        /* the lock was lost while the command ran */
};

enum { CLI_TOPICS_MAX = 64 }; /* of one consume */

/* What stands on the command line after the command's words. */
struct cli {
    rukun_client *client;           /* opened by cli_client on first use */
    cli_option_set given;           /* a bit for each option that was; see CLI_HAS */
    cli_option_set accepted;        /* by the command */
    const char *typed[CLI_OPTIONS]; /* the word that gave it, which may end in =VALUE */
    bool is_help;
    const char *endpoints;
    const char *cluster;
    bool is_json; /* -o json */
    bool is_shared;
    uint64_t wait_ms; /* RUKUN_WAIT_FOREVER unless given */
    uint64_t every_ms;
    uint64_t delay_ms;
    uint64_t limit;
    int priority;
    const char *cache;
    const char *consumer;
    const char *publish_id;
    const char *group;
    const char *prefix;
    const char *after;
    const char *to;
    const char *peer; /* addresses of a node */
    const char *http;
    const char *rpc;
    const char *node; /* that is asked */
    const char *data; /* folder of a node */
    const char *role; /* of a token */
    const char *limits;
    const char *expires;
    const char *keep;
    const char *folder; /* of certificates */
    uint64_t days;
    bool is_learner;
    const char *file; /* read the value from here; "-" is standard input */
    bool is_raw;
    bool is_text;
    bool is_lines;
    bool is_quiet;
    uint64_t grace_ms;              /* between SIGTERM and SIGKILL for a command */
    uint64_t timeout_ms, snooze_ms; /* of `queue run` */
    bool is_dead, is_finished;
    bool is_once;
    bool is_markdown;
    uint64_t callers;
    uint64_t lasting_ms;
    const char *tenant;
    struct cli_pairs headers;
    struct cli_texts tags;
    struct cli_pairs follow_ups; /* topics and values */
    const char *order;
    const char *state;
    const char *filter;
    const char *search;
    const char *reason;
    bool is_yes;
    bool is_forced;
    bool forwards_signal;
    bool is_following;
    bool reports_duplicate;
    const char *unique;
    bool replaces;
    uint64_t delay_max_ms;
    bool is_removal;  /* of a plan */
    const char *cron; /* of a schedule */
    const char *timezone;
    const char *missed;
    bool is_no_overlap;
    uint64_t rate; /* of a rate limiter */
    uint64_t per_ms;
    uint64_t burst;
    uint64_t cost;
    RK_TOPIC_SETTINGS(RK_TOPIC_SETTING_MEMBER)
    const char *dead_topic;
    uint64_t objects_max;
    char **arguments; /* positional ones */
    int argument_count;
    char **command; /* after "--"; NULL-terminated; NULL: none */
};

#define CLI_HAS(cli, option) (((cli)->given & CLI_BIT(option)) != 0)

/* Takes a lock; signals end the wait. EXIT_BUSY, without a word: held, or not granted in
 * time. Any other failure was printed. */
int cli_lock_take(struct cli *cli, const char *name, const rukun_lock_opts *opts,
                  rukun_lock **out, rukun_error *err);
/* Runs the command; it ends with the lock. Its exit code, or EXIT_LOST after a word. */
int cli_run_holding(const struct cli *cli, rukun_lock *lock);
int cli_lock_once(struct cli *cli);
int cli_queue_run(struct cli *cli);
int cli_queue_snooze(struct cli *cli);
int cli_queue_cancel(struct cli *cli);
int cli_queue_job(struct cli *cli);
int cli_queue_repair(struct cli *cli);

/* The options of `queue configure`. */
#define CLI_SETTING_BIT(FIELD, ...) | CLI_BIT(FIELD)
#define CLI_TOPIC_SETTINGS          (CLI_BIT(DEAD_TOPIC) RK_TOPIC_SETTINGS(CLI_SETTING_BIT))

int cli_queue_configure(struct cli *cli);
int cli_queue_subscribe(struct cli *cli);
int cli_queue_ack_publish(struct cli *cli);
int cli_queue_peek(struct cli *cli);
void cli_peek_opts(rukun_peek_opts *opts, const struct cli *cli);
rukun_message_state cli_message_state(const struct cli *cli);

#define CLI_SELECTORS            (CLI_BIT(TENANT) | CLI_BIT(GROUP))
#define CLI_WANTS_SELECTION(cli) (((cli)->given & CLI_SELECTORS) != 0)
#define CLI_PLAN_LIMITS                                                                    \
    (CLI_BIT(IN_FLIGHT_MAX) | CLI_BIT(RATE_MAX) | CLI_BIT(RATE_PERIOD_MS))
/* The topic in the first argument, and --tenant or --group. The name is NULL without them.
 * Returns an exit code. */
int cli_selection(rukun_selection *out, const struct cli *cli);
/* Prints one page of a listing, which --tenant or --group can narrow. */
int cli_queue_call_selected(struct cli *cli, const char *operation);
int cli_queue_pause(struct cli *cli);
int cli_queue_resume(struct cli *cli);
int cli_queue_plan(struct cli *cli);
int cli_queue_groups(struct cli *cli);
int cli_queue_remove(struct cli *cli);
int cli_queue_redrive_selection(struct cli *cli);
/* Asks a person at a terminal, unless --yes is given. Without a terminal, it is true. */
bool cli_confirm(const struct cli *cli, const char *question);

/* The options that select messages; see jobs/matches.h. */
#define CLI_MATCHES            (CLI_BIT(DEAD) | CLI_BIT(SEARCH) | CLI_BIT(REASON))
#define CLI_WANTS_MATCHES(cli) (CLI_HAS(cli, SEARCH) || CLI_HAS(cli, REASON))
int cli_queue_failures(struct cli *cli);
int cli_queue_redrive_matches(struct cli *cli);
int cli_queue_purge_matches(struct cli *cli);
/* Warns if the dead letters of the topic in the first argument go to another topic. */
void cli_tell_dead_topic(const struct cli *cli);
/* Whether a request failed only because the topic's dead letters are in its dead_topic. */
bool cli_has_no_own_letters(const struct cli *cli, const rukun_error *err);
/* Prints {"ok":true,"count":count} in the operation's view. */
void cli_print_count(const struct cli *cli, const char *operation, long long count);

int cli_top(struct cli *cli);
/* A word or two for an entry of "nodes" in cluster.info. */
struct json_t;
const char *cli_node_state(const struct json_t *node);
int cli_doctor(struct cli *cli);
int cli_bench(struct cli *cli);

int cli_audit(struct cli *cli);

/* rukun migrate: the words after that are rukund's, which does it. */
int cli_migrate(int count, char **words);

/* NULL after an error was printed; exit code in *code. */
rukun_client *cli_client(struct cli *cli, int *code);
/* Prints "rukun: <message>" and gives the exit code for the status. */
int cli_fail(const rukun_error *err);
/* Calls an operation with a JSON request made from printf-like text; prints the answer. */
int cli_call(struct cli *cli, const char *operation, const char *request);
/* `rukun call`: the same, but the response keeps the API's field names and units. */
int cli_call_any(struct cli *cli);
/* The answer to be read, for json_decref; NULL: err says why. The client is open. */
struct json_t *cli_ask(const struct cli *cli, const char *operation, const char *request,
                       rukun_error *err);
/* cli_ask for a request that has only a topic. */
struct json_t *cli_ask_topic(const struct cli *cli, const char *operation, const char *name,
                             rukun_error *err);
/* A JSON object of what is given: NULL texts and zero numbers are left out. Freed with
 * free. */
struct cli_field {
    const char *name;
    const char *text; /* or */
    uint64_t number;
    bool is_true; /* or */
};
char *cli_object(const struct cli_field *fields, int count);
/* cli_call with such an object. */
int cli_call_with(struct cli *cli, const char *operation, const struct cli_field *fields,
                  int count);
/* The value to send, of --file, of argument `index`, or of standard input, is appended:
 * JSON, a text as JSON, or with --raw bytes. What begins as JSON and is none is refused.
 * All these give an exit code, after a word. */
int cli_value(struct rk_buf *out, rukun_encoding *encoding, const struct cli *cli,
              int index);
/* Whether it is clear which one is meant, and as what. */
int cli_value_check(const struct cli *cli, int index);
/* One text of --file or of standard input, as it lies there. */
int cli_read(struct rk_buf *out, const struct cli *cli);
/* It as UTF-8; place is where it is from, for the word. */
int cli_decode(struct rk_buf *out, const struct cli *cli, struct rk_slice file,
               const char *place);
/* What cli_value makes of a text. */
int cli_take(struct rk_buf *out, rukun_encoding *encoding, const struct cli *cli,
             struct rk_slice text, const char *place);
bool cli_is_blank(struct rk_slice text);
/* --text on the way out: if JSON is a text, that is what data and size become. They live as
 * long as what is returned, which json_decref ends. */
struct json_t *cli_unquote(const void **data, size_t *size);
void cli_publish_opts(rukun_publish_opts *opts, const struct cli *cli);
/* Validates --unique, --replace and --delay-max. */
int cli_check_unique(const struct cli *cli);
/* Consumes from the topics in the arguments. It adds them, --order and --consumer to opts.
 */
rukun_status cli_consume(rukun_deliveries **out, const struct cli *cli,
                         rukun_consume_opts opts, rukun_error *err);
int cli_publish_lines(struct cli *cli);
/* Prints a response in the operation's view (view.h), or unchanged with -o json. */
void cli_print(const struct cli *cli, const char *operation, const char *json, size_t size);
/* Prints the error, or else the response {"ok":true} in the operation's view. */
int cli_report(const struct cli *cli, const char *operation, rukun_status status,
               const rukun_error *err);
/* Prints "rukun: <message>" and returns EXIT_USAGE. */
int cli_misuse(const char *message);
/* With -o json, prints the object on one line. Always releases it. */
void cli_print_object(const struct cli *cli, struct json_t *object);
void cli_print_base64(const unsigned char *data, size_t size);

/* From now on, tokens and the secrets in the arguments and variables are masked on stderr.
 */
void cli_mask_errors(int argc, char **argv);
/* Masks the same in an error that goes to standard output. */
void cli_mask(char *text, size_t size);
#endif
