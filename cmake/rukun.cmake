# How every part of Rukun is compiled, and the two functions that declare parts.

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

add_library(rk_flags INTERFACE)
target_compile_options(rk_flags INTERFACE
    $<$<COMPILE_LANGUAGE:C>:-Wstrict-prototypes;-Wmissing-prototypes;-Wold-style-definition>
    $<$<BOOL:${RK_WERROR}>:-Werror>
    -Wall -Wextra -Wshadow -Wpointer-arith -Wcast-qual -Wwrite-strings
    -Wformat=2 -Wundef -Wvla -fno-strict-aliasing -fno-common)
if(RK_PORTABLE)
    set(rk_platform_definitions RK_PORTABLE _POSIX_C_SOURCE=200809L)
else()
    set(rk_platform_definitions _GNU_SOURCE)
endif()
target_compile_definitions(rk_flags INTERFACE ${rk_platform_definitions})
if(RK_SANITIZE)
    target_compile_options(rk_flags INTERFACE
        -fsanitize=${RK_SANITIZE} -fno-sanitize-recover=all -fno-omit-frame-pointer -g1)
    target_link_options(rk_flags INTERFACE -fsanitize=${RK_SANITIZE})
endif()
if(RK_SANITIZE OR RK_FUZZ)
    target_compile_definitions(rk_flags INTERFACE RK_INSTRUMENTED)
endif()
if(RK_MUTANT)
    target_compile_definitions(rk_flags INTERFACE RK_MUTANT_${RK_MUTANT}=1)
endif()
if(RK_MUTANTS)
    target_compile_definitions(rk_flags INTERFACE RK_MUTANTS=1)
endif()

# rk_compile_quickly_with_sanitizers(): for a directory whose code the tests do not run in long
# loops. Optimizing instrumented code triples its compile time. GCC's warnings need some of it.
macro(rk_compile_quickly_with_sanitizers)
    if(RK_FUZZ OR RK_SANITIZE)
        add_compile_options($<IF:$<C_COMPILER_ID:GNU>,-Og,-O0>)
    endif()
endmacro()

# rk_library(NAME SOURCES a.c b.c DEPENDS rk_base PkgConfig::X)
# A static library whose headers are included as "<area>/<file>.h" from core/ or server/.
# DEPENDS is the whole list of what it may include: the layers of docs/internals/architecture.md.
function(rk_library name)
    cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
    add_library(${name} STATIC ${arg_SOURCES})
    target_link_libraries(${name} PRIVATE rk_flags PUBLIC ${arg_DEPENDS})
    target_include_directories(${name} PUBLIC ${PROJECT_SOURCE_DIR}/core)
endfunction()

# rk_link_quickly(NAME): links a test program with lld if it is installed. The default linker
# needs a quarter of the build time for the several hundred test programs.
function(rk_link_quickly name)
    include(CheckLinkerFlag)
    check_linker_flag(C -fuse-ld=lld RK_HAS_LLD)
    if(RK_HAS_LLD)
        target_link_options(${name} PRIVATE -fuse-ld=lld)
    endif()
endfunction()

# rk_test_code(NAME): a program or library of tests that runs for moments. Optimizing it takes the
# compiler longer than it saves, and a fuzzer has nothing to find in it. GCC cannot tell what is
# not initialized without optimizing; clang can.
function(rk_test_code name)
    target_compile_options(${name} PRIVATE -O0 -g1 $<$<C_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
    set_target_properties(${name} PROPERTIES RK_IS_TEST_CODE TRUE)
endfunction()

# rk_test_library(NAME SOURCES a.c DEPENDS rk_base): what several tests share, compiled once.
function(rk_test_library name)
    cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
    pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
    add_library(${name} STATIC ${arg_SOURCES})
    rk_test_code(${name})
    target_link_libraries(${name} PRIVATE rk_flags PUBLIC ${arg_DEPENDS} PkgConfig::CMOCKA)
endfunction()

# rk_skipped_test(NAME REASON): for tests that lack a program, so that the summary lists them.
function(rk_skipped_test name reason)
    add_test(NAME ${name} COMMAND sh -c "echo \"$0\"; exit 77" "${reason}")
    set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
endfunction()

# rk_test(NAME SOURCES a.c DEPENDS rk_base [LABELS unit] [TIMEOUT seconds])
# A cmocka program run by ctest under its target's name. Labels that `./dev test` knows:
# threads (once more under ThreadSanitizer), twin (in the step model), long (in the step seeds).
add_custom_target(threaded)
function(rk_test name)
    cmake_parse_arguments(arg "" "TIMEOUT" "SOURCES;DEPENDS;LABELS;ARGS" ${ARGN})
    if(NOT RK_TESTS)
        return()
    endif()
    pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
    add_executable(${name} ${arg_SOURCES})
    rk_test_code(${name})
    rk_link_quickly(${name})
    target_link_libraries(${name} PRIVATE rk_flags ${arg_DEPENDS} PkgConfig::CMOCKA)
    if(RK_MUTANTS)
        target_sources(${name} PRIVATE ${PROJECT_SOURCE_DIR}/tests/unit/mutant.c)
    endif()
    add_test(NAME ${name} COMMAND ${name} ${arg_ARGS})
    if(NOT arg_LABELS)
        set(arg_LABELS unit)
    endif()
    if(NOT arg_TIMEOUT)
        set(arg_TIMEOUT 180) # so that what hangs ends
    endif()
    if(RK_FUZZ OR RK_SANITIZE OR CMAKE_CROSSCOMPILING)
        math(EXPR arg_TIMEOUT "5 * ${arg_TIMEOUT}")
    endif()
    set_tests_properties(${name} PROPERTIES LABELS "${arg_LABELS}" TIMEOUT ${arg_TIMEOUT})
    if(threads IN_LIST arg_LABELS)
        add_dependencies(threaded ${name})
    endif()
endfunction()

# rk_heavy_tests(NAME ...): unit tests that take minutes under sanitizers or emulation. The gate
# runs them only in the plain build.
function(rk_heavy_tests)
    set_property(TEST ${ARGN} APPEND PROPERTY LABELS heavy)
endfunction()

# rk_long_seeds(NAME PROGRAM FIRST SECONDS [argument ...]): a nightly test that runs seeds from FIRST
# on, until it has used SECONDS of CPU time, multiplied by RUKUN_TEST_SCALE.
function(rk_long_seeds name program first seconds)
    add_test(NAME ${name} COMMAND sh -c
        "exec \"$@\" --seeds ${first}-1000000000 --seconds $((${seconds} * \${RUKUN_TEST_SCALE:-1}))"
        sh $<TARGET_FILE:${program}> ${ARGN})
    set_tests_properties(${name} PROPERTIES LABELS long TIMEOUT 0)
endfunction()
