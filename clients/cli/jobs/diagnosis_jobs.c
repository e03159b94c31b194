/* diagnosis_jobs.c - findings about outboxes that do not drain and quotas that are full.
 *
 * A request that fails adds no finding. The token may lack the permission, and the other
 * checks report an outage. */
#include "cli/diagnosis.h"

#include <stdlib.h>

#include "cli/view.h"

enum {
    JOBS_VERSION = 8, /* the state machine version that has these operations */
    PAGE = 1000,
    OUTBOX_SLOW_MS = 5000,
    OUTBOX_STUCK_MS = 60000,
    TOPICS_MAX = 100, /* whose outboxes are read */
    QUOTA_HIGH_PERCENT = 90,
    HOLDERS_SHOWN = 10,
    HOLDER_SIZE_MIN = 1 << 20, /* the table is left out unless a holder has this much */
};

static void check_outbox(struct diagnosis *diagnosis, rukun_client *client,
                         const char *topic)
{
    rukun_list_opts opts;
    rukun_list_opts_init(&opts);
    opts.limit = PAGE;
    rukun_list *list = NULL;
    if (rukun_queue_outbox(&list, client, topic, &opts, NULL) != RUKUN_OK) return;
    const rukun_outbox *outbox;
    for (size_t i = 0; (outbox = rukun_list_outbox(list, i)) != NULL; i++) {
        if (outbox->oldest_ms < OUTBOX_SLOW_MS) continue;
        bool is_stuck = outbox->oldest_ms >= OUTBOX_STUCK_MS;
        diagnosis_add(
            diagnosis, is_stuck ? FINDING_WRONG : FINDING_NOTE, NULL,
            "The destination is probably full. Check rukun queue info and rukun "
            "quota list, then consume its messages or raise the limit. Purging the "
            "destination discards the waiting messages.",
            "the outbox from topic %s to %s is %s: it holds %llu message%s, the "
            "oldest for %llu s",
            topic, outbox->to, is_stuck ? "stuck" : "delayed",
            (unsigned long long)outbox->count, outbox->count == 1 ? "" : "s",
            (unsigned long long)(outbox->oldest_ms / 1000));
    }
    rukun_list_free(list);
}

json_t *diagnosis_next_page(const struct cli *cli, const char *operation,
                            const json_t *previous)
{
    struct cli_field fields[] = {
        {"limit", NULL, PAGE, false},
        {"after", json_string_value(json_object_get(previous, "after")), 0, false}};
    if (previous != NULL && fields[1].text == NULL) return NULL;
    char *request = cli_object(fields, 2);
    rukun_error err;
    rukun_error_init(&err);
    json_t *page = request != NULL ? cli_ask(cli, operation, request, &err) : NULL;
    free(request);
    return page;
}

static void check_outboxes(struct diagnosis *diagnosis, const struct cli *cli)
{
    size_t checked = 0;
    json_t *page = diagnosis_next_page(cli, "queue.table", NULL);
    while (page != NULL) {
        const json_t *topics = json_object_get(page, "topics");
        for (size_t i = 0; i < json_array_size(topics) && checked < TOPICS_MAX; i++) {
            const json_t *topic = json_array_get(topics, i);
            if (document_number(topic, "outbox") == 0) continue;
            check_outbox(diagnosis, cli->client, document_text(topic, "topic"));
            checked++;
        }
        json_t *next =
            checked < TOPICS_MAX ? diagnosis_next_page(cli, "queue.table", page) : NULL;
        json_decref(page);
        page = next;
    }
}

/* A quota has two accounts, each with the same limits. */
struct account {
    const char *name, *bytes, *objects, *advice;
};

static const struct account accounts[] = {
    {"quota", "bytes", "objects",
     "A full quota rejects writes that add data under the prefix. Consume or delete data "
     "there, or raise the limit with rukun quota set."},
    {"outbox allowance", "waiting_bytes", "waiting_objects",
     "A full allowance rejects publishes to the topics with the largest outboxes. Consume "
     "or "
     "purge the destinations that rukun queue outbox lists, or raise the limit with rukun "
     "quota set."},
};

/* Writes that would exceed a quota are rejected, so its usage may never reach the limit. It
 * counts as full if another object of the average size does not fit. */
static void check_usage(struct diagnosis *diagnosis, const json_t *quota,
                        const struct account *account, bool is_bytes)
{
    double objects = document_number(quota, account->objects);
    double used = is_bytes ? document_number(quota, account->bytes) : objects;
    double max = document_number(quota, is_bytes ? "bytes_max" : "objects_max");
    bool is_full = used + (objects > 0 ? used / objects : 0) > max;
    if (max == 0 || (!is_full && used * 100 < max * QUOTA_HIGH_PERCENT)) return;
    diagnosis_add(diagnosis, is_full ? FINDING_WRONG : FINDING_NOTE, NULL, account->advice,
                  "the %s of prefix %s is %s: %.0f of %.0f %s are used", account->name,
                  document_text(quota, "prefix"), is_full ? "full" : "nearly full", used,
                  max, is_bytes ? "bytes" : "objects");
}

static void check_quotas(struct diagnosis *diagnosis, const struct cli *cli)
{
    json_t *page = diagnosis_next_page(cli, "quota.list", NULL);
    while (page != NULL) {
        const json_t *quotas = json_object_get(page, "quotas");
        for (size_t i = 0; i < json_array_size(quotas); i++) {
            for (size_t k = 0; k < sizeof(accounts) / sizeof(accounts[0]); k++) {
                check_usage(diagnosis, json_array_get(quotas, i), &accounts[k], true);
                check_usage(diagnosis, json_array_get(quotas, i), &accounts[k], false);
            }
        }
        json_t *memory = json_object_get(page, "memory");
        if (diagnosis->memory == NULL)
            diagnosis->memory = json_incref(memory);
        else
            (void)json_array_extend(diagnosis->memory, memory);
        json_t *next = diagnosis_next_page(cli, "quota.list", page);
        json_decref(page);
        page = next;
    }
}

void diagnosis_print_memory(const struct diagnosis *diagnosis)
{
    for (size_t i = 0; i < json_array_size(diagnosis->memory); i++) {
        if (document_number(json_array_get(diagnosis->memory, i), "bytes") <
            HOLDER_SIZE_MIN)
            continue;
        view_print_memory(diagnosis->memory, HOLDERS_SHOWN);
        printf("\n");
        return;
    }
}

/* Otherwise the requests would be retried until their deadline. */
static bool can_ask(const struct diagnosis *diagnosis)
{
    const json_t *nodes = json_object_get(diagnosis->survey->cluster, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        double version = document_number(json_array_get(nodes, i), "knows_version");
        if (version > 0 && version < JOBS_VERSION) return false;
    }
    return diagnosis->is_serving;
}

void diagnosis_check_jobs(struct diagnosis *diagnosis, struct cli *cli)
{
    rukun_options options;
    rukun_options_init(&options);
    options.endpoints = cli->endpoints;
    options.cluster = cli->cluster;
    options.deadline_ms = (uint64_t)PROBE_TIMEOUT_S * 1000;
    if (!can_ask(diagnosis) || rukun_client_open(&cli->client, &options, NULL) != RUKUN_OK)
        return;
    check_outboxes(diagnosis, cli);
    check_quotas(diagnosis, cli);
    diagnosis_check_stuck(diagnosis, cli);
}
