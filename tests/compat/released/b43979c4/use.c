/* What librukun gained in b43979c4. It uses the nodes in RUKUN_ENDPOINTS. */
#include <poll.h>
#include <rukun.h>
#include <rukun/async.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static int count, broken;
static rukun_client *client;
static rukun_error err;
static char topic[64];

static int check(const char *what, int is_so)
{
    count++;
    if (!is_so) broken++, printf("BROKEN %s\n", what);
    return is_so;
}

#define DONE(call) (check(#call, (call) == RUKUN_OK) ? (void)0 : exit(1))

/* Whether the response of an operation on the set has this text. */
static int set_says(const char *operation, const char *wanted)
{
    char request[128];
    rukun_text *text = NULL;
    snprintf(request, sizeof(request), "{\"topic\":\"%s\",\"name\":\"import\"}", topic);
    DONE(rukun_call(&text, client, operation, request, &err));
    int is_there = strstr(rukun_text_data(text), wanted) != NULL;
    rukun_text_free(text);
    return is_there;
}

static rukun_deliveries *take(void)
{
    const char *topics[] = {"c-none", topic, NULL};
    rukun_consume_opts opts;
    rukun_consume_opts_init(&opts);
    opts.topics = topics;
    opts.order = RUKUN_ORDER_ROTATE;
    opts.wait_ms = 30000;
    rukun_deliveries *taken = NULL;
    DONE(rukun_queue_consume(&taken, client, NULL, &opts, &err));
    if (!check("a delivery", rukun_deliveries_count(taken) == 1)) exit(1);
    return taken;
}

static void ack_batched(const char *id)
{
    rukun_completions *completions = NULL;
    rukun_pending *pending = NULL;
    DONE(rukun_completions_new(&completions, &err));
    DONE(rukun_queue_ack_batched_start(&pending, client, id, completions, NULL, &err));
    while ((pending = rukun_completions_next(completions)) == NULL)
        poll(&(struct pollfd){rukun_completions_fd(completions), POLLIN, 0}, 1, 100);
    DONE(rukun_pending_result(pending, &err));
    rukun_pending_free(pending);
    rukun_completions_free(completions);
}

int main(void)
{
    snprintf(topic, sizeof(topic), "c-%ld-%ld", (long)time(NULL), (long)getpid());
    rukun_error_init(&err);
    rukun_options options;
    rukun_options_init(&options);
    options.cluster = "";
    DONE(rukun_client_open(&client, &options, &err));
    rukun_topic_opts settings;
    rukun_topic_opts_init(&settings);
    settings.retry_jitter_ms = RUKUN_JITTER_OFF;
    DONE(rukun_queue_configure(client, topic, &settings, &err));
    check("open", set_says("jobset.open", "\"open\""));
    check("the version", rukun_client_machine_version(client) >= 17);

    char ids[2][RUKUN_ID_SIZE];
    rukun_message message = {"1", 1, RUKUN_JSON};
    rukun_publish_opts member;
    rukun_publish_opts_init(&member);
    member.jobset = "import";
    member.publish_id = "p";
    for (int i = 0, duplicate = -1; i < 2; i++) {
        DONE(rukun_queue_publish_detailed(client, topic, &message, &member, ids[i],
                                          &duplicate, &err));
        check("a duplicate", duplicate == i && strcmp(ids[i], ids[0]) == 0);
    }
    check("seal", set_says("jobset.seal", "\"running\""));

    /* The job fails, is postponed, is rejected, and succeeds after the redrive. */
    const char *chosen[] = {ids[0], NULL};
    rukun_redrive_opts redrive;
    rukun_redrive_opts_init(&redrive);
    redrive.ids = chosen;
    rukun_retry_use(RUKUN_RETRY_UNTIL_FULL);
    for (int step = 0; step < 4; step++) {
        rukun_deliveries *taken = take();
        const char *id = rukun_delivery_id(taken, 0);
        uint64_t moved = 0;
        check("its set", strcmp(rukun_delivery_jobset(taken, 0), "import") == 0);
        check("its failures",
              rukun_delivery_failures(taken, 0) == (step == 1 || step == 2));
        if (step == 0) DONE(rukun_queue_nack(client, id, 0, &err));
        if (step == 1) DONE(rukun_queue_postpone(client, id, 1, &err));
        if (step == 2) {
            DONE(rukun_queue_reject(client, id, "invalid row", &err));
            check("a dead job", set_says("jobset.results", "invalid row"));
            DONE(rukun_queue_redrive(client, topic, &redrive, &moved, &err));
            check("a redrive by ID", moved == 1);
        }
        if (step == 3) ack_batched(id);
        rukun_deliveries_free(taken);
    }
    check("its end", set_says("jobset.results", "\"done\""));
    rukun_client_close(client);
    printf("%d checks, %d broken\n", count, broken);
    return broken != 0;
}
