# Python and Lua: SWIG makes the private modules from rukun.h, the layers over them are
# copied beside, so that bindings/python and bindings/lua of the build folder are ready to use.
if(NOT RK_BINDINGS OR RK_SANITIZE OR NOT (RK_PYTHON OR RK_LUA))
    return()
endif()

# rk_binding_lacks(OPTION NAME TOOL): leaves the binding out, or fails with RK_BINDINGS=ON.
function(rk_binding_lacks option name tool)
    if(NOT RK_BINDINGS STREQUAL AUTO)
        message(FATAL_ERROR "The ${name} binding needs ${tool}. Install it, or pass -D${option}=OFF.")
    endif()
    message(STATUS "Leaving out the ${name} binding, which needs ${tool}")
    set(${option} OFF PARENT_SCOPE)
endfunction()

find_program(SWIG_PROGRAM NAMES swig4.0 swig)
if(RK_PYTHON)
    # The distribution's headers are for its own interpreter, whichever comes first in PATH.
    if(NOT Python3_EXECUTABLE AND EXISTS /usr/bin/python3)
        set(Python3_EXECUTABLE /usr/bin/python3)
    endif()
    find_package(Python3 QUIET COMPONENTS Interpreter Development.Module)
    if(NOT SWIG_PROGRAM)
        rk_binding_lacks(RK_PYTHON Python SWIG)
    elseif(NOT Python3_FOUND)
        rk_binding_lacks(RK_PYTHON Python "Python 3 with its headers")
    endif()
endif()
if(RK_LUA)
    if(NOT RK_LUA_INCLUDE)
        pkg_search_module(LUA QUIET lua5.4 lua-5.4 lua54 lua>=5.4)
    endif()
    if(NOT SWIG_PROGRAM)
        rk_binding_lacks(RK_LUA Lua SWIG)
    elseif(NOT RK_LUA_INCLUDE AND NOT LUA_FOUND)
        rk_binding_lacks(RK_LUA Lua "Lua 5.4 with its headers")
    endif()
endif()

# rk_find_files(OUT DIRECTORY pattern ...): the matching files at any depth, relative to DIRECTORY.
# A build notices new and deleted files without a manual run of CMake.
function(rk_find_files out directory)
    list(TRANSFORM ARGN PREPEND ${directory}/ OUTPUT_VARIABLE patterns)
    file(GLOB_RECURSE files CONFIGURE_DEPENDS RELATIVE ${directory} ${patterns})
    # Editors keep lock and backup files beside the sources, such as .#cache.py.
    list(FILTER files EXCLUDE REGEX "(^|/)\\.")
    set(${out} ${files} PARENT_SCOPE)
endfunction()

rk_find_files(interfaces ${CMAKE_CURRENT_SOURCE_DIR} *.i *.h)
set(client ${PROJECT_SOURCE_DIR}/clients/c)
rk_find_files(headers ${client} include/*.h private/*.h)
list(TRANSFORM headers PREPEND ${client}/)

# rk_binding(TARGET LANGUAGE OUTPUT-FOLDER swig options ...): _rukun.so in the folder.
function(rk_binding target language folder)
    set(generated ${CMAKE_CURRENT_BINARY_DIR}/rukun_${language}.c)
    add_custom_command(
        OUTPUT ${generated}
        COMMAND ${SWIG_PROGRAM} -${language} ${ARGN} -Werror
                -I${CMAKE_CURRENT_SOURCE_DIR} -I${client}/include -I${client}/private
                -outdir ${CMAKE_CURRENT_BINARY_DIR} -o ${generated}
                ${CMAKE_CURRENT_SOURCE_DIR}/rukun.i
        DEPENDS ${interfaces} ${headers}
        COMMENT "SWIG: rukun for ${language}"
        VERBATIM)
    add_library(${target} MODULE ${generated})
    # What SWIG writes is not ours to keep free of warnings.
    set_source_files_properties(${generated} PROPERTIES COMPILE_OPTIONS "-w")
    set_target_properties(${target} PROPERTIES
        PREFIX "" OUTPUT_NAME _rukun SUFFIX .so LIBRARY_OUTPUT_DIRECTORY ${folder})
    target_compile_definitions(${target} PRIVATE ${rk_platform_definitions})
    target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
    target_link_libraries(${target} PRIVATE rukun_client)
    # librukun is inside, and stays there: no name of it may meet another copy's.
    if(APPLE)
        target_link_options(${target} PRIVATE "LINKER:-undefined,dynamic_lookup")
    else()
        target_link_options(${target} PRIVATE -Wl,--exclude-libs,ALL -Wl,--as-needed)
    endif()
endfunction()

# rk_copied(TARGET FROM TO pattern ...): keeps the matching files in TO equal to those in FROM.
function(rk_copied target from to)
    rk_find_files(files ${CMAKE_CURRENT_SOURCE_DIR}/${from} ${ARGN})

    # The copy of a deleted or renamed module would still load.
    list(TRANSFORM ARGN PREPEND ${to}/ OUTPUT_VARIABLE patterns)
    file(GLOB_RECURSE stale RELATIVE ${to} ${patterns})
    list(REMOVE_ITEM stale ${files})
    foreach(file IN LISTS stale)
        file(REMOVE ${to}/${file})
    endforeach()

    set(copies)
    foreach(file IN LISTS files)
        add_custom_command(
            OUTPUT ${to}/${file}
            COMMAND ${CMAKE_COMMAND} -E copy ${CMAKE_CURRENT_SOURCE_DIR}/${from}/${file}
                    ${to}/${file}
            DEPENDS ${from}/${file}
            VERBATIM)
        list(APPEND copies ${to}/${file})
    endforeach()
    add_custom_target(${target}_layer DEPENDS ${copies})
    add_dependencies(${target} ${target}_layer)
endfunction()

if(RK_LUA)
set(lua_folder ${CMAKE_CURRENT_BINARY_DIR}/lua)
rk_binding(rukun_lua lua ${lua_folder}/rukun)
target_include_directories(rukun_lua PRIVATE ${RK_LUA_INCLUDE} ${LUA_INCLUDE_DIRS})
rk_copied(rukun_lua lua/rukun ${lua_folder}/rukun *.lua)
endif()

if(NOT RK_PYTHON)
    return()
endif()
set(python_folder ${CMAKE_CURRENT_BINARY_DIR}/python)
rk_binding(rukun_python python ${python_folder}/rukun
    -builtin -threads -module rukun -interface _rukun)
target_include_directories(rukun_python PRIVATE python)
target_link_libraries(rukun_python PRIVATE Python3::Module)
rk_copied(rukun_python python/rukun ${python_folder}/rukun *.py *.pyi py.typed)

# A wheel that brings librukun along; libevent, jansson and msgpack-c are the system's.
set(wheel_folder ${CMAKE_CURRENT_BINARY_DIR}/wheel)
add_custom_target(rukun_wheel
    COMMAND ${CMAKE_COMMAND} -E rm -rf ${wheel_folder}
    COMMAND ${CMAKE_COMMAND} -E copy_directory ${CMAKE_CURRENT_SOURCE_DIR}/python
            ${wheel_folder}/source/bindings/python
    COMMAND ${CMAKE_COMMAND} -E copy ${PROJECT_SOURCE_DIR}/setup.py ${PROJECT_SOURCE_DIR}/LICENSE
            ${PROJECT_SOURCE_DIR}/pyproject.toml ${PROJECT_SOURCE_DIR}/README.md ${wheel_folder}/source
    COMMAND ${CMAKE_COMMAND} -E chdir ${wheel_folder}/source
            ${CMAKE_COMMAND} -E env RUKUN_EXTENSION=$<TARGET_FILE:rukun_python>
            RUKUN_PACKAGE_VERSION=${PROJECT_VERSION}
            ${Python3_EXECUTABLE} setup.py --quiet bdist_wheel --dist-dir ${wheel_folder}
    DEPENDS rukun_python
    COMMENT "Python wheel in ${wheel_folder}"
    VERBATIM)
