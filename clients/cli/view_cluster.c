/* The output of `rukun cluster info`: a summary, the state of the nodes, their addresses.
 */
#include "view.h"

#include <string.h>

#include "cli/node/probe.h"

static const struct view_field summary_fields[] = {
    {"cluster", "cluster", CELL_TEXT}, {"version", "version", CELL_TEXT},
    {"engine", "engine", CELL_TEXT},   {"durability", "durability", CELL_LIST},
    {"nodes", "nodes", CELL_TEXT},     {"groups", "Raft groups", CELL_TEXT},
    {"leaders", "leaders", CELL_TEXT}, {"membership", "membership", CELL_TEXT},
    {NULL, NULL, CELL_TEXT},
};

static const struct view_field state_columns[] = {
    {"name", "NODE", CELL_TEXT},
    {"number", "ID", CELL_COUNT},
    {"role", "ROLE", CELL_TEXT},
    {"state", "STATE", CELL_TEXT},
    {"memory_used", "MEMORY", CELL_BYTES},
    {"memory_bound", "MEM LIMIT", CELL_BYTES_LIMIT},
    {"disk_free", "DISK FREE", CELL_BYTES},
    {"behind", "LAG", CELL_COUNT},
    {"leads", "LEADS GROUPS", CELL_LIST},
    {NULL, NULL, CELL_TEXT},
};

static const struct view_field address_columns[] = {
    {"name", "NODE", CELL_TEXT}, {"rpc", "RPC", CELL_TEXT}, {"http", "HTTP", CELL_TEXT},
    {"peer", "PEER", CELL_TEXT}, {NULL, NULL, CELL_TEXT},
};

const char *cli_node_state(const json_t *node)
{
    static const char *const words[][2] = {
        {"empty", "no data"},         {"one_way", "one-way"},
        {"stopping", "stopping"},     {"disk_hung", "disk hung"},
        {"paused", "paused"},         {"behind", "behind"},
        {"partitioned", "link down"}, {"disk_slow", "disk slow"},
        {"throttled", "throttled"},   {"disk_low", "disk full"},
        {"link_slow", "link slow"},   {"outdated", "outdated"},
    };
    const char *memory = document_text(node, "memory");
    bool is_up = document_is_true(node, "up");
    if (document_text(node, "role")[0] == '\0') /* before bootstrap */
        return document_text(node, "rpc")[0] != '\0' ? "waiting" : "unknown";
    if (document_is_true(node, "damaged")) return "corrupt";
    if (is_up && strcmp(document_text(node, "disk"), "calm") != 0) return "disk full";
    if (is_up && strcmp(memory, "calm") != 0)
        return strcmp(memory, "full") == 0 ? "mem full" : "mem high";
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (strcmp(document_text(node, "health"), words[i][0]) == 0) return words[i][1];
    return is_up ? "up" : "down";
}

static json_t *groups_led_by(const json_t *cluster, const char *name)
{
    json_t *ids = json_array(), *group;
    size_t i;
    json_array_foreach(json_object_get(cluster, "groups"), i, group)
    {
        if (strcmp(document_text(group, "leader"), name) != 0) continue;
        double id = cell_number(json_object_get(group, "id"));
        (void)json_array_append_new(ids, json_sprintf("%.0f", id));
    }
    return ids;
}

static void print_summary(const json_t *cluster)
{
    const json_t *nodes = json_object_get(cluster, "nodes");
    json_t *summary = json_deep_copy(cluster), *leaderless = groups_led_by(cluster, "");
    size_t up = 0, groups = json_array_size(json_object_get(cluster, "groups"));
    for (size_t i = 0; i < json_array_size(nodes); i++)
        up += document_is_true(json_array_get(nodes, i), "up");
    (void)json_object_set_new(summary, "nodes",
                              json_sprintf("%zu of %zu up", up, json_array_size(nodes)));
    (void)json_object_set_new(summary, "groups",
                              json_sprintf("%zu of %zu with a leader",
                                           groups - json_array_size(leaderless), groups));
    (void)json_object_set_new(summary, "membership",
                              json_string(document_is_true(cluster, "reconciled")
                                              ? "stable"
                                              : "change in progress"));
    if (document_text(cluster, "placement")[0] != '\0')
        (void)json_object_set_new(summary, "leaders",
                                  json_sprintf("%s (%s)",
                                               document_text(cluster, "placement"),
                                               document_text(cluster, "placement_reason")));
    view_print_fields(summary_fields, summary);
    json_decref(leaderless);
    json_decref(summary);
}

void view_print_cluster(const json_t *cluster)
{
    static const char *const statistics[] = {"memory_used", "memory_bound", "disk_free",
                                             "behind"};
    json_t *nodes = json_deep_copy(json_object_get(cluster, "nodes")), *node;
    size_t i;
    json_array_foreach(nodes, i, node)
    {
        json_t *leads = groups_led_by(cluster, document_text(node, "name"));
        if (json_array_size(leads) > 0) (void)json_object_set(node, "leads", leads);
        json_decref(leads);
        (void)json_object_set_new(node, "state", json_string(cli_node_state(node)));
        /* Those of an unreachable node are stale. */
        for (size_t k = 0; k < sizeof(statistics) / sizeof(statistics[0]); k++)
            if (!document_is_true(node, "up")) (void)json_object_del(node, statistics[k]);
    }
    print_summary(cluster);
    printf("\n");
    view_print_table(state_columns, nodes);
    printf("\n");
    view_print_table(address_columns, nodes);
    json_decref(nodes);
}
