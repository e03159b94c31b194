/* topic_settings.h - the numeric settings of a topic, as topic_settings.def lists them. */
#ifndef RK_API_TOPIC_SETTINGS_H
#define RK_API_TOPIC_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "api/topic_settings.def"

#define RK_TOPIC_SETTING_MEMBER(FIELD, name, ...) uint64_t name;
/* The machine version in a row's SINCE column: RK_TOPIC_SETTING_##since. */
#define RK_TOPIC_SETTING_SINCE(setting, zero) (setting)

struct rk_topic_settings {
    RK_TOPIC_SETTINGS(RK_TOPIC_SETTING_MEMBER)
};

enum { RK_PERIOD_DEFAULT_MS = 1000, RK_PERIOD_MAX_MS = 86400000 };

/* A rate's period as it is stored, and back. */
static inline uint64_t rk_period_stored(uint64_t period_ms)
{
    return period_ms != RK_PERIOD_DEFAULT_MS ? period_ms : 0;
}

static inline uint64_t rk_period_ms(uint64_t stored)
{
    return stored != 0 ? stored : (uint64_t)RK_PERIOD_DEFAULT_MS;
}

static inline bool rk_period_is_valid(uint64_t stored)
{
    return stored == 0 || (stored > RK_PERIOD_DEFAULT_MS && stored <= RK_PERIOD_MAX_MS);
}

enum { RK_TOPIC_SETTING_COUNT = sizeof(struct rk_topic_settings) / sizeof(uint64_t) };
#endif
