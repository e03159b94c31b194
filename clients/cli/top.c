/* top.c - rukun top: what the cluster does, again and again, or once. */
#include "cli.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "diagnosis.h"
#include "cli/terminal/screen.h"
#include "cli/process/spawn.h"

enum {
    EVERY_MS = 2000,
    EVERY_MIN_MS = 100, /* looks cost the cluster something */
    ONCE_MS = 1000,
    DIAGNOSE_MS = 30000, /* between diagnoses while nothing changes */
    LINES_MAX = 10,
    NAMES_MAX = 1000,
    NAME_WIDTH = 40,
    NAME_WIDTH_MIN = 12,
    FIGURE_WIDTH = 9,
    FIGURES_MAX = 7,
};

/* --- asking */

json_t *cli_ask(const struct cli *cli, const char *operation, const char *request,
                rukun_error *err)
{
    rukun_text *text = NULL;
    rukun_error_init(err);
    if (rukun_call(&text, cli->client, operation, request, err) != RUKUN_OK) return NULL;
    json_t *answer =
        json_loadb(rukun_text_data(text), rukun_text_size(text), JSON_ALLOW_NUL, NULL);
    rukun_text_free(text);
    if (answer == NULL) {
        err->code = RUKUN_ENOMEM;
        (void)snprintf(err->message, sizeof(err->message), "%s: out of memory", operation);
    }
    return answer;
}

/* Largest first. */
static int compare(const void *a, const void *b, const char *key)
{
    double first = document_number(*(json_t *const *)a, key),
           second = document_number(*(json_t *const *)b, key);
    return (first < second) - (first > second);
}

static int compare_messages(const void *a, const void *b)
{
    return compare(a, b, "messages");
}

static int compare_ready(const void *a, const void *b)
{
    return compare(a, b, "ready");
}

static int compare_waiters(const void *a, const void *b)
{
    int order = compare(a, b, "waiters");
    return order != 0 ? order : compare(a, b, "holders");
}

/* The largest lines of a list, as a new array. */
static json_t *largest(const json_t *list, int (*order)(const void *, const void *))
{
    json_t *lines[NAMES_MAX], *out = json_array();
    size_t count = json_array_size(list);
    if (count > NAMES_MAX) count = NAMES_MAX;
    for (size_t i = 0; i < count; i++)
        lines[i] = json_array_get(list, i);
    qsort(lines, count, sizeof(json_t *), order);
    for (size_t i = 0; i < count && i < LINES_MAX; i++)
        (void)json_array_append(out, lines[i]);
    return out;
}

/* Where the state lies in Redis, or a node is older, there are names only. */
static json_t *list_topics(const struct cli *cli, rukun_error *err)
{
    json_t *list = cli_ask(cli, "queue.list", "{\"limit\":1000}", err), *out = json_array();
    json_t *lines = largest(json_object_get(list, "topics"), compare_messages), *line;
    size_t i;
    json_array_foreach(lines, i, line)
    {
        struct cli_field topic = {"topic", document_text(line, "topic"), 0, false};
        char *request = cli_object(&topic, 1);
        /* It may be gone by now. */
        json_t *stats = request != NULL ? cli_ask(cli, "queue.stats", request, err) : NULL;
        if (stats != NULL) (void)json_array_append_new(out, stats);
        free(request);
    }
    json_decref(lines);
    json_decref(list);
    return out;
}

/* Those with most messages ready, of all topics: a search in steps. */
static json_t *look_topics(const struct cli *cli, rukun_error *err)
{
    json_t *best = json_array(), *found = NULL;
    const char *after = "";
    do {
        const struct cli_field fields[] = {
            {"after", after[0] != '\0' ? after : NULL, 0, false},
            {"sort", "ready", 0, false},
            {"limit", NULL, LINES_MAX, false}};
        char *request = cli_object(fields, 3);
        json_decref(found);
        found = request != NULL ? cli_ask(cli, "queue.find", request, err) : NULL;
        free(request);
        if (found == NULL) break;
        (void)json_array_extend(best, json_object_get(found, "topics"));
        json_t *all = best;
        best = largest(all, compare_ready);
        json_decref(all);
        after = document_text(found, "after");
    } while (after[0] != '\0');
    json_decref(found);
    if (err->code == RUKUN_OK) return best;
    json_decref(best);
    return list_topics(cli, err);
}

/* Adds queues, caches, locks and topics to a look. False: err says why not. */
static bool add_data(json_t *to, const struct cli *cli, rukun_error *err)
{
    json_t *queues = cli_ask(cli, "queue.stats", "{}", err);
    json_t *caches = queues != NULL ? cli_ask(cli, "cache.stats", "{}", err) : NULL;
    json_t *locks =
        caches != NULL ? cli_ask(cli, "lock.list", "{\"limit\":1000}", err) : NULL;
    if (locks != NULL && document_text(locks, "after")[0] != '\0') {
        /* The page is sorted by name, so it may lack the locks with the most waiters. */
        json_t *contended = cli_ask(cli, "lock.top", "{}", err);
        if (json_array_size(json_object_get(contended, "locks")) > 0)
            json_object_set(locks, "locks", json_object_get(contended, "locks"));
        json_decref(contended);
    }
    bool is_done = locks != NULL;
    if (is_done) {
        json_object_set(to, "queues", queues);
        json_object_set(to, "caches", caches);
        json_object_set_new(to, "locks",
                            largest(json_object_get(locks, "locks"), compare_waiters));
        json_object_set_new(to, "topics", look_topics(cli, err));
        rukun_error_init(err); /* a topic went meanwhile */
    }
    json_decref(queues);
    json_decref(caches);
    json_decref(locks);
    return is_done;
}

struct top {
    struct cli *cli;
    struct diagnosis diagnosis; /* the last one; zeroed before the first */
    uint64_t due_ms;            /* of the next one */
};

static bool has_same_nodes(const json_t *a, const json_t *b)
{
    const json_t *first = json_object_get(a, "nodes"),
                 *second = json_object_get(b, "nodes");
    bool is_same = json_array_size(first) == json_array_size(second);
    for (size_t i = 0; is_same && i < json_array_size(first); i++)
        is_same = strcmp(cli_node_state(json_array_get(first, i)),
                         cli_node_state(json_array_get(second, i))) == 0;
    return is_same;
}

/* A diagnosis connects to every node and waits for those that are silent. While the nodes'
 * states stay the same, the open client is asked instead. NULL: a diagnosis is due. */
static json_t *ask_cluster(const struct top *top)
{
    rukun_error err;
    if (top->cli->client == NULL || !top->diagnosis.is_serving ||
        spawn_now_ms() >= top->due_ms)
        return NULL;
    json_t *cluster = cli_ask(top->cli, "cluster.info", "{}", &err);
    if (cluster != NULL && has_same_nodes(cluster, top->diagnosis.survey->cluster))
        return cluster;
    json_decref(cluster);
    return NULL;
}

/* A problem may be over soon, so it is checked again after a pause in proportion to what
 * the check costs. */
static uint64_t next_diagnosis_ms(const struct diagnosis *diagnosis, uint64_t began_ms)
{
    uint64_t now_ms = spawn_now_ms(), pause_ms = 5 * (now_ms - began_ms);
    bool is_wrong = !rk_diagnosis_is_ok(&diagnosis->report);
    return now_ms + (is_wrong && pause_ms < DIAGNOSE_MS ? pause_ms : DIAGNOSE_MS);
}

static json_t *list_of(const json_t *cluster, const char *key)
{
    json_t *list = json_object_get(cluster, key);
    return list != NULL ? json_incref(list) : json_array();
}

static bool open_client(struct cli *cli, rukun_error *err)
{
    rukun_options options;
    rukun_options_init(&options);
    options.endpoints = cli->endpoints;
    options.cluster = cli->cluster;
    options.interrupted = spawn_is_interrupted;
    return cli->client != NULL ||
           rukun_client_open(&cli->client, &options, err) == RUKUN_OK;
}

/* All that is shown, as -o json prints it. After an error in err it has no data, only nodes
 * and findings, or it is NULL. */
static json_t *look(struct top *top, rukun_error *err)
{
    struct diagnosis *diagnosis = &top->diagnosis;
    json_t *cluster = ask_cluster(top);
    struct timespec now;
    if (cluster == NULL) {
        uint64_t began_ms = spawn_now_ms();
        diagnosis_fini(diagnosis);
        if (!diagnosis_init(diagnosis, top->cli, err)) return NULL;
        diagnosis_ask_nodes(diagnosis);
        top->due_ms = next_diagnosis_ms(diagnosis, began_ms);
        cluster = json_incref(diagnosis->survey->cluster);
    }
    json_t *out = json_pack("{s:i,s:o,s:o,s:O}", "time", 0, "nodes",
                            list_of(cluster, "nodes"), "groups", list_of(cluster, "groups"),
                            "findings", diagnosis->report.findings);
    rukun_error_init(err);
    if (!diagnosis->is_serving) {
        err->code = cluster != NULL ? RUKUN_EUNAVAILABLE : RUKUN_ECONNECT;
        const struct probe *probe = diagnosis->misconfigured;
        if (probe != NULL)
            (void)snprintf(err->message, sizeof(err->message), "%.190s%s",
                           probe_error(probe), problem_hint(probe->problem));
        else
            (void)snprintf(err->message, sizeof(err->message), "%s",
                           cluster != NULL
                               ? "the cluster cannot serve requests"
                               : "no endpoint can be used; run \"rukun doctor\"");
    } else if (!open_client(top->cli, err) || !add_data(out, top->cli, err)) {
        diagnosis->is_serving = false;
    }
    json_decref(cluster);
    (void)clock_gettime(CLOCK_REALTIME, &now);
    json_object_set_new(
        out, "time", json_integer((json_int_t)now.tv_sec * 1000 + now.tv_nsec / 1000000));
    return out;
}

/* --- rates: new fields of the later look */

static void add_rates(json_t *now, const json_t *before, double seconds)
{
    static const char *const counters[][2] = {
        {"published", "published_per_s"}, {"acked", "acked_per_s"},
        {"failed", "failed_per_s"},       {"hits", "hits_per_s"},
        {"misses", "misses_per_s"},
    };
    for (size_t i = 0; i < sizeof(counters) / sizeof(counters[0]); i++) {
        if (json_object_get(now, counters[i][0]) == NULL || seconds <= 0) continue;
        double more =
            document_number(now, counters[i][0]) - document_number(before, counters[i][0]);
        json_object_set_new(now, counters[i][1], json_real(more > 0 ? more / seconds : 0));
    }
}

static void compare_looks(json_t *now, const json_t *before)
{
    double seconds =
        (document_number(now, "time") - document_number(before, "time")) / 1000;
    size_t i, k;
    json_t *topic, *old;
    add_rates(json_object_get(now, "queues"), json_object_get(before, "queues"), seconds);
    add_rates(json_object_get(now, "caches"), json_object_get(before, "caches"), seconds);
    json_array_foreach(json_object_get(now, "topics"), i, topic) json_array_foreach(
        json_object_get(before, "topics"), k,
        old) if (strcmp(document_text(topic, "topic"), document_text(old, "topic")) == 0)
        add_rates(topic, old, seconds);
}

/* --- drawing */

/* A narrow terminal has room for figures, too. */
static int name_width(const struct screen *screen)
{
    int share = screen->width - 1 - FIGURES_MAX * (FIGURE_WIDTH + 1);
    if (share < NAME_WIDTH_MIN) return NAME_WIDTH_MIN;
    return share < NAME_WIDTH ? share : NAME_WIDTH;
}

/* A live screen cuts a long name with an ellipsis. A report gives it a line of its own. */
static void put_name(struct screen *screen, enum screen_look look, const char *name)
{
    if (!screen->is_live && screen_width(name) > name_width(screen)) {
        int width = screen_width(name);
        screen_put(screen, look, width < screen->width ? width : screen->width, name);
        screen_line(screen);
        name = "";
    }
    screen_put(screen, look, name_width(screen), name);
}

static void head(struct screen *screen, const char *first, const char *const *names)
{
    screen_line(screen);
    screen_put(screen, SCREEN_HEAD, name_width(screen), first);
    for (; *names != NULL; names++)
        screen_put(screen, SCREEN_HEAD, -FIGURE_WIDTH, *names);
    screen_line(screen);
}

static void figure(struct screen *screen, const json_t *object, const char *key,
                   bool is_bad)
{
    double value = document_number(object, key);
    char bytes[SCREEN_BYTES_SIZE];
    screen_bytes(bytes, value);
    if (json_object_get(object, key) == NULL)
        screen_put(screen, SCREEN_SOFT, -FIGURE_WIDTH, "-");
    else if (strcmp(key, "bytes") == 0)
        screen_put(screen, SCREEN_PLAIN, -FIGURE_WIDTH, bytes);
    else
        screen_number(screen, is_bad && value > 0 ? SCREEN_BAD : SCREEN_PLAIN,
                      -FIGURE_WIDTH, value);
}

/* A figure and its bound, or only the level if the node has reported no figure. */
static void draw_room(struct screen *screen, const json_t *node, const char *level,
                      const char *figure_name, const char *bound_name)
{
    const char *const names[] = {figure_name, bound_name};
    enum screen_look look =
        strcmp(document_text(node, level), "calm") == 0 ? SCREEN_PLAIN : SCREEN_BAD;
    for (int i = 0; i < 2; i++) {
        char bytes[SCREEN_BYTES_SIZE];
        const char *shown = i == 0 ? document_text(node, level) : "-";
        if (json_object_get(node, names[i]) != NULL) {
            screen_bytes(bytes, document_number(node, names[i]));
            shown = bytes;
        }
        screen_put(screen, i == 0 ? look : SCREEN_SOFT, -FIGURE_WIDTH, shown);
    }
}

static void draw_nodes(struct screen *screen, const json_t *now)
{
    static const char *const names[] = {"STATE",     "LEADS",    "MEMORY", "MEM LIMIT",
                                        "DISK FREE", "MIN FREE", NULL};
    size_t i, k;
    json_t *node, *group;
    head(screen, "NODE", names);
    json_array_foreach(json_object_get(now, "nodes"), i, node)
    {
        const char *state = cli_node_state(node);
        int leads = 0;
        json_array_foreach(json_object_get(now, "groups"), k, group) leads +=
            strcmp(document_text(group, "leader"), document_text(node, "name")) == 0;
        put_name(screen, SCREEN_PLAIN, document_text(node, "name"));
        screen_put(screen, strcmp(state, "up") == 0 ? SCREEN_PLAIN : SCREEN_BAD,
                   -FIGURE_WIDTH, state);
        /* Otherwise these are stale or unknown. */
        if (document_is_true(node, "up") && document_text(node, "role")[0] != '\0') {
            screen_number(screen, SCREEN_PLAIN, -FIGURE_WIDTH, leads);
            draw_room(screen, node, "memory", "memory_used", "memory_bound");
            draw_room(screen, node, "disk", "disk_free", "disk_bound");
        }
        screen_line(screen);
    }
}

static void draw_queues(struct screen *screen, const json_t *now)
{
    static const char *const names[] = {"READY",     "IN FLIGHT", "DELAYED", "DEAD",
                                        "PUBLISH/S", "ACK/S",     "FAIL/S",  NULL};
    static const char *const keys[] = {"ready",       "in_flight",       "delayed",
                                       "dead",        "published_per_s", "acked_per_s",
                                       "failed_per_s"};
    const json_t *topics = json_object_get(now, "topics");
    head(screen, "TOPIC", names);
    for (size_t i = 0; i <= json_array_size(topics); i++) {
        const json_t *line =
            i == 0 ? json_object_get(now, "queues") : json_array_get(topics, i - 1);
        put_name(screen, i == 0 ? SCREEN_SOFT : SCREEN_PLAIN,
                 i == 0 ? "(total)" : document_text(line, "topic"));
        for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]); k++)
            figure(screen, line, keys[k], k == 3 || k == 6);
        screen_line(screen);
    }
}

static void draw_data(struct screen *screen, const json_t *now)
{
    static const char *const lock_names[] = {"HOLDERS", "WAITERS", NULL};
    static const char *const cache_names[] = {"ENTRIES", "SIZE",     "EVICTED",
                                              "HITS/S",  "MISSES/S", NULL};
    static const char *const cache_keys[] = {"entries", "bytes", "evicted", "hits_per_s",
                                             "misses_per_s"};
    size_t i;
    json_t *lock;
    draw_queues(screen, now);
    head(screen, "LOCK", lock_names);
    json_array_foreach(json_object_get(now, "locks"), i, lock)
    {
        put_name(screen, SCREEN_PLAIN, document_text(lock, "resource"));
        figure(screen, lock, "holders", false);
        figure(screen, lock, "waiters", true);
        screen_line(screen);
    }
    if (json_array_size(json_object_get(now, "locks")) == 0) {
        screen_put(screen, SCREEN_SOFT, 0, "(none)");
        screen_line(screen);
    }
    head(screen, "CACHE", cache_names);
    screen_put(screen, SCREEN_SOFT, name_width(screen), "(total)");
    for (size_t k = 0; k < sizeof(cache_keys) / sizeof(cache_keys[0]); k++)
        figure(screen, json_object_get(now, "caches"), cache_keys[k], false);
    screen_line(screen);
}

/* Wraps between words: the cause tends to be at the end. */
static void draw_words(struct screen *screen, const char *text)
{
    while (*text != '\0') {
        char word[128];
        int size = (int)strcspn(text, " ");
        (void)snprintf(word, sizeof(word), "%.*s", size, text);
        if (screen->column > 0 && screen->column + size > screen->width)
            screen_line(screen);
        screen_put(screen, SCREEN_PLAIN, 0, word);
        text += size + (text[size] == ' ');
    }
    screen_line(screen);
}

/* now may be NULL after an error. */
static void draw(struct screen *screen, const json_t *now, const rukun_error *err)
{
    char clock[64];
    size_t i;
    json_t *finding;
    time_t seconds =
        now != NULL ? (time_t)(document_number(now, "time") / 1000) : time(NULL);
    struct tm local;
    screen_start(screen);
    (void)strftime(clock, sizeof(clock), "Rukun at %H:%M:%S",
                   localtime_r(&seconds, &local));
    screen_put(screen, SCREEN_HEAD, 0, clock);
    if (screen->is_live) screen_put(screen, SCREEN_SOFT, 0, " (press q to quit)");
    screen_line(screen);
    if (json_array_size(json_object_get(now, "nodes")) > 0) draw_nodes(screen, now);
    json_array_foreach(json_object_get(now, "findings"), i, finding)
    {
        bool is_wrong = rk_finding_is_wrong(finding);
        screen_put(screen, is_wrong ? SCREEN_BAD : SCREEN_SOFT, 0,
                   is_wrong ? "error:" : "warning:");
        draw_words(screen, document_text(finding, "what"));
    }
    if (err->code == RUKUN_OK) {
        draw_data(screen, now);
    } else if (screen->is_live) { /* otherwise it goes to standard error */
        screen_put(screen, SCREEN_BAD, 0, rukun_status_name(err->code));
        draw_words(screen, err->message);
    }
    screen_show(screen);
}

static void print_json(const json_t *now)
{
    char *line = json_dumps(now, JSON_COMPACT | JSON_REAL_PRECISION(6));
    screen_write(line != NULL ? line : "{}", line != NULL ? strlen(line) : 2);
    printf("\n");
    (void)fflush(stdout);
    free(line);
}

/* Shows look after look. Only a live screen continues after an error, which is in err. */
static void watch(struct top *top, struct screen *screen, uint64_t every_ms, bool is_once,
                  rukun_error *err)
{
    json_t *before = NULL; /* the last look with data */
    for (bool is_first = true;; is_first = false) {
        json_t *now = look(top, err);
        bool has_failed = err->code != RUKUN_OK;
        if (!has_failed && before != NULL) compare_looks(now, before);
        if (screen->is_live || (now != NULL && (has_failed || !is_first))) {
            if (top->cli->is_json)
                print_json(now);
            else
                draw(screen, now, err);
        }
        json_decref(has_failed ? now : before);
        if (!has_failed) before = now;
        bool is_final = err->code == RUKUN_EINVAL || err->code == RUKUN_EAUTH ||
                        top->diagnosis.misconfigured != NULL;
        if (has_failed && (!screen->is_live || (is_first && is_final))) break;
        rukun_error_init(err);
        if ((is_once && !is_first) || ferror(stdout) || !screen_wait(screen, every_ms))
            break;
    }
    json_decref(before);
}

/* Rates are between two looks, so one look is two, too. */
int cli_top(struct cli *cli)
{
    bool is_live = !cli->is_once && !cli->is_json && screen_is_terminal(STDOUT_FILENO) &&
                   isatty(STDIN_FILENO);
    bool is_once = cli->is_once || (!is_live && !CLI_HAS(cli, EVERY));
    uint64_t every_ms = CLI_HAS(cli, EVERY) ? cli->every_ms : is_once ? ONCE_MS : EVERY_MS;
    if (!is_once && every_ms < EVERY_MIN_MS) every_ms = EVERY_MIN_MS;
    struct top top = {.cli = cli};
    struct screen screen;
    rukun_error err;
    screen_begin(&screen, is_live);
    watch(&top, &screen, every_ms, is_once, &err);
    screen_end(&screen);
    diagnosis_fini(&top.diagnosis);
    return err.code == RUKUN_OK ? EXIT_DONE : cli_fail(&err);
}
