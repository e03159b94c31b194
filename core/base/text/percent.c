#include "base/text/percent.h"

enum rk_status rk_percent_decode(struct rk_slice *out, struct rk_slice text,
                                 enum rk_plus plus, struct rk_arena *arena)
{
    enum rk_status status = RK_OK;
    size_t size = 0;
    uint8_t *plain = rk_arena_alloc(arena, text.size + 1);
    if (plain == NULL) return RK_ENOMEM;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i], escaped;
        if (byte == '%' &&
            rk_hex_decode(&escaped, 1, rk_slice_from(text, i + 1), RK_HEX_ANY)) {
            byte = escaped;
            i += 2;
        } else if (byte == '%') {
            status = RK_EINVAL;
        } else if (byte == '+' && plus == RK_PLUS_IS_SPACE) {
            byte = ' ';
        }
        plain[size++] = byte;
    }
    plain[size] = '\0';
    *out = rk_slice_of(plain, size);
    return status;
}
