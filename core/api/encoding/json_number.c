/* Numbers of a JSON text. */
#include "api/encoding/json.h"

#include <stdio.h>
#include <stdlib.h>

static bool is_digit(uint8_t byte)
{
    return byte >= '0' && byte <= '9';
}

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

/* Up to 2^53 and 10^22 both are exact doubles, so that one operation rounds once (Clinger,
 * "How to read floating point numbers accurately"). False: it is none of those. */
static bool is_simple(struct rk_slice number, double *out)
{
    static const double powers[] = {1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                    1e8,  1e9,  1e10, 1e11, 1e12, 1e13, 1e14, 1e15,
                                    1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22};
    bool is_negative = number.data[0] == '-';
    uint64_t value = 0;
    size_t places = 0;
    bool has_point = false;
    if (number.size > 20) return false; /* 18 digits at most */
    for (size_t i = is_negative; i < number.size; i++) {
        if (number.data[i] == '.') {
            has_point = true;
            continue;
        }
        if (!is_digit(number.data[i])) return false;
        value = value * 10 + (uint64_t)(number.data[i] - '0');
        places += has_point;
    }
    if (value > UINT64_C(1) << 53) return false;
    *out = (double)value / powers[places];
    if (is_negative) *out = -*out;
    return true;
}

/* The program around a client may have set a locale with another decimal point. */
static double read_here(char *text, size_t size)
{
    char own[8], *end;
    double value = strtod(text, &end);
    if (end == text + size) return value;
    (void)snprintf(own, sizeof(own), "%.1f", 0.5);
    char *point = memchr(text, '.', size);
    if (point != NULL) *point = own[1];
    return strtod(text, NULL);
}

double rk_json_real(const struct rk_json *json, struct rk_slice number)
{
    char own[RK_JSON_DIGITS + 1];
    double value;
    if (is_simple(number, &value)) return value;
    char *text = number.size > RK_JSON_DIGITS ? json->digits : own;
    memcpy(text, number.data, number.size);
    text[number.size] = '\0';
    return read_here(text, number.size);
}
