/* diagnosis_stuck.c - findings about work that waits: a backlog without consumers, a
 * blocked schedule and a long lock wait. These can be intended, so they are only warnings.
 *
 * A request that fails adds no finding, as in diagnosis_jobs.c. */
#include "cli/diagnosis.h"

#include <fnmatch.h>

enum { STUCK_MS = 60000, FINDINGS_MAX = 10 /* of each kind */, TOPICS_MAX = 100 };

static bool lacks_consumers(const struct cli *cli, const char *topic)
{
    rukun_error err;
    rukun_error_init(&err);
    json_t *found = cli_ask_topic(cli, "queue.consumers", topic, &err);
    bool lacks = found != NULL && json_array_size(json_object_get(found, "consumers")) == 0;
    json_decref(found);
    return lacks;
}

/* The Celery transport keeps records in these topics, which have no consumers. */
static bool is_bookkeeping(const char *topic)
{
    return fnmatch("*kombu.bindings.*", topic, 0) == 0 ||
           fnmatch("*kombu.expiry", topic, 0) == 0 ||
           fnmatch("*kombu.parts", topic, 0) == 0;
}

struct budget {
    size_t asked, added;
};

static void check_topics(struct diagnosis *diagnosis, const struct cli *cli,
                         const json_t *topics, struct budget *budget)
{
    for (size_t i = 0; i < json_array_size(topics); i++) {
        const json_t *topic = json_array_get(topics, i);
        /* A consumer that is busy for long does not poll, but has a message in flight. */
        if (document_number(topic, "oldest_ms") < STUCK_MS ||
            document_number(topic, "in_flight") > 0 || document_is_true(topic, "paused") ||
            is_bookkeeping(document_text(topic, "topic")))
            continue;
        if (budget->asked++ >= TOPICS_MAX || budget->added == FINDINGS_MAX) break;
        if (!lacks_consumers(cli, document_text(topic, "topic"))) continue;
        budget->added++;
        diagnosis_add(diagnosis, FINDING_NOTE, NULL,
                      "Start a consumer. If these are dead letters of other topics, run "
                      "rukun queue failures.",
                      "topic %s has a backlog of %.0f and no consumers; the oldest message "
                      "has waited for %.0f s",
                      document_text(topic, "topic"), document_number(topic, "ready"),
                      document_number(topic, "oldest_ms") / 1000);
    }
}

/* queue.top needs permission for all topics. A narrower token lists its own. */
static void check_backlogs(struct diagnosis *diagnosis, const struct cli *cli)
{
    struct budget budget = {0};
    json_t *page = diagnosis_next_page(cli, "queue.top", NULL);
    if (page == NULL) page = diagnosis_next_page(cli, "queue.table", NULL);
    while (page != NULL) {
        check_topics(diagnosis, cli, json_object_get(page, "topics"), &budget);
        json_t *next = diagnosis_next_page(cli, "queue.table", page);
        json_decref(page);
        page = next;
    }
}

static void check_schedules(struct diagnosis *diagnosis, const struct cli *cli)
{
    size_t added = 0;
    json_t *page = diagnosis_next_page(cli, "schedule.list", NULL);
    while (page != NULL) {
        const json_t *schedules = json_object_get(page, "schedules");
        for (size_t i = 0; i < json_array_size(schedules) && added < FINDINGS_MAX; i++) {
            const json_t *one = json_array_get(schedules, i);
            if (!document_is_true(one, "blocked") || document_is_true(one, "paused"))
                continue;
            added++;
            diagnosis_add(diagnosis, FINDING_NOTE, NULL,
                          "It skips its firings until that message is acknowledged or "
                          "deleted. Check the consumers of the topic.",
                          "schedule %s is blocked by its previous message in topic %s",
                          document_text(one, "name"), document_text(one, "topic"));
        }
        json_t *next = diagnosis_next_page(cli, "schedule.list", page);
        json_decref(page);
        page = next;
    }
}

static void check_lock_waits(struct diagnosis *diagnosis, const struct cli *cli)
{
    json_t *page = diagnosis_next_page(cli, "lock.top", NULL);
    const json_t *locks = json_object_get(page, "locks");
    for (size_t i = 0, added = 0; i < json_array_size(locks) && added < FINDINGS_MAX; i++) {
        const json_t *lock = json_array_get(locks, i);
        if (document_number(lock, "waited_ms") < STUCK_MS) continue;
        added++;
        diagnosis_add(diagnosis, FINDING_NOTE, NULL,
                      "Run rukun lock info to see the holder. A standby process waits by "
                      "design.",
                      "a client has waited for lock %s for %.0f s",
                      document_text(lock, "resource"),
                      document_number(lock, "waited_ms") / 1000);
    }
    json_decref(page);
}

void diagnosis_check_stuck(struct diagnosis *diagnosis, const struct cli *cli)
{
    check_backlogs(diagnosis, cli);
    check_schedules(diagnosis, cli);
    check_lock_waits(diagnosis, cli);
}
