rk_library(rk_state
    SOURCES
        changes.c command.c contents.c contents_fill.c dedup.c dedup_body.c dedup_record.c dedup_table.c
        explain.c figures.c machine.c members.c object.c retire.c sessions.c shared_values.c snapshot.c
        timers.c
        audit.c tokens.c tokens_record.c
        locks.c locks_break.c locks_grant.c locks_graph.c locks_query.c locks_record.c locks_table.c
        fences.c floors.c jobs.c jobs_topics.c memories.c names.c parties.c
        queues.c queues_admin.c queues_dedup.c queues_deliver.c queues_gone.c queues_publish.c queues_read.c
        queues_headers.c queues_topic.c
        caches.c caches_evict.c caches_gone.c caches_read.c caches_record.c caches_sweep.c caches_write.c
    DEPENDS rk_base rk_api)

# For people: nothing of it is replicated.
target_sources(rk_state PRIVATE error_texts.c search.c)
