# What the page does with texts, in Node.js alone; tests/cluster/test_page.py has the rest.
find_program(NODE node)
if(NODE)
    add_test(NAME page COMMAND ${NODE} ${CMAKE_CURRENT_SOURCE_DIR}/test.js)
    add_test(NAME page_scan COMMAND ${NODE} ${CMAKE_CURRENT_SOURCE_DIR}/scan.js)
    set_tests_properties(page page_scan PROPERTIES TIMEOUT 60)
else()
    message(STATUS "Node.js not found: skipping the web UI script tests")
endif()
