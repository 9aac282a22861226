/* Errors and output of a step. */
#include "step.h"

#include <errno.h>
#include <stdlib.h>

int call_failed(struct error *err, const char *text) {
    *err = (struct error){OUTCOME_CALL_FAILED, errno, text};
    return -1;
}

int file_failed(struct error *err, const char *path) {
    *err = (struct error){OUTCOME_FILE_FAILED, errno, path};
    return -1;
}

char *bytes_reserve(struct bytes *bytes, size_t count) {
    if (bytes->length + count > bytes->capacity) {
        bytes->capacity = 2 * bytes->length + count;
        bytes->data = realloc(bytes->data, bytes->capacity);
        if (bytes->data == NULL)
            abort();
    }
    return bytes->data + bytes->length;
}
