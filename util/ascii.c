#include "util/ascii.h"

bool ascii_parse_digits(struct bytes text, uint64_t *out)
{
    uint64_t number = 0;

    if (text.size == 0) {
        return false;
    }
    for (size_t i = 0; i < text.size; i++) {
        unsigned digit = (unsigned)text.data[i] - '0';
        if (digit > 9 || __builtin_mul_overflow(number, 10U, &number) ||
            __builtin_add_overflow(number, digit, &number)) {
            return false;
        }
    }
    *out = number;
    return true;
}

int ascii_parse_hex(const void *text, size_t n)
{
    int number = 0;

    for (size_t i = 0; i < n; i++) {
        int c = ascii_lower(((const uint8_t *)text)[i]);
        if ((c < '0' || c > '9') && (c < 'a' || c > 'f')) {
            return -1;
        }
        number = number * 16 + (c <= '9' ? c - '0' : c - 'a' + 10);
    }
    return number;
}
