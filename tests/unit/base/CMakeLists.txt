foreach(module alloc arena array assert blob bytes crc32c encoding hash heap list map near percent prefault random secrets shell slot status token units utf8)
    rk_test(test_base_${module} SOURCES test_${module}.c DEPENDS rk_base)
endforeach()
