/* doctor.c - rukun doctor: says in plain words what is wrong with the cluster, and what to
 * do about it. */
#include "cli.h"

#include <errno.h>
#include <jansson.h>
#include <netdb.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "progress.h"
#include "screen.h"

enum {
    SILENCE_S = 3,
    CLOCK_APART_MS = 2000,
    BEHIND_MAX = 10000, /* entries */
    LOW_DISK = 4,       /* times the bound at which growth is refused */
    TEXT_SIZE = 700,
    ADDRESS_SIZE = 300,
};

struct doctor {
    const struct cli *cli;
    json_t *cluster;  /* as the node that answered has it */
    json_t *findings; /* {level, node, what, advice} */
    size_t nodes, voters, voters_up;
};

static const char *text(const json_t *object, const char *key)
{
    const char *value = json_string_value(json_object_get(object, key));
    return value != NULL ? value : "";
}

static double number(const json_t *object, const char *key)
{
    return json_number_value(json_object_get(object, key));
}

/* is_wrong: somebody has to act; else it is to be known. */
__attribute__((format(printf, 5, 6))) static void find(struct doctor *doctor, bool is_wrong,
                                                       const char *node, const char *advice,
                                                       const char *format, ...)
{
    char what[TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(what, sizeof(what), format, arguments);
    va_end(arguments);
    json_t *finding = json_pack("{s:s,s:s?,s:s,s:s}", "level", is_wrong ? "wrong" : "note",
                                "node", node, "what", what, "advice", advice);
    if (finding != NULL) (void)json_array_append_new(doctor->findings, finding);
}

/* --- addresses ------------------------------------------------------------------------ */

/* Whether somebody takes connections there; NULL, or why not. */
static const char *why_not_reached(const char *address)
{
    char host[256];
    const struct timeval silence = {SILENCE_S, 0};
    const char *colon = strrchr(address, ':'), *why = "no address";
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    if (colon == NULL || (size_t)(colon - address) >= sizeof(host)) return "no host:port";
    bool is_bracketed = address[0] == '[' && colon > address && colon[-1] == ']';
    (void)snprintf(host, sizeof(host), "%.*s",
                   (int)(colon - address) - (is_bracketed ? 2 : 0),
                   address + (is_bracketed ? 1 : 0));
    int code = getaddrinfo(host, colon + 1, &hints, &found);
    if (code != 0) return gai_strerror(code);
    for (const struct addrinfo *at = found; at != NULL && why != NULL; at = at->ai_next) {
        int fd = socket(at->ai_family, at->ai_socktype | SOCK_CLOEXEC, at->ai_protocol);
        if (fd < 0) continue;
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &silence, sizeof(silence));
        bool is_reached = connect(fd, at->ai_addr, at->ai_addrlen) == 0;
        why = is_reached ? NULL : errno == EINPROGRESS ? "no answer" : strerror(errno);
        (void)close(fd);
    }
    freeaddrinfo(found);
    return why;
}

static void check_addresses(struct doctor *doctor, const json_t *node)
{
    static const char *const doors[][2] = {{"rpc", "RPC"}, {"http", "HTTP"}};
    char what[160];
    (void)snprintf(what, sizeof(what), "looking for node %s", text(node, "name"));
    progress_begin(what);
    for (size_t i = 0; i < 2; i++) {
        const char *address = text(node, doors[i][0]);
        const char *why = address[0] != '\0' ? why_not_reached(address) : NULL;
        if (why != NULL)
            find(doctor, true, text(node, "name"),
                 "If the node runs, see its addresses (--advertise-rpc, --advertise-http) "
                 "and the "
                 "firewalls between.",
                 "from here node %s is not reached at %s (%s): %s", text(node, "name"),
                 address, doors[i][1], why);
    }
}

/* host:port of an endpoint, as the client library reads it. False: a bare IPv6 address, of
 * which only the library knows where it ends. */
static bool endpoint_address(char out[ADDRESS_SIZE], char *word)
{
    char *host = strstr(word, "://");
    bool is_http = host != NULL && strncasecmp(word, "http", 4) == 0;
    host = host != NULL ? host + 3 : word;
    host[strcspn(host, "/")] = '\0';
    const char *bracket = strrchr(host, ']');
    const char *colon = strchr(bracket != NULL ? bracket : host, ':');
    if (colon != NULL && strchr(colon + 1, ':') != NULL) return false;
    (void)snprintf(out, ADDRESS_SIZE, "%s%s", host,
                   colon != NULL ? ""
                   : is_http     ? ":7400"
                                 : ":7500");
    return true;
}

/* What clients are told to ask, and is no node's address. */
static void check_endpoints(struct doctor *doctor)
{
    /* Lists come from files and secrets, with their quotes and line ends. */
    static const char ends[] = " \t\r\n,;\"'`";
    const char *given = doctor->cli->endpoints;
    if (given == NULL) given = getenv("RUKUN_ENDPOINTS");
    char *all = given != NULL ? strdup(given) : NULL, *rest = NULL;
    for (char *at = all != NULL ? strtok_r(all, ends, &rest) : NULL; at != NULL;
         at = strtok_r(NULL, ends, &rest)) {
        char address[ADDRESS_SIZE];
        bool is_known = !endpoint_address(address, at);
        size_t i;
        json_t *node;
        json_array_foreach(json_object_get(doctor->cluster, "nodes"), i, node) is_known |=
            strcmp(text(node, "rpc"), address) == 0 ||
            strcmp(text(node, "http"), address) == 0;
        const char *why = is_known ? NULL : why_not_reached(address);
        if (why != NULL)
            find(doctor, false, NULL,
                 "Take it out, or correct it: clients try it in vain when they begin.",
                 "nobody answers at %s, which the endpoints name: %s", address, why);
    }
    free(all);
}

/* --- nodes ---------------------------------------------------------------------------- */

static void check_state(struct doctor *doctor, const json_t *node)
{
    const char *name = text(node, "name");
    bool is_up = json_is_true(json_object_get(node, "up"));
    bool is_voter = strcmp(text(node, "role"), "voter") == 0;
    doctor->nodes++;
    doctor->voters += is_voter;
    doctor->voters_up += is_voter && is_up;
    if (json_is_true(json_object_get(node, "damaged")))
        find(doctor, true, name,
             "Replace it: rukun cluster replace NAME, then start it with an empty folder "
             "(docs/members.md, Damaged data).",
             "node %s has damaged data; it neither votes nor leads", name);
    if (!is_up)
        find(doctor, true, name, "Start it, or see its log why it ended or is refused.",
             "node %s is down, or cut off from the node that was asked", name);
}

static void check_disk(struct doctor *doctor, const json_t *node)
{
    const char *name = text(node, "name");
    double free_bytes = number(node, "disk_free"), bound = number(node, "disk_bound");
    char left[SCREEN_BYTES_SIZE], all[SCREEN_BYTES_SIZE], enough[SCREEN_BYTES_SIZE];
    char figures[64] = "", advice[TEXT_SIZE];
    screen_bytes(left, free_bytes);
    screen_bytes(all, number(node, "disk_size"));
    screen_bytes(enough, 2 * bound); /* it goes on at the latest then */
    bool has_figures = number(node, "disk_size") > 0;
    if (has_figures)
        (void)snprintf(figures, sizeof(figures), " (%s of %s free)", left, all);
    if (strcmp(text(node, "disk"), "calm") != 0) {
        (void)snprintf(advice, sizeof(advice),
                       "Free room on the disk of its data folder%s%s%s, or enlarge it; it "
                       "goes on by itself.",
                       bound > 0 ? " until " : "", bound > 0 ? enough : "",
                       bound > 0 ? " are free" : "");
        find(doctor, true, name, advice,
             "the disk of node %s is full%s: the cluster refuses what grows", name,
             figures);
    } else if (has_figures && free_bytes < LOW_DISK * bound) {
        find(doctor, false, name, "Make room on it before the cluster refuses what grows.",
             "the disk of node %s is nearly full%s", name, figures);
    }
}

static void check_memory(struct doctor *doctor, const json_t *node)
{
    const char *name = text(node, "name"), *memory = text(node, "memory");
    char used[SCREEN_BYTES_SIZE], bound[SCREEN_BYTES_SIZE];
    screen_bytes(used, number(node, "memory_used"));
    screen_bytes(bound, number(node, "memory_bound"));
    if (strcmp(memory, "calm") != 0)
        find(doctor, strcmp(memory, "full") == 0, name,
             "Take messages away (rukun top shows the largest topics), purge, bound "
             "caches, or "
             "give the nodes more: --memory-bytes.",
             "the memory of node %s is %s (%s of %s): the cluster refuses what grows", name,
             memory, used, bound);
}

static void check_pace(struct doctor *doctor, const json_t *node)
{
    const char *name = text(node, "name");
    double ahead_ms = number(node, "clock_ms");
    if (!json_is_true(json_object_get(node, "up"))) return;
    if (ahead_ms > CLOCK_APART_MS || ahead_ms < -CLOCK_APART_MS)
        find(doctor, true, name,
             "Let a time service set the clocks (chrony, systemd-timesyncd): a node whose "
             "clock is "
             "far off does not lead.",
             "the clock of node %s is %.1f s %s that of the node that was asked", name,
             (ahead_ms > 0 ? ahead_ms : -ahead_ms) / 1000,
             ahead_ms > 0 ? "ahead of" : "behind");
    if (number(node, "behind") > BEHIND_MAX)
        find(doctor, false, name,
             "That is usual after a start. If it grows, its disk or its network is slower "
             "than "
             "those of the others.",
             "node %s is %.0f entries behind", name, number(node, "behind"));
}

/* --- all of them ---------------------------------------------------------------------- */

static void check_versions(struct doctor *doctor)
{
    double newest = 0;
    size_t i;
    json_t *node;
    json_array_foreach(json_object_get(doctor->cluster, "nodes"), i,
                       node) if (number(node, "knows_version") > newest) newest =
        number(node, "knows_version");
    json_array_foreach(json_object_get(doctor->cluster, "nodes"), i, node)
    {
        double version = number(node, "knows_version");
        if (version > 0 && version < newest)
            find(
                doctor, false, text(node, "name"),
                "End the upgrade, one node at a time: new behaviour begins with the last "
                "one.",
                "node %s runs an older program: it knows machine version %.0f, others %.0f",
                text(node, "name"), version, newest);
    }
}

static void check_cluster(struct doctor *doctor)
{
    size_t i, missing = 0;
    json_t *group;
    json_array_foreach(json_object_get(doctor->cluster, "groups"), i, group) missing +=
        text(group, "leader")[0] == '\0';
    if (doctor->voters_up <= doctor->voters / 2)
        find(doctor, true, NULL,
             "Bring the missing nodes back: more than half of the voters must reach each "
             "other.",
             "%zu of %zu voters are no majority: nothing is written", doctor->voters_up,
             doctor->voters);
    else if (missing > 0)
        find(doctor, true, NULL,
             "An election takes a second or two; if it stays so, see the nodes' logs.",
             "%zu of %zu groups have no leader: calls to them wait", missing, i);
    if (json_is_false(json_object_get(doctor->cluster, "reconciled")))
        find(doctor, false, NULL,
             "It goes on by itself; rukun cluster info shows how far it is.",
             "a change of members is under way");
    if (doctor->voters == 1)
        find(doctor, false, NULL, "Three survive the loss of one: rukun cluster add.",
             "the cluster is a single node: what it loses is lost");
    else if (doctor->voters % 2 == 0)
        find(doctor, false, NULL, "Add one, or remove one.",
             "%zu nodes vote: they survive no more losses than %zu do", doctor->voters,
             doctor->voters - 1);
}

static int report(const struct doctor *doctor)
{
    size_t i, wrong = 0;
    json_t *finding;
    json_array_foreach(doctor->findings, i, finding) wrong +=
        strcmp(text(finding, "level"), "wrong") == 0;
    if (doctor->cli->is_json) {
        json_t *all =
            json_pack("{s:b,s:O}", "ok", wrong == 0, "findings", doctor->findings);
        char *lines = json_dumps(all, JSON_INDENT(2));
        printf("%s\n", lines != NULL ? lines : "{}");
        free(lines);
        json_decref(all);
        return wrong == 0 ? EXIT_DONE : EXIT_ERROR;
    }
    json_array_foreach(doctor->findings, i, finding)
        printf("%s: %s\n       %s\n", text(finding, "level"), text(finding, "what"),
               text(finding, "advice"));
    if (wrong == 0 && !doctor->cli->is_quiet)
        printf("%zu node%s looked at, nothing is wrong\n", doctor->nodes,
               doctor->nodes == 1 ? "" : "s");
    return wrong == 0 ? EXIT_DONE : EXIT_ERROR;
}

static int advise(int code)
{
    if (code == EXIT_UNAVAILABLE)
        fprintf(stderr,
                "rukun: no node answers: is one started, and are these its addresses? "
                "--endpoints or RUKUN_ENDPOINTS says them\n");
    return code;
}

static int refuse(const rukun_error *err)
{
    int code = cli_fail(err);
    if (err->code == RUKUN_EAUTH || err->code == RUKUN_EDENIED)
        fprintf(stderr, "rukun: give a token that may read, as observer does: "
                        "RUKUN_TOKEN=... rukun doctor\n");
    return advise(code);
}

int cli_doctor(struct cli *cli)
{
    struct doctor doctor = {.cli = cli};
    int code = EXIT_DONE;
    rukun_error err;
    if (cli_client(cli, &code) == NULL) return advise(code);
    doctor.cluster = cli_ask(cli, "cluster.info", "{}", &err);
    if (doctor.cluster == NULL) return refuse(&err);
    doctor.findings = json_array();
    size_t i;
    json_t *node;
    json_array_foreach(json_object_get(doctor.cluster, "nodes"), i, node)
    {
        check_state(&doctor, node);
        check_memory(&doctor, node);
        check_disk(&doctor, node);
        check_pace(&doctor, node);
        check_addresses(&doctor, node);
    }
    check_endpoints(&doctor);
    progress_end();
    check_versions(&doctor);
    check_cluster(&doctor);
    code = report(&doctor);
    json_decref(doctor.findings);
    json_decref(doctor.cluster);
    return code;
}
