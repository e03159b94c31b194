rk_library(rk_broker
    SOURCES
        broker.c held.c requests.c evicted_jobs.c job_waits.c search.c set_owners.c
        stated_topic.c dead_topic.c waiting/sleepers.c waiting/wait_for.c
        backup.c definitions.c discard.c redrive.c redrive_data.c
        relay.c relay_trim.c repair.c routes.c fan_out.c due_times.c
        schedules/backoff.c schedules/deliveries.c schedules/firings.c schedules/schedule_calls.c
        schedules/scheduler.c schedules/zones.c
        multi_topic/consume.c multi_topic/module.c multi_topic/order.c multi_topic/probe.c
        multi_topic/response.c
        quotas/admission.c quotas/claims.c quotas/costs.c quotas/lookups.c
        quotas/memory.c quotas/quota_calls.c quotas/quotas.c quotas/relief.c
    DEPENDS rk_base rk_policy rk_api rk_cron rk_state rk_host)
