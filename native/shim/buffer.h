/* A byte queue that frees its memory when it becomes empty. */
#ifndef TSSWARM_BUFFER_H
#define TSSWARM_BUFFER_H

#include <stddef.h>

struct buffer {
    char *data;
    size_t start, end, capacity;
};

size_t buffer_length(const struct buffer *buffer);
/* Returns a pointer to the first queued byte. */
char *buffer_bytes(const struct buffer *buffer);
/* Reserves `length` bytes at the end, or returns NULL if out of memory. Commit the used part with buffer_added. */
char *buffer_room(struct buffer *buffer, size_t length);
void buffer_added(struct buffer *buffer, size_t length);
void buffer_take(struct buffer *buffer, size_t length);
void buffer_free(struct buffer *buffer);

#endif
