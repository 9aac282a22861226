#define _GNU_SOURCE
#include "lease.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../common/util.h"
#include "staging.h"

#define RENEW_MS 1000
#define EXPIRY_MS 10000
#define POLL_MS 100

/* Renews in a separate process, because a single copy call can outlast the lease. It dies with its parent. */
static pid_t start_renewer(int dir) {
    pid_t parent = getpid(), pid = fork();
    if (pid != 0)
        return pid;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    close(STDOUT_FILENO);
    close_all_but(&dir, 1);
    while (getppid() == parent) {
        usleep(RENEW_MS * 1000);
        futimens(dir, NULL);
    }
    _exit(0);
}

static int wait_for_holder(const struct fill *fill, struct error *err) {
    struct statx now;
    struct statx_timestamp seen = {0};
    int64_t seen_at_ms = monotonic_ms();
    while (statx(fill->beside, LEASE, AT_SYMLINK_NOFOLLOW | AT_STATX_FORCE_SYNC, STATX_MTIME, &now) == 0) {
        if (now.stx_mtime.tv_sec != seen.tv_sec || now.stx_mtime.tv_nsec != seen.tv_nsec) {
            seen = now.stx_mtime;
            seen_at_ms = monotonic_ms();
        } else if (monotonic_ms() - seen_at_ms >= EXPIRY_MS) {
            return staging_discard(fill, LEASE) < 0 ? error_make(err, errno, "removing %s from the volume", LEASE) : 0;
        }
        usleep(POLL_MS * 1000);
    }
    if (errno != ENOENT && errno != ESTALE)
        return error_make(err, errno, "reading %s in the volume", LEASE);
    usleep(POLL_MS * 1000);
    return 0;
}

int lease_take(const struct fill *fill, struct lease *lease, struct error *err) {
    if (mkdirat(fill->beside, LEASE, 0755) < 0)
        return errno == EEXIST ? wait_for_holder(fill, err)
                               : error_make(err, errno, "creating a directory in the volume");
    cleanup_close int dir = open_directory(fill->beside, LEASE, err);
    if (dir < 0)
        return err->status == ENOENT || err->status == ESTALE ? 0 : -1;
    pid_t renewer = start_renewer(dir);
    if (renewer < 0) {
        error_make(err, errno, "starting a process");
        unlinkat(fill->beside, LEASE, AT_REMOVEDIR);
        return -1;
    }
    lease->renewer = renewer;
    return 1;
}

void lease_release(const struct fill *fill, struct lease *lease) {
    if (lease->renewer == 0)
        return;
    kill(lease->renewer, SIGKILL);
    waitpid(lease->renewer, NULL, 0);
    unlinkat(fill->beside, LEASE, AT_REMOVEDIR);
    *lease = LEASE_NONE;
}
