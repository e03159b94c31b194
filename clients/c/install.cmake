# librukun for other projects: header, shared and static library, rukun.pc, a CMake package.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

# Installed, the static one is a single archive with the layers inside.
add_library(rukun_archive STATIC
    $<TARGET_OBJECTS:rukun_client_objects> $<TARGET_OBJECTS:rk_api> $<TARGET_OBJECTS:rk_pem>
    $<TARGET_OBJECTS:rk_base>)
if(LLHTTP_FOUND)
    list(JOIN LLHTTP_LDFLAGS " " pc_llhttp)
    target_link_libraries(rukun_archive INTERFACE rk_llhttp)
else()
    target_sources(rukun_archive PRIVATE $<TARGET_OBJECTS:rk_llhttp>)
endif()
set_target_properties(rukun_archive PROPERTIES OUTPUT_NAME rukun LINKER_LANGUAGE C)
target_include_directories(rukun_archive INTERFACE include)
target_link_libraries(rukun_archive INTERFACE
    PkgConfig::LIBEVENT PkgConfig::JANSSON PkgConfig::OPENSSL rk_msgpack m Threads::Threads)
rk_machine_code_only(rukun_archive)

# A program's own llhttp, or any other equal name, would replace the library's. The archive therefore
# becomes one object, in which only the rukun_ names are global. A section group must not stay one,
# because the linker could discard it for the program's copy. Apple's linker lacks these options.
if(NOT APPLE)
    set(archive $<TARGET_FILE:rukun_archive>)
    add_custom_command(TARGET rukun_archive POST_BUILD
        COMMAND ${CMAKE_LINKER} -r --whole-archive ${archive} -o rukun.o
        COMMAND ${CMAKE_OBJCOPY} -R .group --wildcard --keep-global-symbol=rukun_* rukun.o
        COMMAND ${CMAKE_COMMAND} -E rm ${archive}
        COMMAND ${CMAKE_AR} rcsD ${archive} rukun.o
        COMMAND ${CMAKE_COMMAND} -E rm rukun.o
        VERBATIM)
endif()

target_include_directories(rukun_shared INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
install(TARGETS rukun_shared EXPORT rukunTargets
    LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} NAMELINK_COMPONENT Development COMPONENT Library)
install(TARGETS rukun_archive
    ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT Development)
install(DIRECTORY include/ DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT Development)

set(package_folder ${CMAKE_INSTALL_LIBDIR}/cmake/rukun)
set_target_properties(rukun_shared PROPERTIES EXPORT_NAME rukun)
install(EXPORT rukunTargets NAMESPACE rukun:: DESTINATION ${package_folder} COMPONENT Development)
set(static_libraries ${MSGPACK_LIBRARIES} ${LLHTTP_LDFLAGS})
configure_package_config_file(rukunConfig.cmake.in rukunConfig.cmake
    INSTALL_DESTINATION ${package_folder} PATH_VARS CMAKE_INSTALL_LIBDIR CMAKE_INSTALL_INCLUDEDIR)
write_basic_package_version_file(rukunConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/rukunConfig.cmake
        ${CMAKE_CURRENT_BINARY_DIR}/rukunConfigVersion.cmake
    DESTINATION ${package_folder} COMPONENT Development)

# The prefix is found from the file's own place: an installed tree can be moved.
cmake_path(RELATIVE_PATH CMAKE_INSTALL_PREFIX
    BASE_DIRECTORY ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig OUTPUT_VARIABLE pc_up)
configure_file(rukun.pc.in rukun.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/rukun.pc
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT Development)
