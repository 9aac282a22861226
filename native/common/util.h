/* Shared helpers for scoped cleanup, file I/O, descriptors and clocks. */
#ifndef TSSWARM_UTIL_H
#define TSSWARM_UTIL_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "error.h"

#define cleanup_close __attribute__((cleanup(cleanup_close_fd)))
#define cleanup_free __attribute__((cleanup(cleanup_free_pointer)))

void cleanup_close_fd(int *fd);
void cleanup_free_pointer(void *pointer);

/* Closes the descriptor if it is open and sets it to -1. */
void close_fd(int *fd);

/* Writes all bytes, or returns -1 and sets errno. */
int write_all(int fd, const void *data, size_t length);

/* Writes `text` to an existing procfs or cgroup file in a single write. */
int write_file(const char *path, const char *text, struct error *err);

/* Reads a regular file of at most `limit` bytes. The caller frees the NUL-terminated result. Sets errno on NULL. */
char *read_file(const char *path, size_t limit, size_t *length);

/* Closes every descriptor from 3 up that is not among `keep` (at most 16; negative ones are ignored). */
void close_all_but(const int *keep, size_t count);

/* Microseconds since the Unix epoch. */
int64_t now_us(void);
/* Milliseconds on the monotonic clock. */
int64_t monotonic_ms(void);

#endif
