#define _GNU_SOURCE
#include "hook.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../common/util.h"

enum field { PATH, TIMEOUT_MS, BEFORE_PID, AFTER_PID, ARG_COUNT, FIRST_ARG };

struct output {
    int fd;
    size_t length;
    char text[400];
};

/* Returns a NULL-terminated list of the fields from `first` up to `end`, or up to the last field. */
static char **list_of(const struct record *record, unsigned int first, unsigned int end) {
    unsigned int count = 0;
    while (first + count < end && record_field(record, first + count) != NULL)
        count++;
    char **list = calloc(count + 1, sizeof *list);
    for (unsigned int i = 0; list != NULL && i < count; i++)
        list[i] = (char *)record_field(record, first + i);
    return list;
}

static void execute(int root, const struct record *record, int input, int output) __attribute__((noreturn));

static void execute(int root, const struct record *record, int input, int output) {
    unsigned int first_env = FIRST_ARG + (unsigned int)record_number(record, ARG_COUNT);
    char **args = list_of(record, FIRST_ARG, first_env), **env = list_of(record, first_env, ~0u);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    if (args != NULL && env != NULL && fchdir(root) == 0 && dup2(input, 0) == 0 && dup2(output, 1) == 1 &&
        dup2(output, 2) == 2) {
        close_all_but(NULL, 0);
        execve(record_text(record, PATH), args, env);
    }
    dprintf(2, "%s", error_describe(errno));
    _exit(127);
}

/* Keeps what fits and discards the rest, so that the hook never blocks. */
static void read_output(struct output *output) {
    char chunk[4096];
    ssize_t count = read(output->fd, chunk, sizeof chunk);
    if (count <= 0)
        close_fd(&output->fd);
    for (ssize_t i = 0; i < count && output->length < sizeof output->text - 1; i++)
        output->text[output->length++] = (unsigned char)chunk[i] < ' ' ? ' ' : chunk[i];
}

/* Returns whether the process exited in time. It does not wait for EOF, because a child may have the pipe open. */
static bool await_exit(pid_t pid, struct output *output, int64_t deadline_ms) {
    cleanup_close int process = pidfd_open(pid, 0);
    for (int64_t left; (left = deadline_ms - monotonic_ms()) > 0;) {
        struct pollfd fds[] = {{.fd = output->fd, .events = POLLIN}, {.fd = process, .events = POLLIN}};
        if (poll(fds, 2, (int)left) < 0 && errno != EINTR)
            return false;
        if (fds[0].revents != 0)
            read_output(output);
        if (fds[1].revents != 0)
            return true;
    }
    return false;
}

int hook_run(int root, const struct record *record, struct error *err) {
    const char *path = record_text(record, PATH);
    int ends[2], status;
    cleanup_close int input = memfd_create("state", MFD_CLOEXEC);
    if (input < 0 ||
        dprintf(input, "%s%d%s", record_text(record, BEFORE_PID), getpid(), record_text(record, AFTER_PID)) < 0 ||
        lseek(input, 0, SEEK_SET) < 0 || pipe2(ends, O_CLOEXEC) < 0)
        return error_make(err, errno, "hook %s", path);
    struct output output = {.fd = ends[0]};
    pid_t pid = fork();
    if (pid == 0)
        execute(root, record, input, ends[1]);
    int fork_status = errno;
    close(ends[1]);
    bool exited = pid > 0 && await_exit(pid, &output, monotonic_ms() + (int64_t)record_number(record, TIMEOUT_MS));
    close_fd(&output.fd);
    if (pid < 0)
        return error_make(err, fork_status, "hook %s", path);
    if (!exited)
        kill(pid, SIGKILL);
    if (waitpid(pid, &status, 0) < 0)
        return error_make(err, errno, "hook %s", path);
    if (!exited)
        return error_make(err, 0, "hook %s timed out after %s ms", path, record_text(record, TIMEOUT_MS));
    if (status == 0)
        return 0;
    int code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    return error_make(err, 0, "hook %s exited with status %d: %s", path, code, output.text);
}
