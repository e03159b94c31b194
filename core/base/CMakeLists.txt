# The lowest layer: the C library and, hidden inside hash.c, xxhash.
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash>=0.8)

rk_library(rk_base
    SOURCES
        alloc.c arena.c array.c assert.c blob.c bytes.c crc32c.c encoding.c hash.c heap.c map.c near.c prefault.c
        random.c secrets/secrets.c secrets/stderr.c shell/shell.c status.c token.c units.c)
target_link_libraries(rk_base PRIVATE PkgConfig::XXHASH)
