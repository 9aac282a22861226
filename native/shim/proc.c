#define _GNU_SOURCE
#include "proc.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../common/kernel.h"
#include "../common/separate.h"
#include "../common/sync.h"
#include "../common/util.h"
#include "child.h"

/* Creates the standard stream pipes, with the shim's ends in `proc` and the process's ends in `child`. */
static int open_streams(struct proc *proc, struct child *child, bool with_input, struct error *err) {
    int input[2] = {-1, -1}, output[2][2] = {{-1, -1}, {-1, -1}};
    if (proc->tty)
        return 0;
    if (pipe2(input, O_CLOEXEC) < 0)
        return error_make(err, errno, "standard input");
    child->no_input = !with_input;
    if (!with_input)
        close_fd(&input[1]);
    for (int i = 0; i < 2; i++)
        if (pipe2(output[i], O_CLOEXEC) < 0)
            return error_make(err, errno, "standard output");
    proc->in = input[1];
    child->stdio[0] = input[0];
    for (int i = 0; i < 2; i++) {
        proc->outs[i] = output[i][0];
        child->stdio[1 + i] = output[i][1];
        fcntl(output[i][0], F_SETFL, O_NONBLOCK);
    }
    if (proc->in >= 0)
        fcntl(proc->in, F_SETFL, O_NONBLOCK);
    /* The host's root would own the pipes, and the container could not open /dev/stdout. */
    for (int i = 0; i < 3 && child->userns->fd >= 0; i++)
        if (fchown(child->stdio[i], child->userns->uid, child->userns->gid) < 0)
            return error_make(err, errno, "changing the owner of the standard streams");
    return 0;
}

static void close_streams(struct child *child) {
    for (int i = 0; i < 3; i++)
        close_fd(&child->stdio[i]);
    close_fd(&child->sync);
}

static void prepare(struct proc *proc, struct child *child, const struct plan *plan) {
    struct record tty, secrets;
    if (plan_find(plan, PLAN_REDACT, &secrets))
        proc->secrets = secrets;
    proc->pidfd = proc->sync = proc->in = proc->outs[0] = proc->outs[1] = -1;
    proc->tty = plan_find(plan, PLAN_TTY, &tty);
    if (proc->tty) {
        proc->rows = (uint16_t)record_number(&tty, 0);
        proc->columns = (uint16_t)record_number(&tty, 1);
    }
    *child = (struct child){
        .sync = -1, .stdio = {-1, -1, -1}, .tty = proc->tty, .rows = proc->rows, .columns = proc->columns};
}

/* Closes the shim's sockets, logs and pipes in a new child. */
static void keep_only(const struct child *child, int extra) {
    const int *stdio = child->stdio, *owned = child->userns->owned;
    int keep[] = {child->sync, stdio[0], stdio[1], stdio[2], child->userns->fd, owned[0], owned[1], owned[2], extra};
    close_all_but(keep, sizeof keep / sizeof keep[0]);
}

int proc_join_cgroups(const struct plan *plan, pid_t pid, struct error *err) {
    char text[24];
    struct record record;
    snprintf(text, sizeof text, "%d", (int)pid);
    for (size_t at = 0; plan_next(plan, &at, &record);)
        if (record.op == PLAN_CGROUP_PROCS && write_file(record_text(&record, 0), text, err) < 0)
            return -1;
    return 0;
}

/*
 * setns changes the PID namespace only for future children. The shim switches to create the container's init, then
 * switches back (`own`) so that exec helpers start in its own namespace.
 */
static int choose_pid_namespace(const struct plan *plan, bool own, struct error *err) {
    struct record record;
    for (size_t at = 0; plan_next(plan, &at, &record);) {
        if (record.op != PLAN_NAMESPACE_PATH || record_number(&record, 0) != CLONE_NEWPID)
            continue;
        return separate_join(own ? "/proc/self/ns/pid" : record_text(&record, 1), CLONE_NEWPID, err);
    }
    return 0;
}

static int clone_container(struct proc *proc, struct child *child, const struct plan *plan, struct error *err) {
    struct record record;
    cleanup_close int cgroup = -1;
    struct clone_args args = {.flags = CLONE_PIDFD, .pidfd = (uint64_t)(uintptr_t)&proc->pidfd, .exit_signal = SIGCHLD};
    if (plan_find(plan, PLAN_NAMESPACES, &record))
        args.flags |= record_number(&record, 0) & ~(uint64_t)(CLONE_NEWCGROUP | proc->userns.owned_flags);
    if (plan_find(plan, PLAN_CGROUP_DIR, &record)) {
        cgroup = open(record_text(&record, 0), O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (cgroup < 0)
            return error_make(err, errno, "cgroup %s", record_text(&record, 0));
        args.flags |= CLONE_INTO_CGROUP;
        args.cgroup = (uint64_t)cgroup;
    }
    if (choose_pid_namespace(plan, false, err) < 0)
        return -1;
    long pid = sys_clone3(&args);
    if (pid < 0)
        return error_make(err, errno, "new namespaces");
    if (pid == 0) {
        keep_only(child, -1);
        child_run_container(child, plan);
    }
    proc->pid = (pid_t)pid;
    return choose_pid_namespace(plan, true, err);
}

/*
 * Moves the waiting child into its cgroups and resumes it. The child may already have failed and exited. Its error is
 * then read from the socket later, so a missing process or a closed socket is not an error here.
 */
static int resume_child(struct proc *proc, const struct plan *plan, struct error *err) {
    struct error refused = {0};
    if (proc_join_cgroups(plan, proc->pid, &refused) < 0 && refused.status != ESRCH) {
        *err = refused;
        return -1;
    }
    if (sync_send(proc->sync, SYNC_GO) < 0 && errno != EPIPE && errno != ECONNRESET)
        return error_make(err, errno, "resuming the container's init process");
    return 0;
}

int proc_spawn_container(struct proc *proc, const struct plan *plan, struct error *err) {
    struct child child;
    struct record record;
    prepare(proc, &child, plan);
    proc->container = true;
    child.userns = &proc->userns;
    int result = userns_open(&proc->userns, plan, err);
    if (result == 0)
        result = sync_pair(&proc->sync, &child.sync, err);
    if (result == 0)
        result = open_streams(proc, &child, plan_find(plan, PLAN_STDIN, &record), err);
    if (result == 0)
        result = clone_container(proc, &child, plan, err);
    close_streams(&child);
    userns_close_owned(&proc->userns);
    if (result == 0)
        result = resume_child(proc, plan, err);
    return result;
}

int proc_spawn_exec(struct proc *proc, const struct plan *container, const struct proc *init, const struct plan *plan,
                    struct error *err) {
    struct child child;
    struct record record;
    prepare(proc, &child, plan);
    child.userns = &init->userns;
    child.init = init->pid;
    proc->outlives = plan_find(plan, PLAN_OUTLIVE, &record);
    proc->no_wait = plan_find(plan, PLAN_NO_WAIT, &record);
    if (plan_find(plan, PLAN_REDACT, &record) && plan_find(container, PLAN_REDACT_EXEC, &record))
        proc->secrets = record;
    int result = sync_pair(&proc->sync, &child.sync, err);
    if (result == 0)
        result = open_streams(proc, &child, plan_find(plan, PLAN_STDIN, &record), err);
    if (result == 0) {
        pid_t helper = fork();
        if (helper < 0)
            result = error_make(err, errno, "forking a helper process for exec");
        if (helper == 0) {
            keep_only(&child, init->pidfd);
            child_run_exec(&child, container, plan, init->pidfd);
        }
    }
    close_streams(&child);
    return result;
}

int proc_kill(const struct proc *proc, int number) {
    if (proc->reaped || proc->pidfd < 0)
        return ESRCH;
    /* An exec leads its own session, so kill its whole process group. The PID cannot be reused until it is reaped. */
    if (number == SIGKILL && !proc->container && proc->pid > 1)
        kill(-proc->pid, SIGKILL);
    return pidfd_send_signal(proc->pidfd, number, NULL, 0) < 0 ? errno : 0;
}

void proc_close(struct proc *proc) {
    close_fd(&proc->pidfd);
    close_fd(&proc->sync);
    close_fd(&proc->in);
    close_fd(&proc->outs[0]);
    close_fd(&proc->outs[1]);
    redactor_free(&proc->redactors[0]);
    redactor_free(&proc->redactors[1]);
}

int proc_exit_signal(const struct proc *proc) { return WIFSIGNALED(proc->status) ? WTERMSIG(proc->status) : 0; }

int proc_exit_code(const struct proc *proc) {
    int number = proc_exit_signal(proc);
    return number != 0 ? 128 + number : WEXITSTATUS(proc->status);
}
