/* One full or partial line of a container's output. */
#ifndef TSSWARM_LOG_RECORD_H
#define TSSWARM_LOG_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct log_record {
    int stream; /* 1 or 2 */
    bool partial;
    const char *data; /* without the newline */
    size_t length;
    int64_t at_us;
    uint64_t number; /* 0 if readers can derive it from the previous record */
};

#endif
