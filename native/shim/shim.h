/* The shim's state and event handlers. A shim is single-threaded and supervises one container. */
#ifndef TSSWARM_SHIM_H
#define TSSWARM_SHIM_H

#include <stdbool.h>
#include <stdint.h>

#include "../common/plan.h"
#include "client.h"
#include "log.h"
#include "oom.h"
#include "proc.h"

#define SHIM_CLIENTS_MAX 320
#define SHIM_EXECS_MAX 256

struct shim {
    struct plan plan;
    const char *socket_path;
    int signals;  /* signalfd */
    int listener; /* unix socket */
    int ready;    /* the pipe for reporting creation, closed afterwards */
    int root;     /* a durable container's root; closing the last reference syncs the whole disk */
    struct log log;
    struct oom oom;
    struct proc container;
    struct proc *execs;
    unsigned int execs_count;
    struct client *clients;
    unsigned int clients_count;
    bool finished;      /* the exit record is written */
    bool shutdown;      /* a client requested shutdown */
    int64_t exit_by_ms; /* monotonic deadline for exiting even if clients have unread output */
};

/* shim-loop.c: runs the event loop until the container has exited. Returns the shim's exit status. */
int shim_run(struct shim *shim);
/* shim-events.c: handlers for process events. */
void shim_on_sync(struct shim *shim, struct proc *proc);
void shim_on_output(struct shim *shim, struct proc *proc, int which);
void shim_on_stdin_room(struct shim *shim, struct proc *proc);
void shim_on_signals(struct shim *shim);
void shim_on_oom(struct shim *shim);
/* Reports all exited processes. An exec is reported once its children close its output or time out. */
void shim_finish_exited(struct shim *shim);
/* shim-requests.c: handlers for client requests. */
void shim_on_client(struct shim *shim, struct client *client);
/* Handles a client disconnect. Its exec gets SIGHUP, as on a terminal hangup. */
void shim_forget_client(struct shim *shim, struct client *client);

#endif
