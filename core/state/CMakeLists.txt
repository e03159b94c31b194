# The headers here are the interface. A directory may use only those listed before it.
pkg_check_modules(LIBCRYPTO REQUIRED IMPORTED_TARGET libcrypto)

rk_library(rk_state
    SOURCES
        kernel/apply.c kernel/changes.c kernel/command.c kernel/names.c kernel/object.c
        kernel/meter.c kernel/shared_values.c kernel/snapshot.c kernel/timers.c
        kernel/calendar.c kernel/digest.c kernel/owners.c kernel/relocate.c kernel/spans.c
        members/members.c
        auth/audit.c auth/tokens.c auth/tokens_record.c
        idempotency/dedup.c idempotency/dedup_body.c idempotency/dedup_record.c
        idempotency/archive.c idempotency/dedup_packs.c idempotency/dedup_table.c
        fences/fences.c
        limiters/table.c
        quotas/quotas.c quotas/rules.c quotas/usage.c
        definitions/definitions.c
        routes/backup_holds.c routes/last_backup.c routes/queries.c routes/routes.c routes/table.c
        schedules/corrections.c schedules/schedules.c schedules/schedules_table.c
        outbox/entries.c outbox/forwardings.c outbox/sources.c outbox/watermarks.c
        queues/queues.c queues/queues_dedup.c queues/queues_headers.c queues/queues_order.c
        queues/expiry.c queues/queues_ready.c queues/queues_topic.c queues/relocate.c
        queues/cold/cold_find.c queues/cold/cold_lost.c queues/cold/cold_runs.c
        queues/cold/cold_segments.c queues/cold/cold_slots.c queues/cold/cold_spill.c
        queues/cold/cold_thaw.c
        queues/jobs/job_attempts.c queues/jobs/job_dead_topic.c queues/jobs/job_end.c
        queues/jobs/job_snapshot.c
        queues/jobs/jobs.c queues/jobs/jobs_read.c queues/jobs/jobs_topics.c queues/jobs/letters.c
        queues/jobs/debounce.c queues/jobs/ties.c
        queues/operations/queues_admin.c queues/operations/queues_consume.c
        queues/operations/forecast.c queues/operations/queues_deliver.c
        queues/operations/queues_gone.c queues/operations/queues_publish.c
        queues/operations/queues_read.c queues/operations/queues_redrive.c
        queues/operations/queues_search.c queues/operations/queues_stats.c
        queues/operations/selection.c
        queues/operations/blocked_groups.c queues/operations/unreceived.c
        queues/outbox/outbox_queue.c queues/outbox/outbox_reads.c queues/outbox/queues_routes.c
        queues/tenants/bucket.c queues/tenants/controls.c
        queues/tenants/flow.c queues/tenants/flow_read.c queues/tenants/flow_tenants.c
        jobsets/life.c jobsets/markers.c jobsets/members.c jobsets/reads.c jobsets/rows.c
        jobsets/table.c
        jobsets/keys.c jobsets/owners.c jobsets/requests.c jobsets/retention.c jobsets/transfer.c
        caches/caches.c caches/caches_evict.c caches/caches_gone.c caches/caches_read.c
        caches/caches_index.c caches/caches_record.c caches/caches_search.c caches/caches_stats.c caches/caches_sweep.c
        caches/caches_relocate.c caches/caches_write.c caches/floors.c caches/removals.c
        caches/caches_samples.c caches/prefix_floors.c caches/caches_tags.c caches/tag_floors.c
        locks/locks.c locks/locks_break.c locks/locks_grant.c locks/locks_graph.c
        locks/locks_query.c locks/locks_record.c locks/locks_stats.c locks/locks_table.c
        locks/locks_relocate.c locks/parties.c locks/sessions.c
        machine/contents.c machine/contents_fill.c machine/explain.c machine/machine.c
        machine/error_texts.c
        machine/flat_growth.c machine/growth.c machine/memories.c machine/retire.c
    DEPENDS rk_base rk_policy rk_api)
target_link_libraries(rk_state PRIVATE PkgConfig::LIBCRYPTO)
