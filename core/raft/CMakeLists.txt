rk_library(rk_raft
    SOURCES
        calls.c
        confchange.c
        election.c
        follower.c
        leader.c
        log.c
        membership.c
        outbox.c
        outdated.c
        quorum.c
        raft.c
        reads.c
        ready.c
        tracker.c
        wire.c
    DEPENDS rk_base)
