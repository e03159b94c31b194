/* crc32c.h - CRC-32C (RFC 3720 appendix B.4), in hardware where the CPU has it. */
#ifndef RK_BASE_CRC32C_H
#define RK_BASE_CRC32C_H

#include <stddef.h>
#include <stdint.h>

/* Continues crc (0 to begin) over data; crc32c("123456789") is 0xe3069283. */
uint32_t rk_crc32c(uint32_t crc, const void *data, size_t size);
/* The same without special instructions: for tests to compare. */
uint32_t rk_crc32c_portable(uint32_t crc, const void *data, size_t size);
#endif
