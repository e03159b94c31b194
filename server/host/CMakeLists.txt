rk_library(rk_host
    SOURCES
        driver/asked.c driver/claims.c driver/hello.c driver/host.c driver/outside.c driver/status.c
        loop/loop.c
        backlog/backlog.c backlog/jobs.c backlog/pages.c backlog/segments.c backlog/space.c
        shard/apply.c shard/clock.c shard/continuity.c shard/groups.c shard/lookahead.c shard/machine.c shard/shard.c
        shard/lock_store/fenced.c
        shard/lock_store/keeper.c shard/lock_store/keeper_run.c shard/lock_store/lock_load.c
        shard/requests/calls.c shard/requests/deadlines.c shard/requests/dispatch.c
        shard/requests/parked.c shard/requests/pool.c shard/requests/proposals.c
        shard/requests/read_index.c shard/requests/read_lease.c shard/requests/reads.c
        shard/requests/undo.c
        shard/resources/account.c shard/resources/admission.c shard/resources/compaction.c
        shard/resources/crowd.c shard/resources/eviction.c shard/resources/large.c
        shard/resources/pile.c shard/resources/rejections.c shard/resources/spill.c
        shard/services/consumers.c shard/services/feed.c shard/services/fills.c
        shard/services/recency.c
        shard/services/fresh.c shard/services/holders.c shard/services/limiters.c
        shard/services/takes.c
        node/balance.c node/birth.c node/bulk.c node/clocks.c node/departure.c
        node/fence_floor.c node/forward.c node/frames.c node/identity.c node/lag.c
        node/incoming.c node/members.c node/node.c node/pace.c node/placement.c node/report.c node/reconcile.c node/relay.c
        node/changes.c node/health.c node/latency.c node/majority.c
        node/readiness.c node/review.c node/containment.c node/sighting.c node/version.c
        node/misplaced.c node/permissions.c node/snapshot_demand.c node/witness.c
        node/duplicate.c node/incumbent.c node/offers.c
        files/backup.c files/backup_capture.c files/damage.c files/files.c files/loading.c files/receiving.c files/restore.c files/sending.c files/snapshots.c
        files/backup_segments.c files/restore_segments.c
        files/fetching.c files/repair.c files/salvage.c files/serving.c
        files/log_size.c files/replay.c files/terms.c files/transfer.c files/work.c
    DEPENDS rk_policy rk_base rk_api rk_ring rk_raft rk_state rk_storage)
target_include_directories(rk_host PUBLIC ${PROJECT_SOURCE_DIR}/server)
