/* diagnosis_jobs.c - findings about outboxes that do not drain and quotas that are full.
 *
 * A request that fails adds no finding. The token may lack the permission, and the other
 * checks report an outage. */
#include "cli/diagnosis.h"

#include <stdlib.h>

enum {
    JOBS_VERSION = 8, /* the state machine version that has these operations */
    PAGE = 1000,
    OUTBOX_SLOW_MS = 5000,
    OUTBOX_STUCK_MS = 60000,
    TOPICS_MAX = 100, /* whose outboxes are read */
    QUOTA_HIGH_PERCENT = 90,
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
        diagnosis_add(diagnosis, is_stuck ? FINDING_WRONG : FINDING_NOTE, NULL,
                      "The destination is probably full. Check rukun queue info and rukun "
                      "quota list, then consume its messages or raise the limit. The "
                      "waiting messages are kept.",
                      "the outbox from topic %s to %s is %s: it holds %llu message%s, the "
                      "oldest for %llu s",
                      topic, outbox->to, is_stuck ? "stuck" : "delayed",
                      (unsigned long long)outbox->count, outbox->count == 1 ? "" : "s",
                      (unsigned long long)(outbox->oldest_ms / 1000));
    }
    rukun_list_free(list);
}

/* The page of queue.table that follows `previous`, which may be NULL. */
static json_t *next_topics(const struct cli *cli, const json_t *previous)
{
    struct cli_field fields[] = {
        {"limit", NULL, PAGE, false},
        {"after", json_string_value(json_object_get(previous, "after")), 0, false}};
    if (previous != NULL && fields[1].text == NULL) return NULL;
    char *request = cli_object(fields, 2);
    rukun_error err;
    rukun_error_init(&err);
    json_t *page = request != NULL ? cli_ask(cli, "queue.table", request, &err) : NULL;
    free(request);
    return page;
}

static void check_outboxes(struct diagnosis *diagnosis, const struct cli *cli)
{
    size_t checked = 0;
    json_t *page = next_topics(cli, NULL);
    while (page != NULL) {
        const json_t *topics = json_object_get(page, "topics");
        for (size_t i = 0; i < json_array_size(topics) && checked < TOPICS_MAX; i++) {
            const json_t *topic = json_array_get(topics, i);
            if (document_number(topic, "outbox") == 0) continue;
            check_outbox(diagnosis, cli->client, document_text(topic, "topic"));
            checked++;
        }
        json_t *next = checked < TOPICS_MAX ? next_topics(cli, page) : NULL;
        json_decref(page);
        page = next;
    }
}

/* Writes that would exceed a quota are rejected, so its usage may never reach the limit. It
 * counts as full if another object of the average size does not fit. */
static void check_usage(struct diagnosis *diagnosis, const rukun_quota *quota,
                        uint64_t used, uint64_t max, const char *unit)
{
    bool is_full = used + (quota->objects > 0 ? used / quota->objects : 0) > max;
    if (max == 0 || (!is_full && used * 100 < max * QUOTA_HIGH_PERCENT)) return;
    diagnosis_add(diagnosis, is_full ? FINDING_WRONG : FINDING_NOTE, NULL,
                  "A full quota rejects writes that add data under the prefix. Consume or "
                  "delete data there, or raise the limit with rukun quota set.",
                  "the quota of prefix %s is %s: %llu of %llu %s are used", quota->prefix,
                  is_full ? "full" : "nearly full", (unsigned long long)used,
                  (unsigned long long)max, unit);
}

static void check_quotas(struct diagnosis *diagnosis, rukun_client *client)
{
    rukun_list_opts opts;
    rukun_list_opts_init(&opts);
    opts.limit = PAGE;
    rukun_list *previous = NULL, *page = NULL;
    while (rukun_quota_list(&page, client, NULL, &opts, NULL) == RUKUN_OK) {
        rukun_list_free(previous);
        previous = page;
        const rukun_quota *quota;
        for (size_t i = 0; (quota = rukun_list_quota(page, i)) != NULL; i++) {
            check_usage(diagnosis, quota, quota->bytes, quota->bytes_max, "bytes");
            check_usage(diagnosis, quota, quota->objects, quota->objects_max, "objects");
        }
        opts.after = rukun_list_after(page);
        if (opts.after == NULL) break;
    }
    rukun_list_free(previous);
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
    options.deadline_ms = (uint64_t)PROBE_TIMEOUT_S * 1000;
    if (!can_ask(diagnosis) || rukun_client_open(&cli->client, &options, NULL) != RUKUN_OK)
        return;
    check_outboxes(diagnosis, cli);
    check_quotas(diagnosis, cli->client);
}
