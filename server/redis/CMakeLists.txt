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

# rk_redis_function(NAME part.lua ...): sets NAME_parts to the parts of a script, wrapped in the
# Lua function general_NAME.
function(rk_redis_function name)
    set(stem ${CMAKE_CURRENT_BINARY_DIR}/general_${name})
    file(CONFIGURE OUTPUT ${stem}.begin CONTENT "local function general_${name}(KEYS, ARGV, redis)\n")
    file(CONFIGURE OUTPUT ${stem}.end CONTENT "end\n")
    set(${name}_parts ${stem}.begin ${ARGN} ${stem}.end PARENT_SCOPE)
endfunction()

rk_library(rk_redis
    SOURCES
        client/answer.c client/batch.c client/call.c client/cluster.c client/connect.c client/greet.c client/link.c client/master.c client/pubsub.c client/redis.c client/reply.c
        client/sentinel.c client/slot.c client/tls.c client/url.c
    DEPENDS rk_base rk_pem PkgConfig::REDIS_EVENT PkgConfig::HIREDIS PkgConfig::OPENSSL)
target_include_directories(rk_redis PUBLIC ${PROJECT_SOURCE_DIR}/server)

# Queues and caches in Redis, on top of that: what a node does of calls on data.
rk_redis_embed(lua_lock lock lua/lock.lua)
rk_redis_embed(lua_clock clock lua/clock.lua)
rk_redis_embed(lua_meta store_meta lua/meta.lua)
rk_redis_embed(lua_grace grace lua/grace.lua)
rk_redis_embed(lua_topics store_topics lua/topics.lua)
rk_redis_embed(lua_figures figures lua/figures.lua)
set(rule_parts lua/queue_ready.lua lua/queue_jobs.lua lua/queue_outbox.lua
    lua/queue_tenants.lua lua/queue_moves.lua lua/queue_letters.lua lua/queue_answers.lua)
set(queue_parts lua/queue.lua ${rule_parts})
set(enter_parts ${rule_parts} lua/queue_fanout.lua lua/queue_unique.lua lua/queue_enter.lua)
rk_redis_function(publish lua/queue.lua ${enter_parts} lua/queue_publish.lua)
rk_redis_function(consume ${queue_parts} lua/queue_consume.lua)
rk_redis_function(settle ${queue_parts} lua/queue_settle.lua)
rk_redis_embed(lua_batch queue_batch lua/queue_id_format.lua lua/queue_append.lua ${publish_parts}
    ${consume_parts} ${settle_parts} lua/queue_batch.lua)
rk_redis_embed(lua_deliver queue_deliver lua/queue_id_format.lua lua/queue_append.lua lua/queue.lua
    lua/queue_deliver_fast.lua ${enter_parts} lua/queue_deliver.lua)
rk_redis_embed(lua_relay queue_relay ${queue_parts} lua/queue_relay.lua)
rk_redis_embed(lua_redrive queue_redrive ${queue_parts} lua/queue_unique.lua lua/queue_redrive.lua)
rk_redis_embed(lua_watch watch lua/watch.lua)
rk_redis_embed(lua_admin queue_admin ${queue_parts} lua/queue_reclaim.lua
    lua/queue_settings.lua lua/queue_admin.lua)
rk_redis_embed(lua_read queue_read ${queue_parts} lua/queue_reclaim.lua lua/queue_read.lua)
rk_library(rk_store
    SOURCES
        queues/queues.c queues/queues_consume.c queues/queues_figures.c queues/queues_ids.c queues/queues_jobs.c queues/queues_reply.c
        queues/queues_top.c queues/queues_topics.c queues/queues_usage.c queues/queues_walk.c queues/store.c queues/store_calls.c ${lua_figures} ${lua_lock}
        ${lua_clock} ${lua_meta} ${lua_topics} ${lua_batch}
        ${lua_admin} ${lua_read} ${lua_deliver} ${lua_relay} ${lua_redrive} ${lua_watch}
        queues/queues_publish.c queues/queues_outbox.c queues/queues_outbox_list.c
        queues/queues_watch.c queues/store_grace.c ${lua_grace}
    DEPENDS rk_redis rk_api rk_base)

# cache.* over it: entries in Redis, copies at the node.
foreach(name cache_put cache_add)
    rk_redis_embed(source ${name} lua/caches/cache_headroom.lua lua/caches/${name}.lua)
    list(APPEND cache_scripts ${source})
endforeach()
foreach(name cache_get cache_delete cache_touch cache_show cache_setting)
    rk_redis_embed(source ${name} lua/caches/${name}.lua)
    list(APPEND cache_scripts ${source})
endforeach()
foreach(name cache_figures cache_mark)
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
    lua/queue_settings.lua lua/queue_import.lua)
rk_redis_embed(lua_cache_import cache_import lua/caches/cache_import.lua)
rk_library(rk_redis_migrate
    SOURCES migrate/export.c migrate/export_outboxes.c migrate/export_scan.c migrate/export_topics.c migrate/import.c migrate/import_caches.c migrate/import_outboxes.c migrate/import_topics.c migrate/offline.c ${lua_import} ${lua_queue_import} ${lua_cache_import}
    DEPENDS rk_store rk_redis_caches rk_redis rk_api rk_base)
