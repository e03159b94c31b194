/* What librukun gained in 39b9cda1. It uses the nodes in RUKUN_ENDPOINTS. */
#include <poll.h>
#include <rukun.h>
#include <rukun/async.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static int count, broken;
static rukun_error err;

static int check(const char *what, int is_so)
{
    count++;
    if (!is_so) broken++, printf("BROKEN %s\n", what);
    return is_so;
}

#define DONE(call) (check(#call, (call) == RUKUN_OK) ? (void)0 : exit(1))

static int is_value(const rukun_value *value, rukun_encoding encoding, const char *wanted)
{
    size_t size = 0;
    const void *data = value != NULL ? rukun_value_data(value, &size) : NULL;
    return data != NULL && rukun_value_encoding(value) == encoding &&
           size == strlen(wanted) && memcmp(data, wanted, size) == 0;
}

static void check_batch(rukun_values *values, int is_unconverted)
{
    const rukun_value *first = rukun_values_at(values, 0);
    check("a document", is_unconverted ? is_value(first, RUKUN_MSGPACK, "\x91\x07")
                                       : is_value(first, RUKUN_JSON, "[7]"));
    check("a miss", rukun_values_at(values, 1) == NULL);
    check("bytes", is_value(rukun_values_at(values, 2), RUKUN_RAW, "\xff"));
    rukun_values_free(values);
}

static void batches(rukun_client *client, const char *cache, int is_unconverted)
{
    const char *keys[] = {"list", "none", "bytes"};
    const rukun_message list = {"[7]", 3, RUKUN_JSON}, bytes = {"\xff", 1, RUKUN_RAW};
    DONE(rukun_cache_put(client, cache, "list", &list, NULL, NULL, &err));
    DONE(rukun_cache_put(client, cache, "bytes", &bytes, NULL, NULL, &err));
    rukun_values *values = NULL;
    DONE(rukun_cache_get_many(&values, client, cache, keys, 3, &err));
    check_batch(values, is_unconverted);

    rukun_completions *completions = NULL;
    rukun_pending *pending = NULL;
    DONE(rukun_completions_new(&completions, &err));
    DONE(rukun_cache_get_many_start(&pending, client, cache, keys, 3, completions, NULL,
                                    &err));
    while ((pending = rukun_completions_next(completions)) == NULL)
        poll(&(struct pollfd){rukun_completions_fd(completions), POLLIN, 0}, 1, 100);
    DONE(rukun_pending_result(pending, &err));
    check_batch(rukun_pending_values(pending), is_unconverted);
    rukun_pending_free(pending);
    rukun_completions_free(completions);
}

static void vacancies(rukun_client *client, const char *name)
{
    char leader[RUKUN_LEADER_SIZE];
    uint64_t fence = RUKUN_LEADER_UNKNOWN;
    rukun_lock *leadership = NULL;
    for (int step = 0; step < 3; step++) {
        if (step == 1)
            DONE(rukun_election_campaign(&leadership, client, name, "ada", NULL, &err));
        if (step == 2) DONE(rukun_election_resign(leadership, NULL, &err));
        DONE(rukun_election_observe_with_vacancies(client, name, fence, 30000, leader,
                                                   &fence, &err));
        check("the leader",
              (fence != 0) == (step == 1) && strcmp(leader, step == 1 ? "ada" : "") == 0);
    }
    rukun_lock_free(leadership);
}

int main(void)
{
    char name[64];
    snprintf(name, sizeof(name), "c-%ld-%ld", (long)time(NULL), (long)getpid());
    rukun_error_init(&err);
    for (int is_unconverted = 0; is_unconverted < 2; is_unconverted++) {
        rukun_client *client = NULL;
        rukun_options options;
        rukun_options_init(&options);
        options.values = RUKUN_JSON;
        options.unconverted_cache_values = is_unconverted;
        DONE(rukun_client_open(&client, &options, &err));
        batches(client, name, is_unconverted);
        if (!is_unconverted) vacancies(client, name);
        rukun_client_close(client);
    }
    printf("%d checks, %d broken\n", count, broken);
    return broken != 0;
}
