#define _GNU_SOURCE
#include "pause.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../common/util.h"
#include "snapshot.h"

#define V2_FILE "cgroup.freeze"
/* A process in a long system call delays the freezer. The steps detect its write, so they need not wait for it. */
#define FREEZING_MS_MAX 100

struct outcome {
    int result;
    struct error err;
};

static bool is_v2(const char *file) {
    return strcmp(basename(file), V2_FILE) == 0;
}

/* A failure means that the container has exited. */
static void set_frozen(char **files, bool frozen) {
    struct error ignored;
    for (; *files != NULL; files++)
        write_file(*files, is_v2(*files) ? (frozen ? "1" : "0") : (frozen ? "FROZEN" : "THAWED"), &ignored);
}

static bool is_freezing(const char *file) {
    char events[PATH_MAX], text[128] = "";
    snprintf(events, sizeof events, "%.*scgroup.events", (int)(basename(file) - file), file);
    cleanup_close int fd = open(is_v2(file) ? events : file, O_RDONLY | O_CLOEXEC);
    return read(fd, text, sizeof text - 1) > 0 && strstr(text, is_v2(file) ? "frozen 0" : "FREEZING") != NULL;
}

/* The steps wait for the disk without a limit, and cannot be interrupted, so they need a process of their own. */
static _Noreturn void work(char **files, char **steps, int output) {
    struct outcome outcome = {0};
    const int64_t until = monotonic_ms() + FREEZING_MS_MAX;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    for (; *files != NULL; files++)
        while (is_freezing(*files) && monotonic_ms() < until)
            poll(NULL, 0, 1);
    outcome.result = snapshot_steps(steps, &outcome.err);
    _exit(write_all(output, &outcome, sizeof outcome) < 0);
}

int pause_for_snapshots(char **args, struct error *err) {
    char **files = args + 1, **steps = files;
    struct outcome outcome;
    struct error ignored;
    sigset_t all;
    int ends[2];
    while (*steps != NULL && strcmp(*steps, "--") != 0)
        steps++;
    if (*steps == NULL)
        return error_make(err, EINVAL, "missing steps");
    *steps++ = NULL;
    if (pipe2(ends, O_CLOEXEC) < 0)
        return error_make(err, errno, "creating a pipe");
    /* Neither the daemon's end nor a lack of memory or CPU may delay the thaw. */
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    prctl(PR_SET_PDEATHSIG, 0);
    setsid();
    write_file("/proc/self/oom_score_adj", "-1000", &ignored);
    setpriority(PRIO_PROCESS, 0, -20);

    set_frozen(files, true);
    const pid_t worker = fork();
    if (worker == 0)
        work(files, steps, ends[1]);
    close(ends[1]);
    const bool is_late = poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, atoi(args[0])) <= 0;
    set_frozen(files, false);
    dprintf(1, "> resumed\n");

    if (worker > 0) {
        kill(worker, SIGKILL);
        waitpid(worker, NULL, 0);
    }
    if (is_late)
        return error_make(err, ETIMEDOUT, "taking the snapshots");
    if (read(ends[0], &outcome, sizeof outcome) != sizeof outcome)
        return error_make(err, 0, "the process that takes the snapshots failed");
    if (outcome.result < 0)
        *err = outcome.err;
    return outcome.result;
}
