#include "rukund/net/buffers.h"

#include <sys/socket.h>

enum { TURN_MAX = 16 }; /* connections that are ended in a turn, and resumed */

void rk_buffers_init(struct rk_buffers *buffers)
{
    *buffers = (struct rk_buffers){.readers_max = RK_BUFFERS_READERS, .limit = UINT64_MAX};
    rk_list_init(&buffers->accounts);
    rk_list_init(&buffers->line);
    rk_list_init(&buffers->readers);
}

static bool is_short(const struct rk_buffers *buffers)
{
    /* With fewer readers, the limit has no space for the beginnings of many requests. */
    uint64_t divisor = buffers->readers_max < RK_BUFFERS_READERS ? 16 : 4;
    return buffers->size + buffers->under_way > buffers->limit / divisor;
}

static void enter_accounts(struct rk_account *account)
{
    rk_list_remove(&account->link);
    account->moved_us = account->buffers->now_us;
    if (account->size > 0 && !account->is_waiting)
        rk_list_push_back(&account->buffers->accounts, &account->link);
}

static void leave_place(struct rk_account *account)
{
    if (!rk_list_is_linked(&account->place)) return;
    rk_list_remove(&account->place);
    if (!account->is_waiting) {
        account->buffers->reader_count--;
        return;
    }
    account->is_waiting = false;
    enter_accounts(account);
}

/* One that waits is still through no fault of its own, so one that could move goes first;
 * but who came last goes before one that does move. */
static struct rk_account *next_to_end(const struct rk_buffers *buffers)
{
    struct rk_list *first = rk_list_first(&buffers->accounts);
    struct rk_account *still =
        first != NULL ? RK_CONTAINER(first, struct rk_account, link) : NULL;
    if (still != NULL && buffers->now_us - still->moved_us >= RK_BUFFERS_READ_US)
        return still;
    for (struct rk_list *at = buffers->line.prev; at != &buffers->line; at = at->prev) {
        struct rk_account *last = RK_CONTAINER(at, struct rk_account, place);
        if (last->size > 0) return last;
    }
    return still;
}

/* Its owner sees the end when it reads or writes next, and frees all. The close is a reset:
 * a client that waits for room to send would not notice another for minutes. */
static void cut(struct rk_account *account)
{
    const struct linger reset = {.l_onoff = 1};
    bool was_waiting = account->is_waiting;
    account->buffers->cut_count++;
    account->buffers->cut_us = account->buffers->now_us;
    rk_account_fini(account);
    (void)setsockopt(account->fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    (void)shutdown(account->fd, SHUT_RDWR);
    if (was_waiting) account->resume(account);
}

static void resume_first(struct rk_buffers *buffers)
{
    struct rk_account *account = RK_CONTAINER(buffers->line.next, struct rk_account, place);
    leave_place(account);
    if (buffers->reader_count < buffers->readers_max) {
        account->is_let = true;
        account->let_us = buffers->let_us = buffers->now_us;
        rk_list_push_back(&buffers->readers, &account->place);
        buffers->reader_count++;
    }
    account->resume(account);
}

void rk_buffers_run(struct rk_buffers *buffers, uint64_t now_us)
{
    buffers->now_us = now_us;
    for (int i = 0; i < TURN_MAX && buffers->size > buffers->limit; i++)
        cut(next_to_end(buffers));
    rk_list_each_safe (link, &buffers->readers) {
        struct rk_account *account = RK_CONTAINER(link, struct rk_account, place);
        /* Where few may read, another reader would exceed the limit. */
        bool is_kept = buffers->readers_max < RK_BUFFERS_READERS &&
                       now_us - account->let_us < RK_BUFFERS_STILL_US &&
                       account->size > buffers->limit / 16;
        if (now_us - account->let_us >= RK_BUFFERS_READ_US && !is_kept)
            leave_place(account);
    }
    for (int i = 0; i < TURN_MAX && !rk_list_is_empty(&buffers->line); i++) {
        /* A request is copied several times on its way through the log. */
        if (buffers->under_way > buffers->limit / 8 ||
            (is_short(buffers) && buffers->reader_count >= buffers->readers_max))
            break;
        /* Those who are at it end first, but cannot keep all others out. */
        if (!rk_buffers_may_grow(buffers) && now_us - buffers->let_us < RK_BUFFERS_STILL_US)
            break;
        resume_first(buffers);
    }
}

bool rk_buffers_may_grow(const struct rk_buffers *buffers)
{
    if (buffers->size <= buffers->limit / 4 * 3 || rk_list_is_empty(&buffers->accounts))
        return true;
    const struct rk_account *still =
        RK_CONTAINER(buffers->accounts.next, struct rk_account, link);
    return buffers->size <= buffers->limit &&
           buffers->now_us - still->moved_us >= RK_BUFFERS_STILL_US;
}

bool rk_buffers_may_fetch(const struct rk_buffers *buffers)
{
    const struct rk_list *first = rk_list_first(&buffers->accounts);
    if (buffers->size <= buffers->limit / 2 || first == NULL) return true;
    uint64_t moved_us = RK_CONTAINER_CONST(first, struct rk_account, link)->moved_us;
    return buffers->now_us - moved_us >= RK_BUFFERS_STILL_US ||
           buffers->now_us - buffers->cut_us < RK_BUFFERS_STILL_US;
}

void rk_account_init(struct rk_account *account, struct rk_buffers *buffers, int fd)
{
    *account = (struct rk_account){.buffers = buffers, .fd = fd};
}

void rk_account_fini(struct rk_account *account)
{
    rk_account_has_read(account);
    rk_account_set(account, 0, false);
    account->buffers = NULL;
}

void rk_account_set(struct rk_account *account, uint64_t size, bool has_moved)
{
    if (size <= RK_BUFFERS_SMALL) size = 0;
    if (account->buffers == NULL || (size == 0 && account->size == 0)) return;
    bool keeps_place = !has_moved && size > 0 && account->size > 0;
    account->buffers->size += size - account->size;
    account->size = size;
    if (!keeps_place) enter_accounts(account);
}

bool rk_account_may_read(struct rk_account *account, uint64_t size)
{
    if (account->is_waiting) return false;
    if (size < RK_BUFFERS_REQUEST || account->is_let || account->buffers == NULL ||
        !is_short(account->buffers))
        return true;
    account->is_waiting = true;
    rk_list_remove(&account->link);
    rk_list_push_back(&account->buffers->line, &account->place);
    return false;
}

void rk_account_has_read(struct rk_account *account)
{
    account->is_let = false;
    leave_place(account);
}
