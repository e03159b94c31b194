# rukund is optimized once more as a whole when it is linked: a call passes through some hundred small
# functions of other files. Objects have machine code as well, which tests and libraries link as it is.
set(is_plain_gcc FALSE)
if(RK_SERVER AND CMAKE_C_COMPILER_ID STREQUAL GNU AND CMAKE_BUILD_TYPE MATCHES "^(Rel|None)"
   AND NOT RK_SANITIZE AND NOT RK_MUTANTS)
    set(is_plain_gcc TRUE)
endif()
option(RK_LTO "Use link-time optimization for rukund (needs gcc)" ${is_plain_gcc})

if(RK_LTO)
    target_compile_options(rk_flags INTERFACE
        "$<$<BOOL:$<TARGET_PROPERTY:RK_IS_OF_NODE>>:-flto;-ffat-lto-objects;-fno-plt>")
    target_link_options(rk_flags INTERFACE
        $<IF:$<BOOL:$<TARGET_PROPERTY:RK_IS_OF_NODE>>,-flto=auto,-fno-lto>)
endif()

# Profile-guided optimization, which `./dev release` uses. Code that the training run did not reach,
# or that differs because of other flags, is optimized as usual.
set(RK_PROFILE "$ENV{RUKUN_PROFILE}" CACHE PATH "Directory with a GCC profile of rukund")
option(RK_PROFILE_GENERATE "Build a rukund that writes RK_PROFILE when it exits" OFF)
if(RK_PROFILE AND is_plain_gcc)
    # A profile identifies functions by source path, which ccache may rewrite.
    set(CMAKE_C_COMPILER_LAUNCHER "")
    if(RK_PROFILE_GENERATE)
        set(flags -fprofile-generate=${RK_PROFILE})
        target_link_options(rk_flags INTERFACE ${flags})
    else()
        set(flags -fprofile-use=${RK_PROFILE} -fprofile-partial-training -fprofile-correction
            -Wno-missing-profile -Wno-coverage-mismatch)
    endif()
    list(APPEND flags -fprofile-prefix-path=${CMAKE_BINARY_DIR})
    target_compile_options(rk_flags INTERFACE "$<$<BOOL:$<TARGET_PROPERTY:RK_IS_OF_NODE>>:${flags}>")
endif()

# GCC clears requests and replies with `rep stos`, which takes longer to start than memset to finish.
if(CMAKE_C_COMPILER_ID STREQUAL GNU AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
    target_compile_options(rk_flags INTERFACE -mstringop-strategy=libcall)
endif()

# rk_machine_code_only(ARCHIVE): another compiler's linker would refuse what this one left for its own.
function(rk_machine_code_only name)
    if(RK_LTO)
        add_custom_command(TARGET ${name} POST_BUILD
            COMMAND ${CMAKE_OBJCOPY} -R .gnu.lto_* -R .gnu.debuglto_* $<TARGET_FILE:${name}> VERBATIM)
    endif()
endfunction()
