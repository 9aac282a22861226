/* A child process of the shim: the container's init or an exec. */
#ifndef TSSWARM_PROC_H
#define TSSWARM_PROC_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "../common/error.h"
#include "../common/plan.h"
#include "../common/userns.h"
#include "redact.h"

struct client;

enum proc_state { PROC_STARTING, PROC_CREATED, PROC_RUNNING };

struct proc {
    struct proc *next;
    bool container; /* this is the container's init */
    enum proc_state state;
    bool released; /* has been told to execute its program */
    bool outlives; /* an exec that keeps running without its client */
    bool no_wait;  /* an exec whose children are not waited for */
    bool tty;
    uint16_t rows, columns;
    pid_t pid; /* 0 until it is known */
    int pidfd;
    int sync;
    int in;      /* write end of standard input, or -1 */
    int outs[2]; /* read ends of standard output and error; the terminal's master is outs[0] */
    bool reaped; /* if true, `status` is the wait status */
    int status;
    int64_t wait_until_ms; /* reaped exec: monotonic deadline for its children's output, or 0 */
    uint64_t late_bytes;   /* reaped exec: bytes of output read since it exited */
    bool done;             /* exit reported, and waiting to be freed */
    int64_t started_ms;
    struct client *client; /* an exec's client, while connected */
    struct error failure;  /* why it could not start; the text is empty otherwise */
    int failure_code;
    struct userns userns;  /* only for the container's init */
    struct record secrets; /* the texts to redact; its length is 0 if there are none */
    struct redactor redactors[2];
};

/* Creates the container's init process, which then waits for SYNC_START. */
int proc_spawn_container(struct proc *proc, const struct plan *plan, struct error *err);
/* Starts an exec. The helper reports its PID with SYNC_PID. */
int proc_spawn_exec(struct proc *proc, const struct plan *container, const struct proc *init, const struct plan *plan,
                    struct error *err);
/* Moves a process into the plan's v1 cgroups. */
int proc_join_cgroups(const struct plan *plan, pid_t pid, struct error *err);
int proc_kill(const struct proc *proc, int number);
void proc_close(struct proc *proc);
/* Returns 128 + signal if a signal killed the process. */
int proc_exit_code(const struct proc *proc);
int proc_exit_signal(const struct proc *proc);

#endif
