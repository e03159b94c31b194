/* What librukun gained in e1be994d. It uses the nodes in RUKUN_ENDPOINTS. */
#include <rukun.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static int count, broken;
static rukun_error err;
static char name[64], steps[80], reported[256];

static int check(const char *what, int is_true)
{
    count++;
    if (!is_true) broken++, printf("BROKEN %s\n", what);
    return is_true;
}

#define DONE(call) (check(#call, (call) == RUKUN_OK) ? (void)0 : exit(1))
#define JSON(text)                                                                         \
    {                                                                                      \
        text, sizeof(text) - 1, RUKUN_JSON                                                 \
    }

static rukun_status handle(rukun_work *work, void *context, rukun_error *failure)
{
    const rukun_message result = JSON("20");
    check("its context", context == name && work->id != NULL && work->message_id != NULL);
    check("its delivery", rukun_delivery_attempt(work->deliveries, work->index) == 1);
    if (strcmp(work->message.data, "1") == 0) {
        snprintf(failure->message, sizeof(failure->message), "invalid row");
        return RUKUN_EINVAL;
    }
    DONE(rukun_work_check(work, &err));
    DONE(rukun_work_progress(work, &result, &err));
    check("not draining", !rukun_client_is_draining(work->client));
    rukun_client_drain(work->client);
    check("draining", rukun_client_is_draining(work->client));
    const rukun_follow_up next = {steps, JSON("7"), NULL};
    return rukun_work_ack(work, &result, &next, 1, failure);
}

static void on_failure(void *context, const rukun_work *work, const rukun_error *failure)
{
    if (context == name && work != NULL)
        (void)snprintf(reported, sizeof(reported), "%s", failure->message);
}

static void work(void)
{
    rukun_client *client = NULL;
    rukun_options options;
    rukun_run_opts opts;
    rukun_options_init(&options);
    options.values = RUKUN_JSON;
    DONE(rukun_client_open(&client, &options, &err));
    rukun_run_opts_init(&opts);
    opts.consumer = "c", opts.visibility_ms = 60000, opts.on_error = on_failure;
    DONE(rukun_queue_run(client, name, handle, name, &opts, &err));
    check("on_error", strstr(reported, "invalid row") != NULL);
    rukun_client_close(client);
}

static void jobsets(rukun_client *client)
{
    const rukun_message jobs[] = {JSON("1"), JSON("2")}, others[] = {JSON("1"), JSON("3")};
    const rukun_follow_up step = {steps, JSON("0"), NULL};
    char request[160];
    rukun_text *text = NULL;
    rukun_jobset_info info;
    rukun_submit_opts opts;
    snprintf(request, sizeof(request), "{\"topic\":\"%s\",\"deliveries_max\":1}", name);
    DONE(rukun_call(&text, client, "queue.configure", request, &err));
    rukun_text_free(text);
    rukun_submit_opts_init(&opts);
    opts.on_complete = &step, opts.keep_ms = 3600000;
    for (int is_first = 1; is_first >= 0; is_first--) {
        DONE(rukun_jobset_submit(client, name, "s", jobs, 2, &opts, &info, &err));
        check("a set", info.created == is_first && info.pending == 2 && !info.has_ended);
    }
    check("other jobs", rukun_jobset_submit(client, name, "s", others, 2, &opts, NULL,
                                            &err) == RUKUN_EVERSION);
    work();
    DONE(rukun_jobset_wait(client, name, "s", 30000, &info, &err));
    check("the set is complete",
          strcmp(info.state, "complete") == 0 && info.done == 1 && info.dead == 1);

    rukun_list *list = NULL;
    DONE(rukun_jobset_results(&list, client, name, "s", NULL, NULL, &err));
    if (check("two results", rukun_list_count(list) == 2)) {
        const rukun_jobset_result *dead = rukun_list_jobset_result(list, 0);
        const rukun_jobset_result *done = rukun_list_jobset_result(list, 1);
        check("a reason",
              strcmp(dead->state, "dead") == 0 && strstr(dead->reason, "invalid row"));
        check("a result", done->index == 1 && strcmp(done->result.data, "20") == 0);
    }
    rukun_list_free(list);
    uint64_t moved = 0;
    DONE(rukun_jobset_redrive(client, name, "s", &moved, &err));
    check("a redrive", moved == 1);

    const char *const keys[] = {"a", "a"};
    rukun_submit_opts_init(&opts);
    opts.keys = keys;
    DONE(rukun_jobset_submit(client, name, "keyed", jobs, 2, &opts, &info, &err));
    check("equal keys are one job", info.total == 1);
    DONE(rukun_jobset_cancel(client, name, "keyed", 3600000, &info, &err));
    check("a cancelled set", rukun_jobset_submit(client, name, "keyed", jobs, 2, &opts,
                                                 NULL, &err) == RUKUN_EGONE);
}

/* Only its first run succeeds. */
static rukun_status price(rukun_filling *filling, void *context, rukun_error *failure)
{
    const rukun_message value = JSON("8");
    return ++*(int *)context == 1 ? rukun_filling_set(filling, &value, failure) : RUKUN_EIO;
}

static void on_error(void *context, const rukun_error *failure)
{
    if (failure->code == RUKUN_EIO) *(int *)context += 100;
}

static void fills(rukun_client *client)
{
    int runs = 0;
    rukun_fill_opts opts;
    rukun_fill_opts_init(&opts);
    opts.ttl_ms = 100, opts.stale_if_error_ms = 3600000, opts.on_error = on_error;
    for (int pass = 0; pass < 2; pass++) {
        rukun_value *value = NULL;
        size_t size = 0;
        DONE(rukun_cache_fill(&value, client, name, "price", price, &runs, &opts, &err));
        check("the value", strcmp(rukun_value_data(value, &size), "8") == 0);
        rukun_value_free(value);
        usleep(300000);
    }
    check("the stale value is returned after a failure", runs == 102);
}

int main(void)
{
    rukun_client *client = NULL;
    rukun_options options;
    snprintf(name, sizeof(name), "c-%ld-%ld", (long)time(NULL), (long)getpid());
    snprintf(steps, sizeof(steps), "%s-steps", name);
    rukun_error_init(&err);
    rukun_options_init(&options);
    options.values = RUKUN_JSON;
    DONE(rukun_client_open(&client, &options, &err));
    jobsets(client);
    fills(client);
    rukun_client_close(client);
    printf("%d checks, %d broken\n", count, broken);
    return broken != 0;
}
