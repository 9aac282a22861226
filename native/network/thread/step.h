/*
 * The protocol of the network thread; steps.ts is the other side. A request is a u32 length and that many bytes of
 * steps. Its reply is a u32 length and one result per step, up to the first that does not end with OUTCOME_DONE.
 */
#ifndef TSSWARM_STEP_H
#define TSSWARM_STEP_H

#include <stddef.h>
#include <stdint.h>

enum step_kind {
    STEP_NETLINK = 1, /* sends `data`; args: the protocol, the number of replies that end a request, attempts */
    STEP_SOCKET = 2,  /* args: those of socket(2) */
    STEP_PIN = 3,     /* creates a network namespace at `path` */
    STEP_UNPIN = 4,
    STEP_SYSCTL = 5, /* writes `data` to `path` */
    STEP_LISTEN = 6, /* STEP_NETLINK on a new socket, which the caller gets */
};

enum outcome {
    OUTCOME_DONE = 0,
    OUTCOME_REJECTED = 1,    /* the data are netlink replies with an error or an interrupted dump */
    OUTCOME_CALL_FAILED = 2, /* the value is errno, and the data say what failed */
    OUTCOME_FILE_FAILED = 3, /* the value is errno, and the data are the path */
};

/* Followed by the three byte strings. The paths include their NUL. */
struct step_header {
    uint32_t kind, args[3], namespace_bytes, path_bytes, data_bytes;
};

/* Followed by the data. The value is a file descriptor, or whether something changed. */
struct result_header {
    uint32_t outcome, value, data_bytes;
};

struct step {
    struct step_header header;
    const char *namespace; /* empty for the thread's own */
    const char *path, *data;
};

struct error {
    enum outcome outcome;
    int status;
    const char *text;
};

struct bytes {
    char *data;
    size_t length, capacity;
};

/* These fill `err` with errno and return -1. */
int call_failed(struct error *err, const char *text);
int file_failed(struct error *err, const char *path);

/* Returns room for `count` bytes after the end, without changing the length. Aborts if memory runs out, as V8 does. */
char *bytes_reserve(struct bytes *bytes, size_t count);

int netlink_open(int protocol, struct error *err);
/* Appends the kernel's replies to `out`, also when it fails with OUTCOME_REJECTED. */
int netlink_exchange(int fd, const struct step *step, struct bytes *out, struct error *err);

/* Entering and pinning leave the thread in the other namespace. */
int namespace_enter(const char *path, struct error *err);
int namespace_pin(const char *path, struct error *err);
int namespace_unpin(const char *path, struct error *err);
/* Ignores a sysctl that the kernel lacks. */
int sysctl_set(const struct step *step, struct error *err);

#endif
