/* observe.c - reads who leads an election, and polls until that changes. */
#include "lock/observe.h"

#include <stdio.h>
#include <string.h>

#include "lock/locks.h"

enum { LOOK_MS = 200 };

struct observer {
    char resource[RK_NAME_MAX + 1];
    char leader[RUKUN_LEADER_SIZE];
    struct rk_observation wanted;
    uint64_t started_ms;
};

static enum rk_status ask(struct rk_steps *steps, rk_step then)
{
    const struct observer *observer = steps->state;
    steps->then = then;
    return rk_election_info_call(&steps->call, steps->client, observer->resource,
                                 &steps->err);
}

static enum rk_status on_leader(struct rk_steps *steps, enum rk_status status,
                                const struct rk_reply *reply)
{
    struct observer *observer = steps->state;
    steps->number = 0;
    observer->leader[0] = '\0';
    if (status != RK_OK) return status;
    if (reply->holder_count == 0)
        return rk_error_set(&steps->err, RK_ENOENT, "election %.128s has no leader",
                            observer->resource + strlen(RK_ELECTION_PREFIX));
    steps->number = reply->holders[0].fence;
    struct rk_slice value = rk_election_value(reply->holders[0].owner);
    if (value.size < RUKUN_LEADER_SIZE)
        (void)snprintf(observer->leader, RUKUN_LEADER_SIZE, "%.*s", (int)value.size,
                       (const char *)value.data);
    return RK_OK;
}

static enum rk_status on_look(struct rk_steps *steps, enum rk_status status,
                              const struct rk_reply *reply)
{
    const struct observer *observer = steps->state;
    const struct rk_observation *wanted = &observer->wanted;
    status = on_leader(steps, status, reply);
    bool is_outage = rk_status_is_outage(status) ||
                     (status == RK_EAUTH && rk_token_may_be_late(steps->client));
    if (status != RK_OK && status != RK_ENOENT && !is_outage) return status;
    bool is_result = status == RK_OK || (status == RK_ENOENT && wanted->has_vacancies);
    if (is_result && steps->number != wanted->after) return RK_OK;
    uint64_t waited_ms = rk_now_ms() - observer->started_ms;
    bool is_over = wanted->wait_ms != RUKUN_WAIT_FOREVER && waited_ms >= wanted->wait_ms;
    if (is_over && is_outage) return status;
    if (is_over)
        return rk_error_set(&steps->err, RK_ETIMEOUT,
                            "the leader did not change within %llu ms",
                            (unsigned long long)wanted->wait_ms);
    status = ask(steps, on_look);
    if (status == RK_OK)
        rk_steps_pause(steps, rk_sooner(wanted->wait_ms - waited_ms, LOOK_MS));
    return status;
}

enum rk_status rk_observe_begin(struct rk_steps *steps, const char *election,
                                const struct rk_observation *wanted)
{
    struct observer *observer = rk_steps_state(steps, sizeof(*observer));
    if (observer == NULL) return rk_steps_no_memory(steps);
    steps->leader = observer->leader;
    observer->started_ms = rk_now_ms();
    if (wanted != NULL) observer->wanted = *wanted;
    enum rk_status status =
        rk_election_resource(observer->resource, steps->client, election, &steps->err);
    return status == RK_OK ? ask(steps, wanted != NULL ? on_look : on_leader) : status;
}

static rukun_status observe(rukun_client *client, const char *election,
                            const struct rk_observation *wanted, char *leader,
                            uint64_t *fence, rukun_error *err)
{
    RK_BLOCKING_STEPS(steps, client);
    rukun_status status =
        rk_steps_run(&steps, rk_observe_begin(&steps, election, wanted), err);
    if (leader != NULL)
        (void)snprintf(leader, RUKUN_LEADER_SIZE, "%s",
                       steps.leader != NULL ? steps.leader : "");
    if (fence != NULL) *fence = steps.number;
    return status;
}

rukun_status rukun_election_leader(rukun_client *client, const char *election, char *leader,
                                   uint64_t *fence, rukun_error *err)
{
    return observe(client, election, NULL, leader, fence, err);
}

rukun_status rukun_election_observe(rukun_client *client, const char *election,
                                    uint64_t after, uint64_t wait_ms, char *leader,
                                    uint64_t *fence, rukun_error *err)
{
    return observe(client, election, &(struct rk_observation){after, wait_ms, false},
                   leader, fence, err);
}

rukun_status rukun_election_observe_with_vacancies(rukun_client *client,
                                                   const char *election, uint64_t after,
                                                   uint64_t wait_ms, char *leader,
                                                   uint64_t *fence, rukun_error *err)
{
    return observe(client, election, &(struct rk_observation){after, wait_ms, true}, leader,
                   fence, err);
}
