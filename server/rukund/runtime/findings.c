/* The scan has all permissions, but the scraper may have only cluster.metrics. The metrics
 * therefore have no texts, and only the kinds of names that other metrics have too. */
#include "rukund/runtime/findings.h"

#include "base/alloc.h"
#include "base/hash.h"
#include "rukund/runtime/scans.h"

#include <inttypes.h>

enum {
    PAUSE_MIN_MS = 10000,
    PAUSE_FACTOR = 10, /* times the duration of the last scan */
    /* How long a result is still reported after the next scan was due. It must exceed the
     * scrape interval. */
    GRACE_MS = 150000,
};

struct rk_findings {
    const struct rk_services *services;
    struct rk_list scans;
    struct rk_scan_waiter waiter;
    uint64_t started_ms, due_ms; /* boot time */
    struct rk_diagnosis data;    /* of the last scan; zeroed if there is no valid one */
    json_t *former_dead_topics;  /* likewise */
};

static uint64_t now_ms(const struct rk_findings *findings)
{
    return rk_host_now(findings->services->host).boot_ms;
}

static void forget_scan(struct rk_findings *findings)
{
    rk_diagnosis_fini(&findings->data);
    json_decref(findings->former_dead_topics);
    findings->former_dead_topics = NULL;
}

static void on_scanned(struct rk_scan_waiter *waiter, const struct rk_diagnosis *result,
                       const struct rk_scan *scan)
{
    struct rk_findings *findings = RK_CONTAINER(waiter, struct rk_findings, waiter);
    uint64_t pause_ms = PAUSE_FACTOR * (now_ms(findings) - findings->started_ms);
    findings->due_ms =
        now_ms(findings) + (pause_ms > PAUSE_MIN_MS ? pause_ms : PAUSE_MIN_MS);
    forget_scan(findings);
    if (result->is_failed) return;
    findings->data.findings = json_incref(result->findings);
    findings->data.unchecked = json_incref(result->unchecked);
    findings->former_dead_topics = json_incref(rk_scan_former_dead_topics(scan));
}

enum rk_status rk_findings_new(struct rk_findings **out, const struct rk_services *services)
{
    struct rk_findings *findings = rk_calloc(1, sizeof(*findings));
    if (findings == NULL) return RK_ENOMEM;
    findings->services = services;
    findings->waiter.done = on_scanned;
    rk_list_init(&findings->scans);
    *out = findings;
    return RK_OK;
}

void rk_findings_free(struct rk_findings *findings)
{
    if (findings == NULL) return;
    rk_scans_leave(&findings->waiter);
    forget_scan(findings);
    rk_free(findings);
}

/* Returns the reason to report if there is no result. A scan reads the local replicas,
 * which are outdated on a node that is not healthy. */
static const char *refresh(struct rk_findings *findings, const json_t *cluster,
                           const json_t *health)
{
    uint64_t now = now_ms(findings);
    bool is_healthy =
        document_is(health, "status", "ok") && document_is(health, "reason", "");
    if (!is_healthy || !rk_host_leads(findings->services->host, 0)) {
        rk_scans_leave(&findings->waiter);
        forget_scan(findings);
        findings->due_ms = 0;
        return is_healthy ? "follower" : "unavailable";
    }
    const struct rk_scan_order order = {
        .services = findings->services, .cluster = cluster, .is_full = true};
    if (now > findings->due_ms + GRACE_MS) forget_scan(findings);
    if (now >= findings->due_ms && findings->waiter.shared == NULL) {
        findings->started_ms = now;
        if (rk_scans_join(&findings->scans, &findings->waiter, &order) != RK_OK)
            forget_scan(findings);
    }
    return "stale";
}

static void add_label(struct rk_buf *labels, const char *label, const json_t *entry,
                      const char *member)
{
    const json_t *value = json_object_get(entry, member);
    if (json_string_length(value) == 0) return;
    rk_buf_printf(labels, "%s%s=\"", labels->size > 0 ? "," : "", label);
    rk_metrics_label(labels,
                     rk_slice_of(json_string_value(value), json_string_length(value)));
    rk_buf_append_string(labels, "\"");
}

static void label_finding(struct rk_buf *labels, const json_t *finding,
                          const struct rk_config *config)
{
    add_label(labels, "check", finding, "check");
    rk_buf_printf(labels, ",level=\"%s\"",
                  rk_finding_is_wrong(finding) ? "error" : "warning");
    add_label(labels, "member", finding, "node");
    add_label(labels, "reason", finding, "reason");
    if (config->metrics_names > 0) {
        add_label(labels, "topic", finding, "topic");
        add_label(labels, "cache", finding, "cache");
        add_label(labels, "lock", finding, "lock");
        add_label(labels, "prefix", finding, "prefix");
    }
    if (config->metrics_clients > 0) add_label(labels, "token", finding, "token");
}

/* Entries with the same labels share a series, whose value is their number. */
static void print_entries(struct rk_buf *out, const char *name, const json_t *entries,
                          const struct rk_config *config)
{
    json_t *counts = json_object();
    struct rk_buf labels;
    rk_buf_init(&labels);
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        rk_buf_reset(&labels);
        if (json_object_get(entry, "level") != NULL) {
            label_finding(&labels, entry, config);
        } else {
            add_label(&labels, "check", entry, "check");
            add_label(&labels, "reason", entry, "reason");
        }
        const char *key = (const char *)labels.data;
        json_int_t count = json_integer_value(json_object_getn(counts, key, labels.size));
        out->is_failed |=
            labels.is_failed || json_object_setn_new_nocheck(counts, key, labels.size,
                                                             json_integer(count + 1)) != 0;
    }
    rk_metrics_head(out, name);
    for (void *at = json_object_iter(counts); at != NULL;
         at = json_object_iter_next(counts, at)) {
        rk_buf_printf(out, "%s{", name);
        rk_buf_append(out, json_object_iter_key(at), json_object_iter_key_len(at));
        rk_buf_printf(out, "} %" JSON_INTEGER_FORMAT "\n",
                      json_integer_value(json_object_iter_value(at)));
    }
    rk_buf_fini(&labels);
    json_decref(counts);
}

static void print_former_dead_topics(struct rk_buf *out, const struct rk_findings *findings)
{
    static const char name[] = "rukun_diagnosis_former_dead_topic";
    json_t *topics = findings->former_dead_topics;
    rk_metrics_head(out, name);
    if (findings->services->config->metrics_names == 0) return;
    for (void *at = json_object_iter(topics); at != NULL;
         at = json_object_iter_next(topics, at)) {
        rk_buf_printf(out, "%s{topic=\"", name);
        rk_metrics_label(
            out, rk_slice_of(json_object_iter_key(at), json_object_iter_key_len(at)));
        rk_buf_append_string(out, "\"} 1\n");
    }
}

/* Peers check the ID itself, and the metrics may be public. */
static void print_cluster(struct rk_buf *out, const json_t *cluster)
{
    struct rk_slice id = rk_slice_of_string(document_text(cluster, "cluster"));
    rk_metrics_head(out, "rukun_cluster_info");
    if (id.size > 0)
        rk_buf_printf(out, "rukun_cluster_info{fingerprint=\"%08" PRIx32 "\"} 1\n",
                      (uint32_t)rk_hash(id));
}

void rk_findings_print(struct rk_buf *out, struct rk_findings *findings)
{
    static const struct rk_who no_permissions;
    const struct rk_services *services = findings->services;
    const struct rk_diagnosis *data = &findings->data;
    struct rk_diagnosis all;
    json_t *cluster = rk_scans_cluster(services);
    json_t *health = rk_scans_health(services, &no_permissions);
    rk_diagnosis_init(&all);
    const char *reason = refresh(findings, cluster, health);
    rk_diagnose_node(&all, cluster, health,
                     (int64_t)(rk_host_now(services->host).wall_ms / 1000));
    rk_diagnose_cluster(&all, cluster, health);
    if (data->findings == NULL)
        rk_diagnosis_skip(&all, "data", reason, "there is no recent scan");
    else
        all.is_failed |= json_array_extend(all.findings, data->findings) != 0 ||
                         json_array_extend(all.unchecked, data->unchecked) != 0;
    out->is_failed |= all.is_failed || cluster == NULL || health == NULL;

    print_entries(out, "rukun_diagnosis_findings", all.findings, services->config);
    print_entries(out, "rukun_diagnosis_unchecked", all.unchecked, services->config);
    rk_metrics_print_one(out, "rukun_diagnosis_complete",
                         json_array_size(all.unchecked) == 0);
    print_former_dead_topics(out, findings);
    print_cluster(out, cluster);
    rk_diagnosis_fini(&all);
    json_decref(cluster);
    json_decref(health);
}
