# The client of Redis: libevent, hiredis's parser and OpenSSL; it knows nothing of rukund.
pkg_check_modules(REDIS_EVENT REQUIRED IMPORTED_TARGET libevent_core libevent_extra libevent_openssl)
pkg_check_modules(HIREDIS REQUIRED IMPORTED_TARGET hiredis)
pkg_check_modules(OPENSSL REQUIRED IMPORTED_TARGET openssl)

# rk_redis_embed(variable NAME part.lua ...): compiles the parts in, one after the other, as
# `const char rk_lua_NAME[]` and `const uint32_t rk_lua_NAME_size`; the source to add to a
# library goes to the variable.
function(rk_redis_embed variable name)
    set(output ${CMAKE_CURRENT_BINARY_DIR}/lua_${name})
    set(parts)
    foreach(part ${ARGN})
        cmake_path(ABSOLUTE_PATH part BASE_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
        list(APPEND parts ${part})
    endforeach()
    string(REPLACE ";" "|" joined "${parts}")
    set(maker ${PROJECT_SOURCE_DIR}/server/redis/embed.cmake)
    add_custom_command(OUTPUT ${output}.c BYPRODUCTS ${output}.lua
        COMMAND ${CMAKE_COMMAND} -DNAME=${name} "-DPARTS=${joined}" -DOUTPUT=${output} -P ${maker}
        DEPENDS ${parts} ${maker} lua/layout.def ${PROJECT_SOURCE_DIR}/core/base/status.def
            ${PROJECT_SOURCE_DIR}/core/api/topic_settings.def
            ${PROJECT_SOURCE_DIR}/cmake/topic_settings.cmake VERBATIM)
    set(${variable} ${output}.c PARENT_SCOPE)
endfunction()

# rk_redis_choice(NAME ...): sets NAME_parts to the parts of a Lua function NAME(choice, KEYS, ARGV,
# redis). Each word without a dot among the arguments is a choice, and the files after it are the
# script that it runs. Redis creates the functions of that script only then. They are nested once
# more, because Lua captures an upvalue faster than a local.
function(rk_redis_choice name)
    set(stem ${CMAKE_CURRENT_BINARY_DIR}/${name})
    set(text "local function ${name}(choice, KEYS, ARGV, redis)\n")
    set(parts)
    foreach(part IN LISTS ARGN)
        if(NOT part MATCHES "[.]")
            file(CONFIGURE OUTPUT ${stem}.${part}
                CONTENT "${text}if choice == '${part}' then return (function()\n")
            set(text "end)() end\n")
            set(part ${stem}.${part})
        endif()
        list(APPEND parts ${part})
    endforeach()
    file(CONFIGURE OUTPUT ${stem}.end CONTENT "${text}end\n")
    set(${name}_parts ${parts} ${stem}.end PARENT_SCOPE)
endfunction()

rk_redis_embed(lua_mirror mirror lua/store/mirror.lua)
rk_library(rk_redis
    SOURCES
        client/answer.c client/batch.c client/call.c client/cluster.c client/connect.c client/greet.c client/headroom.c client/lanes.c client/link.c client/master.c client/pubsub.c client/redis.c client/reply.c
        client/sentinel.c client/slot.c client/tls.c client/url.c client/wait.c
        client/shards.c client/mirror.c ${lua_mirror}
    DEPENDS rk_base rk_pem PkgConfig::REDIS_EVENT PkgConfig::HIREDIS PkgConfig::OPENSSL)
target_include_directories(rk_redis PUBLIC ${PROJECT_SOURCE_DIR}/server)

# Queues and caches in Redis, on top of that: what a node does of calls on data.
rk_redis_embed(lua_lock lock lua/lock.lua)
rk_redis_embed(lua_clock clock lua/clock.lua)
rk_redis_embed(lua_meta store_meta lua/store/meta.lua)
rk_redis_embed(lua_grace grace lua/store/grace.lua)
rk_redis_embed(lua_consumers consumers lua/queue_base.lua lua/tables.lua lua/store/consumers.lua)
rk_redis_embed(lua_topics store_topics lua/topics.lua)
rk_redis_embed(lua_figures figures lua/figures.lua)
set(rule_parts lua/queue_ready.lua lua/queue_jobs.lua lua/queue_outbox.lua
    lua/queue_tenants.lua lua/queue_moves.lua lua/queue_letters.lua lua/queue_tasks.lua
    lua/jobsets/sets.lua lua/queue_answers.lua)
set(record_parts lua/queue_base.lua lua/memory.lua lua/tables.lua lua/records.lua)
set(base_parts ${record_parts} lua/queue_reserve.lua)
set(queue_parts ${base_parts} lua/queue.lua ${rule_parts})
set(enter_parts ${rule_parts} lua/queue_fanout.lua lua/queue_unique.lua lua/queue_enter.lua)
set(append_parts lua/queue_id_format.lua lua/fast/pairs.lua lua/fast/append.lua)
rk_redis_choice(script
    publish lua/queue_id_format.lua lua/queue.lua ${enter_parts} lua/jobsets/join.lua
        lua/queue_publish.lua
    consume lua/queue.lua ${rule_parts} lua/queue_unique.lua lua/queue_unreceived.lua
        lua/queue_consume.lua
    settle lua/queue.lua ${rule_parts} lua/queue_settle.lua
    follow_up lua/queue_id_format.lua lua/queue.lua ${enter_parts} lua/jobsets/join.lua
        lua/queue_settle.lua
    fast_publish ${append_parts} lua/fast/publish.lua
    fast_consume lua/fast/pairs.lua lua/fast/consume.lua
    fast_ack lua/fast/ack.lua)
rk_redis_embed(lua_batch queue_batch ${base_parts} lua/fast/summary.lua ${script_parts}
    lua/queue_batch.lua)
rk_redis_embed(lua_deliver queue_deliver ${base_parts} ${append_parts} lua/queue.lua
    lua/fast/deliver.lua ${enter_parts} lua/queue_deliver.lua)
rk_redis_embed(lua_relay queue_relay ${queue_parts} lua/queue_relay.lua)
rk_redis_embed(lua_redrive queue_redrive ${queue_parts} lua/queue_unique.lua lua/queue_redrive.lua)
rk_redis_embed(lua_jobsets jobsets ${queue_parts} lua/jobsets/create.lua lua/jobsets/show.lua
    lua/jobsets/operations.lua)
rk_redis_embed(lua_watch watch lua/watch.lua)
rk_redis_embed(lua_admin queue_admin ${queue_parts} lua/queue_reclaim.lua
    lua/queue_settings.lua lua/queue_admin.lua)
rk_redis_embed(lua_read queue_read ${queue_parts} lua/queue_reclaim.lua lua/queue_order.lua
    lua/queue_read.lua)
rk_library(rk_store
    SOURCES
        queues/queues.c queues/queues_consume.c queues/queues_figures.c queues/queues_ids.c queues/queues_jobs.c queues/queues_reply.c
        queues/queues_top.c queues/queues_topics.c queues/queues_usage.c queues/queues_walk.c queues/store.c queues/store_calls.c ${lua_figures} ${lua_lock}
        ${lua_clock} ${lua_meta} ${lua_topics} ${lua_batch}
        ${lua_admin} ${lua_read} ${lua_deliver} ${lua_relay} ${lua_redrive} ${lua_watch}
        queues/queues_publish.c queues/queues_outbox.c queues/queues_outbox_list.c
        queues/queues_allowance.c queues/queues_watch.c queues/store_grace.c ${lua_grace}
        queues/queues_index.c queues/queues_scan.c queues/queues_probe.c ${lua_consumers}
        queues/queues_jobsets.c ${lua_jobsets}
    DEPENDS rk_redis rk_api rk_base)

# cache.* over it: entries in Redis, copies at the node.
foreach(name cache_put cache_add cache_delete cache_touch)
    rk_redis_embed(source ${name} lua/clock.lua ${record_parts} lua/caches/cache_headroom.lua
        lua/caches/cache_records.lua lua/caches/${name}.lua)
    list(APPEND cache_scripts ${source})
endforeach()
rk_redis_embed(source cache_get lua/memory.lua lua/caches/cache_headroom.lua lua/caches/cache_get.lua)
list(APPEND cache_scripts ${source})
rk_redis_embed(source cache_show lua/caches/cache_show.lua)
list(APPEND cache_scripts ${source})
foreach(name cache_figures cache_mark cache_setting)
    rk_redis_embed(source ${name} lua/clock.lua lua/caches/${name}.lua)
    list(APPEND cache_scripts ${source})
endforeach()
rk_library(rk_redis_caches
    SOURCES
        caches/caches.c caches/caches_bus.c caches/caches_count.c caches/caches_figures.c caches/caches_find.c caches/caches_read.c
        caches/caches_scan.c caches/caches_script.c caches/caches_usage.c caches/caches_write.c caches/lru.c keys/names.c ${cache_scripts}
    DEPENDS rk_redis rk_api)

# Data of the embedded engine come and go, without a cluster.
rk_redis_embed(lua_import import lua/import.lua)
rk_redis_embed(lua_queue_import queue_import lua/clock.lua ${queue_parts}
    lua/queue_settings.lua lua/jobsets/create.lua lua/queue_import.lua)
rk_redis_embed(lua_queue_export queue_export lua/clock.lua lua/queue_base.lua lua/queue.lua
    lua/queue_ready.lua lua/queue_order.lua lua/jobsets/sets.lua lua/jobsets/show.lua
    lua/queue_export.lua)
rk_redis_embed(lua_cache_import cache_import lua/caches/cache_import.lua)
rk_library(rk_redis_migrate
    SOURCES migrate/export.c migrate/export_outboxes.c migrate/export_scan.c migrate/export_topics.c migrate/import.c migrate/import_caches.c migrate/import_outboxes.c migrate/import_topics.c migrate/offline.c ${lua_import} ${lua_queue_import} ${lua_queue_export} ${lua_cache_import}
        migrate/export_jobsets.c migrate/import_jobsets.c
    DEPENDS rk_store rk_redis_caches rk_redis rk_api rk_base)
