/* Command heads, which have exactly one encoding in the log. */
#include "fuzz.h"

/* Slot maps and command heads: small formats of the log with one encoding each. */
#include "state/command.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    /* Seeds of text formats begin with a selector byte. */
    struct rk_slice bytes = rk_slice_of(data + 1, size - 1);
    struct rk_command command;
    struct rk_buf out;
    rk_buf_init(&out);
    if (rk_command_decode(&command, bytes) == RK_OK) {
        rk_command_encode(&out, &command);
        RK_ASSERT(rk_slice_is_equal(rk_buf_slice(&out), bytes));
    }
    rk_buf_fini(&out);
    return 0;
}
