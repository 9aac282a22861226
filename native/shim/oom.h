/* Watches the container's cgroup for OOM kills. */
#ifndef TSSWARM_OOM_H
#define TSSWARM_OOM_H

#include <stdint.h>

#include "../common/error.h"
#include "../common/plan.h"

struct oom {
    int fd;           /* the descriptor to poll, or -1 */
    short events;     /* the poll events */
    const char *path; /* the file with the kill count, or NULL */
    uint32_t kills;   /* the last count that was read */
};

int oom_open(struct oom *oom, const struct plan *plan, struct error *err);
/* Returns true if there were kills since the last check. It can be called at any time. */
int oom_check(struct oom *oom);

#endif
