# Fails the build if a Lua file uses a name that neither it nor its includes define. Redis would
# report that only when the line runs. The build needs no Lua, so this check reads tokens and ignores
# the scopes within one file. tests/api/redis/test_includes.py checks those with luacheck.
set(lua_builtins
    and break do else elseif end false for function if in local nil not or repeat return then true
    until while ARGV KEYS assert bit cmsgpack error ipairs math next pairs pcall redis select
    setmetatable string struct table tonumber tostring type unpack)

# Sets `names` to the words in all matches of the pattern in `code`.
function(lua_names_in pattern)
    string(REGEX MATCHALL "${pattern}" matches "${code}")
    string(REGEX MATCHALL "[A-Za-z0-9_]+" names "${matches}")
    return(PROPAGATE names)
endfunction()

# Checks a file after its includes, and records the names that it makes visible to its includers.
function(lua_check_names file text includes)
    set(visible "")
    foreach(other IN LISTS includes)
        get_property(names GLOBAL PROPERTY lua_visible_${other})
        list(APPEND visible ${names})
    endforeach()
    string(REGEX REPLACE "--[^\n]*|'([^'\\\\]|\\\\.)*'|\"([^\"\\\\]|\\\\.)*\"" "" code "\n${text}")
    lua_names_in("\nlocal (function [a-z0-9_]+|[A-Za-z0-9_]+(,[ \n]+[A-Za-z0-9_]+)*)")
    list(APPEND visible ${names})
    list(REMOVE_DUPLICATES visible)
    set_property(GLOBAL PROPERTY lua_visible_${file} ${visible})

    string(REGEX REPLACE "[.][.]+" " " code "${code}")
    string(REGEX REPLACE "[.:][A-Za-z_][A-Za-z0-9_]*" "" code "${code}") # fields and methods
    lua_names_in("(local function|local|for) [A-Za-z0-9_]+(,[ \n]+[A-Za-z0-9_]+)*")
    set(defined ${names})
    string(REGEX REPLACE "function [A-Za-z0-9_]+\\(" "function(" parameters "${code}")
    string(REGEX MATCHALL "function\\([^)]*" parameters "${parameters}")
    string(REGEX MATCHALL "[A-Za-z0-9_]+" parameters "${parameters}")
    string(REGEX REPLACE "[{,][ \n]*[A-Za-z0-9_]+ = " " " code "${code}") # keys of tables
    lua_names_in("[A-Za-z0-9_]+")
    list(REMOVE_DUPLICATES names)
    list(FILTER names EXCLUDE REGEX "^([0-9]|RK_)") # embed.cmake checks RK_ names
    list(REMOVE_ITEM names ${lua_builtins} ${visible} ${defined} ${parameters})
    if(names)
        message(FATAL_ERROR "${file} uses names that none of its includes define: ${names}")
    endif()
endfunction()

# Files that call each other declare a module's function early, as in `local letters`. The whole
# script then has to include the file that defines it.
function(lua_check_modules code)
    lua_names_in("\nlocal [a-z_]+(, [a-z_]+)* *\n")
    foreach(name IN LISTS names)
        if(code MATCHES "[^a-z_.:]${name}\\(\\)[.]" AND NOT code MATCHES "\nfunction ${name}\\(")
            message(FATAL_ERROR "${SOURCE} includes no file that defines the module ${name}")
        endif()
    endforeach()
endfunction()
