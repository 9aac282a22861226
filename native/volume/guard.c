#define _GNU_SOURCE
#include "guard.h"

#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "../common/util.h"

static const struct timespec PERIOD = {.tv_nsec = 100 * 1000 * 1000};

static bool is_live(void) {
    char text[24] = "", *end;
    struct timespec now;
    cleanup_close int fd = open("deadline", O_RDONLY | O_CLOEXEC);
    if (fd < 0 || read(fd, text, sizeof text - 1) < 0 || clock_gettime(CLOCK_BOOTTIME, &now) < 0)
        return false;
    long long deadline_ms = strtoll(text, &end, 10);
    return *end == '\n' && now.tv_sec * 1000LL + now.tv_nsec / 1000000 < deadline_ms;
}

/* A write takes the kernel's global cgroup lock, so it is skipped if nothing changes. A failed one is repeated. */
static void set_state(const char *path, const char *state) {
    struct error ignored;
    char current = 0;
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || read(fd, &current, 1) != 1 || current != state[0])
        write_file(path, state, &ignored);
}

/* Nothing could renew or stop the guard any more. */
static bool is_directory_removed(void) {
    struct stat dir;
    return stat(".", &dir) == 0 && dir.st_nlink == 0;
}

int guard(const char *freeze_path) {
    struct error ignored;
    sigset_t stops;
    sigemptyset(&stops);
    for (const int *each = (const int[]){SIGHUP, SIGINT, SIGTERM, SIGUSR1, 0}; *each != 0; each++)
        sigaddset(&stops, *each);
    sigprocmask(SIG_BLOCK, &stops, NULL);
    /* These keep it punctual on an overloaded host. Inside a container, they may be denied. */
    write_file("/proc/self/oom_score_adj", "-1000", &ignored);
    mlockall(MCL_CURRENT);
    setpriority(PRIO_PROCESS, 0, -20);
    do
        set_state(freeze_path, is_live() ? "0" : "1");
    while (sigtimedwait(&stops, NULL, &PERIOD) < 0 && !is_directory_removed());
    set_state(freeze_path, "1");
    return 0;
}
