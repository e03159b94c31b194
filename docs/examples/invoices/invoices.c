/* Prices the rows of an invoice as jobs, and prints their sum. See README.md. */
#include <rukun.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

static rukun_client *client;

static void stop(int number)
{
    (void)number;
    rukun_client_drain(client);
}

static rukun_status look_up(rukun_filling *price, void *job, rukun_error *err)
{
    const char *product = ((rukun_work *)job)->message.data;
    char text[24];
    (void)snprintf(text, sizeof(text), "%ld", 100 * strtol(product, NULL, 10));
    rukun_message value = rukun_message_json(text);
    return rukun_filling_set(price, &value, err);
}

static rukun_status summarize(const char *invoice, rukun_error *err)
{
    rukun_list *rows = NULL;
    rukun_list_opts page;
    rukun_list_opts_init(&page);
    page.limit = 300;
    rukun_status status;
    long total = 0;
    do {
        rukun_list *previous = rows; /* it owns page.after */
        status = rukun_jobset_results(&rows, client, "rows", invoice, "done", &page, err);
        rukun_list_free(previous);
        for (size_t i = 0; i < rukun_list_count(rows); i++)
            total += strtol(rukun_list_jobset_result(rows, i)->result.data, NULL, 10);
        page.after = rukun_list_after(rows);
    } while (page.after != NULL);
    if (status == RUKUN_OK) (void)fprintf(stderr, "%s: total %ld\n", invoice, total);
    rukun_list_free(rows);
    return status;
}

static rukun_status run(rukun_work *job, void *context, rukun_error *err)
{
    (void)context;
    const char *data = job->message.data;
    if (!rukun_delivery_jobset(job->deliveries, job->index)) return summarize(data, err);
    rukun_value *price = NULL;
    rukun_status status =
        rukun_cache_fill(&price, client, "prices", data, look_up, job, NULL, err);
    rukun_message result = rukun_message_json(rukun_value_data(price, NULL));
    if (status == RUKUN_OK) status = rukun_work_ack(job, &result, NULL, 0, err);
    rukun_value_free(price);
    return status; /* any error retries the job */
}

static rukun_status submit(const char *invoice, rukun_error *err)
{
    static rukun_message rows[1000];
    for (int i = 0; i < 1000; i++)
        rows[i] = (rukun_message){&"12345"[i % 5], 1, RUKUN_JSON};
    const rukun_follow_up summary = {"rows", rukun_message_raw(invoice), NULL};
    rukun_submit_opts opts;
    rukun_submit_opts_init(&opts);
    opts.on_complete = &summary;
    rukun_lock *lock = NULL;
    rukun_status status = rukun_lock_acquire(&lock, client, "invoices", NULL, err);
    if (status == RUKUN_OK)
        status = rukun_jobset_submit(client, "rows", invoice, rows, 1000, &opts, NULL, err);
    rukun_lock_free(lock);
    return status;
}

int main(int argc, char **argv)
{
    rukun_error err;
    rukun_error_init(&err);
    rukun_status status = rukun_client_open(&client, NULL, &err);
    (void)signal(SIGTERM, stop);
    if (status == RUKUN_OK && argc > 1) status = submit(argv[1], &err);
    if (status == RUKUN_OK) status = rukun_queue_run(client, "rows", run, NULL, NULL, &err);
    if (status != RUKUN_OK) (void)fprintf(stderr, "%s\n", err.message);
    (void)signal(SIGTERM, SIG_IGN);
    rukun_client_free(client);
    return status != RUKUN_OK;
}
