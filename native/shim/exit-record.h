/* Writes exit.json, the durable record of how the container exited. */
#ifndef TSSWARM_EXIT_RECORD_H
#define TSSWARM_EXIT_RECORD_H

#include <stdbool.h>
#include <stdint.h>

#include "../common/error.h"

struct exit_record {
    int code, signal;
    bool oom_killed;
    int64_t started_ms, exited_ms;
    const char *failure; /* why it could not start, or "" */
};

/* Writes atomically, with a temporary file, fdatasync and rename. */
int exit_record_write(const char *path, const struct exit_record *record, struct error *err);

#endif
