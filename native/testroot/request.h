/* Parses an HTTP/1.x request head. Bodies are not read, because no path accepts one. */
#ifndef TESTROOT_REQUEST_H
#define TESTROOT_REQUEST_H

#include <stdbool.h>
#include <stddef.h>

/* The size limit for a head, including its final blank line. */
#define REQUEST_BYTES_MAX 8192

struct request {
    bool head_only;  /* HEAD */
    bool keep_alive; /* The client wants to reuse the connection, and no body follows. */
    const char *path;
    const char *query; /* "" if absent. */
};

enum request_result {
    REQUEST_PARTIAL, /* More bytes are needed. */
    REQUEST_OK,
    REQUEST_BAD,     /* Not HTTP. */
    REQUEST_TOO_BIG, /* The head is longer than REQUEST_BYTES_MAX. */
    REQUEST_METHOD,  /* Neither GET nor HEAD. */
};

/* Parses the first head in `data`, modifying it. Sets `used` to its length for REQUEST_OK and REQUEST_METHOD. */
enum request_result request_read(struct request *request, char *data, size_t length, size_t *used);

/* Returns parameter `name` of a query like "a=1&b=2", capped at `limit`, or `otherwise` if absent or not a number. */
long query_number(const char *query, const char *name, long limit, long otherwise);

#endif
