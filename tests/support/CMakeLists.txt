# Code that several test suites share. It is optimized like the product, for the simulator's sake.

# An in-memory file system that injects disk faults.
rk_library(rk_memfs SOURCES memfs.c memfs_disk.c memfs_inspect.c DEPENDS rk_storage)
# Raft messages and state as text.
rk_library(rk_raft_describe SOURCES describe.c DEPENDS rk_raft)
# A segment store that keeps every segment in memory.
rk_library(rk_memory_store SOURCES memory_store.c DEPENDS rk_state)
# The invariants of job sets.
rk_library(rk_jobset_check SOURCES jobset_check.c DEPENDS rk_state)

foreach(library rk_memfs rk_raft_describe rk_memory_store rk_jobset_check)
    target_include_directories(${library} PUBLIC ${PROJECT_SOURCE_DIR}/tests
        ${PROJECT_SOURCE_DIR}/tests/model)
endforeach()
