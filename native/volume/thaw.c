#define _GNU_SOURCE
#include "thaw.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "../common/util.h"

/* A failure means that the container has exited. */
static void thaw_all(char **pairs) {
    struct error ignored;
    for (; pairs[0] != NULL && pairs[1] != NULL; pairs += 2)
        write_file(pairs[0], pairs[1], &ignored);
}

int thaw(char **args) {
    struct error ignored;
    sigset_t all;
    char byte;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    prctl(PR_SET_PDEATHSIG, 0);
    close_all_but(NULL, 0);
    /* Whatever kills the daemon for its memory must spare this process. */
    write_file("/proc/self/oom_score_adj", "-1000", &ignored);
    if (write_all(1, "ok\n", 3) < 0)
        return 1;
    if (poll(&(struct pollfd){.fd = 0, .events = POLLIN}, 1, atoi(args[0])) <= 0)
        thaw_all(args + 1);
    if (read(0, &byte, 1) != 1)
        thaw_all(args + 1);
    return 0;
}
