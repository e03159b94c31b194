#include "rukund/sys/alarm.h"

#include "base/assert.h"

#include <event2/event.h>
#include <sys/timerfd.h>
#include <unistd.h>

static void on_ring(evutil_socket_t fd, short what, void *context)
{
    struct rk_alarm *alarm = context;
    uint64_t count;
    (void)what;
    if (read(fd, &count, sizeof(count)) < 0) return;
    alarm->at_ms = UINT64_MAX;
    alarm->rung(alarm->context);
}

enum rk_status rk_alarm_open(struct rk_alarm *alarm, struct event_base *base,
                             void (*rung)(void *context), void *context)
{
    int fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
    if (fd < 0) return RK_EIO;
    struct event *event = event_new(base, fd, EV_READ | EV_PERSIST, on_ring, alarm);
    if (event == NULL || event_add(event, NULL) != 0) {
        if (event != NULL) event_free(event);
        (void)close(fd);
        return RK_ENOMEM;
    }
    *alarm = (struct rk_alarm){event, UINT64_MAX, rung, context};
    return RK_OK;
}

void rk_alarm_close(struct rk_alarm *alarm)
{
    if (alarm->event == NULL) return;
    int fd = event_get_fd(alarm->event);
    event_free(alarm->event);
    (void)close(fd);
    alarm->event = NULL;
}

void rk_alarm_set(struct rk_alarm *alarm, uint64_t at_ms)
{
    if (at_ms >= alarm->at_ms) return;
    const struct itimerspec time = {
        .it_value = {(time_t)(at_ms / 1000), (long)(at_ms % 1000) * 1000000}};
    int result =
        timerfd_settime(event_get_fd(alarm->event), TFD_TIMER_ABSTIME, &time, NULL);
    RK_ASSERT(result == 0);
    alarm->at_ms = at_ms;
}
