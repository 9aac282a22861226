/* Messages that the shim and a child exchange over a socket pair until the child calls execve. */
#ifndef TSSWARM_SYNC_H
#define TSSWARM_SYNC_H

#include <stddef.h>
#include <sys/types.h>

#include "error.h"

enum sync_type {
    SYNC_GO = 'G',       /* from the shim: the child is in its cgroups */
    SYNC_START = 'S',    /* from the shim: execute the program */
    SYNC_TERMINAL = 'C', /* from the child: carries the terminal's master descriptor */
    SYNC_READY = 'R',    /* from the child: the root is built, waiting for SYNC_START */
    SYNC_PID = 'P',      /* from an exec's helper: the PID of the exec process */
    SYNC_FAILED = 'E',   /* from the child, before it exits: exit code and error message */
    /* EOF without SYNC_FAILED means that execve succeeded and closed the socket. */
};

struct sync_message {
    char type;
    unsigned char exit_code; /* for SYNC_FAILED */
    int status;              /* for SYNC_FAILED: errno, or 0 */
    pid_t pid;               /* for SYNC_PID */
    char text[sizeof(((struct error *)0)->text)];
};

int sync_pair(int *shim, int *child, struct error *err);
/* Waits for one message of `type`. Returns -1 if the shim has exited. */
int sync_await(int fd, enum sync_type type);
int sync_send(int fd, enum sync_type type);
int sync_send_pid(int fd, pid_t pid);
int sync_send_fd(int fd, enum sync_type type, int passed);
void sync_send_failure(int fd, int exit_code, const struct error *err);
/* Does not block. Returns 1 for a message (`passed` is a descriptor or -1), 0 at EOF and -1 if none is ready. */
int sync_receive(int fd, struct sync_message *message, int *passed);

#endif
