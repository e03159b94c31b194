# For CMAKE_PROJECT_INCLUDE: links libevent statically, because its shared library needs glibc 2.36.
find_library(pkgcfg_lib_LIBEVENT_event libevent.a REQUIRED)
find_library(pkgcfg_lib_REDIS_EVENT_event_openssl libevent_openssl.a REQUIRED)
foreach(name DNS_EVENT_event_core EVENT_event_core EVENT_event_extra REDIS_EVENT_event
        REDIS_EVENT_event_core REDIS_EVENT_event_extra)
    set(pkgcfg_lib_${name} ${pkgcfg_lib_LIBEVENT_event} CACHE FILEPATH "")
endforeach()
string(REPLACE "<LINK_LIBRARIES>" "-Wl,--start-group <LINK_LIBRARIES> -Wl,--end-group"
    CMAKE_C_LINK_EXECUTABLE "${CMAKE_C_LINK_EXECUTABLE}")
add_link_options(${CMAKE_CURRENT_LIST_DIR}/glibc_compat.c)
set(is_module "$<NOT:$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>>")
foreach(option -DRK_WRAP_STDERR LINKER:--wrap=stderr LINKER:--exclude-libs=libevent.a)
    add_link_options($<${is_module}:${option}>)
endforeach()
