/*
 * Writes the container's log in one of two formats. Lines are numbered from 1, so that readers can detect lines lost to
 * rotation or a full disk. The number is stated at the start of a file or a run, and after a gap.
 *
 * Text: lines of `<unix us> <o|e> <F|P> <data>`. F is a full line. P is a partial line that either continues later or
 * was the program's last output. `# N` gives the number of the next line.
 * JSON: see log-json.h. A first key "tsswarmLine" gives the number of its own line, and is omitted for line 1.
 */
#ifndef TSSWARM_LOG_H
#define TSSWARM_LOG_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "../common/error.h"
#include "log-json.h"

#define LOG_LINE_MAX (16u << 10)
#define LOG_BATCH_MAX (48u << 10)

struct log_line {
    char *data; /* LOG_LINE_MAX bytes, allocated only while in use */
    size_t length;
    int64_t at_us;
};

struct log {
    int fd;
    const char *path;
    uint64_t size, bytes_max;
    unsigned int files_max;
    uint64_t next_line;
    bool renumber;
    struct log_json json;     /* attrs is NULL for the text format */
    struct log_line lines[2]; /* standard output, standard error */
    char *batch;              /* allocated only while in use */
    size_t batch_length, batch_capacity;
};

/*
 * `path` must outlive the log. A bytes_max of 0 disables rotation. `log` must be zeroed except for next_line and
 * json.attrs.
 */
int log_open(struct log *log, const char *path, uint64_t bytes_max, unsigned int files_max, struct error *err);
/* Logs output from stream 1 or 2. Never fails: lines that cannot be written are counted as lost. */
void log_write(struct log *log, int stream, const char *data, size_t length);
/* Flushes any partial lines. */
void log_finish(struct log *log);

#endif
