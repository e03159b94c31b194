# Assembles a Redis script from a Lua file and the files that it declares. Redis has no `require`,
# so the files are joined, and a top-level local of one file is visible in all later ones.
#
#   --- @include "FILE"        FILE comes before this file. A script has each file only once.
#   --- @choice NAME "FILE"    script('NAME', KEYS, ARGV, redis) runs FILE and its includes. Redis
#                              creates their functions only then. FILE can have choices too,
#                              which share its includes and are lazy if it is.
#   --- @lazy                  A script with this file creates each function on its first use.
#
# Paths are relative to lua/.
include(${CMAKE_CURRENT_LIST_DIR}/lazy.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/names.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/unused.cmake)
set(lua_dir ${CMAKE_CURRENT_LIST_DIR}/lua)

# Sets source_text to the file without its declarations, and source_includes and source_choices.
# It may set is_lazy.
function(lua_read file)
    cmake_path(ABSOLUTE_PATH file BASE_DIRECTORY ${lua_dir})
    if(NOT EXISTS ${file})
        message(FATAL_ERROR "the included file ${file} does not exist")
    endif()
    set_property(GLOBAL APPEND PROPERTY lua_sources ${file})
    file(READ ${file} text)
    string(REGEX MATCHALL "--- @include \"[^\"]+\"\n" includes "${text}")
    list(TRANSFORM includes REPLACE ".*\"(.*)\"\n" "\\1")
    string(REGEX MATCHALL "--- @choice [a-z_]+ \"[^\n]+\"\n" choices "${text}")
    list(TRANSFORM choices REPLACE "--- @choice |[\"\n]" "")
    string(REGEX REPLACE "--- @(include|choice [a-z_]+) \"[^\n]+\"\n" "" text "${text}")
    if(text MATCHES "--- @lazy\n")
        string(REPLACE "--- @lazy\n" "" text "${text}")
        set(is_lazy TRUE PARENT_SCOPE)
    endif()
    if(text MATCHES "--- @[^\n]*")
        message(FATAL_ERROR "${file} has the invalid declaration ${CMAKE_MATCH_0}")
    endif()
    set(source_text "${text}" PARENT_SCOPE)
    set(source_includes "${includes}" PARENT_SCOPE)
    set(source_choices "${choices}" PARENT_SCOPE)
endfunction()

# Appends the file to `script` after its includes, unless it is in the list `included`.
function(lua_include file)
    if(file IN_LIST includers)
        message(FATAL_ERROR "${file} includes itself: ${includers}")
    elseif(file IN_LIST included)
        return()
    endif()
    list(APPEND includers ${file})
    lua_read(${file})
    foreach(other IN LISTS source_includes)
        lua_include(${other})
    endforeach()
    get_property(checked GLOBAL PROPERTY lua_checked)
    set(checked_text "${source_text}")
    if(source_choices)
        lua_choices(${source_choices})
        string(PREPEND checked_text "local script\n")
    endif()
    if(NOT file IN_LIST checked)
        lua_check_names(${file} "${checked_text}" "${source_includes}")
        set_property(GLOBAL APPEND PROPERTY lua_checked ${file})
    endif()
    string(APPEND script "${source_text}")
    list(APPEND included ${file})
    return(PROPAGATE script included is_lazy)
endfunction()

# Each choice is nested once more, because Lua captures an upvalue faster than a local.
function(lua_choices)
    set(shared ${included})
    set(outer "${script}")
    set(has_lazy ${is_lazy})
    set(is_outer_lazy ${is_lazy})
    string(APPEND depth c)
    string(APPEND script "local script = function(choice, KEYS, ARGV, redis)\n")
    foreach(choice IN LISTS ARGN)
        string(REGEX MATCH "^[a-z_]+" name ${choice})
        string(REGEX MATCH "[^ ]+$" file ${choice})
        set(included ${shared})
        set(before "${script}")
        set(script "")
        set(is_lazy ${is_outer_lazy})
        lua_include(${file})
        lua_remove_unused(script)
        lua_check_modules("${script}")
        if(is_lazy)
            lua_lazy(script _${depth} "${outer}")
            set(has_lazy TRUE) # so that the choice needs one upvalue for all outer functions
        endif()
        string(REPLACE "\n" "\n        " script "\n${script}") # no longer the top level
        set(script "${before}if choice == '${name}' then return (function()${script}\nend)() end\n")
    endforeach()
    string(APPEND script "end\n")
    set(is_lazy ${has_lazy})
    return(PROPAGATE script is_lazy)
endfunction()
