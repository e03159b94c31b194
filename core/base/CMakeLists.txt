# The lowest layer: the C library and, hidden inside hash.c, xxhash.
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash>=0.8)

rk_library(rk_base
    SOURCES
        alloc.c assert.c bytes.c crc32c.c hash.c prefault.c random.c reader.c status.c
        stretch.c utf8.c
        containers/arena.c containers/array.c containers/blob.c containers/heap.c containers/map.c
        secrets/secrets.c secrets/stderr.c
        text/encoding.c text/near.c text/percent.c text/shell.c text/token.c text/units.c)
target_link_libraries(rk_base PRIVATE PkgConfig::XXHASH)
if(RK_STRETCH)
    set_source_files_properties(stretch.c PROPERTIES COMPILE_DEFINITIONS RK_STRETCH)
endif()
