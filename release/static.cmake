# For CMAKE_PROJECT_INCLUDE: links every dependency except the C library statically.
set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
# pkg-config does not list the archives in dependency order, and omits libm for jemalloc.
string(REPLACE "<LINK_LIBRARIES>" "-Wl,--start-group <LINK_LIBRARIES> -Wl,--end-group -lm"
    CMAKE_C_LINK_EXECUTABLE "${CMAKE_C_LINK_EXECUTABLE}")
# jemalloc unwinds the stack with libgcc.
add_link_options(-static-libgcc ${CMAKE_CURRENT_LIST_DIR}/glibc_compat.c)
