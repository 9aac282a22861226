/*
 * Formats a log record as a line of Docker's json-file driver: {"log":"text\n","stream":"stdout","time":"..."}. A
 * partial line has no "\n". Bytes that are not valid UTF-8 become U+FFFD, as in Docker.
 */
#ifndef TSSWARM_LOG_JSON_H
#define TSSWARM_LOG_JSON_H

#include <stddef.h>
#include <stdint.h>

#include "log-record.h"

struct log_json {
    const char *attrs; /* a JSON object for every line, or "" */
    size_t attrs_length;
    /* The previous record's time, its text up to the microseconds, and how many records before it had that time. */
    int64_t at_us;
    char time[40];
    size_t time_length;
    unsigned int repeats;
};

/* The most bytes that log_json_format writes for `length` bytes of output. */
size_t log_json_bytes_max(const struct log_json *json, size_t length);
/* Writes the line to `out` and returns its length. */
size_t log_json_format(struct log_json *json, char *out, const struct log_record *record);
/* The number of bytes at the end of `data` that start a UTF-8 character without completing it. */
size_t log_json_open_character(const char *data, size_t length);

#endif
