/* locks.c - locks, semaphores and elections. */
#include "driver.h"

#include <unistd.h>

enum { POLL_US = 5000 };

static void on_lost(void *context, const rukun_lock *lock)
{
    (void)lock;
    ((struct command *)context)->is_lost = true;
}

static rukun_lock_opts options_of(struct command *command)
{
    rukun_lock_opts opts;
    rukun_lock_opts_init(&opts);
    opts.mode = flag_of(command, "shared") ? RUKUN_SHARED : RUKUN_EXCLUSIVE;
    opts.wait_ms = number_of(command, "wait_ms", RUKUN_WAIT_FOREVER);
    opts.lease_ms = number_of(command, "lease_ms", 0);
    opts.owner = text_of(command, "owner");
    opts.priority = (int)json_integer_value(field_of(command, "priority"));
    opts.max_hold_ms = number_of(command, "max_hold_ms", 0);
    opts.limit = number_of(command, "limit", 0);
    opts.reentrant = flag_of(command, "reentrant");
    opts.on_lost = on_lost;
    opts.context = command;
    return opts;
}

static rukun_status report_grant(struct command *command, rukun_status status)
{
    if (status != RUKUN_OK) return status;
    result_set(command, "fence", json_integer(rukun_lock_fence(command->lock)));
    result_set(command, "owner", json_string(rukun_lock_owner(command->lock)));
    return RUKUN_OK;
}

static rukun_status lock_acquire(struct command *command)
{
    rukun_lock_opts opts = options_of(command);
    rukun_status status = rukun_lock_acquire(
        &command->lock, command->client, text_of(command, "name"), &opts, &command->err);
    return report_grant(command, status);
}

static size_t resources_fill(rukun_resource *out, const json_t *names, rukun_mode mode)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        out[i] = (rukun_resource){json_string_value(json_array_get(names, i)), mode};
    return json_array_size(names);
}

static rukun_status lock_many(struct command *command)
{
    rukun_resource resources[2 * LIST_MAX];
    size_t count = resources_fill(resources, items_of(command, "names"), RUKUN_EXCLUSIVE);
    count +=
        resources_fill(resources + count, items_of(command, "shared_names"), RUKUN_SHARED);
    rukun_lock_opts opts = options_of(command);
    rukun_status status = rukun_lock_acquire_many(&command->lock, command->client,
                                                  resources, count, &opts, &command->err);
    return report_grant(command, status);
}

static rukun_status lock_release(struct command *command)
{
    return rukun_lock_release(command->lock, &command->err);
}

static rukun_status lock_extend(struct command *command)
{
    return rukun_lock_extend(command->lock, number_of(command, "lease_ms", 0),
                             &command->err);
}

static rukun_status lock_upgrade(struct command *command)
{
    uint64_t wait_ms = number_of(command, "wait_ms", RUKUN_WAIT_FOREVER);
    return report_grant(command, rukun_lock_upgrade(command->lock, wait_ms, &command->err));
}

static rukun_status lock_state(struct command *command)
{
    bool is_held = rukun_lock_check(command->lock, NULL) == RUKUN_OK;
    result_set(command, "fence", json_integer(rukun_lock_fence(command->lock)));
    result_set(command, "held", json_boolean(is_held));
    result_set(command, "left_ms", json_integer(rukun_lock_left_ms(command->lock)));
    return RUKUN_OK;
}

static rukun_status lock_wait_lost(struct command *command)
{
    const struct command *acquire = command_find(command->request, "lock");
    while (!acquire->is_lost) {
        if (command->is_cancelled) return RUKUN_ECANCELLED;
        (void)usleep(POLL_US);
    }
    return RUKUN_OK;
}

static rukun_status election_campaign(struct command *command)
{
    rukun_lock_opts opts = options_of(command);
    rukun_status status = rukun_election_campaign(
        &command->lock, command->client, text_of(command, "election"),
        text_of(command, "value"), &opts, &command->err);
    return report_grant(command, status);
}

static rukun_status election_resign(struct command *command)
{
    return rukun_election_resign(command->lock, text_of(command, "to"), &command->err);
}

static rukun_status election_leader(struct command *command)
{
    char value[RUKUN_LEADER_SIZE];
    uint64_t fence = 0;
    rukun_status status = rukun_election_leader(
        command->client, text_of(command, "election"), value, &fence, &command->err);
    result_set(command, "found", json_boolean(status == RUKUN_OK));
    if (status != RUKUN_OK) return status == RUKUN_ENOENT ? RUKUN_OK : status;
    result_set(command, "value", json_string(value));
    result_set(command, "fence", json_integer(fence));
    return RUKUN_OK;
}

static rukun_status election_observe(struct command *command)
{
    char value[RUKUN_LEADER_SIZE];
    bool has_vacancies = flag_of(command, "vacancies");
    uint64_t fence = has_vacancies ? RUKUN_LEADER_UNKNOWN : 0;
    for (;;) {
        rukun_status status = (has_vacancies ? rukun_election_observe_with_vacancies
                                             : rukun_election_observe)(
            command->client, text_of(command, "election"), fence, RUKUN_WAIT_FOREVER, value,
            &fence, &command->err);
        if (status != RUKUN_OK) return status;
        send_event(command,
                   json_pack("{s:s,s:I}", "value", value, "fence", (json_int_t)fence));
    }
}

const struct operation lock_operations[] = {
    {"lock.acquire", lock_acquire},
    {"lock.semaphore", lock_acquire},
    {"lock.many", lock_many},
    {"lock.release", lock_release},
    {"lock.extend", lock_extend},
    {"lock.upgrade", lock_upgrade},
    {"lock.state", lock_state},
    {"lock.wait_lost", lock_wait_lost},
    {"election.campaign", election_campaign},
    {"election.resign", election_resign},
    {"election.leader", election_leader},
    {"election.observe", election_observe},
    {NULL, NULL},
};
