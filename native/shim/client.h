/* A client connection to the shim's socket, with a size-limited output queue. */
#ifndef TSSWARM_CLIENT_H
#define TSSWARM_CLIENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "buffer.h"
#include "frames.h"

/* A client is disconnected if its queue would exceed this size. */
#define CLIENT_QUEUE_MAX (1u << 20)
/* The limit for clients with backpressure. It leaves room to drain the pipes of an exited container. */
#define CLIENT_BLOCKING_QUEUE_MAX (10u << 20)
/* Above this size backpressure applies, and output is left in the process's pipe. */
#define CLIENT_QUEUE_HIGH (256u << 10)

struct proc;

struct client {
    struct client *next;
    int fd;
    bool gone;         /* closed, and waiting to be freed */
    bool starting;     /* waiting for the reply to FRAME_START */
    struct proc *proc; /* the session's process until it exits; NULL for a control connection */
    bool session;
    uint32_t stall_ms; /* attach only: how long a stalled client may block the container */
    int64_t read_ms;   /* monotonic time when it last read data or was caught up */
    struct buffer in, out;
    struct buffer stdin_bytes; /* received, but not yet written to the process */
};

struct frame {
    uint8_t type;
    uint32_t stream;
    const char *payload;
    uint32_t length;
};

/* Queues a frame and sends as much as possible. Disconnects the client if its queue is full. */
void client_send(struct client *client, enum frame_type type, uint32_t stream, const void *payload, size_t length);
/* Sends a result: one byte (0 or the exit code) followed by an error message. */
void client_send_result(struct client *client, enum frame_type type, int code, int status, const char *failure);
/* Whether the queue is long enough to apply backpressure. */
bool client_is_behind(const struct client *client);
void client_flush(struct client *client);
/* Reads the available data. Returns false at EOF or on an error. */
bool client_receive(struct client *client);
/* Returns 1 for a complete frame, 0 if more data is needed and -1 for an invalid frame. client_next consumes it. */
int client_peek(const struct client *client, struct frame *frame);
void client_next(struct client *client, const struct frame *frame);
void client_drop(struct client *client);

#endif
