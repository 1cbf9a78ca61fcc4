#include "util/array.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "util/err.h"

enum { CAPACITY_MIN = 8 };

int array_grow(void *array, size_t *capacity, size_t n, size_t element_bytes)
{
    size_t grown = *capacity < CAPACITY_MIN ? CAPACITY_MIN : 2 * *capacity;
    void *data;

    grown = grown < n ? n : grown;
    if (grown > SIZE_MAX / element_bytes) {
        return ERR_NOMEM;
    }
    memcpy(&data, array, sizeof data); /* array is not a void ** */
    data = realloc(data, grown * element_bytes);
    if (data == NULL) {
        return ERR_NOMEM;
    }
    memcpy(array, &data, sizeof data);
    *capacity = grown;
    return 0;
}
