/* Numbers of a JSON text. */
#include "api/encoding/json.h"
#include "api/encoding/out.h"

bool rk_json_integer(struct rk_slice digits, bool is_negative, uint64_t *out)
{
    uint64_t most = is_negative ? (uint64_t)INT64_MAX + 1 : UINT64_MAX, value = 0;
    for (size_t i = 0; i < digits.size; i++) {
        uint64_t digit = (uint64_t)(digits.data[i] - '0');
        if (value > (most - digit) / 10) return false;
        value = value * 10 + digit;
    }
    *out = is_negative ? 0 - value : value;
    return true;
}

double rk_json_real(const struct rk_json *json, struct rk_slice number)
{
    char own[RK_JSON_DIGITS + 1];
    char *text = number.size > RK_JSON_DIGITS ? json->digits : own;
    memcpy(text, number.data, number.size);
    text[number.size] = '\0';
    return rk_real_parse(text);
}
