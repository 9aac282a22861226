// Copies a pipe to a log file of limited size.

#pragma once

#include <stddef.h>
#include <sys/types.h>

struct output {
    const char *path;
    // The file is renamed to this path when it reaches `bytes_max`.
    const char *previous_path;
    off_t bytes_max;
    int read_fd;
    int write_fd;
};

// Creates the pipe. Returns a negative number and sets errno on failure.
int output_open(struct output *output);

// Copies what the pipe holds now. Output that cannot be written is dropped, so that the program never waits for a disk.
void output_copy(const struct output *output);

void output_append(const struct output *output, const char *bytes, size_t size);
