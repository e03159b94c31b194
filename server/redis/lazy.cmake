# Makes a script create each function on its first use. Redis runs a script from its first line on
# every call, and creating a hundred closures costs more than most requests do.
#
#   local limit = 5                      local lazy, limit = {nil}
#   local function allows(n)             setmetatable(lazy, {__index = function(owner, key)
#       return n < limit           ->        <create the function of that key, and store it>
#   end                                  end})
#   return allows(1)                     limit = 5
#                                        return lazy[1](1)
#
# The same happens within each module, which is a `function name()` that ends by returning a table.
# A function stays as it is if its name also occurs other than in a call. See
# docs/internals/decisions/34-lazy-lua-functions.md.
set(lua_word "A-Za-z0-9_")
set(lua_string "'([^'\\\\\n]|\\\\.)*'|\"([^\"\\\\\n]|\\\\.)*\"")

# Removes the function that starts at the line `head` from `code`, and sets `cut` to its parameters
# and body. `before` and `after` are the rest.
function(lua_cut_function head indent)
    string(FIND "${code}" "${head}" at)
    string(SUBSTRING "${code}" 0 ${at} before)
    string(LENGTH "${head}" size)
    math(EXPR at "${at} + ${size} - 1")
    string(SUBSTRING "${code}" ${at} -1 rest)
    string(FIND "${rest}" "\n" size)
    string(SUBSTRING "${rest}" 0 ${size} cut)
    if(NOT cut MATCHES " end *$")
        string(FIND "${rest}" "\n${indent}end\n" size)
        string(LENGTH "\n${indent}end" end_size)
        math(EXPR size "${size} + ${end_size}")
        string(SUBSTRING "${rest}" 0 ${size} cut)
    endif()
    string(SUBSTRING "${rest}" ${size} -1 after)
    set(code "${before}${after}")
    return(PROPAGATE code cut before after)
endfunction()

# Sets `found` to the names in the matches of a pattern, without keywords.
function(lua_declared pattern)
    lua_names_in("${pattern}")
    list(REMOVE_ITEM names local function)
    set(found "${names}" PARENT_SCOPE)
endfunction()

# Appends to `cases` a binary search for `key` among the functions body_<first> to body_<last>.
function(lua_search first last)
    if(first EQUAL last)
        string(APPEND cases "made = function${body_${first}}\n")
    else()
        math(EXPR middle "(${first} + ${last}) / 2")
        math(EXPR next "${middle} + 1")
        string(APPEND cases "if key < ${next} then\n")
        lua_search(${first} ${middle})
        string(APPEND cases "else\n")
        lua_search(${next} ${last})
        string(APPEND cases "end\n")
    endif()
    return(PROPAGATE cases)
endfunction()

# Rewrites the scope in `code`, whose statements have that indentation. `table` is a new name for
# its functions, and those of the table `module` become lazy too.
function(lua_lazy_scope indent table module)
    lua_declared("\n${indent}local function [${lua_word}]+")
    set(functions ${found})
    lua_declared("\n${indent}local [${lua_word}]+(,[ \n]+[${lua_word}]+)*")
    set(variables ${found})
    set(head "")
    if("ARGV" IN_LIST variables) # lib/long_arguments.lua replaces it
        list(REMOVE_ITEM variables ARGV)
        set(head "\nlocal ARGV = ARGV")
    endif()
    foreach(name IN LISTS functions variables)
        if(name IN_LIST lua_scope_names AND NOT name STREQUAL module)
            message(FATAL_ERROR "${SOURCE} declares ${name} twice, or hides it in a module")
        endif()
        list(APPEND lua_scope_names ${name})
    endforeach()
    if(indent STREQUAL "")
        lua_lazy_modules()
    endif()

    string(REGEX MATCHALL "${lua_string}" strings "${code}")
    string(REGEX REPLACE "${lua_string}|[.][.]" " " plain "${code}")
    string(REPLACE "\n${indent}local function " "\n" plain "${plain}")
    string(REGEX REPLACE "function ([${lua_word}]+)\\(" "\\1 " plain "${plain}")
    string(REGEX REPLACE "[.:][${lua_word}]+|[${lua_word}]+\\(" " " plain "${plain}")
    string(REGEX REPLACE "[^${lua_word}]+" " " plain " ${plain} ")
    set(lazy "")
    set(count 0)
    foreach(name IN LISTS functions)
        string(FIND "${plain}" " ${name} " mention)
        string(FIND "${strings}" "${name}(" quote)
        if(mention EQUAL -1 AND quote EQUAL -1)
            lua_cut_function("\n${indent}local function ${name}(" "${indent}")
            list(APPEND lazy ${name})
            list(LENGTH lazy count)
            set(body_${count} "${cut}")
        else()
            list(APPEND variables ${name})
        endif()
    endforeach()
    set(cases "if owner == ${table} then\n")
    if(count GREATER 0)
        lua_search(1 ${count})
    endif()
    if(module)
        lua_declared("\n${indent}function ${module}[.][${lua_word}]+")
        list(REMOVE_ITEM found ${module})
        foreach(name IN LISTS found)
            lua_cut_function("\n${indent}function ${module}.${name}(" "${indent}")
            string(APPEND cases "elseif key == '${name}' then made = function${cut}\n")
        endforeach()
        string(REPLACE "\n${indent}return ${module}\n"
            "\n${indent}return setmetatable(${module}, ${table}_meta)\n" code "${code}")
    endif()

    # All variables are declared first, so that the functions can be created in one place.
    set(names "[${lua_word}]+(,[ \n]+[${lua_word}]+)*")
    foreach(pass 1 2)
        string(REGEX REPLACE "\n${indent}local ${names} *\n" "\n" code "${code}")
    endforeach()
    string(REPLACE "\n${indent}local " "\n${indent}" code "${code}")
    list(PREPEND variables ${table})
    list(JOIN variables ", " variables)
    string(REPEAT "nil," ${count} slots) # the table never grows
    string(APPEND head "
local ${variables} = {${slots}}
local ${table}_meta = {__index = function(owner, key)
local made
${cases}else return nil end
owner[key] = made
return made
end}
setmetatable(${table}, ${table}_meta)")
    string(REPLACE "\n" "\n${indent} " head "${head}")
    string(PREPEND code "${head}")
    string(JOIN "|" any ${lazy} ${table}) # it is never empty, and the table is never called
    foreach(pass 1 2) # a match takes the parenthesis that precedes the next one
        string(REGEX REPLACE "([^${lua_word}.:]|[.][.])(${any})\\(" "\\1<\\2>(" code "${code}")
    endforeach()
    set(count 0)
    foreach(name IN LISTS lazy)
        math(EXPR count "${count} + 1")
        string(REPLACE "<${name}>(" "${table}[${count}](" code "${code}")
    endforeach()
    return(PROPAGATE code)
endfunction()

function(lua_lazy_modules)
    lua_declared("\nfunction [${lua_word}]+\\(\\)\n")
    foreach(builder IN LISTS found)
        lua_cut_function("\nfunction ${builder}(" "")
        string(REGEX REPLACE "^\\(\\)(.*\n)end$" "\\1" code "${cut}")
        if(NOT code MATCHES "\n    return ([${lua_word}]+)\n$")
            message(FATAL_ERROR "the module ${builder} does not end by returning its table")
        endif()
        lua_lazy_scope("    " _p ${CMAKE_MATCH_1})
        set(code "${before}\nfunction ${builder}()${code}end${after}")
    endforeach()
    return(PROPAGATE code)
endfunction()

# Rewrites the script in `variable`, which has no comments. `outer` is the code that surrounds it.
function(lua_lazy variable table outer)
    set(code "\n${outer}")
    lua_declared("\nlocal (function )?[${lua_word}]+(,[ \n]+[${lua_word}]+)*")
    set(lua_scope_names ${found} ${lua_builtins})
    set(code "\n${${variable}}\n")
    # Lua allows a function 60 upvalues, so constants do not take any.
    while(code MATCHES "\nlocal ([A-Z_]+) = ([-0-9 .*^]+)\n")
        set(name ${CMAKE_MATCH_1})
        set(value "${CMAKE_MATCH_2}")
        string(REPLACE "${CMAKE_MATCH_0}" "\n" code "${code}")
        string(REGEX REPLACE "([^${lua_word}.])${name}([^${lua_word}])" "\\1(${value})\\2" code
            "${code}")
    endwhile()
    lua_lazy_scope("" ${table} "")
    set(${variable} "${code}" PARENT_SCOPE)
endfunction()
