#include "manual.h"

#include <ctype.h>
#include <string.h>

const char *const manual_introduction[] = {
    "Options can appear anywhere before `--`. What follows `--` is the program to run, or "
    "arguments that start with a hyphen.",
    "A command rejects an option that is neither global nor listed for it. Names and texts "
    "must be UTF-8. Paths, values with `--raw` and the program to run can be any bytes.",
    "A TIME is a number with a unit, such as `250ms`, `30s`, `5m`, `1h30m` or `1d`. A "
    "number "
    "without a unit means seconds.",
    "A VALUE is JSON. Text that is not JSON is stored as a string, unless it starts with a "
    "brace, a bracket or a double quote. Without VALUE or `--file`, the value is read from "
    "standard input.",
    "Tables are for people and show local time. Use `-o json` in scripts: it prints one "
    "JSON "
    "document, or one per line, with sizes in bytes, durations in milliseconds and times "
    "in "
    "milliseconds since 1970. Errors and progress go to standard error as text.",
    "`rukun --version` prints the version.",
    NULL,
};

const struct manual_entry manual_exit_codes[] = {
    {"0", "Success. For `lock once`, also if the command ran on another machine."},
    {"1",
     "The request was rejected, a cache key was not found, a `queue run` command failed, "
     "`doctor` found an error, or the output could not be written."},
    {"2", "`migrate` was given invalid arguments."},
    {"3", "The job of `queue job --wait` or `--follow` is a dead letter or was removed, or "
          "the set of `jobset info --wait` did not succeed."},
    {"64", "Invalid command line, setting or value."},
    {"69", "No node could be reached, or the cluster is unavailable."},
    {"75", "The lock is held, no message was available, `limit take` was denied, a node "
           "cannot be stopped safely, or `--wait` timed out."},
    {"76", "The lock was lost while the command ran."},
    {"126", "The command to run is not executable."},
    {"127", "The command to run was not found."},
    {"128 + n", "The command was terminated by signal n."},
    {"other", "`lock run` and `lock once` exit with the exit code of their command."},
    {NULL, NULL},
};

const struct manual_entry manual_variables[] = {
    {"RUKUN_ENDPOINTS", "Comma-separated nodes: `HOST:PORT`, `tcp://` or `tls://` for the "
                        "RPC port, `http://` or "
                        "`https://` for the HTTP port. Default: `127.0.0.1:7500`, or ports "
                        "7501 to 7503 if only "
                        "those are open."},
    {"RUKUN_CLUSTER", "ID of the only cluster to use, apart from its restores."},
    {"RUKUN_TOKEN", "Access token, if the cluster requires authentication."},
    {"RUKUN_TOKEN_FILE", "File with the access token, used if `RUKUN_TOKEN` is not set. A "
                         "running command reads it again when the token is rotated."},
    {"RUKUN_CA", "CA certificate file for verifying the nodes. Setting it enables TLS for "
                 "endpoints without a scheme."},
    {"RUKUN_CERT", "Client certificate file for mTLS. It enables TLS, as `RUKUN_CA` does."},
    {"RUKUN_KEY", "Private key file of the client certificate."},
    {"RUKUN_RUKUND", "Path of `rukund`, for `snapshot` and `migrate`. Default: next to "
                     "`rukun`, or else in `PATH`."},
    {"NO_COLOR", "Disables colors if it is not empty."},
    {"TERM",
     "If it is `dumb` or unset, there are no colors, progress lines or live updates."},
    {"TZ", "Time zone for tables and for the periods of `lock once`."},
    {NULL, NULL},
};

const struct manual_entry manual_command_variables[] = {
    {"RUKUN_LOCK", "Name of the lock (`lock run`, `lock once`)."},
    {"RUKUN_FENCE", "Fencing token of the lock (`lock run`, `lock once`)."},
    {"RUKUN_MESSAGE", "Message ID (`queue run`)."},
    {"RUKUN_DELIVERY", "Delivery ID (`queue run`)."},
    {"RUKUN_ATTEMPT", "Number of this delivery attempt, starting at 1 (`queue run`)."},
    {"RUKUN_FAILURES", "Number of earlier attempts that failed (`queue run`)."},
    {"RUKUN_TOPIC", "Topic of the message (`queue run`)."},
    {"RUKUN_TENANT", "Tenant of the message, or empty (`queue run`)."},
    {NULL, NULL},
};

/* In the tables below, a term is a command or a whole area. The first match applies. */
static const struct manual_entry details[] = {
    {"lock run", "The command is stopped if the lock is lost."},
    {"lock once", "Periods follow the local clock. If a run fails, another machine can run "
                  "the command in the same period."},
    {"lock break", "The holders' sessions are notified."},
    {"queue publish", "Prints the message ID."},
    {"queue consume",
     "Prints one line per message: the delivery ID, a tab and the data. Pass "
     "the ID to `queue ack` or `queue nack`. With several topics, the topic and a tab "
     "precede the data."},
    {"queue ack",
     "The message options need `--publish`, and apply to all of its messages."},
    {"queue configure",
     "Settings that are not given keep their values. `queue info` shows them."},
    {"queue subscribe", "While TOPIC has subscriptions, it stores no new messages itself. "
                        "Subscribing again replaces the filter."},
    {"queue outbox",
     "Copies for subscriptions, dead letters for a dead-letter topic and messages of "
     "`queue ack --publish` wait here while their destination is full."},
    {"queue discard-lost",
     "A message is lost if its segment file is corrupt or missing on every node. It blocks "
     "TOPIC, its dead-letter queue or one of its outboxes. All other messages stay."},
    {"queue redrive", "If TOPIC is the dead-letter topic of other topics, each message "
                      "returns to the topic in which it failed."},
    {"queue failures",
     "Includes the dead letters that TOPIC has received from other topics, unless `--dead` "
     "is given. Groups by the first line of the reason, in which `*` replaces each word "
     "with four or more digits, such as an ID."},
    {"queue purge",
     "`--reason` deletes only dead letters, the same that `queue failures` "
     "counts. `--search` alone deletes live messages unless `--dead` is given."},
    {"schedule set", "The cluster publishes VALUE to TOPIC once per firing time. Without "
                     "VALUE or `--file`, the message is `null`."},
    {"schedule list",
     "NEXT and LAST are in this machine's time zone. SKIPPED counts the firings that "
     "`--no-overlap` dropped, and BLOCKED marks a schedule whose last firing was dropped. "
     "`-o json` also has the messages."},
    {"limit take",
     "Exits with 0 if the tokens were taken, and with 75 if there are not enough."},
    {"quota set", "The quota covers topics, caches and locks, and replaces the previous "
                  "quota of PREFIX."},
    {"queue job",
     "ID is a message ID or a delivery ID. Finished jobs are available only if "
     "the topic has `keep_ms` set. A job that waits for a job set is shown as `waiting`, "
     "with the "
     "set's progress; in JSON it is `delayed` and has `waiting_for`. If a debounced job is "
     "replaced, `--wait` and `--follow` continue with its successor."},
    {"queue repair", "The job keeps its ID and its job set, and must not be in flight. A "
                     "dead letter is also found in the "
                     "dead-letter topic of TOPIC. Exits with 1 if no job was repaired."},
    {"queue cancel",
     "ID is a message ID or a delivery ID. Exits with 1 if a job does not exist."},
    {"queue run",
     "The message is on the command's standard input. Exit code 0 acknowledges "
     "it. Any other code or a signal nacks it, and is recorded as the failure reason."},
    {"queue peek", "The table shortens long messages and omits headers. `-o json` has "
                   "both. A msgpack message without a JSON form is shown in base64. "
                   "The first line of each message's last failure follows the table."},
    {"queue pause", "Publishing still works, and running jobs finish. A pause never "
                    "shortens an earlier one."},
    {"queue resume", "Ends only the pause that it names. Without `--tenant` or `--group`, "
                     "that is the pause of the whole topic."},
    {"queue plan", "Replaces the tenant's whole plan. An omitted limit is the topic's "
                   "default for tenants."},
    {"queue groups", "A group is blocked while its first message is in flight, paused or "
                     "delayed. MESSAGES is counted up to 1,000."},
    {"queue remove", "Needs `--tenant` or `--group`. It also cancels running jobs, and "
                     "spares messages that arrive meanwhile."},
    {"cache get", "Exits with 1 if the key does not exist."},
    {"cache put-many",
     "Without ENTRIES or `--file`, it reads standard input. It is not atomic."},
    {"cache add", "NUMBER is a 64-bit integer and may be negative. Prints the new value."},
    {"cluster info", "LAG is the number of log entries that a node has yet to replicate."},
    {"cluster add", "Then start the node with an empty data directory."},
    {"cluster replace",
     "The node gets a new ID. Then start it with an empty data directory."},
    {"cluster can-stop",
     "Exits with 0 if the other voters form a majority in every Raft group, and with 75 "
     "and the reason if they do not. It connects to every node."},
    {"cluster transfer", "GROUP is a group number from `cluster info`."},
    {"snapshot save", "The backup is verified with `rukund` if that is installed. FILE may "
                      "be `-` for standard output, a pipe or a device."},
    {"snapshot", "Runs `rukund` on this machine and needs no running cluster."},
    {"certs node",
     "The certificate covers NAME, each HOST and localhost. A CA is created if "
     "the directory has none."},
    {"certs renew",
     "Without names, renews the certificates that are past two thirds of their "
     "lifetime or were issued by a previous CA."},
    {"certs revoke",
     "Deletes its files and adds it to `revoked.pem`, the nodes' `--tls-crl`."},
    {"certs rotate", "`ca.pem` keeps the previous CA until `certs retire`."},
    {"token create", "The token cannot be shown again."},
    {"token rotate", "The token cannot be shown again."},
    {"token aws-credentials",
     "Prints shell commands that set `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY` for "
     "the SQS port. Without NAME, the pair is for the token in use."},
    {"role set", "A rule is an operation and an optional name prefix, such as `lock.info`, "
                 "`\"queue.* mail/\"` or `\"cache.get orders/\"`."},
    {"audit",
     "It records changes to members, tokens, roles and settings, and operations such "
     "as breaking a lock or purging a topic. Auditing starts when authentication is "
     "enabled."},
    {"call",
     "For example: `rukun call lock.info '{\"resource\":\"orders/42\"}'`. The output "
     "has the API's field names and units."},
    {"top", "Press q to quit. Without an interactive terminal, prints one report unless "
            "`--every` is given."},
    {"doctor", "Exits with 1 if it finds an error, and with 69 if no endpoint responds. "
               "Warnings, and checks that could not run, do not change the exit code."},
    {"bench",
     "Measures locks, a queue and a cache, with one caller and with many. The test "
     "data is deleted afterwards."},
    {"migrate",
     "Runs `rukund migrate`. Copies a backup FILE to an empty Redis database or "
     "prefix, or from Redis to a new backup FILE while all nodes are stopped. "
     "URL is a Redis URL. "
     "`--definitions FILE` also moves subscriptions, schedules, quotas, tokens, "
     "roles, SQS queues and SNS topics. "
     "To Redis, it names a backup to write for the new nodes. From Redis, it "
     "names a backup from `rukund recover`. "
     "`--drop-definitions` leaves them behind instead. "
     "`--groups N` sets the number of Raft groups in the new backup. `--dry-run` "
     "writes nothing."},
    {NULL, NULL},
};

/* Shell lines, each ending with a newline. They work in the order of the commands. */
static const struct manual_entry examples[] = {
    {"queue publish",
     "rukun queue publish mail '{\"to\":\"ada\"}' --tenant acme --header region=eu\n"
     "rukun queue publish index 7 --unique doc-7 --replace --delay 5s --delay-max 1m\n"},
    {"queue plan", "rukun queue plan mail acme --rate-max 600 --rate-period 1m\n"
                   "rukun queue plan mail acme --remove\n"},
    {"queue pause", "rukun queue pause mail --tenant globex --duration 10m\n"},
    {"queue remove", "rukun queue remove mail --tenant globex --yes\n"},
    {"queue consume", "rukun queue consume urgent mail --visibility 1s\n"},
    {"queue ack", "id=$(rukun queue consume mail --wait 30s | cut -f1)\n"
                  "rukun queue ack \"$id\" --publish 'sent={\"to\":\"ada\"}'\n"},
    {"queue run", "rukun queue run sent mail --order round_robin --limit 1 -- sh -c 'echo "
                  "$RUKUN_TOPIC'\n"},
    {"queue peek", "rukun queue peek mail --state delayed\n"
                   "rukun queue peek mail --dead --search ada@example.com\n"},
    {"queue purge", "rukun queue purge mail --dead --reason 'invalid address'\n"},
    {"queue configure",
     "rukun queue configure mail --rate-max 50 --tenant-in-flight-max 2 --dead-topic "
     "failed\n"
     "rukun queue configure mail --rate-max none --deliveries-max none --dead-topic ''\n"},
    {"queue subscribe",
     "rukun queue subscribe orders billing --header region=eu --header region=us\n"
     "rukun queue subscribe orders audit --filter '{\"type\":{\"prefix\":\"refund.\"}}'\n"},
    {"queue redrive", "rukun queue redrive mail --to retries --limit 100\n"
                      "rukun queue redrive mail --search 'SMTP timeout'\n"},
    {"jobset info",
     "rukun call jobset.open '{\"topic\": \"parts\", \"name\": \"import-42\"}'\n"
     "rukun call jobset.seal '{\"topic\": \"parts\", \"name\": \"import-42\"}'\n"
     "rukun jobset info parts import-42 --wait 1h && echo imported\n"},
    {"schedule set", "rukun schedule set nightly reports daily --cron '30 2 * * *' "
                     "--timezone Asia/Jakarta\n"
                     "rukun schedule set sweep cleanup --every 5m --no-overlap\n"},
    {"limit take", "rukun limit take sms --rate 100 --per 1m --quiet && echo allowed\n"},
    {"quota set", "rukun quota set team-a/ --size-max 500MB --objects-max 100000\n"},
    {NULL, NULL},
};

#define JSON_OF_COMMAND "nothing, because standard output belongs to the command"
#define JSON_UNCHANGED  "the same text as without the option"

static const struct manual_entry json_outputs[] = {
    {"lock run", JSON_OF_COMMAND},
    {"lock once", JSON_OF_COMMAND},
    {"queue run", JSON_OF_COMMAND},
    {"queue publish", "`{\"id\":...}` for each message"},
    {"queue consume",
     "each message as `queue.consume` returns it, with `priority`, `group`, `tenant` "
     "and `headers` if it has them, and raw bytes in `message_base64`. So is a value "
     "without a JSON form, with `\"encoding\":\"msgpack\"`"},
    {"queue ack",
     "`{\"id\":...,\"ack\":true}` for each ID, or `false` and the error `code`"},
    {"queue nack",
     "`{\"id\":...,\"ok\":true}` for each ID, or `false` and the error `code`"},
    {"queue snooze", "the same as `queue nack`"},
    {"queue cancel",
     "`{\"id\":...,\"deleted\":true}` for each ID, or `false` and the error `code`"},
    {"queue failures", "`reasons`, each with `reason`, `count`, and `first_failed_at` and "
                       "`last_failed_at` if they were recorded"},
    {"cache get",
     "the value itself, or `{\"value_base64\":...}` for raw bytes. `--raw` and "
     "`--text` take precedence"},
    {"cache put", "`{\"version\":...}`"},
    {"cache put-many", "`{\"count\":...}`"},
    {"cache delete", "`{\"deleted\":...}`"},
    {"cache invalidate", "`{\"ok\":true}`, and with `--prefix` a `count`"},
    {"cache add", "the new value"},
    {"cluster info", NULL},
    {"cluster transfer", NULL},
    {"cluster can-stop", "`ok`, `name`, and a `reason` if `ok` is false"},
    {"cluster", "`{\"ok\":true,\"name\":...,\"done\":...}`. `done` is true if the change "
                "completed within `--wait`"},
    {"snapshot save",
     "`file`, `bytes`, `address`, `verified`, and a `reason` if the backup "
     "was not verified"},
    {"snapshot", "an object that describes the backup"},
    {"certs list", "`certificates`, each with `name`, `kind`, `ends` (the expiry date) and "
                   "`names`"},
    {"certs", "`{\"ok\":...,\"files\":[...]}` with the paths of the files to distribute"},
    {"top", "one line per report, with `time`, `nodes`, `groups`, `findings`, `queues`, "
            "`caches`, `locks` and `topics`"},
    {"doctor",
     "`ok`, `unchecked` and `findings`. A finding has `check`, `level`, `node`, `what` "
     "and `advice`. The level "
     "is `wrong` for an error and `note` for a warning. A finding about lost messages "
     "also has `command`. If messages are on disk, `backlog` "
     "lists `nodes` and `topics`, each with `memory_bytes`, `disk_bytes` and "
     "`disk_messages`"},
    {"bench",
     "`durability` and `results`, each with `what`, `callers`, `per_s`, `p50_ms` and "
     "`p99_ms`"},
    {"migrate",
     "`dry_run`, the number of `topics`, `messages`, `caches`, `entries` and other "
     "records, and `fence_floor` for a migration to Redis or with `--definitions`"},
    {"completion", JSON_UNCHANGED},
    {"man", JSON_UNCHANGED},
    {NULL, NULL},
};

static const struct {
    const char *term;
    enum cli_option option;
    const char *text;
} option_texts[] = {
    {"lock run", CLI_WAIT,
     "Maximum time to wait for the lock. 0 tries once. Default: no limit."},
    {"lock run", CLI_QUIET, "Print no progress, and no error if the lock is held."},
    {"lock once", CLI_EVERY, "Length of the period, such as 1h or 1d."},
    {"lock once", CLI_WAIT,
     "How long to stand by in case a run on another machine fails. Default: up to 5s."},
    {"queue publish", CLI_QUIET, "With --lines, do not print the message IDs."},
    {"queue consume", CLI_WAIT, "Maximum time to wait for a message. Default: 0."},
    {"queue consume", CLI_LIMIT, "Maximum number of messages. Default: 1."},
    {"queue peek", CLI_TENANT, "Show only the messages of this tenant."},
    {"queue peek", CLI_GROUP, "Show only the messages of this ordering group."},
    {"queue failures", CLI_TENANT, "Count only the dead letters of this tenant."},
    {"queue failures", CLI_GROUP, "Count only the dead letters of this ordering group."},
    {"queue pause", CLI_TENANT, "Pause only this tenant."},
    {"queue pause", CLI_GROUP, "Pause only this ordering group."},
    {"queue resume", CLI_TENANT, "Resume only this tenant."},
    {"queue resume", CLI_GROUP, "Resume only this ordering group."},
    {"queue controls", CLI_TENANT, "Show only this tenant."},
    {"queue controls", CLI_GROUP, "Show only this ordering group."},
    {"queue remove", CLI_TENANT, "Delete only the messages of this tenant."},
    {"queue remove", CLI_GROUP, "Delete only the messages of this ordering group."},
    {"queue redrive", CLI_TENANT, "Requeue only the dead letters of this tenant."},
    {"queue redrive", CLI_GROUP, "Requeue only the dead letters of this ordering group."},
    {"queue job", CLI_TENANT, "Tenant of the unique key, or '' for none."},
    {"queue cancel", CLI_TENANT, "Tenant of the unique key, or '' for none."},
    {"queue tenants", CLI_TENANT, "Show only this tenant."},
    {"queue pause", CLI_FOR, "End the pause after this time. Default: at `queue resume`."},
    {"queue plan", CLI_IN_FLIGHT_MAX, "Maximum number of the tenant's messages in flight."},
    {"queue plan", CLI_RATE_MAX, "Maximum deliveries of the tenant per period."},
    {"queue plan", CLI_RATE_PERIOD_MS, "Period of the rate, up to 1d. Default: 1s."},
    {"queue remove", CLI_STATE, "Delete only the messages in this state."},
    {"queue remove", CLI_YES, "Do not ask for confirmation on a terminal."},
    {"queue job", CLI_UNIQUE,
     "Show the job with this unique key. Give its topic instead of ID."},
    {"queue cancel", CLI_UNIQUE,
     "Cancel the job with this unique key. Give its topic instead of ID."},
    {"queue nack", CLI_DELAY, "Time before redelivery. Default: the topic's retry delay."},
    {"queue snooze", CLI_DELAY, "Time before redelivery. Required."},
    {"queue job", CLI_WAIT,
     "Wait this long for the job to end. Exit with 0 only if it is done."},
    {"queue run", CLI_WAIT,
     "Exit if no message arrives for this long. Default: keep waiting."},
    {"queue run", CLI_LIMIT, "Exit after this many messages. Default: no limit."},
    {"queue run", CLI_TEXT, "Pass a JSON string to the command without its quotes."},
    {"queue redrive", CLI_TO,
     "Move them to this topic. Default: the topic in which they failed."},
    {"queue failures", CLI_LIMIT,
     "Maximum number of reasons, largest first. Default: 100."},
    {"queue redrive", CLI_LIMIT, "Maximum number of messages. Default: all."},
    {"queue configure", CLI_VISIBILITY_MS,
     "Time before an unacknowledged message is redelivered."},
    {"queue configure", CLI_TTL_MS,
     "Default time to live of messages. 0 keeps them forever."},
    {"queue configure", CLI_KEEP_MS, "How long finished jobs stay in the job history."},
    {"queue subscribe", CLI_HEADER,
     "Copy only messages with this header. Repeat a NAME to accept several values."},
    {"queue subscriptions", CLI_LIMIT,
     "Maximum number of results, up to 1000. Default: 1000."},
    {"jobset list", CLI_PREFIX,
     "List only topics that start with TEXT. With TOPIC, it applies to the sets' names."},
    {"jobset list", CLI_DEAD,
     "List only the failed sets, which are complete and have dead jobs."},
    {"jobset info", CLI_WAIT,
     "Wait for the end. Exit with 0 if every job is done, 3 if not, and 75 at the "
     "timeout."},
    {"jobset cancel", CLI_KEEP_MS,
     "Delete the set and its results after this time, even if it had already ended."},
    {"jobset results", CLI_DEAD, "List only the jobs that have failed."},
    {"schedule set", CLI_EVERY, "Fire at this interval, instead of --cron."},
    {"limit take", CLI_WAIT, "Wait up to this long for the tokens. Default: 0."},
    {"limit take", CLI_QUIET,
     "Print nothing, and report the result only as the exit code."},
    {"cache get", CLI_TEXT, "Print a JSON string without its quotes."},
    {"cache get", CLI_RAW, "Print the stored bytes without a trailing newline."},
    {"cache invalidate", CLI_TAG,
     "Delete the entries with this tag. Repeat the option for more tags."},
    {"cache invalidate", CLI_PREFIX, "Delete the entries whose keys start with TEXT."},
    {"cache stats", CLI_CACHE, "Show this cache. Default: the totals of all caches."},
    {"cluster can-stop", CLI_WAIT,
     "Wait this long for the node to become safe to stop. Default: do not wait."},
    {"cluster", CLI_WAIT,
     "Wait this long for the change to complete. Default: do not wait."},
    {"cluster", CLI_TO, "Node that becomes the leader."},
    {"snapshot save", CLI_HTTP,
     "HTTP address to download the backup from, instead of --node."},
    {"audit", CLI_PREFIX,
     "List only operations that start with TEXT, such as lock. or token."},
    {"top", CLI_EVERY, "Refresh interval. Default: 2s, or 1s of sampling for one report."},
    {"doctor", CLI_QUIET, "Print only errors and warnings."},
};

void manual_name(char out[MANUAL_NAME_SIZE], const struct cli_command *command)
{
    (void)snprintf(out, MANUAL_NAME_SIZE, "%s%s%s", command->area,
                   command->verb[0] != '\0' ? " " : "", command->verb);
}

void manual_synopsis(char out[MANUAL_NAME_SIZE], const struct cli_command *command)
{
    manual_name(out, command);
    size_t size = strlen(out);
    (void)snprintf(out + size, MANUAL_NAME_SIZE - size, "%s%s%s",
                   command->arguments[0] != '\0' ? " " : "", command->arguments,
                   command->needs_command ? " -- COMMAND ..." : "");
}

static bool matches(const char *term, const struct cli_command *command)
{
    char name[MANUAL_NAME_SIZE];
    manual_name(name, command);
    return strcmp(term, name) == 0 || strcmp(term, command->area) == 0;
}

static const char *find(const struct manual_entry *entries,
                        const struct cli_command *command)
{
    while (entries->term != NULL && !matches(entries->term, command))
        entries++;
    return entries->text;
}

void manual_description(char out[MANUAL_TEXT_SIZE], const struct cli_command *command)
{
    const char *more = find(details, command), *alias = cli_command_alias(command);
    (void)snprintf(out, MANUAL_TEXT_SIZE, "%c%s.%s%s", toupper(command->summary[0]),
                   command->summary + 1, more != NULL ? " " : "", more != NULL ? more : "");
    size_t size = strlen(out);
    if (alias != NULL)
        (void)snprintf(out + size, MANUAL_TEXT_SIZE - size, " Alias: `%s %s`.",
                       command->area, alias);
}

const char *manual_examples(const struct cli_command *command)
{
    return find(examples, command);
}

const char *manual_json(const struct cli_command *command)
{
    return find(json_outputs, command);
}

void manual_option_name(char out[MANUAL_NAME_SIZE], int id)
{
    const struct cli_option_info *option = &cli_options[id];
    (void)snprintf(out, MANUAL_NAME_SIZE, "%s%s%s", option->name,
                   option->value[0] != '\0' ? " " : "", option->value);
}

const char *cli_option_doc(const struct cli_command *command, int id)
{
    for (size_t i = 0; i < sizeof(option_texts) / sizeof(option_texts[0]); i++)
        if (command != NULL && (int)option_texts[i].option == id &&
            matches(option_texts[i].term, command))
            return option_texts[i].text;
    return cli_options[id].doc;
}

void manual_option(char out[MANUAL_TEXT_SIZE], const struct cli_command *command, int id)
{
    const char *alias = cli_options[id].alias;
    bool has_alias = alias[0] != '\0';
    (void)snprintf(out, MANUAL_TEXT_SIZE, "%s%s%s%s", cli_option_doc(command, id),
                   has_alias ? " Alias: `" : "", alias, has_alias ? "`." : "");
}

void manual_strip_backticks(char *text)
{
    char *to = text;
    for (; *text != '\0'; text++)
        if (*text != '`') *to++ = *text;
    *to = '\0';
}
