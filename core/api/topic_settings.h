/* topic_settings.h - the numeric settings of a topic, as topic_settings.def lists them. */
#ifndef RK_API_TOPIC_SETTINGS_H
#define RK_API_TOPIC_SETTINGS_H

#include <stdint.h>

#include "api/topic_settings.def"

#define RK_TOPIC_SETTING_MEMBER(FIELD, name, ...) uint64_t name;
/* The machine version in a row's SINCE column: RK_TOPIC_SETTING_##since. */
#define RK_TOPIC_SETTING_SINCE(setting, zero) (setting)

struct rk_topic_settings {
    RK_TOPIC_SETTINGS(RK_TOPIC_SETTING_MEMBER)
};

enum { RK_TOPIC_SETTING_COUNT = sizeof(struct rk_topic_settings) / sizeof(uint64_t) };
#endif
