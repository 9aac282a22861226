// Copies a pipe to a log file of limited size.

#define _GNU_SOURCE
#include "output.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

// One read empties the pipe, so a file never ends within a line that was written at once.
#define PIPE_BYTES (256 * 1024)

int output_open(struct output *output) {
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) < 0) return -1;
    output->read_fd = fds[0];
    output->write_fd = fds[1];
    // The default size works too.
    fcntl(fds[0], F_SETPIPE_SZ, PIPE_BYTES);
    return fcntl(fds[0], F_SETFL, O_NONBLOCK);
}

void output_copy(const struct output *output) {
    static char buffer[PIPE_BYTES];
    ssize_t size = read(output->read_fd, buffer, sizeof buffer);
    if (size > 0) output_append(output, buffer, (size_t)size);
}

void output_append(const struct output *output, const char *bytes, size_t size) {
    struct stat file;
    if (stat(output->path, &file) == 0 && file.st_size >= output->bytes_max &&
        rename(output->path, output->previous_path) < 0)
        return;
    int fd = open(output->path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return;
    for (ssize_t written; size > 0 && (written = write(fd, bytes, size)) > 0; size -= (size_t)written) bytes += written;
    close(fd);
}
