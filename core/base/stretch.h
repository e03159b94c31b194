/* stretch.h - lets tests on a busy machine extend the time that a server has to respond. */
#ifndef RK_BASE_STRETCH_H
#define RK_BASE_STRETCH_H

#include <stdint.h>

/* Returns `ms`. A build with the CMake option RK_STRETCH multiplies it by the value that
 * RUKUN_TEST_STRETCH had when the program or library was loaded. */
uint64_t rk_stretched_ms(uint64_t ms);
#endif
