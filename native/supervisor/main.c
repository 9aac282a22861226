// tsswarm-supervisor PROGRAM [ARG...]: runs a program in the background and restarts it whenever it exits. It works in
// the current directory, where it holds a lock on supervisor.pid and stores the program's output.
//
// SIGHUP skips the delay before a restart. SIGTERM sends SIGUSR1 to the program and exits after it. SIGINT kills the
// program and exits. If the supervisor is killed, the program gets SIGTERM.

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "output.h"

#define DELAY_MS_MIN 100
#define DELAY_MS_MAX 10000
// A run of this length resets the delay.
#define STABLE_MS 10000
#define STOP_MS_MAX 30000
#define NEVER (-1)

static struct output errors = {"stderr.log", "stderr.log.1", 1 << 20, -1, -1};
static struct output results = {"stdout.log", "stdout.log.1", 8 << 20, -1, -1};

static char **command;
// Also the ID of the program's process group. 0 while it is not running.
static pid_t child;
static bool is_stopping;
static long long started_ms;
static long long delay_ms = DELAY_MS_MIN;
// When to start the program or, while stopping, when to kill it.
static long long due_ms;

static long long now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static _Noreturn void fail(const char *what) {
    fprintf(stderr, "[ALERT] cannot %s: %s\n", what, strerror(errno));
    _exit(1);
}

static void schedule_restart(const char *how, int number) {
    if (now_ms() - started_ms >= STABLE_MS) delay_ms = DELAY_MS_MIN;
    char line[128];
    int size = snprintf(line, sizeof line, "[SUPERVISOR] %s %d; restarting in %lld ms\n", how, number, delay_ms);
    output_append(&errors, line, (size_t)size);
    due_ms = now_ms() + delay_ms;
    delay_ms = delay_ms * 2 > DELAY_MS_MAX ? DELAY_MS_MAX : delay_ms * 2;
}

static void start(void) {
    pid_t parent = getpid();
    started_ms = now_ms();
    due_ms = NEVER;
    pid_t pid = fork();
    if (pid < 0) {
        schedule_restart("fork failed with error", errno);
        return;
    }
    // Both processes create the group, so that it exists whichever runs first.
    setpgid(pid, pid);
    child = pid;
    if (pid > 0) return;
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    if (dup2(results.write_fd, STDOUT_FILENO) < 0 || dup2(errors.write_fd, STDERR_FILENO) < 0) _exit(1);
    if (prctl(PR_SET_PDEATHSIG, SIGTERM) < 0 || getppid() != parent) _exit(1);
    execv(command[0], command);
    fail("run the program");
}

static void reap(void) {
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        if (pid != child) continue;
        // The program's own children would keep its ports.
        kill(-child, SIGKILL);
        while (waitpid(-child, NULL, 0) > 0) continue;
        child = 0;
        output_copy(&results);
        output_copy(&errors);
        if (is_stopping) return;
        if (WIFSIGNALED(status))
            schedule_restart("killed by signal", WTERMSIG(status));
        else
            schedule_restart("exited with status", WEXITSTATUS(status));
    }
}

static void handle(int signals) {
    struct signalfd_siginfo info;
    if (read(signals, &info, sizeof info) != sizeof info) return;
    if (info.ssi_signo == SIGCHLD) {
        reap();
    } else if (info.ssi_signo == SIGHUP) {
        if (child == 0) due_ms = now_ms();
    } else if (info.ssi_signo == SIGINT) {
        is_stopping = true;
        due_ms = now_ms();
    } else if (!is_stopping) {
        is_stopping = true;
        due_ms = now_ms() + STOP_MS_MAX;
        if (child != 0) kill(child, SIGUSR1);
    }
}

static bool is_removed(int fd) {
    struct stat file;
    return fstat(fd, &file) == 0 && file.st_nlink == 0;
}

static void supervise(int signals, int lock) {
    while (!is_stopping || child != 0) {
        long long left_ms = due_ms - now_ms();
        if (due_ms != NEVER && left_ms <= 0) {
            if (is_stopping) {
                kill(-child, SIGKILL);
                due_ms = NEVER;
            } else if (is_removed(lock)) {
                // Nothing could find this process any more.
                return;
            } else {
                start();
            }
            continue;
        }
        struct pollfd fds[] = {{errors.read_fd, POLLIN, 0}, {results.read_fd, POLLIN, 0}, {signals, POLLIN, 0}};
        if (poll(fds, 3, due_ms == NEVER ? -1 : (int)left_ms) <= 0) continue;
        if (fds[0].revents != 0) output_copy(&errors);
        if (fds[1].revents != 0) output_copy(&results);
        if (fds[2].revents != 0) handle(signals);
    }
}

int main(int argc, char **argv) {
    if (argc < 2) {
        fputs("usage: tsswarm-supervisor PROGRAM [ARG...]\n", stderr);
        return 2;
    }
    command = argv + 1;
    umask(077);
    sigset_t handled;
    sigemptyset(&handled);
    sigaddset(&handled, SIGCHLD);
    sigaddset(&handled, SIGHUP);
    sigaddset(&handled, SIGINT);
    sigaddset(&handled, SIGTERM);
    sigprocmask(SIG_SETMASK, &handled, NULL);
    int lock = open("supervisor.pid", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (lock < 0 || flock(lock, LOCK_EX | LOCK_NB) < 0 || ftruncate(lock, 0) < 0) fail("lock supervisor.pid");
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    int signals = signalfd(-1, &handled, SFD_CLOEXEC);
    if (null < 0 || signals < 0 || output_open(&errors) < 0 || output_open(&results) < 0) fail("open files");
    pid_t pid = fork();
    if (pid < 0) fail("fork");
    if (pid > 0) return 0;
    if (setsid() < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) < 0) fail("detach");
    if (dprintf(lock, "%d\n", getpid()) < 0) fail("write supervisor.pid");
    // The caller waits until these streams are closed.
    for (int fd = 0; fd <= STDERR_FILENO; fd++) dup2(null, fd);
    supervise(signals, lock);
    return 0;
}
