/* Real numbers as JSON has them. Common values are printed without libc, which needs 5 to
 * 7 times the instructions for a document of floats. */
#include "api/encoding/out.h"

#include "base/assert.h"

#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#ifdef __APPLE__
#include <xlocale.h>
#endif

__extension__ typedef unsigned __int128 wide;

enum { DIGITS = 17, DIGITS_SHORT = 15 };

/* number = mantissa * 2^-down * 10^-up, exactly. */
struct parts {
    uint64_t mantissa;
    int first; /* place of its first digit: 0 for 1 to 9 */
    unsigned up;
    unsigned down;
    uint64_t power; /* 5^up */
};

static uint64_t bits_of(double value)
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof(bits));
    return bits;
}

/* Between 10^-4 and 10^15 all that is needed fits into 128 bits. Powers of two have an
 * uneven neighbourhood. */
static bool take_apart(struct parts *out, double value)
{
    static const double tens[] = {1e-4, 1e-3, 1e-2, 1e-1, 1e0,  1e1, 1e2,
                                  1e3,  1e4,  1e5,  1e6,  1e7,  1e8, 1e9,
                                  1e10, 1e11, 1e12, 1e13, 1e14, 1e15};
    enum { COUNT = sizeof(tens) / sizeof(tens[0]), BIAS = 1075 };
    if (!(value >= tens[0] && value < tens[COUNT - 1])) return false;
    int at = 0;
    while (value >= tens[at + 1])
        at++;
    uint64_t bits = bits_of(value);
    out->mantissa = (bits & ((UINT64_C(1) << 52) - 1)) | UINT64_C(1) << 52;
    out->first = at - 4;
    out->up = (unsigned)(DIGITS - 1 - out->first);
    out->down = (unsigned)(BIAS - (int)(bits >> 52)) - out->up;
    out->power = 1;
    for (unsigned i = 0; i < out->up; i++)
        out->power *= 5;
    return out->mantissa != UINT64_C(1) << 52;
}

/* The number as an integer of `digits` digits, rounded as printf does; 0: it has more. */
static uint64_t round_to(const struct parts *parts, int digits)
{
    static const uint64_t mosts[] = {1000000000000000, 10000000000000000,
                                     100000000000000000};
    uint64_t most = mosts[digits - DIGITS_SHORT];
    uint64_t unit = mosts[DIGITS - DIGITS_SHORT] / most;
    wide scaled = (wide)parts->mantissa * parts->power;
    uint64_t all = (uint64_t)(scaled >> parts->down), whole = all / unit;
    wide rest = scaled - ((wide)(whole * unit) << parts->down);
    wide half = (wide)unit << (parts->down - 1);
    if (rest > half || (rest == half && (whole & 1) != 0)) whole++;
    return whole < most && whole >= most / 10 ? whole : 0;
}

/* Nearer to the number than to any other double. */
static bool comes_back(const struct parts *parts, uint64_t whole, int digits)
{
    for (int i = digits; i < DIGITS; i++)
        whole *= 10;
    wide scaled = (wide)parts->mantissa * parts->power;
    wide other = (wide)whole << parts->down;
    wide twice = 2 * (other > scaled ? other - scaled : scaled - other);
    return twice < parts->power || (twice == parts->power && (parts->mantissa & 1) == 0);
}

static size_t put(char *text, uint64_t whole, int digits, int first)
{
    char all[DIGITS];
    size_t size = 0;
    for (int i = digits; i-- > 0; whole /= 10)
        all[i] = (char)('0' + whole % 10);
    while (digits > 1 && all[digits - 1] == '0')
        digits--;
    if (first < 0) {
        text[size++] = '0';
        text[size++] = '.';
        for (int i = first + 1; i < 0; i++)
            text[size++] = '0';
    }
    for (int i = 0; i < digits || i <= first; i++) {
        if (i == first + 1 && first >= 0) text[size++] = '.';
        text[size++] = i < digits ? all[i] : '0';
    }
    if (first >= 0 && digits <= first + 1) {
        text[size++] = '.';
        text[size++] = '0';
    }
    return size;
}

/* 0: it is for printf. */
static size_t print_usual(char text[RK_REAL_SIZE], double value)
{
    struct parts parts;
    size_t sign = value < 0;
    if (!take_apart(&parts, sign ? -value : value)) return 0;
    for (int digits = DIGITS_SHORT; digits <= DIGITS; digits++) {
        uint64_t whole = round_to(&parts, digits);
        if (whole == 0) return 0;
        if (digits < DIGITS && !comes_back(&parts, whole, digits)) continue;
        text[0] = '-';
        return sign + put(text + sign, whole, digits, parts.first);
    }
    return 0;
}

/* The program that hosts librukun may have set a locale with another decimal point. This
 * switches the calling thread to the C locale, and returns the locale to restore. */
static locale_t enter_c_locale(void)
{
    locale_t c_locale = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    RK_ASSERT(c_locale != (locale_t)0); /* glibc and musl return a static object */
    return uselocale(c_locale);
}

static void leave_c_locale(locale_t previous)
{
    freelocale(uselocale(previous));
}

size_t rk_real_print(char text[RK_REAL_SIZE], double value)
{
    size_t size = print_usual(text, value);
    if (size > 0) return size;
    locale_t previous = enter_c_locale();
    for (int digits = DIGITS_SHORT; digits <= DIGITS; digits++) {
        size = (size_t)snprintf(text, RK_REAL_SIZE, "%.*g", digits, value);
        if (bits_of(strtod(text, NULL)) == bits_of(value)) break;
    }
    leave_c_locale(previous);
    if (strpbrk(text, ".e") != NULL) return size;
    memcpy(text + size, ".0", 3);
    return size + 2;
}

double rk_real_parse(const char *text)
{
    locale_t previous = enter_c_locale();
    double value = strtod(text, NULL);
    leave_c_locale(previous);
    return value;
}
