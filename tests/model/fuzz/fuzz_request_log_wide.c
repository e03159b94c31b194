/* The same target with the table in tests/unit/api/wide, which has fields for version 2. */
#include "fuzz_request_log.c" /* NOLINT(bugprone-suspicious-include) */
